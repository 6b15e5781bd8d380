use super::*;
use crate::speaker::Received;
use SiteNetworks::{Announced, NotYetAnnounced, ShuttingDown, Withdrawn};
use Verdict::{Down, Unknown, Up};
use arbiter_core::destination::Destination;
use arbiter_core::rules::proves;

const LOST: SessionState = Err(Failure::NotEstablished(String::new()));

fn up(networks: SiteNetworks) -> SessionState {
    Ok(Received { networks, prefixes: u32::from(matches!(networks, Announced | ShuttingDown)) })
}

/// What the node reports after it has seen these states.
fn report(states: &[SessionState]) -> ProbeStatus {
    let mut watch = SessionWatch::new(MonoMs(0));
    for state in states {
        watch.look(MonoMs(0), state, OtherSessions::default());
    }

    watch.report(&Session {
        router: [169, 254, 100, 1].into(),
        source: None,
        asn: 64_512,
        peer_asn: 65_000,
        announced: [(Destination::parse("172.16.0.0/16").unwrap(), 1)].into(),
        is_drained: false,
        expected: vec![Destination::parse("10.10.0.0/16").unwrap()],
        own: Vec::new(),
    })
}

/// Each step has its time, the session, the age of another session, and the expected state. Times are seconds.
fn play(steps: &[(u64, SessionState, Option<u64>, Verdict)]) {
    let mut watch = SessionWatch::new(MonoMs(0));
    for (at_s, session, other_s, expected) in steps {
        let others =
            OtherSessions { up_ms: other_s.map(|seconds| seconds * 1_000), ..OtherSessions::default() };
        watch.look(MonoMs(at_s * 1_000), session, others);
        assert_eq!(watch.status().state, *expected, "at {at_s} s");
    }
}

#[test]
fn a_lost_session_counts_only_while_another_one_has_lasted() {
    play(&[
        (0, up(Announced), Some(60), Up),
        (1, LOST, Some(61), Unknown),
        (5, LOST, Some(65), Unknown),
        (6, LOST, Some(66), Down),
        (7, LOST, None, Unknown),
        (60, LOST, Some(1), Unknown),
        (64, LOST, Some(5), Down),
        (65, up(NotYetAnnounced), Some(6), Up),
    ]);
}

#[test]
fn networks_are_lost_only_if_they_were_announced_and_a_new_session_does_not_hide_that() {
    play(&[
        (0, up(NotYetAnnounced), None, Up),
        (99, up(NotYetAnnounced), None, Up),
        (100, up(Withdrawn), None, Up),
        (101, up(Withdrawn), None, Down),
        (102, LOST, Some(60), Down),
        (103, up(NotYetAnnounced), None, Down),
        (104, up(Announced), None, Up),
        (105, LOST, None, Unknown),
        (106, up(NotYetAnnounced), None, Up),
        (141, up(NotYetAnnounced), None, Up),
        (142, up(NotYetAnnounced), None, Down),
    ]);
}

#[test]
fn no_path_is_down_while_all_routers_withdraw_and_announce_at_about_the_same_time() {
    let mut watch = SessionWatch::new(MonoMs(0));
    for (at_ms, networks, none_is_better, expected) in [
        (0, Announced, false, Up),
        (200, Withdrawn, false, Up),
        (400, Withdrawn, true, Unknown),
        (9_000, Withdrawn, true, Unknown),
        (9_200, Withdrawn, false, Unknown),
        (9_400, Announced, false, Up),
    ] {
        watch.look(
            MonoMs(at_ms),
            &up(networks),
            OtherSessions { none_is_better, ..OtherSessions::default() },
        );
        assert_eq!(watch.status().state, expected, "at {at_ms} ms");
    }
}

#[test]
fn a_bird_that_has_long_been_dead_gets_no_new_wait_when_another_session_returns() {
    const DEAD: SessionState = Err(Failure::NotRunning);
    play(&[
        (0, up(Announced), Some(60), Up),
        (1, DEAD, Some(61), Unknown),
        (20, DEAD, None, Unknown),
        (21, DEAD, Some(0), Down),
    ]);
}

#[test]
fn a_graceful_shutdown_counts_until_the_router_ends_it_also_across_its_restart() {
    proves("bgp.graceful-shutdown");
    play(&[
        (0, up(Announced), Some(60), Up),
        (1, up(ShuttingDown), Some(61), Up),
        (2, up(ShuttingDown), Some(62), Down),
        (3, LOST, Some(63), Down),
        (60, up(NotYetAnnounced), Some(120), Down),
        (61, up(Announced), Some(121), Up),
    ]);
}

#[test]
fn without_a_refuge_a_graceful_shutdown_does_not_count_but_a_withdrawal_does() {
    let others = OtherSessions { gains_by_failover: Some(false), ..OtherSessions::default() };
    for (networks, expected) in [(ShuttingDown, Unknown), (Withdrawn, Down)] {
        let mut watch = SessionWatch::new(MonoMs(0));
        for (at_ms, networks) in [(0, Announced), (1_000, networks), (2_000, networks)] {
            watch.look(MonoMs(at_ms), &up(networks), others);
        }
        assert_eq!(watch.status().state, expected, "{networks:?}");
    }
}

#[test]
fn a_silent_standby_is_taken_at_its_last_word() {
    for (last_word, expected) in [(Some(false), Unknown), (Some(true), Down), (None, Down)] {
        let mut watch = SessionWatch::new(MonoMs(0));
        for (at_ms, gains_by_failover) in [(0, last_word), (1_000, None), (2_000, None)] {
            watch.look(
                MonoMs(at_ms),
                &up(ShuttingDown),
                OtherSessions { gains_by_failover, ..OtherSessions::default() },
            );
        }
        assert_eq!(watch.status().state, expected, "{last_word:?}");
    }
}

#[test]
fn only_an_established_session_has_a_signal() {
    let signal = |states: &[SessionState]| report(states).bgp.unwrap().signal;

    assert_eq!(signal(&[up(NotYetAnnounced)]), Some(RouterSignal::NoSiteRoutes));
    assert_eq!(signal(&[up(ShuttingDown)]), Some(RouterSignal::GracefulShutdown));
    assert_eq!(signal(&[up(Announced), LOST, up(NotYetAnnounced)]), None);
    assert_eq!(signal(&[up(NotYetAnnounced), LOST]), None);
}

#[test]
fn a_notification_outlasts_the_errors_of_later_attempts() {
    let mut states = vec![up(Announced), Err(Failure::PrefixLimit(4)), LOST];
    assert!(report(&states).last_error.unwrap().contains("announces 4 prefixes"));

    states.extend([up(Announced), LOST]);
    let later = report(&states);
    assert!(!later.last_error.unwrap().contains("prefixes"));
    assert_eq!(later.bgp.unwrap().last_notification.unwrap(), "Maximum number of prefixes reached");
}
