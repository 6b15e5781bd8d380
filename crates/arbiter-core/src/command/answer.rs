//! The result of `apply`, for the proposer.

use crate::ids::{ClusterId, Epoch, IntentId, NodeId, PolicyVersion};
use serde::{Deserialize, Serialize};

/// Why `apply` refused an intent or a command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "kebab-case")]
pub enum Refusal {
    #[error("the cluster is not formed yet")]
    NotFormed,
    #[error("the cluster is formed already, as {0}")]
    AlreadyFormed(ClusterId),
    /// The entry names an epoch other than the current one.
    #[error("epoch {named} is not the current one ({current})")]
    StaleEpoch { named: Epoch, current: Epoch },
    /// The entry's term or node is not that of the epoch.
    #[error("the entry was appended by another leader than the epoch's")]
    ForeignEntry,
    /// The intents were planned under another policy version.
    #[error("planned by policy version {named}, the current one is {current}")]
    StalePolicy { named: PolicyVersion, current: PolicyVersion },
    /// The id was used before, or is not of this epoch.
    #[error("intent id {0} was used before or is not of this epoch")]
    BadIntentId(IntentId),
    /// An unsettled intent prevents this one.
    #[error("intent {0} is unsettled")]
    Unsettled(IntentId),
    /// The cluster is paused, for this reason.
    #[error("paused: {0}")]
    Paused(String),
    #[error("the cluster only observes")]
    Observing,
    /// The route has moved too often.
    #[error("frozen: {moves} moves within the window; free again in {free_in_ms} ms of log time")]
    Frozen {
        moves: u32,
        /// Log time until it may move again.
        free_in_ms: u64,
    },
    /// The slot or a limit on stops does not allow it.
    #[error("remediation refused: {0}")]
    Remediation(String),
    /// The evidence does not support the intent.
    #[error("the evidence does not carry it: {0}")]
    Unsupported(String),
    #[error("unknown {kind} `{name}`")]
    Unknown {
        /// For example `route`.
        kind: String,
        name: String,
    },
    /// The new policy does not have exactly the next version.
    #[error("policy version {named} is not the next one ({next})")]
    NotNextVersion { named: PolicyVersion, next: PolicyVersion },
    /// The errors of the policy.
    #[error("the policy has errors: {}", .0.join("; "))]
    InvalidPolicy(Vec<String>),
    /// Another disk is recorded for the node.
    #[error(
        "node {node} is recorded with another disk: run `arbiterctl member replace {node}` if its data were lost"
    )]
    OtherIncarnation { node: NodeId },
    /// The node was removed, and its id can't be used again.
    #[error(
        "node {node} was removed from the cluster, and its id is never used again: take another id, also for the \
         same machine"
    )]
    Removed { node: NodeId },
    #[error(
        "{name} was revoked, or the cluster was recovered without it. It has no say until it is replaced: `arbiterctl member replace {name}`"
    )]
    Vacant { name: String },
    #[error("the key of {name} was revoked. Its next host needs a token: `arbiterctl member invite {name}`")]
    NeedsToken { name: String },
    #[error("{0}")]
    Other(String),
}

/// What `apply` answers to the proposer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Applied {
    /// The entry has no command: it is a blank entry or a membership change.
    Nothing,
    /// The command took effect.
    Accepted,
    /// The command had already taken effect under the same request id.
    Repeated,
    /// The whole command was refused.
    Refused(Refusal),
    /// The result for each intent of the batch.
    Intents(Vec<(IntentId, Result<(), Refusal>)>),
}
