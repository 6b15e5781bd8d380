//! The directory with the key that a node or person has made for the access list.

use crate::list_file::ListFile;
use crate::redeem::Welcome;
use crate::token::Token;
use anyhow::{Context, ensure};
use arbiter_config::{TlsFiles, replace_file};
use arbiter_core::access::{AccessList, Person};
use arbiter_core::ids::Fingerprint;
use arbiter_tls::{Identity, Who};
use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

/// The id of the token for which the key was made.
const TOKEN_ID: &str = "token-id";

/// A person's used token. It lets nobody else in.
const KEPT_TOKEN: &str = "token";

#[derive(Debug, Clone)]
pub struct IdentityFolder(PathBuf);

impl IdentityFolder {
    pub fn at(path: impl Into<PathBuf>) -> Self {
        Self(path.into())
    }

    /// The directory to which a certificate belongs, if no CA has issued it.
    pub fn of_certificate(certificate: &Path) -> Option<Self> {
        let folder = Self::at(certificate.parent()?);
        let is_ours = || folder.0.join(TOKEN_ID).exists() || matches!(ListFile::read(&folder.0), Ok(Some(_)));
        (folder.files().certificate == certificate && is_ours()).then_some(folder)
    }

    pub fn path(&self) -> &Path {
        &self.0
    }

    pub fn files(&self) -> TlsFiles {
        TlsFiles::in_folder(&self.0)
    }

    pub fn is_for(&self, token: &Token) -> bool {
        std::fs::read_to_string(self.0.join(TOKEN_ID)).is_ok_and(|id| id == token.id().0)
    }

    /// Makes a key for the token, and returns the fingerprint of its certificate. The key of an earlier try stays: the cluster may have
    /// listed it already.
    ///
    /// # Errors
    /// The directory can't be written.
    pub fn make_key(&self, token: &Token) -> anyhow::Result<Fingerprint> {
        if !self.is_for(token) {
            self.replace_key(&token.identity())?;
            write(&self.0.join(TOKEN_ID), token.id().as_str())?;
        }

        holder(&self.files().certificate).map(|(_, fingerprint)| fingerprint)
    }

    /// Makes a key, and a certificate that it signs itself.
    ///
    /// # Errors
    /// The directory has a key, or can't be written.
    pub fn make_first_key(&self, identity: &Identity) -> anyhow::Result<()> {
        let key = self.files().key;
        ensure!(!key.exists(), "{} exists already: name another directory", key.display());
        self.replace_key(identity)
    }

    fn replace_key(&self, identity: &Identity) -> anyhow::Result<()> {
        let made = DirBuilder::new().recursive(true).mode(0o700).create(&self.0);
        made.with_context(|| format!("can't create {}", self.0.display()))?;

        let (files, issued) = (self.files(), arbiter_pki::self_signed(identity)?);
        write(&self.0.join(TOKEN_ID), "")?;
        write(&files.key, &issued.key)?;
        write(&files.certificate, &issued.certificate)?;
        write(&files.ca, &issued.certificate)
    }

    /// Writes the first access list, from certificates that have come by a trusted way. Each later list of the cluster replaces it.
    ///
    /// # Errors
    /// The directory has a list, or a certificate does not fit.
    pub fn trust(&self, certificates: &[PathBuf]) -> anyhow::Result<()> {
        ensure!(
            ListFile::read(&self.0)?.is_none(),
            "{} has an access list already, which only the cluster changes",
            self.0.display()
        );
        let (own, _) = holder(&self.files().certificate)?;

        let mut access = AccessList { serial: 1, ..AccessList::default() };
        for file in certificates {
            let (identity, certificate) = holder(file)?;
            let is_new = match identity.who.clone() {
                Who::Node(node) => access.nodes.insert(node, certificate).is_none(),
                Who::Person { role, name } => {
                    access.people.insert(name, Person { role, certificate }).is_none()
                }
                Who::Guest => false,
            };
            ensure!(
                is_new && identity.cluster == own.cluster,
                "{} is for {identity}: give one certificate for each node and person of {}",
                file.display(),
                own.cluster
            );
        }
        self.store(&Welcome { access, ..Welcome::default() }, false)
    }

    /// Stores whom to trust.
    ///
    /// # Errors
    /// The directory can't be written.
    pub fn store(&self, welcome: &Welcome, is_founding: bool) -> anyhow::Result<()> {
        let files = self.files();
        write(&files.ca, &(read(&files.certificate)? + &welcome.authorities))?;

        let list = welcome.access.clone();
        ListFile { is_founding, is_joining: welcome.is_formed, was_in_log: false, list }.write(&self.0)
    }

    /// Keeps a token by which nodes that this directory does not know can prove themselves.
    ///
    /// # Errors
    /// The directory can't be written.
    pub fn keep_token(&self, token: &Token) -> anyhow::Result<()> {
        write(&self.0.join(KEPT_TOKEN), &token.to_string())
    }

    /// `pki self-sign` uses no token, and earlier versions of `access accept` kept none.
    pub fn has_kept_token(&self) -> bool {
        self.0.join(KEPT_TOKEN).exists()
    }

    /// # Errors
    /// The directory has none.
    pub fn kept_token(&self) -> anyhow::Result<Token> {
        let path = self.0.join(KEPT_TOKEN);
        read(&path)?.parse().with_context(|| path.display().to_string())
    }
}

fn holder(file: &Path) -> anyhow::Result<(Identity, Fingerprint)> {
    let seen = arbiter_tls::certificate(read(file)?.as_bytes())
        .map_err(|why| anyhow::anyhow!("{}: {why}", file.display()))?;
    Ok((
        seen.identity.with_context(|| format!("{} names no node and no person", file.display()))?,
        seen.fingerprint,
    ))
}

fn read(path: &Path) -> anyhow::Result<String> {
    std::fs::read_to_string(path).with_context(|| format!("can't read {}", path.display()))
}

fn write(path: &Path, text: &str) -> anyhow::Result<()> {
    replace_file(path, text, 0o600, None).with_context(|| format!("can't write {}", path.display()))
}
