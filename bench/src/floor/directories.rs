//! The floor of making partitions: a directory each, with a topic id that is renamed into place and an empty log, and one sync
//! for all of them.

use std::fs::{self, File};
use std::time::Instant;

use rustix::fs::syncfs;

use super::{BROKER_CPU, Floor, Options, pin};

const METADATA: &[u8] = b"version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAAQ\n";

pub fn run(options: &Options, count: u32) -> anyhow::Result<Floor> {
    let root = options.folder.join(format!("kblast-directories-{}", std::process::id()));
    fs::create_dir(&root)?;
    pin(BROKER_CPU);
    let started = Instant::now();
    for number in 0..count {
        let folder = root.join(format!("partition-{number}"));
        fs::create_dir(&folder)?;
        fs::write(folder.join("partition.metadata.tmp"), METADATA)?;
        fs::rename(folder.join("partition.metadata.tmp"), folder.join("partition.metadata"))?;
        File::create(folder.join("00000000000000000000.log"))?;
    }
    syncfs(File::open(&root)?)?;
    let seconds = started.elapsed().as_secs_f64();
    fs::remove_dir_all(&root)?;
    Ok(Floor {
        per_s: Some(f64::from(count) / seconds),
        ..Floor::new(format!("{count} directories"), seconds)
    })
}
