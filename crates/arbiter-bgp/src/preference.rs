//! The MED of an announcement. Of two gateways, the one that knows more decides, whatever the other one still announces.
//!
//! The newer a gateway's knowledge, the lower is the MED with which it claims a subnet, and the higher that with which it stands by. So a
//! new claim beats a stale one. And if the node of the gateway in use is stopped, the others give way to whatever it has left behind.
//!
//! ```text
//!  0 ◄── newer ── claims ── 400,000,000      1,000,000,000 ── standbys ── newer ──► 4,200,000,000      last resort
//! ```

use arbiter_core::ids::LogIndex;
use arbiter_core::planted::{Bug, planted};
use arbiter_core::policy::Bgp;

/// All that fit into 32 bits. They last for fifty million entries of the log.
const GENERATIONS: u32 = 400_000_000;

/// So many generations belong to one entry of the log.
const WEIGHTS: u64 = 8;

/// Each takes two of the weights.
const MUTED_MAX: usize = 2;

/// Standbys after the eighth are equal.
const RANKS: u32 = 8;

/// What a MED asks of the router.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    Claim,
    Standby,
    LastResort,
}

impl Role {
    pub const fn of(med: u32) -> Self {
        match med {
            ..Bgp::MED_OF_STANDBY => Self::Claim,
            Bgp::MED_OF_LAST_RESORT => Self::LastResort,
            _ => Self::Standby,
        }
    }
}

/// How much a gateway knows of a route's place. It depends on nothing that a restart of the node loses.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Generation(u32);

impl Generation {
    /// The place is only assumed, or is about to change. `assigned` is the entry with the route's assignment.
    pub fn provisional(assigned: LogIndex) -> Self {
        Self::new(assigned, 0)
    }

    /// Traffic can also move without an entry, for example on a detour. So a gateway outweighs those that can't correct their announcements.
    pub fn known(assigned: LogIndex, muted_gateways: usize) -> Self {
        Self::new(assigned, 2 * muted_gateways.min(MUTED_MAX) as u64 + 2)
    }

    /// A detour ends without an entry, too. So its claim loses against that of the route's own gateway, if both know as much.
    pub fn of_detour(self) -> Self {
        if u64::from(self.0).is_multiple_of(WEIGHTS) { self } else { Self(self.0 - 1) }
    }

    fn new(assigned: LogIndex, weight: u64) -> Self {
        if planted(Bug::StaleClaimCounts) {
            return Self::default();
        }
        let number = assigned.0.saturating_mul(WEIGHTS).saturating_add(weight);
        Self(u32::try_from(number).unwrap_or(u32::MAX).min(GENERATIONS - 1))
    }

    pub const fn claim(self) -> u32 {
        GENERATIONS - self.0
    }

    /// `rank`: the place of the path among those of the route.
    pub fn standby(self, rank: usize) -> u32 {
        Bgp::MED_OF_STANDBY + self.0 * RANKS + u32::try_from(rank).unwrap_or(u32::MAX).min(RANKS - 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_gateway_that_knows_more_decides() {
        let ascending = [
            Generation::provisional(LogIndex(0)),
            Generation::known(LogIndex(7), 0),
            Generation::known(LogIndex(7), 1).of_detour(),
            Generation::known(LogIndex(7), 1),
            Generation::known(LogIndex(7), usize::MAX),
            Generation::provisional(LogIndex(8)),
            Generation::known(LogIndex(8), 0),
            Generation::known(LogIndex(u64::MAX), 0),
        ];
        for (stale, new) in ascending.iter().zip(&ascending[1..]) {
            let best_first = [
                new.claim(),
                stale.claim(),
                stale.standby(0),
                stale.standby(15),
                new.standby(0),
                new.standby(15),
                Bgp::MED_OF_LAST_RESORT,
            ];
            assert!(best_first.is_sorted_by(|better, worse| better < worse), "{best_first:?}");
        }
    }
}
