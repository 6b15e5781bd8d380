//! The conditions for changing a route, for each cause.

use super::observed::{Observed, require};
use crate::command::{Cause, Outcome};
use crate::evidence::{Evidence, READ_STALENESS_MS, RouteFacts};
use crate::follow::Preference;
use crate::ids::{PathId, RouteId};
use crate::planted::{Bug, planted};
use crate::policy::{DriftAction, Path, Route, Target};
use crate::return_path;
use crate::state::{Assignment, ClusterState, OWN_INTENTS_REMEMBERED_MS, OwnIntent};
use crate::time::LogMs;
use std::collections::VecDeque;

/// For how long a path must have been `Up` before a route returns to it, if the site's answers take it anyway.
const RETURNS_TO_ANSWERS_MS: u64 = 1_500;

pub(super) struct Change<'a> {
    pub route: &'a RouteId,
    pub before: Option<&'a Target>,
    pub path: &'a PathId,
    pub after: &'a Target,
    pub cause: Cause,
}

struct Case<'a> {
    state: &'a ClusterState,
    observed: Observed<'a>,
    route: &'a Route,
    to: &'a Path,
    assigned: Option<&'a Assignment>,
    now: LogMs,
}

pub(super) fn check(
    state: &ClusterState,
    evidence: &Evidence,
    change: &Change<'_>,
    now: LogMs,
) -> Result<(), String> {
    let policy = &*state.policy;
    let route =
        policy.route(change.route).ok_or_else(|| format!("route {} is not of the policy", change.route))?;
    let to = policy
        .path(change.path)
        .filter(|path| route.paths.contains(&path.id))
        .ok_or_else(|| format!("{} is not a path of route {}", change.path, route.id))?;
    require(to.target == *change.after, || {
        format!("path {} points at {}, not at {}", to.id, to.target, change.after)
    })?;
    let observed = Observed::new(state, evidence);
    let case = Case { state, observed, route, to, assigned: state.assignments.get(&route.id), now };
    if let Some(seen) = evidence.routes.get(&route.id) {
        require(seen.target.as_ref() == change.before, || {
            "what was seen is not what it says to replace".to_owned()
        })?;
    }
    case.spares_blocked_gateway(change.cause)?;
    case.avoids_down_paths()?;
    case.fits_address(change.cause)?;
    case.by_cause(change.cause)
}

impl<'a> Case<'a> {
    fn current(&self) -> Option<&'a Path> {
        let path = &self.assigned?.path;
        self.observed.policy.path(path).filter(|path| self.route.paths.contains(&path.id))
    }

    /// The paths that may be chosen, without those of a gateway that is being stopped.
    fn open(&self) -> impl Iterator<Item = &'a Path> + '_ {
        let policy = self.observed.policy;
        let open = |path: &&Path| path.gateway.as_ref().is_none_or(|gateway| !self.state.is_blocked(gateway));
        self.route.paths.iter().filter_map(move |id| policy.path(id)).filter(open)
    }

    /// A gateway that is being stopped and started gets a route only if it is up, and nothing else can take the route.
    fn spares_blocked_gateway(&self, cause: Cause) -> Result<(), String> {
        let Some(gateway) = self.observed.gateway_of(self.to).filter(|it| self.state.is_blocked(&it.id))
        else {
            return Ok(());
        };
        let is_free = cause.is_tried() || cause == Cause::Follow;
        let is_last =
            self.is_led() || !is_free && !self.open().any(|path| self.observed.path_can_take(path, 0));
        let is_up = self.observed.gateway_is_up(gateway) && !self.state.is_about_to_stop(&gateway.id);
        require(is_last && is_up, || format!("gateway {} is being stopped and started", gateway.id))
    }

    /// Whether the route moves with an address.
    fn is_led(&self) -> bool {
        self.observed.policy.moves_with(self.route).is_some() && !planted(Bug::RoutesIgnoreAddress)
    }

    /// The path at which the provider last showed the route, if that is another than the one it is to get.
    fn found_on(&self) -> Option<&'a Path> {
        let seen = self.observed.evidence.routes.get(&self.route.id)?.target.as_ref()?;
        self.observed.policy.path_by_target(self.route, seen).filter(|path| path.id != self.to.id)
    }

    /// The route may leave its assigned path, or the one to which somebody else has moved it.
    fn leaves(&self, may_leave: impl Fn(&Path) -> Result<(), String>) -> Result<(), String> {
        self.moves().and_then(&may_leave).or_else(|why| self.found_on().map_or(Err(why), &may_leave))
    }

    /// A path whose probes are lost is better than a dead one.
    fn is_better_than_dead(&self, from: &Path) -> bool {
        self.observed.path_is_dead(from) && !self.observed.path_is_dead(self.to)
    }

    fn can_take(&self) -> Result<(), String> {
        require(self.observed.path_can_take(self.to, 0), || format!("path {} is not Up", self.to.id))
    }

    fn failover(&self, from: &Path) -> Result<(), String> {
        let has_fault = self.observed.loses_forwarded_probes(self.route, &from.id)
            || self.observed.loses_probes_of_several_subnets(self.route, &from.id);
        if has_fault && self.observed.path_is_up(from, 0) {
            let is_last_resort = self.observed.lacks_all_replies(self.route, &from.id)
                && self.observed.path_stays_unknown(self.to);
            return if is_last_resort { Ok(()) } else { self.can_take() };
        }
        require(self.observed.path_is_down(from), || format!("path {} is not Down", from.id))?;
        if self.observed.path_is_down(self.to) {
            return require(self.is_better_than_dead(from), || {
                format!("path {} is Down as well", self.to.id)
            });
        }
        let better = self.observed.path_can_take(self.to, 0) || self.observed.path_stays_unknown(self.to);
        require(better, || format!("path {} is Unknown, and not for long enough", self.to.id))?;
        self.up_if_possible()
    }

    /// Its trial has failed. For an address, its path may also not have come up in time, or a route can't follow.
    fn taken_back(&self) -> Result<(), String> {
        let from = self.moves()?;
        let has_failed = |assigned: &Assignment| {
            self.observed.trial_fails(self.route, assigned, self.to)
                || self.observed.unknown_grace_fails(self.route, assigned, self.to)
        };
        if self.assigned.is_some_and(has_failed) {
            // The path has carried traffic a moment ago, so the silence of its node is no reason to stay away.
            let may_carry = self.route.address().is_none() && !self.observed.path_is_down(self.to);
            return if may_carry { Ok(()) } else { self.can_take() };
        }
        let tried = self.assigned.filter(|it| it.tries.on_trial).zip(self.route.address());
        let (assigned, address) = tried.ok_or("it is not on trial")?;
        let stays_closed = assigned.cause.is_some_and(Cause::is_asked_for)
            && self.observed.shared(from).is_some_and(|shared| shared.has_had_its_time())
            && !self.observed.path_is_up(from, 0);
        let led = self.observed.policy.moved_with(self.route);
        let on_their_way =
            led.filter_map(|it| self.state.assignments.get(&it.id)).filter(|it| it.target == assigned.target);
        let mut failures = on_their_way.flat_map(Assignment::failed_calls);
        let is_stuck = failures.any(|own| self.now.since_ms(own.at) >= address.opens_within_ms);
        require(stays_closed || is_stuck, || "its try has not failed".to_owned())?;
        self.can_take()
    }

    fn rescue(&self) -> Result<(), String> {
        self.moves()?;
        let assigned = self.assigned.ok_or("the route has no assignment")?;
        self.observed.may_rescue(&self.route.id, assigned, self.to, self.now)?;
        self.can_take()
    }

    /// A planned move that had to be rolled back is repeated on request, or after a wait. That of an address needs both.
    fn may_try_again(&self) -> Result<(), String> {
        require(!self.state.is_held_down(&self.to.id, self.now), || {
            format!("traffic has lately stopped on {}", self.to.id)
        })?;
        let failed = self.state.failed_try_of_address(&self.to.id).zip(self.route.address());
        require(
            failed.is_none_or(|(failed, address)| {
                failed.asked_again && failed.until_for(&self.state.policy.timing, address) <= self.now
            }),
            || format!("its last move to {} had to be rolled back", self.to.id),
        )
    }

    /// A call that only brings the route to its assigned path needs no more than that this path is no worse than where the route is.
    fn is_worth_a_call(&self) -> Result<(), String> {
        let has_address = self.observed.policy.address_of(&self.to.id).is_some();
        let is_better = has_address && !self.observed.path_is_dead(self.to)
            || self.found_on().is_some_and(|from| self.is_better_than_dead(from));
        require(is_better || !self.observed.path_is_down(self.to), || format!("path {} is Down", self.to.id))
    }

    /// The newest call took the route from one of its paths, and all but the assigned one are dead.
    fn is_last_alive(&self, assigned: &Assignment) -> bool {
        let paths = || self.route.paths.iter().filter_map(|id| self.observed.policy.path(id));
        let before = assigned.own.back().and_then(|own| own.before.as_ref());
        paths().any(|path| Some(&path.target) == before)
            && paths().all(|path| self.observed.path_is_dead(path) != (path.id == self.to.id))
    }

    /// No route moves to a `Down` path while another path is not `Down`.
    fn avoids_down_paths(&self) -> Result<(), String> {
        let down = self.observed.path_is_down(self.to);
        let better = || self.open().any(|path| !self.observed.path_is_down(path));
        require(!down || !better(), || format!("path {} is Down and another is not", self.to.id))
    }

    fn up_if_possible(&self) -> Result<(), String> {
        let up = self.observed.path_is_up(self.to, 0);
        let another_up = self.open().any(|path| path.id != self.to.id && self.observed.path_is_up(path, 0));
        require(up || !another_up, || format!("path {} is not Up and another is", self.to.id))
    }

    fn moves(&self) -> Result<&'a Path, String> {
        let from = self.current().ok_or("the route has no path to leave")?;
        require(from.id != self.to.id, || format!("the route is on {} already", from.id))?;
        Ok(from)
    }

    fn by_cause(&self, cause: Cause) -> Result<(), String> {
        match cause {
            Cause::Initial => {
                require(self.assigned.is_none(), || "the route has an assignment already".to_owned())?;
                let seen = self.seen()?.target.as_ref().ok_or("the route does not exist")?;
                // A kernel route that does not exist yet belongs to nobody else.
                let free = self.route.drift == DriftAction::Repair || *seen == Target::nowhere();
                require(free, || "drift of this route is only reported".to_owned())?;
                let policy = self.observed.policy;
                let ours =
                    self.route.paths.iter().filter_map(|id| policy.path(id)).any(|p| p.target == *seen);
                require(!ours, || format!("it points at {seen}, which is to be adopted"))?;
                self.up_if_possible()
            }
            Cause::Failover => self.leaves(|from| self.failover(from)),
            Cause::UnknownGrace => self.leaves(|from| {
                let is_refuted = self.observed.drops_requests(self.route, &from.id)
                    || self.observed.delivers_replies(&self.to.id);
                let grace_ms = if is_refuted { 0 } else { self.observed.policy.timing.unknown_grace_ms };
                let unknown = self.observed.path_is_unknown(from, grace_ms);
                require(unknown, || format!("path {} has not been Unknown for {grace_ms} ms", from.id))?;
                self.can_take()
            }),
            Cause::TakenBack => self.taken_back(),
            Cause::Rescue => self.rescue(),
            Cause::BadLine => self.bad_line().and_then(|()| self.may_try_again()),
            Cause::Failback if self.rejoins_replies() => self.failback(0),
            Cause::Failback => {
                let longest_ms = if self.has_answers_there() { RETURNS_TO_ANSWERS_MS } else { u64::MAX };
                self.failback(longest_ms).and_then(|()| self.may_try_again())
            }
            Cause::Follow => self.follow(),
            Cause::Switchover => self.asked(self.state.switched(&self.route.id), "switched"),
            Cause::Pin => {
                self.asked(self.state.overrides.pins.get(&self.route.id), "pinned")?;
                let failed = [Some(Cause::Failover), Some(Cause::UnknownGrace)];
                let comes_back = self.assigned.is_some_and(|assigned| failed.contains(&assigned.cause));
                if comes_back { self.has_been_up_for(self.failback_wait_ms()) } else { Ok(()) }
            }
            Cause::Drain => self.drain(),
            Cause::WithAddress => self.with_address(),
            Cause::PolicyChange => {
                let stays = self.current().is_some_and(|path| {
                    self.assigned.is_some_and(|assigned| path.target == assigned.target)
                        || path.id != self.to.id
                });
                require(!stays, || "the assigned path is still one of the route's".to_owned())?;
                if self.current().is_some() { Ok(()) } else { self.up_if_possible() }
            }
            Cause::DriftRepair => {
                require(self.route.drift == DriftAction::Repair, || {
                    "drift of this route is only reported".to_owned()
                })?;
                let seen = self.seen().or_else(|unread| self.last_seen_on_failed_path().ok_or(unread))?;
                self.restores(seen)?;
                self.changed_by_others(seen)
            }
            Cause::Reissue if self.seen().is_err() => {
                let assigned = self.assigned.ok_or("the route has no assignment")?;
                require(assigned.path == self.to.id, || {
                    format!("the route is assigned to {}", assigned.path)
                })?;
                require(self.is_repeated(assigned), || {
                    "no call of ours on this route is in doubt".to_owned()
                })?;
                if self.is_last_alive(assigned) { Ok(()) } else { self.is_worth_a_call() }
            }
            Cause::Reissue => {
                self.ours()?;
                self.restores(self.seen()?)
            }
            Cause::TargetRefused => {
                let from = self.moves()?;
                let newest = self.own_calls()?.back();
                let refused = newest.is_some_and(|own| {
                    own.after == from.target && own.outcome.as_ref().is_some_and(Outcome::refuses_the_target)
                });
                require(refused, || format!("the provider did not refuse {}", from.target))?;
                let there = self.seen()?.target.as_ref() == Some(&from.target);
                require(!there, || format!("the route points at {} already", from.target))?;
                self.can_take()
            }
            Cause::Remediate | Cause::OperatorRestart | Cause::ForceStop | Cause::StartOwed => {
                Err(format!("{cause} is no cause to change a route"))
            }
        }
    }

    /// An address does not return home by itself, and what moves with it has no reasons of its own.
    fn fits_address(&self, cause: Cause) -> Result<(), String> {
        use Cause::{DriftRepair, Initial, PolicyChange, Reissue, WithAddress};
        let fits = match self.is_led() {
            true => matches!(cause, WithAddress | Initial | PolicyChange | DriftRepair | Reissue),
            false => self.route.address().is_none() || !matches!(cause, Cause::Failback | Cause::BadLine),
        };
        require(fits, || format!("{cause} is no cause to move an address, or what moves with one"))
    }

    /// The address is on the new path. Or its move is not confirmed, and the path that it is to leave decides.
    fn with_address(&self) -> Result<(), String> {
        let address = self.observed.policy.moves_with(self.route).ok_or("it moves with no address")?;
        let assigned = self.state.assignments.get(&address.id).ok_or("the address has no assignment")?;
        let on_its_way = self.observed.is_on_its_way(address, assigned);
        let mut others = address
            .paths
            .iter()
            .filter(|id| **id != assigned.path)
            .filter_map(|id| self.observed.policy.path(id));
        let stays = on_its_way && others.any(|path| self.observed.path_is_up(path, 0));
        require((self.to.id == assigned.path) != stays, || {
            format!("the address {} is not on {}", address.id, self.to.id)
        })
    }

    fn failback(&self, longest_ms: u64) -> Result<(), String> {
        let is_allowed = !self.observed.policy.manual_failback || self.is_stranded();
        require(is_allowed, || "the policy forbids failbacks".to_owned())?;
        let from = self.moves()?;
        let listed = |path: &Path| self.route.paths.iter().position(|id| *id == path.id);
        // The path of the followed cluster has priority over all others.
        let rank = |path: &Path| (!self.is_followed(path), listed(path));
        require(rank(self.to) < rank(from), || format!("{} is not preferred to {}", self.to.id, from.id))?;
        self.is_not_held(from)?;
        self.not_drained()?;
        self.has_been_up_for(self.failback_wait_ms().min(longest_ms))
    }

    /// Whether the route has had to leave, and its replies take the new path.
    fn rejoins_replies(&self) -> bool {
        self.assigned.is_some_and(|assigned| {
            matches!(assigned.cause, Some(Cause::Failover | Cause::UnknownGrace | Cause::Drain))
                && self.observed.replies_take(&self.to.id, assigned)
        })
    }

    /// Whether the route has had to leave, and gets no replies where it is.
    fn is_stranded(&self) -> bool {
        self.rejoins_replies()
            && self.assigned.is_some_and(|assigned| self.observed.is_without_replies(assigned))
    }

    /// Whether the site answers through the new path already.
    fn has_answers_there(&self) -> bool {
        let policy = self.observed.policy;
        return_path::can_tell(policy, &self.to.id).is_ok()
            && return_path::shares_way_back(policy, self.route)
            && self.state.assignments.values().any(|other| other.path == self.to.id)
    }

    fn failback_wait_ms(&self) -> u64 {
        self.state.failback_wait_ms(&self.to.id, self.now)
    }

    fn is_not_held(&self, from: &Path) -> Result<(), String> {
        let asked = [self.state.overrides.pins.get(&self.route.id), self.state.switched(&self.route.id)];
        require(!asked.contains(&Some(&from.id)), || format!("an operator put the route on {}", from.id))
    }

    fn bad_line(&self) -> Result<(), String> {
        let from = self.moves()?;
        self.is_not_held(from)?;
        require(!self.is_followed(from), || format!("the followed cluster uses {}", from.id))?;
        self.not_drained()?;
        self.can_take()?;
        require(self.observed.line_is_clearly_worse(from, self.to), || {
            format!("the link of {} is not clearly worse than that of {}", from.id, self.to.id)
        })
    }

    /// The recorded assignment of the route that this one follows under the current policy.
    fn preference(&self) -> Option<&'a Preference> {
        let preference = self.state.preferences.get(&self.route.id)?;
        let asked = self.route.follows.as_ref()?;
        (preference.route == *asked).then_some(preference)
    }

    /// Whether a path is the first one that matches the path of the followed cluster.
    fn is_followed(&self, path: &Path) -> bool {
        let theirs = self.preference().map(|preference| &preference.assigned.path);
        let stands = |id: &&PathId| {
            theirs.is_some()
                && self.observed.policy.path(id).is_some_and(|path| path.follows.as_ref() == theirs)
        };
        self.route.paths.iter().find(stands) == Some(&path.id)
    }

    fn follow(&self) -> Result<(), String> {
        let from = self.moves()?;
        let preference = self.preference().ok_or("nothing is known of a route that it follows")?;
        require(self.is_followed(self.to), || {
            format!("{} does not stand for {}, which it follows", self.to.id, preference.assigned.path)
        })?;
        let pinned = self.state.overrides.pins.get(&self.route.id);
        let asked = pinned.or_else(|| self.state.switched(&self.route.id));
        require(asked != Some(&from.id), || format!("an operator put the route on {}", from.id))?;
        self.not_drained()?;
        self.can_take()?;
        let failed_over = self
            .assigned
            .filter(|assigned| matches!(assigned.cause, Some(Cause::Failover | Cause::UnknownGrace)));
        require(failed_over.is_none_or(|assigned| preference.noted >= assigned.index), || {
            format!(
                "the route left {} by its own failure since: it comes home, it does not follow",
                self.to.id
            )
        })
    }

    /// The path has been `Up`, and no advisory probe has failed, for this long.
    fn has_been_up_for(&self, wait_ms: u64) -> Result<(), String> {
        let up = self.observed.path_can_take(self.to, wait_ms);
        require(up, || format!("path {} has not been Up for {wait_ms} ms", self.to.id))?;
        // The probes of a standby say nothing.
        if self.observed.stands_by(self.to, 0) {
            return Ok(());
        }
        require(self.observed.no_advisory_fails(self.to, wait_ms), || {
            format!("an advisory probe of {} is not up", self.to.id)
        })?;
        require(!self.observed.line_was_bad_lately(self.to), || {
            format!("the link of {} was degraded recently", self.to.id)
        })?;
        require(self.observed.all_have_had_answers(self.to), || {
            format!("a required probe of {} has never had an answer", self.to.id)
        })
    }

    fn asked(&self, asked: Option<&PathId>, how: &str) -> Result<(), String> {
        self.moves()?;
        require(asked == Some(&self.to.id), || format!("nobody {how} the route to {}", self.to.id))?;
        self.not_drained()?;
        self.may_try_again()?;
        self.can_take()
    }

    fn drain(&self) -> Result<(), String> {
        let from = self.moves()?;
        let drained = from.gateway.as_ref().is_some_and(|id| self.state.is_drained(id));
        require(drained, || format!("the gateway of {} is not drained", from.id))?;
        self.not_drained()?;
        self.may_try_again()?;
        self.can_take()
    }

    fn not_drained(&self) -> Result<(), String> {
        let drained = self.to.gateway.as_ref().filter(|id| self.state.is_drained(id));
        require(drained.is_none(), || format!("the gateway of {} is drained", self.to.id))
    }

    /// What the provider recently showed of the route.
    fn seen(&self) -> Result<&'a RouteFacts, String> {
        self.observed.read(self.route).ok_or_else(|| "nobody has read the route".to_owned())
    }

    /// What the provider last showed of the route, at any age, if that was a path that is not `Up` now.
    fn last_seen_on_failed_path(&self) -> Option<&'a RouteFacts> {
        let facts = self.observed.evidence.routes.get(&self.route.id)?;
        let mut paths = self.route.paths.iter().filter_map(|id| self.observed.policy.path(id));
        let is_there = |path: &Path| Some(&path.target) == facts.target.as_ref();
        paths.any(|path| is_there(path) && !self.observed.path_is_up(path, 0)).then_some(facts)
    }

    fn own_calls(&self) -> Result<&'a VecDeque<OwnIntent>, String> {
        self.assigned.map(|assigned| &assigned.own).ok_or_else(|| "the route has no assignment".to_owned())
    }

    fn is_recent(&self, own: &OwnIntent) -> bool {
        self.now.since_ms(own.at) < OWN_INTENTS_REMEMBERED_MS
    }

    /// The newest call on the route had the same target, and was not acknowledged.
    fn is_repeated(&self, assigned: &Assignment) -> bool {
        let newest = assigned.own.back();
        newest.is_some_and(|own| own.after == self.to.target && own.outcome != Some(Outcome::Done))
    }

    /// The change repeats or reverts a call of the cluster, and not a change by somebody else.
    fn ours(&self) -> Result<(), String> {
        let own = self.own_calls()?;
        let seen = self.seen()?.target.as_ref();
        let repeated = self.assigned.is_some_and(|assigned| self.is_repeated(assigned));
        // A late call takes effect once, so each successful reversal accounts for one of them.
        let strays = |from: usize| {
            own.iter()
                .skip(from)
                .filter(|own| self.is_recent(own) && Some(&own.after) == seen && own.may_stray())
        };
        let undone = |from: usize| {
            own.iter().skip(from).filter(|own| {
                self.is_recent(own) && own.before.as_ref() == seen && own.outcome == Some(Outcome::Done)
            })
        };
        let stray = (0..own.len()).any(|from| strays(from).count() > undone(from).count());
        require(repeated || stray, || "no call of ours on this route is in doubt".to_owned())
    }

    /// Somebody else changed the route after the cluster's newest call, and the change has been left alone for long
    /// enough.
    fn changed_by_others(&self, facts: &RouteFacts) -> Result<(), String> {
        let own = self.own_calls()?;
        let timing = &self.observed.policy.timing;
        if let Some(newest) = own.back() {
            let call_ms = timing.dispatch_window_ms.saturating_add(timing.call_timeout_ms);
            // While reads fail, no later one shows whether this one had old data.
            let may_lag = newest.before == facts.target && self.seen().is_ok();
            let lag_ms = if may_lag { call_ms.saturating_add(READ_STALENESS_MS) } else { 0 };
            let since_ms = self.now.since_ms(newest.at);
            require(since_ms > facts.age_ms.saturating_add(lag_ms), || {
                "what was read may be older than our own newest call".to_owned()
            })?;
        }
        let known = own.iter().any(|own| {
            self.is_recent(own) && (Some(&own.after) == facts.target.as_ref() || own.before == facts.target)
        });
        let policy = self.observed.policy;
        let working = self
            .route
            .paths
            .iter()
            .filter_map(|id| policy.path(id))
            .filter(|path| policy.address_of(&path.id).is_none())
            .any(|path| Some(&path.target) == facts.target.as_ref() && self.observed.path_is_up(path, 0));
        require(known || !working || facts.target_for_ms >= timing.drift_grace_ms, || {
            format!("it was moved by hand onto a path that is Up, {} ms ago", facts.target_for_ms)
        })
    }

    /// The route returns to its assigned path.
    fn restores(&self, seen: &RouteFacts) -> Result<(), String> {
        let assigned = self.assigned.ok_or("the route has no assignment")?;
        require(assigned.path == self.to.id, || format!("the route is assigned to {}", assigned.path))?;
        require(seen.target.as_ref() != Some(&self.to.target), || {
            "the route points there already".to_owned()
        })?;
        self.is_worth_a_call()
    }
}
