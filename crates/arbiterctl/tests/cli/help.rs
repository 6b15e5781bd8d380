//! The help texts of all commands.

use crate::golden;
use crate::run::bare;
use arbiterctl::cli::Cli;
use clap::CommandFactory;
use std::collections::BTreeSet;
use std::path::Path;

/// All commands and subcommands as lists of words, beginning with the program itself.
fn all(command: &clap::Command, before: &[String]) -> Vec<Vec<String>> {
    let mut found = vec![before.to_vec()];
    for inner in command.get_subcommands() {
        let words = [before, &[inner.get_name().to_owned()]].concat();
        found.extend(all(inner, &words));
    }
    found
}

#[test]
fn the_version_is_a_command_too() {
    let [command, flag] = ["version", "--version"].map(|word| bare(&[word]));
    assert!(
        command.code == 0 && command.out == flag.out && command.out.starts_with("arbiterctl "),
        "{command:?}"
    );
}

/// The list is part of a template, which clap neither completes nor wraps.
#[test]
fn the_help_lists_each_command_once_and_in_one_line() {
    let help = bare(&["--help"]).out;
    let program = Cli::command();

    for command in program.get_subcommands().filter(|command| !command.is_hide_set()) {
        let start = format!("  {}  ", command.get_name());
        let lines: Vec<&str> = help.lines().filter(|line| line.starts_with(&start)).collect();
        assert!(matches!(lines[..], [line] if line.len() <= 100), "{start}: {lines:?}");
    }
}

#[test]
fn every_help_text() {
    let commands = all(&Cli::command(), &[]);
    assert!(commands.len() > 25, "{commands:?}");
    let mut files = BTreeSet::new();
    for words in commands {
        let arguments: Vec<&str> = words.iter().map(String::as_str).chain(["--help"]).collect();
        let ran = bare(&arguments);
        assert_eq!((ran.code, ran.err.as_str()), (0, ""), "{ran:?}");
        let name = if words.is_empty() { "arbiterctl".to_owned() } else { words.join("-") };
        golden::check(&format!("help/{name}.txt"), &ran.out);
        files.insert(format!("{name}.txt"));
    }
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden/help");
    let stand =
        std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let left: Vec<String> = stand.filter(|name| !files.contains(name)).collect();
    assert!(left.is_empty(), "golden files of removed commands: {left:?}");
}
