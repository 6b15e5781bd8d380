//! What one probe has measured of its line.

use serde::{Deserialize, Serialize};

/// The most losses that are remembered. With so many on each of two lines, twice the loss is no chance.
pub const LOSSES_KEPT: usize = 128;

/// From this loss on, five packets of a BFD session in a row are lost more than once a year.
pub(super) const BREAKS_SESSIONS_PERMILLE: u32 = 30;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LineQuality {
    /// The loss there and back among the newest 256 probes, in thousandths. If the line has turned lossy or full within these, since then.
    /// A late answer is no loss.
    pub loss_permille: u32,
    /// The smoothed round trip in microseconds, rounded to two digits.
    pub round_trip_us: u64,
    /// It loses clearly more than `max_loss`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lossy: Option<Spell>,
    /// Most of its answers take longer than `max_round_trip`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub slow: bool,
    /// It has lost its probes in a few blips, and not one by one.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub blips: bool,
    /// How often it has turned bad without some good hours in between.
    pub times_bad: u32,
    /// For how many seconds it has been good since then.
    pub good_for_s: u64,
    /// Reports have this only while some line is bad.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub losses: Option<Losses>,
    /// Its own load delays packets, or drops them. No rule of `apply` reads this, so the log does not have it.
    #[serde(skip)]
    pub full: bool,
    /// Its router limits its answers to pings. The log does not have this either.
    #[serde(skip)]
    pub few_answers: bool,
}

impl LineQuality {
    pub const fn is_bad(&self) -> bool {
        self.lossy.is_some() || self.slow
    }

    /// Whether a BFD session ends by chance on this line.
    pub const fn breaks_sessions(&self) -> bool {
        self.loss_permille >= BREAKS_SESSIONS_PERMILLE && !self.blips
    }
}

/// The time since the first loss that counts against a line.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Spell {
    pub for_ms: u64,
    /// The probes in this time.
    pub probes: u64,
}

/// Which of the newest probes were lost.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Losses {
    /// How many probes this is about.
    pub probes: u16,
    /// For each lost one, the number of probes after it.
    pub lost: Vec<u16>,
}
