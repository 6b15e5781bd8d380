//! Starts and watches the `arbiterd` processes of a cluster on loopback: for the demo, the benchmarks, the disk tests and the tests of
//! `arbiterd`. An unexpected exit is an error.

use crate::bound::{Starter, bound};
use crate::process::Process;
use crate::programs;
use crate::reference::Node;
use anyhow::Context;
use rustix::process::{Pid, Signal};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::process::Command;

/// At most three processes. They are killed when this is dropped, and also if this program is killed.
#[derive(Debug)]
pub struct Launcher {
    program: PathBuf,
    folder: PathBuf,
    endpoint_url: String,
    starter: Starter,
    running: Mutex<BTreeMap<Node, Process>>,
}

impl Launcher {
    /// Uses `arbiterd` in `bin_dir`, with `cluster.toml`, data and logs in `folder`.
    ///
    /// # Errors
    /// The program is missing, or a directory or thread can't be created.
    pub fn new(bin_dir: &Path, folder: &Path, endpoint_url: String) -> anyhow::Result<Self> {
        let program = bin_dir.join("arbiterd");
        anyhow::ensure!(
            program.is_file(),
            "{} is not there; without `--built`, the scripts build it",
            program.display()
        );
        let home = folder.join("home");
        std::fs::create_dir(&home).with_context(|| format!("{} can't be made", home.display()))?;
        let (starter, running) = (Starter::new()?, Mutex::default());
        Ok(Self { program, folder: folder.to_owned(), endpoint_url, starter, running })
    }

    fn running(&self) -> MutexGuard<'_, BTreeMap<Node, Process>> {
        self.running.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The log of a node.
    pub fn log(&self, node: Node) -> PathBuf {
        self.log_named(node.name())
    }

    /// A log with another name, in the same directory.
    pub fn log_named(&self, name: &str) -> PathBuf {
        self.folder.join(format!("{name}.log"))
    }

    /// Starts a node, as a booting host does. Does nothing if it is running.
    ///
    /// # Errors
    /// The process can't be started, or its log can't be written.
    pub fn start(&self, node: Node) -> anyhow::Result<()> {
        let mut command = bound(&self.program);
        let (home, config) = (self.folder.join("home"), programs::file_of(node, &self.folder));
        programs::be_node(&mut command, node, &home, &self.endpoint_url, &config);
        if let Some(filter) = std::env::var_os("RUST_LOG") {
            command.env("RUST_LOG", filter);
        }
        self.start_by(node, command).map(drop)
    }

    /// The same with any command. Returns whether it has started the node.
    ///
    /// # Errors
    /// The process can't be started, or its log can't be written.
    pub fn start_by(&self, node: Node, mut command: Command) -> anyhow::Result<bool> {
        let mut running = self.running();
        if running.contains_key(&node) {
            return Ok(false);
        }

        let spawn = |command: &mut Command| self.starter.spawn(command);
        running.insert(node, Process::start_by(&mut command, &self.log(node), spawn)?);
        Ok(true)
    }

    /// Sends a signal to a node.
    ///
    /// # Errors
    /// It does not run.
    pub fn signal(&self, node: Node, signal: Signal) -> anyhow::Result<()> {
        self.running().get(&node).with_context(|| format!("{node} does not run"))?.signal(signal)
    }

    /// Waits for an exit that is expected.
    ///
    /// # Errors
    /// The node was not started, or still runs when the time is over.
    pub async fn ended(&self, node: Node, within: Duration) -> anyhow::Result<ExitStatus> {
        let process = self.running().remove(&node);
        process.with_context(|| format!("{node} does not run"))?.end(within).await
    }

    /// Kills a node (SIGKILL) and waits for its end.
    ///
    /// # Errors
    /// The process can't be killed.
    pub async fn kill(&self, node: Node) -> anyhow::Result<()> {
        let process = self.running().remove(&node);
        match process {
            Some(mut process) => process.kill().await,
            None => Ok(()),
        }
    }

    /// The process of a node. `None` if it does not run.
    pub fn pid(&self, node: Node) -> Option<Pid> {
        self.running().get(&node)?.pid()
    }

    /// Kills all processes, at the end.
    pub async fn kill_all(&self) {
        for node in Node::ALL {
            if let Err(error) = self.kill(node).await {
                tracing::error!(%error, "a process of arbiterd may still be running");
            }
        }
    }

    /// Fails if a process has exited without being killed.
    ///
    /// # Errors
    /// A process has exited. The error shows the end of its log.
    pub fn check(&self) -> anyhow::Result<()> {
        let mut running = self.running();
        running.iter_mut().try_for_each(|(node, process)| process.ensure_runs(&format!("arbiterd of {node}")))
    }
}
