//! Turns the disk of one surviving node into a new cluster, as `arbiterd recover` does.

use super::members::address;
use super::random::Random;
use super::sim::Sim;
use arbiter_core::access::AccessList;
use arbiter_core::ids::{ClusterId, Incarnation, NodeId};
use arbiter_core::time::UnixMs;
use arbiter_raft::recovery::{Decision, Survivor};
use std::time::Duration;

/// How long an operator takes to start the recovered node.
const STARTED_AFTER: Duration = Duration::from_secs(1);

impl Sim {
    /// Lets a node start after a recovery. As the manual says, the operator does so only while the survivor runs.
    pub fn release(&self, node: NodeId) {
        if self.leader().is_some() {
            self.with(node, |host| host.held_back = false);
        }
    }

    /// All other nodes lose their disks, except `keeps_disk`, and the survivor continues alone. The others start one after the other, when they are admitted: a
    /// majority of empty disks that does not reach the survivor would form another cluster. Returns false, and no disk is lost, if the
    /// survivor's host is down or its disk holds no cluster.
    pub fn recover_alone(&self, survivor: NodeId, keeps_disk: Option<NodeId>, random: &mut Random) -> bool {
        if self.truth.host_is_dead(survivor) {
            return false;
        }

        self.crash(survivor, usize::MAX, STARTED_AFTER);
        let Some(disk) = self.disk(survivor) else { return false };
        let Ok(found) = Survivor::examine(&disk, survivor, &self.policy.cluster) else { return false };
        for node in self.nodes().into_iter().filter(|node| *node != survivor) {
            if keeps_disk == Some(node) {
                self.crash(node, 0, Duration::ZERO);
            } else {
                self.wipe(node, Duration::ZERO);
            }
            self.with(node, |host| host.held_back = true);
        }
        let decision = Decision {
            by: "somebody".to_owned(),
            wall_ms: UnixMs(0),
            cluster_id: ClusterId(format!("recovered-{:016x}", random.bits())),
            incarnation: Incarnation(random.bits()),
            address: address(survivor),
            key: self.net.keys(survivor).own,
            copy: Some(AccessList::clone(&self.net.keys(survivor).list)),
        };
        for node in self.nodes() {
            self.end_revocation(node);
        }
        match found.recover(&disk, &decision) {
            Ok(state) => {
                let index = state.applied.index.0;
                self.trace.say(format!("node {survivor} goes on alone, from entry {index}"));
                self.trace.with(|record| record.recovered = index);
                true
            }
            Err(error) => {
                self.trace.violation("S6", format!("node {survivor} can't be recovered: {error}"));
                false
            }
        }
    }
}
