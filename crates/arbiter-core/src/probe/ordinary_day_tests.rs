//! Probes on lines that work, and don't look so: full ones, and those whose router limits its answers.

use super::rig::{Fate, Random, Rig};
use super::{ProbeStatus, ProbeTiming, read_together};
use crate::evidence::Verdict::{self, Down, Unknown, Up};
use crate::fixture::{policy, probe, tunnel};
use crate::line::Counters;
use crate::policy::{LineLimits, Probe, ProbeKind, Subject};
use crate::rules::proves;
use crate::time::MonoMs;
use std::collections::BTreeMap;

fn timing() -> ProbeTiming {
    ProbeTiming::new(100, 2, 3, 20, 500)
}

fn answer(_: u64, _: MonoMs) -> Fate {
    Fate::Answer { rtt_ms: 30 }
}

fn lose(_: u64, _: MonoMs) -> Fate {
    Fate::Lost
}

/// A probe that measures a line of 30 ms.
struct Probed {
    rig: Rig,
    counters: Counters,
}

/// The bytes that a line sends and receives in each step.
const BACKUP: Counters = Counters { sent: 6_250, received: 130 };
const BACKUP_INTO_A_CUT: Counters = Counters { received: 0, ..BACKUP };
const ONLY_A_SESSION: Counters = Counters { sent: 13, received: 13 };
const STEP_MS: u64 = 10;

impl Probed {
    fn new() -> Self {
        let mut rig = Rig::new(timing());
        rig.machine.measure(Some(LineLimits::default()));
        let mut probed = Self { rig, counters: Counters::default() };
        probed.runs(10_000, ONLY_A_SESSION, answer);
        probed
    }

    fn runs(&mut self, ms: u64, load: Counters, mut fate: impl FnMut(u64, MonoMs) -> Fate) -> ProbeStatus {
        for _ in 0..ms / STEP_MS {
            self.rig.run_for(STEP_MS, &mut fate);
            self.counters.sent += load.sent;
            self.counters.received += load.received;
            self.rig.machine.counted(self.rig.now, self.counters);
        }
        self.rig.machine.status()
    }

    fn down_after_ms(&mut self, load: Counters) -> u64 {
        let steps = (1..1_000).find(|_| self.runs(STEP_MS, load, lose).state == Down);
        steps.unwrap() * STEP_MS
    }
}

/// A queue that grows by `growth` ms in each ms, from `began` on, up to `longest_ms`.
fn queue(began: MonoMs, growth: u64, longest_ms: u64) -> impl Fn(u64, MonoMs) -> Fate {
    move |_, now| Fate::Answer { rtt_ms: 30 + (now.since_ms(began) * growth).min(longest_ms) }
}

#[test]
fn a_queue_that_grows_beyond_the_longest_timeout_keeps_a_probe_up() {
    proves("probe.late-is-alive");
    for longest_ms in [400, 1_000, 3_000] {
        let mut rig = Rig::up(timing(), 30);
        rig.run_for(60_000, queue(rig.now, 1, longest_ms));
        assert_eq!(rig.changes.len(), 1, "{longest_ms} ms: {:?}", rig.changes);
    }
}

#[test]
fn late_answers_make_a_probe_up_and_their_end_makes_it_down() {
    proves("probe.late-is-alive");
    let mut rig = Rig::up(timing(), 30);
    rig.run_until(Down, 300, |_, _| Fate::Answer { rtt_ms: 1_000 });
    rig.run_until(Up, 5_000, |_, _| Fate::Answer { rtt_ms: 1_000 });
    rig.run_for(10_000, |_, _| Fate::Answer { rtt_ms: 1_000 });

    rig.run_until(Down, 3_000, lose);
    let silent_ms = rig.now.since_ms(rig.machine.status().last_answer.unwrap());
    assert!((500..=700).contains(&silent_ms), "{silent_ms}");
}

#[test]
fn a_backup_that_delays_and_drops_probes_is_no_reason_for_doubt() {
    proves("probe.late-is-alive");
    for seed in 0..20 {
        let mut probed = Probed::new();
        let mut random = Random(seed);
        let delayed = queue(probed.rig.now, 4, 1_000);
        for _ in 0..3_000 {
            let status = probed.runs(STEP_MS, BACKUP, |seq, now| {
                if random.permille(300) { Fate::Lost } else { delayed(seq, now) }
            });
            assert_eq!((status.state, status.doubtful), (Up, false), "seed {seed}");
        }

        let line = probed.rig.machine.status().line.unwrap();
        assert_eq!((line.full, line.times_bad), (true, 0), "seed {seed}");
    }
}

#[test]
fn a_cut_is_found_as_soon_on_a_busy_line_and_one_of_one_direction_within_two_seconds() {
    proves("probe.late-is-alive");
    let after_load = |load| {
        let mut probed = Probed::new();
        probed.runs(10_000, BACKUP, answer);
        probed.down_after_ms(load)
    };
    let idle_ms = Probed::new().down_after_ms(ONLY_A_SESSION);
    assert!(idle_ms <= 300, "{idle_ms}");
    assert_eq!(after_load(BACKUP_INTO_A_CUT), idle_ms);
    assert!((1_000..=2_000).contains(&after_load(BACKUP)));
}

#[test]
fn trouble_is_told_long_before_down_and_for_a_moment_after_it() {
    proves("choose.shared-fault");
    let mut probed = Probed::new();
    let cut = probed.rig.now;
    let faltering = probed.runs(180, ONLY_A_SESSION, lose);
    assert_eq!((faltering.state, faltering.trouble_since), (Up, Some(cut.plus_ms(100))));

    probed.runs(5_000, ONLY_A_SESSION, lose);
    let returned = probed.runs(1_000, ONLY_A_SESSION, answer);
    assert_eq!((returned.state, returned.trouble_since), (Up, faltering.trouble_since));
    assert_eq!(returned.few_answers_since, None);
    assert_eq!(probed.runs(1_000, ONLY_A_SESSION, answer).trouble_since, None);
}

/// What a node reports of a ping, and of the session beside it.
fn reported(ping: &ProbeStatus, session: Verdict) -> (Verdict, Verdict) {
    let [ping, session] = corrected(ping, session);
    (ping.state, session.state)
}

fn corrected(ping: &ProbeStatus, session: Verdict) -> [ProbeStatus; 2] {
    corrected_since(ping, session, ping.last_answer.unwrap())
}

fn corrected_since(ping: &ProbeStatus, session: Verdict, since: MonoMs) -> [ProbeStatus; 2] {
    let mut policy = policy();
    let bfd = probe("bfd-1", Subject::Path(tunnel(1)), &[1], "169.254.100.1");
    policy.probes.push(Probe { kind: ProbeKind::Bfd, ..bfd });

    let session = ProbeStatus { state: session, since, ..ProbeStatus::default() };
    let mut states = BTreeMap::from([("inner-1".into(), ping.clone()), ("bfd-1".into(), session)]);
    read_together(&policy, &mut states);
    ["inner-1", "bfd-1"].map(|id| states[&id.into()].clone())
}

#[test]
fn one_answer_a_second_is_enough_while_the_session_lives() {
    proves("probe.session-explains-pings");
    let mut probed = Probed::new();
    let mut next = probed.rig.now;
    let limited = probed.runs(10_000, ONLY_A_SESSION, |seq, now| {
        if now < next {
            return Fate::Lost;
        }
        next = now.plus_ms(1_000);
        answer(seq, now)
    });
    assert_eq!(reported(&limited, Up), (Up, Up));
    assert_eq!(reported(&limited, Down), (Down, Down));
    assert_eq!(reported(&limited, Unknown), (Down, Unknown));

    let unanswered = probed.runs(3_100, ONLY_A_SESSION, lose);
    assert_eq!(reported(&unanswered, Up), (Down, Up), "large packets may be lost");
}

#[test]
fn a_probe_that_starts_behind_a_limit_does_not_stay_unknown() {
    proves("probe.session-explains-pings");
    let mut rig = Rig::new(timing());
    rig.run_for(5_000, |seq, now| if seq % 2 == 0 { answer(seq, now) } else { Fate::Lost });
    assert_eq!(rig.machine.state(), Unknown);
    assert_eq!(reported(&rig.machine.status(), Up), (Up, Up));
}

#[test]
fn the_beginning_of_a_limit_is_no_fault_and_a_cut_does_not_wait_for_the_session() {
    proves("probe.session-explains-pings");
    let mut probed = Probed::new();
    let limited = probed.runs(900, ONLY_A_SESSION, lose);
    assert_eq!(reported(&limited, Up), (Unknown, Up));
    assert_eq!(reported(&limited, Down), (Down, Down));
    assert_eq!(reported(&probed.runs(2_300, ONLY_A_SESSION, lose), Up), (Down, Up));

    let cut = Probed::new().runs(300, Counters::default(), lose);
    assert_eq!(reported(&cut, Up), (Down, Up));
}

#[test]
fn a_session_that_ends_in_a_queue_says_nothing_while_packets_arrive() {
    proves("probe.load-explains-session");
    let mut probed = Probed::new();
    let steady = probed.runs(10_000, BACKUP, answer);
    assert_eq!(reported(&steady, Down), (Up, Down), "this load has no queue");

    let mut probed = Probed::new();
    let delayed = queue(probed.rig.now, 4, 1_000);
    assert_eq!(reported(&probed.runs(250, BACKUP, &delayed), Down), (Up, Unknown));
    assert_eq!(reported(&probed.runs(10_000, BACKUP, &delayed), Down), (Up, Unknown));
    let [ping, _] = corrected(&probed.runs(10, BACKUP, &delayed), Down);
    assert_eq!(ping.trouble_since, ping.last_answer, "the session may have ended by a blip of all lines");
}

#[test]
fn a_probe_whose_regular_times_another_one_takes_still_finds_the_limit() {
    proves("probe.session-explains-pings");
    let mut probed = Probed::new();
    assert_eq!(probed.runs(5_000, ONLY_A_SESSION, lose).state, Down);

    // The router's one answer in 100 ms is free for 30 ms, which have no regular packet of this probe.
    let phase = probed.rig.machine.status().last_answer.unwrap().0 - 30;
    let is_free = |now: MonoMs| (40..70).contains(&((now.0 - phase) % 100));
    let starved = probed
        .runs(10_000, ONLY_A_SESSION, |seq, now| if is_free(now) { answer(seq, now) } else { Fate::Lost });
    assert_eq!(reported(&starved, Up), (Up, Up));
}

#[test]
fn a_limit_that_one_ping_has_found_explains_the_others_of_the_same_router() {
    proves("probe.session-explains-pings");
    let mut policy = policy();
    let small = policy.probes.iter().find(|probe| probe.id.as_str() == "inner-1").unwrap().clone();
    let large = ProbeKind::Icmp { size_bytes: 1_200, dont_fragment: true };
    policy.probes.push(Probe { id: "large".into(), kind: large, ..small.clone() });
    policy.probes.push(Probe { id: "host".into(), target: [10, 10, 3, 10].into(), ..small.clone() });
    policy.probes.push(Probe { id: "bfd".into(), kind: ProbeKind::Bfd, ..small });

    let after = |ms, fate: fn(u64, MonoMs) -> Fate| Probed::new().runs(ms, ONLY_A_SESSION, fate);
    let (healthy, just_lost, lost) = (after(10_000, answer), after(900, lose), after(10_000, lose));
    let now = healthy.last_answer.unwrap();
    let limited = ProbeStatus { few_answers_since: Some(lost.since), last_answer: Some(now), ..lost.clone() };

    for (why, small, large, session, state) in [
        ("the small one has all answers", &limited, &lost, Up, Up),
        ("nothing shows that it is a limit", &limited, &lost, Down, Down),
        ("a limit may have begun", &just_lost, &just_lost, Up, Unknown),
        ("large packets get lost from now on", &healthy, &just_lost, Up, Down),
        ("large packets get lost", &healthy, &lost, Up, Down),
    ] {
        let session = ProbeStatus { state: session, ..ProbeStatus::default() };
        let all = [("inner-1", small), ("large", large), ("host", &lost), ("bfd", &session)];
        let mut states = all.map(|(id, status)| (id.into(), status.clone())).into();
        read_together(&policy, &mut states);
        assert_eq!(
            ["large", "host"].map(|id| states[&id.into()].clone().at(now).state),
            [state, Down],
            "{why}"
        );
    }
}

#[test]
fn lost_pings_begin_no_detour_while_the_session_is_heard() {
    proves("probe.session-explains-pings");
    for (load, session, doubts) in
        [(ONLY_A_SESSION, Up, false), (ONLY_A_SESSION, Unknown, true), (Counters::default(), Up, true)]
    {
        let mut probed = Probed::new();
        let doubtful =
            (0..100).map(|_| probed.runs(STEP_MS, load, lose)).find(|status| status.doubtful).unwrap();
        assert_eq!(corrected(&doubtful, session)[0].doubtful, doubts, "{load:?}, {session}");
    }
}

#[test]
fn a_blip_of_a_long_line_is_trouble_although_an_answer_comes_before_its_timeouts() {
    proves("choose.shared-fault");
    let far = |_, _| Fate::Answer { rtt_ms: 280 };
    for (silent_ms, is_trouble) in [(100, false), (200, true), (400, true)] {
        let mut probed = Probed::new();
        assert_eq!(probed.runs(30_000, ONLY_A_SESSION, far).trouble_since, None);

        probed.runs(silent_ms, ONLY_A_SESSION, lose);
        let after = probed.runs(800, ONLY_A_SESSION, far);
        assert_eq!((after.state, after.trouble_since.is_some()), (Up, is_trouble), "{silent_ms} ms");
    }
}

#[test]
fn a_blip_as_long_as_the_window_is_trouble_wherever_it_begins_between_two_probes() {
    proves("choose.shared-fault");
    for rtt_ms in [2, 30, 50, 70, 90, 120, 180, 280] {
        for phase_ms in (0..100).step_by(10) {
            let line = |_, _| Fate::Answer { rtt_ms };
            let mut probed = Probed::new();
            probed.runs(30_000 + phase_ms, ONLY_A_SESSION, line);

            probed.runs(200, ONLY_A_SESSION, lose);
            let after = probed.runs(800, ONLY_A_SESSION, line);
            assert!(after.trouble_since.is_some(), "round trip {rtt_ms} ms, phase {phase_ms} ms");
        }
    }
}

#[test]
fn a_limit_is_found_on_a_line_so_long_that_the_next_answer_comes_before_each_timeout() {
    proves("probe.session-explains-pings");
    let mut rig = Rig::new(timing());
    rig.run_for(5_000, lose);
    assert_eq!(rig.machine.state(), Down);

    rig.run_for(5_000, |seq, _| if seq % 2 == 0 { Fate::Answer { rtt_ms: 280 } } else { Fate::Lost });
    assert_eq!(reported(&rig.machine.status(), Up), (Up, Up));
}

#[test]
fn a_limit_on_a_busy_line_raises_no_doubt_between_two_readings_of_the_counters() {
    proves("probe.session-explains-pings");
    let mut probed = Probed::new();
    probed.runs(3_000, BACKUP, answer);
    probed.runs(600, BACKUP, lose);

    probed.rig.run_for(100, lose);
    assert!(probed.rig.machine.is_doubtful());
    assert!(probed.rig.machine.status().may_be_limited);

    probed.runs(3_000, BACKUP, answer);
    probed.runs(200, BACKUP_INTO_A_CUT, lose);
    assert!(!probed.rig.machine.status().may_be_limited, "a later cut is noticed as soon as ever");
}

#[test]
fn a_full_line_is_cut_only_if_it_fell_silent_before_its_session_ended() {
    proves("probe.load-explains-session");
    let mut probed = Probed::new();
    let delayed = queue(probed.rig.now, 4, 1_000);
    let both_ways = Counters { received: BACKUP.sent, ..BACKUP };
    probed.runs(10_000, both_ways, &delayed);
    let session = |ping: &ProbeStatus, ended| corrected_since(ping, Down, ended)[1].state;

    let before = probed.rig.now;
    let silent = probed.runs(300, BACKUP_INTO_A_CUT, lose);
    let during = probed.rig.now;
    assert_eq!(session(&silent, before), Unknown, "the router has taken its traffic away");
    assert_eq!(session(&silent, during), Down);

    probed.runs(20, ONLY_A_SESSION, &delayed);
    probed.runs(200, BACKUP_INTO_A_CUT, &delayed);
    let back = probed.runs(500, both_ways, &delayed);
    assert_eq!(session(&back, during), Down, "a blip has ended it, and not the load");
    assert_eq!(session(&back, probed.rig.now), Unknown);
}

#[test]
fn the_first_burst_under_a_new_limit_does_not_make_a_busy_line_look_cut() {
    proves("probe.session-explains-pings");
    let mut probed = Probed::new();
    probed.runs(30_000, BACKUP, |_, _| Fate::Answer { rtt_ms: 90 });

    // The counters close the first window before a probe of its burst has timed out.
    for suspects in [true, false] {
        let step = (0..100).find(|_| {
            probed.runs(STEP_MS, BACKUP, lose);
            probed.rig.machine.suspects() == suspects
        });
        assert!(step.is_some());
    }

    probed.rig.run_for(500, lose);
    assert_eq!(reported(&probed.rig.machine.status(), Up), (Unknown, Up));
}

#[test]
fn a_flood_explains_the_end_of_a_session_as_soon_as_it_can_cause_that() {
    proves("probe.load-explains-session");
    let mut probed = Probed::new();
    probed.runs(10_000, BACKUP, answer);

    let flood = Counters { sent: 4 * BACKUP.sent, ..BACKUP };
    assert_eq!(reported(&probed.runs(200, flood, answer), Down), (Up, Unknown));
}
