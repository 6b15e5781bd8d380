//! What this node has read from the provider, corrected by its own calls.
//!
//! EC2's reads are eventually consistent. A read that began before one of our calls ended, or shortly after, may show the state from before
//! the call. Such a read of a route is ignored, and the target of the acknowledged call is used instead.
//!
//! Each route and each gateway has its own age. If a part of a read fails, the rest counts, and what was not read keeps its older state
//! with its true age.

use crate::dispatch::role_for;
use crate::planted::{Bug, planted};
use crate::ports::provider::{InstanceSeen, Observation, ProviderError, ProviderErrorKind, RouteSeen};
use crate::tasks::Tasks;
use arbiter_core::command::{Action, Cause, Outcome};
use arbiter_core::evidence::{InstanceFacts, InstanceState, READ_STALENESS_MS, RouteFacts};
use arbiter_core::ids::{GatewayId, InstanceId, NodeId, ResourceId, RouteId};
use arbiter_core::plan::PlannedAction;
use arbiter_core::policy::{Policy, Target};
use arbiter_core::time::MonoMs;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;

/// How long the result of a dry run is valid. A permission that is granted or revoked is noticed within this time.
const DRY_RUN_COUNTS_MS: u64 = 60_000;

/// How long a change waits for the read of a route. A read takes a tenth of this, and a connection for it a second at most.
const READ_AWAITED_MS: u64 = 1_500;

/// The action of EC2 that shows where routes point.
const READS_ROUTES: &str = "DescribeRouteTables";

/// A state that changes is read more often for this long after it was last read. If reads of it fail, more of them don't help.
const CHANGE_IS_FRESH_MS: u64 = 30_000;

/// The interval between two reads while something changes.
const OFTEN_EVERY_MS: u64 = 1_000;

/// How long the short interval is kept after a call or an election. It is longer than EC2 can return old data.
const OFTEN_FOR_MS: u64 = 6_000;

/// A route or an instance as a read has shown it.
#[derive(Debug, Clone)]
struct Held<T> {
    seen: T,
    /// When the read began.
    read: MonoMs,
    /// Since when the route has had this target, or the instance this state.
    since: MonoMs,
}

/// This node's newest call on a route that was acknowledged or got no answer.
#[derive(Debug, Clone)]
struct Touched {
    at: MonoMs,
    /// The target of the route since then. `None` if it is unknown.
    target: Option<Target>,
}

/// What this node has read from the provider, by the names of one policy.
#[derive(Debug, Default)]
pub(crate) struct ProviderView {
    /// The policy that the names belong to.
    policy: Arc<Policy>,
    routes: BTreeMap<RouteId, Held<RouteSeen>>,
    instances: BTreeMap<GatewayId, Held<InstanceSeen>>,
    touched: BTreeMap<RouteId, Touched>,
    /// Routes that must be read again, by a read that begins after this time.
    must_read: BTreeMap<RouteId, MonoMs>,
    /// When the newest read began that has shown something.
    last_ok: Option<MonoMs>,
    /// When the newest read began that the provider has answered, at least with an error.
    last_answer: Option<MonoMs>,
    /// The provider has not answered the newest read, nor anything that was sent after it.
    unanswered: bool,
    /// How many routes the newest read has not shown, unless it was throttled.
    unread_routes: usize,
    /// The other nodes that get no answers, and since when this node has known that without lacking an answer itself.
    others_unanswered: BTreeMap<NodeId, MonoMs>,
    /// Why the newest read has shown nothing.
    last_error: Option<ProviderError>,
    /// The parts of the newest read that failed, if it has shown something.
    failed: Vec<ProviderError>,
    /// Things that the policy names and the provider doesn't have.
    problems: Vec<ProviderError>,
    /// For each instance: when a restart was last tried as a dry run, and whether it would be permitted.
    dry_runs: BTreeMap<InstanceId, (MonoMs, Result<(), String>)>,
    dry_run_under_way: bool,
}

/// Translates the names of routes and gateways from one policy to another. There is no name for something that the other policy lacks, or
/// whose name means something else there.
struct Names {
    routes: BTreeMap<RouteId, RouteId>,
    gateways: BTreeMap<GatewayId, GatewayId>,
}

impl Names {
    fn new(old: &Policy, new: &Policy) -> Self {
        let by_key: BTreeMap<_, _> = new.routes.iter().map(|route| (route.key(), &route.id)).collect();
        let route = |route: &arbiter_core::policy::Route| {
            Some((route.id.clone(), RouteId::clone(by_key.get(&route.key())?)))
        };
        let gateway = |gateway: &arbiter_core::policy::Gateway| {
            let same = new.machine_of_instance(&gateway.instance)?;
            (same.interface == gateway.interface).then(|| (gateway.id.clone(), same.id.clone()))
        };
        Self {
            routes: old.routes.iter().filter_map(route).collect(),
            gateways: old.machines().filter_map(gateway).collect(),
        }
    }
}

/// What is known, by its new names.
fn renamed<K: Ord + Clone, T>(known: BTreeMap<K, T>, names: &BTreeMap<K, K>) -> BTreeMap<K, T> {
    known.into_iter().filter_map(|(id, it)| Some((names.get(&id)?.clone(), it))).collect()
}

impl ProviderView {
    /// Takes the result of a read that began at `started`. Its names belong to the policy `asked`, which may no longer be in force.
    pub fn read_ended(
        &mut self,
        result: Result<Observation, ProviderError>,
        asked: &Arc<Policy>,
        started: MonoMs,
    ) {
        let (shown, errors) = match &result {
            Ok(read) => (read.routes.len(), read.failed.as_slice()),
            Err(error) => (0, std::slice::from_ref(error)),
        };
        let throttled = errors.iter().any(|error| error.kind == ProviderErrorKind::Throttled);
        self.unread_routes = if throttled { 0 } else { asked.routes.len().saturating_sub(shown) };
        match result {
            Ok(read) => {
                if self.last_error.is_some() {
                    tracing::info!("the provider can be read again");
                }
                for error in read.failed.iter().filter(|error| self.is_new(error)) {
                    tracing::warn!(%error, kind = ?error.kind, "a part of the provider could not be read");
                }
                self.update(read, asked, started);
            }
            Err(error) => {
                if self.last_error.as_ref() != Some(&error) {
                    tracing::warn!(%error, kind = ?error.kind, "the provider could not be read");
                }
                self.read_failed(error, started);
            }
        }
    }

    fn update(&mut self, mut read: Observation, asked: &Arc<Policy>, started: MonoMs) {
        if !Arc::ptr_eq(asked, &self.policy) && **asked != *self.policy {
            let names = Names::new(asked, &self.policy);
            read.routes = renamed(read.routes, &names.routes);
            read.instances = renamed(read.instances, &names.gateways);
        }
        self.last_ok = Some(started);
        self.answered(started);
        self.last_error = None;
        self.problems = read.problems;
        self.failed = read.failed;
        for (id, seen) in read.routes {
            self.update_route(id, seen, started);
        }
        if self.failed.is_empty() {
            self.instances.retain(|id, _| read.instances.contains_key(id));
        }
        for (id, seen) in read.instances {
            let since = match self.instances.get(&id) {
                Some(held) if held.seen.state == seen.state => held.since,
                _ => started,
            };
            self.instances.insert(id, Held { seen, read: started, since });
        }
    }

    fn update_route(&mut self, id: RouteId, seen: RouteSeen, started: MonoMs) {
        if self.must_read.get(&id).is_some_and(|after| started >= *after) {
            self.must_read.remove(&id);
        }
        if let Some(touched) = self.touched.get(&id) {
            let agrees = touched.target.is_some() && seen.target == touched.target;
            let settled = started >= touched.at.plus_ms(READ_STALENESS_MS);
            let unknown = touched.target.is_none() && started >= touched.at;
            if !agrees && !settled && !unknown {
                return;
            }
        }
        let since = match self.routes.get(&id) {
            Some(held) if held.read > started => return,
            Some(held) if held.seen.target == seen.target => held.since,
            _ => started,
        };
        self.routes.insert(id, Held { seen, read: started, since });
    }

    /// Notes that a read that began at `started` has shown nothing.
    fn read_failed(&mut self, error: ProviderError, started: MonoMs) {
        if error.kind.is_answer() {
            self.answered(started);
        } else if error.kind == ProviderErrorKind::Unreachable {
            // This proves nothing if the provider has answered a later question.
            self.unanswered |= self.last_answer.is_none_or(|at| at < started);
        }
        self.last_error = Some(error);
        self.failed.clear();
    }

    /// Notes that a question that was sent at `sent` has an answer, whatever it says.
    fn answered(&mut self, sent: MonoMs) {
        self.last_answer = self.last_answer.max(Some(sent));
        self.unanswered = false;
    }

    /// Notes which nodes now report that they get no answers.
    pub fn note_unanswered_nodes(&mut self, nodes: impl Iterator<Item = NodeId>, now: MonoMs) {
        let since = |node| (node, self.others_unanswered.get(&node).copied().unwrap_or(now));
        self.others_unanswered = nodes.filter(|_| !self.unreachable()).map(since).collect();
    }

    /// The nodes that got no answers when this node asked and got one. When the provider fails for all nodes, or works again, each notices
    /// that at another time. That alone proves nothing about a node.
    pub fn nodes_without_answers(&self) -> Vec<NodeId> {
        let is_proven = |since: &MonoMs| !self.unreachable() && self.last_answer > Some(*since);
        self.others_unanswered.iter().filter(|(_, since)| is_proven(since)).map(|(node, _)| *node).collect()
    }

    pub fn unread_routes(&self) -> u32 {
        u32::try_from(self.unread_routes).unwrap_or(u32::MAX)
    }

    /// Whether the route was last seen at this target.
    pub fn shows(&self, route: &RouteId, target: &Target) -> bool {
        self.routes.get(route).is_some_and(|held| held.seen.target.as_ref() == Some(target))
    }

    /// The current name of a route that a call changes, if it still has one.
    fn name_of(&self, touched: &ResourceId) -> Option<RouteId> {
        match touched {
            ResourceId::Route(key) => self.policy.route_by_key(key).map(|route| route.id.clone()),
            ResourceId::NamedRoute(name) => self.policy.route(name).map(|route| route.id.clone()),
            ResourceId::Instance(_) => None,
        }
    }

    pub fn read_at(&self, route: &ResourceId) -> Option<MonoMs> {
        self.name_of(route).and_then(|name| self.routes.get(&name)).map(|held| held.read)
    }

    /// Notes the end of this node's call. `sent` is the time when the call was sent, if it was.
    pub fn call_ended(&mut self, action: &Action, sent: Option<MonoMs>, outcome: &Outcome, now: MonoMs) {
        // A call without an answer does not show that the provider is out of reach: only its account may be.
        if let (Outcome::Done | Outcome::Failed { .. }, Some(sent)) = (outcome, sent) {
            self.answered(sent);
        }
        let Action::SetRoute { after, .. } = action else { return };
        match outcome {
            Outcome::Done => self.set_target(&action.resource(), Some(after.clone()), now),
            Outcome::NoAnswer { .. } => self.set_target(&action.resource(), None, now),
            Outcome::Failed { .. } | Outcome::NotSent { .. } => {}
        }
    }

    /// Notes the target of a route after a call, or that it is unknown.
    fn set_target(&mut self, route: &ResourceId, target: Option<Target>, now: MonoMs) {
        let Some(id) = self.name_of(route) else { return };
        if let Some(target) = &target {
            let seen = RouteSeen { target: Some(target.clone()), ..RouteSeen::default() };
            self.routes.insert(id.clone(), Held { seen, read: now, since: now });
        }
        self.touched.insert(id, Touched { at: now, target });
    }

    /// Requires a read that begins after `now` before this route is changed.
    pub fn require_read(&mut self, route: &ResourceId, now: MonoMs) {
        if let Some(name) = self.name_of(route) {
            self.must_read.insert(name, now);
        }
    }

    /// Whether a planned action may be proposed. The first stop of a gateway waits for a dry run, which begins here if none is in progress:
    /// a role may be allowed to stop instances, but not to start them. A gateway that can't be started is worse than one that is down.
    pub fn has_dry_run(&mut self, planned: &PlannedAction, tasks: &mut Tasks, now: MonoMs) -> bool {
        let Action::Stop { instance, .. } = &planned.action else { return true };
        let lately = |(at, _): &(MonoMs, _)| now.since_ms(*at) < DRY_RUN_COUNTS_MS;
        if planned.cause == Cause::ForceStop || self.dry_runs.get(instance).is_some_and(lately) {
            return true;
        }
        if !std::mem::replace(&mut self.dry_run_under_way, true) {
            tasks.dry_run(instance.clone(), role_for(&self.policy, &planned.action).cloned());
        }
        false
    }

    /// Takes the result of a dry run. `None` is no answer in time. It proves nothing, and another dry run begins.
    pub fn dry_run_ended(&mut self, instance: InstanceId, result: Option<Result<(), String>>, now: MonoMs) {
        match &result {
            Some(Ok(())) => {}
            Some(Err(refused)) => {
                tracing::warn!(%instance, %refused, "a gateway is not stopped: a restart would fail");
            }
            None => tracing::warn!(%instance, "a gateway is not stopped yet: the dry run got no answer"),
        }
        self.dry_run_under_way = false;
        self.dry_runs.retain(|_, (at, _)| now.since_ms(*at) < DRY_RUN_COUNTS_MS);
        self.dry_runs.extend(result.map(|result| (instance, (now, result))));
    }

    /// Routes whose change waits for a read. It does not wait for long: a failover must not depend on reads.
    pub fn must_read(&self, now: MonoMs) -> BTreeSet<RouteId> {
        let is_awaited = |since: MonoMs| now.since_ms(since) < READ_AWAITED_MS || planted(Bug::ReadAwaited);
        let awaited = self.must_read.iter().filter(|(_, since)| is_awaited(**since));
        awaited.map(|(route, _)| route.clone()).collect()
    }

    /// Switches to another policy. Everything read gets its name in that policy. What has no name there is forgotten.
    pub fn follow(&mut self, policy: &Arc<Policy>) {
        let names = Names::new(&self.policy, policy);
        self.policy = Arc::clone(policy);
        self.routes = renamed(std::mem::take(&mut self.routes), &names.routes);
        self.touched = renamed(std::mem::take(&mut self.touched), &names.routes);
        self.must_read = renamed(std::mem::take(&mut self.must_read), &names.routes);
        self.instances = renamed(std::mem::take(&mut self.instances), &names.gateways);
    }

    /// The time since the provider has last shown something.
    pub fn describe_ok_age_ms(&self, now: MonoMs) -> Option<u64> {
        self.last_ok.map(|at| now.since_ms(at))
    }

    /// The time since the provider has last answered, at least with an error. A node that reaches it can move routes, even if the
    /// provider answers no question about them.
    pub fn answer_age_ms(&self, now: MonoMs) -> Option<u64> {
        self.last_answer.map(|at| now.since_ms(at))
    }

    /// Whether the provider has not answered the newest questions.
    pub const fn unreachable(&self) -> bool {
        self.unanswered
    }

    pub const fn last_error(&self) -> Option<&ProviderError> {
        self.last_error.as_ref()
    }

    /// The parts of the newest read that failed, if it has shown something.
    pub fn failed(&self) -> &[ProviderError] {
        &self.failed
    }

    /// Whether this part did not fail in the same way in the newest read.
    fn is_new(&self, failed: &ProviderError) -> bool {
        !self.failed.iter().any(|it| (it.kind, &it.operation) == (failed.kind, &failed.operation))
    }

    /// Why this node can't read where routes point: the whole read has failed, or this part of it.
    pub fn route_error(&self) -> Option<&ProviderError> {
        let of_tables = |error: &&ProviderError| error.operation == READS_ROUTES;
        self.last_error.as_ref().or_else(|| self.failed.iter().find(of_tables))
    }

    pub fn problems(&self) -> &[ProviderError] {
        &self.problems
    }

    pub fn route_facts(&self, now: MonoMs) -> BTreeMap<RouteId, RouteFacts> {
        let facts = |held: &Held<RouteSeen>| RouteFacts {
            age_ms: now.since_ms(held.read),
            target: held.seen.target.clone(),
            blackhole: held.seen.blackhole,
            shadowed_by: held.seen.shadowed_by.clone(),
            carried_by: held.seen.carried_by.clone(),
            target_for_ms: now.since_ms(held.since),
        };
        self.routes.iter().map(|(id, held)| (id.clone(), facts(held))).collect()
    }

    /// That of the network interface of a node's gateway, at any age.
    pub fn interface_address(&self, node: NodeId) -> Option<Ipv4Addr> {
        self.instances.get(&self.policy.gateway_of_node(node)?.id)?.seen.interface_address
    }

    pub fn instance_facts(&self, now: MonoMs) -> BTreeMap<GatewayId, InstanceFacts> {
        let facts = |held: &Held<InstanceSeen>| InstanceFacts {
            age_ms: now.since_ms(held.read),
            state: held.seen.state,
            // Until the read, not until now: the state since the read is unknown.
            state_for_ms: held.read.since_ms(held.since),
            impaired: held.seen.impaired,
            initializing: held.seen.initializing,
            interface_attached: held.seen.interface_attached,
            source_dest_check: held.seen.source_dest_check,
            keeps_address: held.seen.keeps_address,
            auto_scaling_group: held.seen.auto_scaling_group.clone(),
            restart_refused: held.seen.unstoppable.clone(),
            state_reason: held.seen.state_reason.clone(),
            event: held.seen.event.clone(),
        };
        let with_dry_run = |(id, held): (&GatewayId, &Held<InstanceSeen>)| {
            let instance = self.policy.machine(id).map(|gateway| &gateway.instance);
            let asked = instance.and_then(|instance| self.dry_runs.get(instance));
            let asked = asked.filter(|(at, _)| now.since_ms(*at) < DRY_RUN_COUNTS_MS);
            let mut facts = facts(held);
            facts.restart_refused =
                facts.restart_refused.or_else(|| asked.and_then(|(_, it)| it.clone().err()));
            (id.clone(), facts)
        };
        self.instances.iter().map(with_dry_run).collect()
    }

    /// Whether something is about to change, so that the next read should be soon.
    pub fn something_changes(&self, now: MonoMs) -> bool {
        use InstanceState::{Pending, ShuttingDown, Stopping};
        let changes = |held: &Held<InstanceSeen>| {
            matches!(held.seen.state, Pending | Stopping | ShuttingDown)
                && now.since_ms(held.read) < CHANGE_IS_FRESH_MS
        };
        self.instances.values().any(changes) || !self.must_read.is_empty()
    }
}

/// When to read the provider: every `reconcile_interval`, and every second while something changes.
#[derive(Debug)]
pub(crate) struct Reads {
    next: MonoMs,
    under_way: bool,
    /// Another read must follow this one, because it was requested after this one began.
    again: bool,
    /// The number of failed reads in a row.
    failed: u32,
    often_until: MonoMs,
}

impl Reads {
    pub const fn new(now: MonoMs) -> Self {
        Self { next: now, under_way: false, again: false, failed: 0, often_until: now }
    }

    /// When the next read is due. `None` while one is in progress.
    pub const fn due(&self) -> Option<MonoMs> {
        if self.under_way { None } else { Some(self.next) }
    }

    /// Requests a read that begins after this call.
    pub const fn request(&mut self, now: MonoMs) {
        self.next = now;
        self.again = self.under_way;
    }

    /// Called when a change is likely. Requests a read soon, and more often for a while.
    pub fn request_soon(&mut self, now: MonoMs) {
        self.often_until = now.plus_ms(OFTEN_FOR_MS);
        self.next = self.next.min(now.plus_ms(OFTEN_EVERY_MS));
    }

    /// Called when this node has become leader. Its last read may be one `reconcile_interval` old.
    pub fn request_as_new_leader(&mut self, now: MonoMs) {
        self.request(now);
        self.often_until = now.plus_ms(OFTEN_FOR_MS);
    }

    pub const fn begin(&mut self) {
        self.under_way = true;
        self.again = false;
    }

    /// Called when a read has ended that began at `started`. `view` has its result.
    pub fn ended(&mut self, started: MonoMs, view: &ProviderView, every_ms: u64, now: MonoMs) {
        self.under_way = false;
        let has_failed = view.last_error().is_some() || view.unread_routes() > 0;
        self.failed = if has_failed { self.failed.saturating_add(1) } else { 0 };
        // The interval is measured between the beginnings of reads, so that a slow provider is not read less often.
        self.next = started.plus_ms(self.wait_ms(view, every_ms, now)).max(now.plus_ms(1));
        if std::mem::take(&mut self.again) {
            self.next = now;
        }
    }

    fn wait_ms(&self, view: &ProviderView, every_ms: u64, now: MonoMs) -> u64 {
        let doublings = self.failed.saturating_sub(1).min(16);
        let again_ms = if self.failed > 0 { (OFTEN_EVERY_MS << doublings).min(every_ms) } else { every_ms };
        // If the provider answers with refusals, more frequent reads would make throttling worse.
        let refuses = view.last_error().is_some() && !view.unreachable();
        let often = now < self.often_until || view.something_changes(now) || view.unreachable();
        if often && !refuses { every_ms.min(OFTEN_EVERY_MS) } else { again_ms }
    }
}

#[cfg(test)]
mod tests;
