//! A gateway that should carry nothing tells its router so: it holds the BFD session of that path down.
//!
//! This needs no vote, so it must be harmless, and it must end with its reason:
//!
//! - A path is withdrawn only in favour of a better one whose session is up. "Better" is an order, so never are all withdrawn.
//! - The other gateway must have reported that after this path went bad. So two paths that fail at the same moment both stay.
//! - The speaker forgets a withdrawal that the node does not repeat. A node that is cut off knows of no better path.

use arbiter_control::Control;
use arbiter_control::prober::Prober;
use arbiter_core::evidence::{Evidence, ProbeFact, Verdict};
use arbiter_core::ids::{NodeId, PathId, PolicyVersion, ProbeId};
use arbiter_core::planted::{Bug, planted};
use arbiter_core::policy::{Path, Probe, ProbeKind, ProbeRole, Subject};
use arbiter_core::state::ClusterState;
use arbiter_core::verdict::{self, Freshness, Grade, Judgement, Prospect};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// A withdrawal ends this long after the node last asked for it. A busy node misses some of its looks, and a router that changes its route
/// for that would do more harm.
pub const LASTS_MS: u64 = 3_000;

/// How often to decide anew while a path of this gateway is not at its best. The other gateway may fail meanwhile.
const BUSY_EVERY: Duration = Duration::from_millis(200);

/// The same otherwise. Only what EC2 says of the gateway has to wait for this.
const IDLE_EVERY: Duration = Duration::from_secs(5);

/// How well a path would carry the site's answers, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    /// Its gateway forwards nothing.
    Dead,
    /// It loses probes, for example the large ones.
    Failing,
    Drained,
    Works(Grade),
}

/// What the node of a gateway knows.
#[derive(Debug, Clone, Copy)]
pub struct Sight<'a> {
    pub me: NodeId,
    pub state: &'a ClusterState,
    pub evidence: &'a Evidence,
    /// The verdicts on all paths.
    pub paths: &'a BTreeMap<PathId, Judgement>,
}

impl<'a> Sight<'a> {
    /// The sessions to hold down. `present`: those that are.
    pub fn withdrawn(&self, present: &BTreeSet<ProbeId>) -> BTreeSet<ProbeId> {
        let may_begin = !self.state.is_halted_by_operator();
        let sessions = self.sessions().filter(|(session, _)| may_begin || present.contains(&session.id));
        sessions
            .filter(|(session, path)| self.gives_way(session, path, present.contains(&session.id)))
            .map(|(it, _)| it.id.clone())
            .collect()
    }

    /// The sessions of this node through the tunnels of its gateway. The tunnel of a shared address has no other beside it.
    fn sessions(&self) -> impl Iterator<Item = (&'a Probe, &'a Path)> {
        let policy = &*self.state.policy;
        let own =
            policy.probes.iter().filter(|it| it.kind == ProbeKind::Bfd && it.observers.contains(&self.me));
        own.filter_map(move |probe| {
            let Subject::Path(id) = &probe.subject else { return None };
            let path = policy.path(id).filter(|_| policy.address_of(id).is_none())?;
            (self.node_of(path)? == self.me).then_some((probe, path))
        })
    }

    /// A line that works is withdrawn when routes leave it, and until they may return.
    fn gives_way(&self, session: &Probe, path: &Path, is_withdrawn: bool) -> bool {
        let Some((rank, for_ms)) = self.own_rank(session, path) else { return false };
        let is_clear = |other: &&Path| {
            is_withdrawn
                || rank <= Rank::Drained
                || verdict::line::is_clearly_better(&self.state.policy, self.evidence, other, path)
        };
        let is_better = |id: &PathId| {
            let other = self.state.policy.path(id).filter(|_| *id != path.id).filter(is_clear);
            let other = other.and_then(|it| self.other_rank(it));
            other.is_some_and(|(other, age_ms)| other > rank && age_ms < for_ms)
                || planted(Bug::WithdrawsRegardless)
        };
        let routes = self.state.policy.routes.iter().filter(|route| route.paths.contains(&path.id));
        // Hundreds of routes share a few lists of paths.
        let choices: BTreeSet<&[PathId]> = routes.map(|route| route.paths.as_slice()).collect();
        !choices.is_empty() && choices.iter().all(|paths| paths.iter().any(is_better))
    }

    /// What is wrong with a path of this gateway, and for how long that is sure to have been so. `None` if nothing is.
    ///
    /// The answers to a probe of a host behind the router may need the route that is withdrawn. Such a probe would never be `Up` again. So
    /// it is no reason, and it must not be made to fail by a drain or a bad line.
    fn own_rank(&self, session: &Probe, path: &Path) -> Option<(Rank, u64)> {
        if self.paths.get(&path.id)?.prospect == Prospect::Dead {
            return Some((Rank::Dead, u64::MAX));
        }
        let (of_router, of_hosts): (Vec<_>, Vec<_>) = (self.facts(path, self.me))
            .filter(|(it, _)| {
                it.role == ProbeRole::Required && it.kind.sends_packets() && it.kind != ProbeKind::Bfd
            })
            .partition(|(probe, _)| probe.target == session.target);
        let lost =
            of_router.iter().filter(|(_, fact)| fact.state == Verdict::Down).map(|(_, fact)| fact.for_ms);
        let planned =
            self.rank_while_up(path).filter(|it| of_hosts.is_empty() && *it < Rank::Works(Grade::Good));
        lost.max().map(|for_ms| (Rank::Failing, for_ms)).or(planned.map(|rank| (rank, u64::MAX)))
    }

    fn rank_while_up(&self, path: &Path) -> Option<Rank> {
        let is_drained = self.state.is_drained(path.gateway.as_ref()?);
        Some(if is_drained { Rank::Drained } else { Rank::Works(self.paths.get(&path.id)?.grade) })
    }

    /// The rank of a path for which the router has a route, and the age of the report that says so.
    fn other_rank(&self, path: &Path) -> Option<(Rank, u64)> {
        let node = self.node_of(path)?;
        let is_heard = verdict::freshness(&self.state.policy, self.evidence, node) == Freshness::Fresh;
        let mut sessions =
            self.facts(path, node).filter(|(probe, _)| probe.kind == ProbeKind::Bfd).peekable();
        let has_session = sessions.peek().is_some();
        if !is_heard || !sessions.all(|(_, fact)| fact.state == Verdict::Up) {
            return None;
        }
        let rank = match self.paths.get(&path.id)?.prospect {
            Prospect::Works => self.rank_while_up(path)?,
            Prospect::Failing | Prospect::Unsure if has_session => Rank::Failing,
            _ => return None,
        };
        Some((rank, self.evidence.nodes.get(&node)?.age_ms?))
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
fn orders(state: &ClusterState) -> (PolicyVersion, bool, Vec<bool>) {
    let drained = state.policy.gateways.iter().map(|gateway| state.is_drained(&gateway.id));
    (state.policy_version, state.is_halted_by_operator(), drained.collect())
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
    let (mut present, mut transitions) = (BTreeSet::new(), prober.transitions());
    let (mut every, mut before) = (BUSY_EVERY, orders(&states.borrow()));
    while states.wait_for(speaks).await.is_ok() {
        let has_changed = tokio::select! {
            biased;
            changed = transitions.changed() => changed.map(|()| true),
            changed = states.wait_for(|it| orders(it) != before) => changed.map(|_| true),
            () = tokio::time::sleep(every) => Ok(false),
        };
        // The node ends.
        let Ok(has_changed) = has_changed else { return };
        before = orders(&states.borrow());
        // The control loop may not have taken the change yet.
        every = if has_changed { BUSY_EVERY } else { IDLE_EVERY };
        // Without an answer, nothing is repeated, and so all withdrawals end.
        let Ok(snapshot) = control.snapshot().await else { continue };
        let sight =
            Sight { me, state: &snapshot.state, evidence: &snapshot.evidence, paths: &snapshot.plan.paths };
        let withdrawn = sight.withdrawn(&present);
        if !(withdrawn.is_empty() && present.is_empty()) {
            prober.withdraw(withdrawn.clone());
        }
        if sight.sessions().any(|(session, path)| sight.own_rank(session, path).is_some()) {
            every = BUSY_EVERY;
        }
        present = withdrawn;
    }
}

#[cfg(test)]
mod tests;
