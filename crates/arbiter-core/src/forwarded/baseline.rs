//! What each probe has ever reached. Only that can fail. The log keeps it, so no restart makes a fault look normal.

use super::facts::ProbeKey;
use super::packets::Reach;
use super::targets::Targets;
use crate::evidence::Evidence;
use crate::planted::{Bug, planted};
use crate::policy::Policy;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// New values for some probes. An empty reach removes one.
pub type BaselineChanges = Vec<(ProbeKey, Reach)>;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "BaselineChanges", into = "BaselineChanges")]
pub struct Baseline(BTreeMap<ProbeKey, Reach>);

impl Baseline {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn of(&self, key: &ProbeKey) -> Reach {
        self.0.get(key).copied().unwrap_or_default()
    }

    /// What has been reached by any of the probes that `is_meant` selects.
    pub fn of_any(&self, is_meant: impl Fn(&ProbeKey) -> bool) -> Reach {
        let meant = self.0.iter().filter(|(key, _)| is_meant(key));
        meant.fold(Reach::default(), |all, (_, reach)| all | *reach)
    }

    /// With what the gateways have reported, and the log does not have yet. That stays true when a report becomes stale.
    pub fn with_reported(&self, policy: &Policy, evidence: &Evidence) -> Self {
        let mut all = self.clone();
        for (node, facts) in &evidence.nodes {
            let measured = facts.forwarded_probes.measured.iter();
            for result in measured.filter(|result| policy.node_of_path(&result.key.path) == Some(*node)) {
                let known = all.of(&result.key);
                if known | result.outcome.best != known {
                    all.set(&result.key, known | result.outcome.best);
                }
            }
        }
        all
    }

    /// What brings the log up to date. A probe that the policy no longer asks for is forgotten.
    pub(crate) fn changes(&self, policy: &Policy, evidence: &Evidence) -> BaselineChanges {
        if policy.forwarded_probes.is_none() && self.is_empty() || planted(Bug::BaselineForgotten) {
            return Vec::new();
        }
        let targets = Targets::of(policy);
        let sent: BTreeSet<&ProbeKey> = targets.all().collect();

        let known = self.with_reported(policy, evidence).0.into_iter();
        known
            .map(|(key, reach)| if sent.contains(&key) { (key, reach) } else { (key, Reach::default()) })
            .filter(|(key, reach)| self.of(key) != *reach)
            .collect()
    }

    pub(crate) fn apply(&mut self, changes: &[(ProbeKey, Reach)]) {
        changes.iter().for_each(|(key, reach)| self.set(key, *reach));
    }

    fn set(&mut self, key: &ProbeKey, reach: Reach) {
        if reach == Reach::default() {
            self.0.remove(key);
        } else {
            self.0.insert(key.clone(), reach);
        }
    }
}

impl From<BaselineChanges> for Baseline {
    fn from(changes: BaselineChanges) -> Self {
        Self(changes.into_iter().collect())
    }
}

impl From<Baseline> for BaselineChanges {
    fn from(baseline: Baseline) -> Self {
        baseline.0.into_iter().collect()
    }
}
