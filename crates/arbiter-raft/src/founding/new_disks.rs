//! Counts the new disks, to find the node that may found the cluster.

use crate::disk_query::Answers;
use crate::settings::Settings;
use arbiter_core::ids::{Incarnation, NodeId};
use arbiter_proto::v1::{FormationReply, FormationState};
use std::collections::BTreeMap;

/// The new disks that are present, each with the node that it lets found the cluster.
pub(crate) struct NewDisks {
    disks: BTreeMap<NodeId, (Incarnation, NodeId)>,
}

impl NewDisks {
    /// Those among the answers, and this node's own.
    pub fn among(settings: &Settings, own: Incarnation, answers: &Answers) -> Self {
        let of_peer = |(peer, answer): (&NodeId, &Result<FormationReply, String>)| {
            let reply = answer.as_ref().ok().filter(|reply| reply.state() == FormationState::Empty)?;
            Some((*peer, (Incarnation(reply.header.as_ref()?.incarnation), NodeId(reply.founder))))
        };
        let own = (settings.node, (own, settings.founder()));
        Self { disks: answers.iter().filter_map(of_peer).chain([own]).collect() }
    }

    pub fn count(&self) -> usize {
        self.disks.len()
    }

    /// The node that a majority lets found the cluster.
    pub fn founder(&self, majority: usize) -> Option<NodeId> {
        let named_by = |node: NodeId| self.disks.values().filter(|(_, named)| *named == node).count();
        self.disks.values().map(|(_, named)| *named).find(|node| named_by(*node) >= majority)
    }

    /// The disks that accept the founding record of this node, and its own.
    pub(super) fn that_accept(&self, founder: NodeId) -> BTreeMap<NodeId, Incarnation> {
        let accept = |(node, (disk, named)): (&NodeId, &(Incarnation, NodeId))| {
            (*named == founder || *node == founder).then_some((*node, *disk))
        };
        self.disks.iter().filter_map(accept).collect()
    }
}
