//! What the leader records about instances, their announced ends, drills and trials.

use crate::ids::{InstanceId, LogIndex, PathId};
use serde::{Deserialize, Serialize};
use std::fmt;

/// What the leader has found out about the instance of a node's recorded disk.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HostFact {
    /// EC2 showed this instance on the node's interface, and then the disk answered at the node's address.
    RunsOn { instance: InstanceId, interface: String },
    /// EC2 shows a terminated instance only for about an hour, so the log remembers it.
    Terminated(InstanceId),
}

/// How AWS has announced the end of an instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Notice {
    Spot,
    /// Only this end can wait: a lifecycle hook delays it.
    AutoScaling,
    ScheduledEvent,
}

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Spot => "EC2 takes its Spot Instance back",
            Self::AutoScaling => "its Auto Scaling group ends its instance",
            Self::ScheduledEvent => "an event that AWS has scheduled is due",
        })
    }
}

/// How a trial has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TrialResult {
    /// A probe or connection attempts have shown its traffic after the move.
    Verified,
    /// Nothing could tell. The route stays.
    Unverified,
    RolledBack,
}

/// The figures of one move of a drill. Each is `None` if it could not be measured.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrillMove {
    pub to: PathId,
    /// From the call to its answer. Of several calls, the slowest one.
    pub answer_ms: Option<u64>,
    /// From the decision to the first read that showed the new target.
    pub shown_ms: Option<u64>,
    /// From the decision until the traffic flowed on the new path.
    pub flows_ms: Option<u64>,
    /// What the route's own probe has lost meanwhile.
    pub lost_probes: Option<u64>,
    /// The result of its trial, if the move was kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub is_verified: Option<bool>,
}

/// The end of one step of a drill.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrillStep {
    /// The entry with which the step began. So a repeated record can't end the next step.
    pub began: LogIndex,
    /// `None` if the route has not moved.
    pub made: Option<DrillMove>,
    pub failure: Option<String>,
}
