//! A gateway that should carry nothing tells its router so: it holds the BFD session of that path down.
//!
//! It does so when the routes have left the path ([`return_path`]), so that the answers stay with the packets until these return. It also
//! does so at once when the path fails or is drained. That needs no vote, so it must be harmless, and it must end with its reason:
//!
//! - A path is withdrawn only in favour of one that has its routes, or that is better and has a session. "Better" is an order, and a path
//!   that works is not withdrawn while routes stay on it. So never are all withdrawn.
//! - A better path must have been reported after this one went bad. So two paths that fail at the same moment both stay.
//! - A node that is cut off, or has just started, only follows the route tables, and repeats no withdrawal. The speaker ends such a one as
//!   soon as the tunnel carries packets.

use arbiter_control::prober::Prober;
use arbiter_control::{Control, Snapshot};
use arbiter_core::evidence::{Evidence, ProbeFact, Verdict};
use arbiter_core::flow::Flows;
use arbiter_core::ids::{NodeId, PathId, PolicyVersion, ProbeId, RouteId};
use arbiter_core::planted::{Bug, planted};
use arbiter_core::policy::{Path, Probe, ProbeKind, ProbeRole, Route, Subject};
use arbiter_core::return_path::{self, Placement};
use arbiter_core::select::{Signals, Standing};
use arbiter_core::state::{ClusterState, Event};
use arbiter_core::verdict::bgp::{self, BgpState, BgpStatus};
use arbiter_core::verdict::{self, Freshness, Judgement, STARTS_WITHIN_MS};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// A withdrawal lasts at least this long after the node last asked for it. A busy node misses some of its looks. And in a shutdown the
/// farewell follows, while OSPF ignores a second change within a second.
pub const LASTS_MS: u64 = 3_000;

/// How often to decide anew while a path of this gateway is not at its best. The other gateway may fail meanwhile.
const BUSY_EVERY: Duration = Duration::from_millis(200);

/// The same otherwise. Only what EC2 says of the gateway and of its routes has to wait for this.
const IDLE_EVERY: Duration = Duration::from_secs(5);

/// The same if the control loop has not taken the newest entry of the log yet.
const BEHIND_EVERY: Duration = Duration::from_millis(10);

/// Two probes through one line become `Up` within this time of each other.
const RISE_TOGETHER_MS: u64 = 2_000;

/// What the node of a gateway knows.
#[derive(Debug, Clone, Copy)]
pub struct WithdrawalInputs<'a> {
    pub me: NodeId,
    pub state: &'a ClusterState,
    pub evidence: &'a Evidence,
    /// The verdicts on all paths.
    pub paths: &'a BTreeMap<PathId, Judgement>,
    /// They say where each route points.
    pub flows: &'a Flows,
}

impl<'a> WithdrawalInputs<'a> {
    /// Whether this node hears enough to know where the routes are.
    pub fn is_in_touch(&self) -> bool {
        verdict::is_in_touch(&self.state.policy, self.evidence)
    }

    const fn signals(&self) -> Signals<'a> {
        Signals { state: self.state, paths: self.paths }
    }

    fn hears(&self, node: NodeId) -> bool {
        verdict::freshness(&self.state.policy, self.evidence, node) == Freshness::Fresh
    }

    /// The sessions to hold down. `present`: those that are.
    pub fn withdrawn(&self, present: &BTreeSet<ProbeId>) -> BTreeSet<ProbeId> {
        let may_begin = !self.state.is_halted_by_operator();
        let sessions = self.sessions().filter(|(session, _)| may_begin || present.contains(&session.id));
        let placement = self.placement();
        let withdrawn = sessions.filter(|(session, path)| {
            let is_withdrawn = present.contains(&session.id);
            self.follows_routes(session, path, &placement) || self.gives_way(session, path, is_withdrawn)
        });
        withdrawn.map(|(session, _)| session.id.clone()).collect()
    }

    /// The sessions of the paths that the routes have left, by this node's own read. The majority takes a gateway that it does not reach for
    /// dead, and can't tell it of the failover.
    fn vacated_by_read(&self) -> BTreeSet<ProbeId> {
        let placement = self.read_placement();
        let is_vacated = |session: &Probe, path: &Path| {
            let successors = return_path::successors(&path.id, &placement);
            !successors.is_empty()
                && successors.iter().all(|other| self.last_reported_session(other))
                && !self.sends_packets(path)
                && self.can_withdraw(session, path)
        };

        let sessions = self.sessions().filter(|_| !self.state.is_halted_by_operator());
        let vacated = sessions.filter(|(session, path)| is_vacated(session, path));
        vacated.map(|(session, _)| session.id.clone()).collect()
    }

    /// A route that was not just read may be on any of its paths. So one read begins at most one withdrawal.
    fn read_placement(&self) -> Vec<(&'a Route, &'a PathId)> {
        let policy = &self.state.policy;
        let mut placement = Vec::new();
        for route in &policy.routes {
            let read =
                self.evidence.routes.get(&route.id).filter(|read| read.age_ms < LASTS_MS && !read.blackhole);
            match read.and_then(|read| policy.path_by_target(route, read.target.as_ref()?)) {
                Some(path) => placement.push((route, &path.id)),
                None => placement.extend(route.paths.iter().map(|path| (route, path))),
            }
        }
        placement
    }

    /// Whether the router had a route through this path when its gateway was last heard.
    fn last_reported_session(&self, id: &PathId) -> bool {
        let policy = &self.state.policy;
        policy.path(id).zip(policy.node_of_path(id)).is_some_and(|(path, node)| {
            self.facts(path, node)
                .any(|(probe, fact)| probe.kind == ProbeKind::Bfd && fact.state == Verdict::Up)
        })
    }

    /// Whether a withdrawal exists, or may soon be needed without any change of the log or of this node's probes.
    fn is_busy(&self) -> bool {
        let placement = self.placement();
        let mut bgp = self.state.policy.paths.iter().filter_map(|path| self.bgp_session(&path.id));
        bgp.any(|session| session.state != BgpState::Established)
            || self.sessions().any(|(session, path)| {
                self.own_standing(session, path).is_some()
                    || !return_path::successors(&path.id, &placement).is_empty()
            })
    }

    fn placement(&self) -> Vec<(&'a Route, &'a PathId)> {
        let (routes, drifted) = (self.state.policy.routes.iter(), self.drifted());
        routes
            .flat_map(|route| self.places(route, &drifted).into_iter().map(move |path| (route, path)))
            .collect()
    }

    /// The routes that a leader has seen elsewhere since their assignment. It says nothing of their place to a node that can't read them.
    fn drifted(&self) -> BTreeSet<&'a RouteId> {
        let sightings = self.state.history.iter().filter_map(|entry| {
            let Event::DriftSeen { route, .. } = &entry.event else { return None };
            (entry.index > self.state.assignments.get(route)?.index).then_some(route)
        });
        sightings.collect()
    }

    /// Where a route may point, and where it is about to. A call that has failed leaves its answers where its packets are.
    fn places(&self, route: &'a Route, drifted: &BTreeSet<&RouteId>) -> Vec<&'a PathId> {
        let place = self.flows.get(&route.id).and_then(|traffic| traffic.path.as_ref());
        let Some(assignment) = self.state.assignments.get(&route.id) else { return Vec::from_iter(place) };
        match place {
            Some(place) if assignment.is_under_way(self.state.tenure.epoch) => vec![place, &assignment.path],
            Some(place) => vec![place],
            None if assignment.is_acknowledged() && !drifted.contains(&route.id) => vec![&assignment.path],
            None => route.paths.iter().collect(),
        }
    }

    /// Whether the routes have left the path for others through which the site can answer.
    fn follows_routes(&self, session: &Probe, path: &Path, placement: &Placement<'_>) -> bool {
        let policy = &self.state.policy;
        let successors = return_path::successors(&path.id, placement);
        let all_work = successors.iter().all(|id| {
            let Some(other) = policy.path(id) else { return false };
            let works =
                self.offer(other).is_some_and(|(standing, _)| self.signals().follows_to(&path.id, standing));
            works || self.is_only_undecided(other) && !self.sends_packets(path)
        });

        !successors.is_empty() && all_work && self.can_withdraw(session, path)
    }

    /// Whether the path's probes pass without the router's route, so that routes can return to it.
    fn can_withdraw(&self, session: &Probe, path: &Path) -> bool {
        return_path::can_tell(&self.state.policy, &path.id).is_ok()
            && !self.has_lost_hosts(session, path)
            && !planted(Bug::AnswersStayBehind)
    }

    /// Whether packets enter the tunnel of this path. If it has no routes, a gateway that is unreachable may send them here on a detour.
    fn sends_packets(&self, path: &Path) -> bool {
        verdict::route::is_used(&self.state.policy, self.evidence, &path.id)
    }

    /// Whether nothing is known against a path that is `Unknown`, and its session is up or its node is away. Its routes stay there meanwhile.
    fn is_only_undecided(&self, path: &Path) -> bool {
        let Some(node) = self.node_of(path) else { return false };
        let heard_ms = self.evidence.nodes.get(&node).map_or(0, |facts| facts.heard_for_ms);
        let is_unknown = self.paths.get(&path.id).is_some_and(|judged| judged.verdict == Verdict::Unknown);
        // Its gateway may still send the packets here, on a detour.
        let has_failed = self
            .facts(path, node)
            .any(|(probe, fact)| probe.role == ProbeRole::Required && fact.state == Verdict::Down);
        let is_away = !self.hears(node) || heard_ms < STARTS_WITHIN_MS;

        is_unknown && !has_failed && (is_away || self.offer(path).is_some())
    }

    /// Whether an advisory probe has failed lately while the router answered. A withdrawal may have caused that, and no route would ever
    /// return.
    fn has_lost_hosts(&self, session: &Probe, path: &Path) -> bool {
        let pings = self.facts(path, self.me).filter(|(probe, _)| probe.measures().is_some());
        let up_ms = pings.map(|(_, fact)| if fact.state == Verdict::Up { fact.for_ms } else { 0 }).min();
        let lately_ms = self.state.policy.timing.failback_max_ms.saturating_mul(2);
        let expected_ms = up_ms.unwrap_or(0).saturating_sub(RISE_TOGETHER_MS).min(lately_ms);

        let mut of_hosts = self.facts(path, self.me).filter(|(probe, _)| {
            probe.role == ProbeRole::Advisory && probe.kind.sends_packets() && probe.target != session.target
        });
        expected_ms > 0 && of_hosts.any(|(_, fact)| fact.state != Verdict::Up || fact.for_ms < expected_ms)
    }

    /// The sessions of this node through the tunnels of its gateway. The tunnel of a shared address has no other beside it.
    fn sessions(&self) -> impl Iterator<Item = (&'a Probe, &'a Path)> {
        let policy = &*self.state.policy;
        let own =
            policy.probes.iter().filter(|it| it.kind == ProbeKind::Bfd && it.observers.contains(&self.me));
        own.filter_map(move |probe| {
            let Subject::Path(id) = &probe.subject else { return None };
            let path = policy.path(id).filter(|_| policy.address_of(id).is_none())?;
            (self.node_of(path)? == self.me && !self.is_told_by_bgp(path)).then_some((probe, path))
        })
    }

    /// Whether BGP tells the router instead. The router would end that session together with BFD's. So BFD does it only while no
    /// other gateway can ask for the answers.
    fn is_told_by_bgp(&self, path: &Path) -> bool {
        if self.bgp_session(&path.id).is_none_or(|session| session.state == BgpState::NeverEstablished) {
            return false;
        }

        let policy = &self.state.policy;
        let routes = policy.routes.iter().filter(|route| route.paths.contains(&path.id));
        let others: BTreeSet<&PathId> =
            routes.flat_map(|route| &route.paths).filter(|id| **id != path.id).collect();
        let is_down = |id: &PathId| self.paths.get(id).is_some_and(|judged| judged.verdict == Verdict::Down);
        let mut living = others.into_iter().filter(|id| !is_down(id)).peekable();
        living.peek().is_none() || !living.all(|other| self.works_without_bgp(other))
    }

    fn works_without_bgp(&self, path: &PathId) -> bool {
        let Some((judged, session)) = self.paths.get(path).zip(self.bgp_session(path)) else {
            return false;
        };
        judged.verdict == Verdict::Up
            && session.is_missing()
            && judged.for_ms.min(session.for_ms) >= bgp::STAYS_LOST_MS
    }

    fn bgp_session(&self, path: &PathId) -> Option<BgpStatus> {
        BgpStatus::of(&self.state.policy, self.evidence, path)
    }

    /// Whether the path fails or is drained, and each of its routes has a better one.
    fn gives_way(&self, session: &Probe, path: &Path, is_withdrawn: bool) -> bool {
        let Some((standing, for_ms)) = self.own_standing(session, path) else { return false };
        self.signals().gives_way(&path.id, standing, |id| {
            let other =
                self.state.policy.path(id).filter(|other| is_withdrawn || !self.shares_fault(other, path))?;
            let (standing, age_ms) = self.offer(other)?;
            (age_ms < for_ms).then_some(standing)
        })
    }

    fn shares_fault(&self, other: &Path, failed: &Path) -> bool {
        let judged = self.paths.get(&other.id).zip(self.paths.get(&failed.id));
        judged.is_some_and(|(other, failed)| other.shares_fault_of(failed))
    }

    /// What is wrong with a path of this gateway, and for how long that is sure to have been so. `None` if nothing is.
    ///
    /// The answers to a probe of a host behind the router may need the route that is withdrawn. Such a probe would never be `Up` again. So
    /// it is no reason, and it must not be made to fail by a drain.
    fn own_standing(&self, session: &Probe, path: &Path) -> Option<(Standing, u64)> {
        if self.signals().standing(&path.id) == Standing::Dead {
            return Some((Standing::Dead, u64::MAX));
        }

        let (of_router, of_hosts): (Vec<_>, Vec<_>) = (self.facts(path, self.me))
            .filter(|(probe, _)| probe.measures().is_some())
            .partition(|(probe, _)| probe.target == session.target);
        let lost = of_router.iter().filter(|(_, fact)| fact.state == Verdict::Down);
        if let Some(for_ms) = lost.map(|(_, fact)| fact.for_ms).max() {
            return Some((Standing::Failing, for_ms));
        }

        let is_drained =
            of_hosts.is_empty() && self.signals().standing_while_up(&path.id) == Standing::Drained;
        is_drained.then_some((Standing::Drained, u64::MAX))
    }

    /// The standing of a path for which the router has a route, and the age of the report that says so.
    fn offer(&self, path: &Path) -> Option<(Standing, u64)> {
        let node = self.node_of(path).filter(|node| self.hears(*node))?;
        let mut sessions =
            self.facts(path, node).filter(|(probe, _)| probe.kind == ProbeKind::Bfd).peekable();
        let least = if sessions.peek().is_some() { Standing::Failing } else { Standing::Drained };

        let standing = self.signals().standing(&path.id);
        let has_route = standing >= least && sessions.all(|(_, fact)| fact.state == Verdict::Up);
        has_route.then_some((standing, self.evidence.nodes.get(&node)?.age_ms?))
    }

    fn node_of(&self, path: &Path) -> Option<NodeId> {
        Some(self.state.policy.gateway(path.gateway.as_ref()?)?.node)
    }

    /// The probes that a node sends over a path, each with what it says.
    fn facts(&self, path: &Path, node: NodeId) -> impl Iterator<Item = (&'a Probe, ProbeFact)> {
        let (subject, facts) = (Subject::Path(path.id.clone()), self.evidence.nodes.get(&node));
        let sent = self
            .state
            .policy
            .probes
            .iter()
            .filter(move |it| it.subject == subject && it.observers.contains(&node));
        sent.map(move |probe| {
            (probe, facts.and_then(|it| it.probes.get(&probe.id)).cloned().unwrap_or_default())
        })
    }
}

/// The part of the log that matters here. Most entries change nothing of it.
#[derive(PartialEq)]
struct Orders {
    policy: PolicyVersion,
    is_halted: bool,
    drained: Vec<bool>,
    distrusted: Vec<bool>,
    /// For each path, how many routes are committed to it, and how many of their calls are acknowledged.
    routes: BTreeMap<PathId, (usize, usize)>,
}

impl Orders {
    fn of(state: &ClusterState) -> Self {
        let mut routes: BTreeMap<&PathId, (usize, usize)> = BTreeMap::new();
        for assignment in state.assignments.values() {
            let (committed, acknowledged) = routes.entry(&assignment.path).or_default();
            *committed += 1;
            *acknowledged += usize::from(assignment.is_acknowledged());
        }

        Self {
            policy: state.policy_version,
            is_halted: state.is_halted_by_operator(),
            drained: state.policy.gateways.iter().map(|gateway| state.is_drained(&gateway.id)).collect(),
            distrusted: state.policy.paths.iter().map(|path| state.is_distrusted(path)).collect(),
            routes: routes.into_iter().map(|(path, counts)| (path.clone(), counts)).collect(),
        }
    }
}

/// Decides on the withdrawals of this node until the log ends.
pub async fn follow(
    me: NodeId,
    control: Control,
    prober: Arc<dyn Prober>,
    mut states: watch::Receiver<Arc<ClusterState>>,
) {
    let speaks = |state: &Arc<ClusterState>| {
        state.policy.probes.iter().any(|probe| probe.kind == ProbeKind::Bfd && probe.observers.contains(&me))
    };
    // The last decision. `None` while the speaker decides alone.
    let mut decided: Option<BTreeSet<ProbeId>> = None;
    let mut transitions = prober.transitions();
    let (mut every, mut before) = (BUSY_EVERY, Orders::of(&states.borrow()));
    while states.wait_for(speaks).await.is_ok() {
        let has_changed = tokio::select! {
            biased;
            changed = transitions.changed() => changed.map(|()| true),
            changed = states.wait_for(|state| Orders::of(state) != before) => changed.map(|_| true),
            () = tokio::time::sleep(every) => Ok(false),
        };
        // The node ends.
        let Ok(has_changed) = has_changed else { return };
        before = Orders::of(&states.borrow());
        // The control loop may not have taken the change yet.
        every = if has_changed { BUSY_EVERY } else { IDLE_EVERY };
        let Ok(snapshot) = control.snapshot().await else { continue };
        let Snapshot { state, evidence, plan, flows, .. } = &snapshot;
        let inputs = WithdrawalInputs { me, state, evidence, paths: &plan.paths, flows };
        if !inputs.is_in_touch() {
            add_withdrawals(&*prober, &inputs.vacated_by_read());
            (decided, every) = (None, BUSY_EVERY);
            continue;
        }

        let present = decided.take();
        let is_news = present.as_ref().is_none_or(|present| !present.is_empty());
        let withdrawn = inputs.withdrawn(&present.unwrap_or_else(|| held_down(&*prober)));
        if is_news || !withdrawn.is_empty() {
            prober.withdraw(withdrawn.clone());
        }
        if has_changed && Orders::of(state) != before {
            every = BEHIND_EVERY;
        } else if inputs.is_busy() || snapshot.leader.is_none() {
            // Without a leader, no entry of the log announces that routes have moved.
            every = BUSY_EVERY;
        }
        decided = Some(withdrawn);
    }
}

fn add_withdrawals(prober: &dyn Prober, sessions: &BTreeSet<ProbeId>) {
    let present = held_down(prober);
    if !sessions.is_subset(&present) {
        prober.withdraw(&present | sessions);
    }
}

fn held_down(prober: &dyn Prober) -> BTreeSet<ProbeId> {
    prober.snapshot().into_iter().filter(|(_, status)| status.withdrawn).map(|(id, _)| id).collect()
}

#[cfg(test)]
mod tests;
