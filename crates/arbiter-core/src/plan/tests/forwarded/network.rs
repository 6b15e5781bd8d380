//! Two gateways with their senders, a site, and a cluster that acts on what they measure.

use crate::command::{Cause, Operation};
use crate::connections::{LastSeen, Lost, Pair, Record};
use crate::destination::Destination;
use crate::evidence::{Evidence, Verdict};
use crate::fixture::{ADDRESS, Cluster, a_route, policy_with, route, share_address, tunnel};
use crate::flow::{FlowInputs, Flows, Seen, Watch, WayBack, sentence};
use crate::forwarded::{Due, Others, Packet, Sender, Sighting, Stage, TICK_MS};
use crate::health::Code;
use crate::ids::NodeId;
use crate::plan::tests::trials::{acts, answered};
use crate::policy::{ForwardedProbes, Policy};
use crate::probe::ProbeStatus;
use crate::return_path;
use crate::time::MonoMs;
use std::net::Ipv4Addr;

pub(super) const HOST: Ipv4Addr = Ipv4Addr::new(10, 10, 3, 10);

const INTERNET_HOST: Ipv4Addr = Ipv4Addr::new(198, 51, 100, 1);

/// Longer than a standby needs to learn its replies.
pub(super) const STEADY_MS: u64 = 60_000;

pub(super) const SHOWN_MS: u64 = 10_000;

/// Enough for the probes of twelve subnets.
const WOKEN_MS: u64 = 2_000;

/// A packet that is about to reach a stage.
pub(super) struct Hop {
    pub gateway: u64,
    pub route: u64,
    pub is_for_host: bool,
    pub packet: Packet,
    pub is_new_flow: bool,
    pub stage: Stage,
}

pub(super) type Drops = fn(&Hop) -> bool;

/// Each applies to one gateway, and breaks route 1. With each, whether it shows on a standby.
pub(super) const FAULTS: [(&str, Drops, bool); 7] = [
    ("one subnet", |hop| hop.stage == Stage::Forwarded && hop.route == 1, true),
    ("new connections", |hop| hop.stage == Stage::Forwarded && hop.packet == Packet::Syn, true),
    ("large packets", |hop| hop.stage == Stage::Forwarded && hop.packet == Packet::FullSize, true),
    ("replies", |hop| hop.stage == Stage::Delivered && hop.route == 1, true),
    ("no return route", |hop| hop.stage == Stage::Returned && hop.route == 1, true),
    ("the line's MTU", |hop| hop.stage == Stage::Returned && hop.packet == Packet::FullSize, true),
    ("the site's firewall", |hop| hop.stage == Stage::Returned && hop.route == 1 && hop.is_for_host, false),
];

/// Routes 1 and 3 prefer the first tunnel. Each router answers through its own.
pub(super) struct Network {
    pub cluster: Cluster,
    pub senders: [Sender; 2],
    pub now: MonoMs,
    pub own_pings: [u64; 2],
    pub loses_own_pings: bool,
    pub is_congested: bool,
    /// The gateway through which the host always answers. Otherwise it follows the routes.
    pub preferred: Option<u64>,
    pub has_firewalls: bool,
    /// The gateways masquerade.
    pub sees_only_gateways: bool,
    /// The cluster does not count on the site to follow.
    pub is_untold: bool,
    /// With the time of its silence.
    pub silent_node: Option<(u64, u64)>,
    pub is_first_tunnel_cut: bool,
    /// Since when the first gateway has withheld its replies to the router's pings.
    pub withholds_since: Option<MonoMs>,
    /// Those that the site's firewalls have counted.
    pub sessions: u64,
}

impl Network {
    pub fn steady() -> Self {
        Self::with(|_| ())
    }

    /// So many that their probes take turns. All are at home on the first tunnel.
    pub fn with_many_subnets() -> Self {
        Self::with(|policy| {
            policy.routes = (1..=12).filter(|n| *n != 3).map(|n| a_route(n, &[1, 2])).collect()
        })
    }

    pub fn with(change: impl FnOnce(&mut Policy)) -> Self {
        Self::of(&probed(change))
    }

    /// Only the gateway that has it has a tunnel.
    pub fn with_address() -> Self {
        let mut policy = probed(|policy| policy.routes[1] = a_route(2, &[1, 2]));
        share_address(&mut policy);
        Self::of(&policy)
    }

    /// All routes are default routes.
    pub fn of_nat_instances() -> Self {
        let mut policy = probed(|_| ());
        policy.routes.iter_mut().for_each(|route| route.set_destination("0.0.0.0/0"));
        policy.forwarded_probes = Some(ForwardedProbes { hosts: vec![INTERNET_HOST] });

        let mut network = Self::of(&policy);
        network.sees_only_gateways = true;
        assert_eq!(network.run(STEADY_MS, |_| false), []);
        network
    }

    fn of(policy: &Policy) -> Self {
        let mut network = Self {
            cluster: Cluster::formed(policy),
            senders: [1, 2].map(|node| Sender::new(NodeId(node))),
            now: MonoMs(0),
            own_pings: [0; 2],
            loses_own_pings: false,
            is_congested: false,
            preferred: None,
            has_firewalls: true,
            sees_only_gateways: false,
            is_untold: false,
            silent_node: None,
            is_first_tunnel_cut: false,
            withholds_since: None,
            sessions: 0,
        };

        assert_eq!(network.run(STEADY_MS, |_| false), []);
        network
    }

    /// Returns the causes of all moves.
    pub fn run(&mut self, for_ms: u64, drops: impl Fn(&Hop) -> bool) -> Vec<Cause> {
        let mut causes = Vec::new();
        for _ in 0..for_ms / TICK_MS {
            self.measure(&drops);
            let mut cluster = self.cluster.clone();
            causes.extend(acts(&mut cluster, |cluster| self.seen(cluster)));
            self.cluster = cluster;
        }
        causes
    }

    pub fn seen(&self, cluster: &Cluster) -> Evidence {
        let mut seen = evidence(cluster, &self.senders, self.now);
        seen.node(1).masquerades_to = self.sees_only_gateways.then_some(HOST);
        seen.node(1)
            .pings
            .withheld_ms
            .extend(self.withholds_since.map(|since| (tunnel(1), self.now.since_ms(since))));
        let is_told_otherwise = return_path::can_tell(&cluster.state.policy, &tunnel(1)).is_ok();
        let seen = if self.is_untold || is_told_otherwise { seen } else { seen.with_follower() };
        let seen = if self.is_first_tunnel_cut { seen.tunnel_down(1, STEADY_MS) } else { seen };
        self.silent_node.iter().fold(seen, |seen, (node, for_ms)| seen.silent(*node, *for_ms))
    }

    /// An operator asks for a move, and the resting probes renew their results. The leader has not acted yet.
    pub fn prepare(&mut self, operation: Operation) {
        self.cluster.told(operation);
        self.measure_for(WOKEN_MS, |_| false);
    }

    /// Like [`Self::run`], but no leader acts.
    pub fn measure_for(&mut self, for_ms: u64, drops: impl Fn(&Hop) -> bool) {
        for _ in 0..for_ms / TICK_MS {
            self.measure(&drops);
        }
    }

    /// One tick passes.
    pub fn measure(&mut self, drops: &impl Fn(&Hop) -> bool) {
        self.now = self.now.plus_ms(TICK_MS);
        self.cluster.after(TICK_MS);
        self.silent_node = self.silent_node.map(|(node, for_ms)| (node, for_ms + TICK_MS));
        self.own_pings[0] += 10;
        self.own_pings[1] += if self.loses_own_pings { 1 } else { 10 };

        self.tick(1, drops);
        self.tick(2, drops);
    }

    pub fn sender(&mut self, gateway: u64) -> &mut Sender {
        &mut self.senders[gateway as usize - 1]
    }

    pub fn tick(&mut self, gateway: u64, drops: &impl Fn(&Hop) -> bool) {
        let stands_by = holder(&self.cluster).is_some_and(|(holder, _)| holder != gateway);
        let status = ProbeStatus {
            state: if stands_by || gateway == 1 && self.is_first_tunnel_cut {
                Verdict::Down
            } else {
                Verdict::Up
            },
            packets: self.own_pings,
            congested: self.is_congested,
            ..ProbeStatus::default()
        };
        let own =
            self.cluster.state.policy.probes.iter().map(|probe| (probe.id.clone(), status.clone())).collect();

        let losing_sources = self.sender(3 - gateway).results().losing_sources().collect();
        let others = Others { losing_sources, is_troubled: self.silent_node.is_some() };
        let sender = &mut self.senders[gateway as usize - 1];
        sender.compare(others, self.now);
        sender.follow(&self.cluster.state, self.now);
        for due in sender.tick(self.now, &own) {
            let has_ping = due.packets.iter().any(|packet| packet != Packet::Syn);
            self.sessions +=
                u64::from(due.packets.has(Packet::Syn)) + u64::from(has_ping && !due.continues_flow);
            due.packets.iter().for_each(|packet| self.send(gateway, due, packet, drops));
        }
    }

    pub fn send(&mut self, from: u64, due: Due, packet: Packet, drops: &impl Fn(&Hop) -> bool) {
        let number = due.number;
        let is_new_flow = packet == Packet::Syn || !due.continues_flow;
        let now = self.now;
        let key = &self.sender(from).keys()[number];
        let route = u64::from(key.source.octets()[2]);
        let is_for_host = [HOST, INTERNET_HOST].contains(&key.target);
        let used = if self.cluster.path_of(route) == tunnel(1) { 1 } else { 2 };
        let back =
            if is_for_host && !self.sees_only_gateways { self.preferred.unwrap_or(used) } else { from };

        for (stage, gateway) in [
            (Stage::Injected, from),
            (Stage::Forwarded, from),
            (Stage::Returned, back),
            (Stage::Delivered, back),
        ] {
            if drops(&Hop { gateway, route, is_for_host, packet, is_new_flow, stage })
                || gateway != from && self.has_firewalls
            {
                return;
            }
            self.sender(gateway).note(Sighting { number, packet, stage }, now);
        }
    }

    pub fn flows(&self, evidence: &Evidence) -> Flows {
        self.look(&mut Watch::default(), evidence)
    }

    pub fn look(&self, watch: &mut Watch, evidence: &Evidence) -> Flows {
        let state = &self.cluster.state;
        let paths = &self.cluster.plan(evidence).paths;
        watch.look(&FlowInputs { state, evidence, paths, reports: &[], leads: true }, self.now)
    }

    pub fn headline(&self) -> String {
        let flows = self.flows(&evidence(&self.cluster, &self.senders, self.now));
        let seen = flows.iter().map(|(route, traffic)| Seen {
            route: route.as_str(),
            flow: traffic.flow,
            is_detour: traffic.is_detour,
            is_partial: traffic.is_partial,
            is_measured: traffic.way_back != WayBack::Unchecked,
            away_on: None,
        });
        sentence(&seen.collect::<Vec<_>>())
    }

    pub fn alarms(&self, code: Code) -> bool {
        self.cluster.plan(&evidence(&self.cluster, &self.senders, self.now)).alarms(code)
    }
}

fn probed(change: impl FnOnce(&mut Policy)) -> Policy {
    policy_with(|policy| {
        change(policy);
        let place = policy.routes.len().min(2);
        policy.routes.insert(place, a_route(3, &[1, 2]));
        policy.forwarded_probes = Some(ForwardedProbes { hosts: vec![HOST] });
        for (route, third) in policy.routes.iter_mut().zip(1..) {
            route.subnets.extend(Destination::parse(&format!("172.16.{third}.0/24")));
        }
    })
}

/// The gateway that has the shared address, and for how long it has had it.
fn holder(cluster: &Cluster) -> Option<(u64, u64)> {
    let assignment = cluster.state.assignments.get(&route(ADDRESS))?;
    let gateway = if assignment.path == tunnel(1) { 1 } else { 2 };
    Some((gateway, cluster.state.log_at(cluster.elapsed_ms).since_ms(assignment.since)))
}

pub(super) fn evidence(cluster: &Cluster, senders: &[Sender; 2], now: MonoMs) -> Evidence {
    let mut evidence = answered(cluster);
    for (node, sender) in (1..).zip(senders) {
        evidence.node(node).forwarded_probes = sender.results().facts_at(now);
    }

    match holder(cluster) {
        Some((gateway, for_ms)) => {
            evidence.tunnel(gateway, Verdict::Up, for_ms).tunnel_down(3 - gateway, for_ms)
        }
        None => evidence,
    }
}

pub(super) fn lose_connections(evidence: &mut Evidence) {
    let unanswered = |server| Record {
        pair: Pair { client: [172, 16, 1, 10].into(), server: ([10, 10, 3, server], 443).into() },
        attempted: Some(1_000),
        answered: Some(SHOWN_MS),
        lost: Some(Lost::each_second(5_000, LastSeen::SynLeaving)),
        was_forwarded: true,
    };
    evidence.node(1).connections.records = (1..=3).map(unanswered).collect();
    for node in [1, 2] {
        evidence.node(node).connections.sees_all = true;
    }
}
