//! Runs a conversation of `testdata/`: blocks of a comment, a command, `----`, and what came of it.
//!
//! Rewrite the answers with `LOGSPINE_REWRITE=1 cargo test -p logspine-cluster`, then read the diff.

use std::path::Path;

/// Gives every command of `testdata/{name}.txt` to `answer` and compares what it says, lines with their ends.
pub fn check(name: &str, answer: impl FnMut(&str) -> String) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("testdata").join(name).with_extension("txt");
    let written =
        std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    let happened = replay(&written, answer);
    if std::env::var_os("LOGSPINE_REWRITE").is_some() {
        std::fs::write(&path, &happened).unwrap();
    } else {
        assert_eq!(written, happened, "in {}", path.display());
    }
}

fn replay(text: &str, mut answer: impl FnMut(&str) -> String) -> String {
    let mut blocks = Vec::new();
    for block in text.split("\n\n").map(str::trim).filter(|block| !block.is_empty()) {
        let told = block.split("\n----").next().unwrap_or(block);
        let command: Vec<_> = told.lines().filter(|line| !line.starts_with('#')).collect();
        let answered = match command.is_empty() {
            true => String::new(),
            false => format!("\n----\n{}", answer(&command.join("\n")).trim_end()),
        };
        blocks.push(format!("{told}{answered}"));
    }
    blocks.join("\n\n") + "\n"
}
