//! The admin of a cluster from `arbiterd init`.

use anyhow::Context;
use arbiter_access::IdentityFolder;
use arbiter_tls::{Credentials, Files, Holder, Servers};
use std::path::{Path, PathBuf};

/// A person with the context that `init` has written into their home directory.
#[derive(Debug, Clone)]
pub(crate) struct Admin {
    pub home: PathBuf,
}

impl Admin {
    pub fn at(home: &Path) -> Self {
        Self { home: home.to_owned() }
    }

    /// The admin's key, for the lab's own requests. These accept any node, because the lab replaces nodes, and sends nothing secret.
    pub fn credentials(&self) -> anyhow::Result<Credentials> {
        let keys = self.home.join(".config/arbiterctl");
        let mut folders =
            std::fs::read_dir(&keys).with_context(|| format!("{} can't be read", keys.display()))?;
        let folder = folders.next().with_context(|| format!("{} has no key", keys.display()))??;

        let files = IdentityFolder::at(folder.path()).files();
        let files = Files { ca: files.ca, certificate: files.certificate, key: files.key };
        Ok(Credentials::open(files, Holder::Person, Vec::new())?.accepting(Servers::Unverified))
    }
}
