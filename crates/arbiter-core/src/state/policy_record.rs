//! What the state remembers of the last policy that a person has applied.

use crate::ids::{LogIndex, PolicyVersion};
use crate::policy::{Policy, Subject};
use crate::shared;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The cluster's own versions, for new instances and tagged tables, don't count as edits.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PolicyEdit {
    pub version: PolicyVersion,
    pub by: String,
    /// Identifies the export from which its file was made. Empty if there was none.
    pub origin: String,
    /// The policy to which `policy rollback` returns.
    #[serde(with = "shared::one")]
    pub previous: Arc<Policy>,
    /// Its trial, while that is open.
    pub trial: Option<PolicyTrial>,
    /// Why the cluster has rolled it back, if it has.
    pub rolled_back: Option<String>,
}

/// A new policy must show that its probes still watch what worked before it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PolicyTrial {
    /// Reports from before this entry are about the old probes.
    pub began: LogIndex,
    pub subjects: BTreeSet<Subject>,
    /// The newest policy that is not on trial.
    #[serde(with = "shared::one")]
    pub fallback: Arc<Policy>,
}
