//! Bugs that simulations plant to prove that their checkers catch them, as run-time values.
//!
//! Without the cargo feature `planted` the value cannot hold anything and every question is answered `false` at compile
//! time: release builds contain none of this.

/// A published way to lose a quorum's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Bug {
    /// A node answers for whatever directory it had before, and its votes and acknowledgements count (KAFKA-14077).
    AnyDirectoryCounts,
    /// A new leader decides before it has applied what its predecessors committed.
    DecidesTooEarly,
}

/// The bug that a quorum has, if any.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Planted {
    #[cfg(feature = "planted")]
    bug: Option<Bug>,
}

impl Planted {
    /// Plants one.
    #[cfg(feature = "planted")]
    pub fn bug(bug: Bug) -> Planted {
        Planted { bug: Some(bug) }
    }

    #[cfg(feature = "planted")]
    pub(super) fn has(self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }

    #[cfg(not(feature = "planted"))]
    pub(super) fn has(self, _bug: Bug) -> bool {
        false
    }
}
