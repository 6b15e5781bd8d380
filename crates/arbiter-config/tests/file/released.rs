//! This program reads the files of each release with the same meaning.
//!
//! Together, the files of a recording have every key of its release. `NAME.shown` is the policy that the release has made of `NAME.toml`.

#![expect(clippy::unwrap_used, reason = "a helper that fails fails its test")]

use arbiter_config::{Config, load, parse_policy, read, render_policy};
use arbiter_releases::Recording;
use std::path::{Path, PathBuf};

fn files(recording: Recording, extension: &str) -> Vec<PathBuf> {
    let all = std::fs::read_dir(recording.folder()).unwrap().map(|entry| entry.unwrap().path());
    let found: Vec<PathBuf> = all.filter(|file| file.extension().is_some_and(|it| it == extension)).collect();
    assert!(found.len() >= 3, "{recording:?}");
    found
}

fn loaded(file: &Path, node: &str) -> Config {
    load(file, node).unwrap_or_else(|refused| panic!("{refused}")).config
}

fn node_names(file: &Path) -> Vec<String> {
    let (policy, _) = parse_policy(file, &read(file).unwrap()).unwrap_or_else(|refused| panic!("{refused}"));
    policy.nodes.into_iter().map(|node| node.name).collect()
}

#[test]
fn each_node_reads_each_file_of_each_release() {
    for file in arbiter_releases::of_each_release().flat_map(|recording| files(recording, "toml")) {
        for node in node_names(&file) {
            let address = loaded(&file, &node).local.address;
            assert!(address.ends_with(":7400"), "{}: {address}", file.display());
        }
    }
}

#[test]
fn each_file_means_the_policy_that_its_release_has_shown() {
    for shown in arbiter_releases::of_each_release().flat_map(|recording| files(recording, "shown")) {
        let means = render_policy(&loaded(&shown.with_extension("toml"), "witness").policy);

        // A later version may have more keys, never fewer, and never other values.
        let mut lines = means.lines();
        for line in read(&shown).unwrap().lines().filter(|line| !line.starts_with('#')) {
            assert!(lines.any(|now| now == line), "{}: `{line}` is not meant:\n{means}", shown.display());
        }
    }
}
