//! The evidence in a cluster whose log follows earlier rules.

use super::feature::Feature;
use crate::evidence::Evidence;

impl Evidence {
    /// Without the facts that older versions of the rules don't have. All nodes must decide alike while one of them is older.
    #[must_use]
    pub fn for_rules(mut self, rules_version: u32) -> Self {
        if !Feature::HoldDowns.is_in(rules_version) {
            self.nodes.values_mut().for_each(|facts| facts.connections.records.clear());
        }
        if !Feature::Blips.is_in(rules_version) {
            let probes = self.nodes.values_mut().flat_map(|facts| facts.probes.values_mut());
            probes.filter_map(|fact| fact.line.as_mut()).for_each(|line| line.blips = false);
        }
        if !Feature::BadLines.is_in(rules_version) {
            self.nodes
                .values_mut()
                .flat_map(|facts| facts.probes.values_mut())
                .for_each(|fact| fact.line = None);
        }
        if !Feature::UnansweredProbes.is_in(rules_version) {
            self.behind.clear();
            for fact in self.nodes.values_mut().flat_map(|facts| facts.probes.values_mut()) {
                (fact.unproven, fact.not_up_ms) = (false, None);
            }
        }
        self
    }

    /// Without the facts that the planner reads, and that earlier rules keep out of the log.
    pub(crate) fn for_log(mut self, rules_version: u32) -> Self {
        if !Feature::HoldDowns.is_in(rules_version) {
            self.nodes.values_mut().for_each(|facts| facts.link_pings.clear());
        }
        self
    }
}
