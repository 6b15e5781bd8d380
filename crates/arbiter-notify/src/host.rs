//! What notifications need from their node.

use crate::message::Message;
use arbiter_control::Snapshot;
use arbiter_core::command::{Episode, Proposal};
use arbiter_core::ids::NodeId;
use arbiter_core::policy::Receiver;
use arbiter_core::time::MonoMs;
use async_trait::async_trait;
use serde::{Deserialize, Serialize};

/// Why a message was not accepted.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    /// For people. It contains no text of the receiver, which could repeat a secret.
    pub why: String,
    /// The receiver objects to this message, and may accept others.
    pub is_refusal: bool,
    /// The receiver wants no message for this long.
    pub retry_after_ms: Option<u64>,
}

impl From<String> for Failure {
    fn from(why: String) -> Self {
        Self { why, ..Self::default() }
    }
}

/// The node. Each call ends within a time of the node's choice.
#[async_trait]
pub trait Host: Send + Sync + 'static {
    fn now(&self) -> MonoMs;

    /// What the control loop knows. On the leader, it has all alarms.
    async fn snapshot(&self) -> Result<Snapshot, String>;

    /// Whether the plan of this snapshot still holds.
    async fn still_holds(&self, snapshot: &Snapshot) -> bool;

    /// Writes an entry, and waits until it is committed.
    async fn propose(&self, proposal: Proposal) -> Result<(), String>;

    /// Lets a node, which may be this one, make one attempt. Returns how the receiver has accepted the message.
    async fn send(&self, via: NodeId, receiver: &Receiver, message: &Message) -> Result<String, Failure>;

    /// Lets the leader, which may be this node, call [`record_episodes`](crate::record_episodes).
    async fn hand_over(&self, leader: NodeId, episodes: Vec<Episode>) -> Result<(), String>;

    /// Stores the episodes for the next run of this process. It must end what this one has begun to tell.
    async fn keep(&self, episodes: &[Episode]);

    /// What the last run has stored.
    async fn kept(&self) -> Vec<Episode>;
}
