//! Changes of BGP that no trial can judge. They reach all gateways at once, and the pings go on while the answers take the wrong tunnel.

use arbiter_core::policy::{Policy, Probe, ProbeKind, Route, Subject};
use std::collections::{BTreeMap, BTreeSet};

/// What a new policy would break. One without `[bgp]` is no typing error.
pub(super) fn harm(old: &Policy, new: &Policy, is_up: impl Fn(&Probe) -> bool) -> Option<String> {
    new.bgp.as_ref()?;
    let established: Vec<&Probe> =
        old.probes.iter().filter(|probe| probe.kind.is_bgp() && is_up(probe)).collect();
    if established.is_empty() {
        return None;
    }

    established.into_iter().find_map(|session| ended(old, new, session)).or_else(|| dropped_subnet(old, new))
}

fn ended(old: &Policy, new: &Policy, session: &Probe) -> Option<String> {
    let mut sessions = new.probes.iter().filter(|probe| probe.kind.is_bgp());
    let successor =
        sessions.find(|probe| (probe.target, &probe.observers) == (session.target, &session.observers));

    let why = match (successor, &session.subject) {
        (Some(successor), _) if terms(old, session) != terms(new, successor) => {
            "has another `asn`, `peer_asn` or `secret`"
        }
        (None, Subject::Path(path)) if new.path(path).is_some() => "has no session with that router",
        _ => return None,
    };
    Some(format!(
        "the BGP session with {} works, and would end, because the new policy {why}",
        session.target
    ))
}

/// What both ends must agree on: the AS numbers and the password.
fn terms<'a>(policy: &'a Policy, session: &Probe) -> Option<(u32, u32, Option<&'a str>)> {
    let (Some(bgp), ProbeKind::Bgp { peer_asn }) = (&policy.bgp, &session.kind) else { return None };
    Some((bgp.asn, peer_asn.unwrap_or(bgp.peer_asn), bgp.secret.as_deref()))
}

/// The routers still have a static route to such a subnet, which beats the announcement of the whole VPC.
fn dropped_subnet(old: &Policy, new: &Policy) -> Option<String> {
    let by_name: BTreeMap<_, _> = written_routes(new).map(|route| (&route.id, route)).collect();
    let by_key: BTreeMap<_, _> = new.routes.iter().map(|route| (route.key(), route)).collect();

    written_routes(old).find_map(|route| {
        let successor = by_key.get(&route.key()).or(by_name.get(&route.id))?;
        let kept: BTreeSet<_> = successor.subnets.iter().collect();
        let subnet = route.subnets.iter().find(|subnet| !kept.contains(subnet))?;
        Some(format!(
            "the return traffic to {subnet} would no longer follow {}, because its `subnets` lack that network",
            successor.id
        ))
    })
}

fn written_routes(policy: &Policy) -> impl Iterator<Item = &Route> {
    let listed = policy.routes.iter().filter(|route| route.selected_by.is_none());
    listed.chain(policy.selections.iter().map(|selection| &selection.route))
}

#[cfg(test)]
mod tests {
    use super::*;
    use arbiter_core::destination::Destination;
    use arbiter_core::policy::Bgp;
    use arbiter_reference::{probe, tunnel, without_probes};

    fn with_bgp() -> Policy {
        let mut policy = without_probes();
        policy.bgp = Some(Bgp { asn: 64_512, peer_asn: 65_000, ..Bgp::default() });
        policy.routes[0].subnets.extend(Destination::parse("172.16.3.0/24"));
        let ping = probe("bgp-1", Subject::Path(tunnel(1)), &[1], "169.254.1.1");
        policy.probes.push(Probe { kind: ProbeKind::Bgp { peer_asn: None }, ..ping });
        policy
    }

    /// A session that does not work may always be corrected.
    fn harms(change: impl Fn(&mut Policy)) -> bool {
        let mut new = with_bgp();
        change(&mut new);
        assert_eq!(harm(&with_bgp(), &new, |_| false), None);
        harm(&with_bgp(), &new, |_| true).is_some()
    }

    #[test]
    fn a_working_session_keeps_its_router_its_terms_and_its_subnets() {
        assert!(harms(|policy| policy.bgp.as_mut().unwrap().asn += 1));
        assert!(harms(|policy| policy.bgp.as_mut().unwrap().peer_asn += 1));
        assert!(harms(|policy| policy.bgp.as_mut().unwrap().secret = Some("bgp.psk".to_owned())));
        assert!(harms(|policy| policy.probes[0].target = [169, 254, 1, 9].into()));
        assert!(harms(|policy| policy.routes[0].subnets.clear()));

        assert!(!harms(|policy| policy.probes[0].id.0.push('a')));
        assert!(!harms(|policy| policy.probes[0].kind = ProbeKind::Bgp { peer_asn: Some(65_000) }));
        assert!(!harms(|policy| policy.routes[1].subnets.extend(Destination::parse("172.16.4.0/24"))));
        assert!(!harms(|policy| policy.bgp = None));
    }
}
