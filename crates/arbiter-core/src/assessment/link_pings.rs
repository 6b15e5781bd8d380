//! Each gateway pings the routers of the next one through that one. Without forwarded probes, this finds a gateway that forwards nothing.

use super::result::{Assessment, Assessments, ByPath, Fault, Gap, Place, Source};
use crate::evidence::{Evidence, ProbeFact, Verdict};
use crate::forwarded::Loss;
use crate::ids::{PathId, RouteId};
use crate::planted::{Bug, planted};
use crate::policy::{Policy, Subject};
use crate::state::ClusterState;
use crate::verdict::Judgement;
use crate::verdict::route::{is_forwarded, is_used, probed};
use std::collections::BTreeMap;

/// The loss that a line shows after one gap between its answers: at most four lost probes count, of 256.
const ONE_GAP_PERMILLE: u32 = 15;

pub(super) fn add(
    all: &mut ByPath,
    state: &ClusterState,
    evidence: &Evidence,
    paths: &BTreeMap<PathId, Judgement>,
) {
    let policy = &*state.policy;
    for (path, judged) in paths.iter().filter(|(_, judged)| judged.verdict == Verdict::Up) {
        let is_lost = is_forwarded(policy, evidence, path) == Some(false) && !planted(Bug::LinkIgnored);
        if !is_lost || any_probe(policy, evidence, path, is_limited) {
            continue;
        }
        let assessed = all.entry(path.clone()).or_default();
        if forwards_other_packets(state, evidence, path, assessed) {
            continue;
        }

        let assessment = if judged.is_sound() && !any_probe(policy, evidence, path, loses_packets) {
            Assessment::Fails(Fault {
                loss: Loss::Everything,
                place: Place::Outbound,
                source: Source::LinkPings,
                path: path.clone(),
                for_ms: 0,
                age_ms: 0,
            })
        } else {
            Assessment::Unmeasured(Gap::Pending)
        };
        for route in policy.routes.iter().filter(|route| route.paths.contains(path)) {
            if assessed.routes.get(&route.id).and_then(Assessment::fault).is_none() {
                assessed.routes.insert(route.id.clone(), assessment.clone());
            }
        }
    }
}

fn forwards_other_packets(
    state: &ClusterState,
    evidence: &Evidence,
    path: &PathId,
    assessed: &Assessments,
) -> bool {
    let is_here =
        |route: &RouteId| state.assignments.get(route).is_some_and(|assignment| assignment.path == *path);
    is_used(&state.policy, evidence, path)
        || assessed.routes.values().any(|assessment| matches!(assessment, Assessment::Passes(_)))
        || probed(&state.policy, evidence)
            .iter()
            .any(|(route, (_, fact))| fact.state == Verdict::Up && is_here(route))
}

fn is_limited(own: &ProbeFact) -> bool {
    own.line.as_ref().is_some_and(|line| line.few_answers)
}

/// The gateway needs some seconds to recognise a new limit of its router. Until then, only its losses show it.
fn loses_packets(own: &ProbeFact) -> bool {
    own.trouble_ms.is_some() || own.line.as_ref().is_some_and(|line| line.loss_permille >= ONE_GAP_PERMILLE)
}

fn any_probe(policy: &Policy, evidence: &Evidence, path: &PathId, says: fn(&ProbeFact) -> bool) -> bool {
    let subject = Subject::Path(path.clone());
    policy
        .probes_of(&subject)
        .any(|probe| evidence.nodes.values().filter_map(|facts| facts.probes.get(&probe.id)).any(says))
}
