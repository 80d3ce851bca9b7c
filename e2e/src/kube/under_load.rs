//! Clients that write and read along while something happens to their cluster, and the verdict about what they were told.
//!
//! The load is idempotent with acks=all, at librdkafka's default settings: a record that it gives up fails the test. What
//! happens is noted with its time, and no partition may be silent for longer than each of these allows. The checker
//! is shown planted faults before its verdict counts. Used by `tests/kube_three_*.rs`.

use std::time::Duration;

use anyhow::ensure;

use crate::chaos::now_ns;
use crate::checker::check;
use crate::checker::planted::prove_the_checker;
use crate::foreign::{self, Tail};
use crate::kube::{Brokers, Story};
use crate::load::Load;

const WRITERS: u32 = 3;
/// Enough to notice every pause; brokers, clients and three nodes share one machine.
const RECORDS_PER_SECOND: u32 = 600;

/// A running load on a topic of its own.
pub struct UnderLoad<'b> {
    brokers: &'b Brokers,
    topic: String,
    load: Load,
    tail: Tail,
    events: Vec<Event>,
    _folder: tempfile::TempDir,
}

/// Something that happened, from when to when.
struct Event {
    words: &'static str,
    silence_max: Duration,
    from_ns: u64,
    until_ns: u64,
}

impl<'b> UnderLoad<'b> {
    /// Creates the topic and begins to write and read from outside of Kubernetes.
    pub fn begin(story: &mut Story, brokers: &'b Brokers, topic: &str) -> anyhow::Result<UnderLoad<'b>> {
        brokers.create_topic(story, topic, WRITERS)?;
        let folder = tempfile::tempdir()?;
        let bootstrap = brokers.outside()?;
        let (load, tail) = story.step("start idempotent load from outside", 5, || {
            let load = Load::start(&bootstrap, topic, WRITERS, RECORDS_PER_SECOND, folder.path())?;
            Ok((load, Tail::start(&bootstrap, topic, &folder.path().join("tail.out"))?))
        })?;
        let load =
            UnderLoad { brokers, topic: topic.into(), load, tail, events: Vec::new(), _folder: folder };
        load.goes_on(story, 30)?;
        Ok(load)
    }

    /// Waits until every partition acknowledges records that were written after now.
    pub fn goes_on(&self, story: &mut Story, bound_s: u64) -> anyhow::Result<()> {
        let now = now_ns();
        story.until("every partition takes records", bound_s, || {
            Ok(self.load.acks()?.all_again_ns(now).is_some())
        })
    }

    /// Has something happen; no partition may be silent for longer than this at any moment of it.
    pub fn during(
        &mut self,
        words: &'static str,
        silence_max: Duration,
        happen: impl FnOnce(&Self) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let from_ns = now_ns();
        happen(self)?;
        self.events.push(Event { words, silence_max, from_ns, until_ns: now_ns() });
        Ok(())
    }

    /// Ends the load, reads everything, and judges: nothing acknowledged is lost, doubled or out of order, and no partition was
    /// silent for too long.
    pub fn judge(self, story: &mut Story) -> anyhow::Result<()> {
        let UnderLoad { brokers, topic, load, tail, events, _folder } = self;
        let mut observed = story.step("end the load: every record has an answer", 95, || load.stop())?;
        observed.seen = tail.stop()?;
        let bootstrap = brokers.outside()?;
        observed.read = story
            .step("read every partition from the beginning", 60, || foreign::read_all(&bootstrap, &topic))?;
        println!("{} acknowledged, {} in the log", observed.acked.len(), observed.read.len());
        let history = observed.history();
        prove_the_checker(&history).map_err(anyhow::Error::msg)?;
        let anomalies = check(&history);
        ensure!(anomalies.is_empty(), "{} anomalies, the first: {:#?}", anomalies.len(), anomalies[0]);
        let mut too_long = Vec::new();
        for Event { words, silence_max, from_ns, until_ns } in events {
            let silence = Duration::from_nanos(observed.acks.silence_ns(from_ns, until_ns));
            println!("FIGURE longest silence of a partition, {words}: {:.1} s", silence.as_secs_f64());
            if silence > silence_max {
                too_long.push(format!("{words}: {silence:.1?}, at most {silence_max:?}"));
            }
        }
        ensure!(too_long.is_empty(), "a partition was silent for too long: {}", too_long.join("; "));
        Ok(())
    }
}
