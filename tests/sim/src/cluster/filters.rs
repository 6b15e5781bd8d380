//! What the hosts and routers of the first site refuse to answer. Most of it meets only probes.

use super::installation::is_router;
use super::partial::{Exchange, Packet};
use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::sync::{Mutex, MutexGuard, PoisonError};

const SYN_EVERY_MS: u64 = 1_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Filter {
    /// The probed host answers one SYN a second.
    LimitsSyns,
    /// The probed host ignores the next source that it sees, as fail2ban does.
    BansSource,
    /// The probed host drops the SYNs of probes, and answers pings.
    ClosesPort,
    /// Both routers drop those SYNs, whether they are for the host or for themselves.
    RoutersClosePort,
    /// Both routers drop large pings, and no other large packets.
    DropsLargePings,
}

#[derive(Debug, Default)]
struct Inner {
    active: BTreeSet<Filter>,
    banned: Option<Ipv4Addr>,
    next_syn_ms: u64,
    /// The tables whose subnets get no reply from anything behind the routers. This meets users, too.
    blocked: BTreeSet<String>,
}

#[derive(Debug, Default)]
pub struct Filters(Mutex<Inner>);

impl Filters {
    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn set(&self, filter: Filter, is_active: bool) {
        let active = &mut self.inner().active;
        if is_active {
            active.insert(filter);
        } else {
            active.remove(&filter);
        }
    }

    pub fn are_active(&self) -> bool {
        !self.inner().active.is_empty()
    }

    pub fn set_blocked(&self, tables: BTreeSet<String>) {
        self.inner().blocked = tables;
    }

    pub fn blocked(&self) -> BTreeSet<String> {
        self.inner().blocked.clone()
    }

    /// Whether a packet of a forwarded probe that has reached the site is answered.
    pub fn answer(&self, source: Ipv4Addr, target: Ipv4Addr, exchange: Exchange<'_>, now_ms: u64) -> bool {
        let mut inner = self.inner();
        if exchange.site > 0 {
            return true;
        }
        let is_dropped_by_router = match exchange.packet {
            Packet::FullSize => inner.active.contains(&Filter::DropsLargePings),
            Packet::Syn => inner.active.contains(&Filter::RoutersClosePort),
            Packet::Small => false,
        };
        if is_dropped_by_router {
            return false;
        }
        if is_router(target.into()) {
            return true;
        }

        let is_banned =
            inner.active.contains(&Filter::BansSource) && *inner.banned.get_or_insert(source) == source;
        let is_ignored = is_banned || inner.blocked.contains(exchange.table);
        !is_ignored && (exchange.packet != Packet::Syn || inner.takes_syn(now_ms))
    }
}

impl Inner {
    fn takes_syn(&mut self, now_ms: u64) -> bool {
        let is_too_early = self.active.contains(&Filter::LimitsSyns) && now_ms < self.next_syn_ms;
        if is_too_early || self.active.contains(&Filter::ClosesPort) {
            return false;
        }

        self.next_syn_ms = now_ms + SYN_EVERY_MS;
        true
    }
}
