//! What differs while the log follows the rules of an earlier release.

use arbiter_core::compat::feature::Feature;
use arbiter_core::state::ClusterState;

/// Whether the log says which instance holds each disk. Only then can a new instance take the place of an old one.
pub(crate) const fn records_hosts(state: &ClusterState) -> bool {
    state.has(Feature::Maintenance)
}

/// Older nodes would refuse a policy that lacks the instance of a gateway.
pub(crate) const fn allows_missing_instances(state: &ClusterState) -> bool {
    state.has(Feature::ValidatedOnce)
}

/// Older nodes keep no policy to roll back to.
pub(crate) const fn has_policy_trials(state: &ClusterState) -> bool {
    state.has(Feature::PolicyTrials)
}
