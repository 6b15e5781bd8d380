//! The paths of a revoked gateway count as dead, whatever passes them. So no rule that moves a route or begins a detour knows of revocations.

use super::{Judgement, Viability};
use crate::policy::Path;
use crate::state::ClusterState;

/// The verdict on this path, if its gateway is revoked.
pub fn revoked(state: &ClusterState, path: &Path) -> Option<Judgement> {
    let gateway = path.gateway.as_ref().filter(|gateway| state.is_revoked(gateway))?;
    let reason = format!("gateway {gateway} is revoked, and gets no traffic until a new host is admitted");
    Some(Judgement::new(Viability::Dead, 0, vec![reason]))
}
