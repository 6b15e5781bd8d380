//! The cluster gets its work done although the leader, an account or another tool is in the way. The tests look at EC2, as the traffic does.

use crate::accounts::{NETWORK, edit, offer_role, start_with, two_accounts, with_role};
use crate::backup::arbiterctl;
use crate::cluster::{ALL, Cluster, FaultyHost, HostFault, ONE, Plan, TWO, WITNESS, has_alarm};
use crate::shared_address::{ADDRESS, address_toml};
use arbiter_lab::faults::{Effect, Fault, Silence};
use arbiter_lab::iam::Role;
use arbiter_lab::world::{
    Act, Destination, INSTANCE_2, INTERFACE_1, INTERFACE_2, InstanceState, TABLE_1, TABLE_2, Target,
};
use arbiter_proto::v1;
use arbiter_proto::v1::operate_request::Operation;
use arbiterctl::exit::Exit;
use std::time::Duration;
use tokio::time::Instant;

/// A handover and a failover take a few seconds. The rest is for a busy machine.
const FAILS_OVER_WITHIN: Duration = Duration::from_secs(30);
/// One turn for each node. This also leaves room for an election that a busy machine causes.
const TERMS_MAX: u64 = 3;

const NO_ANSWER: Effect = Effect::LoseRequest { silence: Silence::Hang };

/// The interface to which a table sends the packets for the site.
fn target_in(cluster: &Cluster, table: &str) -> String {
    let site = Destination::parse("10.10.0.0/16").unwrap();
    cluster.ec2.world().look(|world| world.tables[table].static_route(&site).unwrap().target.id().to_owned())
}

fn holder(cluster: &Cluster) -> String {
    cluster.ec2.world().look(|world| world.place_of(ADDRESS).unwrap().interface)
}

async fn until_routed_to(cluster: &mut Cluster, table: &str, interface: &str) {
    let is_there = async |cluster: &mut Cluster| (target_in(cluster, table) == interface).then_some(());
    cluster.until_within(FAILS_OVER_WITHIN, &format!("the route of {table} on {interface}"), is_there).await;
}

/// A node's own view, which needs no leader.
async fn own_view(cluster: &mut Cluster) -> v1::StatusReply {
    cluster.until("an answer", async |cluster| cluster.status(ONE, true).await.ok()).await
}

async fn assert_few_terms_since(before: &v1::StatusReply, cluster: &mut Cluster) {
    let terms = own_view(cluster).await.term - before.term;
    assert!(terms <= TERMS_MAX, "{terms} new terms");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_route_fails_over_although_no_connection_reaches_the_leader() {
    let mut cluster = Cluster::prepare(&Plan { relays: true, ..Plan::default() }).await;
    ALL.into_iter().for_each(|member| cluster.start_node(member));
    cluster.until_well().await;
    let before = cluster.until_led_by(ONE, WITNESS).await;
    cluster.lines.cut(|_, to| to == WITNESS);
    cluster.tunnels[0].set_silent(true).await.unwrap();
    until_routed_to(&mut cluster, TABLE_1, INTERFACE_2).await;
    assert_few_terms_since(&before, &mut cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_route_fails_over_although_ec2_answers_the_leader_with_503() {
    let mut cluster = Cluster::start(&Plan::default()).await;
    let before = cluster.until_led_by(ONE, WITNESS).await;
    let unavailable = Effect::Refuse { code: "Unavailable".to_owned(), status: 503 };
    cluster.ec2.faults().set(Fault::on("*", unavailable).for_caller(WITNESS.access_key())).unwrap();
    cluster.tunnels[0].set_silent(true).await.unwrap();
    until_routed_to(&mut cluster, TABLE_1, INTERFACE_2).await;
    assert_few_terms_since(&before, &mut cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_route_fails_over_although_the_leader_gets_no_new_credentials() {
    let mut cluster = two_accounts(Some(4_000)).await;
    let before = cluster.until_led_by(ONE, WITNESS).await;
    cluster.ec2.faults().set(Fault::on("AssumeRole", NO_ANSWER).for_caller(WITNESS.access_key())).unwrap();
    let have_ended = |status: &v1::StatusReply| has_alarm(status, "route-unread", "private-2");
    let ended = async |cluster: &mut Cluster| cluster.status(WITNESS, true).await.ok().filter(have_ended);
    cluster.until("the end of the witness's credentials", ended).await;
    cluster.tunnels[1].set_silent(true).await.unwrap();
    until_routed_to(&mut cluster, TABLE_2, INTERFACE_1).await;
    assert_few_terms_since(&before, &mut cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_leadership_comes_to_rest_while_an_account_answers_no_node() {
    /// Long enough for more turns than there are nodes.
    const WATCHED: Duration = Duration::from_secs(40);
    let mut cluster = two_accounts(None).await;
    let mut leaders = vec![cluster.until_led_by(ONE, WITNESS).await.leader];
    for id in [TABLE_2, INSTANCE_2] {
        cluster.ec2.faults().set(Fault::on("*", NO_ANSWER).naming(id)).unwrap();
    }
    cluster.tunnels[1].set_silent(true).await.unwrap();
    let end = Instant::now() + WATCHED;
    let watch = async |cluster: &mut Cluster| {
        leaders.extend(Some(own_view(cluster).await.leader).filter(|it| !it.is_empty()));
        leaders.dedup();
        // The last turn may end with the witness again.
        assert!(leaders.len() <= ALL.len() + 1, "the leadership circles: {leaders:?}");
        (Instant::now() >= end).then_some(())
    };
    cluster.until("the end of the watch", watch).await;

    cluster.tunnels[1].set_silent(false).await.unwrap();
    cluster.tunnels[0].set_silent(true).await.unwrap();
    until_routed_to(&mut cluster, TABLE_1, INTERFACE_2).await;
}

/// Starts the nodes with the address `public` and both routes on the first gateway. The tunnel of the second one has answered, and
/// does no more.
pub async fn start_with_address(cluster: &mut Cluster, change: impl FnOnce(String) -> String) {
    edit(cluster, |world| {
        let (act, site) = (Act::by_hand(0), Destination::parse("10.10.0.0/16").unwrap());
        world.allocate_address(ADDRESS, "203.0.113.7");
        world.associate_address(act, ADDRESS, INTERFACE_1, None, true).unwrap();
        world.set_route(act, TABLE_2, &site, Target::of_id(INTERFACE_1)).unwrap();
    });
    ALL.into_iter().for_each(|member| cluster.ec2.roles().give(member.access_key(), Role::Everything));
    start_with(cluster, |text| {
        let text = text.replace(r#"["tunnel-2", "tunnel-1"]"#, r#"["tunnel-1", "tunnel-2"]"#);
        change(text + &address_toml("public", ADDRESS))
    });
    let is_ready = |status: &v1::StatusReply| {
        status.voters_heard == 3
            && status.held.is_empty()
            && status.routes.iter().filter(|route| route.right).count() == 3
    };
    cluster.until_status(ONE, "traffic over the first gateway", is_ready).await;
    until_standby_probe_is(cluster, v1::Verdict::Up).await;
    cluster.tunnels[1].set_silent(true).await.unwrap();
    until_standby_probe_is(cluster, v1::Verdict::Down).await;
}

async fn until_standby_probe_is(cluster: &mut Cluster, state: v1::Verdict) {
    let is =
        |status: &v1::StatusReply| status.probes.iter().any(|it| it.id == "tunnel-2" && it.state() == state);
    cluster.until_status(ONE, &format!("the probe of the standby {state:?}"), is).await;
}

/// Lets only the tunnel of the gateway with the address answer. `answers` is the interface of the one that did so far.
async fn tunnel_follows_address(cluster: &mut Cluster, answers: &mut String) {
    let holder = holder(cluster);
    if holder != *answers {
        let new = usize::from(holder == INTERFACE_2);
        cluster.tunnels[new].set_silent(false).await.unwrap();
        cluster.tunnels[1 - new].set_silent(true).await.unwrap();
        *answers = holder;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_drain_does_not_part_an_address_from_routes_whose_account_refuses() {
    /// A drain moves an address within a second.
    const STAYS: Duration = Duration::from_secs(8);
    let mut cluster = Cluster::prepare(&Plan::default()).await;
    edit(&cluster, |world| [TABLE_1, TABLE_2].into_iter().for_each(|id| world.set_owner(id, NETWORK)));
    offer_role(&cluster, None);
    start_with_address(&mut cluster, |text| [TABLE_1, TABLE_2].into_iter().fold(text, with_role)).await;
    cluster.ec2.roles().set_refusing(NETWORK, true);
    cluster.until_status(ONE, "the refusal", |status| has_alarm(status, "route-unread", "private-1")).await;

    let drain = v1::Drain { gateway: ONE.name().to_owned(), reason: "new kernel".to_owned() };
    cluster.decided(ONE, Operation::Drain(drain)).await.unwrap();
    let (mut answers, mut parted) = (holder(&cluster), Instant::now());
    let stay_together = async |cluster: &mut Cluster| {
        tunnel_follows_address(cluster, &mut answers).await;
        if [TABLE_1, TABLE_2].iter().any(|table| target_in(cluster, table) != answers) {
            parted = Instant::now();
        }
        (parted.elapsed() >= STAYS).then_some(())
    };
    cluster.until_within(FAILS_OVER_WITHIN + STAYS, "the address with its routes", stay_together).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_address_that_another_tool_puts_on_a_stopped_gateway_is_taken_back() {
    let mut cluster = Cluster::prepare(&Plan::default()).await;
    start_with_address(&mut cluster, |text| text).await;
    cluster.kill(TWO).await;
    cluster.hosts[1].set_silent(true).await.unwrap();
    cluster
        .ec2
        .world()
        .edit(|world, act| world.set_instance_state(act, INSTANCE_2, InstanceState::Stopped))
        .unwrap();
    cluster.until_status(ONE, "the stopped gateway", |it| it.gateways[1].state == "stopped").await;

    // The tunnel fails first, so that no node can read the move while it still works.
    cluster.tunnels[0].set_silent(true).await.unwrap();
    cluster
        .ec2
        .world()
        .edit(|world, act| world.associate_address(act, ADDRESS, INTERFACE_2, None, true))
        .unwrap();
    let is_back = async |cluster: &mut Cluster| (holder(cluster) == INTERFACE_1).then_some(());
    cluster.until_within(FAILS_OVER_WITHIN, "the address on the running gateway", is_back).await;
    cluster.tunnels[0].set_silent(false).await.unwrap();
    cluster.until_status(ONE, "traffic", |status| status.routes.iter().all(|route| route.right)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_drain_fails_if_the_standby_opens_no_tunnel() {
    let mut cluster = Cluster::prepare(&Plan::default()).await;
    start_with_address(&mut cluster, |text| text).await;
    let drain = ["drain", "strongswan-1", "--reason", "new kernel", "--yes", "--wait"];
    let (exit, said) = arbiterctl(&cluster, &drain).await;
    assert!(exit == Exit::Failed && said.contains("strongswan-1 is still needed"), "{exit:?}: {said}");
    // A second try would interrupt the traffic again.
    tokio::time::sleep(Duration::from_secs(5)).await;
    let moves = cluster.mutations().iter().filter(|call| call.action == "AssociateAddress").count();
    assert_eq!((holder(&cluster).as_str(), moves), (INTERFACE_1, 2));
}

mod namespaced {
    use super::*;
    use arbiter_isolation::in_namespaces_async;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn many_routes_moved_by_hand_delay_no_failover_on_slow_disks() {
        in_namespaces_async(async {
            // The product's defaults: with longer times, a leader outlasts more writes.
            let plan =
                Plan { election_timeout: ["600ms", "900ms"], dispatch_window: None, ..Plan::default() };
            let mut cluster = Cluster::prepare(&plan).await;
            let others: Vec<_> = (0..40).map(|n| format!("10.20.{n}.0/24")).collect();
            let point_others_at = |cluster: &Cluster, interface| {
                edit(cluster, |world| {
                    for other in others.iter().map(|it| Destination::parse(it).unwrap()) {
                        world.set_route(Act::by_hand(0), TABLE_2, &other, Target::of_id(interface)).unwrap();
                    }
                });
            };
            point_others_at(&cluster, INTERFACE_1);
            let more = format!(
                "[[route]]\nname = \"other\"\ntable = \"{TABLE_2}\"\ndestinations = {others:?}\n\
                 paths = [\"tunnel-1\", \"tunnel-2\"]\nimportance = 200\n"
            );
            start_with(&mut cluster, |text| {
                text.replace("drift_grace = \"2s\"", "drift_grace = \"2m\"")
                    .replace("heartbeat_interval = \"250ms\"\n", "")
                    + &more
            });
            let is_well = |it: &v1::StatusReply| {
                it.held.is_empty() && it.routes.iter().filter(|it| it.right).count() == 42
            };
            let before = cluster.until_status(ONE, "all routes right", is_well).await;
            let mut slow_disks = Vec::new();
            for member in ALL {
                let slow = HostFault::SlowSync(Duration::from_millis(100));
                let fault = FaultyHost::of(cluster.pid(member), slow).await;
                slow_disks.push(fault);
            }

            point_others_at(&cluster, INTERFACE_2);
            let is_seen =
                |it: &v1::StatusReply| it.routes.iter().filter(|it| it.observed == "tunnel-2").count() > 40;
            cluster
                .until("the moved routes", async |it| it.status(WITNESS, true).await.ok().filter(is_seen))
                .await;
            // The leader records the drift, and no election may come of that. This is long enough for twice as many as are tolerated.
            tokio::time::sleep(Duration::from_secs(20)).await;
            cluster.tunnels[0].set_silent(true).await.unwrap();
            until_routed_to(&mut cluster, TABLE_1, INTERFACE_2).await;
            assert_few_terms_since(&before, &mut cluster).await;
        })
        .await;
    }
}
