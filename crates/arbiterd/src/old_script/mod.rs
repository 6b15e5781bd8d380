//! Finds a failover script that runs on this host, or that the host will start.
//!
//! A script is known by what it does. But the node has no privileges, and such a script often belongs to root alone. So root looks first,
//! with `arbiterd find-scripts` before each start of the node, and leaves notes of what it has read.

mod host;
mod notes;
mod script;
#[cfg(test)]
mod tests;

use crate::options::FindScriptsOptions;
use anyhow::Context;
use arbiter_core::health::{Alarm, Code};
use arbiter_core::policy::Policy;
use host::{Host, Sighting, Start};
use notes::Notes;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// A look takes some milliseconds. A file system that hangs must hold up neither the node's start nor its preflight check.
const LOOK_WITHIN: Duration = Duration::from_secs(4);

/// `arbiterd find-scripts`: prints the scripts, and leaves the notes for the node.
///
/// # Errors
/// The host does not answer in time, or the notes can't be written.
pub fn find_scripts(options: &FindScriptsOptions, out: &mut dyn Write) -> anyhow::Result<()> {
    anyhow::ensure!(rustix::process::geteuid().is_root(), "only root can read all scripts: use `sudo`");
    let (sender, receiver) = std::sync::mpsc::channel();
    std::thread::spawn(move || sender.send(Notes::take(&Host::this())));
    let notes =
        receiver.recv_timeout(LOOK_WITHIN).context("a process or a file system of this host hangs")?;

    for sighting in notes.sightings() {
        writeln!(out, "{sighting}")?;
    }
    if notes.sightings().next().is_none() {
        writeln!(out, "no script on this host moves routes")?;
    }
    if options.folder.is_dir() {
        notes.store(&options.folder)?;
    }
    Ok(())
}

/// An alarm for the scripts that may move this policy's routes. `folder` has the notes of root.
pub(crate) async fn alarm(policy: &Policy, node: &str, folder: PathBuf) -> Option<Alarm> {
    let look = tokio::task::spawn_blocking(move || sightings(&Host::this(), &folder));
    let Ok(Ok(found)) = tokio::time::timeout(LOOK_WITHIN, look).await else {
        tracing::warn!(
            "can't look for an old failover script: a process or a file system of this host hangs"
        );
        return None;
    };

    let competing = found.iter().filter(|sighting| sighting.script.may_move_routes_of(policy));
    let details: Vec<String> = competing.map(Sighting::to_string).collect();
    (!details.is_empty()).then(|| Alarm::new(Code::ScriptCompetes, node, details.join("; ")))
}

fn sightings(host: &Host, folder: &Path) -> Vec<Sighting> {
    let notes = Notes::load(folder).unwrap_or_else(|error| {
        tracing::warn!("{error:#}: run `sudo arbiterd find-scripts`");
        Notes::default()
    });

    let mut found = host.running(&notes.scripts());
    found.extend(host.scheduled());
    for noted in notes.still_scheduled(host) {
        let is_seen =
            |seen: &Sighting| seen.script.file == noted.script.file && matches!(seen.start, Start::By(_));
        if !found.iter().any(is_seen) {
            found.push(noted);
        }
    }
    found
}
