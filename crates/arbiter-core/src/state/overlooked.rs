//! The planted bugs by which an unsettled intent does not hold up another one. In a program that ships, every answer here is `false`.

use super::ClusterState;
use crate::command::{Action, Intent};
use crate::ids::{IntentId, ResourceId};
use crate::planted::{Bug, planted};

impl ClusterState {
    /// Whether `apply` overlooks this unsettled intent.
    pub(super) fn bug_overlooks(&self, doubt: &Intent, action: &Action) -> bool {
        let is_older = doubt.id.epoch < self.tenure.epoch;
        let on_instance = match (&doubt.action, action) {
            (Action::Stop { .. }, Action::Stop { .. }) => planted(Bug::UnsettledStopIgnored),
            (Action::Start { .. }, Action::Stop { .. }) => planted(Bug::UnsettledStartIgnored),
            (Action::Stop { .. }, Action::Start { .. }) => planted(Bug::StartBeforeStopSettled),
            _ => false,
        };
        on_instance
            || planted(Bug::OwnDoubtIgnored) && !is_older
            || planted(Bug::OtherAfterAccepted) && is_older && !doubt.action.same_after(action)
            || self.bug_hides(doubt.id, action)
    }

    /// Whether the planner overlooks it, too. Otherwise it would never propose what `apply` wrongly accepts.
    pub(crate) fn bug_hides(&self, doubt: IntentId, action: &Action) -> bool {
        let Action::SetRoute { route, .. } = action else { return false };
        let newest = || self.assignments.get(route).and_then(|assignment| assignment.own.back());
        let is_address = || matches!(action.resource(), ResourceId::Route(key) if key.destination.starts_with("eipalloc-"));
        planted(Bug::NewestDoubtOnly) && newest().is_some_and(|newest| newest.id != doubt)
            || planted(Bug::AddressDoubtIgnored) && is_address()
    }
}
