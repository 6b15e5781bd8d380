use super::*;
use arbiter_core::assessment::{Assessment, Fault, Place, Source};
use arbiter_core::bgp_exchange::RouterSignal;
use arbiter_core::command::Outcome;
use arbiter_core::flow::Traffic;
use arbiter_core::forwarded::Loss;
use arbiter_core::ids::{IntentId, LogIndex};
use arbiter_core::rules::proves;
use arbiter_core::state::{Assignment, HoldDown, OwnIntent, Reason};
use arbiter_core::time::LogMs;
use arbiter_reference::{assignment, eni, gateway, healthy, probe, route, tunnel, without_probes};
use std::sync::Arc;

const VPC: &str = "172.16.0.0/16";
const SUBNETS: [&str; 2] = ["172.16.3.0/24", "172.16.4.0/24"];

fn network(text: &str) -> Destination {
    Destination::parse(text).unwrap()
}

/// What a gateway of the reference case knows.
#[derive(Clone)]
struct Case {
    state: ClusterState,
    evidence: Evidence,
    flows: Flows,
    reports: Vec<(Report, Option<u64>)>,
    /// Of the first route.
    fault: Option<Fault>,
}

impl Case {
    fn at_home() -> Self {
        let mut policy = without_probes();
        policy.bgp = Some(Bgp { asn: 64_512, peer_asn: 65_000, networks: vec![network(VPC)], secret: None });
        policy
            .routes
            .iter_mut()
            .zip(SUBNETS)
            .for_each(|(route, subnet)| route.subnets = vec![network(subnet)]);
        for n in [1, 2] {
            let named = |name| {
                probe(&format!("{name}-{n}"), Subject::Path(tunnel(n)), &[n], &format!("169.254.{n}.1"))
            };
            policy.probes.push(named("ping"));
            policy.probes.push(Probe { kind: ProbeKind::Forwarding, ..named("kernel") });
            policy.probes.push(Probe { kind: ProbeKind::Bgp { peer_asn: None }, ..named("bgp") });
        }

        let evidence = healthy(&policy);
        let state = ClusterState { policy: Arc::new(policy), ..ClusterState::default() };
        Self { state, evidence, flows: Flows::new(), reports: Vec::new(), fault: None }
            .moved(1, 1)
            .moved(2, 2)
    }

    fn moved(self, n: u64, to: u64) -> Self {
        let mut case = self.called(n, to, Some(Outcome::Done));
        case.flows.insert(route(n), Traffic { path: Some(tunnel(to)), ..Traffic::default() });
        case
    }

    /// The next entry of the log assigns this route to this tunnel.
    fn called(mut self, n: u64, to: u64, outcome: Option<Outcome>) -> Self {
        let index =
            LogIndex(self.state.assignments.values().map(|known| known.index.0).max().unwrap_or(0) + 1);
        let id = IntentId { epoch: self.state.tenure.epoch, number: 1 };
        let call = OwnIntent { id, before: None, after: eni(to), at: Default::default(), outcome, by: None };
        self.state.assignments.insert(route(n), Assignment { index, own: [call].into(), ..assignment(to) });
        self
    }

    fn down(self, probe: &str, n: u64) -> Self {
        self.with(probe, n, Verdict::Down)
    }

    fn with(mut self, probe: &str, n: u64, state: Verdict) -> Self {
        let probes = &mut self.evidence.nodes.get_mut(&NodeId(n)).unwrap().probes;
        probes.get_mut(&ProbeId(format!("{probe}-{n}"))).unwrap().state = state;
        self
    }

    fn shutting_down(mut self, n: u64) -> Self {
        let session = self.state.policy.bgp_session(&tunnel(n)).unwrap();
        let probes = &mut self.evidence.nodes.get_mut(&NodeId(n)).unwrap().probes;
        probes.get_mut(&session.id).unwrap().router_signal = Some(RouterSignal::GracefulShutdown);
        self
    }

    /// Of the second path.
    fn with_fault(self, source: Source) -> Self {
        let (loss, place) = (Loss::Everything, Place::Beyond);
        Self { fault: Some(Fault { loss, place, source, path: tunnel(2), for_ms: 0, age_ms: 0 }), ..self }
    }

    fn announced(&self, n: u64) -> BTreeMap<Destination, u32> {
        self.announcement(n).session.announced
    }

    fn announcement(&self, n: u64) -> Announcement {
        let Self { state, evidence, flows, reports, fault } = self;
        let policy = &state.policy;
        let mut paths: BTreeMap<_, _> = policy
            .paths
            .iter()
            .map(|path| (path.id.clone(), verdict::path(policy, evidence, path)))
            .collect();
        if let Some(fault) = fault {
            let assessed = &mut paths.get_mut(&fault.path).unwrap().assessed;
            assessed.routes.insert(route(1), Assessment::Fails(fault.clone()));
        }

        let inputs = AnnouncementInputs { address: None, state, evidence, paths: &paths, flows, reports };
        inputs.announcement(policy.bgp_session(&tunnel(n)).unwrap()).unwrap()
    }
}

/// The gateway that a router chooses for each subnet, if the two gateways know this.
fn chosen(first: &Case, second: &Case) -> [u64; 2] {
    SUBNETS.map(|subnet| {
        let (one, two) = (first.announced(1)[&network(subnet)], second.announced(2)[&network(subnet)]);
        assert_ne!(one, two, "{subnet}");
        if one < two { 1 } else { 2 }
    })
}

#[test]
fn each_subnet_follows_its_route_whichever_gateway_is_stale() {
    proves("bgp.follows-the-packets");
    let mut history = vec![Case::at_home()];
    for (n, to, expected) in [(1, 2, [2, 2]), (2, 1, [2, 1]), (1, 1, [1, 1]), (2, 2, [1, 2])] {
        let now = history.last().unwrap().clone().moved(n, to);
        history.push(now.clone());
        for stale in &history {
            assert_eq!((chosen(stale, &now), chosen(&now, stale)), (expected, expected));
        }
    }
}

#[test]
fn only_the_answers_of_a_failover_move_before_ec2_has_answered() {
    let planned = Case::at_home().called(1, 2, None);
    assert_eq!(chosen(&planned, &planned), [1, 2]);
    assert_eq!(chosen(&Case::at_home(), &planned.clone().down("ping", 1)), [2, 2]);
    assert_eq!(chosen(&planned, &Case::at_home().moved(1, 2)), [2, 2]);
}

#[test]
fn answers_follow_a_detour_although_the_cut_tunnel_keeps_its_claim() {
    let mut cut = Case::at_home().down("ping", 1);
    assert_eq!(chosen(&Case::at_home(), &cut), [1, 2]);

    let mut report = Report { node: NodeId(1), ..Report::default() };
    report.detour.through.insert(network("10.10.0.0/16"), gateway(2));
    cut.reports.push((report, Some(0)));
    assert_eq!(chosen(&Case::at_home(), &cut), [2, 2]);
}

#[test]
fn gateways_that_forward_nothing_keep_only_a_last_resort() {
    proves("bgp.last-resort");
    let case = Case::at_home().down("kernel", 1).down("kernel", 2);
    for n in [1, 2] {
        assert_eq!(case.announced(n), [(network(VPC), Bgp::MED_OF_LAST_RESORT)].into());
    }
}

fn gains_by_failover(case: &Case) -> Option<bool> {
    case.announcement(1).others.gains_by_failover
}

#[test]
fn a_standby_is_no_refuge_if_it_drops_all_routes_that_would_come() {
    proves("bgp.dropping-standby");
    let mut remembered = Case::at_home();
    remembered.state.assignments.get_mut(&route(1)).unwrap().losses.insert(tunnel(2), Loss::Everything);
    assert_eq!(gains_by_failover(&remembered), Some(true), "without a hold-down");
    remembered.state.hold_downs.insert(tunnel(2), HoldDown::new(Reason::BlackHole, 1, eni(2), LogMs(0)));

    let faulty = Case::at_home().with_fault(Source::HostAndUsers { host: [10, 10, 3, 10].into() });
    assert_eq!([&remembered, &faulty].map(gains_by_failover), [Some(false); 2]);
    assert_eq!(gains_by_failover(&faulty.clone().moved(2, 1)), Some(true), "a healthy route leaves first");
    assert_eq!(gains_by_failover(&faulty.moved(1, 2)), Some(false), "the dropped one may return");

    assert_eq!(gains_by_failover(&Case::at_home().with_fault(Source::LinkPings)), Some(true));
    assert_eq!(
        gains_by_failover(&Case::at_home().with("bgp", 2, Verdict::Unknown)),
        Some(false),
        "without a session"
    );
}

#[test]
fn a_standby_whose_node_is_silent_or_starts_gives_no_answer() {
    let mut silent = Case::at_home();
    silent.evidence.nodes.get_mut(&NodeId(2)).unwrap().age_ms = Some(5_000);
    let starting = Case::at_home().with("ping", 2, Verdict::Unknown);
    assert_eq!([&silent, &starting].map(gains_by_failover), [None; 2]);
}

#[test]
fn a_standby_withdraws_the_subnets_that_stay_with_a_router_in_graceful_shutdown() {
    proves("bgp.dropping-standby");
    let offered = |case: &Case| SUBNETS.map(|subnet| case.announced(2).contains_key(&network(subnet)));
    let shutting_down = Case::at_home().shutting_down(1);
    assert_eq!(offered(&shutting_down), [true, true]);

    let kept = shutting_down.with("bgp", 1, Verdict::Unknown);
    assert_eq!(offered(&kept), [false, true]);
    assert!(kept.moved(2, 1).announced(2).values().all(|med| *med == Bgp::MED_OF_LAST_RESORT));
}

#[test]
fn a_standby_gives_way_to_the_static_route_of_a_working_home_without_a_session() {
    let gives_way =
        |case: &Case| SUBNETS.map(|subnet| case.announced(2)[&network(subnet)] == Bgp::MED_OF_LAST_RESORT);
    let lost = Case::at_home().with("bgp", 1, Verdict::Unknown);

    assert_eq!(gives_way(&Case::at_home()), [false, false]);
    assert_eq!(gives_way(&lost), [true, false]);
    assert_eq!(gives_way(&lost.clone().moved(2, 1)), [true, false]);
    assert_eq!(gives_way(&lost.clone().down("ping", 1)), [false, false]);
    assert_eq!(gives_way(&lost.down("ping", 1).down("ping", 2)), [true, false]);
}

/// What a gateway announces for the first subnet while it learns of these cases, without repetitions.
fn updates(n: u64, cases: &[Case]) -> Vec<u32> {
    let mut last = cases[0].announcement(n);
    let mut meds = Vec::new();
    for case in cases {
        let mut next = case.announcement(n);
        next.avoid_needless_updates(&last);
        meds.push(next.session.announced[&network(SUBNETS[0])]);
        last = next;
    }
    meds.dedup();
    meds
}

#[test]
fn a_move_takes_one_update_from_each_gateway() {
    proves("bgp.one-update-a-move");
    let home = Case::at_home();
    let away = home.clone().moved(1, 2);
    let cases = [
        home.clone(),
        home.called(1, 2, None),
        away.clone(),
        away.clone().called(1, 1, None),
        away.moved(1, 1),
    ];

    let roles = |n| updates(n, &cases).into_iter().map(Role::of).collect::<Vec<_>>();
    assert_eq!(roles(1), [Role::Claim, Role::Standby, Role::Claim]);
    assert_eq!(roles(2), [Role::Standby, Role::Claim, Role::Standby]);
}

#[test]
fn a_gateway_that_has_missed_a_move_outweighs_the_claim_of_a_muted_one() {
    let away = Case::at_home().moved(1, 2);
    let back = away.clone().moved(1, 1);
    let stale_claim = away.announced(2)[&network(SUBNETS[0])];

    let meds = updates(1, &[Case::at_home(), back.clone(), back.down("ping", 2)]);
    assert!(meds.last().unwrap() < &stale_claim, "{meds:?}");
}
