//! Two gateways that share an Elastic IP.

use crate::accounts::{edit, start_with};
use crate::backup::arbiterctl;
use crate::cluster::{ALL, Cluster, ONE, Plan, WITNESS, arbiterd};
use arbiter_lab::faults::{Effect, Fault};
use arbiter_lab::iam::Role;
use arbiter_lab::world::{Act, Destination, INTERFACE_1, INTERFACE_2, TABLE_2, Target};
use arbiter_proto::v1;
use arbiter_proto::v1::operate_request::Operation;
use arbiterctl::exit::Exit;

pub const ADDRESS: &str = "eipalloc-0000000f";

pub fn address_toml(name: &str, id: &str) -> String {
    let paths = r#"["tunnel-1", "tunnel-2"]"#;
    format!("[[address]]\nname = \"{name}\"\nelastic_ip = \"{id}\"\npaths = {paths}\nopens_within = \"4s\"\n")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn addresses_that_displace_each_other_are_refused_but_nodes_that_have_them_start() {
    let mut cluster = Cluster::prepare(&Plan::default()).await;
    let second = address_toml("second", "eipalloc-0000000e");
    edit(&cluster, |world| {
        world.allocate_address(ADDRESS, "203.0.113.7");
        world.allocate_address("eipalloc-0000000e", "203.0.113.8");
    });
    start_with(&mut cluster, |text| {
        let text = text.replace(r#"["tunnel-2", "tunnel-1"]"#, r#"["tunnel-1", "tunnel-2"]"#);
        text.replace("mode = \"act\"", "mode = \"observe\"") + &address_toml("public", ADDRESS) + &second
    });
    cluster.until_status(ONE, "all nodes", |it| it.voters_heard == 3).await;

    let (file, correction) = (cluster.folder().join("cluster.toml"), "`associate_with`");
    for node in [&[][..], &["--node", ONE.name()]] {
        let checked = arbiterd(cluster.folder()).arg("check").arg(&file).args(node).output().await.unwrap();
        let said = String::from_utf8_lossy(&checked.stderr);
        assert!(!checked.status.success() && said.contains(correction), "{checked:?}");
    }
    let toml = std::fs::read_to_string(&file).unwrap().replace("\"second\"", "\"other\"");
    let sent =
        Operation::ApplyPolicy(v1::ApplyPolicy { version: 2, toml: toml.clone(), ..Default::default() });
    assert!(cluster.decided(ONE, sent).await.unwrap_err().message().contains(correction));

    let new = cluster.folder().join("new.toml").display().to_string();
    let corrected = toml.clone() + "associate_with = [\"172.16.1.50\", \"172.16.2.50\"]\n";
    for (text, expected) in [(toml, Exit::Usage), (corrected, Exit::Ok)] {
        std::fs::write(&new, text).unwrap();
        let (exit, said) = arbiterctl(&cluster, &["policy", "apply", &new, "--version", "2"]).await;
        assert_eq!(exit, expected, "{said}");
    }
}

pub fn all_on(status: &v1::StatusReply, path: &str) -> bool {
    let there = status.routes.iter().filter(|route| route.right && route.observed == path);
    there.count() == 3 && status.voters_heard == 3 && status.held.is_empty() && status.unsettled.is_empty()
}

/// A cluster whose first gateway has the address `public` and all traffic. The tunnel of the other one is closed.
pub async fn sharing(change: impl FnOnce(String) -> String) -> Cluster {
    let mut cluster = Cluster::prepare(&Plan::default()).await;
    edit(&cluster, |world| {
        let (act, site) = (Act::by_hand(0), Destination::parse("10.10.0.0/16").unwrap());
        world.allocate_address(ADDRESS, "203.0.113.7");
        world.associate_address(act, ADDRESS, INTERFACE_1, None, true).unwrap();
        world.set_route(act, TABLE_2, &site, Target::of_id(INTERFACE_1)).unwrap();
    });
    ALL.into_iter().for_each(|member| cluster.ec2.roles().give(member.access_key(), Role::Everything));
    cluster.tunnels[1].set_silent(true).await.unwrap();
    start_with(&mut cluster, |text| {
        let text = text.replace(r#"["tunnel-2", "tunnel-1"]"#, r#"["tunnel-1", "tunnel-2"]"#);
        change(text + &address_toml("public", ADDRESS))
    });
    let acts = |it: &v1::StatusReply| it.alarms.iter().all(|alarm| alarm.code != "new-cluster");
    cluster
        .until_status(ONE, "traffic over the first gateway", |it| all_on(it, "tunnel-1") && acts(it))
        .await;
    cluster
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn with_the_defaults_a_slow_answer_for_an_address_costs_no_second_call_and_no_leader() {
    let mut cluster = sharing(|text| {
        text.replace("call_timeout", "# call_timeout").replace("opens_within", "# opens_within")
    })
    .await;
    let before = cluster.until_led_by(ONE, WITNESS).await;

    let slow = Effect::Latency { before_ms: 3_500, after_ms: 0 };
    cluster.ec2.faults().set(Fault::on("AssociateAddress", slow)).unwrap();
    cluster.tunnels[0].set_silent(true).await.unwrap();
    let has_moved = async |cluster: &mut Cluster| {
        cluster
            .ec2
            .world()
            .look(|world| world.place_of(ADDRESS).unwrap().interface == INTERFACE_2)
            .then_some(())
    };
    cluster.until("the address on the second gateway", has_moved).await;
    cluster.tunnels[1].set_silent(false).await.unwrap();
    let after =
        cluster.until_status(ONE, "traffic over the second gateway", |it| all_on(it, "tunnel-2")).await;

    let calls = cluster.mutations();
    assert_eq!(calls.iter().filter(|call| call.action == "AssociateAddress").count(), 1, "{calls:?}");
    assert_eq!((after.term, after.leader), (before.term, before.leader));
}
