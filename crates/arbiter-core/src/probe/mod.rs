//! The state machine of probes. Its input is answers and losses. Its output is `Up`, `Unknown` or `Down`, and the next deadline.
//!
//! [`ProbeMachine`] is one probe on one observer. It sends nothing and reads no clock. The owner of the sockets calls
//! [`ProbeMachine::handle`] with each event and its time, sends the probe that this returns, and calls again at
//! [`ProbeMachine::next_deadline`] at the latest.
//!
//! # Why these defaults
//!
//! The table shows the false `Down`s per hour of one probe with independent packet loss, by the number n of probes in its window.
//! q is the loss of a round trip: 1.99 % for 1 % each way, and 5.91 % for 3 % each way. A window opens `q · 3600 s / interval` times
//! an hour, and all its probes are lost with the probability `q^(n−1)`. The interval is 100 ms:
//!
//! | round trip | n in a 200 ms window | 1 % each way | 3 % each way |
//! |---|---|---|---|
//! | ≤ 20 ms (the minimum timeout) | 10 | 4·10⁻¹³ | 2·10⁻⁸ |
//! | 40 ms (timeout about 45 ms) | 7 | 4·10⁻⁸ | 9·10⁻⁵ |
//! | ≥ 60 ms (the window always has at least 6) | 6 | 2·10⁻⁶ | 2·10⁻³ |
//!
//! So the defaults are interval 100 ms, fall 2, rise 3 and timeout 20 to 500 ms. A probe is then `Down` 200 ms after its first lost
//! packet was sent, on average 250 ms after the fault. The low minimum timeout does no harm, because a late answer still proves that
//! the path works. It only starts the burst early.
//!
//! The profile `fast` has interval 20 ms, fall 4 and timeout 10 to 250 ms, and needs 90 ms on average. With it, a burst of packet
//! loss of 80 ms counts as a fault, so it is only for lines without such bursts.

mod loss;
mod machine;
mod renames;
mod rtt;
mod sessions;
mod timing;

#[cfg(test)]
mod ordinary_day_tests;
#[cfg(test)]
mod property_tests;
#[cfg(test)]
mod rig;
#[cfg(test)]
mod rule_tests;
#[cfg(test)]
mod table_tests;

pub(crate) use machine::TROUBLE_LINGERS_MS;
pub use machine::{Effects, Event, MAX_PENDING, News, ProbeMachine, Transmission};
pub use renames::{follow_renames, sends_the_same};
pub use sessions::{have_other_states, read_together};
pub use timing::{BURST_FACTOR, MIN_LOST, ProbeTiming};

use crate::bgp_exchange::Exchange;
use crate::evidence::Verdict;
use crate::line::{LineQuality, Silence};
use crate::time::MonoMs;
use serde::{Deserialize, Serialize};

/// The state of one probe, and its figures for people.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProbeStatus {
    pub state: Verdict,
    pub since: MonoMs,
    /// So many packets in a row are lost that the probe will probably be `Down`. This is no evidence for a change in EC2.
    #[serde(default)]
    pub doubtful: bool,
    /// The round-trip time of the last answer, in microseconds.
    pub last_rtt_us: Option<u64>,
    /// The current timeout.
    pub timeout_ms: u64,
    /// A warning: the round-trip time needs a longer timeout than `timeout_max_ms`.
    #[serde(default)]
    pub timeout_clipped: bool,
    /// How long after the first lost probe was sent this probe would be `Down`. This is more than `interval × fall` if
    /// the round trip is so long that too few probes fit in.
    #[serde(default)]
    pub window_ms: u64,
    /// The lost probes among the last hundred, in thousandths. Lost means not answered within the timeout.
    pub loss_permille: u32,
    /// The lost probes since it was started.
    #[serde(default)]
    pub lost: u64,
    /// When the last answer arrived.
    pub last_answer: Option<MonoMs>,
    /// The error of sending or receiving, for example a missing permission or route. An answer clears it.
    pub last_error: Option<String>,
    /// It is a session by which this host tells the router to use another path.
    #[serde(default)]
    pub withdrawn: bool,
    /// What it has measured, if it is a probe that measures a path.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub line: Option<LineQuality>,
    /// The packets that it has sent and received.
    #[serde(default)]
    pub packets: [u64; 2],
    /// When its path began to lose packets in a row, while it does so and for a moment afterwards.
    #[serde(skip)]
    pub trouble_since: Option<MonoMs>,
    /// It is not `Up`, but has been answered now and then since this time.
    #[serde(skip)]
    pub few_answers_since: Option<MonoMs>,
    /// It is doubtful or has gone `Down` while other packets arrived. Its last answer is so recent that a router which limits them may
    /// still send the next.
    #[serde(skip)]
    pub may_be_limited: bool,
    /// The load of its line may hold packets up.
    #[serde(skip)]
    pub congested: bool,
    /// The newest silence of its line.
    #[serde(skip)]
    pub silence: Option<Silence>,
    /// Only a BGP session has this.
    #[serde(skip)]
    pub bgp: Option<Exchange>,
}

/// A probe that runs is answered within its window, or is `Down`. After so many windows, it can't have been running.
const SILENT_WINDOWS: u64 = 4;

/// And after at least so long: three times the time between two updates from the BFD speaker.
const SILENT_MIN_MS: u64 = 3_000;

impl ProbeStatus {
    /// What may be reported at `now`. A probe whose process hangs, or stands still again and again, never becomes `Down`. Its `Up` ends
    /// when its last answer is old.
    pub fn at(self, now: MonoMs) -> Self {
        let lasts_ms = self.window_ms.saturating_mul(SILENT_WINDOWS).max(SILENT_MIN_MS);
        let ended = self.last_answer.map(|at| at.plus_ms(lasts_ms));
        match ended.filter(|ended| self.state == Verdict::Up && self.window_ms > 0 && *ended < now) {
            Some(since) => {
                let last_error = Some("the probe does not get to run; is the host overloaded?".to_owned());
                Self { state: Verdict::Unknown, since, last_error, ..self }
            }
            None => self,
        }
    }
}
