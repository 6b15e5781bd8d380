//! Earlier rules count outages for each route, and have records of their own for lost pings, for rescues in vain, and for
//! the failed move of an address.

use super::feature::Feature;
use crate::assessment::{Fault, Source};
use crate::command::{Applied, Cause, Record, Refusal};
use crate::ids::{PathId, RouteId};
use crate::policy::HOLD_MAX_MS;
use crate::state::{Assignment, ClusterState, HoldDown, Reason};
use crate::time::LogMs;
use crate::verdict::Judgement;
use std::collections::BTreeMap;

impl ClusterState {
    pub(crate) const fn has_hold_downs(&self) -> bool {
        self.has(Feature::HoldDowns)
    }

    /// Turns the earlier records into hold-downs. The outages of a route count for its first path.
    pub(super) fn convert_to_hold_downs(&mut self) {
        self.not_forwarded.clear();
        for (id, assignment) in &mut self.assignments {
            assignment.vain_rescue = None;
            if let Some(failed) = assignment.tries.failed.take()
                && let Some(path) =
                    self.policy.route(id).and_then(|route| self.policy.path_by_target(route, &failed.target))
            {
                self.hold_downs.entry(path.id.clone()).or_insert(failed);
            }

            let home = self.policy.route(id).and_then(|route| self.policy.path(route.paths.first()?));
            if let Some(home) = home.filter(|_| assignment.flaps > 0) {
                let hold =
                    HoldDown::new(Reason::Outage, assignment.flaps, home.target.clone(), assignment.flapped);
                self.hold_downs.entry(home.id.clone()).or_insert(hold);
            }
        }
    }

    pub(crate) fn outages_by_route(&self, route: &RouteId, now: LogMs) -> Option<u32> {
        (!self.has_hold_downs()).then(|| self.flaps(route, now))
    }

    pub(crate) fn is_recorded_as_dropping(&self, path: &PathId) -> bool {
        self.not_forwarded.contains(path)
    }

    /// The rule by which a route leaves a fault. Earlier rules need a record of lost pings first.
    pub(crate) fn cause_for(&self, fault: &Fault) -> Option<Cause> {
        if self.has_hold_downs() || fault.source != Source::LinkPings {
            return Some(Cause::Failover);
        }
        self.is_recorded_as_dropping(&fault.path).then_some(Cause::Rescue)
    }

    /// The records that bring such a log up to date.
    pub(crate) fn forwarding_records(&self, paths: &BTreeMap<PathId, Judgement>) -> Vec<Record> {
        let news = |(path, judged): (&PathId, &Judgement)| {
            let drops = judged.assessed.loses_link_pings();
            (drops != self.is_recorded_as_dropping(path))
                .then(|| Record::Forwarding { path: path.clone(), forwards: Some(!drops) })
        };
        paths.iter().filter(|_| !self.has_hold_downs()).filter_map(news).collect()
    }

    /// If nothing can tell any more, the path is held down as after a rollback.
    pub(crate) fn apply_forwarding(
        &mut self,
        path: &PathId,
        forwards: Option<bool>,
    ) -> Result<Applied, Refusal> {
        self.policy.path(path).ok_or_else(|| Refusal::Other(format!("{path} is no path of the policy")))?;
        let was_recorded = self.not_forwarded.remove(path);
        match forwards {
            Some(false) if !self.has_hold_downs() => {
                self.proved.remove(path);
                self.not_forwarded.insert(path.clone());
            }
            None if was_recorded => self.note_black_hole(path),
            _ => {}
        }
        Ok(Applied::Accepted)
    }

    /// `left`: the assignment of the address before its move back.
    pub(crate) fn record_failed_plan(&mut self, address: &RouteId, left: &Assignment) {
        if self.has_hold_downs() {
            return self.note_black_hole(&left.path);
        }

        let failed = HoldDown::after(left.tries.failed_on(&left.target), left.target.clone(), self.log_now());
        if let Some(assignment) = self.assignments.get_mut(address) {
            assignment.tries.failed = Some(failed);
        }
    }

    pub(crate) fn record_vain_rescue(&mut self, route: &RouteId, to: &PathId) {
        let now = self.log_now();
        let Some(path) = self.policy.path(to).filter(|_| !self.has_hold_downs()) else { return };
        let Some(assignment) = self.assignments.get_mut(route) else { return };

        let before = assignment.vain_rescue.as_ref().filter(|vain| now.since_ms(vain.at) < 2 * HOLD_MAX_MS);
        assignment.vain_rescue = Some(HoldDown::after(before, path.target.clone(), now));
    }

    /// `None` if the log has no such records.
    pub(crate) fn may_repeat_recorded_rescue(&self, assignment: &Assignment, now: LogMs) -> Option<bool> {
        let is_over =
            |vain: &HoldDown| vain.at.plus_ms(self.policy.timing.rescue_wait_ms(vain.failures)) <= now;
        (!self.has_hold_downs()).then(|| assignment.vain_rescue.as_ref().is_none_or(is_over))
    }
}
