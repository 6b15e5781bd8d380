//! A move off a path that is `Up`, and what has become of it.

use crate::command::{Cause, TrialResult};
use crate::ids::{LogIndex, PathId, RouteId};
use crate::policy::Policy;
use crate::retired;
use crate::time::LogMs;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trial {
    /// The entry of the move.
    pub began: LogIndex,
    pub began_at: LogMs,
    pub cause: Cause,
    pub from: PathId,
    pub to: PathId,
    /// The routes whose own probes decide it: those that were answered before the move or, for a rescue, those that were not. An address
    /// has those of its routes.
    pub watched: BTreeSet<RouteId>,
    /// It was rolled back, and forwarded probes or connection attempts were lost on the new path.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_lost_packets: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub counted: Option<retired::Counted>,
    /// When EC2 acknowledged the move.
    pub arrived: Option<LogMs>,
    /// `None` while it is open.
    pub result: Option<TrialResult>,
}

impl Trial {
    pub const fn is_open(&self) -> bool {
        self.result.is_none()
    }

    /// Whether the traffic had stopped before the move.
    pub fn is_rescue(&self) -> bool {
        self.cause == Cause::Rescue
    }

    /// Whether a probe decides it.
    pub fn is_watched(&self) -> bool {
        !self.watched.is_empty()
    }

    /// Whether the log has evidence of its own. Only then does its rollback take other routes along.
    pub fn has_evidence(&self) -> bool {
        self.is_watched() || self.has_lost_packets
    }

    /// Whether both have the same cause, and lead from one interface to the same other one. Their routes may lead to different sites.
    pub fn is_same_move(&self, other: &Self, policy: &Policy) -> bool {
        let targets =
            |trial: &Self| [&trial.from, &trial.to].map(|id| policy.path(id).map(|path| &path.target));
        self.cause == other.cause && targets(self) == targets(other)
    }
}
