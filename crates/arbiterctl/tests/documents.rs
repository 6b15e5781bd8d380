//! Every `arbiterctl` command in the documents, in the remedies of alarms and in the help texts is valid.

use arbiter_core::health::Code;
use arbiterctl::cli::Cli;
use clap::{CommandFactory, Parser};
use std::path::{Path, PathBuf};

/// The directories with documents, besides the top directory.
const FOLDERS: &[&str] = &["docs", "docs/internals", "docs/zh", "deploy"];

/// Commands that the documents describe but the program does not have yet.
const ANNOUNCED: &[&str] = &[];

fn top() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// All texts, each with its place.
fn texts() -> Vec<(String, String)> {
    let mut texts = Vec::new();
    for folder in std::iter::once("").chain(FOLDERS.iter().copied()) {
        let entries = std::fs::read_dir(top().join(folder)).expect("a directory of the repository");
        for path in entries.map(|entry| entry.expect("an entry").path()) {
            // The changelog also has commands of old versions.
            let is_document =
                path.extension().is_some_and(|end| end == "md") && !path.ends_with("CHANGELOG.md");
            if is_document {
                texts.push((path.display().to_string(), std::fs::read_to_string(&path).expect("a document")));
            }
        }
    }
    texts.extend(Code::ALL.iter().map(|code| (format!("the remedy of {code}"), code.remedy().to_owned())));
    examples(&Cli::command(), &mut texts);
    texts
}

/// Adds the examples at the end of the help texts, as code blocks.
fn examples(command: &clap::Command, texts: &mut Vec<(String, String)>) {
    if let Some(text) = command.get_after_help() {
        texts.push((format!("the help of {}", command.get_name()), format!("```\n{text}\n```\n")));
    }
    command.get_subcommands().for_each(|inner| examples(inner, texts));
}

/// The lines in code blocks and the texts in backticks that begin with the name of the program.
fn command_lines(text: &str) -> Vec<String> {
    let (mut lines, mut in_code) = (Vec::new(), false);
    let mut prose = String::new();
    for line in text.lines() {
        if line.trim_start().starts_with("```") {
            in_code = !in_code;
        } else if in_code {
            // Only the part before a pipe, a redirection or another command.
            lines.push(line.split([';', '|', '&', '>']).next().unwrap_or_default().to_owned());
        } else {
            prose.push_str(line);
            prose.push(' ');
        }
    }
    lines.extend(prose.split('`').skip(1).step_by(2).map(str::to_owned));
    let without_comment = |line: String| line.split(" #").next().unwrap_or_default().trim().to_owned();
    lines.into_iter().map(without_comment).filter(|line| line.starts_with("arbiterctl ")).collect()
}

/// Splits a line into words like a shell. Only double quotes are supported.
fn words(line: &str) -> Vec<String> {
    let mut words = Vec::new();
    for (number, part) in line.split('"').enumerate() {
        if number % 2 == 1 {
            words.push(part.to_owned());
        } else {
            words.extend(part.split_whitespace().map(str::to_owned));
        }
    }
    words
}

/// The command and its subcommands, and the remaining words.
fn command_of(words: &[String]) -> (Vec<String>, &[String]) {
    let mut command = Cli::command();
    let mut known = Vec::new();
    let mut rest = words.get(1..).unwrap_or_default();
    while let Some((name, after)) = rest.split_first()
        && let Some(inner) = command.find_subcommand(name).cloned()
    {
        command = inner;
        known.push(name.clone());
        rest = after;
    }
    (known, rest)
}

/// The error for an invalid command line. `None` if it is valid.
fn refusal(line: &str) -> Option<String> {
    let mut words = words(line);
    // `N` stands for any number.
    words.iter_mut().filter(|word| *word == "N").for_each(|word| *word = "2".to_owned());
    // The name of a command alone, as in "`arbiterctl explain` says why", is not a complete command line.
    let (known, rest) = command_of(&words);
    let announced =
        ANNOUNCED.iter().any(|name| [known.as_slice(), rest].concat().join(" ").starts_with(name));
    if rest.is_empty() || announced {
        return None;
    }
    let refused = Cli::try_parse_from(&words).err()?;
    let is_error = !matches!(
        refused.kind(),
        clap::error::ErrorKind::DisplayHelp | clap::error::ErrorKind::DisplayVersion
    );
    is_error.then(|| format!("`{line}`: {}", refused.to_string().lines().next().unwrap_or_default()))
}

#[test]
fn every_command_in_the_documents_is_valid() {
    let texts = texts();
    let said = |(place, text): &(String, String)| -> Vec<String> {
        command_lines(text)
            .iter()
            .filter_map(|line| refusal(line))
            .map(|why| format!("{place}: {why}"))
            .collect()
    };
    let all: Vec<String> = texts.iter().flat_map(|(_, text)| command_lines(text)).collect();
    assert!(all.len() > 40, "the documents were found: {all:?}");
    let findings: Vec<String> = texts.iter().flat_map(said).collect();
    assert!(findings.is_empty(), "{} found\n  {}\n", findings.len(), findings.join("\n  "));
}

#[test]
fn announced_commands_do_not_exist_yet() {
    let there = |name: &&&str| {
        let line = format!("arbiterctl {name}");
        command_of(&words(&line)).1.is_empty()
    };
    let there: Vec<_> = ANNOUNCED.iter().filter(there).collect();
    assert!(
        there.is_empty(),
        "{there:?} exist now: remove them from ANNOUNCED, so that their lines are checked"
    );
}

#[test]
fn commands_that_do_not_exist_are_found() {
    let text = "Type `arbiterctl\nstatus` or `arbiterctl explain`.\n```sh\narbiterctl pause --reason \"a b\"   # why\n\
                arbiterctl history --limit 5 > x.json\n```\n`arbiterd --node x`, `arbiterctl fly home`, `arbiterctl status --fast`";
    let lines = command_lines(text);
    let expected = [
        "arbiterctl pause --reason \"a b\"",
        "arbiterctl history --limit 5",
        "arbiterctl status",
        "arbiterctl explain",
        "arbiterctl fly home",
        "arbiterctl status --fast",
    ];
    assert_eq!(lines, expected);
    let refused: Vec<&String> = lines.iter().filter(|line| refusal(line).is_some()).collect();
    assert_eq!(refused, [&lines[4], &lines[5]]);
}

/// `docs/operating.md` and `arbiterctl --help` have the same exit codes.
#[test]
fn the_exit_codes_are_those_of_the_help() {
    let page = std::fs::read_to_string(top().join("docs/operating.md")).expect("the page");
    let help = Cli::command().render_long_help().to_string();
    let codes =
        help.lines().skip_while(|line| *line != "Exit codes:").skip(1).take_while(|line| !line.is_empty());
    let mut count = 0;
    for line in codes {
        let (code, meaning) = line.trim().split_once("  ").expect("a code and what it means");
        let name = meaning.split(':').next().unwrap_or_default();
        assert!(page.contains(&format!("\n| {code} | {name} | ")), "docs/operating.md: no row for {line}");
        count += 1;
    }
    assert!(count >= 6, "{help}");
}
