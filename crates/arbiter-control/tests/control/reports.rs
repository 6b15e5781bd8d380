//! When nodes send reports, and which reports a leader may use after it stood still.

use crate::world::{ALL, ONE, TWO, WITNESS, World, reference};
use arbiter_core::command::Operation;
use arbiter_core::destination::Destination;
use arbiter_core::evidence::Verdict;
use arbiter_core::health::Code;
use arbiter_core::ids::PolicyVersion;
use arbiter_core::policy::{Bgp, Probe, ProbeKind};
use arbiter_core::rules::proves;
use std::time::Duration;
use tokio::time::Instant;

/// Waits until the middle between two reports of node 1, so that the next report is caused by the test.
async fn between_reports(world: &World) {
    let before = world.network.sent(ONE, WITNESS).len();
    world.until("node 1 reports", 200, |w| w.network.sent(ONE, WITNESS).len() > before).await;
    world.pass(40).await;
}

#[tokio::test(start_paused = true)]
async fn a_report_leaves_at_each_transition_and_every_interval() {
    proves("report.at-each-transition");
    let world = World::settled(reference(), WITNESS).await;
    let began = Instant::now();
    world.pass(2_000).await;
    let sent: Vec<_> = world.network.sent(ONE, WITNESS).into_iter().filter(|at| *at >= began).collect();
    let interval = Duration::from_millis(world.policy.timing.report_interval_ms);
    assert!(sent.windows(2).all(|pair| pair[1] - pair[0] <= interval + Duration::from_millis(2)), "{sent:?}");
    assert!(sent.len() <= 25, "{}", sent.len());

    between_reports(&world).await;
    let now = Instant::now();
    world.tunnel(ONE, Verdict::Down);
    world.pass(1).await;
    assert!(world.network.sent(ONE, WITNESS).last().is_some_and(|at| *at >= now), "it was sent at once");
    // The witness passes the report on at once, because it may be the only connection.
    world.pass(5).await;
    assert!(world.network.sent(WITNESS, TWO).last().is_some_and(|at| *at >= now));
}

#[tokio::test(start_paused = true)]
async fn a_flapping_probe_causes_a_limited_number_of_reports() {
    proves("report.at-each-transition");
    let world = World::settled(reference(), WITNESS).await;
    let (reports, steps) = (world.network.sent(ONE, WITNESS).len(), world.log.steps(WITNESS));
    for round in 0..1_000 {
        world.tunnel(ONE, if round % 2 == 0 { Verdict::Unknown } else { Verdict::Up });
        world.pass(1).await;
    }
    let reports = world.network.sent(ONE, WITNESS).len() - reports;
    assert!((80..=105).contains(&reports), "{reports} reports within a second");
    let steps = world.log.steps(WITNESS) - steps;
    assert!(steps < 700, "{steps} steps within a second");
}

/// The leader runs on gateway 1 and gets no more reports. It stands still, and then its own tunnel fails.
async fn moves_after_a_stall_of(stall_ms: u64, phase_ms: u64) -> bool {
    let world = World::settled(reference(), ONE).await;
    world.pass(phase_ms).await;
    world.network.cut(ONE, TWO);
    world.network.cut(ONE, WITNESS);
    // Timers fire late, as after a SIGSTOP.
    tokio::time::advance(Duration::from_millis(stall_ms)).await;
    world.pass(1).await;
    world.tunnel(ONE, Verdict::Down);
    world.pass(60).await;
    !world.cloud.calls().is_empty()
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_stood_still_plans_nothing_until_a_quorum_has_reported() {
    proves("report.stalled-leader-waits");
    for phase_ms in (0..100).step_by(9) {
        assert!(!moves_after_a_stall_of(101, phase_ms).await, "stalled {phase_ms} ms after a report");
        assert!(moves_after_a_stall_of(20, phase_ms).await, "20 ms are no stall");
    }
}

#[tokio::test(start_paused = true)]
async fn the_silence_of_others_does_not_count_while_the_leader_stood_still() {
    proves("report.stalled-leader-waits");
    proves("choose.unknown-grace");
    let world = World::settled(reference(), ONE).await;
    for (a, b) in [(ONE, TWO), (ONE, WITNESS), (TWO, WITNESS)] {
        world.network.cut(a, b);
    }
    let grace_ms = world.policy.timing.unknown_grace_ms;
    world.clocks[&ONE].stall(grace_ms + 1_000);
    // No majority reports, so all reports are from before the stall.
    world.pass(2 * grace_ms).await;
    assert!(world.cloud.calls().is_empty(), "{}", world.dump());
    // The witness reports again, but gateway 2 does not. Its silence counts since the end of the stall.
    world.network.mend(ONE, WITNESS);
    world.until("private-2 leaves its silent gateway", 2_000, |w| w.target("private-2") == "eni-1").await;

    let world = World::settled(reference(), ONE).await;
    world.network.cut(ONE, TWO);
    world.network.cut(TWO, WITNESS);
    world.clocks[&ONE].stall(grace_ms + 1_000);
    world.pass(grace_ms - 100).await;
    assert!(
        world.cloud.calls().is_empty(),
        "a quorum reported, but nobody listened for the grace\n{}",
        world.dump()
    );
    world.until("private-2 leaves its silent gateway", 1_000, |w| w.target("private-2") == "eni-1").await;
}

#[tokio::test(start_paused = true)]
async fn an_idle_loop_makes_few_steps() {
    let world = World::settled(reference(), WITNESS).await;
    let before: Vec<_> = ALL.iter().map(|id| world.log.steps(*id)).collect();
    let (entries, reads) = (world.log.entries().len(), world.cloud.reads_of(ONE).len());
    world.pass(20_000).await;
    for (id, before) in ALL.iter().zip(before) {
        let steps = (world.log.steps(*id) - before) / 20;
        assert!(steps <= 45, "node {id}: {steps} steps a second");
    }
    assert_eq!(world.log.entries().len(), entries, "nothing is written while nothing happens");
    assert!(world.cloud.reads_of(ONE).len() - reads <= 5, "followers look once a reconcile round");
}

#[tokio::test(start_paused = true)]
async fn reports_of_unknown_nodes_are_ignored() {
    let world = World::settled(reference(), WITNESS).await;
    let stranger = arbiter_core::report::Report { node: arbiter_core::ids::NodeId(99), ..Default::default() };
    let known = arbiter_core::report::Report { node: ONE, boot: 7, seq: 0, ..Default::default() };
    for own in [stranger.clone(), known] {
        let batch =
            arbiter_core::report::ReportBatch { own: own.into(), relayed: vec![stranger.clone().into()] };
        assert!(world.control(WITNESS).deliver(batch));
    }
    let snapshot = world.snapshot(WITNESS).await;
    assert!(snapshot.reports.iter().all(|(report, _)| report.node.0 != 99));
}

#[tokio::test(start_paused = true)]
async fn a_probe_that_can_not_be_sent_is_an_alarm_that_names_its_observer() {
    let world = World::settled(reference(), WITNESS).await;
    let broken = |snapshot: &arbiter_control::Snapshot| {
        let alarms = snapshot.alarms.iter().filter(|alarm| alarm.code == Code::ProbeBroken);
        alarms.map(|alarm| format!("{}: {}", alarm.subject, alarm.detail)).collect::<Vec<_>>()
    };
    assert_eq!(broken(&world.snapshot(WITNESS).await), Vec::<String>::new());
    world.probers[&ONE].breaks("gateway-2", "no permission to send ICMP echo");
    world.pass(200).await;
    let expected = ["gateway-2: from strongswan-1: no permission to send ICMP echo"];
    assert_eq!(broken(&world.snapshot(WITNESS).await), expected);
}

#[tokio::test(start_paused = true)]
async fn a_new_probe_that_nobody_answers_moves_no_route_and_an_alarm_names_it() {
    proves("probe.unproven-says-nothing");
    let world = World::settled(reference(), WITNESS).await;
    let mut next = world.policy.clone();
    let mut mute = next.probes.iter().find(|probe| probe.id == "tunnel-1".into()).unwrap().clone();
    mute.id = "mute".into();
    next.probes.push(mute);
    world.probers[&ONE].never_answered("mute");
    let operation = Operation::ApplyPolicy { version: PolicyVersion(2), policy: Box::new(next) };
    world.control(WITNESS).operate("request".into(), "anna".into(), operation).await.unwrap();
    world.pass(70_000).await;
    assert!(world.cloud.calls().is_empty(), "{}", world.dump());
    let alarms = world.snapshot(WITNESS).await.alarms.into_iter();
    let mute: Vec<_> = alarms.filter(|alarm| alarm.code == Code::ProbeUnanswered).collect();
    assert_eq!(mute.len(), 1, "{mute:?}");
    assert_eq!((&*mute[0].subject, &*mute[0].detail), ("mute", "from strongswan-1"));
}

#[tokio::test(start_paused = true)]
async fn a_session_that_is_withdrawn_or_was_never_up_is_named_and_moves_no_route() {
    let world = World::settled(reference(), WITNESS).await;
    let mut next = world.policy.clone();
    for node in [ONE, TWO] {
        let ping = next.probes.iter().find(|it| it.id.as_str() == format!("tunnel-{node}")).unwrap();
        let id = format!("bfd-{node}").as_str().into();
        next.probes.push(Probe { id, kind: ProbeKind::Bfd, interval_ms: 50, fall: 5, ..ping.clone() });
    }
    world.probers[&TWO].never_answered("bfd-2");
    let operation = Operation::ApplyPolicy { version: PolicyVersion(2), policy: Box::new(next) };
    world.operate(WITNESS, operation).await.unwrap();
    world.pass(1_000).await;
    world.probers[&ONE].withdraws("bfd-1");
    world.pass(70_000).await;
    assert!(world.cloud.calls().is_empty(), "{}", world.dump());
    let alarms = world.snapshot(WITNESS).await.alarms;
    let alarms = alarms.iter().filter(|it| it.code != Code::PolicyDiffers);
    let alarms: Vec<_> = alarms.map(|it| (it.code, &*it.subject)).collect();
    assert_eq!(alarms, [(Code::Withdrawn, "tunnel-1"), (Code::WithoutBfd, "bfd-2")]);
}

#[tokio::test(start_paused = true)]
async fn a_bgp_session_is_named_with_its_reason_unless_its_tunnel_is_cut() {
    let mut policy = reference();
    let networks = Vec::from_iter(Destination::parse("172.16.0.0/16"));
    policy.bgp = Some(Bgp { asn: 64_512, peer_asn: 65_000, networks, secret: None });
    for node in [ONE, TWO] {
        let ping = policy.probes.iter().find(|probe| probe.id.as_str() == format!("tunnel-{node}")).unwrap();
        let id = format!("bgp-{node}").as_str().into();
        policy.probes.push(Probe { id, kind: ProbeKind::Bgp { peer_asn: None }, ..ping.clone() });
    }
    let world = World::settled(policy, WITNESS).await;
    let said = async || {
        let mut alarms = world.snapshot(WITNESS).await.alarms.into_iter();
        alarms.find(|alarm| alarm.code == Code::BgpSession).map(|alarm| alarm.detail)
    };

    world.probers[&ONE].hears_no_routes("bgp-1");
    world.pass(30_000).await;
    assert_eq!(said().await, None, "a router may wait before its first update");
    world.pass(6_000).await;
    assert_eq!(said().await.as_deref(), Some("from strongswan-1: no routes"));

    world.probers[&ONE].breaks("bgp-1", "wrong AS number");
    world.pass(11_000).await;
    assert_eq!(said().await.as_deref(), Some("from strongswan-1: wrong AS number"));

    world.probers[&ONE].set("bgp-1", Verdict::Unknown);
    world.pass(1_000).await;
    assert!(said().await.is_some(), "a new verdict does not end the alarm");

    world.probers[&ONE].set("tunnel-1", Verdict::Down);
    world.pass(1_000).await;
    assert_eq!(said().await, None);
}

#[tokio::test(start_paused = true)]
async fn a_node_that_gets_reports_but_no_log_reads_the_routes_after_a_move() {
    let world = World::settled(reference(), WITNESS).await;
    world.log.cut(ONE);
    world.pass(10_000).await;
    let reads = world.cloud.reads_of(ONE).len();
    world.until("a regular read begins", 6_000, |world| world.cloud.reads_of(ONE).len() > reads).await;

    world.tunnel(TWO, Verdict::Down);
    world.pass(1_500).await;
    assert_eq!(world.path("private-2"), "tunnel-1");
    assert!(world.cloud.reads_of(ONE).len() > reads + 1, "its next regular read is five seconds away");
}
