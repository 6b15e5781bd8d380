use super::*;
use crate::command::{Mode, Operation};
use crate::evidence::Evidence;
use crate::fixture::{Cluster, gateway, policy, policy_with, tunnel};
use crate::ids::NodeId;
use crate::rules::proves;
use crate::time::MonoMs;

/// The sight of `strongswan-1` in the reference case.
struct Case {
    cluster: Cluster,
    evidence: Evidence,
    own: Tunnel,
    host_ends: bool,
    link: Verdict,
    present: Detours,
}

impl Case {
    fn of(policy: &Policy) -> Self {
        Self {
            cluster: Cluster::formed(policy),
            evidence: pinged_through(Evidence::healthy(policy), &[1, 2]),
            own: Tunnel::Fails,
            host_ends: false,
            link: Verdict::Up,
            present: Detours::new(),
        }
    }

    fn reference() -> Self {
        Self::of(&policy())
    }

    fn told(mut self, operation: Operation) -> Self {
        self.cluster.told(operation);
        self
    }

    /// The detours, as destinations and gateways.
    fn detours(&self) -> Vec<(String, String)> {
        let state = &self.cluster.state;
        let plan = self.cluster.plan(&self.evidence);
        let inputs = DetourInputs {
            state,
            evidence: &self.evidence,
            gateway: state.policy.gateway(&gateway(1)).expect("the reference case has it"),
            address: Some([172, 16, 1, 157].into()),
            tunnels: &BTreeMap::from([(tunnel(1), self.own)]),
            host_ends: self.host_ends,
            paths: &plan.paths,
            groups: &plan.groups,
            links: &BTreeMap::from([(gateway(2), self.link)]),
        };
        let detours = detours(&inputs, &self.present);
        detours.iter().map(|(to, through)| (to.to_string(), through.to_string())).collect()
    }
}

/// The pings of the other gateway pass these.
fn pinged_through(mut evidence: Evidence, gateways: &[u64]) -> Evidence {
    for number in gateways {
        evidence.node(3 - number).link_pings.insert(tunnel(*number), true);
    }
    evidence
}

fn through_the_other() -> Vec<(String, String)> {
    vec![("10.10.0.0/16".to_owned(), gateway(2).to_string())]
}

fn present() -> Detours {
    let destination = Destination::parse("10.10.0.0/16").expect("a network");
    Detours::from([(destination, gateway(2))])
}

fn drain(n: u64) -> Operation {
    Operation::Drain { gateway: gateway(n), reason: "a new kernel".to_owned() }
}

#[test]
fn a_failed_tunnel_is_replaced_by_one_that_works_and_can_be_reached() {
    proves("detour.own-tunnel-fails");
    assert_eq!(Case::reference().detours(), through_the_other());
    for (state, makes_one) in [(Verdict::Up, true), (Verdict::Unknown, true), (Verdict::Down, false)] {
        let evidence = Evidence::healthy(&policy()).tunnel(2, state, 1_000);
        let of_path = Case { evidence, ..Case::reference() }.detours();
        let of_link = Case { link: state, ..Case::reference() }.detours();
        assert_eq!([of_path, of_link].map(|it| !it.is_empty()), [makes_one; 2], "{state}");
    }
}

#[test]
fn a_detour_ends_when_the_tunnel_works() {
    proves("detour.ends-when-the-tunnel-works");
    for (own, begins, stays) in
        [(Tunnel::Fails, true, true), (Tunnel::Unclear, false, true), (Tunnel::Works, false, false)]
    {
        assert_eq!(!Case { own, ..Case::reference() }.detours().is_empty(), begins, "{own:?}");
        let has_one = Case { own, present: present(), ..Case::reference() };
        assert_eq!(!has_one.detours().is_empty(), stays, "{own:?}");
    }
}

#[test]
fn a_gateway_that_is_about_to_be_worked_on_makes_a_detour_before_its_tunnel_fails() {
    proves("detour.before-planned-work");
    let works = || Case { own: Tunnel::Works, ..Case::reference() };
    assert_eq!(works().told(drain(1)).detours(), through_the_other());
    assert_eq!(Case { host_ends: true, ..works() }.detours(), through_the_other());
    assert!(works().told(drain(2)).detours().is_empty());
    assert!(works().told(drain(1)).told(drain(2)).detours().is_empty(), "the other one is no better");
    assert_eq!(Case::reference().told(drain(2)).detours(), through_the_other(), "but better than none");
}

#[test]
fn planned_work_takes_no_detour_that_a_firewall_may_drop() {
    proves("detour.before-planned-work");
    for proved in [&[][..], &[1], &[2]] {
        let evidence = pinged_through(Evidence::healthy(&policy()), proved);
        let case = |own| Case { own, evidence: evidence.clone(), ..Case::reference() };

        assert!(case(Tunnel::Works).told(drain(1)).detours().is_empty(), "{proved:?}");
        assert!(Case { host_ends: true, ..case(Tunnel::Works) }.detours().is_empty(), "{proved:?}");
        assert_eq!(case(Tunnel::Fails).detours(), through_the_other(), "nothing is left to lose");
    }
}

#[test]
fn planned_work_waits_for_the_first_results_of_the_other_path() {
    let policy = policy_with(|policy| {
        policy.forwarded_probes = Some(Default::default());
        policy
            .routes
            .iter_mut()
            .for_each(|route| route.subnets = vec![Destination::parse("172.16.3.0/24").unwrap()]);
    });
    let case = |own, up_ms| {
        let evidence = pinged_through(Evidence::healthy(&policy), &[1, 2]).tunnel(2, Verdict::Up, up_ms);
        Case { own, evidence, ..Case::of(&policy) }.told(drain(1))
    };

    assert!(case(Tunnel::Works, 1_000).detours().is_empty());
    assert_eq!(case(Tunnel::Works, 60_000).detours(), through_the_other());
    assert_eq!(case(Tunnel::Fails, 1_000).detours(), through_the_other(), "a failure does not wait");
}

#[test]
fn no_detour_begins_while_operators_expect_no_change() {
    proves("detour.halts");
    let pause = Operation::Pause { reason: "a router upgrade".to_owned(), for_ms: None };
    let observe = Operation::SetMode(Mode::Observe);
    for halt in [pause, observe] {
        assert!(Case::reference().told(halt.clone()).detours().is_empty(), "{halt:?}");
        let has_one = Case { present: present(), ..Case::reference() }.told(halt);
        assert_eq!(has_one.detours(), through_the_other(), "it ends only when the tunnel works");
    }
}

#[test]
fn only_packets_for_the_site_take_a_detour() {
    proves("detour.only-for-the-site");
    for (destination, makes_one) in [
        ("10.10.0.0/16", true),
        ("172.31.0.0/16", true),
        ("172.16.0.0/12", false),
        ("0.0.0.0/0", false),
        ("2001:db8::/32", false),
        ("pl-0123abcd", false),
    ] {
        let policy = policy_with(|policy| {
            policy.routes.iter_mut().for_each(|route| route.set_destination(destination));
        });
        assert_eq!(!Case::of(&policy).detours().is_empty(), makes_one, "{destination}");
    }
    let elsewhere = policy_with(|policy| {
        policy.routes.iter_mut().for_each(|route| {
            route.paths.retain(|path| *path != tunnel(1));
        })
    });
    assert!(Case::of(&elsewhere).detours().is_empty(), "the gateway carries no such packets");
}

#[test]
fn a_tunnel_fails_by_one_probe_that_has_had_an_answer_and_works_by_all_of_them() {
    proves("detour.weak-signs");
    let status = |state, doubtful, answered: bool| ProbeStatus {
        state,
        doubtful,
        last_answer: answered.then_some(MonoMs(1)),
        ..ProbeStatus::default()
    };
    let policy = policy_with(|policy| {
        let mut second = policy.probes[0].clone();
        second.id = "second".into();
        let mut forwarding = second.clone();
        (forwarding.id, forwarding.kind) = ("forwarding".into(), ProbeKind::Forwarding);
        policy.probes.extend([second, forwarding]);
    });
    let seen = |second: ProbeStatus| {
        let up = || status(Verdict::Up, false, true);
        let down = || status(Verdict::Down, false, true);
        // Neither an advisory probe nor that of the kernel's forwarding counts.
        let probes = [("inner-1", up()), ("behind-1", down()), ("forwarding", down()), ("second", second)];
        let probes = probes.into_iter().map(|(id, status)| (id.into(), status)).collect();
        Tunnel::seen_by(NodeId(1), &policy, &tunnel(1), &probes)
    };
    assert_eq!(seen(status(Verdict::Up, false, true)), Tunnel::Works);
    assert_eq!(seen(status(Verdict::Up, true, true)), Tunnel::Fails, "four packets are lost");
    assert_eq!(seen(status(Verdict::Down, false, true)), Tunnel::Fails);
    assert_eq!(seen(status(Verdict::Unknown, false, true)), Tunnel::Unclear);
    assert_eq!(seen(status(Verdict::Down, false, false)), Tunnel::Works, "it has never had an answer");
    let nothing = Tunnel::seen_by(NodeId(1), &policy, &tunnel(1), &BTreeMap::new());
    assert_eq!(nothing, Tunnel::Unclear);
}

#[test]
fn a_detour_spares_all_that_has_a_more_specific_route() {
    proves("detour.spares-other-sites");
    let network = |text| Destination::parse(text).expect("a network");
    let policy = policy_with(|policy| policy.routes[1].set_destination("10.0.0.0/8"));
    let routed = ["0.0.0.0/0", "10.0.0.0/8", "10.20.0.0/16", "192.168.0.0/24"].map(network).into();
    let mut detours = Detours::from([(network("10.0.0.0/8"), gateway(2))]);
    assert_eq!(spared(&policy, &detours, &routed), ["10.10.0.0/16", "10.20.0.0/16"].map(network).into());
    detours.append(&mut present());
    assert_eq!(spared(&policy, &detours, &routed), [network("10.20.0.0/16")].into());
}

#[test]
fn a_drain_makes_no_detour_to_a_path_on_which_traffic_has_stopped() {
    let mut case = Case { own: Tunnel::Works, ..Case::reference() }.told(drain(1));
    assert_eq!(case.detours(), through_the_other());

    let state = &case.cluster.state;
    let (target, at) = (state.policy.paths[1].target.clone(), state.log_now());
    for asked_again in [false, true] {
        let failed = crate::state::HoldDown {
            asked_again,
            ..crate::state::HoldDown::new(crate::state::Reason::BlackHole, 1, target.clone(), at)
        };
        case.cluster.state.hold_downs.insert(tunnel(2), failed);
        assert_eq!(case.detours(), []);
    }
}
