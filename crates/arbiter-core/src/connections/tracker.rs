//! Matches SYNs with their replies. Only a pair that has been answered is followed, so a port scan takes no room. It judges nothing.

use super::sample::{LastSeen, Lost, PAIRS_MAX, Pair, RECENT_MS, RETRANSMITTED_MS, Record, Sample};
use crate::destination::Destination;
use crate::policy::Policy;
use crate::time::MonoMs;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

/// The pairs that a gateway selects itself: one for each subnet of a large VPC.
const SELECTED_MAX: usize = 64;

/// A pair whose attempts have failed for this long is blocked on purpose.
const BLOCKED_AFTER_MS: u64 = 3_600_000;

/// Any other pair outlasts a long weekend, because the first users afterwards judge the moves of that time.
const REMEMBERED_MS: u64 = 4 * 24 * 3_600_000;

/// No working line has a longer round trip. A server repeats a lost SYN-ACK for half a minute.
const ROUND_TRIP_MAX_MS: u64 = 5_000;

/// With TCP Fast Open, a SYN-ACK also acknowledges the data in its SYN.
const SYN_DATA_MAX: u32 = 1_460;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// A SYN arrives.
    Entered,
    /// It leaves. NAT may have changed its client.
    Forwarded,
    /// A SYN-ACK arrives.
    Returned,
    /// It leaves towards the client.
    Answered,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Segment {
    pub pair: Pair,
    /// The sequence number of the SYN.
    pub sequence: u32,
    pub step: Step,
}

/// An attempt whose reply is not due yet.
#[derive(Debug, Clone, Copy)]
struct Pending {
    at: MonoMs,
    sequence: u32,
    seen: LastSeen,
}

/// Those who share a part of the sample. The sites have one part together, because they may have any number of networks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Group {
    Sites,
    Subnet(u128),
}

impl Group {
    fn of(pair: Pair, policy: &Policy) -> Self {
        if pair.is_inbound(policy) { Self::Sites } else { Self::Subnet(pair.subnet(policy)) }
    }
}

#[derive(Debug)]
struct Entry {
    group: Group,
    record: Record<MonoMs>,
    added: MonoMs,
    pending: Option<Pending>,
}

impl Entry {
    fn is_current(&self, now: MonoMs) -> bool {
        let is_blocked = self.record.lost.is_some_and(|lost| now.since_ms(lost.first) >= BLOCKED_AFTER_MS);
        !is_blocked && now.since_ms(self.record.answered.unwrap_or(self.added)) < REMEMBERED_MS
    }

    /// Whether its client keeps trying through this gateway.
    fn awaits_reply(&self, now: MonoMs) -> bool {
        let is_open = self.pending.is_some() || self.record.lost.is_some();
        is_open && self.record.attempted.is_some_and(|at| now.since_ms(at) < 2 * RETRANSMITTED_MS)
    }
}

#[derive(Debug, Default)]
pub struct Tracker {
    entries: BTreeMap<Pair, Entry>,
    /// The attempts of the last round trip, by their sequence numbers. The socket's buffer limits how many come in that time.
    attempts: BTreeMap<u32, MonoMs>,
    policy: Arc<Policy>,
    /// The groups for which no pair has made room in this batch. A crawler would otherwise cause a search with each of its connections.
    crowded: BTreeSet<Group>,
    /// When segments were last missed.
    overflowed: Option<MonoMs>,
    /// The newest pair whose SYN has left with another source address.
    masqueraded: Option<Pair>,
}

impl Tracker {
    pub fn follow(&mut self, policy: Arc<Policy>) {
        if !Arc::ptr_eq(&self.policy, &policy) {
            self.entries.values_mut().for_each(|entry| entry.group = Group::of(entry.record.pair, &policy));
            self.policy = policy;
        }
    }

    /// Whether this segment may take a route. NAT can have changed the addresses of one that leaves.
    pub fn is_routed(&self, segment: &Segment) -> bool {
        let has_prefix_list = || {
            self.policy
                .destinations()
                .iter()
                .any(|destination| matches!(destination, Destination::PrefixList(_)))
        };
        segment.step == Step::Forwarded
            || segment.pair.destination(&self.policy).is_some()
            || has_prefix_list()
    }

    /// Takes the segments since the last call. `shared`: the pairs that other gateways have seen answered.
    pub fn note(&mut self, segments: &[Segment], shared: &BTreeSet<Pair>, now: MonoMs) {
        self.expire(now);
        self.crowded.clear();

        for segment in segments {
            let is_shared = shared.contains(&segment.pair);
            match segment.step {
                Step::Entered => self.note_attempt(segment, is_shared, now),
                Step::Forwarded => self.note_forwarding(segment),
                Step::Returned => self.note_return(segment),
                Step::Answered if self.is_outdated(segment, now) => {}
                Step::Answered => self.note_reply(segment.pair, is_shared, now),
            }
        }
    }

    /// Segments were missed, and any reply may be among them.
    pub fn note_overflow(&mut self, now: MonoMs) {
        self.overflowed = Some(now);
        for entry in self.entries.values_mut() {
            entry.pending = None;
            entry.record.lost = None;
        }
    }

    /// Whether the sample will soon change without a further segment.
    pub fn is_waiting(&self) -> bool {
        self.overflowed.is_some() || self.entries.values().any(|entry| entry.pending.is_some())
    }

    pub fn sample(&self) -> Sample<MonoMs> {
        Sample {
            sees_all: self.overflowed.is_none(),
            records: self.entries.values().map(|entry| entry.record).collect(),
            masquerades_to: self.masqueraded.and_then(|pair| match pair.server.ip() {
                IpAddr::V4(server) => Some(server),
                IpAddr::V6(_) => None,
            }),
        }
    }

    fn expire(&mut self, now: MonoMs) {
        self.overflowed.take_if(|at| now.since_ms(*at) >= 2 * RETRANSMITTED_MS);
        self.attempts.retain(|_, at| now.since_ms(*at) < ROUND_TRIP_MAX_MS);
        self.entries.retain(|_, entry| entry.is_current(now));

        for Entry { record, pending, .. } in self.entries.values_mut() {
            if let Some(overdue) = pending.take_if(|pending| now.since_ms(pending.at) >= RETRANSMITTED_MS) {
                record.lost = Some(Lost {
                    first: record.lost.map_or(overdue.at, |lost| lost.first),
                    previous: record.lost.map(|lost| lost.last),
                    last: overdue.at,
                    seen: overdue.seen,
                });
            }
        }
    }

    fn note_attempt(&mut self, segment: &Segment, is_shared: bool, now: MonoMs) {
        if is_shared {
            self.admit(segment.pair, is_shared, now);
        }
        if let Some(entry) = self.entries.get_mut(&segment.pair) {
            self.attempts.insert(segment.sequence, now);
            entry.record.attempted = Some(now);
            entry.pending.get_or_insert(Pending {
                at: now,
                sequence: segment.sequence,
                seen: LastSeen::SynEntering,
            });
        }
    }

    fn note_forwarding(&mut self, segment: &Segment) {
        for Entry { record, pending, .. } in self.entries.values_mut() {
            if let Some(pending) = pending.as_mut().filter(|pending| pending.sequence == segment.sequence) {
                pending.seen = LastSeen::SynLeaving;
                record.was_forwarded = true;

                if segment.pair.client != record.pair.client && !record.pair.is_inbound(&self.policy) {
                    self.masqueraded = Some(record.pair);
                } else {
                    self.masqueraded.take_if(|pair| *pair == record.pair);
                }
            }
        }
    }

    fn note_return(&mut self, reply: &Segment) {
        let pending = self.entries.get_mut(&reply.pair).and_then(|entry| entry.pending.as_mut());
        if let Some(pending) = pending.filter(|pending| pending.sequence == reply.sequence) {
            pending.seen = LastSeen::ReplyEntering;
        }
    }

    /// Whether a reply belongs to an attempt from an earlier outage, and would hide the loss of the present ones.
    fn is_outdated(&self, reply: &Segment, now: MonoMs) -> bool {
        let is_awaited = self.entries.get(&reply.pair).is_some_and(|entry| entry.awaits_reply(now));
        let mut answered = self.attempts.range(reply.sequence.saturating_sub(SYN_DATA_MAX)..=reply.sequence);
        is_awaited && answered.next().is_none() && self.overflowed.is_none()
    }

    fn note_reply(&mut self, pair: Pair, is_shared: bool, now: MonoMs) {
        self.admit(pair, is_shared, now);
        if let Some(entry) = self.entries.get_mut(&pair) {
            entry.record.answered = Some(now);
            entry.record.lost = None;
            entry.pending = None;
        }
    }

    fn admit(&mut self, pair: Pair, is_shared: bool, now: MonoMs) {
        if self.entries.contains_key(&pair) {
            return;
        }

        let group = Group::of(pair, &self.policy);
        let has_room = self.entries.len() < SELECTED_MAX || self.evict_for(group, now);
        if has_room || is_shared && self.entries.len() < PAIRS_MAX {
            let record = Record { pair, attempted: None, answered: None, lost: None, was_forwarded: false };
            self.entries.insert(pair, Entry { group, record, added: now, pending: None });
        } else if is_shared {
            self.overflowed = Some(now);
        }
    }

    /// Removes an idle pair, or one of a network that has more than its share. So the sample keeps frequent pairs of all subnets.
    fn evict_for(&mut self, new: Group, now: MonoMs) -> bool {
        if self.crowded.contains(&new) {
            return false;
        }

        let mut shares: BTreeMap<Group, usize> = BTreeMap::new();
        for group in self.entries.values().map(|entry| entry.group).chain([new]) {
            *shares.entry(group).or_default() += 1;
        }

        let can_go = |entry: &&Entry| {
            now.since_ms(entry.record.last_seen()) >= RECENT_MS || shares.get(&entry.group) > shares.get(&new)
        };
        match self.entries.values().filter(can_go).map(|entry| entry.record).min_by_key(Record::last_seen) {
            Some(oldest) => self.entries.remove(&oldest.pair).is_some(),
            None => {
                self.crowded.insert(new);
                false
            }
        }
    }
}
