//! A full disk.

use crate::cluster::{Cluster, ONE, PATIENCE, Plan, SmallDisk, TWO, WITNESS, has_alarm};
use arbiter_core::bad_days::bad_day;
use arbiter_isolation::in_namespaces_async;
use arbiter_proto::v1;
use arbiter_proto::v1::operate_request::Operation;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_with_a_full_disk_ends_and_returns_when_there_is_space_again() {
    bad_day("full-disk");
    in_namespaces_async(async {
        let mut cluster = Cluster::prepare(&Plan::default()).await;
        let disk = SmallDisk::over(&cluster.data_dir(WITNESS));
        cluster.start_node(WITNESS);
        cluster.start_node(ONE);
        cluster.start_node(TWO);
        cluster.until_well().await;
        let first = cluster.until_led_by(ONE, WITNESS).await;

        disk.fill_nearly();
        cluster.until_status(WITNESS, "a warning", |it| has_alarm(it, "disk-fills", WITNESS.name())).await;
        disk.fill();
        // A write. The majority may commit it without the leader's disk, so the answer is accepted or unknown.
        let there = v1::Switchover {
            route: "private-1".to_owned(),
            path: "tunnel-2".to_owned(),
            reason: String::new(),
        };
        let answer = cluster.operate(WITNESS, Operation::Switchover(there.clone())).await;
        assert_eq!(cluster.ended(WITNESS).await.code(), Some(1), "{answer:?}");
        let folder = cluster.data_dir(WITNESS);
        let last = cluster.log(WITNESS).lines().last().unwrap_or_default().to_owned();
        let says = format!(
            "ERROR arbiterd: this node ends because of a fatal error: the data directory {} has failed: \
             it can't be ",
            folder.display()
        );
        let remedy = "; free space on its file system, then start the node again if systemd does not";
        assert!(last.contains(&says) && last.ends_with(remedy), "{last}");
        assert!(
            ["No space left on device", "no storage space"].iter().any(|words| last.contains(words)),
            "{last}"
        );

        // The other nodes continue, and carry out the operation.
        let new_leader = |led: &v1::StatusReply| led.leader != WITNESS.name() && led.epoch > first.epoch;
        cluster.until_status(ONE, "another leader, with a new epoch", new_leader).await;
        cluster.accepted(ONE, Operation::Switchover(there)).await;
        cluster.until_on(TWO, "private-1", "tunnel-2").await;

        // Started again on the full disk, as systemd does every two seconds, it reports the same error and damages nothing.
        let ended = tokio::time::timeout(PATIENCE, cluster.command(WITNESS).output()).await;
        let ended = ended.expect("it ends").unwrap();
        let said = String::from_utf8(ended.stderr).unwrap();
        assert_eq!(ended.status.code(), Some(1), "{said}");
        let says = format!("node witness can't start: the data directory {}", folder.display());
        assert!(said.contains(&says) && said.contains("free space: No space left on device"), "{said}");

        disk.free();
        cluster.start_node(WITNESS);
        cluster.until_all_heard(WITNESS).await;
        cluster.check_safety().await;
    })
    .await;
}
