//! A probe that takes a line of an everyday network. The product's own machine sends it, and gets each answer when the line lets it arrive.

use super::installation::is_router;
use super::lines::End;
use super::packets;
use super::random::Random;
use super::truth::Truth;
use arbiter_core::evidence::Verdict;
use arbiter_core::ids::PathId;
use arbiter_core::line::Counters;
use arbiter_core::policy::{LineLimits, Probe, ProbeKind, Subject};
use arbiter_core::probe::{Event, ProbeMachine, ProbeStatus, ProbeTiming, Transmission};
use arbiter_core::time::MonoMs;
use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;

/// The prober looks more often than this, unless its process stands still.
const STALL_MS: u64 = 60;

/// How often a node reads the counters of an idle tunnel.
const IDLE_COUNTED_EVERY_MS: u64 = 500;

struct Answer {
    arrives: MonoMs,
    seq: u64,
    round_trip_ms: u64,
}

pub struct Pings {
    probe: Probe,
    line: End,
    truth: Truth,
    machine: ProbeMachine,
    /// In the order of their arrival. The machine bounds how many it waits for.
    under_way: VecDeque<Answer>,
    looked: MonoMs,
    counted: MonoMs,
}

impl Pings {
    /// The site whose line a probe takes. `None` for other kinds of probes.
    pub fn site_of(probe: &Probe) -> Option<usize> {
        match (&probe.subject, &probe.kind, probe.target) {
            (Subject::Path(_), ProbeKind::Icmp { .. } | ProbeKind::Tcp { .. }, IpAddr::V4(target)) => {
                packets::site_of(target)
            }
            _ => None,
        }
    }

    pub fn new(probe: Probe, line: End, truth: Truth, now: MonoMs) -> Self {
        let machine = ProbeMachine::new(ProbeTiming::from(&probe), now, now);
        Self { probe, line, truth, machine, under_way: VecDeque::new(), looked: now, counted: now }
    }

    /// Its site, and what it asks of the session with that site.
    pub fn least_multiplier(&self) -> (usize, u8) {
        (self.line.site, self.machine.lost_for_session_end())
    }

    pub const fn probe(&self) -> &Probe {
        &self.probe
    }

    /// A new policy has the same probe, perhaps with another name for its path.
    pub fn renamed(self, probe: Probe) -> Self {
        Self { probe, ..self }
    }

    pub fn measure(&mut self, limits: &BTreeMap<PathId, LineLimits>) {
        self.machine.measure(self.probe.measures().and_then(|path| limits.get(path)).copied());
    }

    /// A node remembers on its disk that a target has answered.
    pub fn status(&self) -> ProbeStatus {
        let status = self.machine.status();
        let remembered = self.truth.has_answered(self.line.node, self.probe.target).then_some(MonoMs(0));
        ProbeStatus { last_answer: status.last_answer.or(remembered), ..status }
    }

    /// Gives the machine what has happened since the last look, each event at its own time. So a probe needs no timers, which would slow
    /// the run down. After a stall, the machine gets all of it late. Returns whether the control loop must be woken.
    pub fn run_until(&mut self, now: MonoMs, random: &mut Random) -> bool {
        let before = self.machine.news();
        let looked = std::mem::replace(&mut self.looked, now);
        let earliest = if now.since_ms(looked) > STALL_MS { now } else { looked };

        while let Some((due, event)) = self.next_event(now) {
            let at = due.max(earliest);
            if matches!(event, Event::Answered { .. }) {
                self.truth.note_answer(self.line.node, self.probe.target);
                if self.machine.state() == Verdict::Down {
                    self.line.hurry_session();
                }
            }
            if let Some(transmission) = self.machine.handle(at, event).send {
                self.send(at, transmission, random);
            }
        }

        self.read_counters(now);
        self.machine.news() != before
    }

    fn read_counters(&mut self, now: MonoMs) {
        if self.machine.watches_counters() || now.since_ms(self.counted) >= IDLE_COUNTED_EVERY_MS {
            self.counted = now;
            let [sent, received] = self.line.bytes();
            self.machine.counted(now, Counters { sent, received });
        }
    }

    fn next_event(&mut self, now: MonoMs) -> Option<(MonoMs, Event)> {
        let deadline = self.machine.next_deadline();
        match self.under_way.pop_front_if(|answer| answer.arrives <= deadline.min(now)) {
            Some(Answer { arrives, seq, round_trip_ms }) => {
                Some((arrives, Event::Answered { seq, rtt_us: 1_000 * round_trip_ms }))
            }
            None => (deadline <= now).then_some((deadline, Event::Timer)),
        }
    }

    fn send(&mut self, now: MonoMs, transmission: Transmission, random: &mut Random) {
        let flaw = self.truth.flaw(self.line.node, self.line.site);
        if !self.truth.succeeds(self.line.node, &self.probe) || random.chance(flaw.loses_permille) {
            return self.line.ping_in_vain();
        }
        let is_for_router = matches!(self.probe.kind, ProbeKind::Icmp { .. }) && is_router(self.probe.target);
        let Some(takes_ms) = self.line.ping(is_for_router, random) else { return };

        // No packet overtakes another one in a queue.
        let alone = now.plus_ms(takes_ms + flaw.delays_ms);
        let arrives = self.under_way.back().map_or(alone, |last| last.arrives.max(alone));
        let round_trip_ms = arrives.since_ms(now);
        if round_trip_ms <= transmission.listen_ms {
            self.under_way.push_back(Answer { arrives, seq: transmission.seq, round_trip_ms });
        }
    }
}
