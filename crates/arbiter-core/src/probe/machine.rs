//! The state machine of one probe, without I/O.

use super::ProbeStatus;
use super::loss::LossTally;
use super::rtt::RttEstimator;
use super::timing::{DOUBTFUL_LOST, FALTERING_LOST, MIN_LOST, ProbeTiming};
use crate::evidence::Verdict;
use crate::line::{Counters, Meter};
use crate::planted::{Bug, planted};
use crate::policy::LineLimits;
use crate::time::MonoMs;
use std::collections::VecDeque;

/// The number of probes that can wait for their timeout at the same time. In a burst this covers almost thirteen
/// intervals. If the timeout is much longer than the interval and the limit is reached, probes are skipped.
pub const MAX_PENDING: usize = 64;

/// How often the end of a window may be postponed because its timer was late. After three times, the runtime has had at
/// least three burst gaps to deliver an answer that had arrived. A machine that is always this late must still be able
/// to report `Down`.
const MAX_POSTPONEMENTS: u8 = 3;

/// How long to listen for an answer on a line that may have a queue. TCP hardly works through a longer one.
const QUEUE_MAX_MS: u64 = 5_000;

/// While a probe is not `Up`, one packet in so many is listened for as long, in case the round trip has jumped. Each one holds a socket.
const LONG_LISTEN_EVERY: u64 = 16;

/// For so long after the last answer, other packets that arrive show that a busy line lives. They only prove one direction. A full
/// queue lets one of the 70 probes of this time pass.
const ARRIVALS_COUNT_MS: u64 = 1_500;

/// Trouble is reported for so long after its end. Two paths that return together are both `Up` by then, with their BFD sessions.
pub(crate) const TROUBLE_LINGERS_MS: u64 = 1_500;

/// A probe that is not `Up` has few answers, and not none, if they are less than this apart. Routers that limit them allow one in 2 s or more.
const FEW_ANSWERS_MS: u64 = 3_000;

/// While a probe is `Down` on a line that lives, so many of each so many packets are sent in a burst: one whole interval in two seconds. At
/// its regular times, another probe could always take the last answer that the router's limit allows.
const SEARCH: (u64, u64) = (5, 24);

/// A line lives if any packet has arrived within this time. A withdrawn BFD session has one a second.
const LIVES_MS: u64 = 1_500;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// The deadline has passed.
    Timer,
    /// Probe `seq` was answered.
    Answered {
        seq: u64,
        /// The round-trip time in microseconds.
        rtt_us: u64,
    },
    /// The network refused probe `seq`: no route, connection refused, unreachable. It counts as lost, without waiting
    /// for the timeout.
    Failed { seq: u64, error: String },
    /// Probe `seq` could not be sent for a local reason, for example missing permissions or file descriptors. This says
    /// nothing about the target.
    NotSent { seq: u64, error: String },
}

/// A probe to send now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Transmission {
    /// Increases by one, and is never used twice.
    pub seq: u64,
    /// How long to wait for an answer. This is longer than the timeout, because a late answer still proves that the
    /// path works. It is at most [`MAX_PENDING`] burst gaps or the timeout, whichever is longer, so at most twice
    /// [`MAX_PENDING`] probes are waited for at the same time. Only on a line that may have a queue is it some seconds.
    pub listen_ms: u64,
}

/// What the caller must do, and what has changed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Effects {
    /// Send this probe now.
    pub send: Option<Transmission>,
    /// The new state, if it has changed.
    pub changed: Option<Verdict>,
}

/// All of a probe's status that others must hear of at once when it changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct News {
    state: Verdict,
    is_doubtful: bool,
    has_trouble: bool,
    has_few_answers: bool,
    may_be_limited: bool,
    finds_line_bad: bool,
}

/// A probe that was sent, and has neither been answered nor timed out.
#[derive(Debug, Clone, Copy)]
struct Pending {
    seq: u64,
    sent: MonoMs,
    timeout_ms: u64,
}

impl Pending {
    fn deadline(&self) -> MonoMs {
        self.sent.plus_ms(self.timeout_ms)
    }
}

/// Opened by a lost probe. Everything that was sent since `first_seq` has been lost.
#[derive(Debug, Clone, Copy)]
struct Window {
    first_seq: u64,
    /// When that probe was sent, and when it counted as lost.
    began: MonoMs,
    opened: MonoMs,
    /// Answers take longer than the longest timeout, so each probe counts as lost before its answer comes.
    is_overdue: bool,
    /// Other packets have arrived since it opened, or during the losses just before it.
    has_arrivals: bool,
    end: MonoMs,
    lost: u32,
    /// So many must be lost for `Down`.
    needed: u32,
    postponed: u8,
}

/// Losses in a row that may be a blip, and no chance.
#[derive(Debug, Clone, Copy)]
struct Setback {
    began: MonoMs,
    last_seen: MonoMs,
}

/// The state machine of one probe on one observer.
///
/// ```text
///                         rise answers in a row
///  start ──► UNKNOWN ─────────────────────────────► UP ◄───────────────┐
///              │  ▲                                 │ ▲                │
///   first miss │  │ any answer           first miss │ │ any answer     │
///   opens the  │  │ from the             opens the  │ │ from the       │ rise answers
///   window     │  │ window               window     │ │ window         │ in a row
///              ▼  │                                 ▼ │                │
///         UNKNOWN, in a burst                  UP, in a burst          │
///              │                                    │                  │
///              └── the window is over, all lost ────┴────► DOWN ───────┘
///
///  from every state: only `NotSent` for a whole window ──► UNKNOWN
///                    a stall of this process for more than an interval ──► the same state, without window and row
/// ```
///
/// * **The window** lasts `interval × fall`, measured from when the first lost probe was *sent*. Nothing is known to be wrong before
///   that moment. The window opens at the timeout of that probe. From then on, a probe is sent every fifth of an interval, but none
///   that could not time out before the window ends. So when the window ends, either all are lost or one was answered. If fewer than
///   [`MIN_LOST`] probes would fit, the window lasts until that many are lost.
/// * **Each new answer**, however late, proves that the path works. It closes the window, adapts the timeout, and counts towards `rise`.
///   If answers take longer than `timeout_max_ms`, all probes count as lost at first. The probes then go on during the window, and it
///   ends after one timeout without any answer.
/// * **On a busy line**, any packet that arrives closes the window, for a while after the last answer. A cut lets none arrive.
/// * **On a line that loses packets**, the window lasts until so many are lost that this is no chance. While the [`Meter`] suspects too much
///   loss, probes are sent as often as in a window.
/// * **`Up`** needs `rise` answers in a row, also from `Unknown`. Otherwise a restart of the process would make an unstable path `Up`
///   at once.
/// * **A stall** of this process says nothing about the target. After a stall of more than an interval, the probes under way are
///   forgotten, the window is closed and the row of answers ends, but the state stays. After a shorter stall, the end of the window
///   is postponed by a burst gap, so that answers that wait in the socket's buffer are read first.
/// * **Probes that could not be sent** say nothing about the target either. They close the window. If nothing else happens for as
///   long as a window lasts, the state becomes `Unknown`. That holds through stalls, which the same local fault can cause.
#[derive(Debug, Clone)]
pub struct ProbeMachine {
    timing: ProbeTiming,
    /// Regular probes are sent at whole intervals from this time, also after bursts and stalls. So probes that were
    /// spread over the interval stay spread.
    phase: MonoMs,
    next_send: MonoMs,
    next_seq: u64,
    /// Ordered by `seq`.
    pending: VecDeque<Pending>,
    window: Option<Window>,
    answers_in_row: u32,
    /// The answers to consecutive probes, however late.
    answers_in_sequence: u32,
    answers: u64,
    setback: Option<Setback>,
    /// The first probe that was answered while the state is not `Up`. A loss after it shows that only some are answered.
    first_answered: Option<u64>,
    few_answers_since: Option<MonoMs>,
    may_be_limited: bool,
    /// When other packets last closed a window with several losses. The next one may be over before the counters show them again.
    outlived: Option<MonoMs>,
    /// The time of the last event or reading.
    now: MonoMs,
    highest_answered: Option<u64>,
    /// The round-trip times of earlier probes include a stall of this process, so they are not used.
    sample_from_seq: u64,
    /// When that stall began. Their answers may have waited since then.
    stalled_at: MonoMs,
    /// Since when there was nothing but `NotSent`.
    blind_since: Option<MonoMs>,
    rtt: RttEstimator,
    loss: LossTally,
    meter: Option<Meter>,
    state: Verdict,
    since: MonoMs,
    last_rtt_us: Option<u64>,
    last_answer: Option<MonoMs>,
    last_error: Option<String>,
}

impl ProbeMachine {
    /// A probe in state `Unknown` that is first sent at `first_send`. A caller with many probes spreads these times
    /// over the interval.
    pub fn new(timing: ProbeTiming, now: MonoMs, first_send: MonoMs) -> Self {
        Self {
            timing,
            phase: first_send,
            next_send: first_send,
            next_seq: 0,
            pending: VecDeque::new(),
            window: None,
            answers_in_row: 0,
            answers_in_sequence: 0,
            answers: 0,
            setback: None,
            first_answered: None,
            few_answers_since: None,
            may_be_limited: false,
            outlived: None,
            now,
            highest_answered: None,
            sample_from_seq: 0,
            stalled_at: now,
            blind_since: None,
            rtt: RttEstimator::default(),
            loss: LossTally::default(),
            meter: None,
            state: Verdict::Unknown,
            since: now,
            last_rtt_us: None,
            last_answer: None,
            last_error: None,
        }
    }

    /// Lets the probe measure its line against these limits, or ends that.
    pub fn measure(&mut self, limits: Option<LineLimits>) {
        Meter::follow(&mut self.meter, limits, self.next_seq);
    }

    /// Takes the counters of the line's tunnel, without the bytes of this probe. This can change [`Self::next_deadline`].
    pub fn counted(&mut self, now: MonoMs, counters: Counters) {
        let Some(meter) = &mut self.meter else { return };
        meter.counted(now, counters);
        self.now = now;

        let Some(window) = self.window.as_mut().filter(|window| meter.has_arrival_since(window.opened))
        else {
            return;
        };
        window.has_arrivals = true;
        if meter.is_busy(now) && self.last_answer.is_some_and(|at| now.since_ms(at) < ARRIVALS_COUNT_MS) {
            if window.lost >= FALTERING_LOST {
                self.outlived = Some(now);
            }
            self.close_window(now);
        }
    }

    /// Whether the counters are needed at each event. Otherwise a few readings a second are enough.
    pub fn watches_counters(&self) -> bool {
        self.meter.as_ref().is_some_and(|meter| self.suspects() || meter.is_busy(self.now))
    }

    /// Processes what happened at `now`, and returns what to do. Events that make no sense, such as an answer to a
    /// probe that was never sent, change nothing.
    pub fn handle(&mut self, now: MonoMs, event: Event) -> Effects {
        let before = self.state;
        self.now = now;
        let late_ms = now.since_ms(self.next_deadline());
        if late_ms > self.timing.interval_ms() {
            self.forget_evidence(now);
        }
        match event {
            Event::Timer => {}
            Event::Answered { seq, .. } | Event::Failed { seq, .. } | Event::NotSent { seq, .. }
                if seq >= self.next_seq => {}
            Event::Answered { seq, rtt_us } => self.answered(now, seq, rtt_us),
            Event::Failed { seq, error } => self.failed(now, seq, error),
            Event::NotSent { seq, error } => self.not_sent(now, seq, error),
        }
        self.expire(now);
        self.remember_trouble(now);
        self.end_window(now, late_ms);
        let send = self.send_if_due(now);
        if self.state != before {
            self.since = now;
        }
        Effects { send, changed: (self.state != before).then_some(self.state) }
    }

    /// The time at which [`Self::handle`] must be called at the latest. After a call it is in the future.
    pub fn next_deadline(&self) -> MonoMs {
        let timeouts = self.pending.iter().map(Pending::deadline);
        let send = self.wants_to_send(self.next_send).then_some(self.next_send);
        // A window can also wait for a pending probe or for more probes to send. These have their own deadlines.
        let complete = |window: &Window| window.lost >= window.needed && !self.is_awaited(window);
        let end = self.window.filter(complete).map(|window| window.end);
        let earliest = timeouts.chain(send).chain(end).min();
        // There is always a deadline: only a full `pending` or a complete window prevents sending.
        earliest.unwrap_or(self.next_send)
    }

    pub fn status(&self) -> ProbeStatus {
        let wanted_ms = self.rtt.wanted_ms();
        let timeout_ms = self.timing.bounded_timeout_ms(wanted_ms);
        ProbeStatus {
            state: self.state,
            since: self.since,
            doubtful: self.is_doubtful(),
            last_rtt_us: self.last_rtt_us,
            timeout_ms,
            timeout_clipped: wanted_ms.is_some_and(|ms| ms > timeout_ms),
            window_ms: self.timing.stretched_window_ms(timeout_ms),
            loss_permille: self.loss.permille(),
            lost: self.loss.total,
            last_answer: self.last_answer,
            last_error: self.last_error.clone(),
            line: self.meter.as_ref().and_then(Meter::line),
            packets: self.packets(),
            trouble_since: self.trouble_since(),
            few_answers_since: self.few_answers_since,
            may_be_limited: self.may_be_limited(),
            congested: self.meter.as_ref().is_some_and(|meter| meter.is_congested(self.now)),
            silence: self.meter.as_ref().and_then(Meter::silence),
            bgp: None,
            withdrawn: false,
        }
    }

    pub fn news(&self) -> News {
        News {
            state: self.state,
            is_doubtful: self.is_doubtful(),
            has_trouble: self.trouble_since().is_some(),
            has_few_answers: self.few_answers_since.is_some(),
            may_be_limited: self.may_be_limited(),
            finds_line_bad: self.finds_line_bad(),
        }
    }

    fn may_be_limited(&self) -> bool {
        self.may_be_limited || self.is_doubtful() && self.window.is_some_and(|window| window.has_arrivals)
    }

    /// How many probes were sent, and how many were answered.
    pub const fn packets(&self) -> [u64; 2] {
        [self.next_seq, self.answers]
    }

    /// Only a probe that measures a path says so, because only paths are compared.
    fn trouble_since(&self) -> Option<MonoMs> {
        self.meter.as_ref()?;
        let faltering = self.window.filter(|window| window.lost >= FALTERING_LOST);
        faltering.map(|window| window.began).or(self.setback.map(|setback| setback.began))
    }

    fn remember_trouble(&mut self, now: MonoMs) {
        if let Some(window) = self.window.filter(|_| self.is_doubtful()) {
            self.setback = Some(Setback { began: window.began, last_seen: now });
        } else if let Some(setback) = self.setback.as_mut().filter(|_| self.state == Verdict::Down) {
            setback.last_seen = now;
        }
        self.setback.take_if(|setback| now.since_ms(setback.last_seen) >= TROUBLE_LINGERS_MS);

        if self.state == Verdict::Up || self.last_answer.is_none_or(|at| now.since_ms(at) >= FEW_ANSWERS_MS) {
            self.first_answered = None;
            self.few_answers_since = None;
            self.may_be_limited = false;
        }
    }

    pub fn state(&self) -> Verdict {
        self.state
    }

    /// Whether a window is open: a probe was lost, and a burst checks whether all are.
    pub fn suspects(&self) -> bool {
        self.window.is_some()
    }

    /// Whether at least [`DOUBTFUL_LOST`] packets in a row are lost, and the window is not over.
    pub fn is_doubtful(&self) -> bool {
        self.window.is_some_and(|window| window.lost >= DOUBTFUL_LOST.max(window.needed / 2))
    }

    pub fn finds_line_bad(&self) -> bool {
        self.meter.as_ref().is_some_and(Meter::is_bad)
    }

    /// See [`Meter::lost_for_session_end`].
    pub fn lost_for_session_end(&self) -> u8 {
        self.meter.as_ref().map_or(0, Meter::lost_for_session_end)
    }

    /// How many probes wait for their answer or timeout; never more than [`MAX_PENDING`].
    pub fn pending(&self) -> usize {
        self.pending.len()
    }

    fn answered(&mut self, now: MonoMs, seq: u64, rtt_us: u64) {
        self.answers += 1;
        let silent_ms = self.last_answer.map_or(u64::MAX, |before| now.since_ms(before));
        let arrived = if seq < self.sample_from_seq { self.stalled_at } else { now };
        self.last_answer = self.last_answer.max(Some(arrived));
        self.last_error = None;
        self.blind_since = None;
        self.first_answered.get_or_insert(seq);
        if let Some(meter) = &mut self.meter {
            if self.state != Verdict::Up {
                meter.skip_to(seq);
            }
            meter.answered(now, seq, rtt_us);
        }
        self.sample_round_trip(seq, rtt_us);
        if let Some(probe) = self.take_pending(seq) {
            let in_time = rtt_us <= probe.timeout_ms.saturating_mul(1_000);
            self.loss.note(!in_time);
            self.answers_in_row = if in_time { self.answers_in_row.saturating_add(1) } else { 0 };
        }
        if self.highest_answered < Some(seq) {
            self.answered_newest(now, seq, silent_ms);
        }
        if self.answers_in_row.max(self.answers_in_sequence) >= self.timing.rise() {
            self.state = Verdict::Up;
        }
    }

    /// No queue explains an answer that a later one has overtaken. It is mostly that to a retransmitted SYN, and would make the next failure
    /// wait for the longest timeout (Karn's rule).
    fn sample_round_trip(&mut self, seq: u64, rtt_us: u64) {
        if Some(seq) < self.highest_answered {
            return;
        }

        self.last_rtt_us = Some(rtt_us);
        if seq >= self.sample_from_seq {
            self.rtt.sample(rtt_us);
        }
    }

    /// `silent_ms` is the time since the answer before this one.
    fn answered_newest(&mut self, now: MonoMs, seq: u64, silent_ms: u64) {
        // On a long line, this answer can come before the probes of the gap have timed out.
        if let Some(window) = self.window.filter(|window| self.ends_setback(window, seq, silent_ms)) {
            self.setback = Some(Setback { began: window.began, last_seen: now });
        }
        if self.highest_answered.replace(seq) != seq.checked_sub(1) {
            self.answers_in_sequence = 0;
        }
        if seq >= self.sample_from_seq {
            self.answers_in_sequence = self.answers_in_sequence.saturating_add(1);
        }
        // A limit lets only single pings pass. So those losses were the load's, and a cut must not wait for the counters.
        self.outlived.take_if(|_| self.answers_in_sequence > 1);
        self.close_window(now);
    }

    /// Whether the losses before this answer were many, or the line may have been silent for as long as turns another probe `Down`. On a
    /// long line the burst begins late, so a blip costs only a few probes.
    fn ends_setback(&self, window: &Window, seq: u64, silent_ms: u64) -> bool {
        let lost = seq.saturating_sub(window.first_seq);
        let has_lasted = silent_ms >= self.timing.window_ms();
        lost >= DOUBTFUL_LOST.into() || lost >= FALTERING_LOST.into() && has_lasted
    }

    fn failed(&mut self, now: MonoMs, seq: u64, error: String) {
        self.last_error = Some(error);
        if let Some(probe) = self.take_pending(seq) {
            self.missed(now, probe);
        }
    }

    fn not_sent(&mut self, now: MonoMs, seq: u64, error: String) {
        self.last_error = Some(error);
        let was_pending = self.take_pending(seq).is_some();
        if !was_pending && Some(seq) <= self.highest_answered {
            return;
        }

        self.answers_in_row = 0;
        self.answers_in_sequence = 0;
        self.close_window(now);
        self.skip_sent();
        let blind_since = *self.blind_since.get_or_insert(now);
        if now.since_ms(blind_since) >= self.timing.window_ms() {
            self.state = Verdict::Unknown;
        }
    }

    /// Every probe whose timeout has passed is lost.
    fn expire(&mut self, now: MonoMs) {
        // The timeout adapts, so the deadlines are not always in the order of sending.
        let (expired, waiting): (VecDeque<_>, VecDeque<_>) =
            self.pending.iter().partition(|probe| probe.deadline() <= now);
        if expired.is_empty() {
            return;
        }
        self.pending = waiting;
        for probe in expired {
            self.missed(now, probe);
        }
    }

    fn missed(&mut self, now: MonoMs, probe: Pending) {
        self.loss.note(true);
        self.answers_in_row = 0;
        self.blind_since = None;
        let is_newest = self.highest_answered < Some(probe.seq);
        if self.state != Verdict::Up && self.first_answered.is_some_and(|seq| seq < probe.seq) {
            self.few_answers_since.get_or_insert(now);
        }
        if self.state == Verdict::Down {
            return;
        }
        if let Some(window) = &mut self.window {
            if probe.seq >= window.first_seq {
                window.lost = window.lost.saturating_add(1);
            }
        } else if is_newest {
            // An answer to a later probe would already have proved that the path works.
            self.open_window(now, probe);
        }
    }

    fn open_window(&mut self, now: MonoMs, lost: Pending) {
        let is_overdue = self.last_round_trip_ms() > self.timing.timeout_max_ms();
        let end = match is_overdue {
            true => now.plus_ms(self.timing.window_ms().max(self.timing.timeout_max_ms())),
            false => lost.sent.plus_ms(self.timing.window_ms()),
        };
        self.window = Some(Window {
            first_seq: lost.seq,
            began: lost.sent,
            opened: now,
            is_overdue,
            has_arrivals: self.inherits_arrivals(now, lost) && !planted(Bug::ArrivalsForgotten),
            end,
            lost: 1,
            needed: self.meter.as_ref().map_or(0, Meter::lost_for_down).max(MIN_LOST),
            postponed: 0,
        });
        self.next_send = now.max(lost.sent.plus_ms(self.timing.burst_gap_ms()));
    }

    /// Whether other packets have closed the window of the losses before this one. Its burst is still under way, and can fill a new window
    /// between two readings of the counters.
    fn inherits_arrivals(&self, now: MonoMs, lost: Pending) -> bool {
        // While answers still come, the probes before this one are only waiting in a queue.
        let follows_loss = self.highest_answered.is_some_and(|answered| answered + 1 < lost.seq)
            && self.last_answer <= Some(lost.sent);
        let has_arrival = self.meter.as_ref().is_some_and(|meter| meter.has_arrival_since(lost.sent));

        follows_loss && has_arrival || self.outlived.is_some_and(|at| now.since_ms(at) < ARRIVALS_COUNT_MS)
    }

    fn last_round_trip_ms(&self) -> u64 {
        self.last_rtt_us.unwrap_or(0).div_ceil(1_000)
    }

    /// Whether a window must wait for the timeout of a probe.
    fn is_awaited(&self, window: &Window) -> bool {
        !window.is_overdue && self.pending_of(window) > 0
    }

    fn end_window(&mut self, now: MonoMs, late_ms: u64) {
        let Some(window) = self.window else { return };
        if now < window.end || window.lost < window.needed || self.is_awaited(&window) {
            return;
        }
        let gap_ms = self.timing.burst_gap_ms();
        if late_ms > gap_ms && window.postponed < MAX_POSTPONEMENTS {
            let postponed = window.postponed + 1;
            self.window = Some(Window { end: now.plus_ms(gap_ms), postponed, ..window });
            return;
        }
        self.state = Verdict::Down;
        self.first_answered = None;
        self.may_be_limited = window.has_arrivals;
        self.answers_in_sequence = 0;
        self.close_window(now);
    }

    fn send_if_due(&mut self, now: MonoMs) -> Option<Transmission> {
        if now < self.next_send {
            return None;
        }
        // Probes whose time has passed are skipped.
        self.next_send = self.send_after(now);
        if !self.wants_to_send(now) {
            return None;
        }
        let seq = self.next_seq;
        self.next_seq += 1;
        let timeout_ms = self.timeout_ms();
        self.pending.push_back(Pending { seq, sent: now, timeout_ms });
        Some(Transmission { seq, listen_ms: self.listen_ms(now, timeout_ms) })
    }

    fn listen_ms(&self, now: MonoMs, timeout_ms: u64) -> u64 {
        let useful_ms = self.timing.stretched_window_ms(timeout_ms).max(self.timing.timeout_max_ms());
        let bound_ms = self.timing.burst_gap_ms().saturating_mul(MAX_PENDING as u64);
        let usual_ms = useful_ms.min(bound_ms).max(timeout_ms);

        let is_busy = self.meter.as_ref().is_some_and(|meter| meter.is_busy(now));
        let may_queue = is_busy || self.last_round_trip_ms() > self.timing.timeout_max_ms() / 2;
        let looks_for_late_ones =
            self.state != Verdict::Up && self.next_seq.is_multiple_of(LONG_LISTEN_EVERY);
        if may_queue || looks_for_late_ones { usual_ms.max(QUEUE_MAX_MS) } else { usual_ms }
    }

    /// Whether a probe that is sent at `at` is useful. In a window it must time out before the end, unless too few have
    /// been sent.
    fn wants_to_send(&self, at: MonoMs) -> bool {
        if self.pending.len() >= MAX_PENDING {
            return false;
        }
        self.window.is_none_or(|window| {
            window.is_overdue
                || at.plus_ms(self.timeout_ms()) <= window.end
                || window.lost + self.pending_of(&window) < window.needed
        })
    }

    fn forget_evidence(&mut self, now: MonoMs) {
        self.stalled_at = self.next_deadline();
        self.pending.clear();
        self.answers_in_row = 0;
        self.answers_in_sequence = 0;
        self.sample_from_seq = self.next_seq;
        self.skip_sent();
        self.close_window(now);
        self.next_send = self.slot_after(now);
    }

    fn close_window(&mut self, now: MonoMs) {
        if self.window.take().is_some() {
            self.next_send = self.send_after(now);
        }
    }

    /// The probes that were sent so far say nothing about the line.
    fn skip_sent(&mut self) {
        self.meter.iter_mut().for_each(|meter| meter.skip_to(self.next_seq));
    }

    fn send_after(&self, now: MonoMs) -> MonoMs {
        let tests_loss =
            self.state == Verdict::Up && self.meter.as_ref().is_some_and(Meter::wants_more_probes);
        if self.window.is_some() || tests_loss || self.searches(now) {
            now.plus_ms(self.timing.burst_gap_ms())
        } else {
            self.slot_after(now)
        }
    }

    fn searches(&self, now: MonoMs) -> bool {
        let lately = MonoMs(now.0.saturating_sub(LIVES_MS));
        let lives = self.meter.as_ref().is_some_and(|meter| meter.has_arrival_since(lately));
        self.state == Verdict::Down && lives && self.next_seq % SEARCH.1 < SEARCH.0
    }

    /// The first regular time to send after `now`.
    fn slot_after(&self, now: MonoMs) -> MonoMs {
        if now < self.phase {
            return self.phase;
        }
        let interval_ms = self.timing.interval_ms();
        self.phase.plus_ms((now.since_ms(self.phase) / interval_ms + 1) * interval_ms)
    }

    fn take_pending(&mut self, seq: u64) -> Option<Pending> {
        let place = self.pending.iter().position(|probe| probe.seq == seq)?;
        self.pending.remove(place)
    }

    fn pending_of(&self, window: &Window) -> u32 {
        let count = self.pending.iter().filter(|probe| probe.seq >= window.first_seq).count();
        u32::try_from(count).unwrap_or(u32::MAX)
    }

    fn timeout_ms(&self) -> u64 {
        self.timing.bounded_timeout_ms(self.rtt.wanted_ms())
    }
}
