//! What the reported probes prove about the two paths of an address.

use super::observed::Observed;
use crate::command::Outcome;
use crate::evidence::{ProbeFact, READ_STALENESS_MS};
use crate::planted::{Bug, planted};
use crate::policy::{Address, Path, Probe, ProbeKind, ProbeRole, Route, Subject, Target};
use crate::state::{Assignment, OwnIntent};

/// An address that is assigned to one of its paths.
#[derive(Clone, Copy)]
pub(super) struct Shared<'a> {
    observed: &'a Observed<'a>,
    route: &'a Route,
    address: &'a Address,
    assigned: &'a Assignment,
    holder: &'a Path,
    other: &'a Path,
}

impl<'a> Observed<'a> {
    /// `None` if the path needs no address, or if its address has no assignment.
    pub fn shared(&'a self, path: &Path) -> Option<Shared<'a>> {
        let route = self.policy.address_of(&path.id)?;
        let assigned = self.state.assignments.get(&route.id).filter(|it| route.paths.contains(&it.path))?;
        let other = self.policy.path(route.paths.iter().find(|id| **id != assigned.path)?)?;
        let (address, holder) = (route.address()?, self.policy.path(&assigned.path)?);
        Some(Shared { observed: self, route, address, assigned, holder, other })
    }

    /// Whether the path has lacked nothing but its address for at least this long, as far as anybody can know.
    pub fn stands_by(&self, path: &Path, at_least_ms: u64) -> bool {
        let Some(address) = self.policy.address_of(&path.id) else {
            return false;
        };
        let is_heard = self.gateway_of(path).is_some_and(|gateway| self.hears_for(gateway.node, at_least_ms));
        let lacks_it = match self.shared(path) {
            Some(shared) => shared.spares(path, at_least_ms),
            None => at_least_ms == 0 && self.shown(address).is_some_and(|seen| *seen != path.target),
        };
        is_heard && lacks_it && !self.path_is_dead(path) && !self.path_is_up(path, 0)
    }

    /// EC2 has neither acknowledged the move nor shown it since.
    pub fn is_on_its_way(&self, address: &Route, assigned: &Assignment) -> bool {
        let is_open = |own: &OwnIntent| own.after == assigned.target && own.outcome != Some(Outcome::Done);
        let since_ms = self.state.log_now().since_ms(assigned.since);
        let is_shown =
            self.evidence.routes.get(&address.id).is_some_and(|read| {
                read.target.as_ref() == Some(&assigned.target) && read.age_ms <= since_ms
            });
        assigned.own.back().is_some_and(is_open) && !is_shown
    }

    fn shown(&self, route: &Route) -> Option<&'a Target> {
        self.evidence.routes.get(&route.id)?.target.as_ref()
    }
}

impl<'a> Shared<'a> {
    fn since_move_ms(&self) -> u64 {
        self.observed.state.log_now().since_ms(self.assigned.since)
    }

    fn since_call_ms(&self) -> u64 {
        self.observed.state.log_now().since_ms(self.assigned.called())
    }

    fn is_on_its_way(&self) -> bool {
        self.observed.is_on_its_way(self.route, self.assigned)
    }

    /// Whether it has been on its way to this path for at least this long.
    pub fn has_been_on_its_way(&self, to: &Path, at_least_ms: u64) -> bool {
        to.id == self.holder.id && self.is_on_its_way() && self.since_move_ms() >= at_least_ms
    }

    /// Whether its tunnel has had the time to open.
    pub fn has_had_its_time(&self) -> bool {
        !self.is_on_its_way() && self.since_call_ms() >= self.address.opens_within_ms
    }

    /// Somebody has taken it from its path: a new read says so, and the probes there don't contradict it.
    fn is_misplaced(&self) -> bool {
        let is_tried = self.assigned.tries.unproved_since.is_some();
        let lag_ms = if is_tried { self.address.opens_within_ms } else { READ_STALENESS_MS };
        let read = self
            .observed
            .read(self.route)
            .filter(|it| self.since_call_ms() > it.age_ms.saturating_add(lag_ms));
        read.and_then(|read| read.target.as_ref()).is_some_and(|seen| *seen != self.assigned.target)
            && !self.is_on_its_way()
            && !self.observed.path_is_up(self.holder, 0)
    }

    /// The wait after a move that has not helped is not over.
    fn rests(&self) -> bool {
        self.since_call_ms() < self.assigned.rests_for_ms(self.address)
            && !self.is_on_its_way()
            && !self.observed.path_is_dead(self.holder)
    }

    /// Whether the address has been elsewhere for at least this long, and may come to this path.
    fn spares(&self, path: &Path, at_least_ms: u64) -> bool {
        if self.is_misplaced() {
            let is_elsewhere = self.observed.shown(self.route) != Some(&path.target);
            return is_elsewhere && at_least_ms == 0 && !self.observed.path_is_up(self.other, 0);
        }
        let has_answered =
            [self.holder, self.other].iter().flat_map(|it| self.facts(it)).any(|(_, it)| !it.unproven);
        let is_free =
            self.observed.path_is_dead(self.holder) || !self.is_on_its_way() && !self.rests() && has_answered;
        path.id == self.other.id && is_free && self.since_move_ms() >= at_least_ms
    }

    /// Whether a path is `Down` that is not dead and does not stand by. `lost` says that its probes report it.
    pub fn fails(&self, path: &Path, lost: bool) -> bool {
        let observed = self.observed;
        if observed.path_is_up(path, 0) {
            return false;
        }
        if path.id == self.other.id {
            return lost || self.rests() && !self.is_misplaced();
        }
        if self.is_misplaced() {
            return lost || observed.path_is_up(self.other, 0);
        }
        let may_open =
            !self.has_had_its_time() && !observed.path_is_down(self.other) && !planted(Bug::NoTimeToOpen);
        (lost || self.holder_alone_is_unanswered()) && !self.is_on_its_way() && !may_open
    }

    /// A probe of the holder has waited in vain for its first answer, from a target that has answered the other gateway.
    fn holder_alone_is_unanswered(&self) -> bool {
        let is_heard = self.observed.gateway_of(self.holder).is_some_and(|it| self.observed.hears(it.node));
        let mut waiting = self
            .facts(self.holder)
            .filter(|(_, it)| it.unproven && it.for_ms >= self.address.opens_within_ms);
        is_heard
            && waiting.any(|(probe, _)| {
                let mut answered = self.facts(self.other).filter(|(_, fact)| !fact.unproven);
                answered.any(|(same, _)| same.target == probe.target && same.kind == probe.kind)
            })
    }

    /// What the gateway of a path has reported of its required probes that need the address.
    fn facts(&self, path: &Path) -> impl Iterator<Item = (&'a Probe, &'a ProbeFact)> + use<'a> {
        let Observed { policy, evidence, .. } = *self.observed;
        let reported = self.observed.gateway_of(path).and_then(|gateway| evidence.nodes.get(&gateway.node));
        let subject = Subject::Path(path.id.clone());
        let decides = move |probe: &&Probe| {
            probe.subject == subject
                && probe.role == ProbeRole::Required
                && probe.kind != ProbeKind::Forwarding
        };
        policy.probes.iter().filter(decides).filter_map(move |it| Some((it, reported?.probes.get(&it.id)?)))
    }
}
