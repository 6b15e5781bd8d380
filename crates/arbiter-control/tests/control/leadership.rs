//! Elections and leadership transfers that the control loop requests.

use crate::world::{ALL, CallFate, ONE, PreflightAnswer, TWO, WITNESS, World, reference};
use arbiter_control::AskError;
use arbiter_control::provider::{Mutation, ProviderErrorKind};
use arbiter_core::evidence::{Ending, Verdict};
use arbiter_core::health::{Alarm, Code};
use arbiter_core::ids::NodeId;
use arbiter_core::rules::proves;

#[tokio::test(start_paused = true)]
async fn a_leader_that_cannot_reach_the_provider_transfers_the_leadership() {
    proves("lead.handover-when-unreachable");
    let world = World::settled(reference(), WITNESS).await;
    world.cloud.refuse(WITNESS, Some(ProviderErrorKind::Unreachable));
    let ms = world.until("it hands over", 20_000, |w| !w.log.handovers().is_empty()).await;
    assert!(ms <= 12_000, "{ms}");
    let (from, to) = world.log.handovers()[0];
    assert_eq!(from, WITNESS);
    world.until("the successor leads", 1_000, |w| w.state().tenure.node == to).await;
    // The leadership does not return at once, although the witness works again.
    world.cloud.refuse(WITNESS, None);
    world.pass(30_000).await;
    assert_eq!(world.log.handovers().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_leader_whose_call_gets_no_answer_hands_over_before_it_calls_again_and_again() {
    proves("lead.handover-when-unreachable");
    let world = World::settled(reference(), WITNESS).await;
    world.cloud.refuse(WITNESS, Some(ProviderErrorKind::Unreachable));
    world.cloud.decide(|node, _| (node == WITNESS).then_some(CallFate::NoAnswer { applies_after_ms: None }));
    world.tunnel(ONE, Verdict::Down);
    let ms = world.until("it hands over", 10_000, |w| !w.log.handovers().is_empty()).await;
    assert!(ms <= 3_000, "{ms}");
    world.until("the route moves", 1_000, |w| w.target("private-1") == "eni-2").await;
    let calls = world.cloud.calls();
    assert!(calls.iter().filter(|call| call.by == WITNESS).count() <= 2, "{calls:?}");
    let named = async || {
        let alarms = world.snapshot(world.state().tenure.node).await.alarms.into_iter();
        alarms.filter(|it| it.code == Code::NodeWithoutProvider).map(|it| it.subject).collect::<Vec<_>>()
    };
    world.pass(3_000).await;
    assert_eq!(named().await, ["witness"]);
    world.cloud.refuse(WITNESS, None);
    world.pass(5_000).await;
    assert!(named().await.is_empty());
    // If the other nodes are cut off too, the first one is no longer named.
    world.cloud.refuse(WITNESS, Some(ProviderErrorKind::Unreachable));
    world.pass(30_000).await;
    assert_eq!(named().await, ["witness"]);
    ALL.iter().for_each(|node| world.cloud.refuse(*node, Some(ProviderErrorKind::Unreachable)));
    world.pass(10_000).await;
    assert!(named().await.is_empty());
    world.check_safety();
}

#[tokio::test(start_paused = true)]
async fn no_node_is_named_when_the_provider_fails_for_all_and_comes_back() {
    // A new leader reads at another time than the other nodes.
    let world = World::settled(reference(), ONE).await;
    for fault in [Some(ProviderErrorKind::Unreachable), None].repeat(3) {
        ALL.iter().for_each(|node| world.cloud.refuse(*node, fault));
        for _ in 0..70 {
            world.pass(200).await;
            for node in ALL {
                let alarms = world.snapshot(node).await.alarms;
                assert!(alarms.iter().all(|it| it.code != Code::NodeWithoutProvider), "{alarms:?}");
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn one_call_without_an_answer_is_no_reason_to_hand_over() {
    proves("lead.handover-when-unreachable");
    let world = World::settled(reference(), WITNESS).await;
    let mut lost = false;
    world.cloud.decide(move |_, _| {
        let first = !std::mem::replace(&mut lost, true);
        first.then_some(CallFate::NoAnswer { applies_after_ms: None })
    });
    world.tunnel(ONE, Verdict::Down);
    world.until("the route moves", 5_000, |w| w.target("private-1") == "eni-2").await;
    world.pass(5_000).await;
    assert!(world.log.handovers().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_voter_that_is_heard_and_stores_nothing_is_named_and_does_not_count() {
    let world = World::settled(reference(), WITNESS).await;
    let seen = async || {
        let snapshot = world.snapshot(WITNESS).await;
        let of = |code| snapshot.alarms.iter().find(|alarm| alarm.code == code).cloned();
        (snapshot.working_voters().len(), of(Code::NotStoring), of(Code::QuorumAtRisk))
    };
    assert_eq!(seen().await, (3, None, None));
    world.log.store_nothing(TWO);
    world.pass(1_000).await;
    let (working, named, at_risk) = seen().await;
    let (named, at_risk) = (named.expect("it is named"), at_risk.expect("one more would be too many"));
    assert_eq!((working, &*named.subject), (2, "strongswan-2"));
    assert!(named.detail.contains("lacks 5 log entries") && named.remedy().contains("10.0.0.7"), "{named}");
    assert!(at_risk.remedy().contains("strongswan-2"), "{at_risk}");
}

#[tokio::test(start_paused = true)]
async fn a_new_voter_counts_only_when_its_promotion_is_complete() {
    let mut snapshot = World::settled(reference(), WITNESS).await.snapshot(WITNESS).await;
    snapshot.view.joint = Some([[WITNESS, TWO].into(), snapshot.view.voters.clone()]);
    assert_eq!(snapshot.working_voters(), [WITNESS, TWO].into());
}

#[tokio::test(start_paused = true)]
async fn a_voter_that_returns_gets_time_to_store_what_it_has_missed() {
    let mut world = World::settled(reference(), TWO).await;
    world.kill(WITNESS);
    world.log.store_nothing(WITNESS);
    world.pass(5_000).await;
    world.start(WITNESS);

    for (after_ms, is_named) in [(1_000, false), (2_000, true)] {
        world.pass(after_ms).await;
        let alarms = world.snapshot(TWO).await.alarms;
        assert_eq!(alarms.iter().any(|alarm| alarm.code == Code::NotStoring), is_named, "{alarms:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_with_a_slow_disk_transfers_the_leadership_and_all_nodes_name_it() {
    proves("lead.slow-disk-last");
    let world = World::settled(reference(), WITNESS).await;
    world.log.set_disk(WITNESS, Some(600));
    world.until("it hands over", 3_000, |w| !w.log.handovers().is_empty()).await;
    let (from, to) = world.log.handovers()[0];
    assert_eq!(from, WITNESS);
    world.until("the successor leads", 1_000, |w| w.state().tenure.node == to).await;
    let slow = async |node| {
        let alarms = world.snapshot(node).await.alarms.into_iter();
        let slow = alarms.filter(|alarm| alarm.code == Code::DiskSlow);
        slow.map(|alarm| (alarm.subject, alarm.detail)).collect::<Vec<_>>()
    };
    for node in ALL {
        let whose = ("witness".to_owned(), "the slowest recent write took 600ms".to_owned());
        assert_eq!(slow(node).await, [whose], "as {node:?} sees it");
    }
    world.log.set_disk(WITNESS, None);
    world.pass(2_000).await;
    for node in ALL {
        assert_eq!(slow(node).await, []);
    }
    assert_eq!(world.log.handovers().len(), 1, "not back at once");
    world.check_safety();
}

#[tokio::test(start_paused = true)]
async fn throttling_or_a_denial_for_all_nodes_causes_no_transfer_and_no_extra_reads() {
    proves("lead.never-for-throttling");
    for (kind, whom) in [(ProviderErrorKind::Throttled, &[WITNESS][..]), (ProviderErrorKind::Denied, &ALL)] {
        let world = World::settled(reference(), WITNESS).await;
        whom.iter().for_each(|node| world.cloud.refuse(*node, Some(kind)));
        world.pass(world.policy.timing.reconcile_interval_ms).await;
        let reads = world.cloud.reads_of(WITNESS).len();
        world.pass(60_000).await;
        assert!(world.log.handovers().is_empty(), "{kind:?}");
        let reads = world.cloud.reads_of(WITNESS).len() - reads;
        assert!((8..=20).contains(&reads), "{reads} reads within a minute");
        let snapshot = world.snapshot(WITNESS).await;
        let codes = [Code::ProviderThrottled, Code::ProviderDenied];
        assert!(snapshot.alarms.iter().any(|alarm| codes.contains(&alarm.code)), "{:?}", snapshot.alarms);
    }
}

/// These nodes may not change routes. Their examinations find it, and EC2 refuses their calls.
pub fn may_change_no_route(world: &World, nodes: &'static [NodeId]) {
    let missing = Alarm::new(Code::NotPermitted, "ReplaceRoute", "told to");
    nodes.iter().for_each(|node| world.examiners.set(*node, PreflightAnswer::Finds(vec![missing.clone()])));
    world.cloud.decide(|node, call| {
        let denied = nodes.contains(&node) && matches!(call.mutation, Mutation::SetRoute { .. });
        denied.then_some(CallFate::Denied)
    });
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_may_not_change_routes_transfers_the_leadership() {
    proves("lead.handover-when-denied");
    proves("lead.not-back-at-once");
    let world = World::settled(reference(), WITNESS).await;
    may_change_no_route(&world, &[WITNESS]);
    world.tunnel(ONE, Verdict::Down);
    let ms = world.until("another moves the route", 10_000, |w| w.target("private-1") == "eni-2").await;
    assert!(ms <= 3_000, "{ms}");
    let denied = world.cloud.calls().iter().filter(|called| called.by == WITNESS).count();
    assert!(denied <= 3, "{denied} attempts of a leader that may not");
    world.pass(1_000).await;
    let named = |snapshot: &arbiter_control::Snapshot| {
        snapshot.alarms.iter().any(|alarm| alarm.code == Code::ProviderDenied && alarm.subject == "witness")
    };
    assert!(
        named(&world.snapshot(ONE).await) && named(&world.snapshot(TWO).await),
        "the alarm names the node"
    );
    world.pass(330_000).await;
    assert_eq!(world.log.handovers().len(), 1, "without the permission: {}", world.dump());
    // The witness gets the permission.
    world.cloud.reset_fates();
    world.examiners.set(WITNESS, PreflightAnswer::Finds(Vec::new()));
    world.until("it leads again", 700_000, |w| w.log.leader() == Some(WITNESS)).await;
    assert!(!named(&world.snapshot(ONE).await));
    world.check_safety();
}

#[tokio::test(start_paused = true)]
async fn if_no_node_may_change_routes_the_leadership_stays() {
    proves("lead.never-for-throttling");
    let world = World::settled(reference(), WITNESS).await;
    may_change_no_route(&world, &ALL);
    world.tunnel(ONE, Verdict::Down);
    world.pass(330_000).await;
    assert_eq!(world.log.handovers(), [], "{}", world.dump());
}

#[tokio::test(start_paused = true)]
async fn a_leader_without_credentials_or_without_permission_to_restart_gateways_transfers_the_leadership() {
    proves("lead.handover-when-denied");
    let world = World::settled(reference(), WITNESS).await;
    world.cloud.refuse(WITNESS, Some(ProviderErrorKind::NoCredentials));
    let look_ms = world.policy.timing.reconcile_interval_ms;
    world.until("it hands over", look_ms + 2_500, |w| !w.log.handovers().is_empty()).await;

    let mut world = World::settled(reference(), WITNESS).await;
    let missing = Alarm::new(Code::NotPermitted, "StartInstances", "told to");
    world.examiners.set(WITNESS, PreflightAnswer::Finds(vec![missing]));
    world.cloud.refuse_restarts(Some("StartInstances: UnauthorizedOperation"));
    world.host_dies(ONE).await;
    world.until("it hands over", 20_000, |w| !w.log.handovers().is_empty()).await;
    assert_eq!(world.log.handovers(), [(WITNESS, TWO)]);
    world.cloud.refuse_restarts(None);
    world.until("the other restarts the gateway", 90_000, |w| !w.instance_calls().is_empty()).await;
    world.check_safety();
}

#[tokio::test(start_paused = true)]
async fn the_witness_leads_from_the_forming_on_and_again_after_an_upgrade() {
    proves("lead.witness-gets-it-back");
    let world = World::begin(reference(), ONE);
    world.log.release();
    let ms = world.until("the witness leads", 5_000, |w| w.state().tenure.node == WITNESS).await;
    assert!(ms <= 1_500, "{ms}");
    world.pass(330_000).await;
    assert_eq!(world.log.handovers(), [(ONE, WITNESS)]);

    let mut world = World::settled(reference(), WITNESS).await;
    world.control(WITNESS).announce(Ending::Process).await.expect("it runs");
    world.pass(5).await;
    world.kill(WITNESS);
    world.log.cut(WITNESS);
    world.until("a gateway leads", 5_000, |w| w.log.leader().is_some()).await;
    world.pass(3_000).await;
    world.start(WITNESS);
    world.log.mend(WITNESS);
    let ms = world.until("the witness leads again", 10_000, |w| w.state().tenure.node == WITNESS).await;
    assert!(ms <= 1_500, "{ms}");
    assert_eq!(world.log.handovers().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_witness_that_has_just_failed_waits_for_five_minutes() {
    proves("lead.witness-gets-it-back");
    let mut world = World::settled(reference(), WITNESS).await;
    world.kill(WITNESS);
    world.log.cut(WITNESS);
    world.until("a gateway leads", 5_000, |w| w.log.leader().is_some()).await;
    world.pass(3_000).await;
    world.start(WITNESS);
    world.log.mend(WITNESS);
    world.pass(290_000).await;
    assert!(world.log.handovers().is_empty());
    world.until("the witness leads again", 20_000, |w| w.log.leader() == Some(WITNESS)).await;
}

#[tokio::test(start_paused = true)]
async fn only_a_majority_that_hears_no_leader_elects_a_new_one() {
    proves("lead.pre-vote");
    proves("lead.witness-first");
    let mut world = World::settled(reference(), ONE).await;
    assert!(world.log.campaigns().is_empty());
    world.kill(ONE);
    world.log.cut(ONE);
    let ms = world.until("another leads", 5_000, |w| w.log.leader().is_some()).await;
    assert_eq!(world.log.leader(), Some(WITNESS));
    assert!(ms < 1_600, "{ms}");
    // A gateway that hears no node does not call an election.
    let world = World::settled(reference(), ONE).await;
    world.log.cut(TWO);
    world.network.cut(TWO, ONE);
    world.network.cut(TWO, WITNESS);
    world.pass(30_000).await;
    assert!(world.log.campaigns().is_empty());
}

#[tokio::test(start_paused = true)]
async fn an_operator_hands_over_to_a_voter_only() {
    let world = World::settled(reference(), WITNESS).await;
    for wrong in [WITNESS, arbiter_core::ids::NodeId(9)] {
        let answer = world.control(WITNESS).hand_over(wrong).await;
        assert!(
            matches!(&answer, Err(AskError::Refused(why)) if why.contains("not another voter")),
            "{answer:?}"
        );
    }
    let answer = world.control(ONE).hand_over(TWO).await;
    assert_eq!(answer, Err(AskError::NotLeader { leader: Some(WITNESS) }));
    assert_eq!(world.control(WITNESS).hand_over(TWO).await, Ok(()));
    assert_eq!(world.log.leader(), Some(TWO));
}

#[tokio::test(start_paused = true)]
async fn a_full_mailbox_drops_reports_refuses_requests_and_recovers() {
    let world = World::settled(reference(), WITNESS).await;
    let control = world.control(WITNESS);
    // No task runs between these calls, so the mailbox fills up.
    let taken = (0..2_000).filter(|_| control.deliver(arbiter_core::report::ReportBatch::default())).count();
    assert!((256..2_000).contains(&taken), "{taken}");
    assert!(matches!(control.snapshot().await, Err(AskError::Unavailable(_))));
    world.pass(50).await;
    assert!(control.snapshot().await.is_ok());
    assert!(ALL.iter().all(|id| world.log.steps(*id) > 0));
}

#[tokio::test(start_paused = true)]
async fn nodes_without_a_leader_and_leaders_without_a_majority_raise_an_alarm() {
    let world = World::settled(reference(), WITNESS).await;
    let lacks = |snapshot: &arbiter_control::Snapshot| {
        snapshot.alarms.iter().any(|alarm| alarm.code == Code::NoLeader)
    };
    for node in ALL {
        assert!(!lacks(&world.snapshot(node).await), "{node}");
    }
    world.log.cut(ONE);
    world.pass(3_000).await;
    assert!(lacks(&world.snapshot(ONE).await), "it hears nobody, whomever Raft names");
    assert!(!lacks(&world.snapshot(WITNESS).await), "two of three are a quorum");
    world.log.cut(WITNESS);
    world.pass(3_000).await;
    assert!(lacks(&world.snapshot(WITNESS).await), "it still considers itself leader");
}

/// Among five voters the old leader steps down before its successor has all votes that it needs.
#[tokio::test(start_paused = true)]
async fn a_leader_does_not_stand_against_its_own_successor() {
    proves("lead.successor-first");
    let world = World::settled(reference(), WITNESS).await;
    world.log.delay_successors(2_500);
    assert_eq!(world.control(WITNESS).hand_over(TWO).await, Ok(()));
    assert!(!world.log.campaigns().contains(&WITNESS), "{:?}", world.log.campaigns());
    world.until("the successor leads", 1_000, |w| w.state().tenure.node == TWO).await;
}
