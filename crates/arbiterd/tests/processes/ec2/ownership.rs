//! Claims in the tags of route tables, with the real client and the documented IAM policy. The simulation has the waits of a takeover.

use crate::cluster::{ALL, Cluster, ONE, Plan, has_alarm};
use arbiter_lab::iam::{IamPolicy, Role};
use arbiter_lab::programs;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_first_cluster_leaves_the_failover_to_a_second_one() {
    let mut first = Cluster::start(&Plan::default()).await;
    let has_claimed = async |cluster: &mut Cluster| {
        (cluster.ec2.calls().tag_writes_since(0).calls.len() >= 2).then_some(())
    };
    first.until("a claim on each table", has_claimed).await;

    let mut second = Cluster::prepare(&Plan::default()).await;
    for member in ALL {
        let mut command = second.command(member);
        programs::use_endpoint(&mut command, &first.ec2.url(), member.access_key());
        second.start_by(member, command);
    }
    let owner = second.until_well().await.cluster_id;
    let status = first
        .until_status(ONE, "it yields", |status| has_alarm(status, "claimed-by-other", "private-1"))
        .await;
    let alarm = status.alarms.iter().find(|alarm| alarm.code == "claimed-by-other").unwrap();
    assert_eq!(
        (alarm.urgency.as_str(), &alarm.detail),
        ("critical", &format!("by cluster {}", &owner[..16]))
    );
    assert_eq!(status.survives_next_failure, Some(false));

    let before = first.mutations().len();
    for cluster in [&mut first, &mut second] {
        cluster.tunnels[ONE.index()].set_silent(true).await.unwrap();
    }
    first.until_on(ONE, "private-1", "tunnel-2").await;

    let callers: Vec<String> =
        first.mutations()[before..].iter().map(|call| call.tag.clone().unwrap().cluster).collect();
    assert!(!callers.is_empty() && callers.iter().all(|caller| *caller == owner), "{callers:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_the_permission_routes_fail_over_and_doctor_names_it() {
    let mut cluster = Cluster::prepare(&Plan::default()).await;
    for member in ALL {
        let policy = IamPolicy::of_nodes().unwrap().without("ec2:CreateTags");
        cluster.ec2.roles().give(member.access_key(), Role::Only(policy));
        cluster.start_node(member);
    }
    cluster.until_well().await;
    cluster.until_status(ONE, "the alarm", |status| has_alarm(status, "unclaimed", "CreateTags")).await;

    cluster.fails_over().await;

    let alarms = async |cluster: &mut Cluster| {
        let findings = cluster.doctor(ONE, true).await.ok()?.findings;
        let alarms: Vec<_> = findings.into_iter().filter_map(|finding| finding.alarm).collect();
        alarms
            .iter()
            .any(|alarm| alarm.code == "unclaimed" && alarm.detail.contains("ec2:CreateTags"))
            .then_some(alarms)
    };
    let alarms = cluster.until("the finding", alarms).await;
    assert!(alarms.iter().all(|alarm| alarm.code != "not-permitted"), "{alarms:?}");
}
