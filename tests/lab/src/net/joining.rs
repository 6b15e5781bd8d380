//! Lets the nodes that the lab starts itself join by tokens, so that they use TLS.

use super::cluster::{self, host_of};
use super::lab::Lab;
use crate::people::{self, ADMIN, Person};
use crate::programs;
use crate::reference::Node;
use anyhow::Context;
use std::path::Path;
use std::process::Stdio;

/// Shows a node's file where `arbiterctl` looks for it. `/etc` is hidden only from this one command.
const AS_ROOT: &str = r#"
    mount -t tmpfs tmpfs /etc
    mkdir /etc/arbiter
    cp "$1" /etc/arbiter/cluster.toml
    echo "ARBITER_NODE=$2" >/etc/arbiter/node.env
    shift 2
    exec "$0" "$@""#;

impl Lab {
    /// Runs `arbiterctl` as root on the host of a node, with that node's key.
    pub async fn as_root(&self, node: Node, words: &[String]) -> anyhow::Result<String> {
        let arbiterctl = self.programs()?.join("arbiterctl");
        let mut command = self.lock().await.machine(host_of(node))?.command(Path::new("unshare"));
        programs::isolate(&mut command, &self.folder_of(host_of(node)));

        command.args(["--mount", "--propagation", "private", "sh", "-ec", AS_ROOT]).arg(arbiterctl);
        command.arg(programs::joined_file(node, &self.settings.folder)).arg(node.name());
        people::output(command.args(words).stdin(Stdio::null()).kill_on_drop(true)).await
    }

    fn programs(&self) -> anyhow::Result<&Path> {
        self.settings.arbiterd.as_deref().and_then(Path::parent).context("this lab has no nodes")
    }

    /// Somebody who has a key of the cluster, or will get one.
    pub fn person(&self, name: &str) -> anyhow::Result<Person> {
        Ok(Person::named(name, &self.settings.folder, self.programs()?))
    }

    /// Runs `init` and each node's `join`, and starts the nodes.
    pub async fn join_by_tokens(&self) -> anyhow::Result<()> {
        let folder = &self.settings.folder;
        let admin = self.person(ADMIN)?;
        admin.init(folder).await?;
        self.watch.ask_as(&admin.credentials()?, cluster::NAME)?;

        admin.join(Node::Witness, folder).await?;
        self.start_services(&mut *self.lock().await, host_of(Node::Witness)).await?;
        for node in self.settings.nodes.iter().filter(|node| **node != Node::Witness) {
            admin.join(*node, folder).await?;
        }
        self.start_all_services().await
    }
}
