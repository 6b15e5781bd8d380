//! Upgrades: node by node from the last release, and all at once from any.
//!
//! `scripts/upgrade-test` names the `arbiterd` of a released version in `EARLIER_ARBITERD`. Without it, the nodes begin with this version,
//! and the tests show that a restart keeps the cluster working.

use crate::cluster::{ALL, Cluster, Node, ONE, Plan, TWO, WITNESS};
use crate::recover::{add, promote, recover_by};
use arbiter_core::state::{LAST_RELEASED_RULES, RULES_VERSION};
use arbiter_proto::v1;
use arbiter_proto::v1::operate_request::Operation;
use arbiter_raft::LogBounds;
use rustix::process::Signal;
use std::collections::BTreeSet;
use std::path::PathBuf;

/// A cluster in the middle of an upgrade.
struct Mixed {
    cluster: Cluster,
    earlier: PathBuf,
    upgraded: BTreeSet<Node>,
}

impl Mixed {
    /// All nodes run the earlier version.
    async fn start() -> Self {
        let earlier = std::env::var_os("EARLIER_ARBITERD").unwrap_or(env!("CARGO_BIN_EXE_arbiterd").into());
        let cluster = Cluster::prepare(&Plan::default()).await;
        let mut mixed = Self { cluster, earlier: earlier.into(), upgraded: BTreeSet::new() };

        for member in ALL {
            mixed.start_node(member);
        }
        mixed.cluster.until_well().await;
        mixed
    }

    fn start_node(&mut self, member: Node) {
        if self.upgraded.contains(&member) {
            self.cluster.start_node(member);
        } else {
            self.cluster.start_by(member, self.cluster.command_of(&self.earlier, member));
        }
    }

    async fn stop(&mut self, member: Node) {
        self.cluster.signal(member, Signal::TERM);
        assert!(self.cluster.ended(member).await.success());
    }

    /// Does what the package does. No route may move for it.
    async fn upgrade(&mut self, member: Node) {
        let calls_before = self.cluster.mutations().len();
        self.stop(member).await;

        self.upgraded.insert(member);
        self.start_node(member);
        self.until_caught_up(member).await;
        assert_eq!(self.cluster.mutations().len(), calls_before, "the upgrade of {member} has moved a route");
    }

    /// Waits until the node has all that the leader has now, and all is well.
    async fn until_caught_up(&mut self, member: Node) {
        let wanted = applied(&self.cluster.until_well().await);
        let what = format!("{member} has applied entry {wanted}");
        let has_applied = async |cluster: &mut Cluster| {
            let own = cluster.status(member, true).await.ok()?;
            (applied(&own) >= wanted).then_some(())
        };
        self.cluster.until(&what, has_applied).await;
    }

    /// The tunnel of a gateway fails and returns. The leader decides on the reports of that gateway.
    async fn fails_over(&mut self, leader: Node, gateway: Node) {
        let other = if gateway == ONE { TWO } else { ONE };
        let (route, path) = (format!("private-{}", gateway.number()), format!("tunnel-{}", other.number()));
        self.cluster.until_led_by(leader, leader).await;

        self.cluster.tunnels[gateway.index()].set_silent(true).await.unwrap();
        self.cluster.until_on(gateway, &route, &path).await;

        self.cluster.tunnels[gateway.index()].set_silent(false).await.unwrap();
        self.cluster.until_well().await;
    }

    /// The two other nodes must elect one of them.
    async fn survives_kill(&mut self, leader: Node) {
        let before = self.cluster.until_led_by(leader, leader).await;
        self.cluster.kill(leader).await;

        let asked = ALL.into_iter().find(|member| *member != leader).unwrap();
        self.cluster.until_status(asked, "a new epoch", |status| status.epoch > before.epoch).await;

        self.start_node(leader);
        self.until_caught_up(leader).await;
    }

    /// Afterwards no log begins with the first entry. So a node with an empty disk needs a snapshot.
    async fn fill_log(&mut self) {
        let LogBounds { snapshot_every, keep } = LogBounds::default();
        let leader = self.cluster.leader().await;
        let unpin = Operation::Unpin(v1::Unpin { route: "private-1".to_owned() });

        for _ in 0..snapshot_every + keep {
            self.cluster.decided(leader, unpin.clone()).await.unwrap();
        }
        assert!(applied(&self.cluster.until_well().await) > snapshot_every + keep);
    }

    /// The node loses its disk, and gets the state back from this leader.
    async fn gets_snapshot(&mut self, member: Node, leader: Node) {
        self.cluster.until_led_by(leader, leader).await;
        self.cluster.kill(member).await;
        std::fs::remove_dir_all(self.cluster.data_dir(member)).unwrap();

        self.start_node(member);
        let readmit = Operation::Readmit(v1::Readmit { node: member.name().to_owned() });
        self.cluster.accepted(leader, readmit).await;
        self.until_caught_up(member).await;
    }

    /// Each version leads, fails over on the reports of the other one, and is killed as leader.
    async fn works_with(&mut self, old: Node, new: Node) {
        self.fails_over(old, new).await;
        self.fails_over(new, TWO).await;
        self.survives_kill(old).await;
        self.survives_kill(new).await;
    }
}

fn applied(status: &v1::StatusReply) -> u64 {
    status.answered.as_ref().unwrap().applied
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_works_in_each_state_of_a_rolling_upgrade() {
    let mut mixed = Mixed::start().await;
    mixed.fails_over(WITNESS, ONE).await;

    mixed.upgrade(ONE).await;
    mixed.works_with(WITNESS, ONE).await;
    mixed.cluster.check_safety().await;

    let checked_calls = mixed.cluster.mutations().len();
    mixed.fill_log().await;
    mixed.gets_snapshot(ONE, TWO).await;
    mixed.gets_snapshot(TWO, ONE).await;

    mixed.upgrade(WITNESS).await;
    mixed.works_with(TWO, ONE).await;

    mixed.upgrade(TWO).await;
    mixed.cluster.until_status(ONE, "the newest rules", |status| status.rules_version == RULES_VERSION).await;
    mixed.fails_over(TWO, ONE).await;
    mixed.cluster.check_safety_after(checked_calls).await;
}

/// One route is away from home meanwhile. Somebody has first tried one node alone, as for a rolling upgrade.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_route_moves_when_all_nodes_are_upgraded_at_once() {
    let mut mixed = Mixed::start().await;
    mixed.fails_over(WITNESS, ONE).await;
    let pin = v1::Pin { route: "private-2".to_owned(), path: "tunnel-1".to_owned(), reason: String::new() };
    mixed.cluster.accepted(WITNESS, Operation::Pin(pin)).await;
    let before = mixed.cluster.until_on(WITNESS, "private-2", "tunnel-1").await;
    let calls_before = mixed.cluster.mutations().len();

    mixed.stop(ONE).await;
    mixed.upgraded.extend(ALL);
    mixed.start_node(ONE);
    if before.rules_version < LAST_RELEASED_RULES {
        let advice = "stop `arbiterd` on all nodes";
        mixed.cluster.until_logged(ONE, advice).await;
        let (_, status) = crate::backup::arbiterctl(&mixed.cluster, &["status"]).await;
        assert!(status.contains(advice), "{status}");
    } else {
        mixed.cluster.until_all_heard(ONE).await;
    }

    for member in ALL {
        mixed.stop(member).await;
    }
    for member in ALL {
        mixed.start_node(member);
    }
    let mut cluster = mixed.cluster;
    cluster.until_status(ONE, "the newest rules", |status| status.rules_version == RULES_VERSION).await;
    let after = cluster.until_on(WITNESS, "private-2", "tunnel-1").await;
    assert_eq!(after.cluster_id, before.cluster_id);

    // The first call since the upgrade is the one that is asked for.
    cluster.accepted(ONE, Operation::Unpin(v1::Unpin { route: "private-2".to_owned() })).await;
    cluster.until_well().await;
    assert_eq!(cluster.mutations().len(), calls_before + 1);
    cluster.check_safety().await;
}

/// The earlier version has brought one node back in its way. Its snapshot names the survivor as the only voter.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_that_the_earlier_version_has_recovered_becomes_whole_and_outlives_its_survivor() {
    let mut mixed = Mixed::start().await;
    for member in ALL {
        mixed.cluster.kill(member).await;
    }
    recover_by(|| mixed.cluster.command_of(&mixed.earlier, ONE)).await;
    mixed.start_node(ONE);
    std::fs::remove_dir_all(mixed.cluster.data_dir(TWO)).unwrap();
    add(&mut mixed.cluster, TWO).await;
    mixed.start_node(TWO);
    promote(&mut mixed.cluster, TWO).await;

    let mut cluster = mixed.cluster;
    for member in [TWO, ONE] {
        cluster.kill(member).await;
        cluster.start_node(member);
    }
    cluster.until_status(ONE, "the newest rules", |status| status.rules_version == RULES_VERSION).await;

    let admin = cluster.admin("admin");
    for member in [WITNESS, ONE] {
        if member == ONE {
            cluster.kill(ONE).await;
        }
        std::fs::remove_dir_all(cluster.data_dir(member)).unwrap();
        cluster.start_node(member);
        cluster.replace_disk(&admin, member).await;
        cluster.until_status(TWO, "three voters", |status| status.voters_heard == 3).await;
    }
    cluster.check_safety().await;
}
