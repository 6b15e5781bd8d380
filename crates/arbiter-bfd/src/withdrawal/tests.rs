use super::*;
use arbiter_core::command::Outcome;
use arbiter_core::command::{Mode, NotSentCause};
use arbiter_core::evidence::{NodeFacts, RouteFacts};
use arbiter_core::flow::Traffic;
use arbiter_core::ids::IntentId;
use arbiter_core::policy::Bgp;
use arbiter_core::policy::Policy;
use arbiter_core::rules::proves;
use arbiter_core::state::{HoldDown, OwnIntent, Reason};
use arbiter_core::time::LogMs;
use arbiter_reference::{assignment, gateway, line, probe, tunnel, without_probes};

/// Two gateways, each with a session, a ping of its router, and a probe of its kernel.
#[derive(Clone)]
struct Case {
    state: ClusterState,
    evidence: Evidence,
    flows: Flows,
}

impl Case {
    fn healthy() -> Self {
        let (mut policy, mut evidence): (Policy, _) = (without_probes(), Evidence::default());
        for n in [1, 2] {
            let mut facts = NodeFacts { age_ms: Some(100), heard_for_ms: 60_000, ..NodeFacts::default() };
            let ping = probe(&format!("ping-{n}"), Subject::Path(tunnel(n)), &[n], &format!("169.254.{n}.1"));
            let like = |name: &str, kind| Probe { id: ProbeId(format!("{name}-{n}")), kind, ..ping.clone() };
            for probe in [like("bfd", ProbeKind::Bfd), like("kernel", ProbeKind::Forwarding), ping.clone()] {
                facts.probes.insert(probe.id.clone(), ProbeFact::new(Verdict::Up, 60_000));
                policy.probes.push(probe);
            }
            evidence.nodes.insert(NodeId(n), facts);
        }
        let mut state = ClusterState { policy: Arc::new(policy), ..ClusterState::default() };
        state.overrides.mode = Mode::Act;
        Self { state, evidence, flows: Flows::new() }
    }

    /// The two routes are committed to these tunnels, and point there.
    fn routes_on(mut self, tunnels: [u64; 2]) -> Self {
        for (route, n) in self.state.policy.clone().routes.iter().zip(tunnels) {
            self.state.assignments.insert(route.id.clone(), assignment(n));
            self.flows.insert(route.id.clone(), Traffic { path: Some(tunnel(n)), ..Traffic::default() });
        }
        self
    }

    /// The first route still points at this tunnel, and its call has this outcome.
    fn still_on(mut self, n: u64, outcome: Option<Outcome>) -> Self {
        let route = self.state.policy.routes[0].id.clone();
        let assignment = self.state.assignments.get_mut(&route).unwrap();
        assignment.own.push_back(OwnIntent {
            id: IntentId { epoch: Default::default(), number: 1 },
            before: None,
            after: assignment.target.clone(),
            at: LogMs(0),
            outcome,
            by: None,
        });
        self.flows.get_mut(&route).unwrap().path = Some(tunnel(n));
        self
    }

    /// The provider has shown the two routes on these tunnels.
    fn read(mut self, tunnels: [u64; 2], age_ms: u64) -> Self {
        for (route, n) in self.state.policy.routes.iter().zip(tunnels) {
            let read = RouteFacts {
                age_ms,
                target: Some(assignment(n).target),
                blackhole: false,
                shadowed_by: None,
                carried_by: None,
                target_for_ms: 0,
            };
            self.evidence.routes.insert(route.id.clone(), read);
        }
        self
    }

    fn unread(mut self) -> Self {
        self.flows.clear();
        self
    }

    fn says(mut self, probe: &str, n: u64, state: Verdict, for_ms: u64) -> Self {
        let facts = self.evidence.nodes.get_mut(&NodeId(n)).unwrap();
        facts.probes.insert(ProbeId(format!("{probe}-{n}")), ProbeFact::new(state, for_ms));
        self
    }

    fn down(self, probe: &str, n: u64) -> Self {
        self.says(probe, n, Verdict::Down, 1_000)
    }

    fn loses(mut self, n: u64, periods: &[(u64, u64)]) -> Self {
        let facts = self.evidence.nodes.get_mut(&NodeId(n)).unwrap();
        facts.probes.get_mut(&ProbeId(format!("ping-{n}"))).unwrap().line = Some(line(periods));
        self
    }

    fn drained(mut self, n: u64) -> Self {
        self.state.overrides.drains.insert(gateway(n), Default::default());
        self
    }

    /// Whether each gateway withdraws.
    fn withdraws(&self) -> [bool; 2] {
        self.goes_on_from(&BTreeSet::new())
    }

    fn goes_on_from(&self, present: &BTreeSet<ProbeId>) -> [bool; 2] {
        let Self { state, evidence, flows } = self;
        let judged = |path: &Path| (path.id.clone(), verdict::path(&state.policy, evidence, path));
        let paths = &state.policy.paths.iter().map(judged).collect();
        [1, 2].map(|n| {
            !WithdrawalInputs { me: NodeId(n), state, evidence, paths, flows }.withdrawn(present).is_empty()
        })
    }
}

#[test]
fn the_worse_of_two_paths_is_withdrawn_and_never_both() {
    proves("withdraw.for-a-better-path");
    let worst_first: [fn(Case, u64) -> Case; 4] =
        [|it, n| it.down("kernel", n), |it, n| it.down("ping", n), Case::drained, |it, _| it];
    for (one, first) in worst_first.iter().enumerate() {
        for (other, second) in worst_first.iter().enumerate() {
            assert_eq!(
                second(first(Case::healthy(), 1), 2).withdraws(),
                [one < other, other < one],
                "{one} and {other}"
            );
        }
    }
}

#[test]
fn the_other_path_must_be_known_to_take_the_answers_now() {
    proves("withdraw.needs-a-newer-report");
    let failing = || Case::healthy().down("ping", 1);
    let mut cut_off = failing().says("ping", 1, Verdict::Down, 600_000);
    cut_off.evidence.nodes.get_mut(&NodeId(2)).unwrap().age_ms = Some(60_000);
    let mut observes = failing();
    observes.state.overrides.mode = Mode::Observe;
    for (why, case) in [
        ("its report is from before", Case::healthy().says("ping", 1, Verdict::Down, 100)),
        ("its router has no session", failing().says("bfd", 2, Verdict::Unknown, 1_000)),
        ("it is unreachable", cut_off),
        ("nothing is to change", observes),
    ] {
        assert_eq!(case.withdraws(), [false; 2], "{why}");
    }
}

#[test]
fn a_probe_that_needs_the_routers_route_keeps_it() {
    let mut case = Case::healthy();
    let probes = &mut Arc::make_mut(&mut case.state.policy).probes;
    probes
        .iter_mut()
        .filter(|it| it.id.as_str() == "ping-1")
        .for_each(|it| it.target = [10, 10, 0, 1].into());
    assert_eq!(case.clone().down("ping", 1).withdraws(), [false; 2]);
    assert_eq!(case.clone().drained(1).withdraws(), [false; 2]);
    assert_eq!(case.down("kernel", 1).withdraws(), [true, false]);
}

#[test]
fn the_answers_follow_the_routes_off_a_path_that_works() {
    proves("withdraw.follows-the-routes");
    let on = |tunnels| Case::healthy().routes_on(tunnels);
    let failed = || Some(Outcome::not_sent(NotSentCause::Provider, ""));
    let mut one_active = on([1, 1]);
    Arc::make_mut(&mut one_active.state.policy).routes[1].paths = vec![tunnel(1), tunnel(2)];

    for (why, case, withdraws) in [
        ("both are at home", on([1, 2]), [false, false]),
        ("the first has left", on([2, 2]), [true, false]),
        ("the second has left", on([1, 1]), [false, true]),
        ("they are swapped", on([2, 1]), [false, false]),
        ("no route prefers the standby", one_active, [false, false]),
        ("it is about to leave", on([2, 2]).still_on(1, None), [false, false]),
        ("it could not leave", on([2, 2]).still_on(1, failed()), [false, false]),
        ("it is about to return", on([1, 2]).still_on(2, None), [false, false]),
        ("it could not return", on([1, 2]).still_on(2, failed()), [true, false]),
        ("it has failed to return before", on([1, 2]).still_on(2, failed()).still_on(2, None), [true, false]),
        ("nobody can read it", on([2, 2]).unread(), [true, false]),
        ("nobody can read or move it", on([2, 2]).still_on(1, failed()).unread(), [false, false]),
        ("the other router has no session", on([2, 2]).says("bfd", 2, Verdict::Unknown, 9), [false, false]),
        ("the other pings may be limited", on([2, 2]).says("ping", 2, Verdict::Unknown, 9), [true, false]),
        ("the other path fails", on([2, 2]).down("ping", 2), [false, true]),
        ("the other gateway is drained", on([2, 2]).drained(2), [false, true]),
    ] {
        assert_eq!(case.withdraws(), withdraws, "{why}");
    }
}

#[test]
fn a_bad_line_keeps_the_answers_of_the_routes_that_stay_on_it() {
    proves("withdraw.follows-the-routes");
    let on = |tunnels| Case::healthy().loses(1, &[(36, 60)]).loses(2, &[(0, 60)]).routes_on(tunnels);
    assert_eq!(on([1, 2]).withdraws(), [false, false]);
    assert_eq!(on([1, 1]).withdraws(), [false, true], "both are pinned there");
    assert_eq!(on([2, 2]).withdraws(), [true, false]);

    let no_answer = || Some(Outcome::NoAnswer { message: String::new() });
    let repeated = on([2, 2]).still_on(1, no_answer()).still_on(1, None);
    assert_eq!(repeated.withdraws(), [false, false], "EC2 does not answer");
}

#[test]
fn no_withdrawal_keeps_an_advisory_probe_down_and_its_routes_away() {
    let mut case = Case::healthy().routes_on([2, 2]);
    let host = probe("host-1", Subject::Path(tunnel(1)), &[1], "10.10.0.1");
    Arc::make_mut(&mut case.state.policy).probes.push(Probe { role: ProbeRole::Advisory, ..host });
    for (state, for_ms, withdraws) in
        [(Verdict::Up, 59_000, true), (Verdict::Down, 500, false), (Verdict::Up, 20_000, false)]
    {
        assert_eq!(case.clone().says("host", 1, state, for_ms).withdraws(), [withdraws, false], "{state}");
    }
}

#[test]
fn a_path_is_not_withdrawn_for_one_with_the_same_fault() {
    let mut case = Case::healthy().down("ping", 1);
    let other = case.evidence.nodes.get_mut(&NodeId(2)).unwrap();
    other.probes.get_mut(&ProbeId::from("ping-2")).unwrap().trouble_ms = Some(1_200);
    assert_eq!(case.withdraws(), [false; 2]);
}

#[test]
fn the_answers_follow_the_routes_to_a_gateway_whose_node_is_away() {
    proves("withdraw.outlasts-a-node");
    let present = ["bfd-1".into()].into();
    for (why, age_ms, heard_for_ms, goes_on) in [
        ("it is stopped", 600_000, 0, true),
        ("its probes have not decided yet", 100, 200, true),
        ("its probes stay undecided", 100, 60_000, false),
    ] {
        let case = Case::healthy().routes_on([2, 2]).says("ping", 2, Verdict::Unknown, heard_for_ms);
        let mut case = case.says("bfd", 2, Verdict::Unknown, heard_for_ms);
        let other = case.evidence.nodes.get_mut(&NodeId(2)).unwrap();
        (other.age_ms, other.heard_for_ms) = (Some(age_ms), heard_for_ms);
        assert_eq!(case.goes_on_from(&present), [goes_on, false], "{why}");
        assert_eq!(case.withdraws(), [goes_on, false], "{why}");
        assert!(!case.down("ping", 2).goes_on_from(&present)[0], "{why}, and its tunnel had failed");
    }
}

#[test]
fn a_node_that_is_cut_off_or_has_just_started_is_not_in_touch() {
    for (listening_ms, other_age_ms, decides) in
        [(60_000, 100, true), (500, 100, false), (60_000, 5_000, false)]
    {
        let Case { state, mut evidence, flows } = Case::healthy();
        evidence.voters = [1, 2, 3].map(NodeId).into();
        evidence.listening_ms = listening_ms;
        evidence.nodes.get_mut(&NodeId(2)).unwrap().age_ms = Some(other_age_ms);
        let inputs = WithdrawalInputs {
            me: NodeId(1),
            state: &state,
            evidence: &evidence,
            paths: &BTreeMap::new(),
            flows: &flows,
        };
        assert_eq!(inputs.is_in_touch(), decides, "{listening_ms} ms after its start");
    }
}

#[test]
fn a_node_that_is_cut_off_follows_the_route_tables() {
    let at_home = || Case::healthy().routes_on([1, 2]);
    let left = || at_home().read([2, 2], 100);
    let mut still_used = left();
    still_used.evidence.nodes.get_mut(&NodeId(1)).unwrap().used_paths.insert(tunnel(1));
    let mut observes = left();
    observes.state.overrides.mode = Mode::Observe;

    for (why, mut case, withdraws) in [
        ("its route has left", left(), true),
        ("its route has stayed", at_home().read([1, 2], 100), false),
        ("another route has come", at_home().read([2, 1], 100), false),
        ("the read is old", at_home().read([2, 2], LASTS_MS), false),
        ("the other router had no session", left().down("bfd", 2), false),
        ("packets enter its tunnel", still_used, false),
        ("nothing is to change", observes, false),
    ] {
        case.evidence.nodes.get_mut(&NodeId(2)).unwrap().age_ms = Some(60_000);
        let Case { state, evidence, flows } = &case;
        let inputs = WithdrawalInputs { me: NodeId(1), state, evidence, paths: &BTreeMap::new(), flows };
        assert_eq!(!inputs.vacated_by_read().is_empty(), withdraws, "{why}");
    }
}

#[test]
fn after_a_rollback_the_drained_path_takes_the_answers_of_the_distrusted_one() {
    let mut case = Case::healthy().routes_on([1, 1]).drained(1);
    assert_eq!(case.withdraws(), [true, false]);

    let target = case.state.policy.paths[1].target.clone();
    for asked_again in [false, true] {
        let failed =
            HoldDown { asked_again, ..HoldDown::new(Reason::BlackHole, 1, target.clone(), LogMs(0)) };
        case.state.hold_downs.insert(tunnel(2), failed);
        assert_eq!(case.withdraws(), [false, true], "asked again: {asked_again}");
    }
}

#[test]
fn a_drain_of_the_second_gateway_leaves_the_answers_with_the_routes() {
    for (tunnel, expected) in [(1, [false, true]), (2, [true, false])] {
        assert_eq!(Case::healthy().routes_on([tunnel; 2]).drained(1).drained(2).withdraws(), expected);
    }
}

#[test]
fn a_path_takes_the_answers_again_if_a_silent_gateway_sends_packets_into_it() {
    let mut case = Case::healthy().routes_on([2, 2]);
    case.evidence.nodes.get_mut(&NodeId(2)).unwrap().age_ms = Some(60_000);
    assert!(case.withdraws()[0]);

    case.evidence.nodes.get_mut(&NodeId(1)).unwrap().used_paths.insert(tunnel(1));
    assert!(!case.withdraws()[0]);
}

#[test]
fn with_bgp_a_session_is_held_down_only_while_the_other_gateway_cannot_claim_the_answers() {
    let mut case = Case::healthy().drained(1);
    Arc::make_mut(&mut case.state.policy).bgp =
        Some(Bgp { asn: 64_512, peer_asn: 65_000, networks: Default::default(), secret: None });
    for n in [1, 2] {
        let ping = probe(&format!("bgp-{n}"), Subject::Path(tunnel(n)), &[n], &format!("169.254.{n}.1"));
        Arc::make_mut(&mut case.state.policy)
            .probes
            .push(Probe { kind: ProbeKind::Bgp { peer_asn: None }, ..ping });
        case = case.says("bgp", n, Verdict::Up, 60_000);
    }

    assert_eq!(case.withdraws(), [false, false]);
    assert_eq!(case.clone().says("bgp", 2, Verdict::Unknown, 2_000).withdraws(), [false, false]);
    assert_eq!(case.says("bgp", 2, Verdict::Unknown, 7_000).withdraws(), [true, false]);
}
