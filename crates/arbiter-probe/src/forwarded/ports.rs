//! The source ports of forwarded probes, which are also the identifiers of their pings.

use arbiter_core::ids::PathId;
use arbiter_core::policy::Policy;

/// The dynamic ports begin here (RFC 6335).
const FIRST: u16 = 49_152;

/// Each path has a range of its own. Otherwise the requests through a standby would open a stateful firewall there for the replies of the
/// path in use, and hide asymmetric routing.
#[derive(Debug, Clone, Copy)]
pub(super) struct Ports {
    skipped: usize,
    count: usize,
}

impl Ports {
    pub fn of(policy: &Policy, path: &PathId) -> Self {
        let count = ((FIRST..=u16::MAX).len() / policy.paths.len().max(1)).max(1);
        let place = policy.paths.iter().position(|other| other.id == *path).unwrap_or(0);
        Self { skipped: place * count, count }
    }

    pub fn for_exchange(self, exchange: usize) -> u16 {
        (FIRST..=u16::MAX).nth(self.skipped + exchange % self.count).unwrap_or(FIRST)
    }

    pub fn contains(self, port: u16) -> bool {
        (self.for_exchange(0)..=self.for_exchange(self.count - 1)).contains(&port)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use arbiter_reference::{tunnel, without_probes};
    use std::collections::BTreeSet;

    #[test]
    fn no_two_paths_use_the_same_port() {
        let [own, other] = [1, 2].map(|path| Ports::of(&without_probes(), &tunnel(path)));
        let used: BTreeSet<u16> = (0..20_000).map(|exchange| own.for_exchange(exchange)).collect();

        assert_eq!(used.len(), 8_192);
        assert!(used.iter().all(|&port| own.contains(port) && !other.contains(port)));
    }
}
