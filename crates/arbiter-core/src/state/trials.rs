//! How trials begin and end, and what is remembered of those that fail. Since rules version 8.
//!
//! A path on which traffic has stopped is *distrusted*. No planned move goes there until a wait is over, or a person asks for one. A
//! failover takes it like any other. The paths of an address have their own waits, in `tries`.
//!
//! A path into which its gateway forwards nothing is avoided for as long as that lasts, whoever asks.

use super::assignment::WAIT_MAX_MS;
use super::{Assignment, ClusterState, FailedTry, Trial};
use crate::check;
use crate::command::{Applied, Cause, EntryId, Operation, Refusal, TrialResult};
use crate::evidence::Evidence;
use crate::feature::Feature;
use crate::ids::{GatewayId, LogIndex, PathId, RouteId};
use crate::planted::{Bug, planted};
use crate::policy::Path;
use crate::time::{LogMs, UnixMs};

impl Assignment {
    pub fn open_trial(&self) -> Option<&Trial> {
        self.trial.as_ref().filter(|trial| trial.is_open())
    }

    /// The trial that its own evidence has just ended, by the move back.
    pub fn failed_trial(&self) -> Option<&Trial> {
        let has_failed =
            |trial: &&Trial| trial.has_evidence() && trial.result == Some(TrialResult::RolledBack);
        self.trial.as_ref().filter(has_failed).filter(|_| self.cause == Some(Cause::TakenBack))
    }
}

impl ClusterState {
    /// Whether traffic has stopped on this path, and nobody has asked for it since.
    pub fn is_distrusted(&self, path: &Path) -> bool {
        let of_address = || {
            let assignment = self.assignments.get(&self.policy.address_of(&path.id)?.id)?;
            assignment.tries.failed_on(&path.target)
        };
        let failed = self.distrusted.get(&path.id).or_else(of_address);
        failed.is_some_and(|failed| !failed.asked_again) || self.not_forwarded.contains(&path.id)
    }

    /// Whether traffic has stopped on one of these paths and no trial there has ended well since, or a route's last move was a rollback. A
    /// drained gateway then sends no packets or answers away by itself, also if a person has asked again. They might take a bad path before
    /// its trial has begun.
    pub fn distrusts_any(&self, paths: &[PathId]) -> bool {
        let waits_for_trial =
            |it: &Assignment| it.cause == Some(Cause::TakenBack) && paths.contains(&it.path);
        paths.iter().any(|id| self.distrusted.contains_key(id) || self.not_forwarded.contains(id))
            || self.assignments.values().any(waits_for_trial)
    }

    /// Whether no planned move goes to this path now.
    pub fn is_avoided(&self, path: &PathId, now: LogMs) -> bool {
        self.not_forwarded.contains(path) || self.avoided_until(path, now).is_some()
    }

    pub fn has_open_trial(&self) -> bool {
        self.assignments.values().any(|assignment| assignment.open_trial().is_some())
    }

    /// The end of the wait after a rollback from this path, if that is later than `now`.
    pub fn avoided_until(&self, path: &PathId, now: LogMs) -> Option<LogMs> {
        let failed = self.distrusted.get(path).filter(|failed| !failed.asked_again)?;
        Some(failed.after_wait(self.policy.timing.failback_max_ms)).filter(|until| now < *until)
    }

    /// Called when a route has got another path than `from`.
    pub(super) fn follow_move(
        &mut self,
        at: EntryId,
        route: &RouteId,
        from: &PathId,
        cause: Cause,
        evidence: &Evidence,
    ) {
        let Some(assignment) = self.assignments.get(route).filter(|_| self.has(Feature::Trials)) else {
            return;
        };
        let to = assignment.path.clone();
        let reversed =
            assignment.open_trial().filter(|trial| cause.is_failure() && trial.from == to).cloned();

        let trial = match reversed {
            Some(trial) => {
                // A route that only follows another one back must not take further routes along, in a chain that outlasts the fault.
                let counted = trial.counted.filter(|_| check::is_silent(self, evidence, &trial.to));
                Some(self.roll_back(route, Trial { counted, ..trial }, cause))
            }
            None if cause.is_tried() => {
                let watched = check::watched(self, evidence, route, cause);
                let counted = check::counted(self, evidence, [from, &to]).filter(|_| cause != Cause::Rescue);
                let (began, began_at, from) = (at.index, self.log_now(), from.clone());
                Some(self.begin(Trial {
                    began,
                    began_at,
                    cause,
                    from,
                    to,
                    watched,
                    counted,
                    arrived: None,
                    result: None,
                }))
            }
            None => None,
        };
        self.assignments.entry(route.clone()).and_modify(|assignment| assignment.trial = trial);
    }

    fn begin(&mut self, trial: Trial) -> Trial {
        if trial.is_rescue() && trial.is_watched() {
            self.distrust(&trial.from);
        }
        trial
    }

    /// A path that has gone `Down` is not distrusted: its probes show when it is back. With many routes, one rollback can
    /// outlast a wait or a person's command. It still counts once.
    fn roll_back(&mut self, route: &RouteId, trial: Trial, cause: Cause) -> Trial {
        let is_news = self.distrusted.get(&trial.to).is_none_or(|failed| failed.at < trial.began_at);
        if cause == Cause::TakenBack && !trial.is_rescue() && is_news {
            self.distrust(&trial.to);
        } else if cause == Cause::TakenBack && trial.is_rescue() && trial.is_watched() {
            self.note_vain_rescue(route, &trial);
        }
        Trial { result: Some(TrialResult::RolledBack), ..trial }
    }

    /// Routes that fail together count once.
    fn distrust(&mut self, id: &PathId) {
        self.proved.remove(id);
        let now = self.log_now();
        let is_counted = self.policy.address_of(id).is_some() || self.avoided_until(id, now).is_some();
        if let Some(path) = self.policy.path(id).filter(|_| !is_counted && !planted(Bug::RollbackForgotten)) {
            let failed = FailedTry::after(self.distrusted.get(id), path.target.clone(), now);
            self.distrusted.insert(id.clone(), failed);
        }
    }

    /// The other path was no better, so the probe says nothing against either.
    fn note_vain_rescue(&mut self, route: &RouteId, trial: &Trial) {
        self.distrusted.remove(&trial.from);

        let now = self.log_now();
        let (Some(assignment), Some(path)) = (self.assignments.get_mut(route), self.policy.path(&trial.to))
        else {
            return;
        };
        let before = assignment.vain_rescue.as_ref().filter(|it| now.since_ms(it.at) < 2 * WAIT_MAX_MS);
        assignment.vain_rescue = Some(FailedTry::after(before, path.target.clone(), now));
    }

    /// The route stays where the entry `began` has put it.
    pub(super) fn apply_trial_result(
        &mut self,
        wall_ms: UnixMs,
        route: &RouteId,
        began: LogIndex,
        is_verified: bool,
    ) -> Result<Applied, Refusal> {
        let over = || Refusal::Other(format!("this trial of {route} is over"));
        let assignment = self.assignments.get_mut(route).ok_or_else(over)?;
        let trial =
            assignment.trial.as_mut().filter(|it| it.is_open() && it.began == began).ok_or_else(over)?;
        trial.result = Some(if is_verified { TrialResult::Verified } else { TrialResult::Unverified });

        // Another route may have failed there meanwhile.
        self.distrusted.retain(|path, failed| *path != assignment.path || failed.at > assignment.since);
        if is_verified {
            assignment.vain_rescue.take_if(|_| trial.is_rescue());
            self.proved.insert(assignment.path.clone(), wall_ms);
        }
        Ok(Applied::Accepted)
    }

    /// If nothing can tell any more, the path is avoided as after a rollback.
    pub(super) fn apply_forwarding(
        &mut self,
        path: &PathId,
        forwards: Option<bool>,
    ) -> Result<Applied, Refusal> {
        self.policy.path(path).ok_or_else(|| Refusal::Other(format!("{path} is no path of the policy")))?;
        let was_recorded = self.not_forwarded.remove(path);
        match forwards {
            Some(false) => {
                self.proved.remove(path);
                self.not_forwarded.insert(path.clone());
            }
            None if was_recorded => self.distrust(path),
            None | Some(true) => {}
        }
        Ok(Applied::Accepted)
    }

    /// A person's command ends the wait of each path to which it may send routes.
    pub(super) fn allow_trials(&mut self, operation: &Operation) {
        let policy = &self.policy;
        let gateway_of = |path: &PathId| policy.path(path)?.gateway.as_ref();
        let on_node = |node| policy.gateway_of_node(node).map(|gateway| &gateway.id);
        let is_beside = |path: &PathId, left: Option<&GatewayId>| left.is_some() && gateway_of(path) != left;

        let is_asked_for = |id: &PathId| match operation {
            Operation::Switchover { path, .. } | Operation::Pin { path, .. } => path == id,
            Operation::Drain { gateway, .. }
            | Operation::DrainFor { gateway, .. }
            | Operation::RestartGateway { gateway, .. } => is_beside(id, Some(gateway)),
            Operation::MayGo { node, .. } => is_beside(id, on_node(*node)),
            Operation::Undrain { gateway } => gateway_of(id) == Some(gateway),
            Operation::Back { node, .. } => on_node(*node).is_some_and(|it| gateway_of(id) == Some(it)),
            Operation::Drill { route } => policy.route(route).is_some_and(|it| it.paths.contains(id)),
            _ => false,
        };
        for (path, failed) in &mut self.distrusted {
            failed.asked_again |= is_asked_for(path);
        }
    }
}
