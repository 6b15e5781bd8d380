//! Whether a plan waits for nothing. Then only news can lead to another plan, and not the mere passing of time.

use super::{Plan, Situation};
use crate::address;
use crate::health::Code;
use crate::policy::Route;
use crate::return_path::Site;

/// Alarms after which nothing is due. Every other one may stand for a wait.
const LASTING: [Code; 7] = [
    Code::LineFull,
    Code::Observing,
    Code::Paused,
    Code::Shadowed,
    Code::EventScheduled,
    Code::AwayFromHome,
    Code::AddressMoved,
];

pub fn is_at_rest(situation: &Situation<'_>, plan: &Plan) -> bool {
    let state = situation.state;
    let is_where_wanted = |route: &Route| {
        let (assigned, view) = (state.assignments.get(&route.id)?, plan.routes.get(&route.id)?);
        let asked = state.requested_paths(&route.id).next().map(|(path, _)| path);
        let returns = state.policy.address_of(&assigned.path).is_none()
            && !state.policy.manual_failback
            && plan.groups.site(&route.id) != Some(Site::BehindNat);
        let stays = (!returns).then_some(&assigned.path);
        let wanted = asked.or(stays).or_else(|| state.home(route))?;
        Some(
            *wanted == assigned.path
                && view.desired == view.committed
                && view.observed.as_ref() == Some(&assigned.target),
        )
    };
    let has_work = !(plan.actions.is_empty() && plan.trials.results.is_empty() && plan.follow.is_empty());
    let waits = state.slot.is_some() || state.policy.gateways.iter().any(|it| state.is_drained(&it.id));
    !has_work
        && !waits
        && !plan.trials.are_waiting
        && situation.in_flight.is_empty()
        && plan.alarms.iter().all(|alarm| LASTING.contains(&alarm.code))
        && plan.paths.values().all(|path| path.viability.can_take())
        && !address::is_waiting(state)
        && state.policy.routes.iter().all(|route| is_where_wanted(route) == Some(true))
}
