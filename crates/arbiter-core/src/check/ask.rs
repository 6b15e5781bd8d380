//! For tests: the verdicts according to the check, to compare them with those of [`crate::verdict`].

use super::observed::Observed;
use crate::evidence::{Evidence, Verdict};
use crate::policy::{Gateway, Path, Policy};
use crate::state::ClusterState;
use std::sync::LazyLock;

/// Without addresses.
fn observed<'a>(policy: &'a Policy, evidence: &'a Evidence) -> Observed<'a> {
    static STATE: LazyLock<ClusterState> = LazyLock::new(ClusterState::default);
    Observed { policy, evidence, state: &STATE }
}

/// The verdict on a gateway, according to the check.
pub fn gateway(policy: &Policy, evidence: &Evidence, gateway: &Gateway) -> Verdict {
    let observed = observed(policy, evidence);
    match (observed.gateway_is_up(gateway), observed.gateway_is_down(gateway, 0)) {
        (true, false) => Verdict::Up,
        (false, true) => Verdict::Down,
        (false, false) => Verdict::Unknown,
        (true, true) => panic!("{} is both Up and Down", gateway.id),
    }
}

/// Whether the check finds that it has been `Down` for this long.
pub fn gateway_is_down_for(policy: &Policy, evidence: &Evidence, gateway: &Gateway, for_ms: u64) -> bool {
    observed(policy, evidence).gateway_is_down(gateway, for_ms)
}

/// The verdict on a path, according to the check.
pub fn path(policy: &Policy, evidence: &Evidence, path: &Path) -> Verdict {
    let observed = observed(policy, evidence);
    match (observed.path_is_up(path, 0), observed.path_is_down(path), observed.path_is_unknown(path, 0)) {
        (true, false, false) => Verdict::Up,
        (false, true, false) => Verdict::Down,
        (false, false, true) => Verdict::Unknown,
        other => panic!("{} is {other:?}", path.id),
    }
}

/// Whether the check finds that it has been `Up` for this long.
pub fn path_is_up_for(policy: &Policy, evidence: &Evidence, path: &Path, for_ms: u64) -> bool {
    observed(policy, evidence).path_is_up(path, for_ms)
}

/// Whether the check finds that it has been `Unknown` for this long.
pub fn path_is_unknown_for(policy: &Policy, evidence: &Evidence, path: &Path, for_ms: u64) -> bool {
    observed(policy, evidence).path_is_unknown(path, for_ms)
}
