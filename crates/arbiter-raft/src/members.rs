//! Membership changes: a node is added as a learner, promoted to voter when it has caught up, or removed.
//!
//! The leader makes one change at a time, and only if it can still reach a majority of the voters afterwards.
//! [`MemberStep`] documents the order of the changes to Raft's membership and to the recorded disks, and the state that
//! a crashed leader can leave behind. [`follow_records`] is how the next leader finishes such a change.

mod checks;
mod follow;
mod steps;

pub use checks::MemberError;
pub(crate) use follow::follow_records;
pub(crate) use steps::catch_up;

use crate::leadership::Leadership;
use crate::node::{Inner, RaftNode};
use arbiter_core::command::{Command, EntryId, MemberStep, Proposal};
use arbiter_core::ids::{Incarnation, InstanceId, NodeId};
use futures::future::BoxFuture;
use std::time::Duration;
use steps::{
    CHANGE_TIMEOUT, Change, change_raft, check_step, member_check, not_proposed, outcome, propose, stores,
};
use tokio::sync::OwnedSemaphorePermit;

impl RaftNode {
    /// Adds a node as a learner. Nodes that do not have it in their configuration reach it at `address` (`host:port`).
    /// Returns the log position of the change.
    ///
    /// # Errors
    /// [`MemberError`]. Only after [`MemberError::Doubt`] the change may have been made.
    pub async fn add_learner(&self, node: NodeId, address: &str, by: &str) -> Result<EntryId, MemberError> {
        self.change(node, Change::Add { address: address.to_owned() }, by).await
    }

    /// Makes a learner a voter.
    ///
    /// # Errors
    /// As [`RaftNode::add_learner`].
    pub async fn promote(&self, node: NodeId, by: &str) -> Result<EntryId, MemberError> {
        self.change(node, Change::Promote, by).await
    }

    /// Removes a node. Its id can never be used again.
    ///
    /// # Errors
    /// As [`RaftNode::add_learner`].
    pub async fn remove(&self, node: NodeId, by: &str) -> Result<EntryId, MemberError> {
        self.change(node, Change::Remove, by).await
    }

    /// Lets the cluster admit the next disk that this node shows. Waits for another change that is in progress: each alone may leave a
    /// majority, but both together may not.
    ///
    /// # Errors
    /// As [`RaftNode::add_learner`].
    pub async fn replace_disk(&self, node: NodeId, by: &str) -> Result<EntryId, MemberError> {
        self.exclude_disk(
            node,
            Command::Readmit { node, incarnation: None, address: None, by: by.to_owned() },
        )
        .await
    }

    /// The same for a host with another address.
    ///
    /// # Errors
    /// As [`RaftNode::add_learner`].
    pub async fn replace_at(&self, node: NodeId, address: String, by: &str) -> Result<EntryId, MemberError> {
        let command = Command::Readmit { node, incarnation: None, address: Some(address), by: by.to_owned() };
        self.exclude_disk(node, command).await
    }

    /// The same without an operator, because `instance` has taken the place of the one that held `disk`.
    ///
    /// # Errors
    /// As [`RaftNode::add_learner`].
    pub fn replace_instance(
        &self,
        node: NodeId,
        disk: Incarnation,
        instance: InstanceId,
    ) -> BoxFuture<'_, Result<EntryId, MemberError>> {
        Box::pin(self.exclude_disk(node, Command::InstanceReplaced { node, disk, instance }))
    }

    pub(crate) async fn exclude_disk(&self, node: NodeId, command: Command) -> Result<EntryId, MemberError> {
        let inner = self.inner();
        let permit = tokio::time::timeout(CHANGE_TIMEOUT, inner.member_change.acquire()).await;
        let Ok(Ok(_permit)) = permit else { return Err(MemberError::UnderWay) };
        catch_up(inner).await?;
        self.may_replace(node)?;
        self.commit(command).await
    }

    pub(crate) async fn commit(&self, command: Command) -> Result<EntryId, MemberError> {
        outcome(self.propose(Proposal { wall_ms: (self.inner().wall_ms)(), command }, CHANGE_TIMEOUT).await)
    }

    /// Checks whether this step is allowed now, as far as this node knows.
    ///
    /// # Errors
    /// Why the step is not allowed.
    pub fn may_change(&self, node: NodeId, step: MemberStep) -> Result<(), MemberError> {
        let (leads, leader) = {
            let view = self.inner().view().borrow();
            (view.leads(), view.leader)
        };
        if leads { check_step(self.inner(), node, step) } else { Err(MemberError::NotLeader { leader }) }
    }

    /// The time since a peer last answered a Raft message of this node. A leader gets an answer from each reachable
    /// peer at every heartbeat.
    pub fn heard_from(&self, peer: NodeId) -> Option<Duration> {
        self.inner().last_contact.since(peer)
    }

    /// Whether a peer stores what this leader sends it, in time. A peer can answer and store nothing: if the network between the two loses
    /// large packets, heartbeats still arrive. Only a voter that stores entries counts for a majority.
    pub fn stores(&self, peer: NodeId) -> bool {
        stores(self.inner(), &self.inner().view().borrow(), peer)
    }

    /// Checks whether the disk of a node can be replaced: until the new one has joined, the node does not vote.
    ///
    /// # Errors
    /// The other voters would not be a majority.
    pub fn may_replace(&self, node: NodeId) -> Result<(), MemberError> {
        let inner = self.inner();
        let (view, state) = (inner.view().borrow().clone(), inner.state.borrow().clone());
        member_check(inner, &view, &state).replace(node)
    }

    fn change<'a>(
        &'a self,
        node: NodeId,
        change: Change,
        by: &'a str,
    ) -> BoxFuture<'a, Result<EntryId, MemberError>> {
        Box::pin(async move {
            let inner = self.shared();
            if inner.hands_over() {
                return Err(MemberError::HandingOver);
            }
            let permit =
                inner.member_change.clone().try_acquire_owned().map_err(|_| MemberError::UnderWay)?;
            let leadership = Leadership::of(&inner.raft).map_err(not_proposed)?;
            catch_up(&inner).await?;
            check_step(&inner, node, change.step())?;
            let by = by.to_owned();
            // The change continues if the caller stops waiting. It ends with the leadership, because Raft may never answer
            // after that; the next leader finishes the change. So the permit is always released.
            let changing = tokio::spawn(async move {
                let change = apply_step(&inner, node, change, by, permit);
                leadership.during(change).await
            });
            match tokio::time::timeout(CHANGE_TIMEOUT, changing).await {
                Ok(Ok(Some(result))) => result,
                Ok(Ok(None)) => Err(MemberError::Doubt("this node is no longer the leader".to_owned())),
                Ok(Err(_)) => Err(MemberError::Doubt("this node has stopped".to_owned())),
                Err(_) => Err(MemberError::Doubt(format!("it did not finish within {CHANGE_TIMEOUT:?}"))),
            }
        })
    }
}

async fn apply_step(
    inner: &Inner,
    node: NodeId,
    change: Change,
    by: String,
    _permit: OwnedSemaphorePermit,
) -> Result<EntryId, MemberError> {
    let at = propose(inner, Command::Member { node, step: change.step(), by: by.clone() }).await?;

    // The step is recorded, so no later error is a refusal.
    change_raft(inner, node, change, by).await.map(|()| at).map_err(|error| match error {
        MemberError::Doubt(_) => error,
        _ => MemberError::Doubt("the change is recorded, and not complete yet".to_owned()),
    })
}
