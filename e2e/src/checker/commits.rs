//! Committed offsets of groups: only a commit changes them.
//!
//! A group's offset in a partition is a register. An answer is right if some commit of that offset may have been the
//! last one at some moment between question and answer: it had been sent, and no commit that was answered with yes
//! had surely replaced it. A commit without an answer may be carried out at any time. Where a member begins to read after
//! it was given a partition is an answer, too: so an offset that was lost or repeated by a failover is seen.

use std::collections::HashMap;

use super::history::Outcome;

/// A group and a partition.
pub type Register = (String, u32);

/// One commit, of one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Commit {
    pub register: Register,
    pub offset: i64,
    pub outcome: Outcome,
    pub invoked_ns: u64,
    /// `NEVER` without an answer.
    pub completed_ns: u64,
}

/// What somebody was told of a register.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Told {
    pub register: Register,
    /// `None` while nothing is committed.
    pub offset: Option<i64>,
    pub invoked_ns: u64,
    pub completed_ns: u64,
}

/// An answer that no order of the commits explains.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Changed {
    pub told: Told,
    /// The last commit that was surely carried out before the question, and what was told before.
    pub committed: Option<i64>,
    pub told_before: Option<Told>,
}

/// Every answer that cannot be right.
pub fn check(commits: &[Commit], told: &[Told]) -> Vec<Changed> {
    let mut registers: HashMap<&Register, (Vec<&Commit>, Vec<&Told>)> = HashMap::new();
    for commit in commits {
        registers.entry(&commit.register).or_default().0.push(commit);
    }
    for told in told {
        registers.entry(&told.register).or_default().1.push(told);
    }
    let mut changed: Vec<Changed> =
        registers.into_values().flat_map(|(commits, told)| check_register(commits, told)).collect();
    changed.sort_by_key(|changed| changed.told.completed_ns);
    changed
}

fn check_register(mut commits: Vec<&Commit>, mut told: Vec<&Told>) -> Vec<Changed> {
    commits.retain(|commit| commit.outcome != Outcome::Refused);
    commits.sort_by_key(|commit| commit.completed_ns);
    told.sort_by_key(|told| told.invoked_ns);
    let mut by_offset: HashMap<i64, Vec<&Commit>> = HashMap::new();
    for &commit in &commits {
        by_offset.entry(commit.offset).or_default().push(commit);
    }
    let mut changed = Vec::new();
    let mut done = commits.iter().filter(|commit| commit.outcome == Outcome::Done).peekable();
    // Of the commits that had ended before the question, the one that began last; and the answer before.
    let (mut last, mut before): (Option<&Commit>, Option<&Told>) = (None, None);
    for told in told {
        while let Some(commit) = done.next_if(|commit| commit.completed_ns < told.invoked_ns) {
            last = last.filter(|last| last.invoked_ns > commit.invoked_ns).or(Some(commit));
        }
        // A commit that ended before this was replaced; another offset than before needs a commit in between.
        let moved_since =
            before.filter(|before| before.offset != told.offset && before.completed_ns < told.invoked_ns);
        let since_ns = last.map(|last| last.invoked_ns).max(moved_since.map(|before| before.invoked_ns));
        let may_be = |commit: &&&Commit| {
            commit.invoked_ns < told.completed_ns
                && since_ns.is_none_or(|since_ns| commit.completed_ns >= since_ns)
        };
        let is_explained = match told.offset {
            None => since_ns.is_none(),
            Some(offset) => {
                by_offset.get(&offset).is_some_and(|commits| commits.iter().any(|commit| may_be(&commit)))
            }
        };
        if !is_explained {
            let committed = last.map(|last| last.offset);
            changed.push(Changed { told: told.clone(), committed, told_before: before.cloned() });
        }
        before = Some(told);
    }
    changed
}
