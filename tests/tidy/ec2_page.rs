//! Each fact in `docs/internals/ec2.md` names a file and a test that exist.

use crate::repository;
use crate::tokens;
use proc_macro2::TokenTree::{Group, Ident};
use std::collections::BTreeSet;

const PAGE: &str = "docs/internals/ec2.md";

/// The names of the test functions, also of those within a macro.
fn tests(text: &str) -> Vec<String> {
    let (mut found, mut is_test) = (Vec::new(), false);
    tokens::walk(tokens::of(text), &mut |_, here| match here {
        [hash, Group(attribute), ..] if tokens::is_sign(hash, '#') => {
            let (path, _) = tokens::path(&Vec::from_iter(attribute.stream()));
            is_test |= path.last().is_some_and(|name| name == "test");
        }
        [Ident(keyword), Ident(name), ..] if keyword == "fn" && is_test => {
            found.push(name.to_string());
            is_test = false;
        }
        _ => {}
    });
    found
}

fn findings(page: &str, exists: impl Fn(&str) -> bool, tests: &BTreeSet<String>) -> Vec<String> {
    let mut findings = Vec::new();
    let table = page.lines().enumerate().filter(|(_, line)| line.starts_with('|'));
    // Without the two lines of the table's head.
    for (number, row) in table.skip(2) {
        let cells: Vec<_> = row.trim_matches('|').split('|').map(str::trim).collect();
        let mut found = |what: String| findings.push(format!("{PAGE}:{}: {what}", number + 1));
        let [fact, source, code, test] = cells[..] else {
            found(format!("{} cells instead of 4", cells.len()));
            continue;
        };
        if fact.is_empty() || source.is_empty() {
            found("a fact needs a source".to_owned());
        }
        if !exists(code.trim_matches('`')) {
            found(format!("there is no file {code}"));
        }
        if !tests.contains(test.trim_matches('`')) {
            found(format!("there is no test {test}"));
        }
    }
    findings
}

#[test]
fn each_fact_about_ec2_has_its_code_and_its_test() {
    let files = repository::text_files();
    let page = files.iter().find(|file| file.path == PAGE).expect("the page is there");
    let sources = files.iter().filter(|file| file.path.ends_with(".rs"));
    let tests: BTreeSet<_> = sources.flat_map(|file| tests(&file.text)).collect();
    let exists = |path: &str| files.iter().any(|file| file.path == path);
    assert!(page.text.lines().filter(|line| line.starts_with("| ")).count() > 10, "the table is read");
    crate::expect_none("facts about EC2", &findings(&page.text, exists, &tests));
}

#[test]
fn a_fact_without_code_or_test_is_found() {
    let source = "#[test]\nfn one() {}\nfn two() {}\n/// Three.\n#[tokio::test(flavor = \"x\")]\n#[expect(x)]\n\
                  async fn three() {}\n// #[test]\nfn four() {}";
    assert_eq!(tests(source), ["one", "three"]);
    let page = "# Facts\n\n| fact | source | code | test |\n|---|---|---|---|\n\
                | A. | Page | `a.rs` | `one` |\n| B. | Page | `b.rs` | `two` |\n| C. | | `a.rs` | `one` |\n| D. |\n";
    let tests = BTreeSet::from(["one".to_owned(), "three".to_owned()]);
    let expected = [
        "docs/internals/ec2.md:6: there is no file `b.rs`",
        "docs/internals/ec2.md:6: there is no test `two`",
        "docs/internals/ec2.md:7: a fact needs a source",
        "docs/internals/ec2.md:8: 1 cells instead of 4",
    ];
    assert_eq!(findings(page, |path| path == "a.rs", &tests), expected);
}
