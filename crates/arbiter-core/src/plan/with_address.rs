//! Selects the path of a route that moves with an address. It has no choice of its own.
//!
//! If the old path has failed, the route moves at the same time as the address, because nothing is left to lose. If the old path still
//! works, the route waits until EC2 has moved the address. So a refused call interrupts nothing.

use super::{Choice, Plan, Situation};
use crate::address::has_arrived;
use crate::command::Cause;
use crate::evidence::Verdict;
use crate::ids::PathId;
use crate::policy::Route;

pub(super) fn choose(situation: &Situation<'_>, plan: &Plan, address: &Route, current: &PathId) -> Choice {
    let name = &address.id;
    let assignment = situation.state.assignments.get(name);
    let Some(assignment) = assignment.filter(|it| address.paths.contains(&it.path)) else {
        return Choice::Stay(vec![format!(
            "it moves with the address {name}, which is on none of its paths yet"
        )]);
    };
    let is = |path: &PathId, verdict| plan.path_verdict(path) == Some(verdict);
    let other = address.paths.iter().find(|path| **path != assignment.path);
    let still_there =
        other.filter(|other| is(other, Verdict::Up) && !has_arrived(address, assignment, situation.evidence));
    let to = still_there.unwrap_or(&assignment.path);
    let reasons = vec![format!("it moves with the address {name}, which is on {to}")];
    let moves_on = is(to, Verdict::Down) && other.is_some_and(|other| !is(other, Verdict::Down));
    if to == current || moves_on {
        return Choice::Stay(reasons);
    }
    Choice::Move { to: to.clone(), cause: Cause::WithAddress, reasons }
}
