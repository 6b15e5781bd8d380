//! The first tokens of a cluster, and its first access list.

use anyhow::Context;
use arbiter_access::{Founding, Token, configuration, wall_clock};
use arbiter_config::Config;
use arbiter_core::access::{AccessChange, AccessList, Grantee, Role};
use arbiter_core::ids::Fingerprint;
use arbiter_core::policy::Policy;
use arbiter_core::time::UnixMs;
use std::collections::BTreeMap;

/// The admin is on the list from the start. This token only lets the nodes prove themselves, also after it has expired.
pub(super) fn of_admin(
    policy: &Policy,
    nodes: &[Config],
    name: &str,
    expires: UnixMs,
) -> anyhow::Result<Token> {
    let grantee = Grantee::Person { name: name.to_owned(), role: Role::Admin };
    let addresses = founder_first(policy, nodes).into_iter().map(|node| node.local.address.clone());
    Token::new(&policy.cluster, grantee, name, addresses.collect(), expires)
}

/// The founder's comes first.
pub(super) fn of_nodes(
    text: &str,
    policy: &Policy,
    nodes: &[Config],
    admin: &Token,
    certificate: Fingerprint,
) -> anyhow::Result<Vec<Token>> {
    let mut tokens = Vec::new();
    for Config { local, .. } in founder_first(policy, nodes) {
        let others = admin.nodes.iter().filter(|address| **address != local.address).cloned().collect();
        let mut token =
            Token::new(&policy.cluster, Grantee::Node(local.id), &local.name, others, admin.expires)?;
        token.host = Some(local.listen.ip());
        tokens.push(token);
    }

    let mut access = AccessList::default();
    for token in tokens.iter().chain([admin]) {
        access.change(&AccessChange::Invite(token.invitation(&admin.name)), wall_clock())?;
    }
    access.change(&AccessChange::Redeem { token: admin.id(), certificate }, admin.expires)?;

    // Without its comments, the token is shorter.
    let configuration = configuration::for_newcomer(text, policy, &BTreeMap::new())?;
    tokens.first_mut().context("the configuration has no nodes")?.founding =
        Some(Founding { configuration, access });
    Ok(tokens)
}

/// Raft chooses its founder in the same way, and forms no cluster without it.
fn founder_first<'a>(policy: &Policy, nodes: &'a [Config]) -> Vec<&'a Config> {
    let mut sorted: Vec<&Config> = nodes.iter().collect();
    sorted.sort_by_key(|node| (!policy.is_witness(node.local.id), node.local.id));
    sorted
}
