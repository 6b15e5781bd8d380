//! Probes of a route. They must take the way that a subnet's packets take.

use super::super::{Policy, Probe, ProbeKind, Route};
use super::findings::Findings;
use super::references::unknown;
use crate::ids::RouteId;

pub(super) fn check(policy: &Policy, i: usize, probe: &Probe, id: &RouteId, findings: &mut Findings) {
    let place = |field: &str| format!("probes[{i}].{field}");
    let is_selected = |route: &Route| route.id == *id && route.selected_by.is_some();
    if policy.selections.iter().any(|it| it.route.id == *id) || policy.routes.iter().any(is_selected) {
        let message =
            format!("the tables of `{id}` are selected by tag, and a probe needs a table that stays");
        let help =
            "give the table of the probing node a `[[route]]` of its own, with `table`, and name that route";
        return findings.error(place("subject"), message, help);
    }
    let in_tables = || policy.routes.iter().filter(|it| it.is_in_table() && it.selected_by.is_none());
    let Some(route) = in_tables().find(|route| route.id == *id) else {
        return unknown(
            findings,
            &place("subject"),
            "route",
            id.as_str(),
            in_tables().map(|it| it.id.as_str()),
        );
    };
    if !matches!(probe.kind, ProbeKind::Icmp { .. } | ProbeKind::Tcp { .. } | ProbeKind::Forwarding) {
        let message =
            format!("probe `{}` can't check a route: that takes a ping or a TCP connection", probe.id);
        findings.error(place("subject"), message, "write `kind = \"icmp\"` or `kind = \"tcp\"`");
    }
    // A prefix list does not say which addresses it has.
    let network = route.network().filter(|_| !route.destination().starts_with("pl-"));
    if let Some(target) =
        probe.targets().find(|it| network.as_ref().is_some_and(|network| !network.contains(*it)))
    {
        let message = format!(
            "`{target}` is not in {}, so the probe does not take the route `{id}`",
            route.destination()
        );
        findings.error(place("target"), message, "write the address of a host at the site");
    }
    for (k, node) in probe.observers.iter().enumerate().filter(|(_, node)| !policy.is_witness(**node)) {
        let message = format!(
            "node `{}` is a gateway: its packets take its own tunnel, and no route table",
            policy.node_name(*node)
        );
        findings.error(format!("{}[{k}]", place("observers")), message, "name a node without a gateway");
    }
}

#[cfg(test)]
mod tests {
    use crate::fixture::{policy_with, probe, route};
    use crate::policy::{Probe, ProbeKind, Subject};

    fn said(change: fn(&mut Probe)) -> String {
        let mut probe = probe("whole-way", Subject::Route(route(1)), &[3], "10.10.3.10");
        change(&mut probe);
        let problems = policy_with(|policy| policy.probes.push(probe)).problems();
        problems.into_iter().map(|problem| problem.message).collect()
    }

    #[test]
    fn a_probe_of_a_route_must_take_that_route() {
        assert_eq!(said(|_| ()), "");
        type Change = fn(&mut Probe);
        let wrong: [(Change, &str); 6] = [
            (|it| it.subject = Subject::Route("privat-1".into()), "privat-1"),
            (|it| it.target = [10, 20, 0, 1].into(), "does not take the route"),
            (|it| it.other_targets = vec![[10, 20, 0, 1].into()], "does not take the route"),
            (|it| it.other_targets = vec![it.target], "named twice"),
            (|it| it.observers[0].0 = 1, "is a gateway"),
            (|it| (it.kind, it.fall) = (ProbeKind::Bfd, 5), "can't check a route"),
        ];
        for (change, words) in wrong {
            assert!(said(change).contains(words), "{words}: {}", said(change));
        }
        let by_tag = policy_with(|policy| {
            policy.routes[0].selected_by = Some("private".into());
            policy.probes.push(probe("whole-way", Subject::Route(route(1)), &[3], "10.10.3.10"));
        });
        assert!(by_tag.problems().iter().any(|it| it.message.contains("selected by tag, and a probe")));
    }
}
