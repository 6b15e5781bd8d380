//! The conditions for the move back from a trial, and for a rescue.

use super::observed::{Observed, require};
use crate::command::Cause;
use crate::connections::Record;
use crate::evidence::{ProbeFact, Verdict};
use crate::ids::{PathId, RouteId};
use crate::policy::{Path, Route, Subject};
use crate::state::{Assignment, Trial};
use crate::time::LogMs;
use std::collections::BTreeSet;

/// For how long a probe must be lost before a move is rolled back, and before a rescue. A trial waits at least as long for a proof.
const ENDS_TRIAL_MS: u64 = 2_000;
const BEGINS_RESCUE_MS: u64 = 5_000;

impl<'a> Observed<'a> {
    /// What the nodes that are heard say about the probes of a route, or of the routes of an address.
    fn of_route(&self, route: &RouteId) -> Vec<&'a ProbeFact> {
        let probed: BTreeSet<&RouteId> = self.policy.probed_with(route).collect();
        let takes_it = |subject: &Subject| matches!(subject, Subject::Route(id) if probed.contains(id));
        let probes = self.policy.probes.iter().filter(|probe| takes_it(&probe.subject));
        let sent = probes.flat_map(|probe| probe.observers.iter().map(move |node| (probe, node)));
        sent.filter(|(_, node)| self.hears(**node))
            .filter_map(|(probe, node)| self.evidence.nodes.get(node)?.probes.get(&probe.id))
            .collect()
    }

    fn route_is_lost(&self, route: &RouteId, at_least_ms: u64) -> bool {
        let facts = self.of_route(route);
        !facts.is_empty() && facts.iter().all(|it| it.state == Verdict::Down && it.for_ms >= at_least_ms)
    }

    /// The routes whose probes decide about this move of a route or an address.
    pub fn watched(&self, moved: &RouteId, cause: Cause) -> BTreeSet<RouteId> {
        let decides = |id: &&RouteId| match cause {
            Cause::Rescue => self.route_is_lost(id, 0),
            _ => self.of_route(id).iter().any(|fact| fact.state == Verdict::Up),
        };
        self.policy.probed_with(moved).filter(decides).cloned().collect()
    }

    pub fn loses_packets(&self, route: &Route, trial: &Trial) -> bool {
        let moved_ms = self.state.log_now().since_ms(trial.began_at);
        let is_old_node_silent =
            self.policy.path(&trial.from).is_some_and(|from| self.path_is_unknown(from, BEGINS_RESCUE_MS));

        self.loses_forwarded_probes(route, &trial.to)
            || moved_ms >= BEGINS_RESCUE_MS && self.lacks_proof(route, &trial.to, moved_ms)
            || is_old_node_silent && self.lacks_replies(route, &trial.to)
            || self.relays_replies(&trial.from, &trial.to)
            || self.loses_connections(&trial.to, trial.began_at)
    }

    /// What the gateway of a path has seen of connection attempts, if its node is heard.
    fn connections(&self, path: &PathId) -> &'a [Record<u64>] {
        let node = self.policy.node_of_path(path).filter(|node| self.hears(*node));
        node.and_then(|node| self.evidence.nodes.get(&node)).map_or(&[], |facts| &facts.connections.records)
    }

    /// Whether the new gateway has delivered no reply to an attempt that was made after the move.
    fn loses_connections(&self, to: &PathId, moved: LogMs) -> bool {
        let moved_ms = self.state.log_now().since_ms(moved);
        self.connections(to).iter().filter_map(|record| record.lost).any(|lost| lost.last <= moved_ms)
    }

    /// Whether it has since forwarded a reply whose attempt it has not seen.
    fn misses_attempts(&self, to: &PathId, moved: LogMs) -> bool {
        let moved_ms = self.state.log_now().since_ms(moved);
        self.connections(to).iter().filter_map(Record::answered_one_way).any(|age_ms| age_ms <= moved_ms)
    }

    fn users_lack_replies(&self, assigned: &Assignment) -> bool {
        self.loses_connections(&assigned.path, assigned.since)
            || self.misses_attempts(&assigned.path, assigned.since)
    }

    /// Whether forwarded probes get their replies through `other`, or they or the users get none where they are.
    pub fn replies_take(&self, other: &PathId, assigned: &Assignment) -> bool {
        self.delivers_replies(other) || self.is_without_replies(assigned)
    }

    /// Whether the forwarded probes or the users get no replies where the route is.
    pub fn is_without_replies(&self, assigned: &Assignment) -> bool {
        self.misses_all_replies(&assigned.path) || self.users_lack_replies(assigned)
    }

    /// Whether the trial of this assignment has failed, and came from `back`.
    pub fn trial_fails(&self, route: &Route, assigned: &Assignment, back: &Path) -> bool {
        let Some(trial) = assigned.undoable_trial().filter(|trial| trial.from == back.id) else {
            return false;
        };
        let is_degraded = self.policy.path(&trial.to).is_some_and(|to| self.line_was_bad_lately(to));
        if self.loses_packets(route, trial) || route.address().is_some() && is_degraded {
            return true;
        }
        if trial.is_watched() {
            let are_unheard = trial.watched.iter().all(|route| self.of_route(route).is_empty());
            return are_unheard && !trial.is_rescue()
                || trial.watched.iter().any(|route| self.route_is_lost(route, ENDS_TRIAL_MS));
        }
        if self.policy.path(&trial.to).is_some_and(|to| self.path_is_unknown(to, ENDS_TRIAL_MS)) {
            return true;
        }
        let mut later = self.state.assignments.values().filter(|other| other.since >= assigned.since);
        later.any(|other| other.failed_trial().is_some_and(|failed| failed.is_same_move(trial, self.policy)))
    }

    /// Whether the route has left a path that is still `Unknown`, and lacks return traffic on the new one.
    pub fn unknown_grace_fails(&self, route: &Route, assigned: &Assignment, back: &Path) -> bool {
        let lacks_return_traffic =
            self.lacks_replies(route, &assigned.path) || self.users_lack_replies(assigned);

        let was_signalled = assigned.cause == Some(Cause::Drain) && self.state.has_ping_signal(&back.id);
        (assigned.cause == Some(Cause::UnknownGrace) || was_signalled)
            && self.path_is_unknown(back, 0)
            && lacks_return_traffic
    }

    /// The route's own probe is lost, or the route follows one whose probe was.
    pub fn may_rescue(
        &self,
        route: &RouteId,
        assigned: &Assignment,
        to: &Path,
        now: LogMs,
    ) -> Result<(), String> {
        let leads =
            |it: &Trial| it.is_rescue() && it.is_watched() && it.from == assigned.path && it.to == to.id;
        let mut there =
            self.state.assignments.values().filter(|it| it.path == to.id && it.since >= assigned.since);
        if there.any(|other| other.trial.as_ref().is_some_and(leads)) {
            return Ok(());
        }

        require(self.route_is_lost(route, BEGINS_RESCUE_MS), || "its own probe is not lost".to_owned())?;
        require(self.state.may_repeat_rescue(assigned, now), || "its last rescue has not helped".to_owned())
    }
}
