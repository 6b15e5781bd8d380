//! The policy of the runs: two gateways, one or more witnesses, two private subnets. Waits that would only make a run longer are shortened.
//! The times of the safety proof (τ, r, p, W) have their defaults.

use super::packets::{self, MOST_GATEWAYS};
use arbiter_core::ids::NodeId;
use arbiter_core::policy::{Gateway, NodePolicy, Policy, Probe, Remediation, Resource, Subject, Timing};
use arbiter_reference::{eni, gateway, instance, probe, share_address, tunnel, without_probes};
use std::net::{IpAddr, Ipv4Addr};

/// The nodes that can be gateways. Most runs have only the first two: see [`gateways_of`].
pub const GATEWAYS: [NodeId; MOST_GATEWAYS] = [NodeId(1), NodeId(2), NodeId(3)];

/// The nodes of the gateways that this policy has.
pub fn gateways_of(policy: &Policy) -> &'static [NodeId] {
    &GATEWAYS[..policy.gateways.len()]
}

/// Direct Connect takes the place of a third gateway. No fault of that node may be added to it.
pub const DIRECT_LINE: NodeId = GATEWAYS[2];

/// Who has a line to the sites: the gateways, and Direct Connect if a path has no gateway.
pub fn carriers_of(policy: &Policy) -> &'static [NodeId] {
    if policy.paths.iter().any(|path| path.gateway.is_none()) { &GATEWAYS } else { gateways_of(policy) }
}

/// The number of nodes of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Nodes {
    /// Two gateways and a witness, each in its own zone.
    Three,
    /// Two gateways and three witnesses in three zones. No zone has a majority.
    Five,
    /// Two gateways and five witnesses in three zones.
    Seven,
}

impl Nodes {
    /// Every sixteenth seed has seven nodes. Of the others, every fourth has five.
    pub fn of_seed(seed: u64) -> Self {
        match seed {
            _ if seed.is_multiple_of(16) => Self::Seven,
            _ if seed.is_multiple_of(4) => Self::Five,
            _ => Self::Three,
        }
    }

    /// `None` if a run can't have this number of nodes.
    pub fn from_count(count: u64) -> Option<Self> {
        [Self::Three, Self::Five, Self::Seven].into_iter().find(|nodes| nodes.count() == count)
    }

    pub fn count(self) -> u64 {
        match self {
            Self::Three => 3,
            Self::Five => 5,
            Self::Seven => 7,
        }
    }

    fn named(self) -> Vec<NodePolicy> {
        let all = [
            node(1, "strongswan-1", 'a'),
            node(2, "strongswan-2", 'b'),
            node(3, "witness-1", 'c'),
            node(4, "witness-2", 'a'),
            node(5, "witness-3", 'b'),
            node(6, "witness-4", 'c'),
            node(7, "witness-5", 'a'),
        ];
        all.into_iter().take_while(|node| node.id.0 <= self.count()).collect()
    }
}

pub fn reference(nodes: Nodes) -> Policy {
    Policy {
        nodes: nodes.named(),
        probes: [1, 2]
            .into_iter()
            .flat_map(|id| {
                let site = packets::host(0, id as u8).to_string();
                [
                    probe_of_gateway(id, nodes),
                    probe(&format!("tunnel-{id}"), Subject::Path(tunnel(id)), &[id], &site),
                ]
            })
            .collect(),
        timing: Timing {
            failback_after_ms: 4_000,
            failback_max_ms: 15_000,
            flap_decay_ms: 20_000,
            freeze_window_ms: 20_000,
            freeze_for_ms: 20_000,
            unknown_grace_ms: 8_000,
            drift_grace_ms: 6_000,
            drift_window_ms: 30_000,
            reconcile_interval_ms: 5_000,
            ..Timing::default()
        },
        remediation: Remediation {
            remediate_after_ms: 4_000,
            cooldown_ms: 10_000,
            attempts: 2,
            attempts_window_ms: 90_000,
            boot_grace_ms: 9_000,
            force_stop_after_ms: 8_000,
            ..Remediation::default()
        },
        ..without_probes()
    }
}

/// All other nodes ping this gateway.
fn probe_of_gateway(id: u64, nodes: Nodes) -> Probe {
    let others: Vec<u64> = (1..=nodes.count()).filter(|node| *node != id).collect();
    probe(&format!("gateway-{id}"), Subject::Gateway(gateway(id)), &others, &gateway_address(id).to_string())
}

/// Makes a gateway of the first witness. It has no paths yet.
pub fn add_third_gateway(policy: &mut Policy, nodes: Nodes) {
    let id = GATEWAYS[2].0;
    let node = &mut policy.nodes[2];
    node.name = gateway(id).0;

    policy.gateways.push(Gateway {
        id: gateway(id),
        node: node.id,
        zone: node.zone.clone(),
        instance: instance(id),
        interface: eni(id).to_string(),
        remediate: true,
        role: None,
    });
    policy.probes.push(probe_of_gateway(id, nodes));
}

/// Lets the cluster restart this witness.
pub fn offer_witness(policy: &mut Policy, node: &NodePolicy, nodes: Nodes) {
    let witness = Gateway::of_witness(node, format!("i-f{}", node.id).as_str().into());
    let subject = Subject::Gateway(witness.id.clone());
    policy.probes.push(Probe { subject, ..probe_of_gateway(node.id.0, nodes) });
    policy.restartable_witnesses.push(witness);
}

/// Every eleventh seed has an address. The first thousand have none, because most planted bugs are looked for there, and need two tunnels.
pub const fn has_address(seed: u64) -> bool {
    seed >= 1_000 && seed % 11 == 2
}

/// The reference case with one address, and one peer for both gateways.
pub fn with_address(nodes: Nodes) -> Policy {
    let mut policy = reference(nodes);
    share_address(&mut policy);
    for route in policy.routes.iter_mut() {
        if let Resource::Address { settings, .. } = &mut route.resource {
            (settings.opens_within_ms, settings.retry_after_ms) = (4_000, 8_000);
        }
    }
    policy
}

fn node(id: u64, name: &str, zone: char) -> NodePolicy {
    NodePolicy { id: NodeId(id), name: name.to_owned(), zone: format!("cn-north-1{zone}") }
}

/// The address of the gateway on this node.
pub const fn gateway_address(node: u64) -> Ipv4Addr {
    Ipv4Addr::new(172, 16, 0, node as u8)
}

/// The node of the gateway or witness with this address.
pub fn node_at(address: IpAddr) -> Option<NodeId> {
    (1..=Nodes::Seven.count()).map(NodeId).find(|node| address == gateway_address(node.0))
}
