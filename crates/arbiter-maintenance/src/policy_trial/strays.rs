//! Finds probes that get their answers from the wrong host. They would pass a trial, and notice no failure of their subject.

use arbiter_core::policy::{Policy, Probe, Subject};

/// The other gateway or path to which the target of this probe belongs.
pub(super) fn true_subject(policy: &Policy, probe: &Probe) -> Option<Subject> {
    // Through the right interface, a wrong host does not answer.
    if !probe.kind.sends_packets() || probe.interface.is_some() {
        return None;
    }
    other_gateway(policy, probe).or_else(|| other_path(policy, probe))
}

fn other_gateway(policy: &Policy, probe: &Probe) -> Option<Subject> {
    let alike = policy.probes.iter().filter(|it| (it.target, &it.kind) == (probe.target, &probe.kind));
    alike.map(|it| &it.subject).find(|it| matches!(it, Subject::Gateway(_)) && **it != probe.subject).cloned()
}

fn other_path(policy: &Policy, probe: &Probe) -> Option<Subject> {
    let Subject::Path(own) = &probe.subject else { return None };
    let leads_there =
        |path| policy.networks_behind(path).iter().any(|network| network.contains(probe.target));
    if leads_there(own) {
        return None;
    }

    let gateway = policy.path(own)?.gateway.as_ref()?;
    let mut siblings = policy.paths.iter().filter(|path| path.gateway.as_ref() == Some(gateway));
    siblings.find_map(|path| {
        let other = Subject::Path(path.id.clone());
        let is_far_end = path.id != *own && policy.probes_of(&other).any(|it| it.target == probe.target);
        (is_far_end || leads_there(&path.id)).then_some(other)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use arbiter_core::policy::Path;
    use arbiter_reference::{gateway, probe, tunnel, without_probes};

    #[test]
    fn a_target_can_belong_to_another_gateway_or_site() {
        let mut policy = without_probes();
        policy.probes.push(probe("host-2", Subject::Gateway(gateway(2)), &[1], "172.16.2.126"));
        policy.probes.push(probe("branch", Subject::Path(tunnel(3)), &[1], "169.254.101.1"));
        policy.paths.push(Path { id: tunnel(3), ..policy.paths[0].clone() });
        policy.routes[1].set_destination("10.20.0.0/16");
        policy.routes[1].paths = vec![tunnel(3)];

        let (path, host) = (|n| Subject::Path(tunnel(n)), |n| Subject::Gateway(gateway(n)));
        for (subject, target, expected) in [
            (path(1), "169.254.100.1", None),
            (path(1), "10.10.0.1", None),
            (host(2), "172.16.2.126", None),
            (path(1), "169.254.101.1", Some(path(3))),
            (path(1), "10.20.0.1", Some(path(3))),
            (path(1), "172.16.2.126", Some(host(2))),
            (host(1), "172.16.2.126", Some(host(2))),
        ] {
            assert_eq!(true_subject(&policy, &probe("new", subject, &[1], target)), expected, "{target}");
        }
    }
}
