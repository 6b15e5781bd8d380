//! The situations for which the page is tested.

use super::canned::{self, WALL, WITNESS};
use arbiter_control::consensus::Role;
use arbiter_control::provider::{ProviderError, ProviderErrorKind};
use arbiter_control::{Snapshot, alarms_about_nodes};
use arbiter_core::command::{Action, Cause, Command, EntryId, Operation, Outcome, Proposal, Stamp};
use arbiter_core::evidence::{InstanceState, Verdict};
use arbiter_core::health;
use arbiter_core::ids::{Epoch, IntentId, LogIndex, NodeId, Term};
use arbiter_core::plan::Lack;
use arbiter_core::policy::{Path, Policy, Route};
use arbiter_core::report::{Carries, Report};
use arbiter_core::state::{ClusterState, Entry, Event};
use arbiter_core::time::{LogMs, UnixMs};
use arbiter_web::day::{self, Day, MINUTES, Row, Seen, Today};
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Situation {
    Well,
    TunnelDown,
    GatewayDead,
    Detour,
    Ec2Gone,
    NoMajority,
    Paused,
    BothDown,
}

use Situation::{BothDown, Detour, Ec2Gone, GatewayDead, NoMajority, Paused, TunnelDown, Well};

/// How long a fault has lasted.
const FAULT_MS: u64 = 192_000;

/// So many minutes ago, the first tunnel was down for a while.
const MORNING: u64 = 1_000;

const LEASE_MS: u64 = 900;

impl Situation {
    pub const ALL: [Self; 8] = [Well, TunnelDown, GatewayDead, Detour, Ec2Gone, NoMajority, Paused, BothDown];

    /// For the names of files.
    pub const fn name(self) -> &'static str {
        match self {
            Well => "well",
            TunnelDown => "tunnel-down",
            GatewayDead => "gateway-dead",
            Detour => "detour",
            Ec2Gone => "ec2-gone",
            NoMajority => "no-majority",
            Paused => "paused",
            BothDown => "both-down",
        }
    }

    /// What a node knows in this situation. The planner makes the verdicts and alarms, as in a real node.
    pub fn snapshot(self) -> Snapshot {
        let policy = canned::policy();
        let moved = matches!(self, TunnelDown | GatewayDead);
        let (second, home) = (policy.paths[1].clone(), |route: &Route| route.paths[0].clone());
        let mut state =
            canned::state_on(&policy, |route| if moved { second.id.clone() } else { home(route) });
        record_move(&mut state, &policy, MORNING * 60_000, 1, Cause::Failover);
        record_move(&mut state, &policy, (MORNING - 27) * 60_000, 0, Cause::Failback);
        if moved {
            record_move(&mut state, &policy, FAULT_MS, 1, Cause::Failover);
        }
        if self == Paused {
            pause(&mut state);
        }
        let mut reports = canned::reports(&policy);
        reports.iter_mut().for_each(|(report, age_ms)| self.change_report(report, age_ms));
        let mut evidence = canned::evidence(&policy, &reports);
        for (route, seen) in &mut evidence.routes {
            let path = state.assignments.get(route).and_then(|assigned| policy.path(&assigned.path));
            seen.target = path.map(|path| path.target.clone());
            seen.age_ms = if self == Ec2Gone { FAULT_MS } else { seen.age_ms };
        }
        if let Some(instance) =
            evidence.instances.get_mut(&policy.gateways[0].id).filter(|_| self == GatewayDead)
        {
            (instance.state, instance.state_for_ms) = (InstanceState::Stopped, FAULT_MS);
        }
        let lack = match self {
            Ec2Gone => Lack::Provider,
            NoMajority => Lack::Majority { working: 1, voters: 3 },
            _ => Lack::Nothing,
        };
        let mut snapshot = canned::snapshot_with(state, reports, evidence, lack);
        if self == Ec2Gone {
            snapshot.describe_ok_age_ms = Some(FAULT_MS);
            snapshot.provider_error = Some(ProviderError {
                kind: ProviderErrorKind::Unreachable,
                operation: "DescribeRouteTables".to_owned(),
                code: "Timeout".to_owned(),
                message: "no answer within 3s".to_owned(),
            });
        }
        if self == NoMajority {
            snapshot.me = NodeId(1);
            (snapshot.leader, snapshot.epoch, snapshot.plan_age_ms) = (None, None, None);
            (snapshot.view.role, snapshot.view.leader, snapshot.view.quorum_acked_ms) =
                (Role::Follower, None, None);
        }
        snapshot.alarms.extend(alarms_about_nodes(&snapshot, LEASE_MS));
        snapshot.add_traffic_alarm();
        health::sort(&mut snapshot.alarms);
        snapshot
    }

    /// The last 24 hours in this situation.
    pub fn today(self, snapshot: &Snapshot) -> Today {
        Today::of(snapshot, day_of(snapshot))
    }

    fn change_report(self, report: &mut Report, age_ms: &mut Option<u64>) {
        let silent = match self {
            GatewayDead => report.node == NodeId(1),
            NoMajority => report.node != NodeId(1),
            _ => false,
        };
        if silent {
            *age_ms = Some(FAULT_MS);
        }
        if self == NoMajority && report.node == NodeId(1) {
            *age_ms = Some(0);
        }
        let down: &[&str] = match self {
            TunnelDown | Detour => &["tunnel-1"],
            GatewayDead => &["tunnel-1", "strongswan-1"],
            NoMajority => &["strongswan-2"],
            BothDown => &["tunnel-1", "tunnel-2"],
            Well | Ec2Gone | Paused => &[],
        };
        for probe in down {
            if let Some(probe) = report.probes.get_mut(&(*probe).into()) {
                (probe.state, probe.for_ms, probe.loss_permille) = (Verdict::Down, FAULT_MS, 1_000);
                probe.answered_age_ms = Some(FAULT_MS);
            }
        }
        let tunnel = format!("tunnel-{}", report.node.0);
        let works =
            report.probes.get(&tunnel.as_str().into()).is_some_and(|probe| probe.state == Verdict::Up);
        if works {
            let carries =
                Carries { received: 4_100_000, sent: 830_000 * report.node.0, ..Carries::default() };
            report.traffic.insert(tunnel.as_str().into(), carries);
        }
        if self == Detour && report.node == NodeId(1) {
            report.detour.through = [(
                arbiter_core::destination::Destination::parse("10.10.0.0/16").unwrap(),
                "strongswan-2".into(),
            )]
            .into();
        }
    }
}

fn pause(state: &mut ClusterState) {
    let operation = Operation::Pause { reason: "upgrade of router-1".to_owned(), for_ms: Some(1_800_000) };
    let command = Command::Operator {
        stamp: Stamp { epoch: Epoch(2), elapsed_ms: 61_000 },
        request: "1".to_owned(),
        by: "anna".to_owned(),
        operation,
    };
    let entry = EntryId { index: LogIndex(state.applied.index.0 + 1), term: Term(7), node: WITNESS };
    state.apply(entry, &Proposal { wall_ms: UnixMs(WALL.0 - 60_000), command });
}

/// A move of the first route, which ended with success.
fn record_move(state: &mut ClusterState, policy: &Policy, ago_ms: u64, to: usize, cause: Cause) {
    let (route, to, from) = (&policy.routes[0], &policy.paths[to], &policy.paths[1 - to]);
    let id = IntentId { epoch: Epoch(2), number: state.history.len() as u64 };
    let action = Action::SetRoute {
        route: route.id.clone(),
        before: Some(from.target.clone()),
        path: to.id.clone(),
        after: to.target.clone(),
        key: None,
    };
    let reasons = vec![format!("{} is Up", to.id)];
    let intended = Event::Intended {
        id,
        action: action.clone(),
        from: Some(from.id.clone()),
        cause,
        reasons,
        evidence: None,
    };
    let ended = Event::Ended { id, action, outcome: Outcome::Done, repeats: 0 };
    for (event, after_ms) in [(intended, 0), (ended, 170)] {
        let wall_ms = UnixMs(WALL.0 - ago_ms + after_ms);
        let entry = Entry { index: state.applied.index, epoch: Epoch(2), at: LogMs(0), wall_ms, event };
        state.history.push_back(Arc::new(entry));
    }
}

/// The day of these paths: the tunnel of the first gateway was down for 22 minutes in the morning. Traffic is low at night.
fn day_of(snapshot: &Snapshot) -> Day {
    let mut day = Day::default();
    for ago in (0..MINUTES).rev() {
        let hour = 24 - ago / 60;
        let load = 100_000 + 300_000 * hour.min(24 - hour.min(24)) + 7_919 * ago % 200_000;
        let one = |path: &Path| {
            let judged = &snapshot.plan.paths[&path.id];
            let is_first = path.id == snapshot.state.policy.paths[0].id;
            let morning = is_first && (MORNING - 21..=MORNING).contains(&ago);
            let seen = match judged.verdict {
                _ if morning => Seen::Down,
                Verdict::Down if judged.for_ms / 60_000 >= ago => Seen::Down,
                Verdict::Unknown if judged.for_ms / 60_000 >= ago => Seen::Unsure,
                _ => Seen::Up,
            };
            let (received, sent) = if seen == Seen::Up { (3 * load, load) } else { (0, 0) };
            (Row::Path(path.id.clone()), (seen, Some(Carries { received, sent, ..Carries::default() })))
        };
        let mut rows: BTreeMap<_, _> = snapshot.state.policy.paths.iter().map(one).collect();
        let traffic = if ago <= FAULT_MS / 60_000 { day::of_traffic(snapshot) } else { Seen::Up };
        rows.insert(Row::Traffic, (traffic, None));
        day.add(UnixMs(snapshot.wall_ms.0 - ago * 60_000), 60, &rows);
    }
    day
}
