//! The load: franz-go, Apache's Java client and librdkafka, each with a producer, a reader and a group of two.
//!
//! Each is a program of `clients/` that prints what it asked and was told; `advance` takes in what is new.

use std::fs::File;
use std::io::{Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};

use super::told::Told;
use crate::foreign::{self, Tool};
use crate::kafka;

/// By the number that its values bear, from 1. The last one is franz-go with a second's patience: by it is measured how long
/// nobody was served. All others have their default settings.
pub const WRITERS: [&str; 4] = ["librdkafka", "java", "franz-go", "impatient"];

/// The programs of the load, built before the thread leaves the machine's network.
pub struct Load {
    built: tempfile::TempDir,
    /// So often a record leaves every producer for every partition.
    tick_ms: u32,
}

pub const GO: Tool = Tool {
    name: "Go",
    probe: || Command::new("go").arg("version").output().is_ok_and(|output| output.status.success()),
    get: "go.dev/dl",
};

/// One program and what it prints.
struct Client {
    name: &'static str,
    child: Child,
    stdin: Option<ChildStdin>,
    output: File,
    /// The beginning of a line whose end is not there yet.
    begun: Vec<u8>,
}

pub struct Clients {
    clients: Vec<Client>,
    dir: PathBuf,
    pub told: Told,
}

fn source(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("clients").join(name)
}

impl Load {
    pub fn build(tick_ms: u32) -> anyhow::Result<Load> {
        let built = tempfile::tempdir()?;
        let mut go = Command::new("go");
        go.args(["build", "-o"]).arg(built.path().join("franz-go")).current_dir(source("go/chaos"));
        let mut javac = Command::new("javac");
        javac.args(["-J-XX:TieredStopAtLevel=1", "-proc:none", "-d"]).arg(built.path());
        javac.arg("-cp").arg(jars()?).arg(source("java/Chaos.java"));
        for mut command in [go, javac] {
            let output = command.output()?;
            ensure!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
        }
        Ok(Load { built, tick_ms })
    }

    /// In the order of `WRITERS`.
    fn commands(&self) -> anyhow::Result<[Command; 3]> {
        let mut python = Command::new(foreign::python());
        python.arg(source("python/chaos.py"));
        let mut java = kafka::java()?;
        java.arg("-cp").arg(std::env::join_paths([self.built.path(), &jars()?])?).arg("Chaos");
        Ok([python, java, Command::new(self.built.path().join("franz-go"))])
    }
}

fn jars() -> anyhow::Result<PathBuf> {
    Ok(foreign::kafka_libs().context("LOGSPINE_KAFKA_LIBS names no jars")?.join("*"))
}

impl Clients {
    /// Starts all three; their output goes to `dir`.
    pub fn start(
        load: &Load,
        bootstrap: &str,
        topic: &str,
        partitions: u32,
        dir: &Path,
    ) -> anyhow::Result<Clients> {
        let commands = WRITERS.into_iter().zip(load.commands()?);
        let start = |(writer, (name, mut command)): (u32, (&'static str, Command))| {
            command
                .args([bootstrap, topic])
                .args([partitions, writer, load.tick_ms].map(|number| number.to_string()));
            Client::start(name, command, dir)
        };
        let clients = (1..).zip(commands).map(start).collect::<anyhow::Result<_>>()?;
        Ok(Clients { clients, dir: dir.to_path_buf(), told: Told::default() })
    }

    /// Takes in what they have printed since the last time.
    pub fn advance(&mut self) -> anyhow::Result<()> {
        for client in &mut self.clients {
            client.output.read_to_end(&mut client.begun)?;
            let end = client.begun.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
            for line in std::str::from_utf8(&client.begun[..end])?.lines() {
                self.told.line(line)?;
            }
            client.begun.drain(..end);
        }
        Ok(())
    }

    /// Waits until something is true of what they told.
    pub fn await_told(
        &mut self,
        what: &str,
        within: Duration,
        is_true: impl Fn(&Told) -> bool,
    ) -> anyhow::Result<()> {
        let started = Instant::now();
        loop {
            self.advance()?;
            if is_true(&self.told) {
                return Ok(());
            }
            for client in &mut self.clients {
                let ended = client.child.try_wait()?;
                ensure!(
                    ended.is_none_or(|status| status.success()),
                    "{} ended early: {}",
                    client.name,
                    self.dir.display()
                );
            }
            ensure!(started.elapsed() < within, "after {within:?} still not: {what}");
            std::thread::sleep(Duration::from_millis(25)); // Polls what the clients print.
        }
    }

    /// Ends the producers once they know the fate of every record.
    pub fn stop_producers(&mut self, within: Duration) -> anyhow::Result<()> {
        for client in &mut self.clients {
            client.stdin.as_mut().context("it is stopped once")?.write_all(b"stop\n")?;
        }
        self.await_told("every record has an answer", within, |told| told.stopped == WRITERS.len())
    }

    /// Ends everything.
    pub fn end(mut self, within: Duration) -> anyhow::Result<Told> {
        self.clients.iter_mut().for_each(|client| drop(client.stdin.take()));
        let all = self.clients.len();
        self.await_told("every client has ended", within, |told| told.ended == all)?;
        Ok(std::mem::take(&mut self.told))
    }
}

impl Client {
    fn start(name: &'static str, mut command: Command, dir: &Path) -> anyhow::Result<Client> {
        let path = dir.join(format!("{name}.out"));
        command.stdin(Stdio::piped()).stdout(File::create(&path)?);
        command.stderr(File::create(dir.join(format!("{name}.err")))?);
        let mut child = command.spawn().with_context(|| format!("cannot start {name}"))?;
        Ok(Client { name, stdin: child.stdin.take(), child, output: File::open(path)?, begun: Vec::new() })
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
