//! How the cluster's claims begin and end.

use super::ClusterState;
use crate::command::{Applied, Mode, Refusal};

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
