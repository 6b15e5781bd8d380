//! No version in Cargo.lock has an advisory in the RustSec database, except for those that `deny.toml` waives.
//!
//! The database is a Git repository, and some machines reach only package registries. So `advisories.toml` has an extract for the crates in
//! Cargo.lock. `scripts/internal/advisories` updates it. Only `cargo deny` knows newer advisories: `scripts/verify --online` asks it.

use crate::repository::{self, field};
use crate::sources;
use semver::{Version, VersionReq};
use serde_json::{Value, json};
use std::collections::BTreeSet;

struct Advisory {
    id: String,
    name: String,
    /// Versions that are not affected.
    safe: Vec<VersionReq>,
}

struct Extract {
    advisories: Vec<Advisory>,
    screened: BTreeSet<String>,
}

fn read_extract(text: &str) -> Extract {
    let table: toml::Table = text.parse().expect("advisories.toml is TOML");
    let texts = |value: &toml::Value| -> Vec<String> {
        let list = value.as_array().expect("a list").iter();
        list.map(|item| item.as_str().expect("a text").to_string()).collect()
    };
    let advisories = table["advisory"].as_table().expect("it lists advisories").iter();
    let advisories = advisories.map(|(id, entry)| Advisory {
        id: id.clone(),
        name: entry["crate"].as_str().expect("an advisory names a crate").to_string(),
        safe: texts(&entry["safe"]).iter().map(|req| req.parse().expect("a version requirement")).collect(),
    });
    Extract { advisories: advisories.collect(), screened: texts(&table["screened"]).into_iter().collect() }
}

fn findings(packages: &[&Value], advisories: &[Advisory], waived: &BTreeSet<String>) -> Vec<String> {
    let mut findings = Vec::new();
    let mut hit = BTreeSet::new();
    for Advisory { id, name, safe } in advisories {
        for package in packages.iter().filter(|package| field(package, "name") == name) {
            let version: Version = field(package, "version").parse().expect("cargo prints whole versions");
            if safe.iter().any(|req| req.matches(&version)) {
                continue;
            }
            hit.insert(id);
            if !waived.contains(id) {
                findings.push(format!("{name} {version}: {id}, and deny.toml does not waive it"));
            }
        }
    }
    let needless = waived.iter().filter(|id| !hit.contains(id));
    findings.extend(
        needless.map(|id| format!("{id} is waived by deny.toml, but concerns nothing that is pinned")),
    );
    findings
}

fn waived_by_deny_toml() -> BTreeSet<String> {
    let text = std::fs::read_to_string(repository::top().join("deny.toml")).expect("deny.toml can be read");
    let deny: toml::Table = text.parse().expect("deny.toml is TOML");
    let list = deny["advisories"]["ignore"].as_array().expect("deny.toml lists the waived advisories");
    list.iter().map(|entry| entry["id"].as_str().expect("a waiver has an id").to_string()).collect()
}

#[test]
fn no_pinned_version_has_a_known_advisory() {
    let file = repository::top().join("tests/tidy/advisories.toml");
    let extract = read_extract(&std::fs::read_to_string(file).expect("advisories.toml can be read"));
    let metadata = repository::metadata();
    let packages = sources::foreign(&metadata);
    crate::expect_none("advisories", &findings(&packages, &extract.advisories, &waived_by_deny_toml()));
    let unscreened: BTreeSet<_> = packages
        .iter()
        .map(|package| field(package, "name"))
        .filter(|name| !extract.screened.contains(*name))
        .collect();
    if !unscreened.is_empty() {
        println!(
            "NOT CHECKED for advisories, new since the extract was made: {unscreened:?}; run scripts/internal/advisories"
        );
    }
}

#[test]
fn unsafe_versions_and_needless_waivers_are_found() {
    let extract = read_extract(
        r#"
        screened = ["x"]
        [advisory]
        A = { crate = "x", safe = ["^1.2.3", ">= 2.1.0, < 3.0.0"] }
        B = { crate = "y", safe = [] }
        "#,
    );
    let with = |name: &str, version: &str, waived: &[&str]| {
        let package = json!({"name": name, "version": version});
        findings(&[&package], &extract.advisories, &waived.iter().map(|id| (*id).to_string()).collect())
    };
    assert!(with("x", "1.2.3", &[]).is_empty());
    assert!(with("x", "2.5.0", &[]).is_empty());
    assert!(with("z", "1.0.0", &[]).is_empty());
    for version in ["1.2.2", "2.0.9", "3.0.0"] {
        assert_eq!(with("x", version, &[]).len(), 1, "{version}");
        assert!(with("x", version, &["A"]).is_empty());
    }
    assert_eq!(with("y", "9.9.9", &[]).len(), 1);
    assert_eq!(with("x", "1.2.3", &["A"]).len(), 1, "a waiver that waives nothing");
}
