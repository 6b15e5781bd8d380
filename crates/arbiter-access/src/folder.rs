//! The folder with the key that a node or person has made for a token.

use crate::list_file::ListFile;
use crate::redeem::Welcome;
use crate::token::Token;
use anyhow::Context;
use arbiter_config::{TlsFiles, replace_file};
use arbiter_core::ids::Fingerprint;
use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

/// The id of the token for which the key was made.
const TOKEN_ID: &str = "token-id";

/// The token of the first admin, until its cluster runs.
const WAITING_TOKEN: &str = "token";

#[derive(Debug, Clone)]
pub struct IdentityFolder(PathBuf);

impl IdentityFolder {
    pub fn at(path: impl Into<PathBuf>) -> Self {
        Self(path.into())
    }

    /// The folder to which a certificate belongs, if it was made for a token.
    pub fn of_certificate(certificate: &Path) -> Option<Self> {
        let folder = Self::at(certificate.parent()?);
        (folder.files().certificate == certificate && folder.0.join(TOKEN_ID).exists()).then_some(folder)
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
    /// The folder can't be written.
    pub fn make_key(&self, token: &Token) -> anyhow::Result<Fingerprint> {
        let files = self.files();
        if !self.is_for(token) {
            let made = DirBuilder::new().recursive(true).mode(0o700).create(&self.0);
            made.with_context(|| format!("can't create {}", self.0.display()))?;

            let issued = arbiter_pki::self_signed(&token.identity())?;
            write(&self.0.join(TOKEN_ID), "")?;
            write(&files.key, &issued.key)?;
            write(&files.certificate, &issued.certificate)?;
            write(&files.ca, &issued.certificate)?;
            write(&self.0.join(TOKEN_ID), token.id().as_str())?;
        }

        let seen = arbiter_tls::certificate(read(&files.certificate)?.as_bytes());
        Ok(seen.map_err(|why| anyhow::anyhow!("{}: {why}", files.certificate.display()))?.fingerprint)
    }

    /// Stores whom to trust.
    ///
    /// # Errors
    /// The folder can't be written.
    pub fn store(&self, welcome: &Welcome, is_founding: bool) -> anyhow::Result<()> {
        let files = self.files();
        write(&files.ca, &(read(&files.certificate)? + &welcome.authorities))?;
        ListFile { is_founding, list: welcome.access.clone() }.write(&self.0)
    }

    /// Keeps a token for the first contact with its cluster.
    ///
    /// # Errors
    /// The folder can't be written.
    pub fn keep_token(&self, token: &Token) -> anyhow::Result<()> {
        write(&self.0.join(WAITING_TOKEN), &token.to_string())
    }

    /// # Errors
    /// The folder has none.
    pub fn kept_token(&self) -> anyhow::Result<Token> {
        let path = self.0.join(WAITING_TOKEN);
        read(&path)?.parse().with_context(|| path.display().to_string())
    }
}

fn read(path: &Path) -> anyhow::Result<String> {
    std::fs::read_to_string(path).with_context(|| format!("can't read {}", path.display()))
}

fn write(path: &Path, text: &str) -> anyhow::Result<()> {
    replace_file(path, text, 0o600, None).with_context(|| format!("can't write {}", path.display()))
}
