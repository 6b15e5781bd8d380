//! The generation of this cluster's [claim](crate::ownership) on each route table.

use crate::ids::ClusterId;
use crate::policy::Policy;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claims {
    /// A recovered cluster has another id, so it claims anew.
    pub(super) made_by: Option<ClusterId>,
    pub(super) generations: BTreeMap<String, u32>,
    /// The highest generation that this log has ever recorded. The lost nodes of a recovered cluster may still write it.
    pub(super) highest: u32,
}

impl Claims {
    pub const fn is_unused(&self) -> bool {
        self.made_by.is_none()
    }

    /// The generation of a new claim on a table whose tag shows this one.
    pub fn generation_above(&self, shown: u32) -> u32 {
        shown.max(self.highest).saturating_add(1)
    }

    pub(super) fn keep_tables_of(&mut self, policy: &Policy) {
        let tables: BTreeSet<&str> = policy.vpc_routes().map(|route| route.table()).collect();
        self.generations.retain(|table, _| tables.contains(table.as_str()));
    }
}
