//! What drills have shown of the way in which a site's routers choose a tunnel, and the signal for those that only ping.
//!
//! Such a router leaves a tunnel when its pings go unanswered. So a gateway can *withhold* its replies, as it withdraws a BFD session.

use crate::ids::PathId;
use crate::time::MonoMs;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The kernel answers pings again this long after the node has last renewed the signal.
pub const LASTS_MS: u64 = 3_000;

/// What a drill has done to the path that the replies took.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Signal {
    /// A route has left it, and BFD or BGP has told the router.
    Move,
    /// A route has left it, and nothing has told the router. That says nothing of what it will do once it has BFD or BGP.
    UntoldMove,
    WithheldPings,
}

/// What the site has done then.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reaction {
    Follows {
        after_ms: u64,
    },
    Stays,
    /// Other routes kept the path in use, so its router was told nothing.
    StaysWithOthers,
    /// The router has made new keys, or the tunnel has gone down.
    Renegotiates,
}

/// The newest reaction of one path's router to each signal.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reactions {
    pub to_move: Option<Reaction>,
    pub to_withheld_pings: Option<Reaction>,
}

impl Reactions {
    /// For how long a planned move waits for replies that it can't see. The drill has met the router at any point between two of its pings.
    pub const fn leaves_within_ms(&self) -> Option<u64> {
        match self.to_withheld_pings {
            Some(Reaction::Follows { after_ms }) => Some(after_ms.saturating_mul(2).saturating_add(LASTS_MS)),
            _ => None,
        }
    }
}

/// How far the site has come in leaving a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Leaving {
    Awaited,
    /// It has had the time that it needed in the drill.
    Overdue,
    /// A host's replies have begun to take another path.
    Seen,
}

/// What a gateway reports of its signal.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WithheldPings {
    /// Since when it has withheld the replies on each path.
    pub since: BTreeMap<PathId, MonoMs>,
    /// The tunnel of a drill has got new keys meanwhile.
    pub has_new_keys: bool,
    /// Why it can't withhold them.
    pub problem: Option<String>,
}

impl WithheldPings {
    /// `now` is a reading of the sender's clock.
    pub fn facts_at(&self, now: MonoMs) -> PingFacts {
        PingFacts {
            withheld_ms: self
                .since
                .iter()
                .map(|(path, since)| (path.clone(), now.since_ms(*since)))
                .collect(),
            problem: self.problem.clone(),
        }
    }
}

/// [`WithheldPings`], as evidence.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PingFacts {
    pub withheld_ms: BTreeMap<PathId, u64>,
    pub problem: Option<String>,
}
