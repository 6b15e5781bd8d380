//! Root on a node's host. The program finds that node in `/etc/arbiter`, so the client runs within the test.

use crate::cluster::{Cluster, Node, Ran};
use arbiter_core::ids::NodeId;
use arbiter_tls::{Files, Holder};
use arbiterctl::cli::Cli;
use arbiterctl::{Environment, Terminal};
use clap::Parser;

pub(super) fn holder(member: Node) -> Holder {
    Holder::Node { cluster: "test".to_owned(), id: NodeId(member.number()) }
}

/// Runs a line of `arbiterctl` with the node's own files. A question for a secret gets a URL.
pub async fn as_root(cluster: &Cluster, member: Node, files: Files, line: &str) -> Ran {
    let environment = Environment {
        endpoint: Some(cluster.addresses.nodes[member.index()].to_string()),
        own_node: Some((files, holder(member))),
        ..Environment::default()
    };
    let cli =
        Cli::try_parse_from(["arbiterctl", "--timeout", "20s"].into_iter().chain(line.split(' '))).unwrap();
    let secret = format!("{}/inbox/root\n", cluster.ec2.url());

    let mut out = Vec::new();
    let mut err = Vec::new();
    let mut terminal = Terminal {
        out: &mut out,
        err: &mut err,
        answers: Some(Box::new(secret.as_bytes())),
        redraws: false,
        tty: None,
        colour: false,
        colour_err: false,
    };
    let exit = arbiterctl::run(&cli, &environment, &mut terminal).await;
    drop(terminal);

    let text = |bytes| String::from_utf8(bytes).unwrap();
    Ran { code: Some(exit.code().into()), out: text(out), err: text(err) }
}
