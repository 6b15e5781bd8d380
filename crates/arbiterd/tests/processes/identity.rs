//! A policy renames, swaps or replaces items while calls are in progress. Their identity is that in EC2, not their name.

use crate::cluster::{ALL, Cluster, ONE, Plan, TWO, has_alarm};
use arbiter_lab::faults::{Effect, Fault};
use arbiter_lab::world::{
    INSTANCE_1, INTERFACE_1, INTERFACE_2, InstanceState, StopBehaviour, TABLE_1, TABLE_2,
};
use arbiter_proto::v1;
use arbiter_proto::v1::operate_request::Operation;
use rustix::process::Signal;

const NEW_INSTANCE: &str = "i-0aaaaaaaaaaaaaaa1";
const NEW_INTERFACE: &str = "eni-0aaaaaaaaaaaaaaa1";

/// How long EC2 delays a call, and how long nodes wait for it: enough time for the steps in between.
const HELD_UP_MS: u64 = 6_000;
const CALL_TIMEOUT: &str = "call_timeout = \"9s\"";

fn replace(instance: &str, interface: &str) -> Operation {
    let (instance, interface) = (instance.to_owned(), interface.to_owned());
    Operation::ReplaceGateway(v1::ReplaceGateway { gateway: ONE.name().to_owned(), instance, interface })
}

fn switchover(route: &str, path: &str) -> Operation {
    Operation::Switchover(v1::Switchover {
        route: route.to_owned(),
        path: path.to_owned(),
        reason: String::new(),
    })
}

/// Applies the policy with these changes. Each must change something.
async fn change_policy(cluster: &Cluster, changes: &[(&str, &str)]) {
    let (version, mut toml) = cluster.policy(TWO).await;
    for (from, to) in changes {
        assert!(toml.contains(from), "`{from}` in {toml}");
        toml = toml.replace(from, to);
    }
    cluster
        .accepted(
            TWO,
            Operation::ApplyPolicy(v1::ApplyPolicy { version: version + 1, toml, ..Default::default() }),
        )
        .await;
}

/// Delays the next `ReplaceRoute`, but not longer than its client waits.
async fn hold_up_the_next_call(cluster: &Cluster) {
    change_policy(cluster, &[("call_timeout = \"1s\"", CALL_TIMEOUT)]).await;
    let latency = Effect::Latency { before_ms: HELD_UP_MS, after_ms: 0 };
    cluster.ec2.faults().set(Fault::on("ReplaceRoute", latency).times(1)).unwrap();
}

async fn until_under_way(cluster: &mut Cluster) {
    cluster.until_status(TWO, "a call under way", |status| !status.unsettled.is_empty()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn s1_a_renamed_route_waits_for_the_call_that_left_under_its_old_name() {
    let mut cluster = Cluster::start(&Plan::default()).await;
    hold_up_the_next_call(&cluster).await;
    cluster.tunnels[0].set_silent(true).await.unwrap();
    until_under_way(&mut cluster).await;
    change_policy(&cluster, &[("\"private-1\"", "\"office\"")]).await;
    // Now the other tunnel fails.
    cluster.tunnels[0].set_silent(false).await.unwrap();
    cluster
        .until_status(TWO, "the tunnel works again", |status| !has_alarm(status, "path-down", "tunnel-1"))
        .await;
    cluster.tunnels[1].set_silent(true).await.unwrap();
    cluster.until_on(TWO, "office", "tunnel-1").await;
    let calls = cluster.mutations();
    let on_it: Vec<_> = calls.iter().filter(|call| call.param("RouteTableId") == Some(TABLE_1)).collect();
    let [away, home] = on_it[..] else { panic!("there and back: {on_it:#?}") };
    assert_eq!(away.param("NetworkInterfaceId"), Some(INTERFACE_2));
    assert_eq!(home.param("NetworkInterfaceId"), Some(INTERFACE_1));
    assert!(home.arrived_ms >= away.applied_ms.unwrap(), "S1: {away:?} {home:?}");
    cluster.tunnels[1].set_silent(false).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn s4_names_that_are_exchanged_while_a_call_is_under_way_move_no_healthy_route() {
    let mut cluster = Cluster::start(&Plan::default()).await;
    cluster.accepted(TWO, switchover("private-1", "tunnel-2")).await;
    cluster.until_on(TWO, "private-1", "tunnel-2").await;
    hold_up_the_next_call(&cluster).await;
    cluster.accepted(TWO, switchover("private-1", "tunnel-1")).await;
    until_under_way(&mut cluster).await;
    let exchange = [
        ("\"private-1\"", "\"private-x\""),
        ("\"private-2\"", "\"private-1\""),
        ("\"private-x\"", "\"private-2\""),
    ];
    change_policy(&cluster, &exchange).await;
    cluster.until_well().await;
    let tables: Vec<_> =
        cluster.mutations().into_iter().filter_map(|call| call.params.get("RouteTableId").cloned()).collect();
    assert_eq!(tables, [TABLE_1, TABLE_1], "{TABLE_2} was well all the time");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn s5_a_new_instance_is_not_stopped_for_the_silence_of_the_one_before() {
    const PATIENCE_MS: u64 = 8_000;
    let mut cluster = Cluster::start(&Plan::default()).await;
    let times = [
        ("remediate_after = \"2m\"", "remediate_after = \"8s\""),
        ("boot_grace = \"5m\"", "boot_grace = \"1s\""),
    ];
    change_policy(&cluster, &times).await;
    // The instance is gone, so it can't be stopped.
    cluster.kill(ONE).await;
    cluster.hosts[0].set_silent(true).await.unwrap();
    cluster.tunnels[0].set_silent(true).await.unwrap();
    let machine = cluster.ec2.world().edit(|world, act| {
        let rows = (world.instance(INSTANCE_1)?.clone(), world.interface(INTERFACE_1)?.clone());
        world.forget_instance(act, INSTANCE_1)?;
        Ok(rows)
    });
    let (mut instance, mut interface) = machine.unwrap();
    let long_dead = |status: &v1::StatusReply| {
        status.gateways[0].verdict() == v1::Verdict::Down && status.gateways[0].for_ms > PATIENCE_MS
    };
    cluster.until_status(TWO, "the gateway dead for long enough", long_dead).await;
    // A new instance runs, but without `arbiterd`.
    instance.id = NEW_INSTANCE.to_owned();
    interface.id = NEW_INTERFACE.to_owned();
    interface.attached_to = Some(NEW_INSTANCE.to_owned());
    let added = cluster.ec2.world().edit(|world, _| {
        world.instances.insert(instance.id.clone(), instance);
        world.interfaces.insert(interface.id.clone(), interface);
        Ok(())
    });
    added.unwrap();
    let replaced_ms = cluster.ec2.now_ms();
    cluster.accepted(TWO, replace(NEW_INSTANCE, NEW_INTERFACE)).await;
    let stop = cluster
        .until("its own silence", async |cluster| {
            cluster.mutations().into_iter().find(|call| call.action == "StopInstances")
        })
        .await;
    assert_eq!(stop.param("InstanceId.1"), Some(NEW_INSTANCE));
    let after_ms = stop.arrived_ms - replaced_ms;
    assert!(after_ms >= PATIENCE_MS, "S5: stopped {after_ms} ms after it was installed");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn s5_another_interface_does_not_free_the_slot_of_an_instance_that_is_stopped() {
    let mut cluster = Cluster::start(&Plan::default()).await;
    let behaves =
        |how| cluster.ec2.world().edit(|world, act| world.set_stop_behaviour(act, INSTANCE_1, how)).unwrap();
    behaves(StopBehaviour::Stuck);
    let restart = |gateway: &str| {
        let (gateway, reason) = (gateway.to_owned(), "it leaks memory".to_owned());
        Operation::RestartGateway(v1::RestartGateway { gateway, reason, force: false })
    };
    cluster.accepted(TWO, restart(ONE.name())).await;
    cluster
        .until("it stops", async |cluster| {
            let state = cluster.ec2.world().snapshot().instance(INSTANCE_1).unwrap().state;
            let settled = cluster.status(TWO, false).await.ok()?.unsettled.is_empty();
            (state == InstanceState::Stopping && settled).then_some(())
        })
        .await;
    cluster.signal(ONE, Signal::POWER);
    assert!(cluster.ended(ONE).await.success());
    cluster.hosts[0].set_silent(true).await.unwrap();
    cluster.tunnels[0].set_silent(true).await.unwrap();
    let moved = cluster.ec2.world().edit(|world, act| {
        let mut interface = world.interface(INTERFACE_1)?.clone();
        world.attach(act, INTERFACE_1, None)?;
        interface.id = NEW_INTERFACE.to_owned();
        world.interfaces.insert(interface.id.clone(), interface);
        Ok(())
    });
    moved.unwrap();
    cluster.accepted(TWO, replace(INSTANCE_1, NEW_INTERFACE)).await;
    let status = cluster.confirmed_status(TWO).await;
    assert_eq!(status.remediating, ONE.name(), "it is still down");
    let second = cluster.decided(TWO, restart(TWO.name())).await.unwrap();
    assert!(!second.accepted && second.refusal.contains(ONE.name()), "S5: {second:?}");

    cluster
        .ec2
        .world()
        .edit(|world, act| world.set_stop_behaviour(act, INSTANCE_1, StopBehaviour::Normal))
        .unwrap();
    cluster
        .until("it is started", async |cluster| {
            cluster.mutations().into_iter().find(|call| call.action == "StartInstances")
        })
        .await;
    cluster.hosts[0].set_silent(false).await.unwrap();
    cluster.tunnels[0].set_silent(false).await.unwrap();
    cluster.start_node(ONE);
    cluster.until_status(TWO, "the slot closed", |status| status.remediating.is_empty()).await;
    cluster.until_well().await;
    cluster.check_safety().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_gateway_is_not_replaced_by_what_ec2_does_not_have() {
    let mut cluster = Cluster::start(&Plan::default()).await;
    for (instance, interface, lacking) in
        [(NEW_INSTANCE, INTERFACE_1, NEW_INSTANCE), (INSTANCE_1, NEW_INTERFACE, NEW_INTERFACE)]
    {
        let refused = cluster.decided(TWO, replace(instance, interface)).await.unwrap_err();
        assert!(refused.message().contains(lacking), "{refused:?}");
    }
    cluster.accepted(TWO, replace(INSTANCE_1, INTERFACE_1)).await;
    cluster.until_well().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_gateway_that_the_role_may_not_stop_is_used_again_and_blocks_no_other() {
    let mut cluster = Cluster::start(&Plan::default()).await;
    for action in ["StopInstances", "StartInstances"] {
        cluster.ec2.faults().set(Fault::on(action, Effect::Deny)).unwrap();
    }
    let (gateway, reason) = (ONE.name().to_owned(), "it leaks memory".to_owned());
    let restart =
        Operation::RestartGateway(v1::RestartGateway { gateway: gateway.clone(), reason, force: false });
    cluster.accepted(TWO, restart).await;
    let refused = |status: &v1::StatusReply| {
        let asked = status.gateways[0].restart.as_ref();
        asked.is_some_and(|asked| asked.waits_for.contains("could not be stopped and started again"))
    };
    let status = cluster.until_status(TWO, "why it does not begin", refused).await;
    assert_eq!(status.remediating, "", "nothing was stopped");
    cluster.accepted(TWO, Operation::CancelRestart(v1::CancelRestart { gateway })).await;
    cluster.until_well().await;
    assert!(cluster.mutations().iter().all(|call| call.action == "ReplaceRoute"));
    for member in ALL {
        assert!(!cluster.log(member).contains("panicked"));
    }
    cluster.check_safety().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_gateway_without_an_instance_in_the_file_has_the_one_of_its_interface() {
    let mut cluster = Cluster::start(&Plan { names_instances: false, ..Plan::default() }).await;
    let has = |instance| move |status: &v1::StatusReply| status.gateways[0].instance == instance;
    cluster.until_status(TWO, "the instance is found", has(INSTANCE_1)).await;
    cluster.until_well().await;
    assert!(!cluster.log(TWO).contains("not-permitted"), "nothing was asked of an unknown instance");
    let replaced = cluster.ec2.world().edit(|world, act| {
        let mut instance = world.instance(INSTANCE_1)?.clone();
        instance.id = NEW_INSTANCE.to_owned();
        world.instances.insert(instance.id.clone(), instance);
        world.attach(act, INTERFACE_1, Some(NEW_INSTANCE))?;
        world.forget_instance(act, INSTANCE_1)
    });
    replaced.unwrap();
    cluster.until_status(TWO, "its successor is found", has(NEW_INSTANCE)).await;
    // A policy that names no instance changes none.
    let (_, toml) = cluster.policy(TWO).await;
    assert!(toml.contains(NEW_INSTANCE), "{toml}");
    change_policy(&cluster, &[(&format!("instance = \"{NEW_INSTANCE}\"\n"), "")]).await;
    let status = cluster.confirmed_status(TWO).await;
    assert_eq!(status.gateways[0].instance, NEW_INSTANCE);
    assert!(
        !has_alarm(&status, "policy-differs", TWO.name()),
        "the file leaves it open: {:?}",
        status.alarms
    );
    cluster.until_well().await;
}
