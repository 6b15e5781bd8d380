//! Probes that are BFD sessions.

use super::super::{Policy, Probe, ProbeKind, Subject};
use super::findings::Findings;
use crate::ids::{NodeId, ProbeId};
use std::collections::BTreeMap;
use std::net::IpAddr;

/// `arbiter_bfd` has the reasons.
const FALL_MIN: u32 = 4;

pub(super) fn check(policy: &Policy, findings: &mut Findings) {
    let mut sessions: BTreeMap<(NodeId, IpAddr), &ProbeId> = BTreeMap::new();
    for (i, probe) in policy.probes.iter().enumerate().filter(|(_, probe)| probe.kind == ProbeKind::Bfd) {
        subject_and_times(i, probe, findings);
        for node in &probe.observers {
            // The peer knows its session by the address alone.
            if let Some(other) = sessions.insert((*node, probe.target), &probe.id) {
                findings.error(
                    format!("probes[{i}].target"),
                    format!("probe `{}` has a BFD session with `{}` already", other, probe.target),
                    "write one probe of kind `bfd` for each tunnel",
                );
            }
        }
    }
}

fn subject_and_times(i: usize, probe: &Probe, findings: &mut Findings) {
    if let Subject::Gateway(_) = probe.subject {
        findings.error(
            format!("probes[{i}].subject"),
            format!("probe `{}` can't check a gateway: a probe of kind `bfd` checks a path", probe.id),
            "write the tunnel's `path` instead of `gateway`",
        );
    }
    if probe.fall < FALL_MIN {
        findings.warning(
            format!("probes[{i}].fall"),
            format!("with {}, a link that loses a few packets ends the BFD session now and then", probe.fall),
            format!("at least {FALL_MIN}, and the multiplier 6 at the router"),
        );
    }
}

#[cfg(test)]
mod tests {
    use crate::fixture::policy_with;
    use crate::policy::{Policy, Probe, ProbeKind, Subject};

    fn said(change: impl FnOnce(&mut Probe, &mut Vec<Probe>)) -> Vec<String> {
        let with_bfd = |policy: &mut Policy| {
            let at =
                policy.probes.iter().position(|probe| probe.id.as_str() == "inner-1").expect("it is there");
            let mut probe =
                Probe { id: "bfd-1".into(), kind: ProbeKind::Bfd, fall: 5, ..policy.probes[at].clone() };
            change(&mut probe, &mut policy.probes);
            policy.probes.push(probe);
        };
        policy_with(with_bfd).problems().into_iter().map(|problem| problem.message).collect()
    }

    #[test]
    fn a_session_belongs_to_one_tunnel_and_survives_some_loss() {
        assert_eq!(said(|_, _| ()), Vec::<String>::new());
        let has = |said: Vec<String>, text: &str| said.iter().any(|message| message.contains(text));
        assert!(has(said(|probe, _| probe.fall = 3), "ends the BFD session now and then"));
        assert!(has(
            said(|probe, _| probe.subject = Subject::Gateway("strongswan-1".into())),
            "checks a path"
        ));
        let twice = said(|probe, others| others.push(Probe { id: "bfd-2".into(), ..probe.clone() }));
        assert!(has(twice, "has a BFD session with"));
    }

    #[test]
    fn a_short_interval_needs_no_shorter_timeout() {
        let warnings = said(|probe, _| {
            probe.interval_ms = 25;
            probe.timeout_max_ms = 2_000;
        });
        assert_eq!(warnings, Vec::<String>::new());
    }
}
