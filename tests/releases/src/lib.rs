//! What real clusters of the released programs have stored. `docs/internals/formats.md` describes the files, and how they are recorded.

use std::path::{Path, PathBuf};

/// The released commits, oldest first.
const RELEASES: [&str; 6] = ["8afcaae", "4d28d03", "639a11f", "d2778bf", "fc8a32b", "7d354ba"];

/// The files of one cluster.
#[derive(Debug, Clone, Copy)]
pub struct Recording {
    pub name: &'static str,
}

impl Recording {
    pub fn folder(self) -> PathBuf {
        Path::new(env!("CARGO_MANIFEST_DIR")).join("recordings").join(self.name)
    }

    pub fn file(self, name: &str) -> PathBuf {
        self.folder().join(name)
    }
}

/// A cluster of each release. Only these have configuration files.
pub fn of_each_release() -> impl Iterator<Item = Recording> {
    RELEASES.into_iter().map(|name| Recording { name })
}

/// Also the cluster that has run all releases, one after the other.
pub fn all() -> impl Iterator<Item = Recording> {
    of_each_release().chain([Recording { name: "upgraded" }])
}
