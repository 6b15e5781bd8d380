//! Where earlier rules carry out an operator's command otherwise.

use super::feature::Feature;
use crate::ids::GatewayId;
use crate::state::ClusterState;

impl ClusterState {
    /// Under the first rules, a new pause shortens an old one, and a restart is accepted during a pause.
    pub(crate) const fn has_firm_pauses(&self) -> bool {
        self.has(Feature::FirmPauses)
    }

    /// Under earlier rules, anybody may extend the permission to go, for any time.
    pub(crate) const fn has_owned_permissions(&self) -> bool {
        self.has(Feature::OwnedPermission)
    }

    /// Under earlier rules, a notice of AWS wins against an operator.
    pub(crate) const fn overrules_notices(&self) -> bool {
        self.has(Feature::OverruledNotices)
    }

    /// Whether an operator may not move a route to this gateway.
    pub(crate) fn refuses_moves_to(&self, gateway: &GatewayId) -> bool {
        if self.overrules_notices() { self.is_worked_on(gateway) } else { self.is_drained(gateway) }
    }
}
