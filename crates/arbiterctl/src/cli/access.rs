//! `access list|grant|accept|revoke|confirm`, and `member invite`.

use super::values::{duration_ms, name_or_id};
use arbiter_tls::Role;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, Subcommand};

#[derive(Debug, Subcommand)]
pub enum AccessCommand {
    /// Show who has access, and which tokens are unused
    List,
    /// Print a token with which a person gets access
    ///
    /// The token is good for one use. If the person has access already, it replaces their key and their role.
    Grant(GrantArgs),
    /// Use a token: make your key, and add the cluster to your contexts
    ///
    /// The token is read from the standard input. --endpoint replaces the addresses in it.
    Accept(AcceptArgs),
    /// Take the access of a person or a node away at once, also on open connections
    ///
    /// This also ends the unused tokens that the person has made, and all present certificates of a CA with this name.
    ///
    /// A node loses its key and its disk. It has no say, and its gateway gets no traffic, until a new host is admitted. The other voters must
    /// be a working majority.
    Revoke(RevokeArgs),
    /// Let people and nodes count again after a recovery
    ///
    /// A recovered cluster may have missed a revocation, so it refuses everybody who had access before. Only root on a node can run this.
    Confirm {
        /// The people and the nodes that you still trust
        #[arg(required = true, value_name = "NAME", value_parser = person)]
        names: Vec<String>,
    },
}

#[derive(Debug, Args)]
pub struct GrantArgs {
    /// The name under which the history shows the person
    #[arg(value_parser = person)]
    pub name: String,
    /// A viewer only looks, an operator also moves routes, and an admin also changes the cluster
    #[arg(long, default_value = "viewer", value_parser = role())]
    pub role: Role,
    #[command(flatten)]
    pub token: TokenArgs,
}

#[derive(Debug, Args)]
pub struct InviteArgs {
    /// Name of the node
    #[arg(value_parser = name_or_id)]
    pub node: String,
    #[command(flatten)]
    pub token: TokenArgs,
}

#[derive(Debug, Clone, Copy, Args)]
pub struct TokenArgs {
    /// The token must be used within this time, 30d at most
    #[arg(long = "valid-for", value_name = "DURATION", default_value = "24h", value_parser = duration_ms)]
    pub valid_ms: u64,
}

#[derive(Debug, Args)]
pub struct AcceptArgs {
    /// The name of the new context. Default: that of the cluster
    #[arg(long, value_parser = name_or_id)]
    pub name: Option<String>,
}

#[derive(Debug, Args)]
pub struct RevokeArgs {
    /// The name of the node, or the person's name as the history shows it
    #[arg(value_parser = person)]
    pub name: String,
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub yes: bool,
    /// For a node: show what would happen to the traffic; change nothing
    #[arg(long)]
    pub dry_run: bool,
}

/// People copy `operator/NAME` from `pki issue`. Removing a person of that name would do nothing.
fn person(text: &str) -> Result<String, String> {
    let name = arbiter_config::trimmed(text);
    let mut parts = name.rsplit('/');
    match (parts.next(), parts.next()) {
        (Some(bare), Some(role)) if Role::ALL.iter().any(|it| it.name() == role) => {
            Err(format!("write only the name: {bare}"))
        }
        _ if name.is_empty() || name.chars().any(char::is_control) => {
            Err("write a name on one line".to_owned())
        }
        _ => Ok(name.to_owned()),
    }
}

fn role() -> impl TypedValueParser<Value = Role> {
    let named =
        |name: String| Role::ALL.into_iter().find(|role| role.name() == name).ok_or("there is no such role");
    PossibleValuesParser::new(Role::ALL.map(Role::name)).try_map(named)
}
