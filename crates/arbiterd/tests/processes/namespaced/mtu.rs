//! The network between two nodes loses packets above some size, and no router says so.

use crate::cluster::{Cluster, ONE, Plan, TWO, has_alarm};
use arbiter_core::bad_days::bad_day;
use arbiter_isolation::{execute, in_namespaces_async};
use arbiter_proto::v1;
use arbiter_proto::v1::operate_request::Operation;

/// An ordinary link: without these settings the loopback interface has packets of 64 KiB.
const LINK: &str = "ip link set lo mtu 1500 gso_max_size 1500 gso_max_segs 1";

/// Drops the packets to and from TWO that are larger than this.
fn lose_above(cluster: &Cluster, bytes: usize) {
    let two = cluster.addresses.nodes[TWO.index()].ip();
    let rules = format!(
        "table ip mtu {{\nchain in {{\ntype filter hook input priority 0;\n\
         ip daddr {two} ip length > {bytes} drop\nip saddr {two} ip length > {bytes} drop\n}}\n}}\n"
    );
    execute("nft", &[&rules]);
}

/// Applies a policy, which is a log entry of some kilobytes.
async fn apply_next(cluster: &Cluster) {
    let (version, toml) = cluster.policy(ONE).await;
    cluster
        .accepted(
            ONE,
            Operation::ApplyPolicy(v1::ApplyPolicy { version: version + 1, toml, ..Default::default() }),
        )
        .await;
}

fn lag_of_two(status: &v1::StatusReply) -> Option<u64> {
    status.members.iter().find(|member| member.name == TWO.name())?.lag
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn log_entries_pass_a_network_with_a_small_mtu() {
    in_namespaces_async(async {
        execute("sh", &["-c", LINK]);
        let mut cluster = Cluster::start(&Plan::default()).await;
        // The smallest MTU that IPv6 allows. Tunnels and overlay networks have 1,400 and more.
        lose_above(&cluster, 1_280);
        apply_next(&cluster).await;
        let stored = |status: &v1::StatusReply| status.policy_version == 2 && lag_of_two(status) == Some(0);
        cluster.until_status(ONE, "all nodes have the new policy", stored).await;
        cluster.until_well().await;
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_voter_that_gets_no_log_entries_does_not_count_and_is_named() {
    bad_day("large-packets-lost");
    in_namespaces_async(async {
        execute("sh", &["-c", LINK]);
        let mut cluster = Cluster::start(&Plan::default()).await;
        lose_above(&cluster, 700);
        apply_next(&cluster).await;
        let named = |status: &v1::StatusReply| {
            has_alarm(status, "not-storing", TWO.name()) && has_alarm(status, "quorum-at-risk", "test")
        };
        let status = cluster.until_status(ONE, "the node that stores nothing", named).await;
        assert_eq!((status.voters, status.voters_heard), (3, 2));
        assert_eq!(status.next_failure, "the loss of one more node stops all failover");
        let alarm = status.alarms.iter().find(|alarm| alarm.code == "not-storing").unwrap();
        assert!(alarm.detail.contains("loses large packets (MTU)"), "{alarm:?}");
        let address = cluster.addresses.nodes[TWO.index()].ip();
        assert!(alarm.remedy.contains(&format!("ping -M do -s 1232 {address}")), "{alarm:?}");

        // Without ONE, no majority would store anything.
        let replace = Operation::Readmit(v1::Readmit { node: ONE.name().to_owned() });
        let reply = cluster.operate(ONE, replace.clone()).await.unwrap();
        assert!(!reply.accepted && reply.refusal.contains("Bring back strongswan-2 first"), "{reply:?}");
        let preview = cluster.preview(ONE, replace).await.unwrap();
        assert!(
            !preview.accepted && preview.refusal.contains("Bring back strongswan-2 first"),
            "{preview:?}"
        );

        execute("nft", &["delete", "table", "ip", "mtu"]);
        cluster.until_well().await;
        let well = |status: &v1::StatusReply| !status.alarms.iter().any(|alarm| alarm.code == "not-storing");
        cluster.until_status(ONE, "it stores again", well).await;
    })
    .await;
}
