//! The committed path of a route, with the calls and tries that are remembered of it.

use super::{HoldDown, Trial};
use crate::command::{Cause, Outcome};
use crate::forwarded::Loss;
use crate::ids::{Epoch, IntentId, LogIndex, NodeId, PathId, RouteKey};
use crate::policy::Target;
use crate::time::{LogMs, UnixMs};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};

/// How long the cluster's own intents on a route are remembered, so that a late call is recognised: ten minutes.
pub const OWN_INTENTS_REMEMBERED_MS: u64 = 600_000;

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
    /// The recent failovers.
    pub flaps: u32,
    /// When the last failover was counted or forgotten.
    pub flapped: LogMs,
    /// The log times of the drift repairs within their window, newest last.
    pub repairs: VecDeque<LogMs>,
    /// The cluster's own intents of the last ten minutes, newest last.
    pub own: VecDeque<OwnIntent>,
    /// For an address: its moves since its tunnel was last open.
    #[serde(default, skip_serializing_if = "Tries::is_empty")]
    pub tries: Tries,
    /// The trial of its last move, or the one that this move has reversed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trial: Option<Trial>,
    /// What its forwarded probes lost on each other path when it last left that.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub losses: BTreeMap<PathId, Loss>,
}

impl Assignment {
    /// Whether it has failed over from a path on which some of its probes still passed.
    pub fn has_left_a_loss(&self) -> bool {
        self.cause == Some(Cause::Failover) && self.losses.values().any(|loss| *loss < Loss::Everything)
    }

    /// When its newest call was accepted, or when it was adopted.
    pub fn called(&self) -> LogMs {
        self.own.back().map_or(self.since, |own| own.at.max(self.since))
    }

    /// Whether the leader of this epoch waits for the first call of a move. One that repeats a failed call is as likely to fail.
    pub fn is_under_way(&self, epoch: Epoch) -> bool {
        let mut newest_first = self.own.iter().rev();
        let is_open = newest_first.next().is_some_and(|own| own.outcome.is_none() && own.id.epoch == epoch);
        let repeats = newest_first
            .next()
            .is_some_and(|own| own.after == self.target && own.outcome != Some(Outcome::Done));
        is_open && !repeats
    }

    /// Whether its newest call has succeeded, if it had one.
    pub fn is_acknowledged(&self) -> bool {
        self.own.back().is_none_or(|own| own.outcome == Some(Outcome::Done))
    }

    /// Whether its newest call is over, and has not failed. One that has ended without an answer is repeated only if it had no effect.
    pub(crate) fn may_have_arrived(&self, epoch: Epoch) -> bool {
        self.own.back().is_none_or(|own| match own.outcome {
            None => own.id.epoch < epoch,
            Some(Outcome::Done | Outcome::NoAnswer { .. }) => true,
            Some(_) => false,
        })
    }

    /// Where a leader has last seen the route, if no call has succeeded since.
    pub(crate) fn seen_before_vain_calls(&self) -> Option<&Target> {
        let mut in_vain = self.own.iter().rev().take_while(|own| own.outcome != Some(Outcome::Done));
        in_vain.find_map(|own| own.before.as_ref())
    }

    pub(super) fn call_ended(&mut self, id: IntentId, outcome: Option<&Outcome>, now: LogMs) {
        let Some(own) = self.own.iter_mut().find(|own| own.id == id) else { return };
        own.outcome = outcome.cloned();

        let has_arrived = own.outcome == Some(Outcome::Done) && own.after == self.target;
        if let Some(trial) = self.trial.as_mut().filter(|trial| trial.is_open() && has_arrived) {
            trial.arrived.get_or_insert(now);
        }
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
    /// The node that made the call.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<NodeId>,
}

impl OwnIntent {
    /// Whether its call may take effect, or may have done so, without an acknowledgement.
    pub const fn may_stray(&self) -> bool {
        matches!(self.outcome, None | Some(Outcome::NoAnswer { .. }))
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tries {
    /// The time of the first move since the address was last seen to carry traffic. `None` if it has done so since its last move.
    pub unproved_since: Option<LogMs>,
    /// The last move was a try, and it has not succeeded yet. The next move is its move back.
    pub on_trial: bool,
    /// A planned move that was no trial, and had to be rolled back. Only [`crate::stored`] uses this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed: Option<HoldDown>,
}

impl Tries {
    fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// The assignment of a route that the policy has dropped. It is kept while a call on the route is unsettled.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retired {
    pub key: RouteKey,
    pub assignment: Assignment,
}
