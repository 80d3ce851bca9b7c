//! Conversations under `testdata/`: lines of commands, `----`, and what was answered, in the style of etcd.
//!
//! Comments and empty lines stand between them. A test hands in what a command does and compares, or writes the file
//! anew with `REWRITE=1`; read the diff then. Called by the tests of groups and metadata.

use std::fmt::Write as _;
use std::path::Path;

/// Plays the conversation of a file and compares what was said. A command that has nothing to say is `ok`.
pub fn play(name: &str, mut run: impl FnMut(&str) -> String) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("testdata").join(name);
    let text = std::fs::read_to_string(&path).expect("the conversation is part of the repository");
    let (mut told, mut commands, mut in_answer) = (String::new(), Vec::new(), false);
    for line in text.lines().chain([""]) {
        if line == "----" {
            in_answer = true;
            let answer: String = commands.drain(..).map(|command: String| run(&command)).collect();
            let answer = if answer.is_empty() { "ok\n".to_owned() } else { answer };
            write!(told, "----\n{answer}").unwrap();
        } else if line.is_empty() || line.starts_with('#') {
            assert!(commands.is_empty(), "{name}: commands without ---- before {line:?}");
            in_answer = false;
            writeln!(told, "{line}").unwrap();
        } else if !in_answer {
            commands.push(line.to_owned());
            writeln!(told, "{line}").unwrap();
        }
    }
    let told = format!("{}\n", told.trim_end());
    if std::env::var_os("REWRITE").is_some() {
        std::fs::write(&path, told).unwrap();
    } else {
        assert!(told == text, "{name} tells another story now (REWRITE=1 accepts it):\n{told}");
    }
}
