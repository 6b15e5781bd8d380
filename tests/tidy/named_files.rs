//! The files that documents name in backticks exist. `lychee` checks only their links.

use crate::repository;
use std::path::Path;

/// The paths that a text has in backticks, such as `crates/arbiter-core/src/lib.rs`.
fn named_files(text: &str) -> impl Iterator<Item = &str> {
    let is_ours = |part: &&str| {
        let top = part.split('/').next().unwrap_or_default();
        part.contains('/')
            && ["crates", "tests", "scripts", "proto", "docs", "deploy"].contains(&top)
            && !part.contains(['*', '<', ' ', '{', '…', '\n'])
    };
    text.split('`').skip(1).step_by(2).filter(is_ours)
}

fn findings(path: &str, text: &str, exists: impl Fn(&Path) -> bool) -> Vec<String> {
    let missing = named_files(text).filter(|name| !exists(Path::new(name)));
    missing.map(|name| format!("{path} names `{name}`, which does not exist")).collect()
}

#[test]
fn named_files_exist() {
    let exists = |file: &Path| repository::top().join(file).exists();
    let files = repository::text_files();
    let documents = files.iter().filter(|file| file.path.ends_with(".md"));
    let found: Vec<_> = documents.flat_map(|file| findings(&file.path, &file.text, exists)).collect();
    crate::expect_none("named files", &found);
}

#[test]
fn missing_files_are_found() {
    let text = "`docs/there.md`, `crates/gone.rs`, `crates/*/there`, `gone/other`";
    let found = findings("docs/x.md", text, |file| file == Path::new("docs/there.md"));
    assert_eq!(found, ["docs/x.md names `crates/gone.rs`, which does not exist"]);
}
