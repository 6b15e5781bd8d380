//! A move off a path that is `Up`, and what has become of it. Since rules version 8.

use crate::command::{Cause, TrialResult};
use crate::ids::{LogIndex, PathId, RouteId};
use crate::line::Passage;
use crate::policy::Policy;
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
    /// What the counters showed before the move, if the old tunnel had traffic.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub counted: Option<Counted>,
    /// When EC2 acknowledged the move.
    pub arrived: Option<LogMs>,
    /// `None` while it is open.
    pub result: Option<TrialResult>,
}

/// The packets of both tunnels.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counted {
    pub from: Passage,
    /// `None` if its node had not counted yet.
    pub to: Option<Passage>,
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

    /// Whether a probe or the counters can end it. Otherwise it goes back only with another route that has made the same move.
    pub fn has_evidence(&self) -> bool {
        self.is_watched() || self.counted.is_some()
    }

    /// Whether both have the same cause, and lead from one interface to the same other one. Their routes may lead to different sites.
    pub fn is_same_move(&self, other: &Self, policy: &Policy) -> bool {
        let targets =
            |trial: &Self| [&trial.from, &trial.to].map(|id| policy.path(id).map(|path| &path.target));
        self.cause == other.cause && targets(self) == targets(other)
    }
}
