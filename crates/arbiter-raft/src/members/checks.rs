//! Checks whether a membership change is allowed.

use crate::view::RaftView;
use arbiter_core::command::{MemberStep, Refusal};
use arbiter_core::ids::NodeId;
use arbiter_core::majority::majority_of;
use arbiter_core::state::{ClusterState, Membership};
use std::collections::BTreeSet;
use std::fmt;

/// Why a membership change failed. Only after [`MemberError::Doubt`] the membership may have changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MemberError {
    NotLeader {
        /// The current leader, if this node knows it.
        leader: Option<NodeId>,
    },
    NoQuorum(String),
    HandingOver,
    UnderWay,
    Unknown(NodeId),
    There {
        node: NodeId,
        votes: bool,
    },
    /// The disk of the learner is not admitted: the node was never started, or can't reach the leader.
    NoDisk(NodeId),
    Behind {
        node: NodeId,
        /// How many entries it lacks; `None` if it has not answered yet.
        lag: Option<u64>,
        /// How many entries it may lack.
        allowed: u64,
    },
    /// The learner does not answer the leader.
    Silent(NodeId),
    /// The leader could not reach a majority of the voters after the change.
    Quorum {
        /// The number of voters after the change.
        voters: usize,
        /// How many of them are a majority.
        needed: usize,
        /// The voters that are being restarted, do not answer, or do not store log entries.
        missing: Vec<NodeId>,
    },
    /// There would be no voter left.
    Last(NodeId),
    Leads(NodeId),
    /// There are only one or two voters, so there is no majority without this one.
    Needed(NodeId),
    /// `apply` refused the change.
    Refused(Refusal),
    /// It is unknown whether the membership has changed or will change.
    Doubt(String),
}

impl MemberError {
    /// The message for people. `name` returns the name of a node.
    pub fn words(&self, name: &dyn Fn(NodeId) -> String) -> String {
        match self {
            Self::NotLeader { leader: None } => "this node does not lead".to_owned(),
            Self::NotLeader { leader: Some(leader) } => {
                format!("this node does not lead, {} does", name(*leader))
            }
            Self::NoQuorum(reason) => format!("{reason}; nothing was changed"),
            Self::HandingOver => "a leadership transfer is in progress: try again".to_owned(),
            Self::UnderWay => {
                "another membership change is in progress: wait until it ends (`arbiterctl members`)"
                    .to_owned()
            }
            Self::Unknown(node) => format!("{} is not a member of the cluster", name(*node)),
            Self::There { node, votes: true } => format!("{} is already a voter", name(*node)),
            Self::There { node, votes: false } => format!("{} is already a learner", name(*node)),
            Self::NoDisk(node) => {
                format!(
                    "{} has not joined yet: start `arbiterd` there, and check that it can reach the leader",
                    name(*node)
                )
            }
            Self::Behind { node, lag: Some(lag), allowed } => {
                format!("{} has not caught up: it lacks {lag} entries, {allowed} are allowed", name(*node))
            }
            Self::Behind { node, lag: None, .. } => {
                format!("{} has not caught up: its position in the log is not known yet", name(*node))
            }
            Self::Silent(node) => format!("{} does not answer the leader", name(*node)),
            Self::Quorum { voters, needed, missing } => {
                let missing: Vec<String> = missing.iter().map(|node| name(*node)).collect();
                let missing = missing.join(", ");
                format!(
                    "the cluster would lose its majority: {needed} of {voters} voters would be needed, but these are being \
                     restarted, do not answer or do not store log entries: {missing}. Bring back {missing} first (`arbiterctl status`)"
                )
            }
            Self::Last(node) => format!("{} is the only voter", name(*node)),
            Self::Leads(node) => {
                format!(
                    "{} is the leader: transfer the leadership first (`arbiterctl handover`)",
                    name(*node)
                )
            }
            Self::Needed(node) => format!(
                "the other voters are no majority without {}, so they could not admit its new disk: add voters until there are \
                 three (`arbiterctl member add`)",
                name(*node)
            ),
            Self::Refused(refusal) => refusal.to_string(),
            Self::Doubt(reason) => format!(
                "it is unknown whether the membership has changed: {reason}. Check it with `arbiterctl members`, and \
                 repeat the command"
            ),
        }
    }
}

impl fmt::Display for MemberError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.words(&|id| format!("node {id}")))
    }
}

impl std::error::Error for MemberError {}

/// The facts that decide whether a change is allowed.
pub(super) struct MemberCheck<'a> {
    pub view: &'a RaftView,
    pub state: &'a ClusterState,
    /// The peers that answer the leader.
    pub heard: BTreeSet<NodeId>,
    /// The peers that store what the leader sends them, in time.
    pub storing: BTreeSet<NodeId>,
    /// How many entries a learner may lack to become a voter.
    pub max_lag: u64,
}

impl MemberCheck<'_> {
    pub fn check(&self, node: NodeId, step: MemberStep) -> Result<(), MemberError> {
        // A leader that has completed its own removal goes on for a moment. Raft does not allow it another change.
        if !self.view.voters.contains(&self.view.id) {
            return Err(MemberError::NotLeader { leader: None });
        }
        let place = self.state.members.get(&node).map_or(Membership::In, |member| member.place);
        if place == Membership::Removed {
            return Err(MemberError::Refused(Refusal::Removed { node }));
        }
        if self.view.joint.is_some() {
            return Err(MemberError::UnderWay);
        }
        match step {
            MemberStep::Add => self.add(node),
            MemberStep::Promote => self.promote(node),
            MemberStep::Remove | MemberStep::Removed => self.remove(node, place),
        }
    }

    fn votes(&self, node: NodeId) -> bool {
        self.view.voters.contains(&node)
    }

    fn add(&self, node: NodeId) -> Result<(), MemberError> {
        if self.votes(node) || self.view.learners.contains(&node) {
            return Err(MemberError::There { node, votes: self.votes(node) });
        }
        Ok(())
    }

    fn promote(&self, node: NodeId) -> Result<(), MemberError> {
        if self.votes(node) {
            return Err(MemberError::There { node, votes: true });
        }
        if !self.view.learners.contains(&node) {
            return Err(MemberError::Unknown(node));
        }
        if self.state.recorded_disk(node).is_none() {
            return Err(MemberError::NoDisk(node));
        }
        match self.view.lag.get(&node).copied().flatten() {
            Some(lag) if lag <= self.max_lag => {}
            lag => return Err(MemberError::Behind { node, lag, allowed: self.max_lag }),
        }
        if !self.heard.contains(&node) {
            return Err(MemberError::Silent(node));
        }
        let mut voters = self.view.voters.clone();
        voters.insert(node);
        self.keeps_quorum(&voters, None)
    }

    fn remove(&self, node: NodeId, place: Membership) -> Result<(), MemberError> {
        if node == self.view.id {
            return Err(if self.view.voters.len() > 1 {
                MemberError::Leads(node)
            } else {
                MemberError::Last(node)
            });
        }
        if !self.votes(node) {
            // A learner, a node that is recorded but not in Raft's membership yet, or one that Raft has removed already.
            let known = self.view.learners.contains(&node)
                || place == Membership::Leaving
                || self.state.members.get(&node).is_some_and(|member| member.incarnation.is_none());
            return if known { Ok(()) } else { Err(MemberError::Unknown(node)) };
        }
        let mut voters = self.view.voters.clone();
        voters.remove(&node);
        self.keeps_quorum(&voters, None)
    }

    /// Checks a node whose disk is to be replaced. It stays a voter, but does not vote until its new disk has joined.
    pub fn replace(&self, node: NodeId) -> Result<(), MemberError> {
        if !self.votes(node) {
            return Ok(());
        }
        if self.view.joint.is_some() {
            return Err(MemberError::UnderWay);
        }
        let voters = &self.view.voters;
        // A majority must commit the admission of the new disk.
        if voters.len() - 1 < majority_of(voters.len()) {
            return Err(MemberError::Needed(node));
        }
        self.keeps_quorum(voters, Some(node))
    }

    /// The leader counts itself. A voter whose disk was just replaced, or whose instance is being stopped, may still answer, but not for long.
    fn works(&self, voter: NodeId) -> bool {
        let stores = voter == self.view.id || self.storing.contains(&voter);
        stores && self.state.recorded_disk(voter).is_some() && !self.awaits_start(voter)
    }

    /// Whether the cluster stops or has stopped the voter's instance. Only a majority of the others can commit its start.
    fn awaits_start(&self, voter: NodeId) -> bool {
        let restart = self.state.slot.as_ref().filter(|restart| restart.start_acked.is_none());
        let machine = restart.and_then(|restart| self.state.policy.machine_of_instance(&restart.instance));
        machine.is_some_and(|machine| machine.node == voter)
    }

    /// Checks that a majority of the given voters works, not counting the one that is `absent`.
    fn keeps_quorum(&self, voters: &BTreeSet<NodeId>, absent: Option<NodeId>) -> Result<(), MemberError> {
        let staying = voters.iter().copied().filter(|voter| Some(*voter) != absent);
        let (working, missing): (Vec<_>, _) = staying.partition(|voter| self.works(*voter));
        let (voters, needed) = (voters.len(), majority_of(voters.len()));
        if working.len() >= needed { Ok(()) } else { Err(MemberError::Quorum { voters, needed, missing }) }
    }
}

#[cfg(test)]
mod tests;
