//! Instances come and go, and their nodes keep their network interfaces.

use crate::accounts::{edit, start_with};
use crate::backup::says;
use crate::cluster::{Cluster, Node, ONE, Plan, TWO, Target, WITNESS, has_alarm, probe, route_of};
use arbiter_lab::imds::Imds;
use arbiter_lab::world::{Act, EventCode, INSTANCE_1, INTERFACE_1, INTERFACE_2, InstanceState, Interface};
use arbiter_proto::v1::StatusReply;
use arbiterctl::exit::Exit;

const INTERFACES: [&str; 3] = [INTERFACE_1, INTERFACE_2, "eni-5a0c91e4"];

/// A cluster that has recorded the instances of all its nodes.
async fn on_ec2(change: impl FnOnce(String) -> String) -> Cluster {
    let (mut cluster, interface) = (Cluster::prepare(&Plan::default()).await, INTERFACES[WITNESS.index()]);
    edit(&cluster, |world| {
        world
            .create_interface(Interface::available(interface, WITNESS.zone(), "subnet-0c", "172.16.5.10"))
            .unwrap();
        world.launch(Act::by_hand(0), interface).unwrap();
    });
    let name = "name = \"witness\"\n";
    start_with(&mut cluster, |text| {
        change(text.replace(name, &format!("{name}interface = \"{interface}\"\n")))
    });
    cluster.until_well().await;
    cluster
        .until_status(ONE, "all instances", |it| it.members.iter().all(|it| !it.instance.is_empty()))
        .await;
    cluster
}

/// Gives the node's interface to a new instance with an empty disk, and leaves the old one in this state. Returns both ids.
async fn relaunch(cluster: &mut Cluster, member: Node, state: InstanceState) -> (String, String) {
    cluster.kill(member).await;
    std::fs::remove_dir_all(cluster.data_dir(member)).unwrap();
    let ids = cluster.ec2.world().edit(|world, act| {
        let interface = INTERFACES[member.index()];
        let old = world.interface(interface)?.attached_to.clone().unwrap();
        world.attach(act, interface, None)?;
        world.set_instance_state(act, &old, state)?;
        Ok((old, world.launch(act, interface)?))
    });
    cluster.start_node(member);
    ids.unwrap()
}

async fn until_refused(cluster: &mut Cluster, member: Node, why: &str) {
    let says_why = |status: &StatusReply| {
        let mut alarms = status.alarms.iter().filter(|it| it.code == "disk-not-admitted");
        status.voters_heard == 2 && alarms.any(|it| it.subject == member.name() && it.detail.contains(why))
    };
    cluster.until_status(WITNESS, why, says_why).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_instances_are_replaced_in_turn_and_no_operator_admits_them() {
    let mut cluster = on_ec2(|text| text).await;
    let mut replaced = Vec::new();
    for (member, other) in [(WITNESS, ONE), (ONE, TWO), (TWO, WITNESS)] {
        says(&cluster, &format!("may-go {member} --new-disk --wait --yes"), Exit::Ok, "may go now").await;
        let (own, status) = (format!("tunnel-{}", member.number()), cluster.confirmed_status(other).await);
        assert!(status.routes.iter().all(|route| route.observed != own), "{:?}", status.routes);
        says(&cluster, &format!("may-go {other} --yes"), Exit::Failed, "one at a time").await;

        replaced.push(relaunch(&mut cluster, member, InstanceState::Terminated).await);
        says(&cluster, &format!("may-go {member} --done --wait --yes"), Exit::Ok, "the cluster is whole")
            .await;
        assert_eq!(
            cluster.confirmed_status(other).await.members[member.index()].instance,
            replaced.last().unwrap().1
        );
    }
    let status = cluster.until_well().await;
    let history = cluster.history(ONE).await.unwrap();
    for (old, new) in &replaced {
        let mut events = history.iter().filter(|event| event.kind == "instance-replaced");
        assert!(
            events.any(|event| event.summary.contains(old) && event.summary.contains(new)),
            "{history:?}"
        );
    }

    // The file still names the first instances.
    let file = cluster.folder().join("new.toml");
    let text = std::fs::read_to_string(cluster.folder().join("cluster.toml")).unwrap();
    std::fs::write(&file, text.replace("failback_after = \"1s\"", "failback_after = \"1200ms\"")).unwrap();
    let apply = format!("policy apply {} --version {} --yes", file.display(), status.policy_version + 1);
    says(&cluster, &apply, Exit::Ok, "committed").await;
    assert_eq!(cluster.confirmed_status(ONE).await.gateways[0].instance, replaced[1].1);
    cluster.check_safety().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn s7_a_new_disk_waits_while_the_old_instance_could_start_again() {
    let mut cluster = on_ec2(|text| text).await;
    let (old, new) = relaunch(&mut cluster, TWO, InstanceState::Stopped).await;
    until_refused(&mut cluster, TWO, &format!("has not shown {old}")).await;
    says(&cluster, "may-go strongswan-1 --yes", Exit::Failed, TWO.name()).await;

    cluster
        .ec2
        .world()
        .edit(|world, act| world.set_instance_state(act, &old, InstanceState::Terminated))
        .unwrap();
    cluster
        .until_status(ONE, "a whole cluster", |it| it.missing.is_empty() && it.gateways[1].instance == new)
        .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn with_admit_replacements_off_only_an_operator_admits_a_disk() {
    let mut cluster =
        on_ec2(|text| text.replace("cluster.mode", "cluster.admit_replacements = false\ncluster.mode")).await;
    relaunch(&mut cluster, TWO, InstanceState::Terminated).await;
    until_refused(&mut cluster, TWO, "admit_replacements = false").await;
    says(&cluster, "member replace strongswan-2 --yes", Exit::Ok, TWO.name()).await;
    cluster.until_all_heard(TWO).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn routes_leave_a_gateway_whose_end_is_announced_unless_it_is_the_last_one() {
    const LIFECYCLE: &str = "autoscaling/target-lifecycle-state";
    let mut cluster = Cluster::prepare(&Plan::default()).await;
    let metadata = Imds::start("cn-north-1", true).await.unwrap();
    metadata.set(LIFECYCLE, "InService");
    let mut command = cluster.command(TWO);
    command.env("AWS_EC2_METADATA_SERVICE_ENDPOINT", &metadata.url).env_remove("AWS_EC2_METADATA_DISABLED");
    cluster.start_by(TWO, command);
    [ONE, WITNESS].into_iter().for_each(|member| cluster.start_node(member));
    cluster.until_well().await;
    let has_left = |member: Node, why: &'static str| {
        move |status: &StatusReply| {
            let route = route_of(status, &format!("private-{}", member.number()));
            let is_told = has_alarm(status, "node-leaving", member.name())
                && status.gateways[member.index()].leaving.contains(why);
            is_told && route.right && route.observed != route.home
        }
    };
    let schedule = |cluster: &Cluster, event| {
        cluster.ec2.world().edit(|world, act| world.schedule(act, INSTANCE_1, event)).unwrap()
    };

    schedule(&cluster, Some((EventCode::InstanceRetirement, 600_000)));
    cluster.until_status(WITNESS, "a move before the event", has_left(ONE, "scheduled")).await;
    schedule(&cluster, None);
    metadata.set(LIFECYCLE, "Terminated");
    cluster.until_status(WITNESS, "a move in the hook", has_left(TWO, "Auto Scaling")).await;
    metadata.set("spot/instance-action", r#"{"action": "terminate", "time": "2099-01-01T00:00:00Z"}"#);
    cluster.until_status(WITNESS, "the interruption", has_left(TWO, "Spot")).await;
    says(&cluster, "may-go witness --yes", Exit::Failed, "is about to go").await;

    cluster.tunnels[0].set_silent(true).await.unwrap();
    let alarms = cluster.until_on(WITNESS, "private-1", "tunnel-2").await.alarms;
    assert!(
        alarms.iter().any(|it| it.code == "node-leaving" && it.detail.contains("still carries")),
        "{alarms:?}"
    );
    cluster.check_safety().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_witness_is_found_by_its_address_and_restarted_when_its_host_dies() {
    let mut cluster = Cluster::prepare(&Plan::default()).await;
    let host = Target::start_at([127, 0, 5, 10]).unwrap();
    let interface = INTERFACES[WITNESS.index()];
    let launched = cluster.ec2.world().edit(|world, act| {
        world.create_interface(Interface::available(interface, WITNESS.zone(), "subnet-0c", "127.0.5.10"))?;
        world.launch(act, interface)
    });
    let instance = launched.unwrap();
    start_with(&mut cluster, |text| {
        let text = text.replace("name = \"witness\"\n", "name = \"witness\"\nremediate = true\n");
        let limits = "remediation = { remediate_after = \"2s\", boot_grace = \"10s\" }\n";
        limits.to_owned() + &text + &probe("witness", "gateway = \"witness\"", host.addr())
    });
    cluster.until_well().await;
    cluster
        .until("its instance", async |cluster| cluster.policy(ONE).await.1.contains(&instance).then_some(()))
        .await;
    cluster.until_well().await;

    cluster.kill(WITNESS).await;
    host.set_silent(true).await.unwrap();
    cluster.until("a stop and a start", async |cluster| (cluster.mutations().len() == 2).then_some(())).await;
    cluster.until_status(ONE, "the restart", |status| has_alarm(status, "remediating", "witness")).await;

    host.set_silent(false).await.unwrap();
    cluster.start_node(WITNESS);
    cluster.until_status(ONE, "its end", |status| status.alarms.is_empty()).await;
    cluster.check_safety().await;
}
