//! Only `compat` modules know earlier releases: their rules, and their sentences where this one has types.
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

fn named_features(path: &str, text: &str) -> Vec<String> {
    let mut findings = Vec::new();
    tokens::walk(tokens::of(without_tests(text)), &mut |_, here| {
        if let [TokenTree::Ident(name), colon, ..] = here
            && name == "Feature"
            && tokens::is_sign(colon, ':')
        {
            let line = tokens::line(&here[0]);
            findings.push(format!("{path}:{line}: ask for the feature in the crate's `compat` module"));
        }
    });
    findings
}

fn outside_compat(findings: fn(&str, &str) -> Vec<String>) -> Vec<String> {
    let files = repository::text_files();
    let of_product = files.iter().filter(|file| {
        let path = &file.path;
        let is_exempt = ["tests", "/compat", "/fixture"].iter().any(|part| path.contains(part));
        path.starts_with("crates/") && path.ends_with(".rs") && !is_exempt
    });

    of_product.flat_map(|file| findings(&file.path, &file.text)).collect()
}

#[test]
fn the_product_reads_no_sentence() {
    crate::expect_none("sentences that code reads", &outside_compat(read_sentences));
}

#[test]
fn the_product_names_no_feature_of_the_rules() {
    crate::expect_none("features outside `compat`", &outside_compat(named_features));
}

#[test]
fn a_named_feature_is_found() {
    let code = "fn is_new(state: &State) -> bool { state.has(Feature::Bgp) && state.has_trials() }";
    assert_eq!(named_features("a.rs", code).len(), 1);
}

#[test]
fn a_search_in_a_sentence_is_found() {
    let code = r#"fn is_late(outcome: &Outcome) -> bool {
        outcome.reason.contains("proposal") || place.why.starts_with(BROKE) || held.contains(&table)
    }"#;
    assert_eq!(read_sentences("a.rs", code).len(), 2);
}
