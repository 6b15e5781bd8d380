//! Records what happens in a run: for the invariants, for the timeline, and to compare two runs of the same seed.

use super::clock::millis;
use super::excused::Excused;
use super::lost::LostTraffic;
use super::scenario::Fault;
use arbiter_core::access::{AccessEvent, Grantee};
use arbiter_core::command::{Action, Cause, EntryId, MemberStep, Outcome, RestartEnding};
use arbiter_core::evidence::Evidence;
use arbiter_core::ids::{Fingerprint, GatewayId, InstanceId, IntentId, NodeId, PathId};
use arbiter_core::policy::Policy;
use arbiter_core::state::{Entry, Event};
use arbiter_guarantees::{Call, Quiet, Violation};
use foldhash::fast::FixedState;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, Hash};
use std::sync::{Arc, Mutex, PoisonError};
use tokio::time::Instant;

/// An accepted intent, as recorded by the first node that applied it.
#[derive(Debug, Clone)]
pub struct Accepted {
    pub at_ms: u64,
    pub action: Action,
    /// The path that the route was assigned to, if it had one.
    pub from: Option<PathId>,
    pub cause: Cause,
    pub evidence: Option<Box<Evidence>>,
}

#[derive(Debug, Clone)]
pub struct Proposed {
    pub at_ms: u64,
    pub by: NodeId,
    /// The policy whose names it uses.
    pub policy: Arc<Policy>,
    /// The gateways whose stop could take effect at any moment.
    pub about_to_stop: Vec<GatewayId>,
    /// The instance that the cluster was restarting.
    pub restarting: Option<InstanceId>,
    /// The gateways that the log had as revoked.
    pub revoked: Vec<GatewayId>,
}

#[derive(Debug, Clone)]
pub struct ReleasedLock {
    pub at_ms: u64,
    pub instance: InstanceId,
    /// It was closed because the stop did not happen.
    pub unstopped: bool,
}

/// A command that was acknowledged to an operator.
#[derive(Debug, Clone)]
pub struct Acknowledged {
    /// Its log index.
    pub index: u64,
    pub what: String,
}

/// A revocation that was acknowledged to an operator.
#[derive(Debug, Clone)]
pub struct Revocation {
    pub certificate: Fingerprint,
    /// A state with this entry has it.
    pub entry: EntryId,
}

/// A host whose revocation an admin has asked for.
#[derive(Debug, Clone)]
pub struct RevokedHost {
    pub node: NodeId,
    pub acknowledged_ms: Option<u64>,
    /// When a new host took its place, or a recovery may have lost the entry.
    pub until_ms: Option<u64>,
}

#[derive(Debug, Default)]
pub struct Record {
    /// The timeline: when, and what.
    pub lines: Vec<(u64, String)>,
    /// All calls that change something, in the order in which they left their nodes.
    pub calls: Vec<Call>,
    pub accepted: BTreeMap<IntentId, Accepted>,
    /// The events of each log entry, as recorded by the first node that applied it.
    pub history: BTreeMap<u64, (NodeId, Vec<Event>)>,
    pub acknowledged: Vec<Acknowledged>,
    pub revoked: Vec<Revocation>,
    pub revoked_hosts: Vec<RevokedHost>,
    /// Times in which a pause was reported quiet.
    pub quiet: Vec<Quiet>,
    /// The beginning of the current quiet time, if there is one.
    pub open_quiet: Option<u64>,
    /// How often somebody has asked for the end of a pause.
    pub resumes: u64,
    /// Those of them that wait for their answer. The log may get them after a later pause.
    pub open_resumes: u64,
    /// The newest vote that each disk has granted: term and candidate.
    pub votes: BTreeMap<(NodeId, u64), (u64, u64)>,
    /// Nodes that lost their disk, and were readmitted or added again by a later log entry.
    pub readmitted: BTreeSet<NodeId>,
    /// Those of them whose new disk has not been recorded yet. The permission then outlasts the loss of another disk.
    pub awaits_disk: BTreeSet<NodeId>,
    /// When each gateway began (`true`) and stopped (`false`) to carry traffic to all sites, as far as probes can show.
    pub carries: BTreeMap<NodeId, Vec<(u64, bool)>>,
    /// For each gateway and site, when another gateway's pings through it could last have shown that it forwards nothing.
    pub pinged_through_ms: BTreeMap<(NodeId, usize), u64>,
    /// The sites whose lines have lately lost probes by themselves, or whose routers have ever limited them.
    pub troubled_sites: BTreeSet<usize>,
    /// For each gateway and site, the seconds in which it has really lost the packets of a route with forwarded probes.
    pub lost_packets_s: BTreeMap<(NodeId, usize), BTreeSet<u64>>,
    /// Which process stood still, from when, until when.
    pub halts: Vec<(NodeId, u64, u64)>,
    pub proposed: BTreeMap<IntentId, Proposed>,
    /// When the closing of a slot was proposed, and for which instance.
    pub closing: Vec<(u64, InstanceId)>,
    pub closed: Vec<ReleasedLock>,
    /// Stops that did not happen, according to the log.
    pub not_stopped: BTreeSet<IntentId>,
    /// When an instance was first proposed as a gateway's.
    pub installed: BTreeMap<InstanceId, u64>,
    /// When instances were running again.
    pub booted: Vec<(u64, InstanceId)>,
    /// When instances were terminated.
    pub terminated: Vec<(u64, InstanceId)>,
    /// Times in which the role could not start instances and dry runs showed it.
    pub start_denied: Vec<(u64, u64)>,
    /// The faults and the events that have begun.
    pub begun: Vec<Fault>,
    /// How often each kind of fault had an effect.
    pub landed: BTreeMap<&'static str, u64>,
    /// Violations that were found while the run went on.
    pub violations: Vec<Violation>,
    /// When each node's process began (`true`) and ended (`false`).
    pub processes: BTreeMap<NodeId, Vec<(u64, bool)>>,
    /// How long traffic stayed stopped at most although it could return, without the waits that T1 names.
    pub longest_stopped_ms: u64,
    pub lost: LostTraffic,
    pub excused: Excused,
    /// How many commands operators have sent.
    pub commands: usize,
    /// An operator has asked for a restart by force.
    pub forced_restart: bool,
    /// When somebody has last changed a route by hand.
    pub edited_ms: Option<u64>,
    /// The second event that goes on now, if there is one. Two would undo each other.
    pub second_event: Option<&'static str>,
    /// No other faults go on beside it.
    pub alone: bool,
    /// The gateways whose hosts never answer pings.
    pub unpingable: BTreeSet<NodeId>,
    /// The nemesis `majority-lost` has begun in this run.
    pub recovering: bool,
    /// That nemesis or `life` goes on now. Each needs the cluster for itself.
    pub is_rebuilding: bool,
    /// The nodes that `life` has yet to bring back.
    pub returning: BTreeSet<NodeId>,
    /// The log index of the newest recovery. Before it, the survivor's log may differ from what the lost majority had committed.
    pub recovered: u64,
    /// A hash of everything that happened.
    pub digest: u64,
}

impl Record {
    /// Since when the gateway has carried traffic at this time. `None` if it carries none.
    pub fn carries_since(&self, node: NodeId, at_ms: u64) -> Option<u64> {
        let changes = self.carries.get(&node).into_iter().flatten();
        let last = changes.take_while(|(from_ms, _)| *from_ms <= at_ms).last();
        last.map_or(Some(0), |(from_ms, carries)| carries.then_some(*from_ms))
    }

    pub fn epochs(&self) -> usize {
        let began = |event: &&Event| matches!(event, Event::EpochBegan { .. });
        self.history.values().flat_map(|(_, events)| events).filter(began).count()
    }
}

/// The record of the current run. Clones share it.
#[derive(Debug, Clone)]
pub struct Trace {
    began: Instant,
    record: Arc<Mutex<Record>>,
}

impl Trace {
    pub fn new() -> Self {
        Self { began: Instant::now(), record: Arc::default() }
    }

    pub fn with<T>(&self, f: impl FnOnce(&mut Record) -> T) -> T {
        f(&mut self.record.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub fn began(&self) -> Instant {
        self.began
    }

    pub fn now_ms(&self) -> u64 {
        millis(self.began.elapsed())
    }

    /// Adds to the digest what is too frequent for a line in the timeline, such as each message and its delay.
    pub fn mix(&self, what: impl Hash) {
        let now_ms = self.now_ms();
        self.with(|record| {
            record.digest = FixedState::with_seed(record.digest).hash_one((now_ms, what));
        });
    }

    /// Adds a line to the timeline. The line is part of the digest, so a different text gives a different trace.
    pub fn say(&self, line: String) {
        self.mix(&line);
        self.remark(line);
    }

    /// Adds a line that only explains the others. It is no part of the digest.
    pub fn remark(&self, line: String) {
        let now_ms = self.now_ms();
        self.with(|record| record.lines.push((now_ms, line)));
    }

    /// Counts a fault of this kind that had an effect.
    pub fn landed(&self, kind: &'static str) {
        self.with(|record| *record.landed.entry(kind).or_default() += 1);
    }

    /// The process of this node begins or ends now.
    pub fn runs(&self, node: NodeId, runs: bool) {
        let now_ms = self.now_ms();
        self.with(|record| record.processes.entry(node).or_default().push((now_ms, runs)));
    }

    /// Records a violated guarantee.
    pub fn violation(&self, invariant: &'static str, says: String) {
        self.say(format!("{invariant} IS BROKEN: {says}"));
        self.with(|record| record.violations.push(Violation::new(invariant, says)));
    }

    /// Two runs have the same digest only if they were the same.
    pub fn digest(&self) -> u64 {
        self.with(|record| record.digest)
    }

    /// There is only one slot, so it belongs to the newest stop.
    fn slot_closed(&self, index: u64, ending: RestartEnding) {
        let at_ms = self.now_ms();
        self.with(|record| {
            let stopped = record.accepted.values().rev().find_map(|accepted| match &accepted.action {
                Action::Stop { instance, .. } => Some(instance.clone()),
                _ => None,
            });
            let Some(instance) = stopped.filter(|_| !record.history.contains_key(&index)) else { return };
            let unstopped = ending == RestartEnding::NotStopped;
            record.closed.push(ReleasedLock { at_ms, instance, unstopped });
        });
    }

    /// Records the events of log entries that a node has applied.
    pub fn applied(&self, node: NodeId, entries: &[Arc<Entry>]) {
        let recovered = self.with(|record| record.recovered);
        for entry in entries.iter().filter(|entry| entry.index.0 > recovered) {
            let Some(event) = comparable(&entry.event) else { continue };
            if let Event::Intended { id, action, from, cause, evidence, .. } = &entry.event {
                let accepted = Accepted {
                    at_ms: self.now_ms(),
                    action: action.clone(),
                    from: from.clone(),
                    cause: *cause,
                    evidence: evidence.clone(),
                };
                self.with(|record| {
                    record.accepted.entry(*id).or_insert(accepted);
                });
            }
            if let Event::SlotClosed { ending, .. } = &entry.event {
                self.slot_closed(entry.index.0, *ending);
            }
            if let Event::Ended { id, outcome: Outcome::Failed { .. } | Outcome::NotSent { .. }, .. } =
                &entry.event
            {
                self.with(|record| record.not_stopped.insert(*id));
            }
            let index = entry.index.0;
            let first = self.with(|record| {
                let (by, events) = record.history.entry(index).or_insert_with(|| (node, Vec::new()));
                let first = *by == node;
                if first && !events.contains(&event) {
                    events.push(event.clone());
                    // This also counts if the operator got no answer.
                    if let Event::Readmitted { node, .. }
                    | Event::AccessChanged { change: AccessEvent::Joined(Grantee::Node(node)), .. }
                    | Event::InstanceReplaced { node, .. }
                    | Event::MemberChanged { node, step: MemberStep::Add, .. } = &event
                    {
                        record.readmitted.insert(*node);
                        record.awaits_disk.insert(*node);
                    }
                    if let Event::Admitted { node, .. } = &event {
                        record.awaits_disk.remove(node);
                    }
                }
                first
            });
            if first {
                self.say(format!("node {node} applied {index} of epoch {}: {event:?}", entry.epoch));
            }
        }
    }
}

impl Default for Trace {
    fn default() -> Self {
        Self::new()
    }
}

/// The part of an event that does not change later. Evidence is dropped with age, and refusals are counted together.
pub(super) fn comparable(event: &Event) -> Option<Event> {
    let mut event = event.clone();
    match &mut event {
        Event::Refused { .. } => return None,
        Event::Intended { evidence, .. } => *evidence = None,
        _ => {}
    }
    Some(event)
}
