//! The generation of this cluster's [claim](crate::ownership) on each route table.

use super::ClusterState;
use crate::command::{Applied, Mode, Refusal};
use crate::ids::ClusterId;
use crate::policy::Policy;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claims {
    /// A recovered cluster has another id, so it claims anew.
    made_by: Option<ClusterId>,
    generations: BTreeMap<String, u32>,
    /// The highest generation that this log has ever recorded. The lost nodes of a recovered cluster may still write it.
    highest: u32,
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

impl ClusterState {
    pub fn claim_generation(&self, table: &str) -> Option<u32> {
        let is_own = self.claims.made_by == self.cluster_id;
        is_own.then(|| self.claims.generations.get(table).copied()).flatten()
    }

    pub(super) fn apply_claim(&mut self, table: &str, generation: u32) -> Result<Applied, Refusal> {
        if self.overrides.mode == Mode::Observe {
            return Err(Refusal::Observing);
        }
        if !self.policy.vpc_routes().any(|route| route.table() == table) {
            return Err(Refusal::Unknown { kind: "route table".to_owned(), name: table.to_owned() });
        }

        if self.claims.made_by != self.cluster_id {
            self.claims.made_by.clone_from(&self.cluster_id);
            self.claims.generations.clear();
        }
        let recorded = self.claims.generations.entry(table.to_owned()).or_default();
        *recorded = generation.max(*recorded);
        self.claims.highest = generation.max(self.claims.highest);
        Ok(Applied::Accepted)
    }

    /// A cluster that observes owns nothing. It claims its tables anew when it acts again.
    pub(super) fn give_up_claims_while_observing(&mut self) {
        if self.overrides.mode == Mode::Observe {
            self.claims.generations.clear();
        }
    }
}
