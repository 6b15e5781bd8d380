//! Reads the certificates that a file names, if they are on this host: with wrong ones a node does not start.

use crate::trust::{must_be_alone, stored_list};
use anyhow::Context;
use arbiter_config::{Loaded, TlsFiles};
use arbiter_core::ids::NodeId;
use arbiter_tls::{Credentials, Files, Holder, Who, days, wall_seconds};
use std::fs::File;
use std::io::ErrorKind;
use std::path::Path;

/// What a check of valid or absent certificates shows.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Checked {
    /// Whose certificate it is, and when it expires.
    pub says: Option<String>,
    /// What is wrong, and what to do.
    pub warning: Option<(String, String)>,
}

/// Checks the certificate of this host for these nodes of one file. Any of them may be the node of this host.
///
/// # Errors
/// A node can't start with these certificates, or not without any.
pub(super) fn check(nodes: &[Loaded]) -> anyhow::Result<Checked> {
    let Some(Loaded { config, .. }) = nodes.first() else { return Ok(Checked::default()) };
    let Some(TlsFiles { ca, certificate, key }) = config.local.tls.files.clone() else {
        nodes.iter().try_for_each(|node| must_be_alone(&node.config.local))?;
        return Ok(Checked::default());
    };
    if let Some(warning) = [&ca, &certificate, &key].into_iter().find_map(|file| unreadable(file)) {
        return Ok(Checked { warning: Some(warning), ..Checked::default() });
    }
    let cluster = config.policy.cluster.clone();
    let holder = match nodes {
        [_] => Holder::Node { cluster, id: config.local.id },
        _ => Holder::AnyNode { cluster },
    };
    let place = certificate.display().to_string();
    let files = Files { ca, certificate, key };
    let credentials = Credentials::open(files, holder, config.local.tls.followers.clone())
        .context("a node can't start with the certificates")?;
    let identity = credentials.identity();
    let is_own = |id: &NodeId| nodes.iter().any(|node| node.config.local.id == *id);
    anyhow::ensure!(
        matches!(&identity.who, Who::Node(id) if is_own(id)),
        "{place}: it belongs to `{identity}`, but no node in the file has this id"
    );
    credentials.access().send_replace(stored_list(&config.local).list.into());
    if credentials.is_listed() {
        return Ok(Checked {
            says: Some(format!("{identity}, which the cluster accepts at any date")),
            warning: None,
        });
    }

    let left = days(credentials.not_after().saturating_sub(wall_seconds()));
    let refused = |why| (format!("the other nodes will refuse {place}: {why}"), "replace it".to_owned());
    Ok(Checked {
        says: Some(format!("{identity}, expires in {left}")),
        warning: credentials.warning().map(refused),
    })
}

/// A warning if a file can't be read here. It may exist on the node's host only, or for the node's user only.
fn unreadable(file: &Path) -> Option<(String, String)> {
    let place = file.display();
    let (what, help) = match File::open(file).err()?.kind() {
        ErrorKind::NotFound => (
            format!("{place} does not exist on this host, so the certificates were not checked"),
            "run this check on the host of each node, too: without the file a node does not start",
        ),
        ErrorKind::PermissionDenied => (
            format!("this user may not read {place}, so the certificates were not checked"),
            "run this check as the user of the node: `sudo -u arbiter arbiterd check`",
        ),
        // The check of the contents says what is wrong.
        _ => return None,
    };
    Some((what, help.to_owned()))
}
