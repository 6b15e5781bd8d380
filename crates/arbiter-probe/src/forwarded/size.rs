//! The size of a full-size ping: that of the largest segment which a user's TCP would send the same way.
//!
//! A narrow hop is no fault if users learn of it, from path MTU discovery or from a clamped MSS. The ping learns of it in the same ways.

use arbiter_core::time::MonoMs;
use std::net::Ipv4Addr;

/// The MTU of `arbiter-inject`. No line to a site is expected to carry more.
const MTU_MAX: usize = 1_500;

/// Linux accepts no smaller path MTU either.
const MTU_MIN: usize = 552;

/// The headers of IPv4 and TCP.
const SEGMENT_HEADERS: usize = 40;

/// What a probe's SYN names before any gateway has clamped it.
pub(super) const MSS_MAX: u16 = (MTU_MAX - SEGMENT_HEADERS) as u16;

/// After this time a host tries large packets again (RFC 1191, section 6.3).
const DISCOVERED_FOR_MS: u64 = 600_000;

/// A router's message that a ping needs fragmentation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct TooBig {
    pub source: Ipv4Addr,
    pub target: Ipv4Addr,
    /// The identifier of the ping.
    pub port: u16,
    pub mtu: usize,
}

/// What one probe has learnt.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Size {
    /// That of its last SYN, as it left the gateway.
    mss: Option<u16>,
    discovered: Option<(usize, MonoMs)>,
}

impl Size {
    pub const fn note_mss(&mut self, mss: u16) {
        self.mss = Some(mss);
    }

    pub fn note_too_big(&mut self, mtu: usize, now: MonoMs) {
        self.discovered = Some((mtu.max(MTU_MIN), now));
    }

    /// `of_route`: the MTU that this gateway's kernel knows for the target.
    pub fn bytes(&self, of_route: usize, now: MonoMs) -> usize {
        let clamped = self.mss.map(|mss| usize::from(mss) + SEGMENT_HEADERS);
        let discovered =
            self.discovered.filter(|(_, at)| now.since_ms(*at) < DISCOVERED_FOR_MS).map(|(mtu, _)| mtu);
        clamped.into_iter().chain(discovered).fold(of_route.min(MTU_MAX), usize::min)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_discovered_mtu_expires_and_a_clamp_does_not() {
        let now = MonoMs(0);
        let mut size = Size::default();
        assert_eq!(size.bytes(9_001, now), 1_500);

        size.note_mss(1_360);
        size.note_too_big(1_300, now);
        assert_eq!(size.bytes(1_436, now), 1_300);
        assert_eq!(size.bytes(1_436, now.plus_ms(DISCOVERED_FOR_MS)), 1_400);
    }
}
