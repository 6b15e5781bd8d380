//! Problems in EC2: what a node logs at the start, and the alarms later.

mod ownership;

use crate::cluster::{ALL, Cluster, ONE, Plan, TWO, WITNESS, has_alarm};
use arbiter_core::bad_days::bad_day;
use arbiter_lab::endpoint::{Endpoint, EndpointSettings};
use arbiter_lab::faults::{Effect, Fault, Silence};
use arbiter_lab::iam::{IamPolicy, Role};
use arbiter_lab::world::{
    Destination, INSTANCE_1, INSTANCE_2, INTERFACE_1, INTERFACE_2, InstanceState, ON_PREMISES, TABLE_2,
    Target,
};
use arbiter_proto::v1;
use std::net::SocketAddr;

/// The expected log lines: what is wrong, where, and what to do.
const FINDINGS: [&str; 5] = [
    "EC2 does not have something that the policy names: DescribeNetworkInterfaces: InvalidNetworkInterfaceID.NotFound: \
     network interface eni-2d75e606 of gateway strongswan-2 does not exist in this region and account; correct its id in \
     the policy code=\"provider-lacks\" subject=DescribeNetworkInterfaces remedy=\"correct the id in the policy, or the \
     region of this node\"",
    "a route does not exist in its table: rtb-4b8f522f has no route to 10.10.0.0/16 code=\"route-missing\" \
     subject=private-2 remedy=\"create it only when the cluster acts and tunnel-2 is Up: aws ec2 create-route \
     --route-table-id rtb-4b8f522f \
     --destination-cidr-block 10.10.0.0/16 --network-interface-id eni-2d75e606\"",
    "EC2 does not have something that the policy names: EC2 does not know instance i-0f1e2d3c4b5a69788: it is terminated, \
     or its id is wrong code=\"provider-lacks\" subject=strongswan-1 remedy=\"correct the id, or launch a new instance on the \
     same interface: the cluster admits it by itself. If the interface is gone too, use `arbiterctl gateway replace` and \
     `arbiterctl member replace`\"",
    "a node lacks a permission that failover or a gateway restart needs: on rtb-468f5222: UnauthorizedOperation: You are \
     not authorized to perform this operation. (ec2:ReplaceRoute is on the lab's deny list) code=\"not-permitted\" \
     subject=ReplaceRoute remedy=\"allow ec2:ReplaceRoute on rtb-468f5222 to the node's role\"",
    "a node lacks a permission that failover or a gateway restart needs: on i-08f7e6d5c4b3a2910: UnauthorizedOperation: \
     You are not authorized to perform this operation. (ec2:StopInstances is on the lab's deny list) code=\"not-permitted\" \
     subject=StopInstances remedy=\"allow ec2:StopInstances on i-08f7e6d5c4b3a2910 to the node's role\"",
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_logs_at_the_start_what_ec2_lacks_or_denies_and_creates_nothing() {
    bad_day("missing-route");
    bad_day("missing-interface");
    bad_day("missing-instance");
    bad_day("denied-action");
    let mut cluster = Cluster::prepare(&Plan::default()).await;
    let destination = Destination::parse(ON_PREMISES).unwrap();
    let taken = cluster.ec2.world().edit(|world, act| {
        world.interfaces.remove(INTERFACE_2).unwrap();
        world.set_route(act, TABLE_2, &destination, None)?;
        world.forget_instance(act, INSTANCE_1)
    });
    taken.unwrap();
    for action in ["ReplaceRoute", "StopInstances"] {
        cluster.ec2.faults().set(Fault::on(action, Effect::Deny)).unwrap();
    }
    cluster.start_node(WITNESS);
    cluster.start_node(ONE);
    for finding in FINDINGS {
        cluster.until_logged(ONE, &format!(" ERROR arbiterd::build: {finding}\n")).await;
    }
    let errors = cluster.log(ONE).matches(" ERROR ").count();
    assert_eq!(errors, FINDINGS.len(), "nothing is said twice");
    // Later there are alarms for the same problems.
    let missing = |status: &v1::StatusReply| {
        has_alarm(status, "route-missing", "private-2")
            && has_alarm(status, "provider-lacks", WITNESS.name())
            && status.voters_heard == 2
    };
    cluster.until_status(ONE, "alarms of what is missing, and both heard", missing).await;
    let calls = cluster.ec2.calls().since(0).calls;
    let describes = calls.iter().all(|call| call.action.starts_with("Describe") || !call.mutating);
    assert!(describes, "nothing is created, nothing is changed: {calls:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_name_an_unreachable_endpoint_and_recover_when_it_is_back() {
    bad_day("endpoint-down");
    let mut cluster = Cluster::prepare(&Plan::default()).await;
    // An address that only this cluster uses, and a port that the kernel does not assign by itself.
    let listen = SocketAddr::new(cluster.addresses.nodes[0].ip(), 7_490);
    let url = format!("http://{listen}");
    for member in ALL {
        let mut command = cluster.command(member);
        command.env("AWS_ENDPOINT_URL_EC2", &url);
        cluster.start_by(member, command);
    }
    let failure = format!(
        "DescribeRouteTables: ConnectFailed: {listen}: client error (Connect): tcp connect error: Connection refused (os error 111)"
    );
    cluster
        .until_logged(ONE, &format!(" ERROR arbiterd::backend: EC2 can't be used yet error={failure}\n"))
        .await;
    let remedy = "check the connection to the EC2 API (endpoint, DNS, proxy, security groups); it must not use the routes \
                  that are moved";
    let finding = format!(
        "the EC2 API can't be reached: {failure} code=\"provider-unreachable\" subject=DescribeRouteTables \
         remedy=\"{remedy}\"\n"
    );
    cluster.until_logged(ONE, &format!(" ERROR arbiterd::build: {finding}")).await;
    let unreachable = |status: &v1::StatusReply| has_alarm(status, "provider-unreachable", &status.leader);
    // The nodes still vote and send reports.
    let all = |status: &v1::StatusReply| unreachable(status) && status.voters_heard == 3;
    cluster.until_status(TWO, "no EC2, and all three heard", all).await;

    cluster.ec2 = Endpoint::start(EndpointSettings { listen, ..EndpointSettings::default() }).await.unwrap();
    cluster.until_well().await;
    cluster.until_logged(WITNESS, "the provider can be read again").await;

    let away = Effect::LoseRequest { silence: Silence::Close };
    cluster.ec2.faults().set(Fault::on("*", away)).unwrap();
    let status = cluster.until_status(TWO, "no EC2 again", unreachable).await;
    let alarm = status.alarms.iter().find(|alarm| alarm.code == "provider-unreachable").unwrap();
    assert!(alarm.detail.contains(&listen.to_string()), "{}", alarm.detail);
    cluster.ec2.faults().clear();
    let seen =
        |status: &v1::StatusReply| !status.alarms.iter().any(|alarm| alarm.code == "provider-unreachable");
    cluster.until_status(TWO, "EC2 again", seen).await;
    cluster.check_safety().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_without_permission_to_change_routes_transfers_the_leadership() {
    let mut cluster = Cluster::start(&Plan::default()).await;
    cluster.until_led_by(ONE, WITNESS).await;
    let before = cluster.mutations().len();
    let less = IamPolicy::of_nodes().unwrap().without("ec2:ReplaceRoute");
    cluster.ec2.roles().give(WITNESS.access_key(), Role::Only(less));
    cluster.tunnels[0].set_silent(true).await.unwrap();
    let status = cluster.until_on(TWO, "private-1", "tunnel-2").await;
    assert_ne!(status.leader, WITNESS.name());
    let calls = cluster.mutations().split_off(before);
    let denied = calls.iter().filter(|call| call.caller.as_deref() == Some(WITNESS.access_key())).count();
    // On a busy machine a leadership transfer can fail, and is tried again.
    assert!(denied <= 10, "{denied} attempts of a leader that may not");
    cluster.check_safety().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn while_one_action_of_ec2_or_one_zone_fails_the_rest_still_counts() {
    let mut cluster = Cluster::start(&Plan::default()).await;
    let unavailable = Effect::Refuse { code: "Unavailable".to_owned(), status: 503 };
    let disrupted = Effect::DisruptZone { zone: ONE.zone().to_owned() };
    for (action, effect) in [("DescribeInstances", unavailable), ("Describe*", disrupted)] {
        cluster.ec2.faults().set(Fault::on(action, effect)).unwrap();
        let failing = |status: &v1::StatusReply| has_alarm(status, "provider-failing", &status.leader);
        let status = cluster.until_status(TWO, "the alarm names the action", failing).await;
        let codes: Vec<_> = status.alarms.iter().map(|alarm| alarm.code.as_str()).collect();
        assert!(!codes.contains(&"provider-lacks") && !codes.contains(&"provider-unreachable"), "{codes:?}");
        let mut failing_parts = status.alarms.iter().filter(|alarm| alarm.code == "provider-failing");
        let named = |alarm: &v1::Alarm| alarm.detail.contains("DescribeInstances: Unavailable: ");
        assert!(failing_parts.any(named), "{:?}", status.alarms);

        // The route tables are still read: somebody changes a route, and this is noticed and repaired.
        let destination = Destination::parse(ON_PREMISES).unwrap();
        let stranger = Some(Target::Interface(INTERFACE_1.to_owned()));
        cluster.ec2.world().edit(|world, act| world.set_route(act, TABLE_2, &destination, stranger)).unwrap();
        let repairs = cluster.mutations().len();
        cluster.until("the repair", async |it| (it.mutations().len() > repairs).then_some(())).await;
        cluster.until_on(TWO, "private-2", "tunnel-2").await;
        cluster.ec2.faults().clear();
        cluster.until_status(TWO, "all is read again", |status| !failing(status)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_start_without_the_key_of_a_volume_falls_back_and_the_alarm_names_the_permission() {
    let mut cluster = Cluster::prepare(&Plan::default()).await;
    let encrypted =
        cluster.ec2.world().edit(|world, _| world.set_volume_key(INSTANCE_2, Some("key/4f5e6d7c")));
    encrypted.unwrap();
    ALL.into_iter().for_each(|member| cluster.start_node(member));
    cluster.until_well().await;
    let examined = cluster.doctor(TWO, false).await.unwrap();
    let found = examined.findings.iter().filter_map(|finding| finding.alarm.as_ref());
    let found: Vec<_> = found.filter(|alarm| alarm.code == "volume-key").collect();
    assert!(found.len() == 1 && found[0].remedy.contains("`kms:CreateGrant`"), "{found:?}");

    let reason = "a test".to_owned();
    let restart = v1::RestartGateway { gateway: TWO.name().to_owned(), reason, force: false };
    cluster.accepted(ONE, v1::operate_request::Operation::RestartGateway(restart)).await;
    cluster
        .until("the stop", async |it| {
            it.mutations().iter().any(|call| call.action == "StopInstances").then_some(())
        })
        .await;
    cluster.kill(TWO).await;
    cluster.hosts[TWO.index()].set_silent(true).await.unwrap();
    cluster.tunnels[TWO.index()].set_silent(true).await.unwrap();
    let fails = |status: &v1::StatusReply| {
        let mut alarms = status.alarms.iter().filter(|alarm| alarm.code == "start-fails");
        alarms.any(|alarm| alarm.detail.contains("Client.InternalError"))
    };
    let status = cluster.until_status(ONE, "the start falls back", fails).await;
    let alarm = status.alarms.iter().find(|alarm| alarm.code == "start-fails").unwrap();
    assert!(alarm.remedy.contains("`kms:CreateGrant`"), "{}", alarm.remedy);
    assert!(alarm.remedy.contains("`kms:GrantIsForAWSResource`"), "{}", alarm.remedy);
    for member in ALL {
        let with_keys = IamPolicy::of_nodes().unwrap().with_keys();
        cluster.ec2.roles().give(member.access_key(), Role::Only(with_keys));
    }
    let runs = |it: &mut Cluster| {
        it.ec2.world().look(|world| world.instances[INSTANCE_2].state == InstanceState::Running)
    };
    cluster.until("it runs again", async |it| runs(it).then_some(())).await;
}
