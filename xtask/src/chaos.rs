//! `cargo xtask chaos`: clusters of three struck by every fault, as often as one likes, written down when they are done.
//!
//! The test that CI runs with a few faults, in batches that each begin with empty brokers; resumable as `cargo xtask crash`
//! is, and in the same ledger. It prints what each fault cost, and draws it into `docs/reliability`; what one cluster
//! alone on the machine measured goes into `docs/benchmarks`. Called by people.

mod chart;

use crate::bench::contender::Contender;
use crate::bench::report::{self, failover};
use crate::cache::{Cache, checkout};
use crate::cargo_tools::CargoTool;
use crate::crash::campaign::{CHAOS, Campaign};
use crate::crash::strikes::{Struck, percentile};
use crate::process::Program;
use crate::{debian, image, kafka, python, tools};

/// Whose cluster is struck.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Peer {
    Logspine,
    Kafka,
}

#[derive(clap::Args)]
pub struct Args {
    /// How many faults; each must have bitten
    #[arg(long, default_value_t = 60)]
    faults: u32,
    /// How many clusters share them, side by side; times are published as benchmarks only with one
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u32).range(1..))]
    clusters: u32,
    /// Whose cluster
    #[arg(long, value_enum, default_value = "logspine")]
    peer: Peer,
    /// Only this kind of fault, by its name in the ledger; may be given more than once
    #[arg(long = "only", value_name = "FAULT")]
    only: Vec<String>,
    /// `KEY=VALUE` of server.properties for every broker; may be given more than once
    #[arg(long = "override", value_name = "KEY=VALUE")]
    overrides: Vec<String>,
    /// The seed of the first batch, to replay an earlier campaign
    #[arg(long)]
    seed: Option<u64>,
}

/// What the tests need of Debian.
pub const PACKAGES: &[&str] = &["iproute2", "nftables", "util-linux"];

pub fn run(args: &Args) -> anyhow::Result<()> {
    let cache = Cache::open()?;
    debian::ensure(PACKAGES, "The chaos tests")?;
    tools::require(&[&tools::GO, &tools::JDK])?;
    let mut test = Program::new(CargoTool::Nextest.fetch(&cache)?)
        .args(["nextest", "run", "--locked", "-p", CHAOS.package, "-E"])
        .arg(format!("binary({})", CHAOS.test))
        .folder(checkout())
        .env("CARGO_TARGET_DIR", cache.target())
        .env("CI", "true") // A campaign that cannot run is a failure, not a skip.
        .env("RUST_BACKTRACE", "0")
        .env("LOGSPINE_CHAOS_CLUSTERS", args.clusters.to_string())
        .env("LOGSPINE_CHAOS_ONLY", args.only.join(","))
        .env(
            "LOGSPINE_CHAOS_OVERRIDES",
            args.overrides.iter().map(|line| format!("{line}\n")).collect::<String>(),
        )
        .env(kafka::LIBS_VARIABLE, kafka::libs(&cache)?)
        .env(python::VARIABLE, python::with_clients(&cache)?);
    let (name, picture) = match args.peer {
        Peer::Logspine => {
            test = test.env("LOGSPINE_CHAOS_PEER", "logspine").env("LOGSPINE_BIN", build(&cache)?);
            ("chaos".to_owned(), "chaos")
        }
        Peer::Kafka => {
            test = test.env("LOGSPINE_CHAOS_PEER", "kafka");
            (format!("chaos against Apache Kafka {}", kafka::VERSION), "chaos-kafka")
        }
    };
    let narrowed = [&args.only[..], &args.overrides].concat();
    let name = if narrowed.is_empty() { name } else { format!("{name}: {}", narrowed.join(", ")) };
    let name =
        if args.clusters == 1 { name } else { format!("{name}, {} clusters side by side", args.clusters) };
    let state = Campaign::resume_named(&cache, &CHAOS, name.clone(), args.faults, args.seed)?.run(&test)?;
    println!("{}", table(&state.struck));
    if args.overrides.is_empty() && args.clusters == 1 {
        let contender = match args.peer {
            Peer::Logspine => Contender::Logspine,
            Peer::Kafka => Contender::Kafka,
        };
        failover::keep(contender, &state.struck)?;
        report::run(false)?;
    }
    if narrowed.is_empty() {
        let path = checkout().join(format!("docs/reliability/{picture}.svg"));
        std::fs::write(&path, chart::draw(&name, &state.struck))?;
        let page = format!(
            "# What each fault cost\n\n<!-- Written by cargo xtask chaos. -->\n\n\
             The newest campaign of its kind in the [ledger](ledger.md): {name}, commit {}.\n\n![Times]({picture}.svg)\n\n{}",
            state.commit,
            table(&state.struck)
        );
        std::fs::write(path.with_extension("md"), page)?;
        println!("{}", path.display());
    }
    Ok(())
}

/// The broker that ships, as a copy: a campaign outlives the next build.
fn build(cache: &Cache) -> anyhow::Result<std::path::PathBuf> {
    let broker = cache.path("chaos/logspine")?;
    std::fs::copy(image::broker_program(cache)?, &broker)?;
    Ok(broker)
}

/// One line a kind of fault; the active controller counts by itself, because its loss costs an election more.
fn table(struck: &[Struck]) -> String {
    let mut kinds: Vec<(&str, bool)> =
        struck.iter().map(|struck| (struck.fault.as_str(), struck.was_controller)).collect();
    kinds.sort_unstable();
    kinds.dedup();
    let mut text = "| Fault | Active controller | Times | Silent for, p50 and p99 | Acknowledged again | In sync again |\n\
                    | --- | --- | --- | --- | --- | --- |\n"
        .to_owned();
    for (fault, was_controller) in kinds {
        let of_kind =
            || struck.iter().filter(|one| one.fault == fault && one.was_controller == was_controller);
        let cell = |time: fn(&Struck) -> u64| {
            let at = |share| percentile(of_kind().map(time), share).unwrap_or_default();
            format!("{}, {} ms", at(0.5), at(0.99))
        };
        let (silence, acked) = (cell(|one| one.silence_ms), cell(|one| one.acked_again_ms));
        let (whole, controller) =
            (cell(|one| one.whole_again_ms), if was_controller { "struck" } else { "" });
        let times = of_kind().count();
        text += &format!("| {fault} | {controller} | {times} | {silence} | {acked} | {whole} |\n");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_has_a_line_for_each_kind_and_one_more_for_the_controller() {
        let struck = |was_controller, silence_ms| Struck {
            fault: "kill leader".to_owned(),
            was_controller,
            silence_ms,
            acked_again_ms: 2,
            whole_again_ms: 3,
            ..Struck::default()
        };
        let text = table(&[struck(false, 10), struck(true, 50), struck(false, 20)]);
        assert_eq!(text.lines().count(), 4);
        assert!(text.contains("| kill leader |  | 2 | 10, 20 ms | 2, 2 ms | 3, 3 ms |"), "{text}");
        assert!(text.contains("| kill leader | struck | 1 | 50, 50 ms |"), "{text}");
    }
}
