//! The replies that a gateway delivers to a probe of another one. That gateway sees none of them, so only this one can miss a kind.

use super::attempt::TICK_MS;
use super::facts::{ProbeKey, Relay};
use super::packets::{Packet, Packets};
use crate::time::MonoMs;

/// A packet is missing after so many replies to the other two. That takes six tries, and an attempt has eight.
const MISSED_AFTER: u8 = 12;

/// The replies to one of a probe's packets.
#[derive(Debug, Clone, Copy, Default)]
struct Kind {
    last: MonoMs,
    /// How many replies to the other packets have come since.
    passed_over: u8,
}

#[derive(Debug, Default)]
pub(super) struct Relaying {
    last: MonoMs,
    /// In the order of [`Packet::ALL`].
    kinds: [Kind; 3],
}

impl Relaying {
    pub fn note(&mut self, delivered: Packet, now: MonoMs) {
        self.last = now;
        for (packet, kind) in Packet::ALL.into_iter().zip(&mut self.kinds) {
            if packet == delivered {
                *kind = Kind { last: now, passed_over: 0 };
            } else {
                kind.passed_over = kind.passed_over.saturating_add(1);
            }
        }
    }

    pub fn report(&self, key: &ProbeKey) -> Relay {
        let mut relay = Relay { key: key.clone(), last: self.last, missing: Packets::NONE, lag_ms: 0 };
        for (packet, kind) in Packet::ALL.into_iter().zip(self.kinds) {
            if kind.passed_over >= MISSED_AFTER {
                relay.missing = relay.missing | packet.into();
            } else {
                // The replies of one try count as simultaneous, so that a report does not change with their spacing.
                relay.lag_ms = relay.lag_ms.max(self.last.since_ms(kind.last) / TICK_MS * TICK_MS);
            }
        }
        relay
    }
}
