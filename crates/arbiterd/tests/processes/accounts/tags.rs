//! Which tables a route gets by their tags, and what the cluster says about the others.

use super::{edit, start_with};
use crate::cluster::{Cluster, ONE, Plan, TWO, WITNESS, has_alarm, route_of};
use arbiter_core::health::Code;
use arbiter_lab::faults::{Effect, Fault};
use arbiter_lab::world::{Destination, INTERFACE_1, INTERFACE_2, ON_PREMISES, Origin, Route, TAG, Target};
use arbiter_proto::v1;
use arbiter_proto::v1::operate_request::Operation;

const EVERYTHING: &str = "0.0.0.0/0";
const A: &str = "rtb-0000000a";
const B: &str = "rtb-0000000b";
const C: &str = "rtb-0000000c";
const D: &str = "rtb-0000000d";
const UNSELECTED: &str = Code::TablesUnselected.name();

fn gateway() -> Target {
    Target::Interface(INTERFACE_1.to_owned())
}

fn internet() -> Target {
    Target::Gateway("igw-0000000a".to_owned())
}

/// Adds or replaces a table with the tags `Name=apps` and `Tier=apps`. The subnet of the interface `used_by` uses it.
fn put_table(cluster: &Cluster, id: &str, used_by: Option<&str>, routes: &[(&str, Target)]) {
    edit(cluster, |world| {
        let subnet = used_by.map(|interface| world.interfaces[interface].subnet.as_str());
        let mut table = world.new_table(id, "apps", subnet);
        table.tags.insert("Tier".to_owned(), "apps".to_owned());
        for (destination, target) in routes {
            let destination = Destination::parse(destination).unwrap();
            table.routes.push(Route { destination, target: target.clone(), origin: Origin::CreateRoute });
        }
        world.gateways.insert("igw-0000000a".to_owned());
        world.tables.insert(id.to_owned(), table);
    });
}

fn set_tag(cluster: &Cluster, table: &str, key: &str, value: Option<&str>) {
    edit(cluster, |world| world.set_tag(table, key, value).unwrap());
}

/// Starts the nodes with one more route, named `apps`. `tables` are the keys that name its tables.
fn start_with_route(cluster: &mut Cluster, tables: &str, destination: &str) {
    let paths = r#"paths = ["tunnel-1", "tunnel-2"]"#;
    start_with(cluster, |text| {
        format!("{text}\n[[route]]\nname = \"apps\"\n{tables}\ndestination = \"{destination}\"\n{paths}\n")
    });
}

fn by_tags(cluster: &Cluster) -> String {
    let vpc = cluster.ec2.world().look(|world| world.vpc.clone());
    format!("vpc = \"{vpc}\"\ntable_tags = [\"Name=apps\"]")
}

fn route(table: &str) -> String {
    format!("apps-{table}")
}

fn has_route(status: &v1::StatusReply, table: &str) -> bool {
    status.routes.iter().any(|it| it.id == route(table))
}

fn names(status: &v1::StatusReply, table: &str) -> bool {
    status.alarms.iter().any(|alarm| alarm.code == UNSELECTED && alarm.detail.contains(table))
}

async fn until_taken(cluster: &mut Cluster, table: &str) -> v1::StatusReply {
    cluster.until_status(ONE, &format!("a route in {table}"), |status| has_route(status, table)).await;
    cluster.until_on(ONE, &route(table), "tunnel-1").await
}

/// The tables `A` and `B` are found, and the route in `A` is pinned away from its home.
async fn with_a_pin() -> Cluster {
    let mut cluster = Cluster::prepare(&Plan::default()).await;
    for table in [A, B] {
        put_table(&cluster, table, None, &[(ON_PREMISES, gateway()), ("10.20.0.0/16", internet())]);
    }
    let tables = by_tags(&cluster);
    start_with_route(&mut cluster, &tables, ON_PREMISES);
    until_taken(&mut cluster, A).await;
    let pin = v1::Pin { route: route(A), path: "tunnel-2".to_owned(), reason: String::new() };
    cluster.accepted(ONE, Operation::Pin(pin)).await;
    cluster.until_on(ONE, &route(A), "tunnel-2").await;
    cluster
}

/// The policy in force, with a change in what follows the name of the route `apps`.
async fn rewritten(cluster: &Cluster, old: &str, new: &str) -> Operation {
    let (version, toml) = cluster.policy(ONE).await;
    let (before, apps) = toml.split_at(toml.find("\"apps\"").unwrap());
    assert!(apps.contains(old), "{apps}");
    let toml = before.to_owned() + &apps.replacen(old, new, 1);
    Operation::ApplyPolicy(v1::ApplyPolicy { version: version + 1, toml, ..Default::default() })
}

/// Waits until the leader has listed tables by their tags this often.
async fn after_lists(cluster: &mut Cluster, count: usize) {
    let lists = |cluster: &Cluster| {
        let calls = cluster.ec2.calls().since(0).calls;
        calls.iter().filter(|call| call.params.values().any(|value| value.starts_with("tag:"))).count()
    };
    let wanted = lists(cluster) + count;
    cluster.until("more lists of tables", async |cluster| (lists(cluster) >= wanted).then_some(())).await;
}

/// The pin of [`with_a_pin`] has made the only call, and both tables are still managed.
async fn assert_nothing_is_lost(cluster: &Cluster) {
    let status = cluster.confirmed_status(ONE).await;
    assert!(has_route(&status, A) && has_route(&status, B), "{:?}", status.routes);
    assert_eq!(route_of(&status, &route(A)).desired, "tunnel-2");
    assert_eq!(route_of(&status, &route(B)).committed, "tunnel-1");
    assert_eq!(cluster.mutations().len(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_found_table_is_left_out_if_nodes_need_its_route_or_it_points_at_no_path() {
    let mut cluster = Cluster::prepare(&Plan::default()).await;
    put_table(&cluster, A, None, &[(EVERYTHING, gateway())]);
    put_table(&cluster, B, Some(INTERFACE_1), &[(EVERYTHING, internet())]);
    // The subnet of the second gateway has no table of its own.
    put_table(&cluster, C, None, &[(EVERYTHING, gateway())]);
    edit(&cluster, |world| world.main_tables.extend([C.to_owned()]));
    put_table(&cluster, D, None, &[(EVERYTHING, internet())]);
    let tables = by_tags(&cluster);
    start_with_route(&mut cluster, &tables, EVERYTHING);

    let status = until_taken(&mut cluster, A).await;
    assert_eq!([B, C, D].map(|table| has_route(&status, table)), [false; 3]);
    cluster.until_status(ONE, "three alarms", |status| [B, C, D].iter().all(|it| names(status, it))).await;
    let preview = cluster.command(WITNESS).args(["check", "--tables"]).output().await.unwrap();
    let preview = String::from_utf8(preview.stdout).unwrap();
    assert_eq!(preview.matches("is left out").count(), 3, "{preview}");

    put_table(&cluster, D, None, &[(EVERYTHING, gateway())]);
    until_taken(&mut cluster, D).await;
    cluster.until_status(ONE, "two alarms", |status| names(status, B) && !names(status, D)).await;
    assert_eq!(cluster.mutations().len(), 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_listed_table_keeps_the_route_that_a_gateway_needs() {
    let mut cluster = Cluster::prepare(&Plan::default()).await;
    put_table(&cluster, A, Some(INTERFACE_2), &[(EVERYTHING, internet())]);
    put_table(&cluster, B, None, &[(EVERYTHING, internet())]);
    start_with_route(&mut cluster, &format!("tables = [\"{A}\", \"{B}\"]"), EVERYTHING);
    until_taken(&mut cluster, B).await;
    assert_eq!(cluster.mutations().iter().map(|call| &call.params["RouteTableId"]).collect::<Vec<_>>(), [B]);
    let says_why = |alarm: &v1::Alarm| alarm.subject == route(A) && alarm.detail.contains("own traffic");
    cluster.until_status(ONE, "the reason", |status| status.alarms.iter().any(says_why)).await;
    assert_eq!(cluster.mutations().len(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn another_destination_takes_no_table_unseen_and_the_dry_run_says_so() {
    let mut cluster = with_a_pin().await;
    let apply = rewritten(&cluster, ON_PREMISES, "10.20.0.0/16").await;
    let cautions = cluster.preview(TWO, apply.clone()).await.unwrap().cautions.join("\n");
    cluster.accepted(ONE, apply).await;
    let status = cluster.confirmed_status(ONE).await;
    assert!(!has_route(&status, A) && !has_route(&status, B), "{:?}", status.routes);
    assert!(cautions.contains(&format!("{A} is left out")), "{cautions}");
    assert!(cautions.contains(&format!("{} would no longer be managed", route(A))), "{cautions}");
    cluster.until_status(ONE, "an alarm", |status| names(status, A)).await;
    assert_eq!(cluster.mutations().len(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rewritten_tags_lose_no_pin_whether_or_not_ec2_lists_tables() {
    let mut cluster = with_a_pin().await;
    for (old, new, lists) in [("Name=apps", "Tier=apps", true), ("Tier=apps", "Name=app?", false)] {
        if !lists {
            let refuse = Effect::Refuse { code: "InternalError".to_owned(), status: 500 };
            cluster.ec2.faults().set(Fault::on("DescribeRouteTables", refuse).naming("vpc-id")).unwrap();
        }
        let apply = rewritten(&cluster, old, new).await;
        let preview = cluster.preview(TWO, apply.clone()).await.unwrap();
        assert!(preview.accepted && preview.follows.is_empty(), "{preview:?}");
        cluster.accepted(ONE, apply).await;
        assert_nothing_is_lost(&cluster).await;
        assert_eq!(preview.cautions.is_empty(), lists, "{preview:?}");
        after_lists(&mut cluster, 3).await;
        assert_nothing_is_lost(&cluster).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_table_that_loses_its_tag_for_a_while_keeps_its_route_and_its_pin() {
    let mut cluster = with_a_pin().await;
    put_table(&cluster, C, None, &[(ON_PREMISES, gateway())]);
    until_taken(&mut cluster, C).await;
    [A, B].into_iter().for_each(|table| set_tag(&cluster, table, "Name", None));
    after_lists(&mut cluster, 4).await;
    assert_nothing_is_lost(&cluster).await;
    cluster.until_status(ONE, "two alarms", |status| names(status, A) && names(status, B)).await;
    [A, B].into_iter().for_each(|table| set_tag(&cluster, table, "Name", Some("apps")));
    cluster.until_status(ONE, "no alarm", |status| !has_alarm(status, UNSELECTED, "apps")).await;
    assert_nothing_is_lost(&cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tags_that_select_nothing_are_a_problem_before_any_examination() {
    let mut cluster = with_a_pin().await;
    [A, B].into_iter().for_each(|table| set_tag(&cluster, table, "Name", None));
    // The leader has the result of a list before it asks for the next one.
    after_lists(&mut cluster, 3).await;
    let status = cluster.confirmed_status(ONE).await;
    assert!(has_alarm(&status, UNSELECTED, "apps"), "{:?}", status.alarms);

    cluster.doctor(ONE, false).await.unwrap();
    [A, B].into_iter().for_each(|table| set_tag(&cluster, table, "Name", Some("apps")));
    let is_over = |status: &v1::StatusReply| !has_alarm(status, UNSELECTED, "apps");
    cluster.until_status(ONE, "its end before the next preflight check", is_over).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn doctor_finds_the_last_of_many_tables_without_the_tag_and_names_those_that_it_did_not_try() {
    let mut cluster = Cluster::prepare(&Plan::default()).await;
    let tables: Vec<String> = (1..=20).map(|n| format!("rtb-f{n:07x}")).collect();
    tables.iter().for_each(|table| put_table(&cluster, table, None, &[(ON_PREMISES, gateway())]));
    let last = tables.last().unwrap();
    set_tag(&cluster, last, TAG.0, None);
    let keys = by_tags(&cluster);
    start_with_route(&mut cluster, &keys, ON_PREMISES);
    until_taken(&mut cluster, last).await;

    let before = cluster.ec2.calls().since(0).calls.len();
    let findings = cluster.doctor(ONE, false).await.unwrap().findings;
    let said = |code: &str, table: &str| {
        let mut alarms = findings.iter().filter_map(|it| it.alarm.as_ref());
        alarms.any(|it| it.code == code && it.detail.contains(table))
    };
    assert!(said(Code::NotPermitted.name(), last), "{findings:?}");
    let calls = cluster.ec2.calls().since(0).calls.split_off(before);
    let tried: Vec<_> = calls.iter().filter_map(|call| call.params.get("RouteTableId")).collect();
    assert!(tried.len() <= 25, "all nodes together leave half of EC2's bucket: {tried:?}");
    for table in &tables {
        assert_ne!(tried.contains(&table), said(Code::NotTried.name(), table), "{table}: {findings:?}");
    }
}
