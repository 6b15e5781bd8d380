//! Adds and removes members, by the same steps as `arbiterctl member`.

use super::policy::GATEWAYS;
use super::random::Random;
use super::sim::Sim;
use super::trace::Acknowledged;
use arbiter_core::command::EntryId;
use arbiter_core::ids::NodeId;
use arbiter_raft::MemberError;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// The smallest number of voters.
const FEWEST: usize = 3;

/// The largest number of members.
const MOST: usize = 5;

/// How often an operator repeats a step: for a minute. With an even number of voters and one of them down, elections may take a while,
/// because only the node with the longest log can win, and others are candidates too.
pub(super) const TRIES: usize = 240;

pub(super) const AGAIN_AFTER: Duration = Duration::from_millis(250);

/// How long a leadership transfer may take.
const HANDOVER: Duration = Duration::from_secs(12);

pub fn address(node: NodeId) -> String {
    format!("node-{node}:1")
}

struct Node {
    node: NodeId,
    /// An operator wants to remove it.
    leaves: bool,
}

struct Inner {
    /// All nodes that were not removed yet.
    nodes: Vec<Node>,
    /// The highest id of any node so far. No id is used twice.
    newest: u64,
}

/// The members that operators want.
pub struct Members(Mutex<Inner>);

impl Members {
    pub fn new(nodes: Vec<NodeId>) -> Self {
        let newest = nodes.iter().map(|node| node.0).max().unwrap_or(0);
        let nodes = nodes.into_iter().map(|node| Node { node, leaves: false }).collect();
        Self(Mutex::new(Inner { nodes, newest }))
    }

    fn with<T>(&self, f: impl FnOnce(&mut Inner) -> T) -> T {
        f(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// All members, including those that are being added or removed.
    fn all(&self) -> Vec<NodeId> {
        self.with(|inner| inner.nodes.iter().map(|it| it.node).collect())
    }

    /// Members that are not being removed.
    fn staying(&self) -> Vec<NodeId> {
        let stays = |it: &Node| (!it.leaves).then_some(it.node);
        self.with(|inner| inner.nodes.iter().filter_map(stays).collect())
    }

    /// Members that are being removed.
    fn leaving(&self) -> Vec<NodeId> {
        let leaves = |it: &Node| it.leaves.then_some(it.node);
        self.with(|inner| inner.nodes.iter().filter_map(leaves).collect())
    }
}

impl Sim {
    /// All members, including those that are being added or removed.
    pub fn nodes(&self) -> Vec<NodeId> {
        self.members.all()
    }

    /// Members that are not being removed.
    pub fn staying(&self) -> Vec<NodeId> {
        self.members.staying()
    }

    /// Sets up a host with a new id. `None` if there are enough members, or if the nodes are still returning from a recovery. They return
    /// one at a time, because a majority of empty disks that does not reach the survivor forms another cluster.
    pub fn new_member(&self) -> Option<NodeId> {
        if self.trace.with(|record| record.recovered > 0) && self.some_disk_waits() {
            return None;
        }

        let node = self.members.with(|inner| {
            (inner.nodes.len() < MOST).then_some(())?;
            inner.newest += 1;
            let node = NodeId(inner.newest);
            inner.nodes.push(Node { node, leaves: false });
            Some(node)
        })?;
        self.new_host(node);
        let newest =
            self.nodes().into_iter().map(|other| self.net.keys(other).list).max_by_key(|list| list.serial);
        self.net.change_keys(node, |keys| keys.list = newest.unwrap_or_default());
        self.trace.say(format!("node {node} is a new machine"));
        Some(node)
    }

    /// Chooses a member to remove: a voter that is neither a gateway nor the leader, if enough voters remain.
    pub fn choose_leaving(&self, random: &mut Random) -> Option<NodeId> {
        let leader = self.leader()?;
        let voters = self.raft(leader)?.view().borrow().voters.clone();
        let staying: Vec<NodeId> =
            self.members.staying().into_iter().filter(|node| voters.contains(node)).collect();
        (staying.len() > FEWEST).then_some(())?;
        let may = |node: &NodeId| *node != leader && !self.gateways().contains(node);
        let leaving = random.pick(&staying.into_iter().filter(may).collect::<Vec<_>>())?;
        self.members.with(|inner| {
            inner.nodes.iter_mut().filter(|it| it.node == leaving).for_each(|it| it.leaves = true);
        });
        Some(leaving)
    }

    /// Adds a node as a learner and promotes it. Returns whether it votes in the end.
    pub async fn add_member(&self, node: NodeId) -> bool {
        for _ in 0..TRIES {
            self.release(node);
            if self.add_step(node).await {
                return true;
            }
            tokio::time::sleep(AGAIN_AFTER).await;
        }
        false
    }

    /// Removes a node. Returns whether that is complete.
    pub async fn remove_member(&self, node: NodeId) -> bool {
        for _ in 0..TRIES {
            if self.remove_step(node).await {
                return true;
            }
            tokio::time::sleep(AGAIN_AFTER).await;
        }
        false
    }

    /// After all faults have ended: completes the changes of members.
    pub async fn settle_members(&self) {
        for node in self.members.leaving() {
            if !self.remove_member(node).await {
                self.trace.violation("L1", format!("nothing is broken, and node {node} can't be removed"));
            }
        }
        for node in self.members.staying() {
            if !self.add_member(node).await {
                self.trace.violation("L1", format!("nothing is broken, and node {node} can't be let in"));
            }
        }
    }

    async fn add_step(&self, node: NodeId) -> bool {
        let Some(raft) = self.leader().and_then(|leader| self.raft(leader)) else { return false };
        let view = raft.view().borrow().clone();
        if view.voters.contains(&node) && view.joint.is_none() {
            return true;
        }
        if self.confirm_node(node).await.is_none() {
            return false;
        }
        if !self.net.trust_each_other(node, view.id) && view.learners.contains(&node) {
            // The survivor of a recovery has missed its key.
            self.new_host_joins(node).await;
        } else if view.learners.contains(&node) {
            self.told(node, "promote", raft.promote(node, "somebody").await);
        } else {
            let answer = raft.add_learner(node, &address(node), "somebody").await;
            if answer.is_ok() {
                // After a recovery, this is a node with a lost disk.
                self.net.admitted(node);
            }
            self.told(node, "add", answer);
        }
        false
    }

    async fn remove_step(&self, node: NodeId) -> bool {
        let Some(leader) = self.leader() else { return false };
        if self.state(leader).is_some_and(|state| state.was_removed(node)) {
            self.members.with(|inner| inner.nodes.retain(|it| it.node != node));
            // A removed node may do anything with its disk.
            self.net.admitted(node);
            self.trace.say(format!("node {node} was removed"));
            return true;
        }
        if leader == node {
            if let Some(control) = self.net.control(leader) {
                drop(tokio::time::timeout(HANDOVER, control.hand_over(GATEWAYS[0])).await);
            }
        } else if let Some(raft) = self.raft(leader) {
            self.told(node, "remove", raft.remove(node, "somebody").await);
        }
        false
    }

    /// Records the answer to a step.
    fn told(&self, node: NodeId, step: &str, answer: Result<EntryId, MemberError>) {
        match answer {
            Ok(entry) => {
                let told = Acknowledged { index: entry.index.0, what: format!("{step} node {node}") };
                self.trace.say(format!("`{}` is done, by entry {}", told.what, told.index));
                self.trace.with(|record| record.acknowledged.push(told));
            }
            Err(error) => self.trace.say(format!("`{step} node {node}` is not done: {error}")),
        }
    }
}
