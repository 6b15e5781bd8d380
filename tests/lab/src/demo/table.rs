//! The live table: routes, nodes, and the probes of each node.

use super::snapshot::{Snapshot, probe, route, verdict_name};
use crate::reference::{GATEWAYS, Node, probe_of};
use arbiter_proto::v1::StatusReply;

/// The table for a snapshot. `heading` names the current step.
pub(super) fn rows(snapshot: &Snapshot, heading: &str) -> Vec<String> {
    let mut rows = vec![String::new(), format!("── {heading} ──")];
    rows.push(format!("{:<11}{:<14}{:<14}{:<14}{}", "route", "table", "points at", "committed", "at home"));
    let leaders = snapshot.leader_status().ok().map(|(_, status)| status);
    for gateway in GATEWAYS {
        let there = snapshot.points_at(gateway.table).map_or("elsewhere", |it| it.node.name());
        let agreed = leaders.and_then(|status| route(status, gateway.route).ok());
        let agreed = agreed.map_or("?", |route| route.committed.as_str());
        let home = if there == gateway.node.name() { "yes" } else { "no" };
        rows.push(format!("{:<11}{:<14}{there:<14}{agreed:<14}{home}", gateway.route, gateway.table));
    }
    rows.push(format!(
        "{:<14}{:<10}{:<10}{:<10}{:<14}{:<14}{}",
        "node", "answers", "role", "tunnel", "sees gw 1", "sees gw 2", "EC2 state"
    ));
    rows.extend(Node::ALL.map(|node| node_row(snapshot, node)));
    rows
}

fn node_row(snapshot: &Snapshot, node: Node) -> String {
    let Ok(status) = snapshot.status(node) else {
        return format!("{node:<14}{:<48}{:<10}{}", "no", "", instance(snapshot, node)).trim_end().to_owned();
    };
    let role = if status.leader == node.name() { "leader" } else { "follower" };
    let tunnel = node.gateway().map_or("–", |gateway| seen(status, gateway.tunnel));
    let sees = |other: Node| if other == node { "–" } else { seen(status, &probe_of(other, node)) };
    let (one, two) = (sees(Node::One), sees(Node::Two));
    let row = format!(
        "{node:<14}{:<10}{role:<10}{tunnel:<10}{one:<14}{two:<14}{}",
        "yes",
        instance(snapshot, node)
    );
    row.trim_end().to_owned()
}

/// The state of a probe in a node's status.
fn seen(status: &StatusReply, name: &str) -> &'static str {
    probe(status, name).map_or("?", |probe| verdict_name(probe.state()))
}

fn instance(snapshot: &Snapshot, node: Node) -> &'static str {
    let instance = node.gateway().and_then(|gateway| snapshot.world.instances.get(gateway.instance));
    instance.map_or("", |instance| instance.state.name())
}
