//! The policy in force is read, replaced, and compared with the files of the nodes.

use crate::cluster::{Cluster, ONE, Plan, TWO, WITNESS, has_alarm};
use arbiter_core::bad_days::bad_day;
use arbiter_lab::world::TABLE_2;
use arbiter_proto::v1;
use arbiter_proto::v1::operate_request::Operation;
use tonic::Code;

fn apply(version: u64, toml: &str) -> Operation {
    Operation::ApplyPolicy(v1::ApplyPolicy { version, toml: toml.to_owned(), ..Default::default() })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_next_version_replaces_a_policy() {
    let mut cluster = Cluster::start(&Plan::default()).await;
    let (version, toml) = cluster.policy(ONE).await;
    assert_eq!(version, 1);
    assert!(toml.contains("tunnel-1") && toml.contains("failback_after"), "{toml}");
    let changed = toml.replace("failback_after = \"1s\"", "failback_after = \"1200ms\"");
    assert_ne!(changed, toml);
    for wrong in [0, 1, 3] {
        let reply = cluster.decided(TWO, apply(wrong, &changed)).await.unwrap();
        assert!(!reply.accepted && reply.refusal.contains('2'), "{reply:?}");
    }
    cluster.accepted(TWO, apply(2, &changed)).await;
    assert_eq!(cluster.policy(ONE).await, (2, changed.clone()), "what was applied is what is read");
    let broken = changed
        .replace("paths = [\"tunnel-1\", \"tunnel-2\"]", "paths = [\"tunnel-1\", \"tunnel-7\"]")
        .replace("drift_grace = \"2s\"", "drift_grace = \"long\"");
    let error = cluster.decided(ONE, apply(3, &broken)).await.unwrap_err();
    assert_eq!(error.code(), Code::InvalidArgument);
    let words = error.message();
    assert!(words.contains("tunnel-7") && words.contains("long") && words.contains("2 errors"), "{words}");
    assert_eq!(cluster.policy(ONE).await.0, 2);
    cluster.until_well().await;
    cluster.check_safety().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_policy_does_not_rename_the_cluster() {
    let mut cluster = Cluster::start(&Plan { mode: "observe", ..Plan::default() }).await;
    let (version, toml) = cluster.policy(ONE).await;
    assert!(toml.contains("name = \"test\""), "{toml}");
    let renamed = apply(version + 1, &toml.replace("name = \"test\"", "name = \"office\""));
    for error in [
        cluster.preview(ONE, renamed.clone()).await.unwrap_err(),
        cluster.operate(ONE, renamed).await.unwrap_err(),
    ] {
        assert!(error.message().contains("its certificates and data directories have this name"), "{error}");
    }
    assert_eq!(cluster.policy(ONE).await.0, version);

    // The file keeps the mode in which a new cluster would begin.
    let differs = |status: &v1::StatusReply| {
        has_alarm(status, arbiter_core::health::Code::ModeDiffers.name(), &status.leader)
    };
    assert!(!differs(&cluster.status(ONE, false).await.unwrap()));
    cluster.accepted(ONE, Operation::SetMode(v1::SetMode { observe: false })).await;
    cluster.until_status(ONE, "the file is out of date", differs).await;
    let file = cluster.folder().join("cluster.toml");
    let text = std::fs::read_to_string(&file).unwrap();
    std::fs::write(&file, text.replace("cluster.mode = \"observe\"", "cluster.mode = \"act\"")).unwrap();
    cluster.until_status(ONE, "the file is right", |status| !differs(status)).await;
}

/// The nodes that the alarm `policy-differs` names.
fn outdated(status: &v1::StatusReply) -> Vec<&str> {
    let differs = status.alarms.iter().filter(|alarm| alarm.code == "policy-differs");
    differs.map(|alarm| alarm.subject.as_str()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_with_an_outdated_file_is_named_and_uses_the_policy_in_force() {
    bad_day("peer-of-another-policy-version");
    let mut cluster = Cluster::prepare(&Plan::default()).await;
    let other = |text: &str| {
        let (paths, turned) = (r#"["tunnel-1", "tunnel-2"]"#, r#"["tunnel-2", "tunnel-1"]"#);
        assert!(text.contains(paths));
        text.replacen(paths, turned, 1)
    };
    let text = std::fs::read_to_string(cluster.folder().join("cluster.toml")).unwrap();
    let file = cluster.folder().join("other.toml");
    std::fs::write(&file, other(&text)).unwrap();
    cluster.start_node(WITNESS);
    cluster.start_node(TWO);
    cluster.start_node_with(ONE, &file);
    cluster.until_well().await;
    // The node logs it, and every node shows the alarm.
    let words = "differences: route private-1. Update the file";
    cluster.until_logged(ONE, words).await;
    let status = cluster.until_status(TWO, "it is named", |status| outdated(status) == [ONE.name()]).await;
    assert_eq!(status.leader, WITNESS.name());

    // As leader it uses the policy in force, not its own file: one route moves away and back, and the other stays.
    let status = cluster.until_led_by(TWO, ONE).await;
    assert_eq!(outdated(&status), [ONE.name()]);
    for path in ["tunnel-1", "tunnel-2"] {
        let (route, path) = ("private-2".to_owned(), path.to_owned());
        cluster
            .accepted(
                TWO,
                Operation::Switchover(v1::Switchover { route, path: path.clone(), reason: String::new() }),
            )
            .await;
        cluster.until_on(TWO, "private-2", &path).await;
    }
    let calls = cluster.mutations();
    let tables: Vec<_> = calls.iter().map(|call| call.params.get("RouteTableId").cloned()).collect();
    assert_eq!(tables, [Some(TABLE_2.to_owned()), Some(TABLE_2.to_owned())], "nothing of its own file");

    assert!(!cluster.data_dir(ONE).join("policy.toml").exists(), "only a new policy changes a file");

    // Apply the policy of its file: now the files of the others are outdated.
    let (version, toml) = cluster.policy(ONE).await;
    cluster.accepted(TWO, apply(version + 1, &other(&toml))).await;
    cluster.until_on(TWO, "private-1", "tunnel-2").await;
    let others = |status: &v1::StatusReply| outdated(status) == [TWO.name(), WITNESS.name()];
    cluster.until_status(TWO, "the others are named", others).await;

    // Update their file as the unit `arbiterd-policy` does. No node needs a restart.
    let (newest, file) = (cluster.data_dir(TWO).join("policy.toml"), cluster.folder().join("cluster.toml"));
    cluster.until("the node passes the policy on", async |_| newest.exists().then_some(())).await;
    let words = ["policy", "write", newest.to_str().unwrap(), "--into", file.to_str().unwrap()];
    let (_, said) = crate::backup::arbiterctl(&cluster, &words).await;
    assert_eq!(std::fs::read_to_string(&file).unwrap(), other(&text), "{said}");
    cluster.until_status(TWO, "all files are right", |status| outdated(status).is_empty()).await;
    cluster.check_safety().await;
}
