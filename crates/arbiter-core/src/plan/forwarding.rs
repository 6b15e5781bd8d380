//! Finds the gateways that forward nothing before any route goes there. Each gateway pings the routers of the next one through that one.

use super::{Plan, Situation, Trials};
use crate::command::Record;
use crate::evidence::{ProbeFact, Verdict};
use crate::ids::{PathId, RouteId};
use crate::planted::{Bug, planted};
use crate::policy::Subject;
use crate::verdict::route::{Said, is_forwarded, passage};
use std::collections::BTreeMap;

/// The loss that a line shows after one gap between its answers: at most four lost probes count, of 256.
const ONE_GAP_PERMILLE: u32 = 15;

pub(super) fn plan(
    situation: &Situation<'_>,
    plan: &Plan,
    probes: &BTreeMap<&RouteId, Said<'_>>,
    trials: &mut Trials,
) {
    let Situation { state, evidence, .. } = *situation;
    for path in state.policy.paths.iter().map(|path| &path.id) {
        let is_recorded = state.not_forwarded.contains(path);
        let by_traffic = carries_traffic(situation, probes, path).then_some(true);
        let by_pings = is_forwarded(&state.policy, evidence, path);
        let forwards = by_traffic.or(by_pings.filter(|pass| *pass || !limits_pings(situation, path)));
        let is_lost = forwards == Some(false) && !planted(Bug::LinkIgnored);
        trials.are_waiting |= is_lost;

        // A fault of the tunnel explains the loss, and mends nothing.
        let drops = is_lost && (is_recorded || plan.is_sound(path) && !loses_own_pings(situation, path));
        if drops {
            trials.not_forwarded.insert(path.clone());
        }
        if drops != is_recorded {
            trials.results.push(Record::Forwarding { path: path.clone(), forwards });
        }
    }
}

/// Whether the counters of a path, or the probe of one of its routes, show that its gateway forwards packets.
pub(super) fn carries_traffic(
    situation: &Situation<'_>,
    probes: &BTreeMap<&RouteId, Said<'_>>,
    path: &PathId,
) -> bool {
    let Situation { state, evidence, .. } = *situation;
    passage(&state.policy, evidence, path).is_some_and(|it| it.sent > 0)
        || is_answered_on(situation, probes, path)
}

/// Whether the probe of any route on this path has answers. Its few packets may not show in the counters.
pub(super) fn is_answered_on(
    situation: &Situation<'_>,
    probes: &BTreeMap<&RouteId, Said<'_>>,
    path: &PathId,
) -> bool {
    let is_there =
        |route: &RouteId| situation.state.assignments.get(route).is_some_and(|it| it.path == *path);
    probes.iter().any(|(route, (_, fact))| fact.state == Verdict::Up && is_there(route))
}

fn limits_pings(situation: &Situation<'_>, path: &PathId) -> bool {
    any_probe(situation, path, |fact| fact.line.as_ref().is_some_and(|line| line.few_answers))
}

/// The gateway needs some seconds to recognise a new limit of its router. Until then, only its losses show it.
fn loses_own_pings(situation: &Situation<'_>, path: &PathId) -> bool {
    any_probe(situation, path, |fact| {
        let loses = fact.line.as_ref().is_some_and(|line| line.loss_permille >= ONE_GAP_PERMILLE);
        loses || fact.trouble_ms.is_some()
    })
}

fn any_probe(situation: &Situation<'_>, path: &PathId, says: impl Fn(&ProbeFact) -> bool) -> bool {
    let subject = Subject::Path(path.clone());
    situation.state.policy.probes_of(&subject).any(|probe| {
        situation.evidence.nodes.values().filter_map(|facts| facts.probes.get(&probe.id)).any(&says)
    })
}
