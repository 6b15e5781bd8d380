//! A backup of one cluster is restored into a new one, with the real client and real nodes.

use crate::cluster::{ALL, Cluster, ONE, Plan, TWO, is_linearizable, route_of};
use arbiter_proto::v1;
use arbiter_proto::v1::operate_request::Operation;
use arbiterctl::cli::Cli;
use arbiterctl::exit::Exit;
use arbiterctl::{Environment, Terminal};
use clap::Parser;
use serde_json::Value;
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;

/// Runs `arbiterctl` against all nodes. Returns its exit code and its output.
pub async fn arbiterctl(cluster: &Cluster, words: &[&str]) -> (Exit, String) {
    let nodes: Vec<String> = cluster.addresses.nodes.iter().map(ToString::to_string).collect();
    let nodes = nodes.join(",");
    let line = [&["arbiterctl", "--endpoint", &nodes, "--timeout", "60s"], words].concat();
    let cli = Cli::try_parse_from(line).unwrap();
    let (mut out, mut err) = (Vec::new(), Vec::new());
    let exit = {
        let mut terminal = Terminal {
            out: &mut out,
            err: &mut err,
            answers: None,
            redraws: false,
            tty: None,
            colour: false,
            colour_err: false,
        };
        arbiterctl::run(&cli, &Environment::default(), &mut terminal).await
    };
    (exit, String::from_utf8([out, err].concat()).unwrap())
}

/// Runs a command line without quotes, and checks its exit code and a part of its output.
pub async fn says(cluster: &Cluster, line: &str, expected: Exit, words: &str) -> String {
    let (exit, said) = arbiterctl(cluster, &line.split(' ').collect::<Vec<_>>()).await;
    assert!(exit == expected && said.contains(words), "`{line}` has ended with {exit:?}: {said}");
    said
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_restores_policy_and_overrides_into_a_new_cluster() {
    let mut cluster = Cluster::start(&Plan::default()).await;
    let toml = cluster.policy(ONE).await.1.replace("failback_after = \"1s\"", "failback_after = \"1200ms\"");
    cluster
        .accepted(
            TWO,
            Operation::ApplyPolicy(v1::ApplyPolicy { version: 2, toml: toml.clone(), ..Default::default() }),
        )
        .await;
    for (command, explained, recorded) in
        [("switchover", "switched", "switch over"), ("pin", "pinned", "pin")]
    {
        let (exit, said) =
            arbiterctl(&cluster, &[command, "private-2", "tunnel-1", "--reason", "line work", "--yes"]).await;
        assert_eq!(exit, Exit::Ok, "{said}");
        for (question, words) in [("explain", explained), ("history", recorded)] {
            let (_, said) = arbiterctl(&cluster, &[question, "private-2"]).await;
            assert!(said.contains(&format!("{words} to tunnel-1: line work")), "{said}");
        }
    }
    cluster.until_on(ONE, "private-2", "tunnel-1").await;
    let pause = v1::PauseCluster { reason: "router upgrade".to_owned(), for_ms: None };
    cluster.accepted(ONE, Operation::Pause(pause)).await;
    let file = cluster.folder().join("backup.json").display().to_string();
    let (exit, said) = arbiterctl(&cluster, &["backup", &file]).await;
    assert_eq!(exit, Exit::Ok, "{said}");
    assert!(said.contains("test at log index") && said.contains("policy version 2, 2 overrides"), "{said}");
    let old = cluster.status(ONE, true).await.unwrap().cluster_id;

    for member in ALL {
        cluster.kill(member).await;
        std::fs::remove_dir_all(cluster.data_dir(member)).unwrap();
    }
    for member in ALL {
        cluster.start_node(member);
    }
    let new_cluster = |status: &v1::StatusReply| {
        is_linearizable(status) && status.policy_version == 1 && status.voters_heard == 3
    };
    let status = cluster.until_status(ONE, "a new cluster, formed from the file", new_cluster).await;
    assert_ne!(status.cluster_id, old);

    let (exit, said) = arbiterctl(&cluster, &["restore", &file, "--yes"]).await;
    assert_eq!(exit, Exit::Ok, "{said}");
    let places: Vec<_> =
        ["1. pause until", "2. policy version 2, as version 2 was", "3. pin private-2 to tunnel-1"]
            .map(|step| said.find(step).unwrap_or_else(|| panic!("`{step}` in: {said}")))
            .into();
    assert!(places.is_sorted(), "{said}");
    assert_eq!(cluster.policy(ONE).await, (2, toml));
    let status = cluster.confirmed_status(TWO).await;
    assert_eq!(status.pause.as_ref().unwrap().reason, "router upgrade");
    assert_eq!(route_of(&status, "private-2").pinned, "tunnel-1");
    assert_eq!(route_of(&status, "private-2").pin_reason, "line work");
    let (exit, said) = arbiterctl(&cluster, &["restore", &file]).await;
    assert!(exit == Exit::Ok && said.contains("nothing was changed"), "{said}");

    cluster.accepted(ONE, Operation::Resume(v1::ResumeCluster {})).await;
    cluster.until_on(ONE, "private-2", "tunnel-1").await;
    let (exit, said) = arbiterctl(&cluster, &["history", "--backup", &file]).await;
    assert!(exit == Exit::Ok && said.contains(&format!("the cluster is formed: {old}")), "{said}");
}

/// The cluster is paused, because its EC2 has only a part of what these policies name.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_backup_of_each_release_is_restored_whole() {
    let cluster = Cluster::start(&Plan::default()).await;
    says(&cluster, "pause --reason restores --yes", Exit::Ok, "").await;
    let secrets = cluster.folder().join("notify");
    std::fs::create_dir_all(&secrets).unwrap();
    for (name, content) in [("slack", "http://127.0.0.1:1/slack"), ("page-somebody", "#!/bin/sh\n")] {
        std::fs::write(secrets.join(name), content).unwrap();
        std::fs::set_permissions(secrets.join(name), Permissions::from_mode(0o700)).unwrap();
    }

    for recording in arbiter_releases::all() {
        let file = recording.file("backup.json").display().to_string();
        let backup: Value = serde_json::from_slice(&std::fs::read(&file).unwrap()).unwrap();

        let (exit, said) = arbiterctl(&cluster, &["restore", &file, "--other-cluster", "--yes"]).await;
        assert_eq!(exit, Exit::Ok, "{said}");
        let status = cluster.confirmed_status(ONE).await;
        assert_eq!(route_of(&status, "private-2").pinned, "tunnel-2", "{said}");
        says(&cluster, "unpin private-2 --yes", Exit::Ok, "").await;

        let (_, policy) = cluster.policy(ONE).await;
        let saved = backup["toml"].as_str().unwrap().lines().filter(|line| *line != "name = \"vpn\"");
        let lost: Vec<&str> = saved.filter(|line| !policy.lines().any(|now| now == *line)).collect();
        assert_eq!(lost, [""; 0], "{recording:?}");

        let (_, history) =
            arbiterctl(&cluster, &["history", "--backup", &file, "--limit", "1000", "-o", "json"]).await;
        let shown: Value = serde_json::from_str(&history).unwrap();
        let summaries = |document: &Value| -> Vec<Value> {
            document["events"].as_array().unwrap().iter().map(|event| event["summary"].clone()).collect()
        };
        assert_eq!(summaries(&shown), summaries(&backup), "{recording:?}");
    }
}
