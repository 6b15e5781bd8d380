//! Everything that one node knows and plans at one moment, and its alarms about nodes. `status` and `explain` are made from it. Alarms
//! about routes and gateways come with the plan.

use crate::counters::Counters;
use crate::ports::consensus::{Role, View};
use crate::ports::provider::{CLOCK_WRONG_MS, ProviderError, ProviderErrorKind};
use crate::preflight::PreflightResult;
use crate::stages::Stages;
use crate::validity::Validity;
use arbiter_core::by_hand::move_command;
use arbiter_core::command::{Command, EntryId, Operation, Proposal, Stamp};
use arbiter_core::evidence::{Evidence, Verdict};
use arbiter_core::flow::{self, FlowInputs, Flows, Seen, Watch};
use arbiter_core::health::{Alarm, Code};
use arbiter_core::ids::{Epoch, GatewayId, IntentId, LogIndex, NodeId, PathId, ProbeId, ResourceId, RouteId};
use arbiter_core::majority::majority_of;
use arbiter_core::plan::{self, Lack, Plan, Preview, Situation};
use arbiter_core::policy::{Path, Policy, Probe, ProbeKind, Route, Subject};
use arbiter_core::report::{Carries, Denied, Report, ReportedProbe};
use arbiter_core::state::ClusterState;
use arbiter_core::time::{HumanMs, LogMs, MonoMs, UnixMs};
use arbiter_core::verdict::Viability;
use arbiter_core::verdict::bgp::ANNOUNCES_WITHIN_MS;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A probe that gets answers has had one after this time, also at the start of all nodes.
const FIRST_ANSWER_WITHIN_MS: u64 = 10_000;

/// A node that returns is heard before the leader has connected to it again, and has sent the entries that it has missed.
const CATCHES_UP_MS: u64 = 2_000;

/// Wall clocks that differ by more than this raise an alarm, because the logs of two nodes can no longer be compared.
const CLOCKS_DIFFER_MS: u64 = 1_000;

/// The inputs of a plan that only this process has.
#[derive(Debug, Clone, Default)]
pub struct PlanInputs {
    /// Log time.
    pub now: LogMs,
    /// Resources for which a proposal or a call is in progress.
    pub in_flight: BTreeSet<ResourceId>,
    /// How long each unsettled intent has been known.
    pub known_for_ms: BTreeMap<IntentId, u64>,
    /// Routes that must be read before they are changed.
    pub must_read: BTreeSet<RouteId>,
    /// What keeps the cluster from acting, apart from its state.
    pub lack: Lack,
    /// The only route tables in which this node is denied moves, if it knows that.
    pub denied_tables: Option<BTreeSet<String>>,
}

impl PlanInputs {
    /// All inputs of a plan.
    pub const fn situation<'a>(&'a self, state: &'a ClusterState, evidence: &'a Evidence) -> Situation<'a> {
        Situation {
            state,
            evidence,
            now: self.now,
            in_flight: &self.in_flight,
            known_for_ms: &self.known_for_ms,
            must_read: &self.must_read,
            lack: self.lack,
            denied_tables: self.denied_tables.as_ref(),
        }
    }
}

/// The view of one node.
#[derive(Debug, Clone)]
pub struct Snapshot {
    /// The node whose view it is.
    pub me: NodeId,
    /// The node's wall clock.
    pub wall_ms: UnixMs,
    /// The state of Raft on this node.
    pub view: View,
    /// The leader, if a majority follows it. Raft also names one that has died.
    pub leader: Option<NodeId>,
    /// The epoch under which this node leads, if it does.
    pub epoch: Option<Epoch>,
    /// The replicated state as applied on this node.
    pub state: Arc<ClusterState>,
    pub evidence: Evidence,
    /// What this node would do.
    pub plan: Plan,
    /// For how long that plan holds.
    pub validity: Validity,
    /// What the traffic of each route does.
    pub flows: Flows,
    /// Other inputs of its plan.
    pub inputs: PlanInputs,
    /// The newest report of each node, with its age.
    pub reports: Vec<(Report, Option<u64>)>,
    /// Milliseconds since it last read the provider successfully.
    pub describe_ok_age_ms: Option<u64>,
    /// The error, if it can't read the provider.
    pub provider_error: Option<ProviderError>,
    /// The parts of its newest read that failed, if the others were answered.
    pub provider_failed: Vec<ProviderError>,
    /// Things that the policy names and the provider doesn't have.
    pub provider_problems: Vec<ProviderError>,
    /// Other nodes that get no answers from the provider, although this node does.
    pub without_provider: Vec<NodeId>,
    /// The timing of its newest intents.
    pub stages: Vec<Stages>,
    /// The counters of its process.
    pub counters: Counters,
    /// Milliseconds since it last acted on a plan, or found that it still holds. `None` if it does not lead or may not act.
    pub plan_age_ms: Option<u64>,
    /// If it leads: the newest examination of the whole cluster. Its findings are among the alarms.
    pub examined: Option<PreflightResult>,
    /// The alarms, most urgent first.
    pub alarms: Vec<Alarm>,
}

impl Snapshot {
    /// Finds out what the traffic of each route does.
    pub fn watch_traffic(&mut self, watch: &mut Watch, now: MonoMs) {
        watch.date(&mut self.plan.paths, now);
        let (state, evidence, paths, reports) =
            (&*self.state, &self.evidence, &self.plan.paths, &*self.reports);
        self.flows = watch.look(&FlowInputs { state, evidence, paths, reports, leads: self.leads() }, now);
    }

    /// Raises the alarm for traffic that has stopped. It comes last, because it takes its advice from the others.
    pub fn add_traffic_alarm(&mut self) {
        self.alarms.extend(flow::ways_back_broken(&self.flows));
        self.alarms.extend(flow::asymmetric_routing(&self.flows));
        self.alarms.extend(flow::alarms(&self.state, &self.flows, &self.alarms));
    }

    /// Whether this node leads in its own epoch, and a majority follows it.
    pub fn leads(&self) -> bool {
        self.leader == Some(self.me) && self.epoch == Some(self.state.tenure.epoch)
    }

    /// The traffic of each route, for sentences.
    pub fn seen(&self) -> Vec<Seen<'_>> {
        let seen = self.state.policy.routes.iter().filter_map(|route| {
            let traffic = self.flows.get(&route.id)?;
            let away_on = traffic.path.as_ref().filter(|path| self.state.home(route) != Some(path));
            Some(Seen {
                route: route.id.as_str(),
                flow: traffic.flow,
                is_detour: traffic.is_detour,
                is_partial: traffic.is_partial,
                is_measured: traffic.is_measured(route),
                away_on: away_on.map(|path| path.as_str()),
            })
        });
        seen.collect()
    }

    /// The paths in use whose site has BGP, and was never seen to follow it, each with a route for a drill. No probe can show that: the
    /// routers reply only through the best path, and a filter may drop the routes of the others.
    pub fn undrilled_bgp_paths(&self) -> BTreeMap<&PathId, &RouteId> {
        let (state, groups) = (&self.state, &self.plan.groups);
        let is_undrilled = |path: &PathId| {
            state.policy.bgp_session(path).is_some()
                && state.reactions.get(path).is_none_or(|known| known.to_move.is_none())
        };

        let mut paths = BTreeMap::new();
        for route in &state.policy.routes {
            let used = state.assignments.get(&route.id).map(|assignment| &assignment.path);
            if let Some(home) = route.paths.first().filter(|home| used == Some(home) && is_undrilled(home))
                && groups.has_choice(&state.policy, route)
                && !groups.is_untold(&route.id)
            {
                paths.entry(home).or_insert(&route.id);
            }
        }
        paths
    }

    /// The newest report of a node, with its age.
    pub fn report_of(&self, node: NodeId) -> Option<&(Report, Option<u64>)> {
        self.reports.iter().find(|(report, _)| report.node == node)
    }

    /// Whether the newest report of a node is recent enough to count.
    pub fn is_fresh(&self, node: NodeId) -> bool {
        let limit_ms = self.state.policy.timing.report_stale_after_ms;
        self.report_of(node).and_then(|(_, age_ms)| *age_ms).is_some_and(|age_ms| age_ms <= limit_ms)
    }

    /// What a path carries now, as the node on its gateway reports it.
    pub fn carries(&self, path: &Path) -> Option<Carries> {
        let node = self.state.policy.gateway(path.gateway.as_ref()?)?.node;
        let report = self.report_of(node).filter(|_| self.is_fresh(node));
        report.and_then(|(report, _)| report.traffic.get(&path.id).copied())
    }

    /// Whether a node has sent this probe for a while, and has never had an answer.
    pub fn never_answered(&self, node: NodeId, probe: &ProbeId) -> bool {
        let fact = self.evidence.nodes.get(&node).and_then(|facts| facts.probes.get(probe));
        fact.is_some_and(|fact| fact.unproven && fact.for_ms >= FIRST_ANSWER_WITHIN_MS)
    }

    /// Whether a probe can't succeed now, because its gateway waits for an address.
    fn is_excused(&self, probe: &ProbeId) -> bool {
        let waits = |path| {
            self.plan
                .paths
                .get(path)
                .is_some_and(|it| matches!(it.viability, Viability::Standby | Viability::Opening))
        };
        let mut probes =
            self.state.policy.probes.iter().filter(|it| it.id == *probe && it.kind != ProbeKind::Forwarding);
        probes.any(|probe| matches!(&probe.subject, Subject::Path(path) if waits(path)))
    }

    /// The voters that count for a majority: they send reports and, as far as this node knows, store log entries in time. While the
    /// voters change, a majority of the old and of the new ones is needed, so only a node that is among both can stand in for another.
    pub fn working_voters(&self) -> BTreeSet<NodeId> {
        let lagging = self.view.lagging_voters();
        let works = |voter: &&NodeId| self.is_fresh(**voter) && !lagging.contains(voter);
        let is_among_both =
            |voter: &&NodeId| self.view.joint.iter().flatten().all(|voters| voters.contains(voter));
        self.view.voters.iter().filter(works).filter(is_among_both).copied().collect()
    }

    /// Whether the provider shows the route on its committed path, this path is `Up`, and the traffic flows.
    pub fn is_right(&self, route: &Route) -> bool {
        if !self.flows.get(&route.id).is_some_and(|traffic| traffic.flow.passes()) {
            return false;
        }
        let Some(view) = self.plan.routes.get(&route.id) else { return false };
        let committed = view.committed.as_ref().and_then(|id| self.state.policy.path(id));
        committed.is_some_and(|path| {
            let verdict = self.plan.paths.get(&path.id).map(|judgement| judgement.verdict);
            verdict == Some(Verdict::Up) && view.observed.as_ref() == Some(&path.target)
        })
    }

    /// What an operator's command would do now. This can take as long as many plans, so the control loop must not call it.
    pub fn preview(&self, by: &str, operation: Operation) -> Preview {
        let leader = &self.state.tenure;
        let at =
            EntryId { index: LogIndex(self.state.applied.index.0 + 1), term: leader.term, node: leader.node };
        let stamp = Stamp { epoch: leader.epoch, elapsed_ms: self.inputs.now.since_ms(leader.began) };
        // Requests of clients never have an empty id.
        let (request, by) = (String::new(), by.to_owned());
        let command = Command::Operator { stamp, request, by, operation };
        plan::preview(&self.situation(), at, &Proposal { wall_ms: self.wall_ms, command })
    }

    /// The command that restores the traffic of a route, if the cluster can't move it now.
    pub fn by_hand(&self, route: &Route) -> Option<String> {
        move_command(route, plan::by_hand(&self.situation(), &self.plan, route)?)
    }

    /// What its plan was made from.
    pub fn situation(&self) -> Situation<'_> {
        self.inputs.situation(&self.state, &self.evidence)
    }
}

/// All alarms about nodes that this node can raise.
pub fn alarms_about_nodes(snapshot: &Snapshot, lease_ms: u64) -> Vec<Alarm> {
    let mut alarms = Vec::new();
    let policy = &snapshot.state.policy;
    let me = policy.node_name(snapshot.me);
    let leads = snapshot.view.role == Role::Leader;
    if !snapshot.view.has_leader(lease_ms) {
        alarms.push(Alarm::new(Code::NoLeader, &policy.cluster, format!("seen from {me}")));
    }
    if let Some(error) = &snapshot.provider_error {
        alarms.push(unreadable(policy, error, me.clone()));
    }
    for error in &snapshot.provider_failed {
        let alarm = Alarm::new(error.kind.code_of_part(), me.clone(), error.to_string());
        alarms.push(Alarm { remedy: error.remedy().map(str::to_owned), ..alarm });
    }
    for problem in &snapshot.provider_problems {
        alarms.push(match policy.linux.is_some() {
            true => unreadable(policy, problem, me.clone()),
            false => Alarm::new(Code::ProviderLacks, &me, problem.to_string()),
        });
    }
    alarms.extend(without_provider(snapshot));
    alarms.extend(not_storing(snapshot));
    alarms.extend(leaving(&snapshot.state));
    for (report, age_ms) in &snapshot.reports {
        let node = policy.node_name(report.node);
        alarms.extend(detours(snapshot, report));
        alarms.extend(of_probes(snapshot, report));
        // An old report proves nothing about the disk now.
        if let Some(slow_ms) = report.disk_slow_ms.filter(|_| snapshot.is_fresh(report.node)) {
            let detail = format!("the slowest recent write took {}", HumanMs(slow_ms));
            alarms.push(Alarm::new(Code::DiskSlow, &node, detail));
        }
        if let Some(stalled_ms) = report.stalled_ms.filter(|_| snapshot.is_fresh(report.node)) {
            let detail = format!("it stood still for {} of the last 2s", HumanMs(stalled_ms));
            alarms.push(Alarm::new(Code::ProcessorShort, &node, detail));
        }
        // The alarm about this node's own file is raised elsewhere, with more details.
        if report.file_differs && report.node != snapshot.me {
            let detail = "its file is not used; its log lists the differences";
            alarms.push(Alarm::new(Code::PolicyDiffers, &node, detail));
        }
        let Some(age_ms) = age_ms.filter(|_| leads) else { continue };
        let apart_ms = clocks_apart_ms(report, age_ms, snapshot.wall_ms);
        if apart_ms > CLOCKS_DIFFER_MS {
            let side = if report.wall_ms > snapshot.wall_ms { "ahead of" } else { "behind" };
            let apart = format!("{} {side} the clock of {me}", HumanMs(apart_ms));
            alarms.push(Alarm::new(Code::ClocksDiffer, node, apart));
        }
    }
    alarms
}

/// Alarms for the nodes that are about to go.
fn leaving(state: &ClusterState) -> impl Iterator<Item = Alarm> + '_ {
    state.policy.nodes.iter().filter_map(|node| {
        let remedy = match state.leave_of(node.id) {
            Some(_) => format!("when the work is done: `arbiterctl may-go {} --done`", node.name),
            None => "begin no work on other nodes until it is back".to_owned(),
        };
        let (why, policy) = (state.why_leaving(node.id)?, &state.policy);
        let node_of = |path| Some(policy.gateway(policy.path(path)?.gateway.as_ref()?)?.node);
        let detail = match state.assignments.iter().find(|(_, it)| node_of(&it.path) == Some(node.id)) {
            Some((route, _)) => {
                format!("{why}. It still carries traffic: `arbiterctl explain {route}` says why")
            }
            None => why,
        };
        Some(Alarm::new(Code::NodeLeaving, &node.name, detail).with_remedy(remedy))
    })
}

/// Whether a BGP session fails although its tunnel has worked for a while. A router also ends it at each cut and blip.
fn fails_by_itself(snapshot: &Snapshot, report: &Report, session: &Probe) -> bool {
    let Some(status) = report.probes.get(&session.id) else { return false };
    let of_tunnel =
        snapshot.state.policy.probes_of(&session.subject).filter(|probe| probe.kind.sends_packets());
    let tunnel_works = of_tunnel
        .filter_map(|probe| report.probes.get(&probe.id))
        .any(|other| other.state == Verdict::Up && other.for_ms >= FIRST_ANSWER_WITHIN_MS);

    // A lost session changes between `Down` and `Unknown` with the other tunnels.
    let facts = snapshot.evidence.nodes.get(&report.node);
    let not_up_ms = facts.and_then(|facts| facts.probes.get(&session.id)?.not_up_ms).unwrap_or(0);
    tunnel_works && (status.state == Verdict::Down || status.for_ms.max(not_up_ms) >= FIRST_ANSWER_WITHIN_MS)
}

/// Whether a probe is not `Up`, or is a BGP session whose router has had its time to announce the site.
fn is_amiss(probe: &ReportedProbe) -> bool {
    probe.state != Verdict::Up || probe.router_signal().is_some() && probe.for_ms >= ANNOUNCES_WITHIN_MS
}

/// Alarms for the probes of one node that say nothing.
fn of_probes(snapshot: &Snapshot, report: &Report) -> Vec<Alarm> {
    let (policy, mut alarms) = (&snapshot.state.policy, Vec::new());
    let (node, is_fresh) = (policy.node_name(report.node), snapshot.is_fresh(report.node));
    for (id, status) in report.probes.iter().filter(|(id, it)| is_amiss(it) && !snapshot.is_excused(id)) {
        if let Some(session) = policy.probes.iter().find(|probe| probe.id == *id && probe.kind.is_bgp()) {
            let why =
                status.error.as_ref().filter(|_| is_fresh && fails_by_itself(snapshot, report, session));
            alarms.extend(why.map(|why| Alarm::new(Code::BgpSession, id, format!("from {node}: {why}"))));
            continue;
        }

        let session = policy.probes.iter().find(|it| it.id == *id && it.kind == ProbeKind::Bfd);
        let is_unproven = snapshot
            .evidence
            .nodes
            .get(&report.node)
            .and_then(|it| it.probes.get(id))
            .is_some_and(|it| it.unproven);
        match (&status.error, session.map(|it| &it.subject)) {
            (_, Some(Subject::Path(path))) if status.withdrawn => {
                alarms.extend(is_fresh.then(|| Alarm::new(Code::Withdrawn, path, format!("by probe {id}"))));
            }
            // The stack has sessions, whether or not the router speaks BFD. `doctor` finds a missing speaker.
            (why, Some(_)) if is_unproven => {
                let detail = format!("from {node}: {}", why.as_deref().unwrap_or("the session is not up"));
                alarms.extend(
                    snapshot
                        .never_answered(report.node, id)
                        .then(|| Alarm::new(Code::WithoutBfd, id, detail)),
                );
            }
            (Some(error), _) => {
                alarms.push(Alarm::new(Code::ProbeBroken, id, format!("from {node}: {error}")))
            }
            (None, _) if is_fresh && snapshot.never_answered(report.node, id) => {
                alarms.push(Alarm::new(Code::ProbeUnanswered, id, format!("from {node}")));
            }
            (None, _) => {}
        }
    }
    alarms
}

/// Alarms for other nodes that get no answer from EC2. If this node gets none either, its own alarm says so for all.
fn without_provider(snapshot: &Snapshot) -> impl Iterator<Item = Alarm> + '_ {
    let policy = &snapshot.state.policy;
    let detail = format!("{} reaches it", policy.node_name(snapshot.me));
    let nodes = snapshot.without_provider.iter().filter(|node| snapshot.is_fresh(**node));
    let nodes = nodes.filter(|_| policy.linux.is_none());
    nodes.map(move |node| Alarm::new(Code::NodeWithoutProvider, policy.node_name(*node), &detail))
}

/// Alarms for a gateway that sends packets through another gateway, or could not do so.
fn detours(snapshot: &Snapshot, report: &Report) -> Vec<Alarm> {
    let policy = &snapshot.state.policy;
    let gateway = policy.gateway_of_node(report.node).filter(|_| snapshot.is_fresh(report.node));
    let Some(gateway) = gateway.map(|gateway| &gateway.id) else { return vec![] };
    // A detour lasts until the tunnel works again. When no route points at the gateway any more, it carries nothing.
    let used = policy.routes.iter().any(|route| points_at(snapshot, route, gateway));
    let through = report.detour.say().filter(|_| used);
    let through = through.map(|through| Alarm::new(Code::Detour, gateway, through));
    let problem = report.detour.problem.as_ref().map(|why| Alarm::new(Code::DetourUnready, gateway, why));
    through.into_iter().chain(problem).collect()
}

/// Whether the provider showed the route on this gateway or, if it did not show it, whether it is committed there.
fn points_at(snapshot: &Snapshot, route: &Route, gateway: &GatewayId) -> bool {
    let policy = &snapshot.state.policy;
    let Some(view) = snapshot.plan.routes.get(&route.id) else { return false };
    let path = match &view.observed {
        Some(target) => policy.path_by_target(route, target),
        None => view.committed.as_ref().and_then(|path| policy.path(path)),
    };
    path.is_some_and(|path| path.gateway.as_ref() == Some(gateway))
}

/// Alarms for voters that are heard but do not store log entries, and for the majority that depends on the others. The planner raises the
/// alarms for silent voters.
fn not_storing(snapshot: &Snapshot) -> Vec<Alarm> {
    let (policy, view) = (&snapshot.state.policy, &snapshot.view);
    let lagging = view.lagging_voters();
    let has_had_time = |voter: &NodeId| {
        snapshot.evidence.nodes.get(voter).is_some_and(|facts| facts.heard_for_ms >= CATCHES_UP_MS)
    };
    let stuck: Vec<_> =
        lagging.iter().filter(|voter| snapshot.is_fresh(**voter) && has_had_time(voter)).collect();

    let leader = policy.node_name(snapshot.me);
    let alarm = |voter: &&NodeId| {
        let member = view.members.get(voter);
        let lag = member.and_then(|member| member.lag).unwrap_or_default();
        let detail = format!(
            "it is reachable, but lacks {lag} log entries: its disk is slow, or the network between it and {leader} loses large packets (MTU)"
        );
        if snapshot.report_of(**voter).is_some_and(|(report, _)| report.disk_slow_ms.is_some()) {
            let detail = format!("it is reachable, but lacks {lag} log entries: its disk is slow");
            return Alarm::new(Code::NotStoring, policy.node_name(**voter), detail)
                .with_remedy(Code::DiskSlow.remedy());
        }
        let host =
            member.and_then(|member| member.address.rsplit_once(':')).map_or("ADDRESS", |(host, _)| host);
        Alarm::new(Code::NotStoring, policy.node_name(**voter), detail).with_remedy(format!(
            "test it on {leader}: `ping -M do -s 1232 {host}`. Without replies, let ICMP `fragmentation needed` pass, or lower the MTU \
             of both hosts. With replies, check the disk of the node"
        ))
    };
    let mut alarms: Vec<_> = stuck.iter().map(alarm).collect();
    let (voters, working) = (view.voters.len(), snapshot.working_voters().len());
    let needed = majority_of(voters);
    if !stuck.is_empty() && working == needed {
        let detail = format!("{working} of {voters} voters store log entries, {needed} are needed");
        let names: Vec<_> = stuck.iter().map(|voter| policy.node_name(**voter)).collect();
        let remedy = format!("let {} store log entries again before any other work", names.join(" and "));
        alarms.push(Alarm::new(Code::QuorumAtRisk, &policy.cluster, detail).with_remedy(remedy));
    }
    alarms
}

/// The minimum difference between the wall clocks of this node and of the one that sent the report.
pub(crate) fn clocks_apart_ms(report: &Report, age_ms: u64, wall_ms: UnixMs) -> u64 {
    report.wall_ms.0.abs_diff(wall_ms.0).saturating_sub(age_ms)
}

/// The alarm for a provider that can't be read.
fn unreadable(policy: &Policy, error: &ProviderError, seen_by: String) -> Alarm {
    let code = match error.kind {
        ProviderErrorKind::Unreachable if policy.linux.is_some() => Code::HostUnread,
        kind => kind.code(),
    };
    let alarm = Alarm::new(code, seen_by, error.to_string());
    Alarm { remedy: error.remedy().map(str::to_owned), ..alarm }
}

/// The alarm for a node that reports a missing permission. `clocks_apart_ms` is the difference between its clock and this node's.
pub(crate) fn alarm_for_denied(policy: &Policy, report: &Report, clocks_apart_ms: u64) -> Option<Alarm> {
    let what = match report.denied {
        Denied::Nothing => return None,
        Denied::Restarts => "it may not stop or start gateways",
        Denied::Routes => "it may not read or change routes, or has no credentials",
    };
    let node = policy.node_name(report.node);
    // With a wrong clock, EC2 refuses all calls.
    if report.denied == Denied::Routes && clocks_apart_ms >= CLOCK_WRONG_MS && policy.linux.is_none() {
        let apart = HumanMs(clocks_apart_ms);
        let detail = format!("its clock and this node's are {apart} apart, and EC2 refuses a wrong clock");
        let alarm = Alarm::new(Code::ProviderDenied, node, detail);
        return Some(Alarm { remedy: ProviderErrorKind::WrongClock.remedy().map(str::to_owned), ..alarm });
    }
    let detail = format!("{what}; another node leads if it has the permission");
    Some(Alarm::new(Code::ProviderDenied, node, detail))
}
