//! Two sessions with a line between them, in virtual time.

use super::*;
use arbiter_core::evidence::Verdict::{self, Down, Unknown, Up};
use arbiter_core::time::MonoMs;

const USUAL: Times = Times { interval_ms: 50, multiplier: 5 };

/// How long a packet is under way.
const DELAY_MS: u64 = 10;

/// Two ends, each with the packets that are under way to it.
struct Line {
    now: MonoMs,
    ends: [Session; 2],
    under_way: [Vec<(MonoMs, Packet)>; 2],
    /// Whether packets to this end are lost.
    cut: [bool; 2],
    loss_permille: u64,
    random: u64,
    /// What each end has sent, and when.
    sent: [Vec<(MonoMs, Packet)>; 2],
}

impl Line {
    fn new(one: Times, other: Times) -> Self {
        let now = MonoMs(1_000_000);
        Self {
            now,
            ends: [Session::new(7, one, now), Session::new(9, other, now)],
            under_way: Default::default(),
            cut: [false; 2],
            loss_permille: 0,
            random: 42,
            sent: Default::default(),
        }
    }

    fn up(one: Times, other: Times) -> Self {
        let mut line = Self::new(one, other);
        line.run(5_000);
        assert_eq!(line.verdicts(), [Up, Up]);
        line.sent = Default::default();
        line
    }

    fn verdicts(&self) -> [Verdict; 2] {
        [0, 1].map(|end| self.ends[end].status().state)
    }

    fn is_lost(&mut self) -> bool {
        // xorshift64: the low bits of simpler generators repeat too soon.
        self.random ^= self.random << 13;
        self.random ^= self.random >> 7;
        self.random ^= self.random << 17;
        self.random % 1_000 < self.loss_permille
    }

    fn send(&mut self, from: usize, packet: Packet) {
        let read = Packet::decode(&packet.encode()).expect("an end sends correct packets");
        assert_eq!(read, packet);
        if self.sent[from].len() < 10_000 {
            self.sent[from].push((self.now, packet));
        }
        let to = 1 - from;
        if !self.cut[to] && !self.is_lost() {
            self.under_way[to].push((self.now.plus_ms(DELAY_MS), packet));
        }
    }

    /// The next moment at which something happens.
    fn next(&self) -> MonoMs {
        let arrivals = self.under_way.iter().flatten().map(|(at, _)| *at);
        arrivals.chain(self.ends.iter().map(Session::next_deadline)).min().expect("a session has a deadline")
    }

    fn run(&mut self, ms: u64) {
        let end = self.now.plus_ms(ms);
        while self.next() <= end {
            self.now = self.now.max(self.next());
            for to in [0, 1] {
                let now = self.now;
                let (arrived, waiting) = self.under_way[to].iter().partition(|(at, _)| *at <= now);
                self.under_way[to] = waiting;
                for (_, packet) in Vec::<(MonoMs, Packet)>::into_iter(arrived) {
                    if self.ends[to].owns(&packet, true)
                        && let Some(answer) = self.ends[to].receive(now, &packet)
                    {
                        self.send(to, answer);
                    }
                }
                if let Some(packet) = self.ends[to].due(now) {
                    self.send(to, packet);
                }
            }
        }
        self.now = end;
    }

    /// How long it takes until an end is no longer up.
    fn until_down(&mut self, end: usize) -> u64 {
        let began = self.now;
        while self.verdicts()[end] == Up {
            self.run(1);
            assert!(self.now.since_ms(began) < 60_000, "it is up for ever");
        }
        self.now.since_ms(began)
    }

    /// The intervals between the regular packets of an end.
    fn gaps(&self, end: usize) -> Vec<u64> {
        let regular: Vec<_> =
            self.sent[end].iter().filter(|(_, it)| !it.is_final).map(|(at, _)| at).collect();
        regular.windows(2).map(|pair| pair[1].since_ms(*pair[0])).collect()
    }
}

#[test]
fn a_session_comes_up_slowly_and_then_speeds_up() {
    let mut line = Line::new(USUAL, USUAL);
    line.cut = [true; 2];
    line.run(4_900);
    assert_eq!(line.verdicts(), [Unknown, Unknown]);
    assert!(line.gaps(0).iter().all(|gap| (750..=1_000).contains(gap)), "{:?}", line.gaps(0));
    assert!(line.sent[0].iter().all(|(_, packet)| packet.min_tx_us == 1_000_000 && !packet.poll));
    line.run(200);
    assert_eq!(line.verdicts(), [Unknown, Unknown], "it never came up, and says nothing about the line");
    line.cut = [false; 2];
    line.run(1_100);
    assert_eq!(line.verdicts(), [Up, Up]);
    line.run(100);
    line.sent = Default::default();
    line.run(10_000);
    for end in [0, 1] {
        let gaps = line.gaps(end);
        assert!(gaps.len() > 200 && gaps.iter().all(|gap| (38..=39).contains(gap)), "{gaps:?}");
        assert!(gaps.contains(&38) && gaps.contains(&39), "they are spread");
        assert!(line.sent[end].iter().all(|(_, it)| it.min_tx_us == 50_000 && !it.poll), "the poll is over");
    }
}

#[test]
fn the_slower_end_decides_the_interval_and_the_peers_multiplier_the_detection_time() {
    let slow = Times { interval_ms: 300, multiplier: 3 };
    let mut line = Line::up(USUAL, slow);
    line.run(10_000);
    for end in [0, 1] {
        assert!(line.gaps(end).iter().all(|gap| (225..=246).contains(gap)), "{:?}", line.gaps(end));
    }
    assert_eq!([0, 1].map(|end| line.ends[end].status().window_ms), [900, 1_500]);
    line.cut = [true; 2];
    assert!((590..=910).contains(&line.until_down(0)));
}

#[test]
fn a_cut_line_ends_the_session_at_both_ends_and_a_repaired_one_begins_it_again() {
    let mut line = Line::up(USUAL, USUAL);
    line.cut = [true; 2];
    assert!((200..=260).contains(&line.until_down(0)));
    line.run(60);
    assert_eq!(line.verdicts(), [Down, Down]);
    assert_eq!(line.ends[0].status().last_error, None, "a dead line is no fault of the probe");
    // However long the silence was.
    line.run(86_400_000);
    line.cut = [false; 2];
    line.run(1_100);
    assert_eq!(line.verdicts(), [Up, Up]);
}

#[test]
fn an_end_that_still_hears_the_other_one_is_told() {
    let mut line = Line::up(USUAL, USUAL);
    line.cut = [true, false];
    assert!((200..=270).contains(&line.until_down(1)), "the other end hears nothing, and says so");
    assert_eq!(line.verdicts(), [Down, Down]);
    let why = line.ends[1].status().last_error;
    assert!(why.is_some_and(|why| why.contains("receives no BFD packets")));
}

#[test]
fn the_peer_confirms_longer_intervals_before_they_apply() {
    let mut line = Line::up(USUAL, USUAL);
    line.cut = [true, false];
    line.ends[0].set_times(Times { interval_ms: 100, multiplier: 5 });
    line.run(200);
    assert!(line.gaps(0).iter().all(|gap| *gap <= 50), "not confirmed yet: {:?}", line.gaps(0));
    assert!(line.sent[0].iter().all(|(_, packet)| packet.poll && packet.min_tx_us == 100_000));
    line.cut = [false; 2];
    line.run(200);
    line.sent = Default::default();
    line.run(5_000);
    assert_eq!(line.verdicts(), [Up, Up]);
    assert!(line.gaps(0).iter().all(|gap| (75..=78).contains(gap)), "{:?}", line.gaps(0));
}

#[test]
fn a_poll_is_answered_at_once_and_moves_no_regular_packet() {
    let mut line = Line::up(USUAL, USUAL);
    let (before, now) = (line.ends[0].next_deadline(), line.now);
    let poll = Packet { poll: true, ..line.ends[1].packet() };
    let answer = line.ends[0].receive(now, &poll).expect("an answer");
    assert!(answer.is_final && !answer.poll);
    assert_eq!(line.ends[0].next_deadline(), before);
}

#[test]
fn a_peer_that_wants_no_regular_packets_gets_none() {
    let mut line = Line::up(USUAL, USUAL);
    line.cut = [true; 2];
    let (now, quiet) = (line.now, Packet { min_rx_us: 0, ..line.ends[1].packet() });
    line.ends[0].receive(now, &quiet);
    line.run(200);
    assert!(line.sent[0].is_empty());
    line.run(2_000);
    assert!(!line.sent[0].is_empty(), "the peer is gone, and what it said too");
}

#[test]
fn a_peer_that_is_switched_off_is_no_fault_also_when_it_falls_silent() {
    let mut line = Line::up(USUAL, USUAL);
    let (now, off) = (line.now, Packet { state: State::AdminDown, ..line.ends[1].packet() });
    line.ends[0].receive(now, &off);
    line.cut = [true; 2];
    assert_eq!(line.verdicts()[0], Unknown);
    line.run(60_000);
    assert_eq!(line.verdicts()[0], Unknown);
}

#[test]
fn a_peer_that_is_heard_and_hears_nothing_has_not_answered() {
    let mut line = Line::new(USUAL, USUAL);
    line.cut = [false, true];
    line.run(60_000);
    let status = line.ends[0].status();
    assert_eq!((status.state, status.last_answer), (Unknown, None));
}

#[test]
fn a_withdrawal_ends_the_session_at_once_and_its_end_brings_it_back_at_once() {
    for loses_the_first_packet in [false, true] {
        let mut line = Line::up(USUAL, USUAL);
        line.ends[0].set_withdrawn(true, line.now);
        line.cut = [false, loses_the_first_packet];
        line.run(DELAY_MS);
        line.cut = [false; 2];
        line.run(if loses_the_first_packet { 250 } else { 0 });
        assert_eq!(line.verdicts(), [Unknown, Down]);
        line.run(60_000);
        assert_eq!((line.verdicts(), line.ends[0].status().last_error), ([Unknown, Down], None));
        line.ends[0].set_withdrawn(false, line.now);
        line.run(DELAY_MS);
        assert_eq!(line.verdicts(), [Up, Up]);
        line.run(10_000);
        assert!(line.ends.iter().all(|end| line.now.since_ms(end.status().since) >= 10_000));
    }
}

#[test]
fn a_session_that_is_withdrawn_before_it_was_up_says_so_once_the_peer_hears_it() {
    let mut line = Line::new(USUAL, USUAL);
    line.ends[0].set_withdrawn(true, line.now);
    for (cut, is_told) in [([false, true], false), ([false; 2], true)] {
        line.cut = cut;
        line.run(10_000);
        assert_eq!(line.ends[0].status().withdrawn, is_told);
    }
}

#[test]
fn a_peer_that_has_started_anew_is_recognised_by_its_address() {
    let mut line = Line::up(USUAL, USUAL);
    line.ends[1] = Session::new(11, USUAL, line.now);
    line.run(1_500);
    assert_eq!(line.verdicts(), [Up, Up]);
    let stray = Packet { your_discriminator: 9, ..line.ends[0].packet() };
    assert!(!line.ends[1].owns(&stray, true), "it is for the session before");
}

/// In how many of 60 minutes a session ends, if 3 % of the packets are lost.
fn false_alarms(gateway: Times, router: Times) -> u32 {
    let mut line = Line::up(gateway, router);
    line.loss_permille = 30;
    let mut ended = 0;
    for _ in 0..60 {
        line.run(60_000);
        ended += u32::from(line.ends.iter().any(|end| line.now.since_ms(end.status().since) < 60_000));
    }
    ended
}

#[test]
fn packet_loss_of_3_percent_is_no_fault_at_the_usual_times() {
    assert_eq!(false_alarms(USUAL, Times { multiplier: 6, ..USUAL }), 0);
    let short = Times { multiplier: 3, ..USUAL };
    assert!(false_alarms(short, short) > 0, "the test notices multipliers that are too small");
}

/// The table of times in `docs/bfd.md` rests on these numbers.
#[test]
fn with_a_slow_router_fall_decides_how_soon_it_notices_and_how_many_packets_must_be_lost() {
    for (multiplier, notices_ms, packets) in [(3, 900, 3), (4, 1_200, 5), (5, 1_500, 6)] {
        let mut line = Line::up(Times { multiplier, ..USUAL }, Times { interval_ms: 300, multiplier: 6 });
        line.run(10_000);
        assert_eq!(line.ends[1].status().window_ms, notices_ms);
        assert_eq!(line.gaps(0).iter().map(|gap| notices_ms / gap).min(), Some(packets));
    }
}

#[test]
fn a_router_that_sends_slowly_and_receives_quickly_gets_packets_quickly() {
    let mut line = Line::up(USUAL, Times { interval_ms: 300, multiplier: 6 });
    line.cut = [true; 2];
    line.run(DELAY_MS);
    let (now, quick) = (line.now, Packet { min_rx_us: 50_000, ..line.ends[1].packet() });
    line.ends[0].receive(now, &quick);
    line.run(1_000);
    assert!(line.sent[0].len() >= 25, "{:?}", line.gaps(0));
}

#[test]
fn packets_that_no_peer_sends_are_refused() {
    let good = Session::new(7, USUAL, MonoMs(0)).packet().encode();
    assert!(Packet::decode(&good).is_ok());
    let padded = [&good[..], &[0; 8]].concat();
    assert!(Packet::decode(&padded).is_ok());
    let with = |at: usize, value: u8| {
        let mut bytes = good;
        bytes[at] = value;
        Packet::decode(&bytes)
    };
    let wrong = [
        (with(0, 0), "version"),
        (with(1, 0x44), "authenticated"),
        (with(1, 0x41), "several"),
        (with(1, 0xc0), "no session"),
        (with(2, 0), "multiplier"),
        (with(3, 23), "length"),
        (with(3, 25), "length"),
        (with(7, 0), "discriminator"),
        (Packet::decode(&good[..23]), "short"),
        (Packet::decode(&[]), "short"),
    ];
    for (read, why) in wrong {
        assert!(read.is_err_and(|said| said.contains(why)), "{why}: {read:?}");
    }
}

#[test]
fn a_session_whose_line_is_back_comes_up_within_two_round_trips() {
    for silent_ms in (500..1_500).step_by(100) {
        let mut line = Line::up(USUAL, USUAL);
        line.cut = [true; 2];
        line.run(silent_ms);
        assert_eq!(line.verdicts(), [Down, Down]);

        line.cut = [false; 2];
        line.ends[0].hurry();
        line.run(4 * DELAY_MS);
        assert_eq!(line.verdicts(), [Up, Up], "after {silent_ms} ms");
        line.run(5_000);
        line.cut = [true; 2];
        assert!(line.until_down(1) <= 300, "it is fast again");
    }
}

#[test]
fn one_end_can_keep_a_session_up_on_a_flooded_line_and_both_still_notice_a_cut() {
    let lasts = |least_multiplier| {
        let mut line = Line::up(USUAL, Times { multiplier: 6, ..USUAL });
        line.ends[0].set_least_multiplier(least_multiplier);
        line.run(100);

        let began = line.now;
        line.loss_permille = 330;
        line.run(600_000);
        line.ends.iter().all(|end| end.status().state == Up && end.status().since < began)
    };
    assert_eq!([0, 13].map(lasts), [false, true]);

    for end in [0, 1] {
        let mut line = Line::up(USUAL, USUAL);
        line.ends[0].set_least_multiplier(13);
        line.run(100);
        line.cut = [true; 2];
        assert!((600..=700).contains(&line.until_down(end)));
    }
}

#[test]
fn a_peer_is_held_to_a_shorter_interval_only_after_its_poll() {
    for (poll, is_final, expected) in [(true, false, Up), (false, true, Up), (false, false, Down)] {
        let Line { now, ends: [mut own, peer], .. } = Line::up(USUAL, USUAL);
        own.receive(now, &Packet { min_tx_us: 1_000_000, ..peer.packet() });
        own.receive(now, &Packet { poll, is_final, ..peer.packet() });

        own.due(now.plus_ms(1_000));
        assert_eq!(own.status().state, expected, "poll: {poll}, final: {is_final}");
    }
}
