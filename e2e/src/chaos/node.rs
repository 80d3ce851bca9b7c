//! One broker of a cluster: its process, its disk that fails on command, its clock, its place in the network.
//!
//! The process is ended by the id that was started, and with the test at the latest. Its data is kept over restarts.

use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use rustix::process::{Pid, Signal, kill_process};

use super::network::Place;
use super::peer::Peer;
use crate::faultfs::FaultFs;

/// How long a stop may take that the broker was asked for.
const STOPS_WITHIN: Duration = Duration::from_secs(60);

/// A broker, running or not. It ends before its disk does.
pub struct Node {
    pub id: usize,
    peer: Peer,
    place: Place,
    dir: PathBuf,
    child: Option<Child>,
    /// How often it ended without being asked to.
    pub gave_up: u32,
    pub disk: FaultFs,
}

impl Node {
    /// An empty disk and a file of properties; nothing runs yet. Files go to `dir`.
    pub fn new(id: usize, peer: Peer, place: &Place, dir: &Path, properties: &str) -> anyhow::Result<Node> {
        let data = dir.join("data");
        std::fs::create_dir_all(&data)?;
        let properties = format!("{properties}log.dirs={}\n", data.join("logs").display());
        std::fs::write(dir.join("server.properties"), properties)?;
        std::fs::write(dir.join("clock"), "0")?;
        let disk = FaultFs::mount(&data)?;
        Ok(Node { id, peer, place: place.clone(), dir: dir.to_path_buf(), child: None, gave_up: 0, disk })
    }

    pub fn config(&self) -> PathBuf {
        self.dir.join("server.properties")
    }

    /// `log.dirs`
    pub fn log_dir(&self) -> PathBuf {
        self.dir.join("data/logs")
    }

    pub fn start(&mut self) -> anyhow::Result<()> {
        ensure!(!self.is_running()?, "broker {} runs already", self.id);
        let command = self.peer.start(&self.config(), &self.dir.join("clock"))?;
        let log = std::fs::OpenOptions::new().create(true).append(true).open(self.dir.join("broker.log"))?;
        let mut command = self.place.command(&command);
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        self.child = Some(command.spawn().context("cannot start a broker")?);
        Ok(())
    }

    /// Whether its process is there.
    pub fn is_running(&mut self) -> anyhow::Result<bool> {
        if self.child.as_mut().map(Child::try_wait).transpose()?.flatten().is_some() {
            self.child = None;
            self.gave_up += 1;
        }
        Ok(self.child.is_some())
    }

    /// SIGKILL: no warning, no flush.
    pub fn kill(&mut self) -> anyhow::Result<()> {
        if let Some(mut child) = self.child.take() {
            child.kill()?;
            child.wait()?;
        }
        Ok(())
    }

    /// SIGKILL, and nothing is left of its data, not even after a power cut.
    pub fn lose_disk(&mut self) -> anyhow::Result<()> {
        self.kill()?;
        std::fs::remove_dir_all(self.log_dir())?;
        Ok(std::fs::File::open(self.disk.path())?.sync_all()?)
    }

    /// SIGTERM, and the end.
    pub fn stop(&mut self) -> anyhow::Result<()> {
        self.signal(Signal::TERM)?;
        let (mut child, asked) = (self.child.take().context("it was signalled")?, Instant::now());
        while child.try_wait()?.is_none() {
            if asked.elapsed() > STOPS_WITHIN {
                self.child = Some(child);
                bail!("broker {} does not stop: {}", self.id, self.log_tail());
            }
            std::thread::sleep(Duration::from_millis(10)); // Polls the process outside.
        }
        Ok(())
    }

    /// SIGSTOP, SIGCONT and others.
    pub fn signal(&self, signal: Signal) -> anyhow::Result<()> {
        let child = self.child.as_ref().context("no broker runs")?;
        Ok(kill_process(Pid::from_child(child), signal)?)
    }

    /// Sets its wall clock so much ahead of the machine's.
    pub fn set_clock(&self, ahead_ms: i64) -> anyhow::Result<()> {
        Ok(std::fs::write(self.dir.join("clock"), ahead_ms.to_string())?)
    }

    /// The end of what it logged, for messages of failure.
    pub fn log_tail(&self) -> String {
        let log = std::fs::read(self.dir.join("broker.log")).unwrap_or_default();
        let log = String::from_utf8_lossy(&log);
        let lines: Vec<&str> = log.lines().rev().take(15).collect();
        lines.into_iter().rev().collect::<Vec<_>>().join("\n")
    }

    /// Starts it if it gave up, as any supervisor would.
    pub fn revive(&mut self) -> anyhow::Result<()> {
        if self.is_running()? { Ok(()) } else { self.start() }
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.kill();
    }
}
