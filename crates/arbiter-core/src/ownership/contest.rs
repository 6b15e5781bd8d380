//! What one node has seen in the tag of one table, and what its cluster must write there.

use super::claim::{Claim, Claimant, Destinations, Entry, format_tag, parse_tag};
use crate::destination::Destination;
use crate::evidence::READ_STALENESS_MS;
use crate::time::MonoMs;
use std::collections::{BTreeMap, BTreeSet};

/// A cluster that yields asks so often whether the owner still lives.
pub(super) const CHALLENGE_EVERY_MS: u64 = 30_000;

/// A write that EC2 has refused is repeated so seldom, because CloudTrail records each denial.
const REFUSED_WAIT_MS: u64 = 600_000;

/// What this cluster claims in the table.
#[derive(Debug, Clone)]
pub(super) struct Stake {
    pub claim: Claim,
    pub destinations: BTreeSet<Destination>,
}

impl Stake {
    pub fn new(claimant: Claimant, generation: u32, destinations: BTreeSet<Destination>) -> Self {
        let claim = Claim { claimant, generation, destinations: Destinations::of(&destinations) };
        Self { claim, destinations }
    }

    fn loses_to(&self, rival: &Claim) -> bool {
        self.destinations.iter().any(|destination| rival.takes(destination, &self.claim))
    }
}

/// The times that follow from the policy.
#[derive(Debug, Clone, Copy)]
pub(super) struct Limits {
    /// An older read shows nothing about the present.
    pub read_counts_ms: u64,
    /// An owner has so long for its reply.
    pub patience_ms: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WriteResult {
    Written,
    /// A permission is missing, or the table has no room for the tag. With EC2's words.
    Refused(String),
    /// The next attempt may succeed.
    Failed,
}

#[derive(Debug, Clone)]
struct Attempt {
    ended: MonoMs,
    result: WriteResult,
}

/// The entry of another cluster.
#[derive(Debug, Clone)]
struct Rival {
    entry: Entry,
    /// The first read that has shown this entry.
    heard: MonoMs,
    /// For how long reads have shown no reply to a challenge. Time without reads does not count: the owner may have had no EC2 either.
    unanswered_ms: u64,
}

impl Rival {
    const fn has_lapsed(&self, limits: Limits) -> bool {
        self.unanswered_ms >= limits.patience_ms
    }
}

#[derive(Debug, Clone, Default)]
pub(super) struct Contest {
    own: Option<Entry>,
    rivals: BTreeMap<Claimant, Rival>,
    /// When the newest read began.
    read: MonoMs,
    /// When a read first showed the newest entry.
    changed: MonoMs,
    attempt: Option<Attempt>,
}

impl Contest {
    /// `stake` is `None` while this cluster has no claim on the table.
    pub fn note_read(
        &mut self,
        value: &str,
        me: &Claimant,
        stake: Option<&Stake>,
        limits: Limits,
        started: MonoMs,
    ) {
        let entries = parse_tag(value);
        let newest = entries.iter().map(|entry| entry.serial).max().unwrap_or(0);
        if newest < self.newest_serial() && started.since_ms(self.changed) < READ_STALENESS_MS {
            return;
        }
        if newest != self.newest_serial() {
            self.changed = started;
        }

        let watched_ms = started.since_ms(self.read).min(limits.read_counts_ms);
        let mut known = std::mem::take(&mut self.rivals);
        self.read = started;
        self.own = entries.iter().find(|entry| entry.claim.claimant == *me).cloned();

        for entry in entries.into_iter().filter(|entry| entry.claim.claimant != *me) {
            let claimant = entry.claim.claimant.clone();
            let rival = match known.remove(&claimant).filter(|before| before.entry == entry) {
                Some(silent) => self.after_silence(silent, stake, watched_ms),
                None => Rival { entry, heard: started, unanswered_ms: 0 },
            };
            self.rivals.insert(claimant, rival);
        }
    }

    /// A challenge that could not be written counts too. Otherwise a missing permission would leave the routes of a dead owner alone.
    fn after_silence(&self, rival: Rival, stake: Option<&Stake>, watched_ms: u64) -> Rival {
        let is_owner = stake.is_some_and(|stake| stake.loses_to(&rival.entry.claim));
        let was_tried = self.attempt.as_ref().is_some_and(|attempt| attempt.ended > rival.heard);
        let is_challenged = is_owner && (was_tried || self.has_written_after(&rival));

        Rival { unanswered_ms: if is_challenged { rival.unanswered_ms + watched_ms } else { 0 }, ..rival }
    }

    pub fn note_write(&mut self, result: WriteResult, now: MonoMs) {
        self.attempt = Some(Attempt { ended: now, result });
    }

    pub fn has_rivals(&self) -> bool {
        !self.rivals.is_empty()
    }

    /// The cluster to which this one yields a destination. It yields none while it can't see whether the owner lives.
    pub fn owner(
        &self,
        destination: &Destination,
        stake: &Stake,
        limits: Limits,
        now: MonoMs,
    ) -> Option<&Claimant> {
        if now.since_ms(self.read) >= limits.patience_ms {
            return None;
        }

        let living = self.rivals.values().filter(|rival| !rival.has_lapsed(limits));
        let claims =
            living.map(|rival| &rival.entry.claim).filter(|claim| claim.takes(destination, &stake.claim));
        claims.max_by_key(|claim| claim.generation).map(|claim| &claim.claimant)
    }

    pub fn is_fresh(&self, limits: Limits, now: MonoMs) -> bool {
        now.since_ms(self.read) <= limits.read_counts_ms
    }

    pub fn highest_generation(&self) -> u32 {
        self.entries().map(|entry| entry.claim.generation).max().unwrap_or(0)
    }

    /// Whether a dead owner's claim must be exceeded, so that it yields if it returns.
    pub fn must_take_over(&self, stake: &Stake, limits: Limits) -> bool {
        let mut lapsed = self.rivals.values().filter(|rival| rival.has_lapsed(limits));
        stake.claim.generation < u32::MAX
            && lapsed.any(|rival| rival.entry.claim.generation >= stake.claim.generation)
    }

    /// The next value of the tag, if a write is due.
    pub fn due_value(&self, stake: &Stake, limits: Limits, now: MonoMs) -> Option<String> {
        let concerns_us = |rival: &Rival| {
            rival.has_lapsed(limits)
                || self.owes_reply(rival, stake)
                || self.owes_challenge(rival, stake, now)
        };
        let is_due = !self.shows(stake) || self.rivals.values().any(concerns_us);
        if !is_due || !self.may_write(now) {
            return None;
        }

        let own = Entry { claim: stake.claim.clone(), serial: self.newest_serial().saturating_add(1) };
        let living = self.rivals.values().filter(|rival| !rival.has_lapsed(limits));
        Some(format_tag(std::iter::once(own).chain(living.map(|rival| rival.entry.clone())).collect()))
    }

    /// EC2's words, if it has refused the last write.
    pub fn last_refusal(&self) -> Option<&str> {
        match &self.attempt {
            Some(Attempt { result: WriteResult::Refused(why), .. }) => Some(why),
            _ => None,
        }
    }

    pub fn last_attempt(&self) -> Option<MonoMs> {
        self.attempt.as_ref().map(|attempt| attempt.ended)
    }

    fn owes_reply(&self, rival: &Rival, stake: &Stake) -> bool {
        stake.claim.prevails_over(&rival.entry.claim) && !self.has_written_after(rival)
    }

    fn owes_challenge(&self, rival: &Rival, stake: &Stake, now: MonoMs) -> bool {
        stake.loses_to(&rival.entry.claim)
            && !self.has_written_after(rival)
            && now.since_ms(rival.heard) >= CHALLENGE_EVERY_MS
    }

    /// EC2 has no compare-and-swap, so each write builds on a read that can show the last one.
    fn may_write(&self, now: MonoMs) -> bool {
        let Some(Attempt { ended, result }) = &self.attempt else { return true };
        let is_in_vain = matches!(result, WriteResult::Refused(_))
            && self.changed < *ended
            && now.since_ms(*ended) < REFUSED_WAIT_MS;

        self.read >= ended.plus_ms(READ_STALENESS_MS) && !is_in_vain
    }

    pub fn shows(&self, stake: &Stake) -> bool {
        self.own.as_ref().is_some_and(|own| own.claim == stake.claim)
    }

    fn has_written_after(&self, rival: &Rival) -> bool {
        self.own.as_ref().is_some_and(|own| own.serial > rival.entry.serial)
    }

    fn newest_serial(&self) -> u32 {
        self.entries().map(|entry| entry.serial).max().unwrap_or(0)
    }

    fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.own.iter().chain(self.rivals.values().map(|rival| &rival.entry))
    }
}
