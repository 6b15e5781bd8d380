//! The settings of one node, from all sections that have some.

use super::Document;
use super::nodes::NodeEntry;
use crate::characters::trimmed;
use crate::config::{LocalConfig, is_loopback};
use crate::context::Context;
use crate::folder;
use arbiter_core::policy::suggestion;
use std::path::Path;

impl Document {
    /// The settings of the node with this name. `None`, with an error, if there is no such node or its settings are
    /// incomplete.
    pub(crate) fn local(&self, file: &Path, name: &str, context: &mut Context) -> Option<LocalConfig> {
        let name = trimmed(name);
        let Some((i, own)) = self.nodes.iter().enumerate().find(|(_, node)| node.policy.name == name) else {
            let known = self.nodes.iter().map(|node| node.policy.name.as_str());
            let help = suggestion(name, known.filter(|name| !name.is_empty()));
            context.error(None, "--node", format!("no `[[node]]` is named `{name}`"), help);
            return None;
        };
        let others = self.nodes.iter().filter(|node| node.policy.name != name);
        let peers = others.map(|node| {
            let reached = own.reach.get(&node.policy.name).unwrap_or(&node.address);
            (node.policy.id, reached.clone())
        });
        let folder = file.parent().unwrap_or(Path::new(""));
        folder::check(context, &format!("nodes[{i}].data_dir"), &own.data_dir, folder);
        if let Some(files) = &self.tls.files {
            for (key, path) in [("ca", &files.ca), ("certificate", &files.certificate), ("key", &files.key)] {
                folder::check(context, &format!("tls.{key}"), path, folder);
            }
        }
        Some(LocalConfig {
            id: own.policy.id,
            name: own.policy.name.clone(),
            listen: own.listen?,
            address: own.address.clone(),
            http: own.http,
            data_dir: folder.join(&own.data_dir),
            peers: peers.collect(),
            pages: self.nodes.iter().filter(|node| node.policy.name != name).filter_map(page).collect(),
            log: self.log.clone(),
            ec2: self.ec2.clone(),
            follow: self.follow.clone(),
            detour: self.detour,
            tls: self.tls.starting_in(folder),
        })
    }
}

/// The name of a node, and where others find its status page. One on a loopback address is only for its own host.
fn page(node: &NodeEntry) -> Option<(String, String)> {
    let http = node.http?;
    let (host, _) = node.address.rsplit_once(':')?;
    let reachable = !http.ip().is_loopback() || is_loopback(&node.address);
    let place = if http.ip().is_unspecified() { format!("{host}:{}", http.port()) } else { http.to_string() };
    reachable.then(|| (node.policy.name.clone(), place))
}
