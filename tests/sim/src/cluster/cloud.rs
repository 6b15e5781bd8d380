//! A simulated EC2. Like the real one, it can be late, return old data, and carry out outdated requests. Nodes reach it through
//! `client.rs`.

use super::accounts::{Bucket, Outage};
use super::notify::{Notifier, Subscription};
use super::packets::PUBLIC_TABLE;
use super::random::Random;
use super::trace::Trace;
use arbiter_control::provider::{Call, InstanceSeen, Mutation, Observation};
use arbiter_core::evidence::{InstanceState, ScheduledEvent};
use arbiter_core::ids::{InstanceId, IntentId, NodeId};
use arbiter_core::ownership::{TagWrite, WriteResult};
use arbiter_core::policy::{Address, Policy, Role, Route, Target};
use arbiter_core::time::UnixMs;
use arbiter_simulated_ec2::{Ec2, STOPPING, Transition};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// EC2 shows a failed status check after this time.
const IMPAIRED_AFTER_MS: u64 = 120_000;

/// The faults of calls, each with its probability in per mille.
#[derive(Debug, Clone, Copy, Default)]
pub struct CallFaults {
    /// Refused with `RequestLimitExceeded`.
    pub throttled: u64,
    /// The call takes effect, but the answer is lost.
    pub reply_lost: u64,
    pub request_lost: u64,
    /// The call takes effect long after the client has given up.
    pub late: u64,
    /// The call takes effect twice, both times before the answer.
    pub doubled: u64,
    /// The process stands still between its last check and the request, for at most the allowed stall.
    pub write_stalls: u64,
    /// The answer takes almost as long as the client's timeout.
    pub slow: u64,
    /// The call takes effect just before the client gives up, and the answer is lost.
    pub last_moment: u64,
    /// Describe calls return the state from this many milliseconds ago.
    pub stale_ms: u64,
    /// The same for addresses alone.
    pub address_stale_ms: u64,
}

/// Permissions that the role of all nodes lacks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Denied {
    pub stops: bool,
    pub starts: bool,
    /// Dry runs succeed all the same.
    pub unforeseen: bool,
    /// The permissions stay missing for the rest of the run. An earlier stop that has not taken effect yet is dropped, because the instance
    /// could not be started again.
    pub for_good: bool,
}

/// Describe calls that EC2 refuses to everybody.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RefusedReads {
    pub routes: bool,
    pub instances: bool,
    /// The zone of this gateway is disrupted: EC2 shows all instances but its own.
    pub zone_of: Option<NodeId>,
}

/// What EC2 could say at one moment.
#[derive(Debug, Clone, Default)]
pub(super) struct Listing {
    pub attached: BTreeMap<String, InstanceId>,
    pub at_address: BTreeMap<IpAddr, InstanceId>,
    pub states: BTreeMap<InstanceId, InstanceState>,
}

#[derive(Debug, Default)]
pub(super) struct Fleet {
    /// The instances of witnesses that were replaced.
    pub witnesses: BTreeMap<NodeId, InstanceId>,
    /// What was so before each replacement, and until when an answer may still say it.
    pub past: Vec<(u64, Listing)>,
}

pub(super) struct Inner {
    pub(super) random: Random,
    pub(super) call_faults: CallFaults,
    pub(super) denied: Denied,
    /// The node whose role may not change routes.
    pub(super) routes_denied_to: Option<NodeId>,
    /// The role of all nodes may not write the owner tag.
    pub(super) denies_tags: bool,
    /// The instances that run, and whose hosts are dead.
    dead_since_ms: BTreeMap<InstanceId, u64>,
    ec2: Ec2,
    /// No instance stops or boots faster.
    changes_take: Duration,
    pub(super) fleet: Fleet,
    /// How many further starts of an instance fail. It then falls back to `Stopped`.
    failing: BTreeMap<InstanceId, u64>,
    pub(super) unreachable_from: BTreeSet<NodeId>,
    /// The describe calls that fail, on all nodes.
    pub(super) refused_reads: RefusedReads,
    /// Where people have pointed these routes since EC2 last showed routes.
    pub(super) unread_edits: BTreeMap<(String, String), Target>,
    booted: Vec<InstanceId>,
    /// The account that does not work, for one node or for all.
    pub(super) outage: Option<Outage>,
    /// EC2's rate limit for moves, in each account.
    pub(super) buckets: BTreeMap<Option<Role>, Bucket>,
    /// For each table and destination, the call that has last changed it, unless somebody has done so by hand since.
    changed_by: BTreeMap<(String, String), IntentId>,
    /// The calls that took effect after their client had given up.
    late: BTreeSet<IntentId>,
    /// The interfaces that no longer exist. A route to one is a black hole.
    pub(super) deleted: Vec<Target>,
    /// The route tables that have lost their tags.
    pub(super) untagged: BTreeSet<String>,
}

/// Clones share it.
#[derive(Clone)]
pub struct Cloud {
    inner: Arc<Mutex<Inner>>,
    pub(super) trace: Trace,
    pub(super) sent: Notifier,
}

impl Cloud {
    /// All routes are on their home path, and all instances run.
    pub fn new(seed: u64, policy: &Policy, trace: Trace) -> Self {
        let mut ec2 = Ec2::new(policy);
        ec2.set_target(PUBLIC_TABLE, "0.0.0.0/0", Target::of_id("igw-1"));
        let inner = Inner {
            random: Random::new(seed, 2),
            call_faults: CallFaults::default(),
            denied: Denied::default(),
            routes_denied_to: None,
            denies_tags: false,
            dead_since_ms: BTreeMap::new(),
            ec2,
            changes_take: Duration::ZERO,
            fleet: Fleet::default(),
            failing: BTreeMap::new(),
            unreachable_from: BTreeSet::new(),
            refused_reads: RefusedReads::default(),
            unread_edits: BTreeMap::new(),
            booted: Vec::new(),
            outage: None,
            buckets: BTreeMap::new(),
            changed_by: BTreeMap::new(),
            late: BTreeSet::new(),
            untagged: BTreeSet::new(),
            deleted: Vec::new(),
        };
        Self { inner: Arc::new(Mutex::new(inner)), trace, sent: Notifier::new() }
    }

    /// The same EC2 for another cluster, whose calls go into its own trace.
    pub(super) fn shared_with(&self, trace: Trace) -> Self {
        Self { inner: Arc::clone(&self.inner), trace, sent: Notifier::new() }
    }

    pub(super) fn write_owner_tag(&self, node: NodeId, write: &TagWrite) -> WriteResult {
        let result = self.with(|inner| {
            let faults = inner.call_faults;
            if inner.denies_tags || inner.untagged.contains(&write.table) {
                return WriteResult::Refused("UnauthorizedOperation: ec2:CreateTags".to_owned());
            }
            if inner.random.chance(faults.throttled.max(faults.request_lost)) {
                return WriteResult::Failed;
            }

            let result = inner.ec2.write_owner_tag(write);
            if inner.random.chance(faults.reply_lost) { WriteResult::Failed } else { result }
        });
        self.trace.say(format!("node {node} tags {} with {}: {result:?}", write.table, write.value));
        result
    }

    pub(super) fn tag_writes(&self) -> usize {
        self.with(|inner| inner.ec2.tag_writes())
    }

    pub(super) fn with<T>(&self, f: impl FnOnce(&mut Inner) -> T) -> T {
        f(&mut self.inner.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Most runs shorten this time together with the policy's waits.
    pub fn slow_down_instances(&self, changes_take: Duration) {
        self.with(|inner| inner.changes_take = changes_take);
    }

    pub fn call_faults(&self, change: impl FnOnce(&mut CallFaults)) {
        self.with(|inner| change(&mut inner.call_faults));
    }

    /// Ends all faults.
    pub fn heal(&self) {
        self.with(|inner| {
            inner.call_faults = CallFaults::default();
            if !inner.denied.for_good {
                inner.denied = Denied::default();
            }
            // A stop that already hangs is ended only by force.
            let instances = &inner.ec2.instances;
            let stops =
                |id: &InstanceId| instances.get(id).is_some_and(|it| it.state == InstanceState::Stopping);
            inner.ec2.hanging.retain(stops);
            inner.ec2.instances.values_mut().for_each(|instance| instance.event = None);
            inner.failing.clear();
            inner.unreachable_from.clear();
            inner.outage = None;
            inner.untagged.clear();
            inner.refused_reads = RefusedReads::default();
        });
    }

    pub fn refuse_reads(&self, refused: RefusedReads) {
        self.with(|inner| inner.refused_reads = refused);
    }

    /// Whether a `ReplaceRoute` of this node in this account takes effect and is answered.
    pub fn takes_calls_of(&self, node: NodeId, role: Option<&Role>) -> bool {
        self.with(|inner| {
            let CallFaults {
                throttled, reply_lost, request_lost, late, write_stalls, slow, last_moment, ..
            } = inner.call_faults;
            let faults = [throttled, reply_lost, request_lost, late, write_stalls, slow, last_moment];
            !inner.unreachable_from.contains(&node)
                && inner.routes_denied_to != Some(node)
                && inner.outage.as_ref().is_none_or(|outage| outage.of(node, role).is_none())
                && faults.iter().all(|permille| *permille == 0)
        })
    }

    /// An operator starts an instance that is stopped. If its stop hangs, the operator first stops it by force.
    pub async fn start_by_hand(&self, id: &InstanceId) {
        if self.instance(id) == InstanceState::Stopping {
            tokio::time::sleep(STOPPING).await;
            self.with(|inner| {
                inner.ec2.hanging.remove(id);
                inner.ec2.moves(id, InstanceState::Stopping, InstanceState::Stopped)
            });
        }
        if let Some(boots) = self.with(|inner| inner.ec2.starts(id)) {
            self.trace.say(format!("an operator starts {id}"));
            self.later(boots);
        }
    }

    /// Whether the role lacks a permission that does not return when the faults end.
    pub fn denies_for_good(&self) -> bool {
        self.with(|inner| inner.denied.for_good)
    }

    /// Takes permissions from the role. Returns false if some are missing already, because only one change is active at a time.
    pub fn deny(&self, denied: Denied) -> bool {
        let takes = self.with(|inner| {
            let free = inner.denied == Denied::default();
            if free {
                inner.denied = denied;
            }
            free
        });
        if takes {
            self.trace.say(format!("the nodes' role is denied: {denied:?}"));
        }
        takes
    }

    /// Only this node's role may not change routes from now on. `None` gives the permission back.
    pub fn deny_routes(&self, node: Option<NodeId>) {
        self.with(|inner| inner.routes_denied_to = node);
    }

    /// Gives the permissions back, unless they are missing for good.
    pub fn allow(&self) {
        self.with(|inner| {
            if !inner.denied.for_good {
                inner.denied = Denied::default();
            }
        });
    }

    /// Whether no node may start instances for the rest of the run.
    pub fn starts_nothing_any_more(&self) -> bool {
        self.with(|inner| inner.denied.for_good && inner.denied.starts)
    }

    /// Terminates one instance and starts another one.
    pub fn replace(&self, old: &InstanceId, new: &InstanceId) {
        self.with(|inner| {
            inner.ec2.instances.remove(old);
            inner.ec2.instances.insert(new.clone(), InstanceSeen::sound(InstanceState::Running));
        });
    }

    /// The same, but EC2 still shows the old instance, and the new one must boot.
    pub(super) fn relaunch(&self, old: &InstanceId, new: &InstanceId, after: Duration) {
        let ended =
            InstanceSeen { interface_attached: false, ..InstanceSeen::sound(InstanceState::Terminated) };
        let (from, to) = (InstanceState::Pending, InstanceState::Running);
        self.with(|inner| {
            inner.ec2.instances.extend([(old.clone(), ended), (new.clone(), InstanceSeen::sound(from))])
        });
        self.later(Transition { instance: new.clone(), from, to, after });
    }

    pub(super) fn instances(&self) -> BTreeMap<InstanceId, InstanceState> {
        self.with(|inner| inner.ec2.instances.iter().map(|(id, seen)| (id.clone(), seen.state)).collect())
    }

    /// EC2's status checks run every minute. They fail for a host that is dead, and not for one that is only cut off from the nodes.
    pub fn check_status(&self, id: &InstanceId, is_dead: bool) {
        let now_ms = self.trace.now_ms();
        self.with(|inner| {
            if !is_dead {
                inner.dead_since_ms.remove(id);
            }
            let is_impaired = is_dead
                && now_ms >= *inner.dead_since_ms.entry(id.clone()).or_insert(now_ms) + IMPAIRED_AFTER_MS;
            inner.ec2.instances.get_mut(id).map(|instance| instance.impaired = is_impaired)
        });
    }

    /// AWS retires the instance at this date, or no longer.
    pub fn schedule_retirement(&self, id: &InstanceId, date: Option<UnixMs>) {
        let event = date.map(|_| ScheduledEvent { code: "instance-retirement".to_owned(), not_before: date });
        self.with(|inner| inner.ec2.instances.get_mut(id).map(|instance| instance.event = event));
    }

    pub fn reach(&self, node: NodeId, reaches: bool) {
        self.with(|inner| {
            if reaches {
                inner.unreachable_from.remove(&node);
            } else {
                inner.unreachable_from.insert(node);
            }
        });
    }

    /// Stops of this instance hang from now on.
    pub fn hang(&self, id: &InstanceId) {
        self.with(|inner| inner.ec2.hanging.insert(id.clone()));
    }

    /// The next starts of this instance fail.
    pub fn fail_starts(&self, id: &InstanceId, times: u64) {
        self.with(|inner| inner.failing.insert(id.clone(), times));
    }

    /// The current target of a route.
    pub fn target(&self, route: &Route) -> Option<Target> {
        self.with(|inner| inner.ec2.target(route).cloned())
    }

    /// Whether reads show the route as a black hole.
    pub fn is_black_hole(&self, route: &Route) -> bool {
        self.with(|inner| inner.ec2.target(route).is_some_and(|target| inner.deleted.contains(target)))
    }

    /// Somebody else changes the route.
    pub fn set_by_hand(&self, route: &Route, target: Target) {
        let now_ms = self.trace.now_ms();
        self.trace.with(|record| record.edited_ms = Some(now_ms));
        self.with(|inner| {
            inner.unread_edits.insert(key(route), target.clone());
            inner.changed_by.remove(&key(route));
            inner.ec2.set_target(route.table(), route.destination(), target);
        });
    }

    /// The call that has given the route its target. `None` if it was no call.
    pub fn changed_by(&self, route: &Route) -> Option<IntentId> {
        self.with(|inner| inner.changed_by.get(&key(route)).copied())
    }

    /// Whether this call took effect after its client had given up.
    pub fn was_late(&self, id: IntentId) -> bool {
        self.with(|inner| inner.late.contains(&id))
    }

    pub fn each_route(&self, mut take: impl FnMut(&str, &str, &Target)) {
        self.with(|inner| {
            inner.ec2.routes().for_each(|(table, destination, target)| take(table, destination, target))
        });
    }

    pub fn set_outage(&self, outage: Option<Outage>) {
        self.with(|inner| inner.outage = outage);
    }

    /// Whether reads show where routes and addresses point.
    pub fn shows_routes(&self) -> bool {
        self.with(|inner| !inner.refused_reads.routes && inner.call_faults.address_stale_ms == 0)
    }

    /// Whether every node gets answers to its reads, and they show the present.
    pub fn reads_are_new(&self) -> bool {
        self.with(|inner| {
            inner.call_faults.stale_ms == 0 && inner.outage.is_none() && inner.unreachable_from.is_empty()
        })
    }

    /// Whether somebody has pointed the route at this target, and EC2 refuses to show it. No node can know of that.
    pub fn hides_edit(&self, route: &Route, target: &Target) -> bool {
        !self.shows_routes() && self.with(|inner| inner.unread_edits.get(&key(route)) == Some(target))
    }

    pub fn instance(&self, id: &InstanceId) -> InstanceState {
        self.with(|inner| inner.ec2.state(id))
    }

    /// The instances that have booted since the last call.
    pub fn take_booted(&self) -> Vec<InstanceId> {
        self.with(|inner| std::mem::take(&mut inner.booted))
    }

    /// Notifies about each call that a node sends.
    pub fn sent(&self) -> Subscription {
        self.sent.subscribe()
    }

    /// After its last check, a process may stand still before it sends the request, for at most the allowed stall.
    pub async fn halt_after_check(&self, node: NodeId, allowed_ms: u64) {
        let halt_ms = self.with(|inner| match inner.call_faults.write_stalls {
            always if always >= 1_000 => inner.random.between(allowed_ms * 9 / 10, allowed_ms),
            permille if inner.random.chance(permille) => inner.random.between(1, allowed_ms),
            _ => 0,
        });
        if halt_ms > 0 {
            self.trace.landed("ec2-write-stall");
            self.trace.say(format!("node {node} stands still for {halt_ms} ms after its last check"));
            tokio::time::sleep(Duration::from_millis(halt_ms)).await;
        }
    }

    /// The describe results for a policy, and whether they are old.
    pub(super) fn shows(&self, policy: &Policy) -> (Observation, bool) {
        self.with(|inner| {
            let (mut seen, mut stale) = inner.ec2.observe(policy, inner.call_faults.stale_ms);
            if inner.call_faults.address_stale_ms > 0 {
                let (mut old, differs) = inner.ec2.observe(policy, inner.call_faults.address_stale_ms);
                seen.routes.extend(policy.addresses().filter_map(|(it, _)| old.routes.remove_entry(&it.id)));
                stale |= differs;
            }
            for route in policy.routes.iter().filter(|route| route.is_in_table()) {
                seen.routes.entry(route.id.clone()).and_modify(|seen| {
                    seen.blackhole =
                        seen.target.as_ref().is_some_and(|target| inner.deleted.contains(target));
                });
            }
            for machine in policy.machines() {
                let is_deleted = inner.deleted.contains(&Target::Interface(machine.interface.clone()));
                seen.instances
                    .entry(machine.id.clone())
                    .and_modify(|seen| seen.interface_attached &= !is_deleted);
            }
            (seen, stale)
        })
    }

    fn takes_effect(&self, number: usize, call: &Call) {
        let at_ms = self.trace.now_ms();
        let is_late = self.trace.with(|record| {
            record.calls.get_mut(number).is_some_and(|called| {
                called.landed_ms.push(at_ms);
                at_ms > called.answers_for_until_ms
            })
        });
        let changed = match &call.mutation {
            Mutation::SetRoute { table, destination, .. } => Some((table.clone(), destination.clone())),
            Mutation::SetAddress { address, .. } => Some((Address::TABLE.to_owned(), address.to_string())),
            Mutation::Stop { .. } | Mutation::Start { .. } => None,
        };
        self.with(|inner| {
            inner.changed_by.extend(changed.map(|key| (key, call.intent)));
            inner.late.extend(is_late.then_some(call.intent));
        });
        self.trace.say(format!("EC2 carries out {}: {:?}", call.intent, call.mutation));
        let is_stop = matches!(call.mutation, Mutation::Stop { .. });
        if is_stop && self.with(|inner| inner.denied.for_good) {
            return;
        }
        if let Mutation::Stop { instance, force: false, .. } = &call.mutation
            && self.with(|inner| inner.ec2.hanging.contains(instance))
        {
            self.trace.landed("ec2-stop-hangs");
        }
        let Some(mut next) = self.with(|inner| inner.ec2.carry_out(&call.mutation)) else { return };
        if !is_stop && self.with(|inner| inner.start_fails(&next.instance)) {
            self.trace.landed("ec2-start-fails");
            next.to = InstanceState::Stopped;
        }
        self.later(next);
    }

    fn later(&self, next: Transition) {
        let (cloud, Transition { instance, from, to, after }) = (self.clone(), next);
        let after = after.max(self.with(|inner| inner.changes_take));
        tokio::spawn(async move {
            tokio::time::sleep(after).await;
            if cloud.with(|inner| inner.ec2.moves(&instance, from, to)) && to == InstanceState::Running {
                let now_ms = cloud.trace.now_ms();
                cloud.trace.with(|record| record.booted.push((now_ms, instance.clone())));
                cloud.with(|inner| inner.booted.push(instance));
            }
        });
    }

    /// The call takes effect after this time, even if the process that made it has ended.
    pub(super) fn lands(&self, number: usize, call: &Call, after_ms: u64) {
        let (cloud, call) = (self.clone(), call.clone());
        tokio::spawn(async move {
            tokio::time::sleep(Duration::from_millis(after_ms)).await;
            cloud.takes_effect(number, &call);
        });
    }
}

fn key(route: &Route) -> (String, String) {
    (route.table().to_owned(), route.destination().to_owned())
}

impl Inner {
    /// Whether this start of the instance fails.
    fn start_fails(&mut self, id: &InstanceId) -> bool {
        let left = self.failing.get_mut(id).filter(|left| **left > 0);
        left.map(|left| *left -= 1).is_some()
    }
}
