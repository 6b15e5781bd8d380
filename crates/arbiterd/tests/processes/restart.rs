//! A requested restart of a gateway: one stop and one start. Meanwhile the gateway's route uses the other path.

use crate::cluster::{Cluster, ONE, Plan, TWO, WITNESS, has_alarm, route_of};
use arbiter_lab::faults::{Effect, Fault};
use arbiter_lab::world::{INSTANCE_1, INTERFACE_2, TABLE_1};
use arbiter_proto::v1;
use arbiter_proto::v1::operate_request::Operation;
use rustix::process::Signal;

fn restart(gateway: &str, force: bool) -> Operation {
    let reason = "it leaks memory".to_owned();
    Operation::RestartGateway(v1::RestartGateway { gateway: gateway.to_owned(), reason, force })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_healthy_gateway_is_stopped_and_started_once_and_has_no_route_meanwhile() {
    let mut cluster = Cluster::start(&Plan::default()).await;
    cluster.accepted(TWO, restart(ONE.name(), false)).await;
    let call = async |cluster: &mut Cluster, action: &'static str| {
        cluster
            .until(action, async |cluster| {
                cluster
                    .mutations()
                    .into_iter()
                    .find(|call| call.action == action && call.applied_ms.is_some())
            })
            .await
    };
    let stop = call(&mut cluster, "StopInstances").await;
    assert_eq!(stop.param("InstanceId.1"), Some(INSTANCE_1));
    // The host shuts down: its node announces it, and then nothing answers any more.
    cluster.signal(ONE, Signal::POWER);
    assert!(cluster.ended(ONE).await.success());
    cluster.hosts[ONE.index()].set_silent(true).await.unwrap();
    cluster.tunnels[ONE.index()].set_silent(true).await.unwrap();
    let start = call(&mut cluster, "StartInstances").await;
    assert_eq!(start.param("InstanceId.1"), Some(INSTANCE_1));
    let status = cluster.confirmed_status(TWO).await;
    assert_eq!(status.remediating, ONE.name(), "not healthy yet");
    assert_eq!(route_of(&status, "private-1").observed, "tunnel-2");
    cluster.hosts[ONE.index()].set_silent(false).await.unwrap();
    cluster.tunnels[ONE.index()].set_silent(false).await.unwrap();
    cluster.start_node(ONE);
    cluster.until_status(TWO, "the slot closed", |status| status.remediating.is_empty()).await;
    cluster.until_well().await;

    let calls = cluster.mutations();
    let words: Vec<&str> = calls.iter().map(|call| call.action.as_str()).collect();
    assert_eq!(words, ["ReplaceRoute", "StopInstances", "StartInstances", "ReplaceRoute"]);
    let (left, home) = (&calls[0], &calls[3]);
    assert_eq!(
        (left.param("RouteTableId"), left.param("NetworkInterfaceId")),
        (Some(TABLE_1), Some(INTERFACE_2))
    );
    assert!(left.applied_ms.unwrap() < stop.arrived_ms, "moved before the stop: {left:?} {stop:?}");
    assert!(home.arrived_ms > start.applied_ms.unwrap(), "home after the start");
    let history = cluster.history(WITNESS).await.unwrap();
    let of = |kind: &str| history.iter().find(|event| event.kind == kind && event.subject == ONE.name());
    assert_eq!(of("operated").unwrap().actor, "anna");
    assert_eq!(of("intended").unwrap().cause, "operator-restart");
    assert_eq!(of("remediation-ended").unwrap().outcome, "healthy");
    cluster.check_safety().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restart_that_cuts_off_a_route_is_refused_and_a_waiting_one_can_be_withdrawn() {
    let mut cluster = Cluster::start(&Plan::default()).await;
    cluster.tunnels[TWO.index()].set_silent(true).await.unwrap();
    cluster.until_on(ONE, "private-2", "tunnel-1").await;
    let reply = cluster.decided(ONE, restart(ONE.name(), false)).await.unwrap();
    assert!(!reply.accepted && reply.index == 0, "{reply:?}");
    assert!(reply.refusal.contains("would lose tunnel-1") && reply.refusal.contains("--force"), "{reply:?}");
    // The other gateway has no route. But during a pause no restart is accepted.
    cluster
        .accepted(ONE, Operation::Pause(v1::PauseCluster { reason: "wait".to_owned(), for_ms: None }))
        .await;
    let reply = cluster.decided(ONE, restart(TWO.name(), false)).await.unwrap();
    assert!(!reply.accepted && reply.refusal.contains("paused: wait"), "{reply:?}");
    cluster.accepted(ONE, Operation::Resume(v1::ResumeCluster {})).await;
    // A gateway is not stopped while its state in EC2 is unknown.
    let fault = cluster.ec2.faults().set(Fault::on("Describe*", Effect::Deny)).unwrap();
    // After this time, which includes a margin, the last answer of EC2 is too old.
    let old_ms = cluster.timing().observation_stale_after_ms() + 500;
    let stale = |status: &v1::StatusReply| status.routes[0].observed_age_ms.is_some_and(|ms| ms > old_ms);
    cluster.until_status(ONE, "EC2 says nothing", stale).await;
    cluster.accepted(ONE, restart(TWO.name(), false)).await;
    let status = cluster
        .until_status(ONE, "what it waits for", |status| has_alarm(status, "restart-waits", TWO.name()))
        .await;
    let asked = status.gateways[1].restart.clone().unwrap();
    assert!(asked.by == "anna" && asked.waits_for.contains("EC2 has not reported"), "{asked:?}");
    let cancel = Operation::CancelRestart(v1::CancelRestart { gateway: TWO.name().to_owned() });
    cluster.accepted(ONE, cancel.clone()).await;
    let again = cluster.decided(ONE, cancel).await.unwrap();
    assert!(again.refusal.contains("nobody asked for one"), "{again:?}");
    assert!(cluster.ec2.faults().remove(fault));
    cluster.tunnels[TWO.index()].set_silent(false).await.unwrap();
    cluster.until_well().await;
    assert!(cluster.mutations().iter().all(|call| call.action == "ReplaceRoute"));
    cluster.check_safety().await;
}
