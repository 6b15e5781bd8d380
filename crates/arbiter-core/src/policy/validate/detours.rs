//! Probes that may be answered over another tunnel than the one that they check.
//!
//! A route's destination can be reached over each of its paths. So a probe of an address in this destination can succeed over another
//! path while its own tunnel is down, unless the probe is bound to the tunnel's interface.

use super::super::{Policy, Probe, ProbeKind, ProbeRole, Subject};
use super::findings::Findings;
use crate::destination::Destination;
use crate::ids::PathId;
use std::collections::BTreeMap;

pub(super) fn check(policy: &Policy, findings: &mut Findings) {
    let mut reached: BTreeMap<&PathId, Vec<Destination>> = BTreeMap::new();
    for route in policy.routes.iter().filter(|route| route.paths.len() > 1) {
        // A default route contains every address, so it proves nothing. Invalid destinations are reported elsewhere.
        let Some(destination) = route.network().filter(|it| !it.is_everything()) else {
            continue;
        };
        for path in &route.paths {
            reached.entry(path).or_default().push(destination.clone());
        }
    }
    for (i, probe) in policy.probes.iter().enumerate().filter(|(_, probe)| may_go_around(probe)) {
        let Subject::Path(path) = &probe.subject else { continue };
        // A path without a gateway has no far end of a tunnel to probe.
        if policy.path(path).is_none_or(|path| path.gateway.is_none()) {
            continue;
        }
        let behind = reached.get(path).into_iter().flatten().find(|it| it.contains(probe.target));
        if let Some(destination) = behind {
            findings.warning(
                format!("probes[{i}].target"),
                format!(
                    "`{}` is in {destination}, which other paths reach too: the probe can succeed while `{path}` is down",
                    probe.target
                ),
                "probe the far end of the tunnel, or set `interface` to the tunnel's interface",
            );
        }
    }
}

fn may_go_around(probe: &Probe) -> bool {
    let sends = matches!(probe.kind, ProbeKind::Icmp { .. } | ProbeKind::Tcp { .. });
    sends && probe.role == ProbeRole::Required && probe.interface.is_none() && probe.source.is_none()
}

#[cfg(test)]
mod tests {
    use super::super::Level;
    use crate::fixture::policy_with;
    use crate::policy::{Policy, ProbeRole};

    fn warned(change: impl FnOnce(&mut Policy)) -> bool {
        let problems = policy_with(change).problems();
        problems.iter().any(|it| it.level == Level::Warning && it.message.contains("other paths reach"))
    }

    #[test]
    fn a_probe_that_another_tunnel_may_answer_is_warned_of() {
        let probe = |policy: &Policy| {
            policy
                .probes
                .iter()
                .position(|probe| probe.id.as_str() == "inner-1")
                .expect("the reference has it")
        };
        let inside = |policy: &mut Policy| {
            let at = probe(policy);
            policy.probes[at].target = "10.10.1.100".parse().expect("an address");
            at
        };
        assert!(!warned(|_| ()), "the far end of a tunnel is reached over that tunnel alone");
        assert!(warned(|policy| assert_eq!(inside(policy), probe(policy))));
        let bound = |policy: &mut Policy| {
            let at = inside(policy);
            policy.probes[at].interface = Some("ipsec0".to_owned());
        };
        assert!(!warned(bound));
        let advisory = |policy: &mut Policy| {
            let at = inside(policy);
            policy.probes[at].role = ProbeRole::Advisory;
        };
        assert!(!warned(advisory));
        let of_everything = |policy: &mut Policy| {
            inside(policy);
            policy.routes.iter_mut().for_each(|route| route.set_destination("0.0.0.0/0"));
        };
        assert!(!warned(of_everything));
    }
}
