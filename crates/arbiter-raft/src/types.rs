//! The type parameters of openraft.

use arbiter_core::command::{Applied, EntryId, Proposal};
use arbiter_core::ids::{LogIndex, NodeId, Term};
use arbiter_proto::v1::LastEntry;
use openraft::type_config::alias::{
    EntryOf, LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf, VoteOf,
};
use openraft::vote::leader_id_adv::CommittedLeaderId;

openraft::declare_raft_types!(
    /// A log entry contains a [`Proposal`], and applying it returns [`Applied`]. A node is a number with an address.
    pub TypeConfig:
        D = Proposal,
        R = Applied,
        NodeId = u64,
        Node = openraft::BasicNode,
        AsyncRuntime = crate::runtime::Runtime,
);

pub type Entry = EntryOf<TypeConfig>;
/// The position of an entry in the log.
pub type LogId = LogIdOf<TypeConfig>;
/// The vote that a node has stored: a term and a candidate or leader.
pub type Vote = VoteOf<TypeConfig>;
/// A membership and the entry that contains it.
pub type StoredMembership = StoredMembershipOf<TypeConfig>;
pub type SnapshotMeta = SnapshotMetaOf<TypeConfig>;
/// A snapshot with its content, which is small enough for the memory.
pub type Snapshot = SnapshotOf<TypeConfig, Vec<u8>>;

/// The position of the entry that `leader` has written at `index` in `term`.
pub fn log_id(term: u64, leader: u64, index: u64) -> LogId {
    LogId::new(CommittedLeaderId { term, node_id: leader }, index)
}

/// The position of an entry as `arbiter_core` uses it. It is exact, because openraft's log id contains the term *and*
/// the leader.
pub fn entry_id(log_id: &LogId) -> EntryId {
    EntryId {
        index: LogIndex(log_id.index),
        term: Term(log_id.leader_id.term),
        node: NodeId(log_id.leader_id.node_id),
    }
}

pub(crate) fn log_id_to_wire(log_id: LogId) -> LastEntry {
    LastEntry { term: log_id.leader_id.term, leader: log_id.leader_id.node_id, index: log_id.index }
}

pub(crate) fn log_id_from_wire(entry: LastEntry) -> LogId {
    log_id(entry.term, entry.leader, entry.index)
}
