//! How trials begin and end, and what is remembered of those that fail. Since rules version 8.
//!
//! A path on which traffic has stopped is *distrusted*. No planned move goes there until a wait is over, or a person asks for one. A
//! failover takes it like any other. Each move of an address interrupts its traffic, so its paths need both the wait and the person.
//!
//! A path into which its gateway forwards nothing is avoided for as long as that lasts, whoever asks.

use super::assignment::WAIT_MAX_MS;
use super::{Assignment, ClusterState, Event, FailedTry, Trial};
use crate::check::{self, LostProbes};
use crate::command::{Applied, Cause, EntryId, Operation, Refusal, TrialResult};
use crate::evidence::Evidence;
use crate::ids::{GatewayId, LogIndex, PathId, RouteId};
use crate::planted::{Bug, planted};
use crate::policy::Path;
use crate::time::{LogMs, UnixMs};
use crate::verdict::route::SITE_FOLLOWS_MS;

/// After a rollback, TCP has resumed and the counters show steady traffic again within this time.
const STEADY_AGAIN_MS: u64 = 10_000;

impl Assignment {
    /// Whether it has been rolled back so lately that its traffic may not show yet.
    pub fn recovers(&self, now: LogMs) -> bool {
        let needs_counters = self.trial.as_ref().is_some_and(|it| it.counted.is_some() && !it.is_watched());
        let needed_ms = if needs_counters { STEADY_AGAIN_MS } else { SITE_FOLLOWS_MS };
        self.cause == Some(Cause::TakenBack) && now.since_ms(self.since) < needed_ms
    }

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
        let failed = self.distrusted.get(&path.id).or_else(|| self.failed_try_of_address(&path.id));
        failed.is_some_and(|failed| !failed.asked_again) || self.not_forwarded.contains(&path.id)
    }

    /// Whether traffic has stopped on this path. For an address, asking again does not change that.
    pub fn has_failed_try(&self, path: &Path) -> bool {
        self.is_distrusted(path) || self.failed_try_of_address(&path.id).is_some()
    }

    /// What is remembered against a path of an address. The rules before version 8 have kept that in its assignment.
    pub fn failed_try_of_address(&self, id: &PathId) -> Option<&FailedTry> {
        let tries = &self.assignments.get(&self.policy.address_of(id)?.id)?.tries;
        let failed = self.distrusted.get(id).or_else(|| tries.failed_on(&self.policy.path(id)?.target));
        failed.filter(|_| !planted(Bug::FailedTryForgotten))
    }

    /// Whether traffic has stopped on one of these paths and no trial there has ended well since, or a route waits for its next trial. A
    /// drained gateway then sends no packets or answers away by itself, also if a person has asked again. They might take a bad path before
    /// its trial has begun.
    pub fn distrusts_any(&self, paths: &[PathId]) -> bool {
        let waits_for_trial = |it: &Assignment| it.recovers(self.log_now()) && paths.contains(&it.path);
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

    /// The end of the wait after a rollback from this path, if that is later than `now`. That of an address never ends by itself.
    pub fn avoided_until(&self, path: &PathId, now: LogMs) -> Option<LogMs> {
        let failed = self.distrusted.get(path).filter(|failed| !failed.asked_again)?;
        let until = failed.after_wait(self.policy.timing.failback_max_ms);
        (now < until && self.policy.address_of(path).is_none()).then_some(until)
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
        let Some(assignment) = self.assignments.get(route).filter(|_| self.has_trials()) else {
            return;
        };
        let to = assignment.path.clone();
        let reversed =
            assignment.open_trial().filter(|trial| cause.is_failure() && trial.from == to).cloned();

        if cause == Cause::Failover
            && check::lost_probes(self, evidence, route, from) == Some(LostProbes::OnlyReplies)
        {
            self.distrust(from);
        }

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

    /// A path that has gone `Down` is not distrusted: its probes show when it is back. Those of a standby don't. With many routes, one
    /// rollback can outlast a wait or a person's command. It still counts once.
    fn roll_back(&mut self, route: &RouteId, trial: Trial, cause: Cause) -> Trial {
        let has_not_opened = cause != Cause::TakenBack && self.policy.address_of(&trial.to).is_some();
        let has_not_carried = cause == Cause::TakenBack;
        let is_news = self.distrusted.get(&trial.to).is_none_or(|failed| failed.at < trial.began_at);

        if is_news && (has_not_opened || has_not_carried && !trial.is_rescue()) {
            self.distrust(&trial.to);
        }
        if trial.is_rescue() && trial.is_watched() && (has_not_opened || has_not_carried) {
            self.note_vain_rescue(route, &trial);
        }
        Trial { result: Some(TrialResult::RolledBack), ..trial }
    }

    /// Routes that fail together count once.
    fn distrust(&mut self, id: &PathId) {
        self.proved.remove(id);
        let now = self.log_now();
        let is_counted = self.avoided_until(id, now).is_some();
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
        at: EntryId,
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
        assignment.vain_rescue.take_if(|_| is_verified && trial.is_rescue());
        let stays_away = trial.is_rescue() || trial.cause == Cause::Drain && self.policy.manual_failback;
        if stays_away && self.overrides.switchovers.get(route) == Some(&trial.from) {
            self.overrides.switchovers.remove(route);
        }

        let path = assignment.path.clone();
        if is_verified {
            self.note_proof(wall_ms, path.clone(), true);
        }
        self.remember(at, wall_ms, Event::MoveKept { route: route.clone(), path, is_verified });
        Ok(Applied::Accepted)
    }

    /// A move has shown that the path works. Unless it is verified, only the path's own probes have.
    pub(super) fn note_proof(&mut self, wall_ms: UnixMs, path: PathId, is_verified: bool) {
        if is_verified {
            self.verified.insert(path.clone());
        } else {
            self.verified.remove(&path);
        }
        self.proved.insert(path, wall_ms);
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
