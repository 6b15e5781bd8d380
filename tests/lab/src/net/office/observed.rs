//! The result of one lab.

use serde::{Deserialize, Serialize};

/// What a case has shown.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", rename_all_fields = "snake_case")]
pub enum Observed {
    Moves {
        endings: Vec<Ending>,
        connections: Tally,
    },
    Drains {
        drains: Vec<BadDrain>,
    },
    /// A second event keeps the probes from showing the fault.
    HiddenFault(BadDrain),
    Outage(Outage),
    SiteOutage {
        moves: usize,
        /// From the site's return to the beginning of the last connection that failed.
        failed_after_ms: u64,
    },
    LocalPreference {
        ending: Ending,
        /// Those that were opened after the command had ended.
        connections: Tally,
    },
    BadReturn {
        /// How often `may-go --done --wait` ran before the repair, and how often it called the cluster whole.
        asked: usize,
        called_whole: usize,
        is_whole_after_repair: bool,
    },
    Nat {
        moves: usize,
        connections: Tally,
    },
    Throughput {
        unwatched_mbit: f64,
        /// The mean loss of throughput in pairs of rounds, and its standard error.
        cost_percent: f64,
        error_percent: f64,
    },
}

/// How a planned move has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Ending {
    Verified,
    Unverified,
    RolledBack,
    /// The route has not moved.
    Refused,
    /// `--wait` has run out of time, or its exit code contradicts the trial.
    Unclear,
}

/// A drain onto a faulty path.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct BadDrain {
    pub ending: Ending,
    /// By the manual, a probe had shown the fault when the command came.
    pub was_detectable: bool,
    /// From the command to the beginning of the last connection of the drained subnet that failed.
    pub failed_for_ms: u64,
}

/// A fault on the path in use. The times count from its beginning.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outage {
    /// The message to a receiver.
    pub alerted_ms: Option<u64>,
    /// The route's move in EC2.
    pub left_ms: Option<u64>,
    /// The beginning of the last connection that failed, in any subnet.
    pub failed_for_ms: u64,
    /// `arbiterctl report` counts a failover.
    pub is_reported: bool,
}

/// Users' TCP connections.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tally {
    pub all: usize,
    pub failed: usize,
}
