//! The parts of the entries that try a policy, and that roll it back.

use crate::ids::PolicyVersion;
use crate::policy::{Policy, Subject};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewPolicy {
    /// Exactly the next version.
    pub version: PolicyVersion,
    pub policy: Policy,
    /// Identifies the export from which its file was made. Empty if there was none.
    pub origin: String,
    /// The paths and gateways that work, and get other probes. Without any, there is no trial.
    pub on_trial: BTreeSet<Subject>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PolicyRollback {
    /// It becomes the next version.
    pub policy: Policy,
    pub why: String,
}
