//! Disks that can't sync, become read-only, or are slow.

use crate::cluster::{
    ALL, Cluster, FaultyHost, HostFault, Node, ONE, Plan, SmallDisk, TWO, WITNESS, has_alarm, output,
};
use arbiter_core::bad_days::bad_day;
use arbiter_isolation::in_namespaces_async;
use arbiter_proto::v1;
use arbiter_proto::v1::operate_request::Operation;
use std::time::Duration;

/// Longer than any election timeout.
const SECONDS: HostFault = HostFault::SlowSync(Duration::from_secs(3));

/// Longer than a heartbeat, and than the time in which votes arrive from a fast disk.
const MOMENTS: HostFault = HostFault::SlowSync(Duration::from_millis(600));

/// The product's default must be enough for a slow disk.
fn for_slow_commits() -> Plan {
    Plan { dispatch_window: None, ..Plan::default() }
}

fn switchover(path: &str) -> Operation {
    Operation::Switchover(v1::Switchover {
        route: "private-1".to_owned(),
        path: path.to_owned(),
        reason: String::new(),
    })
}

/// Checks that a process has ended because of its disk. The last log line must have the directory, the error of the kernel (or
/// sled's text for it), and the remedy.
async fn ended_because(cluster: &mut Cluster, member: Node, kernel: [&str; 2]) {
    assert_eq!(cluster.ended(member).await.code(), Some(1));
    let last = cluster.log(member).lines().last().unwrap_or_default().to_owned();
    let folder = cluster.data_dir(member);
    let says = format!(
        "ERROR arbiterd: this node ends because of a fatal error: the data directory {} has failed: \
         it can't be ",
        folder.display()
    );
    let remedy =
        "check the kernel log for disk errors (`dmesg`), then start the node again if systemd does not";
    assert!(last.contains(&says) && last.ends_with(remedy), "{last}");
    assert!(kernel.iter().any(|words| last.contains(words)), "{last}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_whose_disk_can_t_sync_ends_and_the_others_continue() {
    bad_day("failing-sync");
    in_namespaces_async(async {
        let mut cluster = Cluster::start(&Plan::default()).await;
        cluster.until_well().await;
        let first = cluster.until_led_by(ONE, WITNESS).await;
        let fault = FaultyHost::of(cluster.pid(WITNESS), HostFault::SyncFails).await;
        // A write. The answer is accepted or unknown.
        let answer = cluster.operate(WITNESS, switchover("tunnel-2")).await;
        println!("{answer:?}");
        ended_because(&mut cluster, WITNESS, ["Input/output error", "input/output error"]).await;
        drop(fault);

        let new_leader = |led: &v1::StatusReply| led.leader != WITNESS.name() && led.epoch > first.epoch;
        cluster.until_status(ONE, "another leader, with a new epoch", new_leader).await;
        cluster.accepted(ONE, switchover("tunnel-2")).await;
        cluster.until_on(TWO, "private-1", "tunnel-2").await;
        // systemd would start it again.
        cluster.start_node(WITNESS);
        cluster.until_all_heard(WITNESS).await;
        cluster.check_safety().await;
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_with_a_read_only_disk_ends_and_returns_when_it_is_writable() {
    bad_day("read-only-disk");
    in_namespaces_async(async {
        let mut cluster = Cluster::prepare(&Plan::default()).await;
        let disk = SmallDisk::over(&cluster.data_dir(TWO));
        cluster.start_node(WITNESS);
        cluster.start_node(ONE);
        cluster.start_node(TWO);
        cluster.until_well().await;
        let first = cluster.until_led_by(ONE, WITNESS).await;
        let fault = FaultyHost::of(cluster.pid(TWO), HostFault::ReadOnly).await;
        cluster.accepted(WITNESS, switchover("tunnel-2")).await;
        ended_because(&mut cluster, TWO, ["Read-only file system", "read-only filesystem"]).await;
        drop(fault);
        disk.remount("ro");

        // There was no election, and the move was not delayed.
        let status = cluster.until_on(ONE, "private-1", "tunnel-2").await;
        assert_eq!((status.leader.as_str(), status.epoch), (WITNESS.name(), first.epoch));

        let (code, said) = output(cluster.command(TWO)).await;
        let folder = cluster.data_dir(TWO);
        assert_eq!(code, Some(1), "{said}");
        let says = format!("node strongswan-2 can't start: the data directory {}", folder.display());
        assert!(said.contains(&says) && said.contains("Read-only file system"), "{said}");

        disk.remount("rw");
        cluster.start_node(TWO);
        cluster.until_all_heard(TWO).await;
        cluster.check_safety().await;
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_with_a_slow_disk_transfers_the_leadership() {
    bad_day("slow-disk");
    in_namespaces_async(async {
        let mut cluster = Cluster::start(&for_slow_commits()).await;
        cluster.until_well().await;
        let first = cluster.until_led_by(ONE, WITNESS).await;
        let fault = FaultyHost::of(cluster.pid(WITNESS), SECONDS).await;
        // A write. The answer is done or unknown.
        let answer = cluster.operate(WITNESS, switchover("tunnel-2")).await;
        println!("{answer:?}");
        let given_up = |status: &v1::StatusReply| {
            status.leader != WITNESS.name()
                && status.epoch > first.epoch
                && has_alarm(status, "disk-slow", WITNESS.name())
        };
        let second = cluster.until_status(ONE, "another leader, and whose disk is slow", given_up).await;
        assert!(!has_alarm(&second, "disk-slow", ONE.name()) && !has_alarm(&second, "disk-slow", TWO.name()));

        // The other nodes still fail over, and the witness does not become leader again.
        cluster.tunnels[1].set_silent(true).await.unwrap();
        let moved = cluster.until_on(ONE, "private-2", "tunnel-1").await;
        assert_ne!(moved.leader, WITNESS.name());
        cluster.tunnels[1].set_silent(false).await.unwrap();

        fault.heal().await;
        for member in ALL {
            cluster
                .until_status(member, "three nodes with quick disks", |status| {
                    status.voters_heard == 3 && !has_alarm(status, "disk-slow", WITNESS.name())
                })
                .await;
        }
        cluster.until_well().await;
        cluster.check_safety().await;
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_route_moves_although_the_leaders_disk_needs_600_ms_for_each_write() {
    bad_day("slow-disk");
    in_namespaces_async(async {
        let mut cluster = Cluster::start(&for_slow_commits()).await;
        cluster.until_well().await;
        cluster.until_led_by(ONE, WITNESS).await;
        let fault = FaultyHost::of(cluster.pid(WITNESS), MOMENTS).await;
        // Each of these moves needs a leader, a commit, and a call that leaves in time.
        for (silent, path) in [(0, "tunnel-2"), (1, "tunnel-1")] {
            cluster.tunnels[silent].set_silent(true).await.unwrap();
            cluster.until_on(ONE, "private-1", path).await;
            cluster.tunnels[silent].set_silent(false).await.unwrap();
        }
        cluster
            .until_status(ONE, "whose disk is slow", |it| has_alarm(it, "disk-slow", WITNESS.name()))
            .await;
        fault.heal().await;
        cluster.until_well().await;
        cluster.check_safety().await;
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_with_a_slow_disk_delays_no_failover() {
    bad_day("slow-disk");
    in_namespaces_async(async {
        let mut cluster = Cluster::start(&for_slow_commits()).await;
        let first = cluster.until_well().await;
        let fault = FaultyHost::of(cluster.pid(TWO), SECONDS).await;
        cluster.accepted(WITNESS, switchover("tunnel-2")).await;
        cluster.until_on(ONE, "private-1", "tunnel-2").await;
        cluster.tunnels[1].set_silent(true).await.unwrap();
        let slow = |status: &v1::StatusReply| {
            let moved = |route: &v1::RouteStatus| route.committed == "tunnel-1";
            status.routes.iter().all(moved) && has_alarm(status, "disk-slow", TWO.name())
        };
        let status = cluster.until_status(ONE, "both routes moved, and whose disk is slow", slow).await;
        assert_eq!((&status.leader, status.epoch), (&first.leader, first.epoch), "nobody was elected");
        cluster.tunnels[1].set_silent(false).await.unwrap();
        fault.heal().await;
        cluster
            .until_status(TWO, "three nodes with quick disks", |status| {
                !has_alarm(status, "disk-slow", TWO.name())
            })
            .await;
        cluster.until_well().await;
        cluster.check_safety().await;
    })
    .await;
}
