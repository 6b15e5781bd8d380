//! Flags of commands that change the cluster, and the commands of operators.

use super::access::InviteArgs;
use super::examples;
use super::values::{duration_ms, name_or_id, reason};
use clap::{Args, Subcommand, ValueEnum};

/// Flags of commands that change the cluster. All of them ask for confirmation.
#[derive(Debug, Clone, Copy, Default, Args)]
pub struct ChangeArgs {
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub yes: bool,
    /// Show whether the cluster would accept the command and what would follow; change nothing
    #[arg(long)]
    pub dry_run: bool,
}

#[derive(Debug, Subcommand)]
pub enum MemberCommand {
    /// Show all nodes, the same as `members`
    List,
    /// Add a node as a learner: it gets the log and does not vote yet
    ///
    /// First apply a policy that names the node, with this id and its zone. After this command, start `arbiterd` on the
    /// node with a cluster.toml that lists all nodes. The files of the other nodes need not list it.
    ///
    /// An id can never be used for another node, not even after its node was removed.
    #[command(after_help = examples::MEMBER_ADD)]
    Add(AddArgs),
    /// Print a token for `arbiterd join` on a new host of a node
    ///
    /// This is for clusters that `arbiterd init` has made. An earlier token of the node ends. The host that uses this one
    /// replaces the old host, with its key and its disk.
    Invite(InviteArgs),
    /// Make a learner a voter
    ///
    /// The command is refused if the learner has not joined, lags too far behind or is unreachable, or if the cluster
    /// would then hear fewer than a majority of its voters.
    Promote(MemberArgs),
    /// Remove a node for good
    ///
    /// You can remove a dead node. The id of a removed node can never be used again.
    ///
    /// The command is refused for the leader (run `arbiterctl handover` first), for the node of a gateway in the policy
    /// (apply a policy without that gateway first), and if fewer than a majority of the remaining voters are reachable.
    Remove(MemberArgs),
    /// Let a node return with an empty disk: after the loss of its disk, a revocation, or a recovery
    ///
    /// The node votes again when it has caught up. It keeps its key, unless a token waits for a new host. A host that joins by a
    /// token needs this command only for a new address.
    #[command(visible_alias = "readmit")]
    Replace(ReplaceMemberArgs),
}

#[derive(Debug, Args)]
pub struct ReplaceMemberArgs {
    #[command(flatten)]
    pub member: MemberArgs,
    /// Its new address. It overrules the files of all nodes
    #[arg(long, value_name = "HOST:PORT", value_parser = address)]
    pub address: Option<String>,
}

#[derive(Debug, Args)]
pub struct AddArgs {
    /// Name of the node, as in the policy
    #[arg(value_parser = name_or_id)]
    pub node: String,
    /// Its `id` in the policy, which no node ever had before
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub id: u64,
    /// The address at which the other nodes reach it
    #[arg(long, value_name = "HOST:PORT", value_parser = address)]
    pub address: String,
    #[command(flatten)]
    pub change: ChangeArgs,
}

/// `host:port`, as in `172.16.5.11:7400`.
fn address(text: &str) -> Result<String, String> {
    let text = arbiter_config::typed(text)?;
    let port = text.rsplit_once(':').filter(|(host, _)| !host.is_empty()).map(|(_, port)| port);
    match port.and_then(|port| port.parse::<u16>().ok()) {
        Some(1..) => Ok(text.to_owned()),
        _ => Err("write host and port, as in 172.16.5.11:7400".to_owned()),
    }
}

#[derive(Debug, Subcommand)]
pub enum GatewayCommand {
    /// Give a gateway a new instance and network interface, because the old instance is gone
    ///
    /// This makes a new version of the policy. It gets into the cluster.toml of the nodes as after `policy apply`.
    #[command(after_help = examples::REPLACE)]
    Replace(ReplaceArgs),
    /// Stop and start a gateway, after its routes have moved away
    ///
    /// The cluster keeps the request and begins when it can. Until the gateway is stopped, its routes are kept off it
    /// as with a drain. They return when the gateway works again, as after a failure. A request that has not begun
    /// expires after ten minutes.
    ///
    /// The command is refused if an automatic restart would be: no Elastic IP, an Auto Scaling group, too many
    /// attempts, cooldown, another gateway being restarted, no other gateway running, or a zone that is unreachable. It is
    /// also refused if a route would lose its last working path, unless you give --force.
    #[command(after_help = examples::RESTART)]
    Restart(RestartArgs),
}

#[derive(Debug, Args)]
pub struct MemberArgs {
    /// Name of the node
    #[arg(value_parser = name_or_id)]
    pub node: String,
    #[command(flatten)]
    pub change: ChangeArgs,
}

#[derive(Debug, Args)]
pub struct ReplaceArgs {
    /// Name of the gateway, or the id of its instance or network interface
    #[arg(value_parser = name_or_id)]
    pub gateway: String,
    /// Id of the new instance, such as i-0f1e2d3c4b5a69788
    #[arg(long, value_name = "ID", value_parser = instance)]
    pub instance: String,
    /// Id of the network interface of the new instance, such as eni-23fbd87a
    #[arg(long, value_name = "ID", value_parser = interface)]
    pub eni: String,
    #[command(flatten)]
    pub change: ChangeArgs,
}

#[derive(Debug, Args)]
pub struct RestartArgs {
    /// Name of the gateway, or the id of its instance or network interface
    #[arg(value_parser = name_or_id)]
    pub gateway: String,
    /// The reason. `status` shows it to everyone
    #[arg(long, value_name = "TEXT", value_parser = reason, required_unless_present = "cancel")]
    pub reason: Option<String>,
    /// Restart the gateway even if a route loses its last working path
    #[arg(long)]
    pub force: bool,
    /// Withdraw a request that has not begun
    #[arg(long, conflicts_with_all = ["reason", "force", "wait"])]
    pub cancel: bool,
    #[command(flatten)]
    pub change: ChangeArgs,
    /// Wait until the gateway is healthy again. The default of --timeout is then 15m
    #[arg(long, conflicts_with = "dry_run")]
    pub wait: bool,
}

#[derive(Debug, Args)]
pub struct DrainArgs {
    /// Name of the gateway, or the id of its instance or network interface
    #[arg(value_parser = name_or_id)]
    pub gateway: String,
    /// The reason. `status` shows it to everyone
    #[arg(long, value_name = "TEXT", value_parser = reason)]
    pub reason: String,
    /// End the drain after this time, such as 30m or 1h30m. Default: only `undrain` ends it
    #[arg(long = "for", value_name = "DURATION", value_parser = duration_ms)]
    pub for_ms: Option<u64>,
    /// Wait until the traffic flows over other gateways
    #[arg(long, conflicts_with = "dry_run")]
    pub wait: bool,
    #[command(flatten)]
    pub change: ChangeArgs,
}

#[derive(Debug, Args)]
pub struct UndrainArgs {
    /// Name of the gateway, or the id of its instance or network interface
    #[arg(value_parser = name_or_id)]
    pub gateway: String,
    #[command(flatten)]
    pub change: ChangeArgs,
}

#[derive(Debug, Args)]
pub struct PinArgs {
    /// Name of the route, or the id of its route table
    #[arg(value_parser = name_or_id)]
    pub route: String,
    /// Name of the path or of its gateway, or the id of its target, such as eni-2d75e606
    #[arg(value_parser = name_or_id)]
    pub path: String,
    /// The reason. `explain` and `history` show it to everyone
    #[arg(long, value_name = "TEXT", value_parser = reason)]
    pub reason: Option<String>,
    /// Wait until traffic flows on that path
    #[arg(long, conflicts_with = "dry_run")]
    pub wait: bool,
    #[command(flatten)]
    pub change: ChangeArgs,
}

#[derive(Debug, Args)]
pub struct UnpinArgs {
    /// Name of the route, or the id of its route table
    #[arg(value_parser = name_or_id)]
    pub route: String,
    #[command(flatten)]
    pub change: ChangeArgs,
}

#[derive(Debug, Args)]
pub struct ModeArgs {
    /// The new mode
    pub mode: Mode,
    #[command(flatten)]
    pub change: ChangeArgs,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Mode {
    /// Change nothing. The history shows what would have been done
    Observe,
    /// Move routes, and stop and start gateways
    Act,
}

fn instance(text: &str) -> Result<String, String> {
    id("i-", text)
}

fn interface(text: &str) -> Result<String, String> {
    id("eni-", text)
}

/// Refuses ids that were swapped or cut, before they make a gateway unreachable.
fn id(prefix: &str, text: &str) -> Result<String, String> {
    let text = arbiter_config::typed(text)?;
    match text.strip_prefix(prefix) {
        Some(rest) if !rest.is_empty() && rest.chars().all(|c| c.is_ascii_hexdigit()) => Ok(text.to_owned()),
        _ => Err(format!("expected `{prefix}` and hexadecimal digits")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_that_were_swapped_are_refused() {
        assert_eq!(instance("i-0f1e2d3c4b5a69788"), Ok("i-0f1e2d3c4b5a69788".to_owned()));
        assert_eq!(interface("eni-23fbd87a"), Ok("eni-23fbd87a".to_owned()));
        for wrong in ["", "i-", "eni-23fbd87a", "i-xyz", "i-12 34"] {
            assert!(instance(wrong).is_err(), "{wrong}");
        }
        assert!(interface("i-0f1e2d3c4b5a69788").is_err());
    }
}
