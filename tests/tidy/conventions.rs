//! Conventions that a text search can check.

use crate::modules;
use crate::repository::{self, TextFile, field};
use crate::tokens;
use proc_macro2::TokenTree;
use std::collections::BTreeSet;
use std::path::Path;

/// Forbidden attributes and macros, and what to do instead.
const NOT_IN_CODE: &[(&str, &str)] = &[
    ("#[ignore]", "a skipped test checks nothing: repair it or remove it"),
    ("#[allow]", "use #[expect(lint, reason = \"…\")], which warns when it is no longer needed"),
    ("#![allow]", "use #![expect(lint, reason = \"…\")], which warns when it is no longer needed"),
    ("todo!", "write the code, or remove the call"),
    ("unimplemented!", "write the code, or remove the call"),
];

/// Module names that say nothing.
const VAGUE_NAMES: &[&str] = &["utils", "util", "common", "helpers", "misc", "shared_utils"];

/// Forbidden in all files: marks of unfinished work, and paths and hosts of one machine. They are written in two parts, so that this list
/// does not match itself.
const NOT_IN_TEXT: &[(&str, &str)] = &[
    (concat!("TO", "DO"), "write an issue instead"),
    (concat!("FIX", "ME"), "write an issue instead"),
    (concat!("index", ".crates.io"), "the registry is configured on each machine"),
    (concat!("static", ".crates.io"), "the registry is configured on each machine"),
    (concat!("pypi", ".org"), "the package index is configured on each machine"),
    (concat!("pythonhosted", ".org"), "the package index is configured on each machine"),
    (concat!("/root", "/"), "a path of one machine"),
    (concat!("/home", "/"), "a path of one machine"),
    (concat!("/Users", "/"), "a path of one machine"),
    (concat!("/work", "/"), "a path of one machine"),
];

fn check_text(file: &TextFile) -> Vec<String> {
    let TextFile { path, text, .. } = file;
    // Cargo generates the lock file, and the licence is Apache's.
    if path == "Cargo.lock" || path == "LICENSE" {
        return Vec::new();
    }
    let mut findings = Vec::new();
    for (number, line) in text.lines().enumerate() {
        for (words, why) in NOT_IN_TEXT.iter().filter(|(words, _)| line.contains(words)) {
            findings.push(format!("{path}:{}: `{words}`: {why}", number + 1));
        }
    }
    let empty = |part: &str| VAGUE_NAMES.contains(&part.split('.').next().unwrap_or(part));
    if path.split('/').any(empty) {
        findings.push(format!("{path}: the name does not say what the file contains"));
    }
    findings
}

fn check_code(path: &str, text: &str) -> Vec<String> {
    let mut findings = Vec::new();
    tokens::walk(tokens::of(text), &mut |_, here| {
        let Some(found) = attribute_or_macro(here) else { return };
        for (words, instead) in NOT_IN_CODE.iter().filter(|(words, _)| *words == found) {
            findings.push(format!("{path}:{}: `{words}`: {instead}", tokens::line(&here[0])));
        }
    });
    findings
}

/// The attribute or macro with which the tokens begin, without its arguments.
fn attribute_or_macro(here: &[TokenTree]) -> Option<String> {
    use TokenTree::{Group, Ident, Punct};
    match here {
        [Ident(name), Punct(bang), Group(_), ..] => Some(format!("{name}{bang}")),
        [hash, Group(inside), ..] if tokens::is_sign(hash, '#') => {
            Some(format!("#[{}]", inside.stream().into_iter().next()?))
        }
        [hash, Punct(bang), Group(inside), ..] if tokens::is_sign(hash, '#') => {
            Some(format!("#{bang}[{}]", inside.stream().into_iter().next()?))
        }
        _ => None,
    }
}

/// A program in `scripts/` must be executable and explain its use in the first comment. A file with an extension is data.
fn check_script(file: &TextFile) -> Option<String> {
    let TextFile { path, text, executable } = file;
    let name = path.strip_prefix("scripts/").or_else(|| path.strip_prefix(".ci/"))?;
    if name.contains('.') {
        return executable.then(|| format!("{path}: a file with an extension must not be executable"));
    }
    let mut lines = text.lines();
    let problem = if !executable {
        "is not executable"
    } else if !lines.next().is_some_and(|line| line.starts_with("#!")) {
        "does not begin with #!"
    } else if !lines.next().is_some_and(|line| line.starts_with("# ") || line.starts_with("\"\"\"")) {
        "does not say what it is for in its second line"
    } else if !text.contains(path.as_str()) {
        "does not show how to call it"
    } else {
        return None;
    };
    Some(format!("{path} {problem}"))
}

#[test]
fn texts_code_and_scripts_follow_the_conventions() {
    let files = repository::text_files();
    assert!(files.iter().any(|file| file.path == "scripts/test"), "the repository was not found");
    let mut findings = Vec::new();
    for file in &files {
        findings.extend(check_text(file));
        if file.path.ends_with(".rs") {
            findings.extend(check_code(&file.path, &file.text));
        }
        findings.extend(check_script(file));
    }
    crate::expect_none("violated conventions", &findings);
}

#[test]
fn every_crate_says_what_it_is_for() {
    let metadata = repository::metadata();
    let mut findings = Vec::new();
    for package in repository::packages(&metadata, true) {
        let name = field(package, "name");
        if field(package, "description").is_empty() {
            findings.push(format!("{name} has no description in its Cargo.toml"));
        }
        if package["publish"].as_array().is_none_or(|registries| !registries.is_empty()) {
            findings.push(format!("{name} could be published by mistake: add `publish.workspace = true`"));
        }
        for target in package["targets"].as_array().expect("a package has targets") {
            let path = field(target, "src_path");
            let text = std::fs::read_to_string(path).expect("a crate's root can be read");
            if !text.starts_with("//!") {
                findings.push(format!("{path} does not begin with a `//!` comment"));
            }
        }
    }
    crate::expect_none("crates", &findings);
}

#[test]
fn every_rust_file_is_compiled() {
    let modules = modules::of_workspace().into_iter().flat_map(|code| code.modules);
    let compiled: BTreeSet<_> = modules.map(|module| module.file).collect();
    let mut findings = Vec::new();
    for file in repository::text_files().iter().filter(|file| file.path.ends_with(".rs")) {
        if !compiled.contains(Path::new(&file.path)) {
            findings.push(format!("{} is in no crate, because no `mod` declares it", file.path));
        }
    }
    crate::expect_none("modules", &findings);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(path: &str, text: &str, executable: bool) -> TextFile {
        TextFile { path: path.into(), text: text.into(), executable }
    }

    #[test]
    fn bad_texts_are_found() {
        for (words, _) in NOT_IN_TEXT {
            assert_eq!(check_text(&file("a.md", &format!("x\n{words}y"), false)).len(), 1, "{words}");
        }
        assert_eq!(check_text(&file("src/utils.rs", "", false)).len(), 1);
        assert_eq!(check_text(&file("src/common/mod.rs", "", false)).len(), 1);
        assert!(check_text(&file("src/commons.rs", "", false)).is_empty());
    }

    #[test]
    fn bad_code_is_found_and_comments_are_not_code() {
        assert_eq!(check_code("a.rs", "m! { #[ignore = \"x\"] #[allow(y)] fn f() {} }").len(), 2);
        for (words, _) in NOT_IN_CODE {
            assert_eq!(check_code("a.rs", &format!("\n{words}(x)")).len(), 1, "{words}");
            assert!(check_code("a.rs", &format!("// {words}x\n\"{words}\"")).is_empty(), "{words}");
        }
    }

    #[test]
    fn bad_scripts_are_found() {
        let good = "#!/bin/sh\n# Does it.\n#   scripts/it\n";
        assert_eq!(check_script(&file("scripts/it", good, true)), None);
        assert_eq!(check_script(&file("other/it", "", false)), None);
        assert_eq!(check_script(&file("scripts/it.txt", "", false)), None);
        for (text, executable) in [
            (good, false),
            ("# Does it.\n# scripts/it\n", true),
            ("#!/bin/sh\nset -e\n", true),
            ("#!/bin/sh\n# Does it.\n", true),
        ] {
            assert!(check_script(&file("scripts/it", text, executable)).is_some(), "{text}");
        }
        assert!(check_script(&file("scripts/it.txt", "", true)).is_some());
    }
}
