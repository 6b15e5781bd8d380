//! The people of a cluster from `arbiterd init`, and the tokens by which they and its nodes join.

use crate::programs;
use crate::reference::Node;
use anyhow::Context;
use arbiter_access::IdentityFolder;
use arbiter_tls::{Credentials, Files, Holder, Servers};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use tokio::process::Command;

/// The name of the first admin.
pub(crate) const ADMIN: &str = "admin";

/// Somebody who uses `arbiterctl`, with a home directory for their context and key.
#[derive(Debug, Clone)]
pub(crate) struct Person {
    pub home: PathBuf,
    /// The directory of `arbiterd` and `arbiterctl`.
    programs: PathBuf,
}

impl Person {
    /// The home directories of all people are in `folder`.
    pub fn named(name: &str, folder: &Path, programs: &Path) -> Self {
        Self { home: folder.join(name), programs: programs.to_owned() }
    }

    /// One of the two programs, as this person runs it.
    pub fn command(&self, program: &str) -> Command {
        let mut command = Command::new(self.programs.join(program));
        programs::isolate(&mut command, &self.home);
        command.current_dir(&self.home).stdin(Stdio::null()).kill_on_drop(true);
        command
    }

    /// Makes this person the admin of a new cluster with the `cluster.toml` in `folder`.
    pub async fn init(&self, folder: &Path) -> anyhow::Result<()> {
        std::fs::create_dir_all(&self.home)?;
        let mut init = self.command("arbiterd");
        output(init.args(["init", "--admin", ADMIN, "--from"]).arg(folder.join("cluster.toml")))
            .await
            .map(drop)
    }

    /// Uses the token that `init` has made for a node. The witness comes first, and must run when the others join.
    pub async fn join(&self, node: Node, folder: &Path) -> anyhow::Result<()> {
        let mut join = self.command("arbiterd");
        join.arg("--config").arg(programs::joined_file(node, folder));
        join.args(["join", "--files-only", "--any-host", "--folder"]).arg(identity(node, folder).path());
        join.stdin(File::open(self.home.join(format!("tokens/{node}.token")))?);
        output(&mut join).await.map(drop)
    }

    /// Gives a colleague a token for the role `operator`, and lets them use it.
    pub async fn let_in(&self, name: &str, colleague: &Self) -> anyhow::Result<()> {
        let token =
            output(self.command("arbiterctl").args(["access", "grant", name, "--role", "operator"])).await?;
        let file = colleague.home.join("token");
        std::fs::create_dir_all(&colleague.home)?;
        std::fs::write(&file, token)?;

        let mut accept = colleague.command("arbiterctl");
        output(accept.args(["access", "accept"]).stdin(File::open(file)?)).await.map(drop)
    }

    /// This person's key, for the lab's own requests. These accept any node, because the lab replaces nodes, and sends nothing secret.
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

/// Where a node that has joined keeps its key.
pub(crate) fn identity(node: Node, folder: &Path) -> IdentityFolder {
    IdentityFolder::at(folder.join(format!("{node}-identity")))
}

/// The standard output of a command that must succeed.
pub(crate) async fn output(command: &mut Command) -> anyhow::Result<String> {
    let words: Vec<_> = command.as_std().get_args().map(|word| word.to_string_lossy().into_owned()).collect();
    let words = format!("{} {}", command.as_std().get_program().display(), words.join(" "));

    let output = command.output().await.with_context(|| format!("`{words}` can't be started"))?;
    let errors = String::from_utf8_lossy(&output.stderr);
    anyhow::ensure!(output.status.success(), "`{words}` has failed ({}): {}", output.status, errors.trim());
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
