//! What a gateway has seen of connection attempts. The times `T` are readings of its clock in a report, and ages in the evidence.

use crate::destination::Destination;
use crate::policy::Policy;
use crate::time::MonoMs;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// A client repeats its SYN after this time (RFC 6298). So an attempt without a reply counts as lost then.
pub const RETRANSMITTED_MS: u64 = 1_000;

/// An older attempt says nothing about the present. A client that keeps trying has shorter pauses.
pub const RECENT_MS: u64 = 60_000;

/// The samples of four gateways.
pub const PAIRS_MAX: usize = 256;

/// So many pairs of a destination are reported outside of trials: enough to show a failure. Each adds 40 bytes to ten reports a second.
const REPORTED_AT_REST: usize = 4;

/// A client and a service that has answered it. A firewall may treat any other pair differently.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Pair {
    pub client: IpAddr,
    pub server: SocketAddr,
}

impl Pair {
    /// Whether a site has opened the connection, to a server in the VPC.
    pub fn is_inbound(&self, policy: &Policy) -> bool {
        policy.destination_of(self.server.ip()).is_none() && policy.destination_of(self.client).is_some()
    }

    /// Its end in the VPC.
    pub(crate) fn local(&self, policy: &Policy) -> IpAddr {
        if self.is_inbound(policy) { self.server.ip() } else { self.client }
    }

    /// The /24 or /64 of that end.
    pub(crate) fn subnet(&self, policy: &Policy) -> u128 {
        match self.local(policy) {
            IpAddr::V4(address) => u128::from(address.to_bits() >> 8),
            IpAddr::V6(address) => address.to_bits() >> 64,
        }
    }

    /// The most specific one that contains its end at the site.
    pub(crate) fn destination<'a>(&self, policy: &'a Policy) -> Option<&'a Destination> {
        policy.destination_of(self.server.ip()).or_else(|| policy.destination_of(self.client))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record<T> {
    pub pair: Pair,
    /// When a SYN last entered this gateway.
    pub attempted: Option<T>,
    /// When a SYN-ACK last left it.
    pub answered: Option<T>,
    /// The attempts since then. Another gateway may have delivered their replies.
    pub lost: Option<Lost<T>>,
    /// A SYN was seen leaving. A policy-based tunnel never shows that.
    pub was_forwarded: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lost<T> {
    pub first: T,
    /// The one before the last, at least [`RETRANSMITTED_MS`] earlier.
    pub previous: Option<T>,
    pub last: T,
    /// How far the last one got.
    pub seen: LastSeen,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LastSeen {
    SynEntering,
    SynLeaving,
    ReplyEntering,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sample<T> {
    /// The gateway would have recorded each reply to a pair that another one reports.
    pub sees_all: bool,
    pub records: Vec<Record<T>>,
    /// A server whose SYNs leave the gateway with another source address. The evidence has this beside the sample.
    #[serde(skip)]
    pub masquerades_to: Option<Ipv4Addr>,
}

impl Record<MonoMs> {
    pub(super) fn last_seen(&self) -> MonoMs {
        self.attempted.max(self.answered).unwrap_or_default()
    }

    /// Whether its client still tries this gateway in vain. The first three pauses of TCP are shorter.
    fn keeps_failing(&self, now: MonoMs) -> bool {
        self.lost.is_some_and(|lost| now.since_ms(lost.last) < 5 * RETRANSMITTED_MS)
    }

    /// Whether attempts lack their replies here, or replies their attempts. The other gateways can tell why.
    fn is_one_sided(&self) -> bool {
        let lacks_attempt =
            |answered: MonoMs| self.attempted.is_none_or(|at| answered.since_ms(at) >= RECENT_MS);
        self.lost.is_some() || self.answered.is_some_and(lacks_attempt)
    }

    fn ages_at(&self, now: MonoMs) -> Record<u64> {
        let age_ms = |at: MonoMs| now.since_ms(at);
        Record {
            pair: self.pair,
            attempted: self.attempted.map(age_ms),
            answered: self.answered.map(age_ms),
            lost: self.lost.map(|lost| Lost {
                first: age_ms(lost.first),
                previous: lost.previous.map(age_ms),
                last: age_ms(lost.last),
                seen: lost.seen,
            }),
            was_forwarded: self.was_forwarded,
        }
    }
}

impl Sample<MonoMs> {
    /// `now` is a reading of the gateway's clock.
    pub fn ages_at(&self, now: MonoMs) -> Sample<u64> {
        Sample {
            sees_all: self.sees_all,
            records: self.records.iter().map(|record| record.ages_at(now)).collect(),
            masquerades_to: None,
        }
    }

    /// The pairs that other gateways should follow, too.
    pub fn answered_pairs(&self) -> impl Iterator<Item = Pair> {
        self.records.iter().filter(|record| record.answered.is_some()).map(|record| record.pair)
    }

    /// The pairs about which this gateway needs the word of the others.
    pub fn questions(&self, now: MonoMs) -> impl Iterator<Item = Pair> {
        self.recent(now).filter(|record| record.is_one_sided()).map(|record| record.pair)
    }

    /// What is reported outside of trials: a few pairs with different servers, each subnet's newest reply and loss, and those that other
    /// gateways ask about.
    #[must_use]
    pub fn summary(&self, policy: &Policy, mut asked: BTreeSet<Pair>, now: MonoMs) -> Self {
        let mut recent: Vec<_> = self.recent(now).collect();
        recent.sort_by_key(|record| {
            Reverse((record.keeps_failing(now), record.lost.is_some(), record.is_one_sided()))
        });

        // The questions about one destination and direction must not crowd out those about another.
        let mut reported: BTreeMap<_, BTreeSet<IpAddr>> = BTreeMap::new();
        for record in recent {
            let topic = |pair: Pair| Some((pair.destination(policy)?, pair.is_inbound(policy)));
            let in_question = record.is_one_sided().then(|| topic(record.pair));
            let servers = reported.entry(in_question.flatten()).or_default();
            if servers.len() < REPORTED_AT_REST && servers.insert(record.pair.server.ip()) {
                asked.insert(record.pair);
            }
        }

        // Each route is judged by its own subnets. And if this node falls silent, the others know only the pairs of its last report.
        let recent_loss = |record: &Record<MonoMs>| {
            record.lost.map(|lost| lost.last).filter(|at| now.since_ms(*at) < RECENT_MS)
        };
        asked.extend(self.newest_of_each_subnet(policy, |record| record.answered));
        asked.extend(self.newest_of_each_subnet(policy, recent_loss));

        let records = self.records.iter().filter(|record| asked.contains(&record.pair));
        Self {
            sees_all: self.sees_all,
            records: records.copied().collect(),
            masquerades_to: self.masquerades_to,
        }
    }

    /// One pair for each direction.
    fn newest_of_each_subnet(
        &self,
        policy: &Policy,
        time: impl Fn(&Record<MonoMs>) -> Option<MonoMs>,
    ) -> Vec<Pair> {
        let mut dated: Vec<_> =
            self.records.iter().filter_map(|record| Some((time(record)?, record.pair))).collect();
        dated.sort_unstable();

        let group = |pair: Pair| (pair.subnet(policy), pair.is_inbound(policy));
        let newest: BTreeMap<_, Pair> = dated.into_iter().map(|(_, pair)| (group(pair), pair)).collect();
        newest.into_values().collect()
    }

    /// Whether a warning may begin or end.
    pub fn differs(&self, other: &Self) -> bool {
        self.losses().ne(other.losses())
    }

    fn losses(&self) -> impl Iterator<Item = Lost<MonoMs>> {
        self.records.iter().filter_map(|record| record.lost)
    }

    fn recent(&self, now: MonoMs) -> impl Iterator<Item = &Record<MonoMs>> {
        self.records.iter().filter(move |record| now.since_ms(record.last_seen()) < RECENT_MS)
    }
}

impl Sample<u64> {
    pub const fn is_empty(&self) -> bool {
        self.records.is_empty()
    }

    pub(crate) fn has_recent_replies(&self) -> bool {
        self.records.iter().filter_map(|record| record.answered).any(|age_ms| age_ms < RECENT_MS)
    }

    /// What the log stores: the newest loss, and the newest reply to an attempt that took another gateway.
    pub(crate) fn logged(&self) -> Self {
        let newest = |age_ms: fn(&Record<u64>) -> Option<u64>| {
            self.records.iter().filter(|record| age_ms(record).is_some()).min_by_key(|record| age_ms(record))
        };
        let lost = newest(|record| Some(record.lost?.last));
        let one_way = newest(Record::answered_one_way);
        Self { records: lost.into_iter().chain(one_way).copied().collect(), ..Self::default() }
    }
}

impl Record<u64> {
    /// The age of the last reply, if this gateway has not seen its attempt.
    pub(crate) fn answered_one_way(&self) -> Option<u64> {
        let lacks_attempt = |answered: &u64| {
            self.attempted.is_none_or(|attempted| attempted > answered.saturating_add(RETRANSMITTED_MS))
        };
        self.answered.filter(lacks_attempt)
    }
}
