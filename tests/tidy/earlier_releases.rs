//! Only the core's module `stored` knows earlier releases: their rules, and their sentences where this one has types.
//!
//! No other code of the product reads a sentence of ours. So rewording a message can change no decision.

use crate::repository;
use crate::tokens;
use proc_macro2::TokenTree;

/// The fields and variables that hold texts for people.
const SENTENCES: &[&str] = &[
    "advice", "detail", "effect", "evidence", "held", "reason", "remedy", "says", "summary", "title", "what",
    "why",
];

/// The methods that look for a part of a text.
const SEARCHES: &[&str] = &[
    "contains",
    "ends_with",
    "find",
    "matches",
    "rsplit_once",
    "split",
    "split_once",
    "starts_with",
    "strip_prefix",
    "strip_suffix",
];

fn read_sentences(path: &str, text: &str) -> Vec<String> {
    let mut findings = Vec::new();
    tokens::walk(tokens::of(without_tests(text)), &mut |_, here| {
        let [TokenTree::Ident(name), dot, TokenTree::Ident(method), arguments, ..] = here else { return };
        let is_search = tokens::is_sign(dot, '.') && SEARCHES.iter().any(|search| method == search);

        if is_search && SENTENCES.iter().any(|sentence| name == sentence) && names_words(arguments) {
            let line = tokens::line(&here[0]);
            findings.push(format!("{path}:{line}: `{name}.{method}` reads a sentence: give the fact a type"));
        }
    });
    findings
}

/// Whether the arguments begin with a literal or a constant. Collections have the same methods, but get variables.
fn names_words(arguments: &TokenTree) -> bool {
    let first = tokens::arguments(arguments).and_then(|inside| inside.into_iter().next());
    match first {
        Some(TokenTree::Literal(_) | TokenTree::Group(_)) => true,
        Some(TokenTree::Ident(name)) => name.to_string().starts_with(char::is_uppercase),
        _ => false,
    }
}

fn without_tests(text: &str) -> &str {
    text.split("\n#[cfg(test)]\nmod tests {").next().unwrap_or(text)
}

/// The files of the core and the outputs that keep the version of the rules, or pass it on.
const KEEP_THE_VERSION: &[&str] = &[
    "crates/arbiter-core/src/command/mod.rs",
    "crates/arbiter-core/src/state/apply.rs",
    "crates/arbiter-core/src/state/cluster.rs",
    "crates/arbiterd/src/admin/reads/anonymous.rs",
    "crates/arbiterd/src/admin/status.rs",
];

/// These crates form a cluster, raise its rules, and refuse newer ones.
const MANAGE_THE_VERSION: &[&str] = &["crates/arbiter-control/", "crates/arbiter-raft/"];

fn version_branches(path: &str, text: &str) -> Vec<String> {
    if KEEP_THE_VERSION.iter().chain(MANAGE_THE_VERSION).any(|allowed| path.starts_with(allowed)) {
        return Vec::new();
    }

    let mut findings = Vec::new();
    tokens::walk(tokens::of(without_tests(text)), &mut |_, here| {
        if let [TokenTree::Ident(name), ..] = here
            && name == "rules_version"
        {
            let line = tokens::line(&here[0]);
            findings.push(format!("{path}:{line}: what earlier rules did belongs to the module `stored`"));
        }
    });
    findings
}

fn outside_stored(findings: fn(&str, &str) -> Vec<String>) -> Vec<String> {
    let files = repository::text_files();
    let of_product = files.iter().filter(|file| {
        let path = &file.path;
        let is_exempt = ["tests", "/stored/", "/fixture"].iter().any(|part| path.contains(part));
        path.starts_with("crates/") && path.ends_with(".rs") && !is_exempt
    });

    of_product.flat_map(|file| findings(&file.path, &file.text)).collect()
}

#[test]
fn the_product_reads_no_sentence() {
    crate::expect_none("sentences that code reads", &outside_stored(read_sentences));
}

#[test]
fn the_product_has_one_set_of_rules() {
    crate::expect_none("branches on the version of the rules", &outside_stored(version_branches));
}

#[test]
fn a_branch_on_the_version_is_found() {
    let code = "fn is_new(state: &State) -> bool { state.rules_version >= 8 }";
    assert_eq!(version_branches("a.rs", code).len(), 1);
}

#[test]
fn a_search_in_a_sentence_is_found() {
    let code = r#"fn is_late(outcome: &Outcome) -> bool {
        outcome.reason.contains("proposal") || place.why.starts_with(BROKE) || held.contains(&table)
    }"#;
    assert_eq!(read_sentences("a.rs", code).len(), 2);
}
