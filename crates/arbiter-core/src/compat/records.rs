//! What the state of an earlier release has no place for.

use super::feature::Feature;
use crate::command::Refusal;
use crate::ids::NodeId;
use crate::state::ClusterState;

impl ClusterState {
    /// When a drain has begun, and when it ends.
    pub(crate) const fn records_drain_times(&self) -> bool {
        self.has(Feature::TimedDrains)
    }

    /// The instances whose end AWS has announced.
    pub(crate) const fn records_notices(&self) -> bool {
        self.has(Feature::Maintenance)
    }

    /// The changes of an open problem, and what each receiver has yet to hear.
    pub(crate) const fn records_outages(&self) -> bool {
        self.has(Feature::Outages)
    }

    /// The outages and failovers of past years.
    pub(crate) const fn records_availability(&self) -> bool {
        self.has(Feature::Availability)
    }

    /// Whether a member's key, disk, vote and address change together.
    pub const fn has_member_records(&self) -> bool {
        self.has(Feature::MemberRecords)
    }

    /// The node that makes a call now.
    pub(crate) fn caller_to_record(&self) -> Option<NodeId> {
        self.has(Feature::CallsNameTheirNode).then_some(self.tenure.node)
    }

    pub(crate) fn accepts_problems(&self) -> Result<(), Refusal> {
        if self.has(Feature::Problems) {
            Ok(())
        } else {
            Err(Refusal::Other("problems are recorded since rules version 5".to_owned()))
        }
    }
}
