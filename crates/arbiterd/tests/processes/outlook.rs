//! What `status` and `explain` announce is what then happens: with two nodes dead, without EC2, without a permission, in observe mode and
//! during a pause.

use crate::cluster::{ALL, Cluster, Node, ONE, Plan, TWO, WITNESS, route_of};
use crate::operating::{pause, resume};
use arbiter_core::rules::proves;
use arbiter_lab::faults::{Effect, Fault, Silence};
use arbiter_lab::iam::{IamPolicy, Role};
use arbiter_lab::world::{Destination, INTERFACE_1, INTERFACE_2, ON_PREMISES, TABLE_1, TABLE_2};
use arbiter_proto::v1::operate_request::Operation;
use arbiter_proto::v1::{self, StatusReply};
use std::time::Duration;

/// Words that announce a change.
const PROMISES: [&str; 5] = [
    "it moves to",
    "the route moves to",
    "it returns to",
    "it is stopped and started after",
    "automatically",
];

fn plan() -> Plan {
    Plan { unknown_grace: "1500ms", ..Plan::default() }
}

/// Where EC2 has the route of this table.
fn target(cluster: &Cluster, table: &str) -> String {
    let destination = Destination::parse(ON_PREMISES).unwrap();
    cluster.ec2.world().look(|world| {
        let route = world.table(table).unwrap().static_route(&destination).unwrap();
        route.target.id().to_owned()
    })
}

/// All texts about the future of a cluster and one of its routes.
async fn announced(cluster: &Cluster, asked: Node, status: &StatusReply, route: &str) -> Vec<String> {
    let explained = cluster.explain_as_is(asked, route).await.unwrap();
    let explained_route = explained.route.unwrap();
    let alarms = status.alarms.iter().chain(&explained.alarms);
    let routes = status.routes.iter().chain([&explained_route]);
    let mut all: Vec<String> =
        alarms.flat_map(|alarm| [alarm.detail.clone(), alarm.remedy.clone()]).collect();
    all.extend(routes.flat_map(|route| route.why.iter().cloned().chain([route.next.clone()])));
    all.extend(status.problems.iter().map(|problem| problem.remedy.clone()));
    all.push(status.next_failure.clone());
    all
}

/// The status says that nothing moves, and why. Then nothing moves.
async fn says_that_nothing_moves(
    cluster: &mut Cluster,
    asked: Node,
    route: &str,
    table: &str,
    why: &str,
) -> String {
    let status = cluster
        .until(&format!("{route} does not move: {why}"), async |cluster| {
            let status = cluster.status(asked, false).await.ok()?;
            let next = &route_of(&status, route).next;
            (next.contains("does not move now") && next.contains(why) && status.held.contains(why))
                .then_some(status)
        })
        .await;
    assert!(status.next_failure.contains("there is no failover now"), "{}", status.next_failure);
    for text in announced(cluster, asked, &status, route).await {
        assert!(!PROMISES.iter().any(|promise| text.contains(promise)), "{why}: `{text}`");
    }
    let before = target(cluster, table);
    // A healthy cluster moves a route within two reads and a call, also one on an `Unknown` path. So if nothing has moved by then,
    // nothing will.
    tokio::time::sleep(Duration::from_millis(cluster.timing().observation_stale_after_ms())).await;
    assert_eq!(target(cluster, table), before, "{why}");
    let status = cluster.status(asked, false).await.unwrap();
    route_of(&status, route).by_hand.clone()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_a_majority_nothing_is_promised_and_a_command_brings_traffic_back() {
    proves("explain.no-false-promise");
    let mut cluster = Cluster::start(&plan()).await;
    cluster.kill(TWO).await;
    cluster.kill(WITNESS).await;
    let why = "there is no majority: 1 of 3 nodes work";
    let by_hand = says_that_nothing_moves(&mut cluster, ONE, "private-2", TABLE_2, why).await;
    let command = format!(
        "aws ec2 replace-route --route-table-id {TABLE_2} --destination-cidr-block 10.10.0.0/16 --network-interface-id {INTERFACE_1}"
    );
    assert_eq!(by_hand, command);
    cluster.start_node(TWO);
    cluster.start_node(WITNESS);
    cluster.until_well().await;
    let is_free = |it: &StatusReply| it.held.is_empty() && it.routes.iter().all(|it| it.next.is_empty());
    cluster.until_status(ONE, "nothing holds a route", is_free).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_route_stays_as_announced_until_its_blocker_ends_and_then_moves() {
    let mut cluster = Cluster::start(&plan()).await;
    let less = IamPolicy::of_nodes().unwrap().without("ec2:ReplaceRoute");
    let observe = |observe| Operation::SetMode(v1::SetMode { observe });
    for case in ["paused", "observe mode", "no node reaches EC2", "EC2 denies every node"] {
        match case {
            "paused" => drop(cluster.accepted(ONE, pause("new routers")).await),
            "observe mode" => drop(cluster.accepted(ONE, observe(true)).await),
            "no node reaches EC2" => {
                let lost = Effect::LoseRequest { silence: Silence::Close };
                cluster.ec2.faults().set(Fault::on("*", lost)).unwrap();
            }
            _ => {
                ALL.iter().for_each(|it| cluster.ec2.roles().give(it.access_key(), Role::Only(less.clone())))
            }
        }
        cluster.tunnels[0].set_silent(true).await.unwrap();
        let by_hand = says_that_nothing_moves(&mut cluster, TWO, "private-1", TABLE_1, case).await;
        let (_, said) = crate::backup::arbiterctl(&cluster, &["explain", "tunnel-1"]).await;
        assert!(said.contains("tunnel-1 (over strongswan-1) is D") && said.contains(case), "{said}");
        let words = ["switchover", "private-1", "tunnel-2", "--dry-run"];
        let (_, said) = crate::backup::arbiterctl(&cluster, &words).await;
        assert!(said.contains("no route moves now") && said.contains(case), "{said}");
        // Whoever has paused the cluster resumes it instead.
        assert_eq!(by_hand.ends_with(INTERFACE_2), case != "paused", "{case}: `{by_hand}`");
        match case {
            "paused" => drop(cluster.accepted(ONE, resume()).await),
            "observe mode" => drop(cluster.accepted(ONE, observe(false)).await),
            "no node reaches EC2" => cluster.ec2.faults().clear(),
            _ => {
                let whole = IamPolicy::of_nodes().unwrap();
                ALL.iter()
                    .for_each(|it| cluster.ec2.roles().give(it.access_key(), Role::Only(whole.clone())));
            }
        }
        cluster.until_on(TWO, "private-1", "tunnel-2").await;
        assert_eq!(target(&cluster, TABLE_1), INTERFACE_2, "{case}");
        cluster.tunnels[0].set_silent(false).await.unwrap();
        cluster.until_well().await;
    }
    cluster.check_safety().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_route_table_without_the_permission_holds_only_its_own_routes() {
    let mut cluster = Cluster::start(&plan()).await;
    let untagged = cluster.ec2.world().edit(|world, _| {
        world.tables.get_mut(TABLE_1).unwrap().tags.clear();
        Ok(())
    });
    untagged.unwrap();
    crate::backup::arbiterctl(&cluster, &["doctor"]).await;
    cluster.tunnels[0].set_silent(true).await.unwrap();
    let why = format!("it does not move now: EC2 denies the call that moves routes in {TABLE_1}");
    let is_held = |status: &StatusReply| route_of(status, "private-1").next.contains(&why);
    let status = cluster.until_status(TWO, &why, is_held).await;
    assert!(route_of(&status, "private-1").by_hand.ends_with(INTERFACE_2), "{status:#?}");
    assert!(status.held.is_empty() && status.next_failure.contains(TABLE_1), "{status:#?}");

    cluster.tunnels[1].set_silent(true).await.unwrap();
    let waits =
        |status: &StatusReply| route_of(status, "private-2").next.contains("until one of its paths is Up");
    let status = cluster.until_status(TWO, "the other route only waits for a path", waits).await;
    assert!(!route_of(&status, "private-2").why.concat().contains("denies"), "{status:#?}");
    cluster.tunnels[0].set_silent(false).await.unwrap();
    cluster.until_on(TWO, "private-2", "tunnel-1").await;
}
