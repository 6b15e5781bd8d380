//! The pings that a gateway sends over the link: to each other gateway, and through the next one to its routers.

use crate::ways::LINK;
use arbiter_control::prober::Prober;
use arbiter_core::evidence::Verdict;
use arbiter_core::ids::{GatewayId, NodeId, PathId, ProbeId};
use arbiter_core::policy::{Policy, Probe, ProbeKind, ProbeRole, Subject};
use arbiter_core::probe::ProbeStatus;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

/// The interval of the pings to a gateway.
const TO_GATEWAY_MS: u64 = 1_000;

/// That of the pings through it. At whole seconds, they could take each answer that a router's limit allows.
const THROUGH_GATEWAY_MS: u64 = 1_300;

/// The pings through a gateway have had answers again within this time after the link has returned.
const LINK_SETTLES_MS: u64 = 3_000;

/// The link between the gateways.
pub struct Link {
    /// The address of a node's gateway on the link.
    pub address: Box<dyn Fn(NodeId) -> Option<Ipv4Addr> + Send + Sync>,
    /// Sends the pings over the link. It has no other probes.
    pub prober: Arc<dyn Prober>,
}

pub(super) struct Pings {
    link: Link,
    sent: Vec<Probe>,
    /// The gateway through which some of them go.
    next: Option<GatewayId>,
}

impl Pings {
    pub const fn new(link: Link) -> Self {
        Self { link, sent: Vec::new(), next: None }
    }

    pub const fn link(&self) -> &Link {
        &self.link
    }

    /// Sends the pings of this node. A witness has no link.
    pub fn follow(&mut self, me: NodeId, policy: &Policy) {
        let has_link = policy.gateway_of_node(me).is_some();
        let others = policy.gateways.iter().filter(|gateway| has_link && gateway.node != me);
        let to_gateways = others.filter_map(|gateway| {
            let target = (self.link.address)(gateway.node)?.into();
            Some(ping(gateway.id.as_str().into(), Subject::Gateway(gateway.id.clone()), me, target))
        });

        self.next = policy.next_gateway(me).map(|gateway| gateway.id.clone());
        let paths = policy.paths.iter().filter(|path| path.gateway.is_some() && path.gateway == self.next);
        let through_next = paths.filter_map(|path| through(me, policy, &path.id));

        let wanted: Vec<Probe> = to_gateways.chain(through_next).collect();
        if wanted != self.sent {
            self.link.prober.set_probes(wanted.clone());
            self.sent = wanted;
        }
    }

    /// Whether the other gateways answer.
    pub fn gateways(&self) -> BTreeMap<GatewayId, Verdict> {
        let states = self.link.prober.snapshot();
        let state = |probe: &Probe| match &probe.subject {
            Subject::Gateway(id) => Some((id.clone(), states.get(&probe.id)?.state)),
            Subject::Path(_) | Subject::Route(_) => None,
        };
        self.sent.iter().filter_map(state).collect()
    }

    /// Whether the next gateway forwards into each of its tunnels. Pings that have never had an answer say nothing, and nor do any while the
    /// link itself is in doubt.
    pub fn forwarded(&self) -> BTreeMap<PathId, bool> {
        let states = self.link.prober.snapshot();
        let of_link = self.next.as_ref().and_then(|next| states.get(&ProbeId::from(next.as_str())));
        if !of_link.is_some_and(is_settled) {
            return BTreeMap::new();
        }

        let said = |probe: &Probe| {
            let Subject::Path(path) = &probe.subject else { return None };
            let status = states.get(&probe.id).filter(|status| status.last_answer.is_some())?;
            (status.state != Verdict::Unknown).then(|| (path.clone(), status.state == Verdict::Up))
        };
        self.sent.iter().filter_map(said).collect()
    }
}

fn is_settled(link: &ProbeStatus) -> bool {
    let has_lasted = link.last_answer.is_some_and(|at| at.since_ms(link.since) >= LINK_SETTLES_MS);
    link.state == Verdict::Up && !link.doubtful && has_lasted
}

/// The ping to the hosts that the path's own pings ask. The standby of an address has no tunnel.
fn through(me: NodeId, policy: &Policy, path: &PathId) -> Option<Probe> {
    let is_ping =
        |probe: &&Probe| probe.measures() == Some(path) && matches!(probe.kind, ProbeKind::Icmp { .. });
    let own = policy
        .probes
        .iter()
        .find(is_ping)
        .filter(|own| own.target.is_ipv4() && policy.address_of(path).is_none())?;
    Some(Probe {
        other_targets: own.other_targets.clone(),
        interval_ms: THROUGH_GATEWAY_MS,
        timeout_max_ms: own.timeout_max_ms,
        interface: Some(LINK.to_owned()),
        ..ping(format!("{path} over the link").as_str().into(), Subject::Path(path.clone()), me, own.target)
    })
}

fn ping(id: ProbeId, subject: Subject, me: NodeId, target: IpAddr) -> Probe {
    Probe {
        id,
        subject,
        observers: vec![me],
        target,
        kind: ProbeKind::Icmp { size_bytes: 56, dont_fragment: false },
        role: ProbeRole::Advisory,
        other_targets: Vec::new(),
        interval_ms: TO_GATEWAY_MS,
        fall: 2,
        rise: 1,
        timeout_min_ms: 100,
        timeout_max_ms: 500,
        source: None,
        interface: None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_target_of_a_path_is_enough_through_the_next_gateway() {
        let path = PathId::from("tunnel-2");
        let (router, host) = (IpAddr::from([10, 10, 0, 2]), IpAddr::from([10, 10, 0, 100]));
        let own = Probe {
            role: ProbeRole::Required,
            other_targets: vec![host],
            ..ping("inner-2".into(), Subject::Path(path.clone()), NodeId(2), router)
        };
        let policy = Policy { probes: vec![own], ..Policy::default() };

        let sent = through(NodeId(1), &policy, &path).unwrap();

        assert_eq!(sent.targets().collect::<Vec<_>>(), [router, host]);
    }
}
