//! The alarms of the assessments.

use super::{Plan, Situation};
use crate::assessment::{Assessment, Assessments, Fault, Gap, Place, Source};
use crate::forwarded::Loss;
use crate::health::{Alarm, Code};
use crate::ids::{PathId, RouteId};
use crate::policy::Policy;
use crate::verdict::{Freshness, freshness};
use std::collections::BTreeSet;

pub(super) fn alarms(situation: &Situation<'_>, plan: &mut Plan) {
    let faults = plan.paths.values().filter_map(|path| {
        let faults =
            path.assessed.routes.iter().filter_map(|(route, assessment)| Some((route, assessment.fault()?)));
        faults
            .filter(|(route, fault)| !may_reply_at_home(situation, plan, route, fault))
            .map(|(_, fault)| fault)
            .max()
    });
    let avoided: Vec<Alarm> = faults.map(of_fault).collect();
    plan.alarms.extend(avoided);

    // A path that a route has just left keeps its last result while the site converges.
    let in_use = situation
        .state
        .assignments
        .iter()
        .filter_map(|(route, assignment)| plan.assessment(route, &assignment.path));
    let silent_hosts: BTreeSet<Alarm> =
        in_use.filter_map(|assessment| of_silent_host(&situation.state.policy, assessment)).collect();
    plan.alarms.extend(silent_hosts);

    plan.alarms.extend(of_gateways(situation));
    plan.alarms.extend(plan.paths.iter().filter_map(|(id, path)| of_connections(id, &path.assessed)));
}

/// Routers that nothing signals reply through a route's home path until they find it dead, and as soon as it is back. So another path is
/// to blame for a host's missing replies only if it has had them since the route came.
fn may_reply_at_home(situation: &Situation<'_>, plan: &Plan, id: &RouteId, fault: &Fault) -> bool {
    let Situation { state, now, .. } = *situation;
    let is_of_host =
        matches!(fault.source, Source::ForwardedProbe { target, .. } if state.policy.is_probed_host(target));
    let lacks_all_replies = is_of_host && fault.loss == Loss::Everything && fault.place <= Place::Beyond;
    let is_away = state.policy.route(id).is_some_and(|route| route.paths.first() != Some(&fault.path));

    let here = state.assignments.get(id).filter(|assignment| assignment.path == fault.path);
    let had_replies =
        here.is_some_and(|assignment| fault.began_after_arrival(now.since_ms(assignment.since)));
    lacks_all_replies && is_away && plan.groups.is_untold(id) && !had_replies
}

/// A fault has an alarm of its own.
fn of_connections(path: &PathId, assessed: &Assessments) -> Option<Alarm> {
    let failure = assessed.connections.values().find_map(|connections| connections.failure())?;
    assessed.fault().is_none().then(|| Alarm::new(Code::NothingReturns, path, failure.to_string()))
}

fn of_fault(fault: &Fault) -> Alarm {
    let remedy = match fault.place {
        _ if fault.source == Source::LinkPings => {
            "check the firewall of that gateway. It must forward the site's traffic, and pings from the interface `detour`. \
             The router must answer those through the tunnel"
        }
        Place::Outbound | Place::Inbound => {
            "check the forward chain of that gateway's firewall, and its routing rules"
        }
        Place::Site => {
            "check the site's firewalls for that subnet, and whether the probed host has banned the source of the probes"
        }
        Place::Beyond => {
            "check the site's return route for that subnet, its router's LAN and firewall, and the MTU of the link"
        }
    };
    Alarm::new(Code::PathAvoided, &fault.path, fault.to_string()).with_remedy(remedy)
}

fn of_silent_host(policy: &Policy, assessment: &Assessment) -> Option<Alarm> {
    let Assessment::Unmeasured(Gap::HostSilent { host, .. }) = assessment else { return None };
    let alarm = Alarm::new(
        Code::Unmeasured,
        host.to_string(),
        "some or all probes of this host get no reply on any path",
    );
    Some(alarm.with_remedy(if policy.is_probed_host(*host) {
        "check that host and the site's LAN, or add another one to `hosts` in `[forwarded_probes]`"
    } else {
        "check whether the far end of the tunnel filters large pings or SYNs, or name a host behind it in `hosts` of `[forwarded_probes]`"
    }))
}

fn of_gateways(situation: &Situation<'_>) -> Vec<Alarm> {
    let Situation { state, evidence, .. } = *situation;
    let heard = state
        .policy
        .gateways
        .iter()
        .filter(|gateway| freshness(&state.policy, evidence, gateway.node) == Freshness::Fresh);
    heard
        .filter_map(|gateway| {
            let problem = evidence.nodes.get(&gateway.node)?.forwarded_probes.problem.as_ref()?;
            Some(Alarm::new(Code::Unmeasured, &gateway.id, problem))
        })
        .collect()
}
