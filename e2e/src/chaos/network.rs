//! A network of its own for each broker, joined by a bridge; the clients stand where the bridge is.
//!
//! Addresses are always the same, because nothing of this is seen outside; the names of the namespaces carry the id of
//! the process. What a killed test left behind is removed by the next one. Needs root and iproute2, nft and util-linux.

use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering};

use anyhow::{Context as _, ensure};
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use crate::foreign::Tool;

const NAMES: &str = "/run/netns";
const PREFIX: &str = "logspine-chaos-";

pub const NAMESPACES: Tool = Tool {
    name: "a network namespace with nft",
    probe: || run("unshare", &["--net", "nft", "list", "ruleset"]).is_ok(),
    get: "run as root, on Debian: apt-get install iproute2 nftables",
};

/// A network namespace and its address.
#[derive(Debug, Clone)]
pub struct Place {
    namespace: String,
    pub address: String,
}

/// Place 0 is the clients', the others the brokers'.
pub struct Network {
    pub places: Vec<Place>,
}

impl Place {
    /// The same command, carried out here. It ends with the thread that starts it, whatever ends that.
    pub fn command(&self, command: &Command) -> Command {
        let mut here = Command::new("setpriv");
        here.args(["--pdeathsig", "KILL", "nsenter"]).arg(format!("--net={NAMES}/{}", self.namespace));
        here.arg(command.get_program()).args(command.get_args());
        let environment = command.get_envs().filter_map(|(name, value)| Some((name, value?)));
        here.envs(environment);
        here
    }

    fn ip(&self, words: &str) -> anyhow::Result<()> {
        let words = ["-n", &self.namespace].into_iter().chain(words.split(' '));
        run("ip", &words.collect::<Vec<_>>())
    }
}

impl Network {
    /// Makes it. From now on the calling thread, and what it starts, stands where the clients do.
    pub fn build(brokers: usize) -> anyhow::Result<Network> {
        static BUILT: AtomicU32 = AtomicU32::new(0);
        let serial = BUILT.fetch_add(1, Ordering::Relaxed);
        if serial == 0 {
            remove_leftovers()?;
        }
        let place = |number| Place {
            namespace: format!("{PREFIX}{}-{serial}-{number}", std::process::id()),
            address: format!("10.99.0.{}", 10 + number),
        };
        let network = Network { places: (0..=brokers).map(place).collect() };
        for place in &network.places {
            run("ip", &["netns", "add", &place.namespace])?;
            place.ip("link set lo up")?;
        }
        let (clients, brokers) = network.places.split_first().context("there is a place for the clients")?;
        clients.ip("link add bridge type bridge")?;
        clients.ip(&format!("addr add {}/24 dev bridge", clients.address))?;
        clients.ip("link set bridge up")?;
        for (number, broker) in brokers.iter().enumerate() {
            let link = format!("broker{number}");
            clients.ip(&format!("link add {link} type veth peer name eth0 netns {}", broker.namespace))?;
            clients.ip(&format!("link set {link} master bridge up"))?;
            broker.ip(&format!("addr add {}/24 dev eth0", broker.address))?;
            broker.ip("link set eth0 up")?;
        }
        let namespace = std::fs::File::open(Path::new(NAMES).join(&clients.namespace))?;
        move_into_link_name_space(std::os::fd::AsFd::as_fd(&namespace), Some(LinkNameSpaceType::Network))?;
        Ok(network)
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        for place in &self.places {
            if let Err(error) = run("ip", &["netns", "delete", &place.namespace]) {
                eprintln!("{} stays: {error}", place.namespace);
            }
        }
    }
}

/// Networks of processes that are no more.
fn remove_leftovers() -> anyhow::Result<()> {
    let Ok(names) = std::fs::read_dir(NAMES) else { return Ok(()) };
    for name in names.flatten().map(|entry| entry.file_name().to_string_lossy().into_owned()) {
        let owner = name.strip_prefix(PREFIX).and_then(|rest| rest.split_once('-'));
        if owner.is_some_and(|(process, _)| !Path::new("/proc").join(process).exists()) {
            run("ip", &["netns", "delete", &name])?;
        }
    }
    Ok(())
}

fn run(program: &str, arguments: &[&str]) -> anyhow::Result<()> {
    let output =
        Command::new(program).args(arguments).output().with_context(|| format!("cannot run {program}"))?;
    let told = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{program} {}: {}", arguments.join(" "), told.trim());
    Ok(())
}
