//! What the policy says about instances that are replaced.

use crate::ids::NodeId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replacements {
    /// Whether the cluster admits the disk of a new instance by itself.
    pub admit: bool,
    /// The network interfaces of witnesses. The other nodes have those of their gateways.
    pub interfaces: BTreeMap<NodeId, String>,
}

impl Default for Replacements {
    fn default() -> Self {
        Self { admit: true, interfaces: BTreeMap::new() }
    }
}

impl Replacements {
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }
}
