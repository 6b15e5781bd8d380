//! The record of stops and starts: the slot, and the past of each instance.
//!
//! A stop can take effect late, without an answer, or never, and the next leader knows only what is in the log. So the record has a field for
//! each way in which the newest stop and those before it can have ended. With fewer of them, a gateway that the cluster has stopped could
//! stay off, or a healthy one could be stopped again.

use crate::ids::{GatewayId, InstanceId, IntentId};
use crate::planted::{Bug, planted};
use crate::time::LogMs;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// Starts of one instance that follow each other within this time are one series. Attempts that fail are a minute apart, and EC2
/// needs a few minutes at most to let an instance fall back to `stopped`. After a longer gap, the instance has run in between.
pub const START_SERIES_MS: u64 = 600_000;

/// The one remediation that may be in progress in the whole cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestartLock {
    pub gateway: GatewayId,
    /// The gateway's instance when the slot opened.
    pub instance: InstanceId,
    pub opened: LogMs,
    /// The newest `Stop`, and when it was accepted.
    pub stop: (IntentId, LogMs),
    /// How the newest `Stop` ended that may have happened, or else the newest of all. `None` while the newest is
    /// unsettled.
    pub stop_end: Option<(StopEnd, LogMs)>,
    /// How an earlier `Stop` ended that happened, or may have, without a start since. It counts if the newest one did
    /// not happen.
    #[serde(default)]
    pub earlier: Option<(StopEnd, LogMs)>,
    /// When the last `Stop` without an answer ended. It may still take effect, whatever happened to a newer one.
    #[serde(default)]
    pub unanswered: Option<LogMs>,
    /// The stops of this slot, without forced repetitions.
    pub attempts: u32,
    /// The newest `Start` that was accepted after every `Stop` was settled.
    pub start: Option<IntentId>,
    /// When EC2 acknowledged it.
    pub start_acked: Option<LogMs>,
    /// The cluster's last stop of this instance before this slot.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<LogMs>,
}

/// How a stop ended, as far as the cluster knows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StopEnd {
    Acknowledged,
    /// EC2 refused it, or it was never sent.
    DidNotHappen,
    /// Not known: it may have happened, or may still happen.
    Unanswered,
}

/// The stops and starts of one instance.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstanceRecord {
    /// The log times of the stops, without forced repetitions, newest last.
    pub stops: VecDeque<LogMs>,
    /// The log time of the cluster's last stop, forced or not.
    pub last_stop: Option<LogMs>,
    /// When its last slot closed.
    pub closed: Option<LogMs>,
    /// When EC2 last acknowledged a start.
    pub started: Option<LogMs>,
    /// When a start was last accepted.
    #[serde(default)]
    pub last_start: Option<LogMs>,
    /// Starts in a row after which the instance was not seen to run. An acknowledged start may still fail.
    #[serde(default)]
    pub start_tries: u32,
    /// Why EC2 refused the last start that it answered, if it did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start_refused: Option<String>,
    /// When it became a gateway's instance, if the cluster was already formed then. What was observed before concerns
    /// another instance.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub installed: Option<LogMs>,
    /// When its node last gave back the permission to go. It may have been `Down` until then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub returned: Option<LogMs>,
    /// When the cluster last took back a route that somebody else had pointed at it while its node was silent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub contested: Option<LogMs>,
    /// The last stop that did not happen, until one does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub missed: Option<MissedStop>,
}

impl InstanceRecord {
    /// How much of the time for which its gateway has been `Down` can count against it, at most.
    pub fn answerable_ms(&self, now: LogMs) -> u64 {
        let installed = self.installed.filter(|_| !planted(Bug::PredecessorBlamed));
        installed.max(self.returned).map_or(u64::MAX, |at| now.since_ms(at))
    }

    /// The instance has run since its last start, so the next start is the first of a new series.
    pub(super) fn end_series(&mut self) {
        (self.start_tries, self.start_refused) = (0, None);
    }
}

/// A stop that was accepted and did not happen.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MissedStop {
    /// When this was known.
    pub at: LogMs,
    /// How many in a row.
    pub count: u32,
    /// The provider's error code; `None` if the stop was never sent.
    pub code: Option<String>,
}

impl MissedStop {
    /// How long to wait before the next stop. A refusal usually lasts until a person changes something, so the wait is
    /// the cooldown. A stop that was not sent is repeated soon, and later less often.
    pub fn wait_ms(&self, cooldown_ms: u64) -> u64 {
        if self.code.is_some() { cooldown_ms } else { retry_wait_ms(self.count, cooldown_ms) }
    }
}

/// The exponential backoff of stops and starts.
pub fn retry_wait_ms(doublings: u32, longest_ms: u64) -> u64 {
    const FIRST_MS: u64 = 5_000;
    (FIRST_MS << doublings.min(8)).min(longest_ms)
}

/// The instance that holds a node's recorded disk.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Host {
    pub instance: InstanceId,
    /// The interface by which it was found.
    pub interface: String,
    /// The newest instances of this node that EC2 has shown as terminated. An answer in which one of them runs is an old one.
    pub terminated: Vec<InstanceId>,
}

impl Host {
    pub fn is_terminated(&self) -> bool {
        self.terminated.contains(&self.instance)
    }
}
