//! The leader examines every node once an hour, and on request, but never during a failover.

use crate::world::{EXAMINATION_MS, ONE, PreflightAnswer, TWO, WITNESS, World, reference};
use arbiter_control::AskError;
use arbiter_core::command::{Mode, Operation};
use arbiter_core::evidence::Verdict;
use arbiter_core::health::{Alarm, Code, Severity};
use std::time::Duration;

const HOUR_MS: u64 = 3_600_000;
/// The time until the first round has ended.
const FIRST_MS: u64 = 60_000 + 3 * EXAMINATION_MS + 3_000;

/// The reference cluster. Its nodes report only every two seconds, so that an hour has fewer steps.
async fn with_rare_reports() -> World {
    let mut policy = reference();
    policy.timing.report_interval_ms = 2_000;
    policy.timing.report_stale_after_ms = 6_000;
    policy.timing.reconcile_interval_ms = 60_000;
    let world = World::begin(policy, WITNESS);
    world.pass(15_000).await;
    assert_eq!(world.state().assignments.len(), 2, "{}", world.dump());
    world
}

fn ms(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).expect("short tests")
}

fn denied() -> Alarm {
    Alarm::new(Code::NotPermitted, "StopInstances", "on i-1: UnauthorizedOperation: no").with_denial_on("i-1")
}

/// The alarms that only a preflight check can raise.
fn examined(alarms: &[Alarm]) -> Vec<&Alarm> {
    alarms.iter().filter(|alarm| alarm.code.is_examined()).collect()
}

#[tokio::test(start_paused = true)]
async fn once_an_hour_the_leader_examines_every_node_and_its_alarms_say_what_was_found() {
    let world = with_rare_reports().await;
    world.examiners.set(TWO, PreflightAnswer::Finds(vec![denied()]));
    world.pass(FIRST_MS).await;
    let runs = world.examiners.runs();
    assert_eq!(runs.iter().map(|visit| visit.of).collect::<Vec<_>>(), [ONE, TWO, WITNESS]);
    assert!(runs.iter().all(|visit| visit.by == WITNESS), "{runs:?}");
    let snapshot = world.snapshot(WITNESS).await;
    let alarms = examined(&snapshot.alarms);
    assert_eq!(alarms.len(), 1, "{:?}", snapshot.alarms);
    assert_eq!(alarms[0].code, Code::NotPermitted);
    assert_eq!(alarms[0].detail, "on i-1: UnauthorizedOperation: no; found by strongswan-2");
    assert_eq!(snapshot.examined.expect("it was made").nodes, ["strongswan-1", "strongswan-2", "witness"]);
    assert_eq!(world.snapshot(ONE).await.examined, None, "a follower leaves it to the leader");
    world.examiners.set(TWO, PreflightAnswer::Finds(vec![]));
    world.pass(FIRST_MS).await;
    let snapshot = world.snapshot(WITNESS).await;
    assert_eq!(examined(&snapshot.alarms), Vec::<&Alarm>::new(), "the alarm ends with its cause");

    world.pass(HOUR_MS).await;
    let runs = world.examiners.runs();
    assert_eq!(runs.len(), 9);
    let apart = runs[6].at - runs[3].at;
    assert!((HOUR_MS..HOUR_MS + 1_100).contains(&ms(apart)), "{apart:?}");
}

#[tokio::test(start_paused = true)]
async fn the_alarm_for_a_gateway_that_did_not_forward_ends_a_minute_after_the_repair() {
    let world = with_rare_reports().await;
    let drops = Alarm::new(Code::NotForwarding, "strongswan-2", "ip_forward is 0");
    world.examiners.set(TWO, PreflightAnswer::Finds(vec![drops]));
    world.pass(FIRST_MS).await;
    assert_eq!(examined(&world.snapshot(WITNESS).await.alarms).len(), 1);
    world.examiners.set(TWO, PreflightAnswer::Finds(vec![]));
    world.pass(FIRST_MS).await;
    assert_eq!(examined(&world.snapshot(WITNESS).await.alarms), Vec::<&Alarm>::new());
    world.pass(3 * FIRST_MS).await;
    assert_eq!(world.examiners.runs().len(), 6, "the next one comes after an hour");
}

#[tokio::test(start_paused = true)]
async fn a_cluster_that_observes_needs_no_permission_to_change_anything() {
    let world = with_rare_reports().await;
    world.operate(WITNESS, Operation::SetMode(Mode::Observe)).await.expect("the leader answers");
    for node in [ONE, TWO, WITNESS] {
        world.examiners.set(node, PreflightAnswer::Finds(vec![denied()]));
    }
    // Longer than the time after which a node examines itself again.
    world.pass(FIRST_MS + 400_000).await;
    assert_eq!(world.examiners.runs().len(), 3, "observe mode needs no further examinations");
    let alarms = world.snapshot(WITNESS).await.alarms;
    assert!(alarms.iter().all(|alarm| alarm.code.urgency() < Severity::Critical), "{alarms:?}");
    let found: Vec<_> =
        examined(&alarms).into_iter().map(|alarm| (alarm.code, alarm.detail.as_str())).collect();
    assert_eq!(found, [(Code::MissingToAct, "StopInstances on i-1")]);

    world.operate(WITNESS, Operation::SetMode(Mode::Act)).await.expect("the leader answers");
    world.pass(100).await;
    let alarms = world.snapshot(WITNESS).await.alarms;
    let codes: Vec<_> = examined(&alarms).into_iter().map(|alarm| alarm.code).collect();
    assert_eq!(codes, [Code::NotPermitted], "now it is needed");
}

#[tokio::test(start_paused = true)]
async fn a_failover_in_the_middle_of_an_examination_is_as_fast_as_ever() {
    let world = World::settled(reference(), WITNESS).await;
    for node in [ONE, TWO, WITNESS] {
        world.examiners.set(node, PreflightAnswer::NeverEnds);
    }
    world.pass(60_000).await;
    world.until("the first round", 10_000, |w| !w.examiners.runs().is_empty()).await;
    world.tunnel(ONE, Verdict::Down);
    let ms = world.until("private-1 moves", 1_000, |w| w.target("private-1") == "eni-2").await;
    assert!(ms <= 100, "{ms} ms");
    world.pass(40_000).await;
    let snapshot = world.snapshot(WITNESS).await;
    let told: Vec<_> =
        examined(&snapshot.alarms).iter().map(|alarm| (alarm.code, alarm.detail.clone())).collect();
    assert_eq!(told, vec![(Code::NotExamined, "no answer within 10 s".to_owned()); 3]);
    world.check_safety();
}

#[tokio::test(start_paused = true)]
async fn a_round_that_is_due_waits_until_nothing_is_being_done() {
    let mut world = with_rare_reports().await;
    world.pass(FIRST_MS).await;
    assert_eq!(world.examiners.runs().len(), 3);
    // A gateway dies, and is being restarted when the hour is over.
    let due = world.examiners.runs()[0].at + Duration::from_millis(HOUR_MS);
    tokio::time::sleep_until(due - Duration::from_secs(20)).await;
    world.host_dies(ONE).await;
    tokio::time::sleep_until(due + Duration::from_secs(2)).await;
    assert!(world.state().slot.is_some(), "{}", world.dump());
    assert_eq!(world.examiners.runs().len(), 3, "nothing is examined meanwhile");
    world.host_returns(ONE);
    world.pass(50_000).await;
    assert!(world.state().slot.is_none(), "{}", world.dump());
    assert_eq!(world.examiners.runs().len(), 3);
    world.pass(20_000).await;
    assert_eq!(world.examiners.runs().len(), 6, "but soon after");
}

#[tokio::test(start_paused = true)]
async fn requests_at_the_same_time_share_one_examination() {
    let world = World::settled(reference(), WITNESS).await;
    world.examiners.set(ONE, PreflightAnswer::Finds(vec![denied()]));
    let (seat, other_seat) = (world.control(WITNESS), world.control(WITNESS));
    let (first, second) = tokio::join!(seat.examine(), other_seat.examine());
    let first = first.expect("the leader examines");
    assert_eq!(Ok(&first), second.as_ref());
    assert_eq!(first.findings.len(), 1, "{first:?}");
    assert_eq!(first.findings[0].said_by, ["strongswan-1"]);
    world.pass(1_000).await;
    let again = world.control(WITNESS).examine().await.expect("the last one stands");
    assert!((1_000..2_000).contains(&again.age_ms), "{}", again.age_ms);
    assert_eq!(world.examiners.runs().len(), 3);
    world.pass(1_000).await;
    world.control(WITNESS).examine().await.expect("anew");
    assert_eq!(world.examiners.runs().len(), 6);
    let refused = world.control(ONE).examine().await;
    assert_eq!(refused, Err(AskError::NotLeader { leader: Some(WITNESS) }));
}

#[tokio::test(start_paused = true)]
async fn a_node_that_is_silent_or_fails_is_named_and_does_not_delay_the_examination() {
    let mut world = World::settled(reference(), WITNESS).await;
    world.examiners.set(WITNESS, PreflightAnswer::Panics);
    world.examiners.set(TWO, PreflightAnswer::Fails("its program is older"));
    world.host_dies(ONE).await;
    world.pass(2_000).await;
    let examined = world.control(WITNESS).examine().await.expect("the leader examines");
    let silent: Vec<_> = examined.findings.iter().filter(|it| it.alarm.code == Code::NotExamined).collect();
    let words: Vec<_> = silent.iter().map(|it| (&*it.alarm.subject, &*it.alarm.detail)).collect();
    assert_eq!(
        words,
        [
            ("strongswan-1", "it is unreachable"),
            ("strongswan-2", "its program is older"),
            ("witness", "the preflight check panicked: see the log")
        ]
    );
    assert_eq!(examined.nodes, Vec::<String>::new());
    assert!(examined.findings.iter().any(|it| it.alarm.code == Code::NodeSilent), "{examined:?}");
    assert_eq!(world.examiners.runs().iter().filter(|visit| visit.of == ONE).count(), 0, "nobody asks it");
}

#[tokio::test(start_paused = true)]
async fn a_node_with_too_many_findings_says_how_many_are_left_out() {
    let world = World::settled(reference(), WITNESS).await;
    let many = (0..250).map(|n| Alarm::new(Code::Shadowed, format!("private-{n}"), "by 10.10.4.0/24"));
    world.examiners.set(ONE, PreflightAnswer::Finds(many.chain([denied()]).collect()));
    let examined = world.control(WITNESS).examine().await.expect("the leader examines");
    assert_eq!(examined.findings[0].alarm.code, Code::NotPermitted, "the most urgent is kept");
    let left_out = examined.findings.iter().find(|it| it.alarm.code == Code::NotExamined).expect("said");
    assert_eq!(left_out.alarm.detail, "51 more findings are left out");
    assert_eq!(examined.findings.len(), 201);
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_examines_anew_and_the_old_one_forgets() {
    let world = World::settled(reference(), WITNESS).await;
    world.examiners.set(ONE, PreflightAnswer::Finds(vec![denied()]));
    world.pass(FIRST_MS).await;
    assert!(world.snapshot(WITNESS).await.examined.is_some());
    world.log.elect(TWO);
    world.pass(3_000).await;
    assert_eq!(world.snapshot(WITNESS).await.examined, None);
    assert_eq!(world.snapshot(TWO).await.examined, None);
    world.pass(FIRST_MS).await;
    let snapshot = world.snapshot(TWO).await;
    assert_eq!(examined(&snapshot.alarms).len(), 1, "{:?}", snapshot.alarms);
    assert!(world.examiners.runs()[3..].iter().all(|visit| visit.by == TWO));
}

#[tokio::test(start_paused = true)]
async fn a_node_that_has_missed_an_examination_raises_no_alarm_when_it_is_back_and_is_examined_later() {
    let mut world = World::settled(reference(), TWO).await;
    world.kill(WITNESS);
    world.pass(FIRST_MS).await;
    assert_eq!(examined(&world.snapshot(TWO).await.alarms).len(), 1);

    world.start(WITNESS);
    world.pass(1_000).await;
    assert_eq!(examined(&world.snapshot(TWO).await.alarms).len(), 0);

    world.pass(FIRST_MS).await;
    assert!(world.examiners.runs().iter().any(|visit| visit.by == TWO && visit.of == WITNESS));
}

#[tokio::test(start_paused = true)]
async fn failed_status_checks_are_forgotten_when_their_gateway_returns() {
    let mut world = World::settled(reference(), WITNESS).await;
    let impaired = ["strongswan-1", "strongswan-2"].map(|name| Alarm::new(Code::InstanceImpaired, name, ""));
    world.examiners.set(WITNESS, PreflightAnswer::Finds(impaired.to_vec()));
    world.kill(ONE);
    world.pass(FIRST_MS).await;
    assert_eq!(examined(&world.snapshot(WITNESS).await.alarms).len(), 3);

    world.start(ONE);
    world.pass(1_000).await;
    let alarms = world.snapshot(WITNESS).await.alarms;
    let subjects: Vec<_> = examined(&alarms).iter().map(|alarm| &alarm.subject).collect();
    assert_eq!(subjects, ["strongswan-2"]);
}
