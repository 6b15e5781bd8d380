//! A route whose own probe is lost on a path that is `Up` suspects that path. So does an address, if all probes of its routes are lost.

use super::forwarded_probes;
use super::result::{Assessment, ByPath, Fault, Gap, Source, Suspicion};
use super::silent_site::uses_other_path;
use crate::connections::RECENT_MS;
use crate::evidence::{Evidence, ProbeFact, Verdict};
use crate::forwarded::Measurement;
use crate::ids::{PathId, RouteId};
use crate::planted::{Bug, planted};
use crate::policy::{Policy, Probe, Route, Subject};
use crate::return_path;
use crate::state::{Assignment, ClusterState, Trial};
use crate::time::LogMs;
use crate::verdict::Judgement;
use crate::verdict::route::{SITE_FOLLOWS_MS, Said, better, probed};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

pub(super) fn add(
    all: &mut ByPath,
    state: &ClusterState,
    evidence: &Evidence,
    paths: &BTreeMap<PathId, Judgement>,
    forwarded: Option<&forwarded_probes::Assessor<'_>>,
    now: LogMs,
) {
    if planted(Bug::NeverRescued) {
        return;
    }
    let routes =
        by_mover(&state.policy, evidence).into_iter().filter_map(|(id, said)| Probed::of(state, id, said));
    let assessor = Assessor { state, evidence, paths, forwarded, now, routes: routes.collect() };

    for probed in &assessor.routes {
        let is_host_silent = assessor.is_host_silent(all, probed);
        let assessed = all.entry(probed.assignment.path.clone()).or_default();
        if is_host_silent || assessor.awaits_second_opinion(probed) {
            assessed.host_may_be_dead.insert(probed.taken.id.clone());
        }
        if is_host_silent {
            continue;
        }

        *assessed.carries.get_or_insert(true) &=
            probed.fact.state == Verdict::Up || !assessor.has_lasted(probed.assignment, probed.fact);
        if assessor.was_lost_elsewhere(probed) {
            assessed.lost_anyway.extend(state.policy.probed_with(&probed.route.id).cloned());
        }
    }
    assessor.add_own_suspicions(all);
    assessor.add_neighbours(all);
}

/// Whether the forwarded probes lack their replies, too. They compare the paths without a move, so they decide. They have
/// no result for an address, whose standby only a move can test.
fn is_explained(all: &ByPath, probed: &Probed<'_>) -> bool {
    let forwarded =
        all.get(&probed.assignment.path).and_then(|assessed| assessed.routes.get(&probed.route.id));
    matches!(forwarded, Some(Assessment::Fails(Fault { source: Source::ForwardedProbe { .. }, .. })))
}

/// An address has the best result of the probes of its routes.
fn by_mover<'a>(policy: &'a Policy, evidence: &'a Evidence) -> BTreeMap<&'a RouteId, Said<'a>> {
    let mut best = BTreeMap::new();
    for (id, said) in probed(policy, evidence) {
        let Some(route) = policy.route(id) else { continue };
        let known = best.entry(&policy.moves_with(route).unwrap_or(route).id).or_insert(said);
        *known = better(*known, said);
    }
    best
}

/// A route or an address with a probe.
#[derive(Clone, Copy)]
struct Probed<'a> {
    route: &'a Route,
    /// The route that the probe takes.
    taken: &'a Route,
    assignment: &'a Assignment,
    probe: &'a Probe,
    fact: &'a ProbeFact,
}

impl<'a> Probed<'a> {
    fn of(state: &'a ClusterState, id: &RouteId, (probe, fact): Said<'a>) -> Option<Self> {
        let Subject::Route(taken) = &probe.subject else { return None };
        Some(Self {
            route: state.policy.route(id)?,
            taken: state.policy.route(taken)?,
            assignment: state.assignments.get(id)?,
            probe,
            fact,
        })
    }
}

struct Assessor<'a> {
    state: &'a ClusterState,
    evidence: &'a Evidence,
    paths: &'a BTreeMap<PathId, Judgement>,
    forwarded: Option<&'a forwarded_probes::Assessor<'a>>,
    now: LogMs,
    routes: Vec<Probed<'a>>,
}

impl Assessor<'_> {
    /// Of the paths of one route, only one is suspected at a time. Otherwise two routes would change places, and no answer would move.
    fn add_own_suspicions(&self, all: &mut ByPath) {
        let open = self.routes.iter().filter_map(|probed| probed.assignment.open_trial());
        let mut suspected: BTreeSet<&PathId> =
            open.filter(|trial| trial.is_rescue()).map(|trial| &trial.from).collect();

        for probed in self.routes.iter().filter(|probed| self.is_stopped(probed) && self.may_try(probed)) {
            let here = &probed.assignment.path;
            let is_other_suspected =
                probed.route.paths.iter().any(|path| path != here && suspected.contains(path));
            if is_other_suspected || self.is_host_silent(all, probed) || is_explained(all, probed) {
                continue;
            }

            suspected.insert(here);
            let suspicion = Suspicion::OwnProbe {
                probe: probed.probe.id.clone(),
                for_ms: probed.fact.for_ms,
                is_repeated: self.was_lost_elsewhere(probed),
            };
            all.entry(here.clone()).or_default().suspicions.insert(probed.route.id.clone(), suspicion);
        }
    }

    /// Whether the forwarded probes have lost the host too, and no move would help: it is lost on another path, or users get their replies.
    fn is_host_silent(&self, all: &ByPath, probed: &Probed<'_>) -> bool {
        let Probed { taken, assignment, probe, .. } = *probed;
        let forwarded = all.get(&assignment.path).and_then(|assessed| assessed.routes.get(&taken.id));

        matches!(forwarded, Some(Assessment::Unmeasured(Gap::HostSilent { host, for_ms: Some(_) })) if probe.target == *host)
            && (uses_other_path(all, self.state, taken, &assignment.path) || self.is_refuted_by_users(probed))
    }

    fn is_refuted_by_users(&self, probed: &Probed<'_>) -> bool {
        let Probed { taken, assignment, fact, .. } = *probed;
        let subnets = self.state.policy.subnets_of(taken).iter();
        let mut handshakes_ms =
            subnets.filter_map(|subnet| self.forwarded?.last_handshake_ms(taken, subnet, &assignment.path));
        handshakes_ms.any(|age_ms| age_ms < fact.for_ms.min(RECENT_MS))
    }

    /// Whether a route's probe has just lost a host that the forwarded probes ask, too. They show within seconds whether it lives.
    fn awaits_second_opinion(&self, probed: &Probed<'_>) -> bool {
        let Probed { probe, fact, .. } = *probed;
        let (Some(forwarded), IpAddr::V4(host)) = (self.forwarded, probe.target) else { return false };
        let is_reply_since_loss =
            |result: &Measurement| result.age_ms < fact.for_ms && !result.outcome.reach.delivered.is_empty();

        fact.state == Verdict::Down
            && fact.for_ms < SITE_FOLLOWS_MS
            && probe.other_targets.is_empty()
            && forwarded.probes_to(host).next().is_some()
            && !forwarded.probes_to(host).any(is_reply_since_loss)
    }

    /// Whether nothing but the path or the host explains a loss.
    fn is_stopped(&self, probed: &Probed<'_>) -> bool {
        let Probed { route, assignment, fact, .. } = *probed;
        let is_lost_there = |id: &RouteId| {
            let read = self.evidence.routes.get(id).and_then(|read| read.target.as_ref());
            read == Some(&assignment.target)
                && self.state.assignments.get(id).is_some_and(|own| self.has_lasted(own, fact))
        };

        fact.state == Verdict::Down
            && assignment.open_trial().is_none()
            && !assignment.tries.on_trial
            && self.paths.get(&assignment.path).is_some_and(Judgement::is_sound)
            && is_lost_there(&route.id)
            && self.state.policy.probed_with(&route.id).all(is_lost_there)
    }

    /// Whether the probe has been lost on the route's present path for longer than a site needs to follow.
    fn has_lasted(&self, assignment: &Assignment, fact: &ProbeFact) -> bool {
        fact.for_ms.min(self.now.since_ms(assignment.called())) >= SITE_FOLLOWS_MS
    }

    /// Whether the loss has outlasted a move between two paths that were `Up`. Then the host is probably dead.
    fn was_lost_elsewhere(&self, probed: &Probed<'_>) -> bool {
        let Some(trial) = probed.assignment.trial.as_ref().filter(|trial| !trial.is_open()) else {
            return false;
        };
        let before_ms = if trial.is_rescue() { 0 } else { SITE_FOLLOWS_MS };
        probed.fact.state == Verdict::Down
            && probed.fact.for_ms >= self.now.since_ms(trial.began_at) + before_ms
    }

    fn may_try(&self, probed: &Probed<'_>) -> bool {
        let here_ms = self.now.since_ms(probed.assignment.since);
        let wait_ms = self.state.policy.timing.dead_host_wait_ms(probed.fact.for_ms.saturating_sub(here_ms));
        self.state.may_repeat_rescue(probed.assignment, self.now)
            && (!self.was_lost_elsewhere(probed) || here_ms >= wait_ms)
    }

    /// The other routes of a suspected path go along, unless a probe shows that it carries some traffic.
    fn add_neighbours(&self, all: &mut ByPath) {
        let carries = |path: &PathId| {
            self.routes
                .iter()
                .any(|probed| probed.assignment.path == *path && probed.fact.state == Verdict::Up)
        };

        for first in &self.routes {
            let trial = self.rescue_of(first.assignment);
            let Some(trial) =
                trial.filter(|trial| !carries(&trial.from) && !self.has_joined_its_answers(first, trial))
            else {
                continue;
            };

            let suspicions = &mut all.entry(trial.from.clone()).or_default().suspicions;
            let behind = self
                .state
                .assignments
                .iter()
                .filter(|(_, other)| other.path == trial.from && other.since <= first.assignment.since);
            for (id, _) in behind {
                let suspicion = Suspicion::Neighbour { route: first.route.id.clone(), to: trial.to.clone() };
                suspicions.entry(id.clone()).or_insert(suspicion);
            }
        }
    }

    /// The move that the route's own probe has caused, while it is on trial or its old path is held down.
    fn rescue_of<'t>(&self, assignment: &'t Assignment) -> Option<&'t Trial> {
        let trial = assignment
            .trial
            .as_ref()
            .filter(|trial| trial.is_rescue() && trial.is_watched() && trial.to == assignment.path);
        trial.filter(|trial| trial.is_open() || self.state.held_down_until(&trial.from, self.now).is_some())
    }

    /// Whether the site has answered through the new path all along. A stateful firewall then explains the loss, and the other routes of
    /// the old path may well work.
    fn has_joined_its_answers(&self, probed: &Probed<'_>, trial: &Trial) -> bool {
        let policy = &self.state.policy;
        let was_in_use = || {
            self.state
                .assignments
                .values()
                .any(|other| other.path == trial.to && other.since < probed.assignment.since)
        };
        policy.announced_subnets(probed.route).is_empty()
            && return_path::preferred_to(probed.route, &trial.from).contains(&trial.to)
            && (return_path::can_tell(policy, &trial.to).is_err() || was_in_use())
    }
}
