//! Decides when a gateway sends which forwarded probe, and turns the sightings into results. It judges nothing.

use super::attempt::{Attempt, Step};
use super::facts::{Measured, Outcome, ProbeKey, Results, Role};
use super::packets::{Packet, Packets, Reach, Stage};
use super::targets::{Targets, far_end_probe};
use crate::evidence::Verdict;
use crate::ids::{NodeId, PathId, ProbeId, RouteId};
use crate::policy::{Policy, Subject};
use crate::probe::ProbeStatus;
use crate::state::ClusterState;
use crate::time::{LogMs, MonoMs};
use crate::verdict::route::SETTLES_MS;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The pause between two attempts of a probe. With the time of an attempt, a fault shows within 5 s.
pub(crate) const INTERVAL_MS: u64 = 2_000;

/// The attempts that a path has at a time. They send at most 200 kbit/s, which no line counts as load.
pub(crate) const OPEN_MAX: usize = 4;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sighting {
    /// The place of the probe in [`Sender::keys`].
    pub number: usize,
    pub packet: Packet,
    pub stage: Stage,
}

/// The packets of a probe that are due.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Due {
    pub number: usize,
    pub packets: Packets,
}

/// The forwarded probes of one gateway.
#[derive(Debug)]
pub struct Sender {
    me: NodeId,
    policy: Arc<Policy>,
    targets: Targets,
    keys: Vec<ProbeKey>,
    tunnels: BTreeMap<PathId, Tunnel>,
    relayed: BTreeMap<ProbeKey, MonoMs>,
}

impl Sender {
    pub fn new(me: NodeId) -> Self {
        Self {
            me,
            policy: Arc::default(),
            targets: Targets::default(),
            keys: Vec::new(),
            tunnels: BTreeMap::new(),
            relayed: BTreeMap::new(),
        }
    }

    /// The probes of all gateways.
    pub fn keys(&self) -> &[ProbeKey] {
        &self.keys
    }

    pub fn has_probes(&self) -> bool {
        !self.tunnels.is_empty()
    }

    /// Takes the policy, the places of the routes, and the baseline.
    pub fn follow(&mut self, state: &ClusterState, now: MonoMs) {
        if self.policy != state.policy {
            self.follow_policy(&state.policy);
        }

        let mut assigned: BTreeMap<&ProbeKey, Vec<LogMs>> = BTreeMap::new();
        for (route, keys) in &self.targets.of_routes {
            let Some((path, since)) = place(state, route) else { continue };
            for key in keys.iter().filter(|key| key.path == *path) {
                assigned.entry(key).or_default().push(since);
            }
        }

        for (path, tunnel) in &mut self.tunnels {
            for (key, probe) in &mut tunnel.probes {
                probe.follow(assigned.get(key).map_or(&[], Vec::as_slice));
                probe.best = probe.best | state.baseline.of(key);
            }

            let placement = placement(state, path);
            if tunnel.placement != placement {
                tunnel.placement = placement;
                tunnel.converge(now);
            }
        }
    }

    /// A probe that stays keeps what it has learnt.
    fn follow_policy(&mut self, policy: &Arc<Policy>) {
        self.policy = Arc::clone(policy);
        self.targets = Targets::of(policy);
        self.keys = self.targets.all().cloned().collect();
        self.relayed.retain(|key, _| self.keys.binary_search(key).is_ok());

        let old = std::mem::take(&mut self.tunnels).into_values();
        let mut known: BTreeMap<ProbeKey, Running> = old.flat_map(|tunnel| tunnel.probes).collect();
        for (number, key) in
            self.keys.iter().enumerate().filter(|(_, key)| policy.node_of_path(&key.path) == Some(self.me))
        {
            let is_host = policy.is_probed_host(key.target);
            let probe = Running { number, is_host, attempt: None, ..known.remove(key).unwrap_or_default() };
            self.tunnels.entry(key.path.clone()).or_default().probes.insert(key.clone(), probe);
        }
    }

    pub fn note(&mut self, sighting: Sighting, now: MonoMs) {
        let Some(key) = self.keys.get(sighting.number) else { return };
        match self.tunnels.get_mut(&key.path).and_then(|tunnel| tunnel.probes.get_mut(key)) {
            Some(Running { attempt: Some(attempt), .. }) => attempt.note(sighting.stage, sighting.packet),
            None if sighting.stage == Stage::Delivered => {
                self.relayed.insert(key.clone(), now);
            }
            _ => {}
        }
    }

    /// Returns what to send now. `own`: the states of the gateway's own probes.
    pub fn tick(&mut self, now: MonoMs, own: &BTreeMap<ProbeId, ProbeStatus>) -> Vec<Due> {
        let mut due = Vec::new();
        for (path, tunnel) in &mut self.tunnels {
            let subject = Subject::Path(path.clone());
            let is_withdrawn = self
                .policy
                .probes_of(&subject)
                .filter_map(|probe| own.get(&probe.id))
                .any(|status| status.withdrawn);
            if std::mem::replace(&mut tunnel.is_withdrawn, is_withdrawn) != is_withdrawn {
                tunnel.reset(now);
            }

            // A router that BFD or BGP sends elsewhere answers through a standby only while it has no other way, as without its LAN.
            let has_own_route = !is_withdrawn && self.policy.bgp_session(path).is_none();
            let steady_ms = has_own_route.then_some(self.policy.timing.failback_after_ms);

            let reference = far_end_probe(&self.policy, path).and_then(|probe| own.get(&probe.id));
            match reference.filter(|status| is_reference(status)) {
                Some(reference) => due.extend(tunnel.tick(now, reference, steady_ms)),
                None => tunnel.pause(now),
            }
        }
        due
    }

    /// Drops all results, because nothing is sent for a while.
    pub fn pause(&mut self, now: MonoMs) {
        self.tunnels.values_mut().for_each(|tunnel| tunnel.pause(now));
    }

    /// Whether the newest packets of some probe have not arrived on the uplink.
    pub fn lacks_injection(&self) -> bool {
        self.probes().any(|probe| probe.is_not_injected)
    }

    pub fn results(&self) -> Results {
        Results {
            measured: self.probes().filter_map(|probe| probe.result.clone()).collect(),
            relayed: self.relayed.iter().map(|(key, at)| (key.clone(), *at)).collect(),
            problem: None,
        }
    }

    fn probes(&self) -> impl Iterator<Item = &Running> {
        self.tunnels.values().flat_map(|tunnel| tunnel.probes.values())
    }
}

/// Pings that a router limits don't show the loss of the line, and further pings would take their few answers.
fn is_reference(status: &ProbeStatus) -> bool {
    status.state == Verdict::Up && !status.line.as_ref().is_some_and(|line| line.few_answers)
}

/// For each route that can take a path: where it is and since when, or `None` while it moves. A gateway that catches up with the log sees
/// only by the time that a route has been away.
type Placement = BTreeMap<RouteId, Option<(PathId, LogMs)>>;

fn placement(state: &ClusterState, path: &PathId) -> Placement {
    let placed = |route| place(state, route).map(|(path, since)| (path.clone(), since));
    let routes = state.policy.routes.iter().filter(|route| route.paths.contains(path));
    routes.map(|route| (route.id.clone(), placed(&route.id))).collect()
}

fn place<'a>(state: &'a ClusterState, route: &RouteId) -> Option<(&'a PathId, LogMs)> {
    let assignment = state.assignments.get(route)?;
    assignment.may_have_arrived(state.tenure.epoch).then_some((&assignment.path, assignment.called()))
}

#[derive(Debug, Default)]
struct Tunnel {
    probes: BTreeMap<ProbeKey, Running>,
    placement: Placement,
    is_withdrawn: bool,
    /// Until then, the site may still change its return routes.
    converges_until: MonoMs,
}

impl Tunnel {
    fn converge(&mut self, now: MonoMs) {
        self.converges_until = now.plus_ms(SETTLES_MS);
        for probe in self.probes.values_mut().filter(|probe| !probe.has_settled) {
            probe.due = probe.due.min(now);
            // The move of another route does not explain a loss that was there before it.
            if !probe.lacks_standby_replies() {
                probe.standby_replies = Packets::NONE;
            }
            probe.attempt.iter_mut().for_each(|attempt| attempt.role = Role::Converging);
        }
    }

    /// The router has lost its routes through this tunnel, or has got them back.
    fn reset(&mut self, now: MonoMs) {
        for probe in self.probes.values_mut() {
            probe.standby_replies = Packets::NONE;
            probe.has_settled = false;
        }
        self.converge(now);
    }

    fn pause(&mut self, now: MonoMs) {
        self.reset(now);
        for probe in self.probes.values_mut() {
            probe.attempt = None;
            probe.result = None;
        }
    }

    /// `steady_ms`: for how long a standby must get replies before they are expected, if they ever are.
    fn tick(&mut self, now: MonoMs, reference: &ProbeStatus, steady_ms: Option<u64>) -> Vec<Due> {
        let mut due = Vec::new();
        for (key, probe) in &mut self.probes {
            if let Step::Repeat(packets) = probe.advance(key, now, reference, self.converges_until) {
                due.push(Due { number: probe.number, packets });
            }
            if let Some(steady_ms) = steady_ms {
                probe.learn_standby_replies(self.converges_until, steady_ms);
            }
        }

        due.extend(self.begin_next(now, reference));
        due
    }

    /// The probe that has waited longest has its turn.
    fn begin_next(&mut self, now: MonoMs, reference: &ProbeStatus) -> Option<Due> {
        if self.probes.values().filter(|probe| probe.attempt.is_some()).count() >= OPEN_MAX {
            return None;
        }
        let waiting = self.probes.values_mut().filter(|probe| probe.attempt.is_none() && probe.due <= now);
        let probe = waiting.min_by_key(|probe| (probe.due, probe.assigned.is_none()))?;

        let role = match probe.assigned {
            _ if now < self.converges_until && !probe.has_settled => Role::Converging,
            Some(_) => Role::InUse,
            None => Role::Standby,
        };
        probe.attempt = Some(Attempt::begin(now, role, probe.assigned.unwrap_or_default(), reference));
        Some(Due { number: probe.number, packets: Packets::ALL })
    }
}

/// One probe of this gateway.
#[derive(Debug, Default)]
struct Running {
    number: usize,
    is_host: bool,
    /// When one of its routes was last pointed at this path. `None` on a standby.
    assigned: Option<LogMs>,
    /// Its route has had a result on this path. So the moves of other routes excuse no loss.
    has_settled: bool,
    due: MonoMs,
    attempt: Option<Attempt>,
    result: Option<Measured>,
    best: Reach,
    /// What the far end has steadily answered through the standby since routes last moved.
    standby_replies: Packets,
    is_not_injected: bool,
}

impl Running {
    /// `assigned`: the time for each of its routes that uses this path.
    fn follow(&mut self, assigned: &[LogMs]) {
        let has_stayed = assigned.iter().any(|since| Some(*since) <= self.assigned);
        self.has_settled &= has_stayed;
        self.assigned = assigned.iter().copied().max();
    }

    fn advance(&mut self, key: &ProbeKey, now: MonoMs, reference: &ProbeStatus, converged: MonoMs) -> Step {
        let Some(mut attempt) = self.attempt.take() else { return Step::Wait };
        let step = attempt.step(now, self.awaited(&attempt), reference);
        self.is_not_injected = step == Step::NotInjected;
        self.due = now.plus_ms(INTERVAL_MS);
        if attempt.role == Role::Converging {
            self.due = self.due.min(converged);
        }

        match step {
            Step::Wait | Step::Repeat(_) => self.attempt = Some(attempt),
            Step::Conclude => self.conclude(key, &attempt, now),
            Step::NotInjected => self.result = None,
            Step::Abandon => {}
        }
        step
    }

    /// What an attempt is repeated for. Whatever the assessment may call lost must be among it, and that includes what only another gateway
    /// has seen pass. So after a change, everything is tried.
    fn awaited(&self, attempt: &Attempt) -> Reach {
        let last = self.result.as_ref().map(|result| result.outcome);
        let known = last.filter(|last| last.reach.covers(attempt.reach));
        let forwarded = if known.is_some() { self.best.forwarded } else { Packets::ALL };

        let replies = match (attempt.role, known) {
            (Role::Converging, _) => Packets::NONE,
            (Role::Standby, Some(last)) => self.standby_replies | last.reach.delivered,
            (Role::Standby, None) => self.standby_replies,
            // Another gateway may relay them.
            (Role::InUse, _) if self.is_host && self.best.delivered.is_empty() => Packets::ALL,
            (Role::InUse, Some(last)) if last.role == Role::InUse => self.best.delivered,
            (Role::InUse, _) => Packets::ALL,
        };
        Reach::answered(forwarded, replies | attempt.reach.returned)
    }

    fn conclude(&mut self, key: &ProbeKey, attempt: &Attempt, now: MonoMs) {
        let Attempt { role, assigned, reach, began, .. } = *attempt;
        self.best = self.best | reach;
        self.has_settled |= role == Role::InUse;

        // While routes leave a fault one by one, its result must stay until the last has left.
        let is_same_in_gateway = |last: &Measured| {
            last.outcome.reach.forwarded == reach.forwarded && reach.returned == reach.delivered
        };
        if role == Role::Converging && self.result.as_ref().is_some_and(is_same_in_gateway) {
            return;
        }

        let unchanged = self.result.as_ref().filter(|last| last.outcome.reach == reach);
        let since = unchanged.map_or(now, |last| last.since);
        if unchanged.is_none() {
            // A comparison with another path needs a second attempt.
            self.due = now;
        }

        let expected = match role {
            Role::InUse => self.best.delivered,
            Role::Standby => self.standby_replies,
            Role::Converging => Packets::NONE,
        };
        let outcome = Outcome { role, assigned, reach, best: self.best, expected };
        self.result = Some(Measured { key: key.clone(), outcome, since, checked: began });
    }

    fn lacks_standby_replies(&self) -> bool {
        let outcome = self.result.as_ref().map(|result| result.outcome);
        outcome.is_some_and(|last| last.role == Role::Standby && !last.reach.delivered.covers(last.expected))
    }

    /// A host answers by the site's return route, so a standby can't expect its replies.
    fn learn_standby_replies(&mut self, converged: MonoMs, steady_ms: u64) {
        let Some(result) = self.result.as_ref().filter(|result| result.outcome.role == Role::Standby) else {
            return;
        };
        if !self.is_host && result.checked.since_ms(result.since.max(converged)) >= steady_ms {
            self.standby_replies = self.standby_replies | result.outcome.reach.delivered;
        }
    }
}
