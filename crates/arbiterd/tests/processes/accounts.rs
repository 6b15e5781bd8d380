//! Route tables in another account, in another VPC, and by their tags.

mod tags;

use crate::cluster::{ALL, Cluster, ONE, Plan, TWO, WITNESS, has_alarm, route_of};
use arbiter_core::health::Code;
use arbiter_lab::iam::{IamPolicy, Role, Trust};
use arbiter_lab::world::{
    INSTANCE_1, INSTANCE_2, INTERFACE_1, INTERFACE_2, Interface, TABLE_1, TABLE_2, Target, World,
};
use arbiter_proto::v1;
use arbiterd::IamPolicyOptions;

pub const NETWORK: &str = "444455556666";
const ROLE: &str = "arn:aws-cn:iam::444455556666:role/route-arbiter";

pub fn edit(cluster: &Cluster, edit: impl FnOnce(&mut World)) {
    let edited = cluster.ec2.world().edit(|world, _| {
        edit(world);
        Ok(())
    });
    edited.unwrap();
}

pub fn start_with(cluster: &mut Cluster, change: impl FnOnce(String) -> String) {
    let file = cluster.folder().join("cluster.toml");
    std::fs::write(&file, change(std::fs::read_to_string(&file).unwrap())).unwrap();
    ALL.into_iter().for_each(|member| cluster.start_node(member));
}

/// The nodes may assume the role of the other account. Its credentials last this long.
pub fn offer_role(cluster: &Cluster, lifetime_ms: Option<u64>) {
    let options =
        IamPolicyOptions { cluster: Some("vpn".into()), roles: vec![ROLE.into()], ..Default::default() };
    let of_nodes = IamPolicy::parse(&arbiterd::iam_policy(&options).unwrap()).unwrap();
    let roles = cluster.ec2.roles();
    ALL.into_iter().for_each(|member| roles.give(member.access_key(), Role::Only(of_nodes.clone())));
    let trust = Trust { external_id: Some("x-1".into()), lifetime_ms, ..Trust::default() };
    roles.offer(ROLE, Role::Only(IamPolicy::of_nodes().unwrap()), trust);
}

/// Writes the role beside this id in a configuration.
pub fn with_role(text: impl AsRef<str>, id: &str) -> String {
    let with_role = format!("\"{id}\"\nrole = \"{ROLE}\"\nexternal_id = \"x-1\"");
    text.as_ref().replace(&format!("\"{id}\""), &with_role)
}

/// The second table and the second gateway belong to another account. Its credentials last this long.
pub async fn two_accounts(lifetime_ms: Option<u64>) -> Cluster {
    let mut cluster = Cluster::prepare(&Plan::default()).await;
    edit(&cluster, |world| {
        [TABLE_2, INSTANCE_2, INTERFACE_2].into_iter().for_each(|id| world.set_owner(id, NETWORK));
    });
    offer_role(&cluster, lifetime_ms);
    start_with(&mut cluster, |text| [TABLE_2, INSTANCE_2].into_iter().fold(text, with_role));
    cluster.until_well().await;
    cluster
}

fn names_the_role(status: &v1::StatusReply) -> bool {
    status.alarms.iter().any(|alarm| alarm.detail.contains(ROLE))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_account_that_refuses_stops_no_failover_in_the_other_one() {
    let mut cluster = two_accounts(Some(4_000)).await;
    cluster.ec2.roles().set_trusted(ROLE, false);
    cluster
        .until_status(ONE, "the end of the credentials", |it| {
            names_the_role(it) && has_alarm(it, "route-unread", "private-2")
        })
        .await;
    cluster.tunnels[0].set_silent(true).await.unwrap();
    cluster.until_on(ONE, "private-1", "tunnel-2").await;
    cluster.tunnels[0].set_silent(false).await.unwrap();
    cluster.tunnels[1].set_silent(true).await.unwrap();
    let is_back = |status: &v1::StatusReply| route_of(status, "private-1").observed == "tunnel-1";
    cluster
        .until_status(ONE, "one call made and one denied", |it| {
            is_back(it) && has_alarm(it, "call-failed", "private-2")
        })
        .await;
    let names_it = |status: &v1::StatusReply| route_of(status, "private-2").by_hand.ends_with(ROLE);
    cluster.until_status(ONE, "a command that names the role", names_it).await;
    cluster.ec2.roles().set_trusted(ROLE, true);
    cluster.until_on(ONE, "private-2", "tunnel-1").await;
    cluster.check_safety().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_failover_needs_no_new_credentials_and_doctor_finds_that_there_would_be_none() {
    let mut cluster = two_accounts(None).await;
    let found = async |cluster: &Cluster| {
        let findings =
            cluster.doctor(ONE, false).await.unwrap().findings.into_iter().filter_map(|it| it.alarm);
        findings.filter(|it| ["not-permitted", "provider-lacks"].contains(&&*it.code)).collect::<Vec<_>>()
    };
    assert_eq!(found(&cluster).await, []);
    cluster.ec2.roles().set_trusted(ROLE, false);
    let finding = cluster.until("a finding", async |cluster| found(cluster).await.pop()).await;
    assert!(finding.subject == "AssumeRole" && finding.detail.contains(ROLE), "{finding:?}");
    cluster.tunnels[1].set_silent(true).await.unwrap();
    cluster.until_on(ONE, "private-2", "tunnel-1").await;
    assert!(cluster.mutations().iter().all(|call| call.role.as_deref() == Some(ROLE)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_participant_of_a_shared_vpc_moves_routes_by_the_role_and_doctor_finds_a_route_without_one() {
    let mut cluster = Cluster::prepare(&Plan::default()).await;
    edit(&cluster, |world| {
        [TABLE_1, TABLE_2].into_iter().for_each(|id| world.set_owner(id, NETWORK));
        world.share_vpc(&world.vpc.clone(), &world.account.clone());
    });
    offer_role(&cluster, None);
    start_with(&mut cluster, |text| with_role(text, TABLE_1));
    cluster.until_well().await;
    let findings = cluster.doctor(ONE, false).await.unwrap().findings.into_iter().filter_map(|it| it.alarm);
    let denied: String = findings.filter(|it| it.code == "not-permitted").map(|it| it.detail).collect();
    assert!(denied.contains(TABLE_2) && !denied.contains(TABLE_1), "{denied}");
    cluster.tunnels[0].set_silent(true).await.unwrap();
    cluster.until_on(ONE, "private-1", "tunnel-2").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_address_of_another_account_moves_by_its_role() {
    let address = "eipalloc-0000000f";
    let mut cluster = Cluster::prepare(&Plan::default()).await;
    let of_gateways = [INSTANCE_1, INSTANCE_2, TABLE_1, TABLE_2, address];
    edit(&cluster, |world| {
        world.allocate_address(address, "203.0.113.7");
        of_gateways.into_iter().chain([INTERFACE_1, INTERFACE_2]).for_each(|id| world.set_owner(id, NETWORK));
    });
    offer_role(&cluster, None);
    cluster.ec2.roles().offer(ROLE, Role::Everything, Trust::default());
    let more = format!(
        "[[address]]\nname = \"public\"\nelastic_ip = \"{address}\"\npaths = [\"tunnel-1\", \"tunnel-2\"]\n"
    );
    start_with(&mut cluster, |text| {
        let text = text.replace(r#"["tunnel-2", "tunnel-1"]"#, r#"["tunnel-1", "tunnel-2"]"#);
        of_gateways.into_iter().fold(text + &more, with_role)
    });
    cluster.until_status(ONE, "the policy", |status| !status.routes.is_empty()).await;
    cluster.until_on(ONE, "public", "tunnel-1").await;
    cluster.accepted(ONE, crate::operating::switchover("public", "tunnel-2")).await;
    cluster.until_on(ONE, "public", "tunnel-2").await;
    assert!(cluster.mutations().iter().all(|call| call.role.as_deref() == Some(ROLE)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_table_of_another_vpc_is_added_by_its_tags_fails_over_and_is_removed() {
    let (vpc, table, route) = ("vpc-00000002", "rtb-0000000c", "shop-rtb-0000000c");
    let mut cluster = Cluster::prepare(&Plan::default()).await;
    let mut more = format!(
        "[[route]]\nname = \"shop\"\nvpc = \"{vpc}\"\ntable_tags = [\"Name=private-*\"]\ndestination = \"10.10.0.0/16\"\npaths = [\"shop-1\", \"shop-2\"]\n"
    );
    for (member, first) in [(ONE, INTERFACE_1), (TWO, INTERFACE_2)] {
        let (n, far_end) = (member.number(), cluster.addresses.tunnels[member.index()]);
        let id = format!("eni-f000000{n}");
        more += &format!("[[path]]\nname = \"shop-{n}\"\ngateway = \"{member}\"\ninterface = \"{id}\"\n");
        more += &crate::cluster::probe(&format!("shop-{n}"), &format!("path = \"shop-{n}\""), far_end);
        edit(&cluster, |world| {
            let (private_ip, first) = (format!("172.17.{n}.4"), world.interfaces[first].clone());
            world
                .interfaces
                .insert(id.clone(), Interface { id: id.clone(), private_ip, elastic_ip: None, ..first });
            world.set_vpc(&id, vpc);
        });
    }
    start_with(&mut cluster, |text| text + &more);
    cluster.until_well().await;
    cluster.until_logged(ONE, Code::TablesUnselected.name()).await;

    edit(&cluster, |world| {
        let mut new = world.tables[TABLE_1].clone();
        new.id = table.to_owned();
        new.routes.last_mut().unwrap().target = Target::Interface("eni-f0000001".to_owned());
        world.tables.insert(table.to_owned(), new);
        world.set_vpc(table, vpc);
    });
    let preview = cluster.command(WITNESS).args(["check", "--tables"]).output().await.unwrap();
    let preview = String::from_utf8(preview.stdout).unwrap();
    assert_eq!(preview.matches("  table ").count(), 1, "{preview}");
    assert!(preview.contains(&format!("shop: {table} (private-1): its route is on shop-1")), "{preview}");
    cluster.until_status(ONE, "a third route", |status| status.routes.len() == 3).await;
    let status = cluster.until_on(ONE, route, "shop-1").await;
    assert!(status.alarms.iter().all(|alarm| alarm.code != "policy-differs"), "{:?}", status.alarms);
    cluster.until_logged(ONE, &format!("added {table}")).await;

    cluster.tunnels[0].set_silent(true).await.unwrap();
    cluster.until_on(ONE, route, "shop-2").await;
    edit(&cluster, |world| drop(world.tables.remove(table)));
    cluster.until_status(ONE, "two routes", |status| status.routes.len() == 2).await;
    assert!(!cluster.data_dir(ONE).join("policy.toml").exists(), "the file of the host is left alone");
    cluster.check_safety().await;
}
