//! Instances that EC2 does not start, and instances that AWS has stopped.

use super::reference;
use crate::command::{Cause, Mode, Operation, Outcome, Refusal, RestartEnding};
use crate::evidence::{Evidence, InstanceState, SCHEDULED_STOP, ScheduledEvent};
use crate::fixture::{Cluster, LONG_MS, failed, gateway, instance, policy_with, start, stop};
use crate::health::{Alarm, Code};
use crate::plan::PlannedAction;
use crate::rules::proves;
use crate::time::UnixMs;

const NO_KEY: &str = "Client.InternalError";

/// Twice the longest interval between two starts.
const START_WITHIN_MS: u64 = 120_000;

/// Gateway 1 is dead, its route has moved, and the cluster has stopped it.
fn stopped() -> (Cluster, Evidence) {
    let (mut cluster, healthy) = reference();
    let dead = healthy.dead(1, LONG_MS);
    cluster.does(&dead);
    let dead = dead.points_at(1, 2);
    let id = cluster.intends(stop(1), Cause::Remediate, &dead).unwrap();
    cluster.ended(id, Outcome::Done);
    (cluster, dead)
}

/// Waits until a start is planned, and carries it out. Returns how many seconds that took.
fn starts(cluster: &mut Cluster, evidence: &Evidence, outcome: Outcome) -> u64 {
    let from = cluster.state.log_now();
    while cluster.plan(evidence).actions.is_empty() {
        assert!(cluster.state.log_now().since_ms(from) <= START_WITHIN_MS, "no start is planned");
        cluster.after(500);
    }
    let id = cluster.grants(&cluster.only_action(evidence), evidence).unwrap();
    cluster.ended(id, outcome);
    cluster.state.log_now().since_ms(from) / 1_000
}

fn said(cluster: &Cluster, evidence: &Evidence, code: Code) -> Option<Alarm> {
    cluster.plan(evidence).alarms.into_iter().find(|alarm| alarm.code == code)
}

#[test]
fn an_instance_that_stops_again_after_each_start_is_started_at_growing_intervals() {
    proves("slot.starts-back-off");
    let (mut cluster, dead) = stopped();
    let fallen = dead.clone().stopped_by(1, NO_KEY, "Client error on launch");
    assert_eq!(said(&cluster, &fallen, Code::StartFails), None, "it has not been started yet");
    let waits: Vec<_> = (0..7).map(|_| starts(&mut cluster, &fallen, Outcome::Done)).collect();
    assert_eq!(waits, [0, 5, 10, 20, 40, 60, 60], "seconds");

    let up = dead.clone().silent(1, 0);
    assert_eq!(cluster.plan(&up).close, Some((gateway(1), RestartEnding::Healthy)));
    cluster.closes(1, RestartEnding::Healthy, &up);
    assert_eq!(cluster.state.instances[&instance(1)].start_tries, 0, "the next start does not wait");
    assert_eq!(said(&cluster, &up, Code::StartFails), None);
}

#[test]
fn the_alarm_of_a_failing_start_says_what_ec2_says() {
    let (mut cluster, dead) = stopped();
    let fallen = dead.clone().stopped_by(1, NO_KEY, "Client error on launch");
    starts(&mut cluster, &fallen, Outcome::Done);
    assert_eq!(said(&cluster, &fallen, Code::StartFails), None, "EC2 may still show the state of before");
    cluster.after(4_000);
    let alarm = said(&cluster, &fallen, Code::StartFails).expect("it fell back");
    assert!(alarm.detail.contains("Client.InternalError: Client error on launch"), "{}", alarm.detail);
    starts(&mut cluster, &fallen, Outcome::Done);
    let booting = dead.clone().instance(1, InstanceState::Pending, 9);
    assert!(said(&cluster, &booting, Code::StartFails).is_some(), "it does not end with each attempt");

    // A start that EC2 refuses does not change the recorded reason of the stop.
    let (mut cluster, dead) = stopped();
    let still = dead.stopped_by(1, "Client.UserInitiatedShutdown", "User initiated shutdown");
    let full = |code: &str| Outcome::Failed { code: code.into(), message: "Insufficient capacity.".into() };
    starts(&mut cluster, &still, full("InsufficientInstanceCapacity"));
    let alarm = said(&cluster, &still, Code::StartFails).expect("it is refused");
    let expected = "EC2 refuses to start it: InsufficientInstanceCapacity: Insufficient capacity.";
    assert!(alarm.detail.contains(expected), "{}", alarm.detail);
    starts(&mut cluster, &still, full("RequestLimitExceeded"));
    let alarm = said(&cluster, &still, Code::StartFails).expect("throttling says nothing about the instance");
    assert!(alarm.detail.contains("InsufficientInstanceCapacity"), "{}", alarm.detail);
}

#[test]
fn a_second_restart_is_no_failing_start() {
    let (mut cluster, dead) = stopped();
    let off = dead.clone().instance(1, InstanceState::Stopped, 9);
    starts(&mut cluster, &off, Outcome::Done);
    cluster.after(cluster.state.policy.remediation.boot_grace_ms);
    let id = cluster.intends(stop(1), Cause::Remediate, &dead).unwrap();
    cluster.ended(id, Outcome::Done);
    starts(&mut cluster, &off, Outcome::Done);
    let booting = dead.instance(1, InstanceState::Pending, 9);
    assert_eq!(said(&cluster, &booting, Code::StartFails), None, "it ran after the first start");
}

#[test]
fn an_instance_that_aws_stopped_for_an_event_is_started_and_one_that_a_person_stopped_is_not() {
    proves("slot.start-after-scheduled-stop");
    let (mut cluster, healthy) = reference();
    let down = healthy.dead(1, LONG_MS);
    let by_aws = down.clone().stopped_by(1, SCHEDULED_STOP, "Stopped due to scheduled retirement");
    let by_people = down.stopped_by(1, "Client.UserInitiatedShutdown", "User initiated shutdown");
    cluster.does(&by_people);
    let (by_aws, by_people) = (by_aws.points_at(1, 2), by_people.points_at(1, 2));
    assert_eq!(cluster.plan(&by_people).actions, []);
    let refused = cluster.intends(start(1), Cause::StartOwed, &by_people);
    assert!(matches!(refused, Err(Refusal::Remediation(_))), "{refused:?}");

    let planned = cluster.only_action(&by_aws);
    assert_eq!((&planned.action, planned.cause), (&start(1), Cause::StartOwed));
    assert!(planned.reasons.join("; ").contains("scheduled retirement"), "{planned:?}");
    starts(&mut cluster, &by_aws, Outcome::Done);
    // EC2 can't use the key of its volume any more. The cluster continues as after its own stop.
    let fallen = by_aws.stopped_by(1, NO_KEY, "Client error on launch");
    assert!((0..4).map(|_| starts(&mut cluster, &fallen, failed())).all(|seconds| seconds <= 60));
    assert!(said(&cluster, &fallen, Code::StartFails).is_some());
}

#[test]
fn an_instance_that_a_person_has_stopped_since_raises_no_alarm() {
    let (mut cluster, healthy) = reference();
    let down = healthy.dead(1, LONG_MS);
    let by_people = down.clone().stopped_by(1, "Client.UserInitiatedShutdown", "");
    cluster.does(&by_people);
    let by_aws = down.stopped_by(1, SCHEDULED_STOP, "").points_at(1, 2);
    starts(&mut cluster, &by_aws, Outcome::Done);
    cluster.after(60_000);
    let by_people = by_people.points_at(1, 2);
    assert_eq!(said(&cluster, &by_people, Code::StartFails), None, "there is no next attempt");
}

#[test]
fn an_instance_that_aws_stopped_stays_stopped_if_an_operator_wants_it() {
    proves("slot.start-after-scheduled-stop");
    let by_aws = |cluster: &Cluster| {
        Evidence::healthy(&cluster.state.policy).dead(1, LONG_MS).stopped_by(1, SCHEDULED_STOP, "")
    };
    let is_start = |planned: &PlannedAction| planned.action == start(1);
    let (cluster, _) = reference();
    assert!(cluster.plan(&by_aws(&cluster)).actions.iter().any(is_start), "nobody has asked for it");
    let drain = Operation::Drain { gateway: gateway(1), reason: "it moves".into() };
    let pause = Operation::Pause { reason: "maintenance".into(), for_ms: None };
    for operation in [drain, pause, Operation::SetMode(Mode::Observe)] {
        let (mut cluster, _) = reference();
        let evidence = by_aws(&cluster);
        cluster.told(operation.clone());
        assert!(!cluster.plan(&evidence).actions.iter().any(is_start), "{operation:?}");
        assert!(cluster.intends(start(1), Cause::StartOwed, &evidence).is_err(), "{operation:?}");
    }
    let mut cluster = Cluster::formed(&policy_with(|policy| policy.gateways[0].remediate = false));
    let evidence = by_aws(&cluster);
    assert!(cluster.intends(start(1), Cause::StartOwed, &evidence).is_err());
}

#[test]
fn a_scheduled_event_is_announced_with_its_date_and_what_to_do_before() {
    let (cluster, mut evidence) = reference();
    assert_eq!(said(&cluster, &evidence, Code::EventScheduled), None);
    let not_before = Some(UnixMs(1_767_225_600_000));
    evidence.host(1).event = Some(ScheduledEvent { code: "instance-stop".into(), not_before });
    let alarm = said(&cluster, &evidence, Code::EventScheduled).unwrap();
    assert_eq!(alarm.subject, "strongswan-1");
    assert!(alarm.detail.ends_with("instance-stop, not before 2026-01-01 00:00:00Z"), "{}", alarm.detail);
    assert!(alarm.remedy().contains("arbiterctl gateway restart"), "{}", alarm.remedy());
    // The policy forbids restarts, so the command would be refused.
    let cluster = Cluster::formed(&policy_with(|policy| policy.remediation.enabled = false));
    let alarm = said(&cluster, &evidence, Code::EventScheduled).unwrap();
    assert!(alarm.remedy().starts_with("stop and start i-"), "{}", alarm.remedy());
}
