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

/// So often a record leaves every producer for every partition.
const TICK_MS: u32 = 30;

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

impl Clients {
    /// Starts all three; their output goes to `dir`.
    pub fn start(bootstrap: &str, topic: &str, partitions: u32, dir: &Path) -> anyhow::Result<Clients> {
        let programs = Path::new(env!("CARGO_MANIFEST_DIR")).join("clients");
        let franz_go = dir.join("franz-go");
        let build = Command::new("go")
            .args(["build", "-o"])
            .arg(&franz_go)
            .arg(".")
            .current_dir(programs.join("go/chaos"))
            .output()?;
        ensure!(build.status.success(), "go build: {}", String::from_utf8_lossy(&build.stderr));
        let mut java = kafka::java()?;
        java.arg(programs.join("java/Chaos.java"));
        let mut python = Command::new(foreign::python());
        python.arg(programs.join("python/chaos.py"));
        let commands = [("franz-go", Command::new(&franz_go)), ("java", java), ("librdkafka", python)];
        let start = |(writer, (name, mut command)): (u32, (&'static str, Command))| {
            command
                .args([bootstrap, topic])
                .args([partitions, writer, TICK_MS].map(|number| number.to_string()));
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
            std::thread::sleep(Duration::from_millis(10)); // Polls what the clients print.
        }
    }

    /// Ends the producers once they know the fate of every record.
    pub fn stop_producers(&mut self, within: Duration) -> anyhow::Result<()> {
        for client in &mut self.clients {
            client.stdin.as_mut().context("it is stopped once")?.write_all(b"stop\n")?;
        }
        let all = self.clients.len();
        self.await_told("every record has an answer", within, |told| told.stopped == all)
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
