use super::*;
use crate::fixture::{policy, probe, tunnel};

/// The reference case with a session through each tunnel.
fn with_sessions() -> Policy {
    let mut policy = policy();
    for (n, router) in [(1, "169.254.100.1"), (2, "169.254.200.1")] {
        let session = probe(&format!("bfd-{n}"), Subject::Path(tunnel(n)), &[n], router);
        policy.probes.push(Probe { kind: ProbeKind::Bfd, ..session });
    }
    policy
}

/// Why the answers of each route would not follow it, if the routes used these tunnels.
fn untold(policy: &Policy, tunnels: [u64; 2]) -> Vec<Untold> {
    let used = tunnels.map(tunnel);
    let placement: Vec<_> = policy.routes.iter().zip(&used).collect();
    let found = asymmetries(policy, &Evidence::healthy(policy), &placement, |_| true);
    found.into_iter().map(|asymmetry| asymmetry.why).collect()
}

#[test]
fn a_session_can_only_move_all_answers_of_its_path() {
    let policy = with_sessions();
    for tunnels in [[1, 2], [1, 1], [2, 2]] {
        assert_eq!(untold(&policy, tunnels), [], "{tunnels:?}");
    }
    assert_eq!(untold(&policy, [2, 1]), [Untold::StillUsed; 2]);
}

#[test]
fn a_router_is_not_told_without_a_session_or_if_probes_need_its_route() {
    assert_eq!(untold(&policy(), [1, 2]), []);
    assert_eq!(untold(&policy(), [2, 2]), [Untold::NoSession]);

    let mut policy = with_sessions();
    policy.probes.push(probe("host", Subject::Path(tunnel(1)), &[1], "10.10.0.1"));
    assert_eq!(untold(&policy, [2, 2]), [Untold::ProbesNeedRoute]);
}

#[test]
fn no_site_answers_through_a_path_that_is_down() {
    let policy = policy();
    let second = tunnel(2);
    let placement: Vec<_> = policy.routes.iter().map(|route| (route, &second)).collect();
    assert_eq!(asymmetries(&policy, &Evidence::healthy(&policy), &placement, |path| *path == second), []);
}
