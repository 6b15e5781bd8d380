//! Recovery after the permanent loss of a majority: the state of one node becomes that of a new cluster with only this node.
//!
//! This is no command, so no log entry and no leader can start it. It changes the disk of a stopped node, on that node's host
//! (`arbiterd recover`).

use super::{ClusterState, Event, Member, Membership};
use crate::access::AccessList;
use crate::command::EntryId;
use crate::ids::{ClusterId, Fingerprint, Incarnation, LogIndex, NodeId};
use crate::planted::{Bug, planted};
use crate::time::UnixMs;
use std::collections::BTreeMap;
use std::sync::Arc;

/// How many earlier cluster ids are remembered. No cluster is recovered more often, and the state stays small.
const PREDECESSORS_LIMIT: usize = 16;

/// How many log indexes a recovery skips. The lost nodes may have committed entries that the surviving node never
/// received. Their indexes, and the epochs that are named after them, must not be used again. No surviving node lags
/// behind by this much.
pub const RECOVERY_GAP: u64 = 1_000_000;

/// The new identity of a surviving node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recovery {
    /// The surviving node.
    pub node: NodeId,
    /// The new id of its disk. Messages for the old one are refused.
    pub incarnation: Incarnation,
    /// The id of the new cluster.
    pub cluster_id: ClusterId,
    /// Its key, if it has got one by a token. Its log may end before that.
    pub key: Option<Fingerprint>,
    /// Its copy of the access list. `None` without TLS: then nobody is identified, so nobody can be refused.
    pub copy: Option<AccessList>,
    /// The addresses in Raft's membership.
    pub addresses: BTreeMap<NodeId, String>,
    pub by: String,
    /// The wall clock, for people.
    pub wall_ms: UnixMs,
}

impl ClusterState {
    /// Turns this state into that of a new cluster, as entry `at`, which comes after everything that was applied.
    ///
    /// The policy, assignments, overrides, the slot and every unsettled intent with its epoch stay. The other members
    /// are vacant until they are replaced. Their old disks belong to the old cluster.
    /// Ids that had been removed stay unusable.
    ///
    /// Every new cluster waits before its first change. This one waits for the longest W that any policy can have. The
    /// next epoch waits for known unsettled intents in any case. This wait is for calls of the lost nodes that are
    /// *not* known here, because neither their intents nor their policy may have reached this log.
    pub fn recover(&mut self, at: EntryId, recovery: &Recovery) {
        let last = self.applied.index;
        let gone = |(node, member): &(&NodeId, &Member)| {
            member.place != Membership::Removed && member.incarnation.is_some() && **node != recovery.node
        };
        let without: Vec<NodeId> = self.members.iter().filter(gone).map(|(node, _)| *node).collect();
        self.leave_others_behind(recovery);
        self.suspend_access(recovery);
        self.skip_serials();
        if let Some(key) = &recovery.key
            && !self.access.is_unused()
        {
            Arc::make_mut(&mut self.access).nodes.insert(recovery.node, key.clone());
        }

        if let Some(old) = self.cluster_id.replace(recovery.cluster_id.clone()) {
            self.predecessors.push(old);
        }
        let forgotten = self.predecessors.len().saturating_sub(PREDECESSORS_LIMIT);
        self.predecessors.drain(..forgotten);
        self.formed_at = self.log_now();
        self.recovered_at = Some(self.formed_at);
        self.applied = at;
        let event = Event::Recovered {
            by: recovery.by.clone(),
            node: recovery.node,
            cluster_id: recovery.cluster_id.clone(),
            predecessor: self.predecessors.last().cloned().unwrap_or_default(),
            last,
            without,
        };
        self.remember(at, recovery.wall_ms, event);
    }

    fn leave_others_behind(&mut self, recovery: &Recovery) {
        for (node, address) in &recovery.addresses {
            self.members.entry(*node).or_default().last_address = Some(address.clone());
        }
        for member in self.members.values_mut().filter(|member| member.place != Membership::Removed) {
            member.vacate(Membership::Vacant);
            member.gets_vote = true;
        }

        let address = self.recorded_address(recovery.node).cloned();
        self.members.insert(recovery.node, Member { address, ..Member::with(recovery.incarnation) });
    }

    /// The lost nodes may have committed the revocation of anybody.
    fn suspend_access(&mut self, recovery: &Recovery) {
        let Some(copy) = &recovery.copy else { return };
        if self.access.is_unused() {
            self.access = Arc::new(copy.clone());
        }

        let others = self.members.keys().copied().filter(|node| *node != recovery.node);
        let left_behind: Vec<NodeId> = others.filter(|node| !self.was_removed(*node)).collect();
        Arc::make_mut(&mut self.access).suspend(left_behind, recovery.wall_ms);
    }

    /// Nodes and clients may have copies with changes that the survivor has missed. The serial skips them, as the log's index does.
    pub(crate) fn skip_serials(&mut self) {
        if !self.access.is_unused() && !planted(Bug::FileOverrulesLog) {
            let list = Arc::make_mut(&mut self.access);
            list.serial = list.serial.saturating_add(RECOVERY_GAP);
        }
    }

    /// Whether this cluster was recovered from that one. Disks of the old cluster can't take part any more.
    pub fn succeeds(&self, cluster: &ClusterId) -> bool {
        self.predecessors.contains(cluster)
    }

    /// The index of a recovery entry that follows this state.
    pub fn recovered_index(&self) -> LogIndex {
        LogIndex(self.applied.index.0.saturating_add(RECOVERY_GAP))
    }
}
