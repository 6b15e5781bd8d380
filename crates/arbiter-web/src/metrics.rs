//! The metrics of a node.
//!
//! The number of label values is bounded: ids of the policy in force, codes, and fixed lists. Texts of peers or of EC2 never
//! become labels.

use super::exposition::{Exposition, flag, number};
use super::health;
use super::line::{self, LineDays};
use arbiter_control::{BOUNDS_MS, Counters, Histogram, PreflightResult, Snapshot, Stage};
use arbiter_core::command::Mode;
use arbiter_core::evidence::Verdict;
use arbiter_core::flow::Flow;
use arbiter_core::health::{Code, Severity};
use arbiter_core::majority::majority_of;
use arbiter_core::report::{Carries, ReportedProbe};
use arbiter_core::verdict::Judgement;
use arbiter_proto::v1::{LineDay, LineFigures, LineGrade};
use prometheus::proto::MetricType::{COUNTER, GAUGE, HISTOGRAM};
use std::collections::{BTreeMap, BTreeSet};

const GRADES: [(LineGrade, &str); 4] = [
    (LineGrade::Good, "good"),
    (LineGrade::OnProbation, "on-probation"),
    (LineGrade::Bad, "bad"),
    (LineGrade::Unknown, "unknown"),
];

const VERDICTS: [(Verdict, &str); 3] =
    [(Verdict::Up, "up"), (Verdict::Unknown, "unknown"), (Verdict::Down, "down")];

/// All metrics in Prometheus' text format, except for the certificate and the last 24 hours.
pub fn write(snapshot: &Snapshot, lease_ms: u64) -> String {
    let mut text = Exposition::default();
    text.family("arbiter_build_info", GAUGE, "The running version, as a label; the value is always 1.")
        .sample(&[("version", env!("CARGO_PKG_VERSION"))], 1.0);
    consensus(&mut text, snapshot, lease_ms);
    traffic(&mut text, snapshot);
    flows(&mut text, snapshot);
    verdicts(&mut text, snapshot);
    lines(&mut text, snapshot);
    tunnels(&mut text, snapshot);
    alarms(&mut text, snapshot);
    probes(&mut text, snapshot);
    acting(&mut text, snapshot);
    text.into_text()
}

/// The metric of the node's certificate; empty if it has none.
pub fn certificate(days_left: Option<u64>) -> String {
    let mut text = Exposition::default();
    if let Some(days) = days_left {
        let help = "Whole days until this node's certificate expires; other nodes refuse an expired one.";
        text.gauge("arbiter_certificate_days_left", help, number(days));
    }
    text.into_text()
}

/// The metrics of the last 24 hours.
pub fn line_days(days: &LineDays) -> String {
    let mut text = Exposition::default();
    let mut family = |name, help, value: fn(&LineDay) -> Option<f64>| {
        of_paths(&mut text, name, help, days.iter().map(|(id, day)| (id.as_str(), value(day))));
    };
    let help = "Time of the last 24 hours for which this node has measurements of a path.";
    family("arbiter_path_measured_seconds", help, |day| Some(seconds(day.for_ms)));
    let help = "Mean loss of a path in the last 24 hours.";
    family("arbiter_path_mean_loss_ratio", help, |day| day.mean.map(loss));
    let help = "Loss of a path in the worst minute of the last 24 hours.";
    family("arbiter_path_worst_loss_ratio", help, |day| day.worst.map(loss));
    let help = "Mean round trip of a path in the last 24 hours.";
    family("arbiter_path_mean_rtt_seconds", help, |day| day.mean.map(round_trip));
    let help = "Round trip of a path in the slowest minute of the last 24 hours.";
    family("arbiter_path_worst_rtt_seconds", help, |day| day.worst.map(round_trip));
    text.into_text()
}

fn lines(text: &mut Exposition, snapshot: &Snapshot) {
    let paths = snapshot.state.policy.paths.iter();
    let lines: Vec<_> = paths.map(|path| (path.id.as_str(), line::now(snapshot, path))).collect();
    let help = "The quality of a path's link: 1 for its grade, 0 for the others.";
    let mut family = text.family("arbiter_path_line", GAUGE, help);
    for (id, (holds, _)) in &lines {
        for (grade, word) in GRADES {
            family.sample(&[("path", id), ("grade", word)], flag(grade == *holds));
        }
    }
    let each =
        |value: fn(LineFigures) -> f64| lines.iter().map(move |(id, (_, line))| (*id, line.map(value)));
    let help = "Loss of a path, there and back; absent while nothing measures it.";
    of_paths(text, "arbiter_path_loss_ratio", help, each(loss));
    let help = "Smoothed round trip of a path; absent while nothing measures it.";
    of_paths(text, "arbiter_path_rtt_seconds", help, each(round_trip));
}

fn of_paths<'a>(
    text: &mut Exposition,
    name: &'static str,
    help: &str,
    values: impl Iterator<Item = (&'a str, Option<f64>)>,
) {
    let mut family = text.family(name, GAUGE, help);
    for (id, value) in values.filter_map(|(id, value)| Some((id, value?))) {
        family.sample(&[("path", id)], value);
    }
}

fn loss(line: LineFigures) -> f64 {
    f64::from(line.loss_permille) / 1e3
}

fn round_trip(line: LineFigures) -> f64 {
    number(line.round_trip_us) / 1e6
}

fn consensus(text: &mut Exposition, snapshot: &Snapshot, lease_ms: u64) {
    let (state, view) = (&snapshot.state, &snapshot.view);
    let voters = view.voters.len();
    let needed = if voters == 0 { 0 } else { majority_of(voters) };
    let heard = snapshot.working_voters().len();
    let epoch = snapshot.epoch.unwrap_or(state.tenure.epoch).0;
    text.gauge(
        "arbiter_leader",
        "1 if this node is the leader, its epoch has begun and a majority acknowledges it, as in /leader.",
        flag(health::leader(snapshot, lease_ms).good),
    );
    text.gauge("arbiter_leader_known", "1 if this node knows a leader.", flag(snapshot.leader.is_some()));
    text.gauge("arbiter_voters", "Number of voters.", count(voters));
    text.gauge(
        "arbiter_quorum_voters",
        "Voters that form a majority; 0 before the cluster is formed.",
        count(needed),
    );
    text.gauge(
        "arbiter_voters_heard",
        "Voters of which this node has a fresh report, itself included. The leader counts only those that store log entries.",
        count(heard),
    );
    text.gauge("arbiter_term", "The current Raft term.", number(view.term.0));
    text.gauge("arbiter_epoch", "The current epoch; each new leader begins a higher one.", number(epoch));
    text.gauge(
        "arbiter_log_applied_index",
        "The last log index that this node has applied.",
        number(view.applied),
    );
    text.gauge(
        "arbiter_policy_version",
        "The version of the policy in force.",
        number(state.policy_version.0),
    );
    text.gauge(
        "arbiter_quorum_ack_age_seconds",
        "Leader only: time since a majority last acknowledged it.",
        view.quorum_acked_ms.filter(|_| snapshot.epoch.is_some()).map(seconds),
    );
    text.gauge(
        "arbiter_leader_heard_age_seconds",
        "Except on the leader: time since this node last heard the leader.",
        view.leader_heard_ms.filter(|_| view.leader.is_some_and(|leader| leader != snapshot.me)).map(seconds),
    );
    let mut ages = text.family(
        "arbiter_report_age_seconds",
        GAUGE,
        "Maximum age of the newest report that this node has of each node.",
    );
    for node in &state.policy.nodes {
        if let Some((_, Some(age_ms))) = snapshot.report_of(node.id) {
            ages.sample(&[("node", &node.name)], seconds(*age_ms));
        }
    }
}

fn traffic(text: &mut Exposition, snapshot: &Snapshot) {
    let (state, policy) = (&snapshot.state, &snapshot.state.policy);
    let mut right = 0;
    let mut away = 0;
    let mut each = text.family(
        "arbiter_route_right",
        GAUGE,
        "1 if the route is on its committed path, and that path is Up.",
    );
    for route in &policy.routes {
        let view = snapshot.plan.routes.get(&route.id);
        let committed = view.and_then(|view| view.committed.as_ref()).and_then(|id| policy.path(id));
        let is_right = snapshot.is_right(route);
        right += usize::from(is_right);
        away += usize::from(committed.is_some_and(|path| state.home(route) != Some(&path.id)));
        each.sample(&[("route", &route.id.0)], flag(is_right));
    }
    text.gauge("arbiter_routes", "Routes in the policy.", count(policy.routes.len()));
    text.gauge(
        "arbiter_routes_right",
        "Routes that are on their committed path while that path is Up.",
        count(right),
    );
    text.gauge("arbiter_routes_off_home", "Routes whose committed path is not their home path.", count(away));
    text.gauge(
        "arbiter_routes_drifted",
        "Routes that somebody else moved away from their committed path.",
        count(snapshot.plan.drift.len()),
    );
    text.gauge(
        "arbiter_unsettled_intents",
        "Calls whose outcome is not known yet.",
        count(state.unsettled.len()),
    );
    text.gauge("arbiter_paused", "1 while the cluster is paused.", flag(state.overrides.pause.is_some()));
    text.gauge(
        "arbiter_observing",
        "1 while the cluster is in observe mode.",
        flag(state.overrides.mode == Mode::Observe),
    );
    let mut slot =
        text.family("arbiter_remediating", GAUGE, "1 while the gateway is being stopped and started.");
    for gateway in &policy.gateways {
        let open = state.slot.as_ref().is_some_and(|slot| slot.gateway == gateway.id);
        slot.sample(&[("gateway", &gateway.id.0)], flag(open));
    }
}

fn flows(text: &mut Exposition, snapshot: &Snapshot) {
    let help = "What the traffic of a route does: 1 for what it does now, 0 for the others.";
    let mut family = text.family("arbiter_route_flow", GAUGE, help);
    for (route, traffic) in &snapshot.flows {
        for flow in Flow::ALL {
            family.sample(&[("route", route.as_str()), ("flow", flow.name())], flag(flow == traffic.flow));
        }
    }
}

fn verdicts(text: &mut Exposition, snapshot: &Snapshot) {
    let policy = &snapshot.state.policy;
    let paths = policy.paths.iter().map(|path| (&*path.id.0, snapshot.plan.paths.get(&path.id)));
    one_of_three(
        text,
        "arbiter_path_verdict",
        "Verdict on a path: 1 for the current verdict, 0 for the others.",
        "path",
        paths,
    );
    let gateways =
        policy.gateways.iter().map(|gateway| (&*gateway.id.0, snapshot.plan.gateways.get(&gateway.id)));
    one_of_three(
        text,
        "arbiter_gateway_verdict",
        "Verdict on a gateway: 1 for the current verdict, 0 for the others.",
        "gateway",
        gateways,
    );
}

fn one_of_three<'a>(
    text: &mut Exposition,
    name: &'static str,
    help: &str,
    label: &'static str,
    judged: impl Iterator<Item = (&'a str, Option<&'a Judgement>)>,
) {
    let mut family = text.family(name, GAUGE, help);
    for (id, judgement) in judged {
        let holds = judgement.map_or(Verdict::Unknown, |judgement| judgement.verdict);
        for (verdict, word) in VERDICTS {
            family.sample(&[(label, id), ("verdict", word)], flag(verdict == holds));
        }
    }
}

/// Only the tunnels of this node's gateway: every node exports its own, so that each sample exists once.
fn tunnels(text: &mut Exposition, snapshot: &Snapshot) {
    let own = snapshot.report_of(snapshot.me).map(|(report, _)| &report.traffic);
    let paths = snapshot.state.policy.paths.iter();
    let carried: Vec<_> = paths.filter_map(|path| Some((&*path.id.0, own?.get(&path.id)?))).collect();
    let mut family = |name, kind, help, value: [fn(&Carries) -> u64; 2]| {
        let mut family = text.family(name, kind, help);
        for (path, carries) in &carried {
            for (direction, value) in ["received", "sent"].into_iter().zip(value) {
                family.sample(&[("path", path), ("direction", direction)], number(value(carries)));
            }
        }
    };
    family(
        "arbiter_tunnel_bytes_total",
        COUNTER,
        "Bytes that a tunnel of this node's gateway has carried since the node was started.",
        [|carries| carries.received_total, |carries| carries.sent_total],
    );
    family(
        "arbiter_tunnel_bytes_per_second",
        GAUGE,
        "What a tunnel of this node's gateway carries now.",
        [|carries| carries.received, |carries| carries.sent],
    );
}

/// Every code has a sample, even with the value 0, so that alert expressions always have data.
fn alarms(text: &mut Exposition, snapshot: &Snapshot) {
    let mut raised: BTreeMap<Code, usize> = BTreeMap::new();
    for alarm in &snapshot.alarms {
        *raised.entry(alarm.code).or_default() += 1;
    }
    let mut family = text.family("arbiter_alarms", GAUGE, "Active alarms that this node knows, by code.");
    for code in Code::ALL {
        let raised = raised.get(code).copied().unwrap_or(0);
        family.sample(&[("code", code.name()), ("urgency", code.urgency().name())], count(raised));
    }
    subjects(text, snapshot);
    examination(text, snapshot);
}

/// So that an alert can say what it is about.
fn subjects(text: &mut Exposition, snapshot: &Snapshot) {
    let policy = &snapshot.state.policy;
    let names: BTreeSet<&str> = (policy.routes.iter().map(|it| it.id.as_str()))
        .chain(policy.paths.iter().map(|it| it.id.as_str()))
        .chain(policy.gateways.iter().map(|it| it.id.as_str()))
        .chain(policy.probes.iter().map(|it| it.id.as_str()))
        .chain(policy.nodes.iter().map(|it| it.name.as_str()))
        .chain(policy.receivers.iter().map(|it| it.name.as_str()))
        .collect();
    let raised: BTreeSet<_> =
        snapshot.alarms.iter().map(|it| (it.code, names.get(it.subject.as_str()))).collect();
    let help = "1 for each active alarm, with what it is about if that has a name in the policy.";
    let mut family = text.family("arbiter_alarm_active", GAUGE, help);
    for (code, subject) in raised {
        let labels = [("code", code.name())].into_iter().chain(subject.map(|subject| ("subject", *subject)));
        family.sample(&labels.collect::<Vec<_>>(), 1.0);
    }
}

fn examination(text: &mut Exposition, snapshot: &Snapshot) {
    let examined = snapshot.examined.as_ref();
    text.gauge(
        "arbiter_examination_age_seconds",
        "Leader only: time since the last preflight check of all nodes; absent before the first one.",
        examined.map(|examined| seconds(examined.age_ms)),
    );
    text.gauge(
        "arbiter_examined_nodes",
        "Leader only: nodes that the last preflight check reached.",
        examined.map(|examined| count(examined.nodes.len())),
    );
    let mut family = text.family(
        "arbiter_examination_findings",
        GAUGE,
        "Leader only: findings of the last preflight check, by urgency; `arbiterctl doctor` lists them.",
    );
    // The urgency `info` never counts as a finding.
    for urgency in Severity::ALL.into_iter().filter(|urgency| *urgency > Severity::Info) {
        let of = |examined: &PreflightResult| {
            examined.findings.iter().filter(|finding| finding.alarm.code.urgency() == urgency).count()
        };
        if let Some(found) = examined.map(of) {
            family.sample(&[("urgency", urgency.name())], count(found));
        }
    }
}

/// Only this node's own probes: every node exports its own, so that each sample exists once.
fn probes(text: &mut Exposition, snapshot: &Snapshot) {
    let own = snapshot.report_of(snapshot.me);
    let reported: Vec<(&str, &ReportedProbe)> = snapshot
        .state
        .policy
        .probes
        .iter()
        .filter(|probe| probe.observers.contains(&snapshot.me))
        .filter_map(|probe| Some((&*probe.id.0, own?.0.probes.get(&probe.id)?)))
        .collect();
    let mut family = |name, help, value: fn(&ReportedProbe) -> Option<f64>| {
        let mut family = text.family(name, GAUGE, help);
        for (id, probe) in &reported {
            if let Some(value) = value(probe) {
                family.sample(&[("probe", id)], value);
            }
        }
    };
    family(
        "arbiter_probe_up",
        "1 if a probe of this node is Up, 0 if it is Down; absent while it is Unknown.",
        |probe| match probe.state {
            Verdict::Up => Some(1.0),
            Verdict::Down => Some(0.0),
            Verdict::Unknown => None,
        },
    );
    family("arbiter_probe_rtt_seconds", "Round trip of the last answer to a probe of this node.", |probe| {
        probe.last_rtt_us.map(|us| number(us) / 1e6)
    });
    family("arbiter_probe_loss_ratio", "Share of the last hundred attempts without an answer.", |probe| {
        Some(f64::from(probe.loss_permille) / 1e3)
    });
    family(
        "arbiter_probe_answer_age_seconds",
        "Time since a probe of this node was last answered.",
        |probe| probe.answered_age_ms.map(seconds),
    );
}

fn acting(text: &mut Exposition, snapshot: &Snapshot) {
    let mut calls = text.family(
        "arbiter_calls_total",
        COUNTER,
        "Mutating calls of this process by outcome; no-answer means that the outcome is not known.",
    );
    for action in Counters::ACTIONS {
        for outcome in Counters::OUTCOMES {
            let ended = snapshot.counters.calls(action, outcome);
            calls.sample(&[("action", action), ("outcome", outcome)], number(ended));
        }
    }
    let mut stages = text.family(
        "arbiter_failover_stage_seconds",
        HISTOGRAM,
        "Duration of each stage of a failover: seen (verdict to proposal), committed, called, done.",
    );
    for stage in Stage::ALL {
        let Histogram { buckets, sum_ms } = snapshot.counters.stage(stage);
        let bounds = BOUNDS_MS.iter().map(|ms| Some(seconds(*ms))).chain([None]);
        let buckets: Vec<_> = bounds.zip(buckets).collect();
        stages.histogram(&[("stage", stage.name())], &buckets, seconds(sum_ms));
    }
    text.family(
        "arbiter_plans_total",
        COUNTER,
        "Plans that this process has made and carried out as leader.",
    )
    .sample(&[], number(snapshot.counters.plans()));
    text.gauge(
        "arbiter_plan_age_seconds",
        "Leader only: time since it last planned, or found that its plan still holds.",
        snapshot.plan_age_ms.map(seconds),
    );
    text.gauge(
        "arbiter_provider_read_age_seconds",
        "Time since this node last read EC2 successfully; absent if it never did.",
        snapshot.describe_ok_age_ms.map(seconds),
    );
}

fn count(number_of: usize) -> f64 {
    number(u64::try_from(number_of).unwrap_or(u64::MAX))
}

fn seconds(ms: u64) -> f64 {
    number(ms) / 1e3
}
