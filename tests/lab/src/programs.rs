//! The programs that the lab starts: their location, and the arguments and environment of `arbiterd`.

use crate::reference::Node;
use anyhow::Context;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use tokio::process::Command;

/// The directory of `arbiterd` and `arbiterctl`: the given one, or that of this program.
///
/// # Errors
/// The path of this program is unknown.
pub fn folder(named: Option<&Path>) -> anyhow::Result<PathBuf> {
    if let Some(folder) = named {
        return Ok(folder.to_owned());
    }
    let own = std::env::current_exe().context("the path of this program is unknown")?;
    Ok(own.parent().context("the path of this program has no directory")?.to_owned())
}

/// Gives the command of an `arbiterd` an environment of its own. It gets nothing from the user's AWS environment: no keys, proxies or
/// profiles. It does not ask for the metadata of this machine.
pub fn isolate(command: &mut Command, home: &Path) {
    command
        .env_clear()
        .env("PATH", std::env::var_os("PATH").unwrap_or_default())
        .env("HOME", home)
        .env("AWS_REGION", "cn-north-1")
        .env("AWS_SECRET_ACCESS_KEY", "of-the-lab")
        .env("AWS_EC2_METADATA_DISABLED", "true");
}

/// Configures the command of a node of an on-premises cluster, which does not use EC2.
pub(crate) fn be_site_node(command: &mut Command, name: &str, home: &Path, config: &Path) {
    isolate(command, home);
    command.env("RUST_BACKTRACE", "1");
    run_as(command, name, config);
}

/// Configures the command of a node that uses the lab's EC2 endpoint.
pub(crate) fn be_node(command: &mut Command, node: Node, home: &Path, endpoint_url: &str, config: &Path) {
    be_site_node(command, node.name(), home, config);
    use_endpoint(command, endpoint_url, node.access_key());
}

/// The file that `arbiterd join` writes for a node of the cluster in this directory.
pub(crate) fn joined_file(node: Node, folder: &Path) -> PathBuf {
    folder.join(format!("{node}.joined.toml"))
}

/// The node's own file if it has joined by a token, and otherwise the one that all nodes share.
pub(crate) fn file_of(node: Node, folder: &Path) -> PathBuf {
    let joined = joined_file(node, folder);
    if joined.exists() { joined } else { folder.join("cluster.toml") }
}

/// Lets an `arbiterd` run as this node of the file.
pub fn run_as(command: &mut Command, name: &str, config: &Path) {
    command.arg("--config").arg(config).args(["--node", name]);
}

/// Sends the calls of an `arbiterd` to the lab's endpoint, for every service of AWS that it uses.
pub fn use_endpoint(command: &mut Command, url: &str, access_key: impl AsRef<OsStr>) {
    for service in ["EC2", "SNS", "STS"] {
        command.env(format!("AWS_ENDPOINT_URL_{service}"), url);
    }
    command.env("AWS_ACCESS_KEY_ID", access_key);
}
