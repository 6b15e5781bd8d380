//! `Doctor` finds problems that would prevent a failover, before one is needed, and says what to do.

use crate::cluster::{ALL, Cluster, ONE, Plan, TWO, WITNESS, has_alarm};
use arbiter_ec2::rate_limit::Api;
use arbiter_lab::iam::{IamPolicy, Role};
use arbiter_lab::world::{INSTANCE_1, INTERFACE_2, TABLE_1};
use arbiter_proto::v1;
use arbiterd::IamPolicyOptions;
use std::net::Ipv4Addr;

/// The subject, detail and remedy of a finding, and the nodes that reported it.
fn found<'a>(reply: &'a v1::DoctorReply, code: &str) -> Option<(&'a str, &'a str, &'a str, String)> {
    let finding = reply.findings.iter().find(|it| it.alarm.as_ref().is_some_and(|it| it.code == code))?;
    let alarm = finding.alarm.as_ref()?;
    Some((&alarm.subject, &alarm.detail, &alarm.remedy, finding.said_by.join(" ")))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_node_reports_a_missing_permission_and_a_missing_elastic_ip() {
    let plan = Plan::default();
    let mut cluster = Cluster::prepare(&plan).await;
    // Two of the nodes may not stop instances, and the public address of the second gateway is not an Elastic IP.
    let less = IamPolicy::of_nodes().unwrap().without("ec2:StopInstances");
    for member in [ONE, WITNESS] {
        cluster.ec2.roles().give(member.access_key(), Role::Only(less.clone()));
    }
    cluster
        .ec2
        .world()
        .edit(|world, act| world.lend_ip(act, INTERFACE_2, Ipv4Addr::new(203, 0, 113, 7)))
        .unwrap();
    plan.order.into_iter().for_each(|member| cluster.start_node(member));
    cluster.until_well().await;
    cluster.until_logged(ONE, "allow ec2:StopInstances on").await;

    let reply = cluster.doctor(TWO, false).await.unwrap();
    assert_eq!(reply.nodes.len(), 3, "{reply:#?}");
    assert!(reply.answered.as_ref().unwrap().linearizable, "a follower asks the leader: {reply:#?}");
    let (subject, detail, remedy, by) = found(&reply, "not-permitted").unwrap();
    assert_eq!(subject, "StopInstances");
    assert!(detail.contains("UnauthorizedOperation") && detail.contains(INSTANCE_1), "{detail}");
    assert!(remedy.contains("allow ec2:StopInstances on") && remedy.contains(INSTANCE_1), "{remedy}");
    assert_eq!(by, "witness strongswan-1", "who may not, in the order of the file");
    let (subject, detail, remedy, by) = found(&reply, "no-elastic-ip").unwrap();
    assert_eq!((subject, by.split(' ').count()), ("strongswan-2", 3), "all see it");
    assert!(detail.contains(INTERFACE_2) && remedy.contains("associate an Elastic IP"), "{detail}; {remedy}");
    let codes = reply.findings.iter().filter_map(|it| it.alarm.as_ref()).map(|alarm| &*alarm.code);
    // Round-trip times depend on the machine.
    let codes: Vec<_> = codes.filter(|code| *code != "rtt-high").collect();
    assert_eq!(codes, ["not-permitted", "no-elastic-ip"], "all else is sound: {reply:#?}");

    // From now on the leader has these alarms, and every node shows them.
    let status = cluster
        .until_status(TWO, "what was found among the alarms", |status| {
            has_alarm(status, "not-permitted", "StopInstances")
                && has_alarm(status, "no-elastic-ip", "strongswan-2")
        })
        .await;
    assert_eq!(status.examination.unwrap().nodes.len(), 3);

    // Ask only one node, as without a majority.
    let alone = cluster.doctor(TWO, true).await.unwrap();
    assert_eq!(alone.nodes, ["strongswan-2"]);
    assert_eq!(found(&alone, "not-permitted"), None, "this one may");
    assert!(found(&alone, "no-elastic-ip").is_some(), "{alone:#?}");
    assert_eq!(cluster.mutations(), [], "nothing was changed");
}

/// `arbiterd iam-policy --observe` withholds the permissions to change something.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_that_observes_needs_only_the_permissions_to_read() {
    let plan = Plan { mode: "observe", ..Plan::default() };
    let mut cluster = Cluster::prepare(&plan).await;
    let options = IamPolicyOptions { observe: true, ..Default::default() };
    let printed = arbiterd::iam_policy(&options).unwrap();
    let policy = IamPolicy::parse(&printed).unwrap();
    for member in ALL {
        cluster.ec2.roles().give(member.access_key(), Role::Only(policy.clone()));
        cluster.start_node(member);
    }
    cluster.until_all_heard(TWO).await;
    let reply = cluster.doctor(TWO, false).await.unwrap();
    let (subject, detail, _, by) = found(&reply, "missing-to-act").unwrap();
    assert_eq!((subject, by.split(' ').count()), ("test", 3), "{reply:#?}");
    assert!(detail.contains(&format!("ReplaceRoute on {TABLE_1}")), "{detail}");
    assert_eq!(found(&reply, "not-permitted"), None, "{reply:#?}");
    let examined = |status: &v1::StatusReply| has_alarm(status, "missing-to-act", "test");
    let status = cluster.until_status(TWO, "the missing permissions, for information", examined).await;
    let critical = status.alarms.iter().filter(|alarm| alarm.urgency == "critical");
    assert_eq!(critical.count(), 0, "{:#?}", status.alarms);
    for member in ALL {
        assert!(!cluster.log(member).contains("not-permitted"), "{member}: nobody has to grant anything");
    }
    assert_eq!(cluster.mutations(), []);
}

/// Tries all actions, one after the other.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_names_each_missing_permission_until_it_is_granted() {
    let mut cluster = Cluster::start(&Plan::default()).await;
    // The test sends more requests than EC2 normally allows; only the texts matter here.
    cluster.ec2.faults().set_throttling(false);
    let whole = IamPolicy::of_nodes().unwrap();
    let is_optional =
        |action: &str| Api::ALL.iter().any(|api| api.is_optional() && action.ends_with(api.name()));
    for action in whole.actions().into_iter().filter(|action| !is_optional(action)) {
        let name = action.trim_start_matches("ec2:").to_owned();
        cluster.ec2.roles().give(ONE.access_key(), Role::Only(whole.clone().without(&action)));
        // A dry run waits while less than half of the rate limit is left, and a preflight check may have begun before the change.
        let what = format!("{action} is named as missing");
        let (detail, remedy) = cluster
            .until(&what, async |cluster| {
                let reply = cluster.doctor(ONE, true).await.ok()?;
                let (subject, detail, remedy, _) = found(&reply, "not-permitted")?;
                (subject == name).then(|| (detail.to_owned(), remedy.to_owned()))
            })
            .await;
        assert!(detail.contains("UnauthorizedOperation"), "{detail}");
        assert!(remedy.contains(&format!("allow {action}")), "{remedy}");
        cluster.ec2.roles().give(ONE.access_key(), Role::Only(whole.clone()));
    }
    let what = "nothing is missing any more";
    cluster
        .until(what, async |cluster| {
            let reply = cluster.doctor(ONE, true).await.ok()?;
            found(&reply, "not-permitted").is_none().then_some(())
        })
        .await;
    assert_eq!(cluster.mutations(), [], "nothing was changed");
}
