//! How earlier rules make room in a full history: they drop its oldest event, whatever that is.

use super::feature::Feature;

pub(crate) const fn merges_attempts(rules_version: u32) -> bool {
    Feature::RefusedTargets.is_in(rules_version)
}

pub(crate) const fn spares_rare_events(rules_version: u32) -> bool {
    Feature::Problems.is_in(rules_version)
}
