//! The last 24 hours of the traffic and of each path, by the minute: whether it worked, what it carried, its loss and its round trip.
//! The states of the last minutes are kept by the second, too. All this is only in memory, so that a restart begins it anew.
//! Outages and moves of routes come from the replicated state.

use crate::line::{self, LineDays, Sum};
use arbiter_control::Snapshot;
use arbiter_core::availability::Period;
use arbiter_core::command::Action;
use arbiter_core::evidence::Verdict;
use arbiter_core::flow::Flow;
use arbiter_core::ids::PathId;
use arbiter_core::policy::Path;
use arbiter_core::report::Carries;
use arbiter_core::state::Event;
use arbiter_core::time::UnixMs;
use arbiter_core::verdict::{Grade, Viability};
use arbiter_proto::availability;
use arbiter_proto::v1::{AvailabilityReply, LineFigures};
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};

/// The minutes of a day.
pub const MINUTES: u64 = 1_440;

const MINUTE_MS: u64 = 60_000;

/// The seconds that are kept one by one.
pub const SECONDS: usize = 600;

/// How often the paths are looked at. A shorter outage is noticed too: then the verdict has held for less than half of this.
const EVERY_MS: u64 = 1_000;

/// The most rows that are kept: the traffic, and nine gateways with seven tunnels each. They take 3.5 MiB.
const ROWS_MAX: usize = 64;

/// Wall clocks are corrected by less than this. After a larger step back, the day begins anew.
const STEP_BACK: u64 = 5;

/// What a line of the chart is about.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Row {
    /// That of the route that is worst off.
    Traffic,
    Path(PathId),
}

impl Row {
    pub fn name(&self) -> &str {
        match self {
            Self::Traffic => "traffic",
            Self::Path(id) => id.as_str(),
        }
    }
}

/// The worst state of a row within some time.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Seen {
    #[default]
    Nothing,
    Up,
    /// A degraded link, or traffic that is impaired.
    Impaired,
    /// Unknown, or interrupted between two looks.
    Unsure,
    Down,
}

/// One minute of a path.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Minute {
    pub seen: Seen,
    /// The seconds in which it was down, unsure, and impaired.
    pub down_s: u16,
    pub unsure_s: u16,
    pub impaired_s: u16,
    line: Sum,
    /// The means of so many samples, in bytes per second.
    samples: u16,
    pub received: u32,
    pub sent: u32,
}

impl Minute {
    fn add(&mut self, seen: Seen, seconds: u16, carries: Option<Carries>) {
        self.seen = self.seen.max(seen);
        match seen {
            Seen::Down => self.down_s = self.down_s.saturating_add(seconds),
            Seen::Unsure => self.unsure_s = self.unsure_s.saturating_add(seconds),
            Seen::Impaired => self.impaired_s = self.impaired_s.saturating_add(seconds),
            Seen::Nothing | Seen::Up => {}
        }
        let Some(carries) = carries else { return };
        self.samples = self.samples.saturating_add(1);
        let mean = |mean: u32, newest: u64| {
            let (mean, count) = (u64::from(mean), u64::from(self.samples));
            let sum = mean * (count - 1) + newest.min(u64::from(u32::MAX));
            u32::try_from(sum / count).unwrap_or(u32::MAX)
        };
        (self.received, self.sent) = (mean(self.received, carries.received), mean(self.sent, carries.sent));
    }
}

/// A day of all rows.
#[derive(Debug, Clone, Default)]
pub struct Day {
    /// The newest minute since 1970.
    newest: u64,
    rows: BTreeMap<Row, Kept>,
}

#[derive(Debug, Clone)]
struct Kept {
    /// The minute `m` is at `m % MINUTES`.
    minutes: Vec<Minute>,
    /// The newest last.
    seconds: VecDeque<Seen>,
}

/// The past of one row, the oldest first.
pub struct Past<'a> {
    pub row: &'a Row,
    pub minutes: Vec<Minute>,
    pub seconds: Vec<Seen>,
}

impl Day {
    /// Adds what is known of each row for the last `seconds`. Paths that are no longer in the policy are forgotten.
    pub fn add(&mut self, now: UnixMs, seconds: u16, rows: &BTreeMap<Row, (Seen, Option<Carries>)>) {
        let mut minute = now.0 / MINUTE_MS;
        if minute + STEP_BACK < self.newest {
            *self = Self::default();
        }
        minute = minute.max(self.newest);
        // After a day, nothing old is left.
        for passed in (self.newest + 1..=minute).rev().take(place(MINUTES)) {
            self.rows.values_mut().for_each(|kept| kept.minutes[place(passed % MINUTES)] = Minute::default());
        }
        self.newest = minute;
        self.rows.retain(|row, _| rows.contains_key(row));
        for (row, (seen, carries)) in rows {
            // A row begins when it is first known: nothing was interrupted while the node started.
            let begins = matches!(seen, Seen::Up | Seen::Impaired | Seen::Down) && self.rows.len() < ROWS_MAX;
            if begins && !self.rows.contains_key(row) {
                let (minutes, seconds) =
                    (vec![Minute::default(); place(MINUTES)], vec![Seen::Nothing; SECONDS].into());
                self.rows.insert(row.clone(), Kept { minutes, seconds });
            }
            let Some(kept) = self.rows.get_mut(row) else { continue };
            kept.minutes[place(minute % MINUTES)].add(*seen, seconds, *carries);
            kept.seconds.extend(std::iter::repeat_n(*seen, seconds.into()));
            kept.seconds.drain(..usize::from(seconds));
        }
    }

    /// Marks the traffic as stopped in these periods, which don't overlap. They may be from before this process.
    fn add_outages(&mut self, outages: &[Period], now: UnixMs) {
        let Some(kept) = self.rows.get_mut(&Row::Traffic) else { return };
        let stopped_ms = |from_ms: u64, length_ms: u64| -> u64 {
            let part = Period { from: UnixMs(from_ms), to: UnixMs(from_ms + length_ms) };
            let later = &outages[outages.partition_point(|outage| outage.to <= part.from)..];
            later.iter().map_while(|outage| outage.within(part)).map(Period::ms).sum()
        };

        for number in self.newest.saturating_sub(MINUTES - 1)..=self.newest {
            let stopped_s =
                u16::try_from(stopped_ms(number * MINUTE_MS, MINUTE_MS) / 1_000).unwrap_or(u16::MAX);
            if stopped_s > 0 {
                let minute = &mut kept.minutes[place(number % MINUTES)];
                (minute.seen, minute.down_s) = (Seen::Down, minute.down_s.max(stopped_s));
            }
        }
        for (ago_s, seen) in (1..).zip(kept.seconds.iter_mut().rev()) {
            if *seen != Seen::Up && stopped_ms(now.0.saturating_sub(ago_s * 1_000), 1) > 0 {
                *seen = Seen::Down;
            }
        }
    }

    /// Adds one second of each path's line to the newest minute.
    fn measure(&mut self, figures: impl Fn(&PathId) -> Option<LineFigures>) {
        for (row, kept) in &mut self.rows {
            if let Row::Path(id) = row
                && let Some(figures) = figures(id)
            {
                let sum = &mut kept.minutes[place(self.newest % MINUTES)].line;
                *sum = sum.plus(Sum::of_second(figures));
            }
        }
    }

    fn lines(&self) -> LineDays {
        let days = self.rows.iter().filter_map(|(row, kept)| match row {
            Row::Path(id) => Some((id.clone(), line::day(kept.minutes.iter().map(|minute| minute.line))?)),
            Row::Traffic => None,
        });
        days.collect()
    }

    pub fn rows(&self) -> impl Iterator<Item = Past<'_>> {
        let oldest = place((self.newest + 1) % MINUTES);
        self.rows.iter().map(move |(row, Kept { minutes, seconds })| Past {
            row,
            minutes: [&minutes[oldest..], &minutes[..oldest]].concat(),
            seconds: seconds.iter().copied().collect(),
        })
    }
}

/// The number of a minute fits on every machine.
fn place(minute: u64) -> usize {
    usize::try_from(minute).unwrap_or_default()
}

/// A change of a route's path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Moved {
    pub wall_ms: UnixMs,
    pub what: String,
    /// The rule that led to it.
    pub cause: String,
}

/// The day, as a page shows it.
#[derive(Debug, Clone, Default)]
pub struct Today {
    /// The end of the day: now.
    pub end: UnixMs,
    pub day: Day,
    /// The oldest first.
    pub moves: Vec<Moved>,
    /// What `arbiterctl report` says.
    pub report: AvailabilityReply,
}

impl Today {
    /// Adds what the cluster has recorded to what this process has seen.
    pub fn of(snapshot: &Snapshot, mut day: Day) -> Self {
        let end = snapshot.wall_ms;
        let month = Period { from: UnixMs(end.0.saturating_sub(availability::USUAL_MS)), to: end };
        let report = availability::report(&snapshot.state, month, end);

        let outages = report.outages.iter().map(|outage| {
            let from = UnixMs(outage.wall_ms);
            Period { from, to: from.plus_ms(outage.lasted_ms.unwrap_or(0)) }
        });
        day.add_outages(&Period::union(outages), end);
        Self { end, day, moves: moves(snapshot), report }
    }
}

/// The day that the node keeps.
#[derive(Debug, Clone, Default)]
pub struct Diary {
    day: Arc<Mutex<Day>>,
}

impl Diary {
    /// What writes into it. It must get a snapshot each second. That can be the same one again.
    pub fn writer(self) -> impl FnMut(&Snapshot) {
        let (mut before, mut taken) = (BTreeMap::new(), None);
        move |snapshot| {
            // An interruption between two looks counts once.
            if taken.replace(snapshot.wall_ms) == Some(snapshot.wall_ms) {
                before.clear();
            }
            before = seen(snapshot, &before);
            let mut day = self.day.lock().unwrap_or_else(PoisonError::into_inner);
            day.add(snapshot.wall_ms, 1, &before);
            day.measure(|id| line::now(snapshot, snapshot.state.policy.path(id)?).1);
        }
    }

    pub fn lines(&self) -> LineDays {
        self.day.lock().unwrap_or_else(PoisonError::into_inner).lines()
    }

    pub fn today(&self, snapshot: &Snapshot) -> Today {
        let day = self.day.lock().unwrap_or_else(PoisonError::into_inner).clone();
        Today::of(snapshot, day)
    }
}

type Rows = BTreeMap<Row, (Seen, Option<Carries>)>;

/// The state of each row. `before`: that of the last look.
fn seen(snapshot: &Snapshot, before: &Rows) -> Rows {
    let one = |path: &Path| {
        let row = Row::Path(path.id.clone());
        let was_up = before.get(&row).is_some_and(|(seen, _)| *seen == Seen::Up);
        let judged = snapshot.plan.paths.get(&path.id);
        let seen = match judged.map(|it| (it.verdict, it.viability, it.for_ms)) {
            Some((Verdict::Up, ..)) if judged.is_some_and(|it| it.grade == Grade::Bad) => Seen::Impaired,
            Some((Verdict::Up, _, for_ms)) if !was_up || for_ms >= EVERY_MS / 2 => Seen::Up,
            Some((Verdict::Down, ..)) => Seen::Down,
            Some((_, Viability::Standby, _)) => Seen::Nothing,
            _ => Seen::Unsure,
        };
        (row, (seen, snapshot.carries(path)))
    };
    snapshot
        .state
        .policy
        .paths
        .iter()
        .map(one)
        .chain([(Row::Traffic, (of_traffic(snapshot), None))])
        .collect()
}

pub fn of_traffic(snapshot: &Snapshot) -> Seen {
    match snapshot.flows.values().map(|traffic| traffic.flow).min() {
        None => Seen::Nothing,
        Some(Flow::Stopped) => Seen::Down,
        Some(Flow::Unknown) => Seen::Unsure,
        Some(Flow::Impaired) => Seen::Impaired,
        Some(Flow::Flows) => Seen::Up,
    }
}

/// The moves of the last day.
fn moves(snapshot: &Snapshot) -> Vec<Moved> {
    let since = snapshot.wall_ms.0.saturating_sub(MINUTES * MINUTE_MS);
    let entries = snapshot.state.history.iter().filter(|entry| entry.wall_ms.0 >= since);
    let moved = entries.filter_map(|entry| match &entry.event {
        Event::Intended { action: Action::SetRoute { route, path, .. }, from, cause, .. } => {
            let from = from.as_ref().map(|from| format!("{from} → ")).unwrap_or_default();
            let what = format!("{route}: {from}{path}");
            Some(Moved { wall_ms: entry.wall_ms, what, cause: cause.to_string() })
        }
        _ => None,
    });
    moved.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn one(seen: Seen, received: u64) -> Rows {
        let carries = Carries { received, sent: 2 * received, ..Carries::default() };
        BTreeMap::from([(Row::Path("tunnel-1".into()), (seen, Some(carries)))])
    }

    /// The minutes in which something was seen, with their distance to the newest one.
    fn seen(day: &Day) -> Vec<(usize, Seen, u32)> {
        let minutes = day.rows().next().unwrap().minutes;
        assert_eq!(minutes.len(), 1_440);
        let all = minutes.iter().rev().enumerate().filter(|(_, minute)| minute.seen > Seen::Nothing);
        all.map(|(ago, minute)| (ago, minute.seen, minute.received)).collect()
    }

    #[test]
    fn a_minute_has_its_worst_verdict_and_its_mean_rate_and_lasts_a_day() {
        let mut day = Day::default();
        let at = |minute: u64| UnixMs(29_000_000 * MINUTE_MS + minute * MINUTE_MS);
        for (verdict, rate) in [(Seen::Up, 100), (Seen::Down, 0), (Seen::Up, 200)] {
            day.add(at(0), 1, &one(verdict, rate));
        }
        day.add(at(3), 1, &one(Seen::Up, 40));
        assert_eq!(seen(&day), [(0, Seen::Up, 40), (3, Seen::Down, 100)]);
        day.add(at(1_439), 1, &one(Seen::Up, 0));
        assert_eq!(seen(&day).len(), 3);
        day.add(at(1_440), 1, &one(Seen::Up, 0));
        assert_eq!(seen(&day), [(0, Seen::Up, 0), (1, Seen::Up, 0), (1_437, Seen::Up, 40)]);
        day.add(at(9_000), 1, &one(Seen::Up, 7));
        assert_eq!(seen(&day), [(0, Seen::Up, 7)], "after a long sleep of the host");
        day.add(at(8_998), 1, &one(Seen::Down, 7));
        assert_eq!(seen(&day), [(0, Seen::Down, 7)], "the clock was corrected");
        day.add(at(10), 1, &one(Seen::Up, 7));
        assert_eq!(seen(&day), [(0, Seen::Up, 7)], "the clock was wrong");
    }

    #[test]
    fn a_line_has_its_mean_and_its_worst_minute_for_the_time_in_which_it_was_measured() {
        let of = |loss_permille, round_trip_us| Some(LineFigures { loss_permille, round_trip_us });
        let mut day = Day::default();
        let mut after = |minute: u64, figures| {
            day.add(UnixMs(minute * MINUTE_MS), 1, &one(Seen::Up, 0));
            day.measure(|_| figures);
            day.lines().into_values().next().map(|it| (it.for_ms, it.mean, it.worst))
        };
        assert_eq!(after(0, None), None);
        after(0, of(100, 10));
        after(0, of(200, 10));
        assert_eq!(after(5, of(0, 40)), Some((3_000, of(100, 20), of(150, 40))));
        assert_eq!(after(1_440, None), Some((1_000, of(0, 40), of(0, 40))));
    }

    #[test]
    fn the_number_of_paths_is_bounded_and_old_ones_are_forgotten() {
        let mut day = Day::default();
        let many = (0..2_000).map(|n| (Row::Path(PathId(format!("tunnel-{n}"))), (Seen::Up, None))).collect();
        day.add(UnixMs(0), 1, &many);
        assert_eq!(day.rows().count(), ROWS_MAX);
        day.add(UnixMs(0), 1, &one(Seen::Up, 0));
        assert_eq!(day.rows().count(), 1);
    }
}
