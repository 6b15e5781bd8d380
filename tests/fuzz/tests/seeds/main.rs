//! The generated files in `seeds/` must be up to date, and every folder there must belong to a target.

mod log;
#[path = "../../../../crates/arbiterctl/tests/cli/scenes.rs"]
mod scenes;
mod wire;

use arbiter_fuzz::seeds_of;
use arbiter_fuzz::targets::TARGETS;

/// Target, file name, content.
type Sample = (&'static str, &'static str, Vec<u8>);

fn files() -> Vec<Sample> {
    let text = |path: &str| std::fs::read(format!("{}/../../{path}", env!("CARGO_MANIFEST_DIR"))).unwrap();
    vec![
        ("file", "cluster.toml", text("cluster.example.toml")),
        ("file", "site.toml", text("deploy/site.example.toml")),
        ("file", "problems.toml", text("crates/arbiter-config/tests/file/problems/base.toml")),
    ]
}

#[test]
fn seeds_are_what_the_program_writes() {
    for (target, name, bytes) in files().into_iter().chain(log::samples()).chain(wire::samples()) {
        let path = seeds_of(target).join(name);
        // expectorate compares only texts, and many seeds are none. Its switch rewrites them, too.
        if std::env::var_os("EXPECTORATE").is_some_and(|mode| mode == "overwrite") {
            std::fs::create_dir_all(seeds_of(target)).unwrap();
            std::fs::write(&path, &bytes).unwrap();
        }
        assert!(
            std::fs::read(&path).ok().as_ref() == Some(&bytes),
            "{target}/{name} is out of date. To update it: EXPECTORATE=overwrite cargo test --workspace --test seeds"
        );
    }
}

#[test]
fn every_folder_of_seeds_belongs_to_a_target() {
    for entry in std::fs::read_dir(seeds_of("")).unwrap() {
        let name = entry.unwrap().file_name();
        assert!(TARGETS.iter().any(|target| Some(target.name) == name.to_str()), "{}", name.display());
    }
}
