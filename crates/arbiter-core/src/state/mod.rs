//! The replicated state, which every node computes from the committed log with the same result.
//!
//! The guards of the safety protocol are here, in `apply`. So all nodes refuse an intent that breaks a rule, whatever the leader
//! assumes.

mod apply;
mod following;
mod history;
mod incidents;
mod intents;
mod members;
mod operations;
mod overlooked;
mod policy_change;
mod recovery;
mod remediation;
mod restart;
mod shared;
#[cfg(test)]
mod tests;
mod tries;

pub use crate::feature::RULES_VERSION;
pub use history::{Entry, Event, HISTORY_LIMIT, complete_since};
pub use incidents::{OPEN_INCIDENTS_MAX, OpenIncident};
pub use intents::BATCH_LIMIT;
pub use members::{Member, Membership};
pub use policy_change::{Retired, refuse_errors};
pub use recovery::{RECOVERY_GAP, Recovery};
pub use remediation::{InstanceRecord, MissedStop, START_SERIES_MS, Slot, StopEnd, stop_guards};
pub use restart::{RESTART_WAITS_MS, Restart};
pub use tries::{FailedTry, Tries};

use crate::command::{Cause, EntryId, Intent, Mode, Outcome, Refusal};
use crate::feature::Feature;
use crate::follow::Preference;
use crate::ids::{
    ClusterId, Epoch, GatewayId, InstanceId, IntentId, LogIndex, NodeId, PathId, PolicyVersion, ResourceId,
    RouteId, RouteKey, Term,
};
use crate::planted::{Bug, planted};
use crate::policy::{Policy, Route, Target, Timing};
use crate::time::{LogMs, UnixMs};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

/// How long the cluster's own intents on a route are remembered, so that a late call is recognised: ten minutes.
pub const OWN_INTENTS_REMEMBERED_MS: u64 = 600_000;

/// The state that results from the committed log.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterState {
    /// `None` until the cluster is formed.
    pub cluster_id: Option<ClusterId>,
    /// The ids that the cluster had before it was recovered after the loss of a majority, oldest first.
    #[serde(default)]
    pub predecessors: Vec<ClusterId>,
    /// The version of the rules that `apply` follows.
    pub rules_version: u32,
    pub applied: EntryId,
    #[serde(with = "shared::one")]
    pub policy: Arc<Policy>,
    /// Zero before the cluster is formed.
    pub policy_version: PolicyVersion,
    /// The recorded disk of each node, and the ids of removed nodes.
    pub members: BTreeMap<NodeId, Member>,
    /// The current leader and its epoch.
    #[serde(rename = "office")]
    pub tenure: Tenure,
    /// Log time when the cluster was formed or recovered.
    pub formed_at: LogMs,
    /// The same, if it was recovered. The lost nodes may have made calls and stops that this log does not contain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovered_at: Option<LogMs>,
    pub overrides: Overrides,
    /// The committed path of each route.
    pub assignments: BTreeMap<RouteId, Assignment>,
    /// Assignments of routes that the policy has dropped while a call on them is unsettled.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub retired: Vec<Retired>,
    /// For each route that follows, the recorded assignment of the followed cluster.
    #[serde(default)]
    pub preferences: BTreeMap<RouteId, Preference>,
    /// Intents without `Outcome` or `Settle`.
    pub unsettled: BTreeMap<IntentId, Unsettled>,
    /// The remediation in progress.
    pub slot: Option<Slot>,
    /// The stops and starts of each instance.
    pub instances: BTreeMap<InstanceId, InstanceRecord>,
    /// The ids of operators' requests that were applied, newest last. A request that is sent twice is applied once.
    pub requests: VecDeque<String>,
    /// The recorded problems that are not over, by key.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub incidents: BTreeMap<String, OpenIncident>,
    /// For each receiver of notifications, the newest record of problems of which it was told.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub told: BTreeMap<String, LogIndex>,
    /// For each receiver, the keys of the problems that it has yet to hear of, although they are no newer than that record.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub owed: BTreeMap<String, BTreeSet<String>>,
    /// The events, newest last.
    #[serde(with = "shared::list")]
    pub history: VecDeque<Arc<Entry>>,
}

/// The time in which one node leads under one epoch.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tenure {
    /// The index of its `BeginEpoch` entry. Zero before the first epoch.
    pub epoch: Epoch,
    pub term: Term,
    /// The leader.
    pub node: NodeId,
    /// Log time when it began.
    pub began: LogMs,
    /// BOOTTIME that has passed in it, according to its newest entry.
    pub elapsed_ms: u64,
    /// The highest number that an intent of this epoch has used.
    pub last_intent: u64,
}

/// What operators have set with commands.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Overrides {
    pub mode: Mode,
    pub pause: Option<Pause>,
    /// The drained gateways, with the reasons.
    pub drains: BTreeMap<GatewayId, String>,
    /// When the drains began, and when they end. Not known for drains from before rules version 2.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub drain_times: BTreeMap<GatewayId, DrainTime>,
    /// Paths that are preferred to all others.
    pub pins: BTreeMap<RouteId, PathId>,
    /// Paths to which an operator has switched a route. Each holds until the path is `Down`.
    pub switchovers: BTreeMap<RouteId, PathId>,
    /// The reasons that operators gave for pins.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub pin_reasons: BTreeMap<RouteId, String>,
    /// The same for switchovers. The reason of one that has ended by itself stays until an operator's next command.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub switchover_reasons: BTreeMap<RouteId, String>,
    /// The requested restart that has not begun yet. There is only one at a time, because there is one slot.
    #[serde(default)]
    pub restart: Option<Restart>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrainTime {
    pub since: LogMs,
    /// When it ends automatically.
    pub until: Option<LogMs>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pause {
    pub reason: String,
    pub by: String,
    /// When it began, for people.
    pub wall_ms: UnixMs,
    pub since: LogMs,
    /// When it ends automatically.
    pub until: Option<LogMs>,
}

/// The committed path of a route, and the past of the route that the rules need.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Assignment {
    pub path: PathId,
    /// What the route must point at.
    pub target: Target,
    pub since: LogMs,
    /// The same by the wall clock, for people.
    pub wall_ms: UnixMs,
    /// The rule that chose the path; `None` if the assignment was adopted.
    pub cause: Option<Cause>,
    /// The newest entry that set or confirmed it. Of two assignments of a route, the one with the higher index is
    /// newer.
    #[serde(default)]
    pub index: LogIndex,
    /// The epoch of that entry.
    #[serde(default)]
    pub epoch: Epoch,
    /// The log times of the moves within the freeze window, newest last.
    pub moves: VecDeque<LogMs>,
    /// The failovers that are remembered.
    pub flaps: u32,
    /// When the last failover was counted or forgotten.
    pub flapped: LogMs,
    /// The log times of the drift repairs within their window, newest last.
    pub repairs: VecDeque<LogMs>,
    /// The cluster's own intents of the last ten minutes, newest last.
    pub own: VecDeque<OwnIntent>,
    /// For an address: its moves that did not help.
    #[serde(default, skip_serializing_if = "Tries::is_empty")]
    pub tries: Tries,
}

impl Assignment {
    /// When its newest call was accepted, or when it was adopted.
    pub fn called(&self) -> LogMs {
        self.own.back().map_or(self.since, |own| own.at.max(self.since))
    }

    /// The calls for this target that have failed since the last one that succeeded, newest first. A rate limit is no failure.
    pub fn failed_calls(&self) -> impl Iterator<Item = &OwnIntent> {
        self.failed_calls_while(|own| own.after == self.target)
    }

    /// The same for the newest calls that all meet a condition.
    pub(crate) fn failed_calls_while(
        &self,
        counts: impl Fn(&OwnIntent) -> bool,
    ) -> impl Iterator<Item = &OwnIntent> {
        let in_a_row = move |own: &&OwnIntent| counts(own) && own.outcome != Some(Outcome::Done);
        let has_failed = |own: &&OwnIntent| own.outcome.as_ref().is_some_and(|it| !it.is_rate_limited());
        self.own.iter().rev().take_while(in_a_row).filter(has_failed)
    }
}

/// One of the cluster's own intents on a route. It is remembered to distinguish a late call of the cluster from a
/// change by somebody else.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnIntent {
    pub id: IntentId,
    /// The target that was observed.
    pub before: Option<Target>,
    /// The new target.
    pub after: Target,
    /// When it was accepted.
    pub at: LogMs,
    /// `None` while it is unsettled, or if a newer epoch settled it.
    pub outcome: Option<Outcome>,
    /// The node that made the call. Set since rules version 7.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<NodeId>,
}

impl OwnIntent {
    /// Whether its call may take effect, or may have done so, without an acknowledgement.
    pub const fn may_stray(&self) -> bool {
        matches!(self.outcome, None | Some(Outcome::NoAnswer { .. }))
    }
}

/// An intent whose call may still take effect.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unsettled {
    pub intent: Intent,
    /// The log entry that contained it.
    pub entry: EntryId,
    /// When it was accepted.
    pub at: LogMs,
    /// The settling time W of the policy under which it was proposed. A later policy with a shorter W does not shorten
    /// this wait.
    pub wait_ms: u64,
}

impl ClusterState {
    /// Log time. It advances only through entries.
    pub const fn log_now(&self) -> LogMs {
        LogMs(self.tenure.began.0.saturating_add(self.tenure.elapsed_ms))
    }

    /// Log time as the current leader knows it before it writes its next entry.
    pub fn log_at(&self, elapsed_ms: u64) -> LogMs {
        self.tenure.began.plus_ms(self.tenure.elapsed_ms.max(elapsed_ms))
    }

    /// Whether calls, assignments and slots belong to a table, destination or instance, and not to a name.
    pub(crate) fn by_identity(&self) -> bool {
        self.has(Feature::ResourceIdentity) && !planted(Bug::KnownByName)
    }

    /// Whether the log has this feature yet.
    pub const fn has(&self, feature: Feature) -> bool {
        feature.is_in(self.rules_version)
    }

    /// The key for an intent on this route, which identifies the route whatever name a later policy gives it.
    pub fn key_for(&self, route: &Route) -> Option<RouteKey> {
        (self.has(Feature::ResourceIdentity)).then(|| route.key())
    }

    /// The resource that a call on this route changes.
    pub fn resource_of(&self, route: &Route) -> ResourceId {
        if self.by_identity() {
            ResourceId::Route(route.key())
        } else {
            ResourceId::NamedRoute(route.id.clone())
        }
    }

    /// The unsettled intents on a resource.
    pub fn unsettled_on<'a>(
        &'a self,
        resource: &'a ResourceId,
    ) -> impl Iterator<Item = (&'a IntentId, &'a Unsettled)> {
        self.unsettled.iter().filter(move |(_, doubt)| doubt.intent.action.resource().may_be(resource))
    }

    /// Whether a gateway is the last resort of a route, because the slot of its instance is open or a stop of it is unsettled.
    /// What was done to an old instance does not affect a new one under the same name.
    pub fn is_blocked(&self, gateway: &GatewayId) -> bool {
        let instance = self.policy.gateway(gateway).map(|gateway| &gateway.instance);
        let slot = self.slot.as_ref().is_some_and(|slot| Some(&slot.instance) == instance);
        slot && !planted(Bug::BlockedGatewayChosen) || self.is_about_to_stop(gateway)
    }

    /// Whether a stop of the gateway's instance is unsettled. Then it gets no route at all.
    pub fn is_about_to_stop(&self, gateway: &GatewayId) -> bool {
        let instance = self.policy.gateway(gateway).map(|gateway| &gateway.instance);
        let stops = |doubt: &Unsettled| matches!(&doubt.intent.action, crate::command::Action::Stop { instance: it, .. } if Some(it) == instance);
        self.unsettled.values().any(stops) && !planted(Bug::BlockedGatewayChosen)
    }

    /// Whether routes are kept off a gateway, because an operator has drained it or requested its restart.
    pub fn is_drained(&self, gateway: &GatewayId) -> bool {
        self.overrides.drains.contains_key(gateway) || self.restart_of(gateway).is_some()
    }

    /// The end of the freeze, if the route has moved too often.
    pub fn frozen_until(&self, route: &RouteId, now: LogMs) -> Option<LogMs> {
        let timing = &self.policy.timing;
        let moves = &self.assignments.get(route)?.moves;
        let count = usize::try_from(timing.freeze_moves.max(1)).unwrap_or(usize::MAX);
        let oldest = moves.len().checked_sub(count).and_then(|index| moves.get(index))?;
        let last = moves.back()?;
        let until = last.plus_ms(timing.freeze_for_ms);
        (last.since_ms(*oldest) <= timing.freeze_window_ms && now < until).then_some(until)
    }

    /// The end of the freeze, if it applies to a move by this rule. Moves that operators ask for are never frozen.
    pub fn frozen_for(&self, cause: Cause, route: &RouteId, now: LogMs) -> Option<LogMs> {
        self.frozen_until(route, now).filter(|_| !self.has(Feature::ExactBudgets) || cause.can_be_frozen())
    }

    /// The failovers of a route that are still remembered at `now`.
    pub fn flaps(&self, route: &RouteId, now: LogMs) -> u32 {
        self.assignments.get(route).map_or(0, |assignment| {
            let decay_ms = self.policy.timing.flap_decay_ms.max(1);
            let forgotten = now.since_ms(assignment.flapped) / decay_ms;
            assignment.flaps.saturating_sub(u32::try_from(forgotten).unwrap_or(u32::MAX))
        })
    }

    /// The repairs of a route that still count at `now`.
    pub fn repairs(&self, route: &RouteId, now: LogMs) -> u32 {
        let window_ms = self.policy.timing.drift_window_ms;
        self.assignments.get(route).map_or(0, |assignment| {
            let recent = assignment.repairs.iter().filter(|at| now.since_ms(**at) < window_ms).count();
            u32::try_from(recent).unwrap_or(u32::MAX)
        })
    }

    /// Why no change may be made at all, if there is a reason. A `Start` that is owed only needs
    /// [`ClusterState::too_young`].
    pub fn halted(&self, now: LogMs) -> Option<Refusal> {
        if self.overrides.mode == Mode::Observe && !planted(Bug::ObservingIgnored) {
            return Some(Refusal::Observing);
        }
        if let Some(pause) = self.overrides.pause.as_ref().filter(|_| !planted(Bug::PauseIgnored)) {
            return Some(Refusal::Paused(pause.reason.clone()));
        }
        self.too_young(now)
    }

    /// Whether operators expect that nothing changes. Then nothing begins that a gateway would do by itself.
    pub fn is_halted_by_operator(&self) -> bool {
        self.overrides.mode == Mode::Observe || self.overrides.pause.is_some()
    }

    /// Whether the cluster makes no call that changes anything: it observes, and has no gateway left to start.
    pub fn only_reads(&self) -> bool {
        self.overrides.mode == Mode::Observe && self.slot.is_none()
    }

    /// Why nothing may be done yet, if the cluster has just been formed or recovered. The previous cluster or script
    /// may still have calls under way that this log does not contain.
    pub fn too_young(&self, now: LogMs) -> Option<Refusal> {
        let waited_ms = now.since_ms(self.formed_at);
        let wait_ms = self.first_wait_ms();
        (waited_ms < wait_ms).then(|| {
            let kind = if self.recovered_at.is_some() { "recovered" } else { "new" };
            Refusal::Other(format!(
                "a {kind} cluster waits {wait_ms} ms before its first mutation; {waited_ms} ms have passed"
            ))
        })
    }

    /// How long a new cluster waits before its first change: W. A recovered one waits for the longest possible W,
    /// because the lost nodes may have committed and used a policy with a longer W than this log knows.
    pub fn first_wait_ms(&self) -> u64 {
        if self.recovered_at.is_some() && !planted(Bug::RecoveryKnowsAll) {
            return Timing::longest_takeover_wait_ms();
        }
        self.policy.timing.takeover_wait_ms()
    }

    /// Whether a pause is quiet: no call from before it can still take effect.
    pub fn is_quiet(&self) -> bool {
        let unknown_calls = self.recovered_at.is_some() && self.too_young(self.log_now()).is_some();
        self.unsettled.is_empty() && (!unknown_calls || planted(Bug::RecoveryKnowsAll))
    }

    /// A gateway that will still be started, even during a pause.
    pub fn start_to_come(&self) -> Option<&GatewayId> {
        self.slot.as_ref().map(|slot| &slot.gateway)
    }

    fn remember(&mut self, at: EntryId, wall_ms: UnixMs, event: Event) {
        let entry = Entry { index: at.index, epoch: self.tenure.epoch, at: self.log_now(), wall_ms, event };
        history::push(&mut self.history, entry, self.rules_version);
    }

    const fn epoch_of(index: LogIndex) -> Epoch {
        Epoch(index.0)
    }
}
