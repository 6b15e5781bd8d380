//! Canned snapshots of the reference case, as the witness sees it: healthy, with a failure, and before the cluster is formed.

use arbiter_control::consensus::{Peer, Role, View};
use arbiter_control::{Counters, PlanInputs, PreflightResult, Snapshot, Stage, Stages, Validity};
use arbiter_core::command::{Action, Applied, Cause, Command, EntryId, Mode, Outcome, Proposal, Stamp};
use arbiter_core::doctor::Finding;
use arbiter_core::evidence::{Evidence, NodeFacts, ProbeFact, Verdict};
use arbiter_core::flow::{Flows, Watch, WayBack};
use arbiter_core::health::{Alarm, Code};
use arbiter_core::ids::{ClusterId, Epoch, Incarnation, IntentId, LogIndex, NodeId, PathId, RouteId, Term};
use arbiter_core::line::LineQuality;
use arbiter_core::plan::{Lack, plan};
use arbiter_core::policy::{Policy, Route};
use arbiter_core::report::{LogEnd, Report, ReportedProbe};
use arbiter_core::state::ClusterState;
use arbiter_core::time::{LogMs, MonoMs, UnixMs};
use arbiter_proto::v1;
use arbiter_reference::LONG_MS;
use arbiter_web::day::Diary;
use std::path::Path;
use std::sync::Arc;

pub(super) const WITNESS: NodeId = NodeId(3);
pub(super) const WALL: UnixMs = UnixMs(1_767_225_600_000);

pub(crate) fn policy() -> Policy {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../../cluster.example.toml");
    arbiter_config::load(Path::new(file), "witness").expect("the example is valid").config.policy
}

/// A cluster that the witness leads, after its first wait, with each route at home.
fn state(policy: &Policy) -> ClusterState {
    state_on(policy, |route| route.paths[0].clone())
}

/// The same with other paths.
pub(super) fn state_on(policy: &Policy, path: impl Fn(&Route) -> PathId) -> ClusterState {
    let mut state = ClusterState::default();
    let mut index = 0;
    let mut apply = |command| {
        index += 1;
        let entry = EntryId { index: LogIndex(index), term: Term(7), node: WITNESS };
        let wall_ms = UnixMs(WALL.0 - 600_000 + index * 1_000);
        assert_eq!(state.apply(entry, &Proposal { wall_ms, command }), Applied::Accepted);
    };
    apply(Command::Form {
        cluster_id: ClusterId::from("c-1"),
        policy: Box::new(policy.clone()),
        members: policy.nodes.iter().map(|node| (node.id, Incarnation(node.id.0))).collect(),
        mode: Mode::Act,
    });
    apply(Command::BeginEpoch { node: WITNESS });
    let stamp = Stamp { epoch: Epoch(2), elapsed_ms: 60_000 };
    apply(Command::Tick { stamp });
    for route in &policy.routes {
        let (route, path) = (route.id.clone(), path(route));
        apply(Command::Adopt { stamp, route, path, reason: "it is seen there".to_owned() });
    }
    state
}

pub(super) fn reports(policy: &Policy) -> Vec<(Report, Option<u64>)> {
    let report = |node: NodeId| {
        let up = |round_us| ReportedProbe {
            state: Verdict::Up,
            for_ms: LONG_MS,
            last_rtt_us: Some(round_us),
            loss_permille: 0,
            answered_age_ms: Some(40),
            line: Some(LineQuality { round_trip_us: 1_200, ..LineQuality::default() }),
            ..ReportedProbe::default()
        };
        let own = policy.probes.iter().filter(|probe| probe.observers.contains(&node));
        Report {
            node,
            wall_ms: WALL,
            probes: own.zip(1..).map(|(probe, n)| (probe.id.clone(), up(1_200 + n))).collect(),
            describe_ok_age_ms: Some(3_000),
            leader: Some((WITNESS, 20)),
            ..Report::default()
        }
    };
    let age_ms = |node: NodeId| if node == WITNESS { 0 } else { 50 + node.0 };
    policy.nodes.iter().map(|node| (report(node.id), Some(age_ms(node.id)))).collect()
}

pub(super) fn evidence(policy: &Policy, reports: &[(Report, Option<u64>)]) -> Evidence {
    let facts = |(report, age_ms): &(Report, Option<u64>)| {
        let probe = |(id, probe): (&_, &ReportedProbe)| {
            (
                Clone::clone(id),
                ProbeFact { line: probe.line.clone(), ..ProbeFact::new(probe.state, probe.for_ms) },
            )
        };
        let probes = report.probes.iter().map(probe).collect();
        (
            report.node,
            NodeFacts {
                age_ms: *age_ms,
                heard_for_ms: LONG_MS,
                ending: report.ending,
                probes,
                ..NodeFacts::default()
            },
        )
    };
    Evidence { nodes: reports.iter().map(facts).collect(), ..arbiter_reference::healthy(policy) }
}

fn snapshot_of(state: ClusterState, reports: Vec<(Report, Option<u64>)>) -> Snapshot {
    let evidence = evidence(&state.policy, &reports);
    snapshot_with(state, reports, evidence, Lack::Nothing)
}

pub(super) fn snapshot_with(
    state: ClusterState,
    reports: Vec<(Report, Option<u64>)>,
    evidence: Evidence,
    lack: Lack,
) -> Snapshot {
    let now = LogMs(state.log_now().0 + 60_000);
    let inputs = PlanInputs { now, lack, ..PlanInputs::default() };
    let plan = plan(&inputs.situation(&state, &evidence));
    let mut snapshot = Snapshot {
        me: WITNESS,
        leader: Some(WITNESS),
        flows: Flows::new(),
        validity: Validity::default(),
        wall_ms: WALL,
        view: View {
            role: Role::Leader,
            term: Term(7),
            leader: Some(WITNESS),
            quorum_acked_ms: Some(30),
            last_log: LogEnd { term: Term(1), leader: NodeId(1), index: LogIndex(5) },
            not_admitted: false,
            applied: 5,
            voters: evidence.voters.clone(),
            members: Arc::new(
                evidence
                    .voters
                    .iter()
                    .map(|voter| (*voter, Peer { stores: true, ..Peer::default() }))
                    .collect(),
            ),
            ..View::default()
        },
        epoch: Some(Epoch(2)),
        reports,
        describe_ok_age_ms: Some(3_200),
        provider_error: None,
        provider_failed: vec![],
        provider_problems: vec![],
        without_provider: vec![],
        stages: vec![],
        counters: Counters::default(),
        inputs,
        plan_age_ms: Some(12),
        examined: None,
        alarms: plan.alarms.clone(),
        evidence,
        plan,
        state: Arc::new(state),
    };
    snapshot.watch_traffic(&mut Watch::default(), MonoMs(0));
    snapshot
}

/// Everything works.
pub(crate) fn well() -> Snapshot {
    let policy = policy();
    snapshot_of(state(&policy), reports(&policy))
}

/// The same at a site that follows the routes, and whose hosts reply to probes.
pub(super) fn well_and_measured() -> Snapshot {
    let policy = policy();
    let reports = reports(&policy);
    let mut evidence = evidence(&policy, &reports);
    evidence.nodes.values_mut().for_each(|facts| facts.has_follower = true);

    let mut snapshot = snapshot_with(state(&policy), reports, evidence, Lack::Nothing);
    snapshot.flows.values_mut().for_each(|traffic| traffic.way_back = WayBack::Checked);
    snapshot
}

/// Tunnel 1 is down, texts of EC2 and of a probe contain markup, and a call has just ended.
pub(crate) fn trouble() -> Snapshot {
    let policy = policy();
    let mut reports = reports(&policy);
    for (report, _) in &mut reports {
        if let Some(probe) = report.probes.get_mut(&"tunnel-1".into()) {
            probe.state = Verdict::Down;
            probe.for_ms = 300;
            probe.loss_permille = 41;
            probe.answered_age_ms = Some(420);
            probe.error = Some("no route to <b>host</b> & \"beyond\"".to_owned());
        }
    }
    let mut snapshot = snapshot_of(state(&policy), reports);
    snapshot.alarms.insert(0, Alarm::new(Code::ProviderDenied, "witness", "<script>alert('no')</script>"));
    snapshot.add_traffic_alarm();
    let action = Action::SetRoute {
        route: RouteId::from("private-1"),
        before: None,
        path: PathId::from("tunnel-2"),
        after: policy.paths[1].target.clone(),
        key: None,
    };
    snapshot.counters.call_ended(&action, &Outcome::Done);
    for n in 0..3 {
        snapshot.counters.call_ended(&action, &Outcome::NoAnswer { message: n.to_string() });
    }
    let alarm = Alarm::new(Code::NoElasticIp, "strongswan-2", "interface eni-2d75e606");
    let said_by = vec!["strongswan-2".to_owned(), "witness".to_owned()];
    snapshot.examined = Some(PreflightResult {
        age_ms: 754_000,
        nodes: said_by.clone(),
        findings: vec![Finding { alarm: alarm.clone(), said_by }],
    });
    snapshot.alarms.push(alarm);
    for (stage, ms) in Stage::ALL.into_iter().zip([14, 9, 0, 152]) {
        snapshot.counters.stage_took(stage, ms);
    }
    snapshot.counters.planned();
    snapshot.counters.planned();
    snapshot.stages.push(Stages {
        id: IntentId { epoch: Epoch(2), number: 1 },
        action,
        cause: Cause::Failover,
        proposed: MonoMs(1_000),
        evidence_for_ms: 14,
        committed_ms: Some(9),
        called_ms: Some(9),
        done_ms: Some(161),
        outcome: Some(Outcome::Done),
    });
    snapshot
}

/// Everything is `Up`, and this is the line of tunnel 1.
pub(super) fn with_line(line: Option<&LineQuality>) -> Snapshot {
    let policy = policy();
    let mut reports = reports(&policy);
    for probe in reports.iter_mut().filter_map(|(report, _)| report.probes.get_mut(&"tunnel-1".into())) {
        probe.line = line.cloned();
    }
    snapshot_of(state(&policy), reports)
}

/// That of a node which has seen this for half a minute.
pub(super) fn diary(snapshot: &Snapshot) -> Diary {
    let diary = Diary::default();
    std::iter::repeat_n(snapshot, 30).for_each(diary.clone().writer());
    diary
}

/// A node without a cluster.
pub(super) fn nothing() -> Snapshot {
    let mut snapshot = snapshot_of(ClusterState::default(), vec![]);
    (snapshot.view, snapshot.epoch, snapshot.plan_age_ms, snapshot.describe_ok_age_ms) =
        (View::default(), None, None, None);
    snapshot.leader = None;
    snapshot.inputs.lack = Lack::Majority { working: 0, voters: 0 };
    snapshot
}

/// The answers of the `Admin` service for a snapshot.
pub(super) fn replies(snapshot: &Snapshot) -> (v1::StatusReply, Vec<v1::Event>) {
    let answered = v1::Answered {
        by: snapshot.state.policy.node_name(snapshot.me),
        linearizable: snapshot.view.leader.is_some() || snapshot.state.cluster_id.is_none(),
        cluster: snapshot.state.policy.cluster.clone(),
        stale_because: String::new(),
        wall_ms: snapshot.wall_ms.0,
        applied: snapshot.state.applied.index.0,
    };
    let events = crate::admin::events::newest(&snapshot.state, 0, 30, "");
    (crate::admin::status::reply(snapshot, &diary(snapshot).lines(), answered), events)
}
