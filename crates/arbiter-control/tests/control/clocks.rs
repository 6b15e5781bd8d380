//! Wall clocks that jump. They raise an alarm, but change no decision.

use crate::world::{ALL, ONE, PreflightAnswer, TWO, WITNESS, World, reference};
use arbiter_control::provider::ProviderErrorKind;
use arbiter_core::bad_days::bad_day;
use arbiter_core::command::{Cause, Outcome};
use arbiter_core::evidence::Verdict;
use arbiter_core::health::{Alarm, Code};
use arbiter_core::rules::proves;

const HOUR_MS: i64 = 3_600_000;

/// The nodes whose clocks the leader reports as wrong, with the details.
async fn wrong_clocks(world: &World) -> Vec<(String, String)> {
    let alarms = world.snapshot(WITNESS).await.alarms;
    let wrong = alarms.into_iter().filter(|alarm| alarm.code == Code::ClocksDiffer);
    wrong.map(|alarm| (alarm.subject, alarm.detail)).collect()
}

#[tokio::test(start_paused = true)]
async fn a_clock_that_jumps_raises_an_alarm_and_changes_no_decision() {
    bad_day("clock-jump");
    for (jump_ms, words) in
        [(HOUR_MS, "1h00m ahead of the clock of witness"), (-HOUR_MS, "1h00m behind the clock of witness")]
    {
        let world = World::settled(reference(), WITNESS).await;
        assert_eq!(wrong_clocks(&world).await, []);
        world.clocks[&ONE].jump(jump_ms);
        world.pass(500).await;
        let wrong = wrong_clocks(&world).await;
        let [(whose, how)] = &wrong[..] else { panic!("one clock is wrong: {wrong:?}") };
        assert_eq!(whose, "strongswan-1");
        assert!(how.starts_with(words) || how.starts_with("59m"), "{how}");
        world.pass(20_000).await;
        assert!(world.cloud.calls().is_empty(), "{}", world.dump());
        // Its reports still count, with the same times.
        world.tunnel(ONE, Verdict::Down);
        let ms = world.until("private-1 moves", 1_000, |w| w.target("private-1") == "eni-2").await;
        assert!(ms <= 100, "{ms}");
        world.clocks[&ONE].jump(-jump_ms);
        world.pass(500).await;
        assert_eq!(wrong_clocks(&world).await, []);
        world.check_safety();
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_ec2_refuses_for_its_clock_is_told_to_correct_it_and_not_to_get_permissions() {
    bad_day("clock-jump");
    let world = World::settled(reference(), WITNESS).await;
    world.clocks[&ONE].jump(-HOUR_MS);
    world.cloud.refuse(ONE, Some(ProviderErrorKind::WrongClock));
    world.pass(world.policy.timing.reconcile_interval_ms + 1_000).await;
    for seen_by in [ONE, WITNESS] {
        let alarms = world.snapshot(seen_by).await.alarms;
        let denied = |alarm: &&Alarm| alarm.code == Code::ProviderDenied && alarm.subject == "strongswan-1";
        let alarm = alarms.iter().find(denied).unwrap_or_else(|| panic!("{seen_by}: {alarms:?}"));
        assert!(alarm.remedy().starts_with("correct this node's clock"), "{seen_by}: {alarm}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_whose_own_clock_jumps_names_the_others_and_goes_on_deciding() {
    bad_day("clock-jump");
    proves("dispatch.wall-clock-ahead");
    for jump_ms in [HOUR_MS, -HOUR_MS] {
        let world = World::settled(reference(), WITNESS).await;
        // The clock jumps between the proposal and its answer, which is the worst moment. If it runs ahead, the hypervisor may have stopped
        // the host. So the call is not sent, and a new intent follows at once.
        world.log.decide(|_, command| {
            let intents = matches!(command, arbiter_core::command::Command::Intents(_));
            intents.then_some(crate::world::Fate::Commits { after_ms: 100 })
        });
        world.tunnel(ONE, Verdict::Down);
        let proposed = world.log.proposed_by(WITNESS).len();
        world.until("it proposes an intent", 1_000, |w| w.log.proposed_by(WITNESS).len() > proposed).await;
        world.clocks[&WITNESS].jump(jump_ms);
        world.until("private-1 moves all the same", 2_000, |w| w.target("private-1") == "eni-2").await;
        world.until("nothing is unsettled", 1_000, |w| w.state().unsettled.is_empty()).await;
        let unsent = world.outcomes().iter().filter(|(_, o)| matches!(o, Outcome::NotSent { .. })).count();
        assert_eq!(unsent, usize::from(jump_ms > 0), "{}", world.dump());
        let wrong: Vec<_> = wrong_clocks(&world).await.into_iter().map(|(whose, _)| whose).collect();
        assert_eq!(wrong, ["strongswan-1", "strongswan-2"], "it can't know that it is its own");
        // Waits don't depend on the wall clock either: the route returns after `failback_after`.
        world.log.reset_fates();
        world.tunnel(ONE, Verdict::Up);
        let ms = world.until("private-1 comes home", 20_000, |w| w.target("private-1") == "eni-1").await;
        let after_ms = world.policy.timing.failback_after_ms;
        assert!((after_ms..after_ms + 1_000).contains(&ms), "{ms}");
        assert_eq!(world.intended().last().map(|(_, _, cause, _)| *cause), Some(Cause::Failback));
        assert!(world.log.handovers().is_empty() && world.log.campaigns().is_empty());
        world.check_safety();
    }
}

#[tokio::test(start_paused = true)]
async fn clocks_that_all_jump_together_cause_no_alarm() {
    let world = World::settled(reference(), WITNESS).await;
    ALL.iter().for_each(|node| world.clocks[node].jump(HOUR_MS));
    world.pass(20_000).await;
    assert_eq!(wrong_clocks(&world).await, []);
    assert!(world.cloud.calls().is_empty(), "{}", world.dump());
    assert_eq!(world.snapshot(TWO).await.view.leader, Some(WITNESS));
}

#[tokio::test(start_paused = true)]
async fn a_clock_is_not_blamed_if_ec2_denies_only_restarts() {
    let mut world = World::settled(reference(), WITNESS).await;
    world.clocks[&WITNESS].jump(-HOUR_MS);
    let missing = Alarm::new(Code::NotPermitted, "StopInstances", "told to");
    world.examiners.set(WITNESS, PreflightAnswer::Finds(vec![missing]));
    world.cloud.refuse_restarts(Some("ec2:StopInstances"));
    world.host_dies(TWO).await;
    world.pass(world.policy.remediation.remediate_after_ms + 5_000).await;

    let alarms = world.snapshot(ONE).await.alarms;
    let of_witness =
        alarms.iter().find(|alarm| alarm.code == Code::ProviderDenied && alarm.subject == "witness");
    let detail = &of_witness.unwrap_or_else(|| panic!("{alarms:?}")).detail;
    assert!(detail.starts_with("it may not stop or start gateways"), "{detail}");
}
