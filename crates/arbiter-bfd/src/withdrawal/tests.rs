use super::*;
use arbiter_core::command::Mode;
use arbiter_core::evidence::NodeFacts;
use arbiter_core::policy::Policy;
use arbiter_core::rules::proves;
use arbiter_reference::{gateway, line, probe, tunnel, without_probes};

/// Two gateways, each with a session, a ping of its router, and a probe of its kernel.
#[derive(Clone)]
struct Case {
    state: ClusterState,
    evidence: Evidence,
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
        Self { state, evidence }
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
        let Self { state, evidence } = self;
        let judged = |path: &Path| (path.id.clone(), verdict::path(&state.policy, evidence, path));
        let paths = &state.policy.paths.iter().map(judged).collect();
        [1, 2].map(|n| !Sight { me: NodeId(n), state, evidence, paths }.withdrawn(present).is_empty())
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
        ("it is not heard", cut_off),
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
fn a_bad_line_is_withdrawn_for_a_clearly_better_one_until_its_probation_ends() {
    let case = |first, second| Case::healthy().loses(1, first).loses(2, second);
    assert_eq!(case(&[(36, 60)], &[(0, 60)]).withdraws(), [true, false]);
    assert_eq!(case(&[(12, 600)], &[(8, 600)]).withdraws(), [false; 2]);
    let present = ["bfd-1".into()].into();
    assert_eq!(case(&[(36, 60), (0, 100)], &[(0, 60)]).goes_on_from(&present), [true, false]);
    for ended in [case(&[(36, 60), (0, 200)], &[(0, 60)]), case(&[(36, 60)], &[(36, 60)])] {
        assert_eq!(ended.goes_on_from(&present), [false; 2]);
    }
    assert_eq!(case(&[(36, 60)], &[(0, 60)]).down("ping", 2).goes_on_from(&present), [false, true]);
}
