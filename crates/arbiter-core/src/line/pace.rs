//! Whether a router limits its answers. It then answers at an even pace, however many probes it gets. A line that loses packets by chance
//! lets two answers follow each other closely, and then none for long.

use crate::time::MonoMs;

/// So many answers at an even pace show a limit, if probes were lost before each. A line that loses half of its packets has such a row
/// once in 500 answers, and its next close pair of answers ends the mistake.
const EVEN_ANSWERS: u32 = 8;

/// Times between answers are even if the longest is at most this share of the shortest, in percent. They differ by one gap between probes.
const EVEN: u64 = 160;

/// Answers that are closer than this share of the limit's period show that there is no limit, in percent.
const TOO_CLOSE: u64 = 75;

/// So do so many answers without a loss between them. A limit that is remembered for longer would hide real losses.
const CLEAN_ANSWERS: u32 = 3;

/// The limit explains the losses between answers that are closer than this share of its period, in percent.
const EXPLAINED: u64 = 200;

/// A limit is reported for so long after the last loss that it has explained.
const REPORTED_MS: u64 = 3_000;

/// Answers at an even pace, with losses before each.
#[derive(Debug, Clone, Copy)]
struct Row {
    answers: u32,
    shortest_ms: u64,
    longest_ms: u64,
    /// The losses that count against the line if the row ends early.
    withheld: u64,
}

impl Row {
    const fn begin(apart_ms: u64) -> Self {
        Self { answers: 1, shortest_ms: apart_ms, longest_ms: apart_ms, withheld: 0 }
    }

    /// `None` if this answer breaks the pace.
    fn with(self, apart_ms: u64, lost: u64) -> Option<Self> {
        let (shortest_ms, longest_ms) = (self.shortest_ms.min(apart_ms), self.longest_ms.max(apart_ms));
        let is_even = lost > 0 && longest_ms <= percent(shortest_ms, EVEN);
        is_even.then_some(Self {
            answers: self.answers + 1,
            shortest_ms,
            longest_ms,
            withheld: self.withheld + lost,
        })
    }
}

/// What an answer says about the losses before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Blame {
    /// So many count against the line now.
    LineQuality(u64),
    /// A limit has just been found. It has also caused the losses that were counted lately.
    NewLimit,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Pace {
    /// When the last answered probe was sent.
    sent: Option<MonoMs>,
    row: Option<Row>,
    /// The limit allows one answer in this time.
    period_ms: Option<u64>,
    explained: Option<MonoMs>,
    /// The answers since the last loss.
    clean: u32,
}

impl Pace {
    /// Takes the answer to a probe that was sent at this time, after so many lost ones.
    pub fn answered(&mut self, sent: MonoMs, lost: u64) -> Blame {
        let Some(before) = self.sent.replace(sent) else { return Blame::LineQuality(lost) };
        let apart_ms = sent.since_ms(before);

        self.clean = if lost > 0 { 1 } else { self.clean.saturating_add(1) };
        self.period_ms
            .take_if(|period_ms| self.clean >= CLEAN_ANSWERS || apart_ms < percent(*period_ms, TOO_CLOSE));
        if lost > 0 && self.period_ms.is_some_and(|period_ms| apart_ms < percent(period_ms, EXPLAINED)) {
            self.explained = Some(sent);
            return Blame::LineQuality(0);
        }

        let before = self.row.take();
        match before.and_then(|row| row.with(apart_ms, lost)) {
            Some(row) if row.answers >= EVEN_ANSWERS => {
                (self.period_ms, self.explained) = (Some(row.shortest_ms), Some(sent));
                Blame::NewLimit
            }
            Some(row) => {
                self.row = Some(row);
                Blame::LineQuality(0)
            }
            None => {
                self.row = (lost > 0).then(|| Row::begin(apart_ms));
                Blame::LineQuality(lost + before.map_or(0, |row| row.withheld))
            }
        }
    }

    /// Whether losses wait for the end of a row. Probes must then be sent at an even pace, too.
    pub fn is_undecided(&self) -> bool {
        self.row.is_some_and(|row| row.withheld > 0)
    }

    /// As of the last answer.
    pub fn is_limited(&self) -> bool {
        let since_ms = self.sent.zip(self.explained).map(|(sent, explained)| sent.since_ms(explained));
        since_ms.is_some_and(|ms| ms < REPORTED_MS)
    }
}

const fn percent(ms: u64, share: u64) -> u64 {
    ms.saturating_mul(share) / 100
}
