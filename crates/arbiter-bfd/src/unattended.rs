//! A withdrawal that the node no longer repeats, because it has stopped, hangs or is cut off.
//!
//! The routes stay where they are, so their answers must stay too. The withdrawal is only in the way if packets come back to this gateway.
//! The kernel's counters show that, so it lasts until then.

use arbiter_core::detour::LINK;
use arbiter_core::line::Carried;
use arbiter_core::time::MonoMs;
use nix::net::if_::if_indextoname;

/// How often to read the counters. Packets that have come back lose their answers for so long.
const READ_EVERY_MS: u64 = 250;

/// Another gateway pings through this one. Between two readings, that makes at most so many packets on the link: four sites, with answers.
const PINGED_MAX: u64 = 8;

/// Packets, since any time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Counts {
    /// By this host, through any interface.
    forwarded: u64,
    /// Into the tunnel, without those of the session.
    sent: u64,
    /// From and to the other gateways.
    on_link: u64,
}

impl Counts {
    fn read(interface: u32, of_session: u64) -> Option<Self> {
        let file = |name: &str| std::fs::read_to_string(format!("/proc/net/{name}")).ok();
        let name = if_indextoname(interface).ok()?;
        let interfaces = file("dev")?;
        let sent = Carried::by_interface(&interfaces, name.to_str().ok()?)?.sent.packets;
        let link = Carried::by_interface(&interfaces, LINK).unwrap_or_default();

        // A kernel can be without IPv6.
        let v6 = file("snmp6").and_then(|text| forwarded_v6(&text)).unwrap_or(0);
        let forwarded = forwarded_v4(&file("snmp")?)?.wrapping_add(v6);
        Some(Self {
            forwarded,
            sent: sent.wrapping_sub(of_session),
            on_link: link.sent.packets.wrapping_add(link.received.packets),
        })
    }

    /// The host's own packets don't count, and nor do those that it forwards to other sites. Both together are taken for traffic.
    fn shows_traffic_since(self, before: Self) -> bool {
        let pinged = self.on_link.wrapping_sub(before.on_link).min(PINGED_MAX);
        self.forwarded.wrapping_sub(before.forwarded) > pinged
            && self.sent.wrapping_sub(before.sent).cast_signed() > 0
    }
}

#[derive(Debug, Default)]
pub(super) struct Unattended {
    last: Option<(MonoMs, Counts)>,
}

impl Unattended {
    /// Whether the withdrawal must end, because the tunnel carries packets or nothing can tell. `interface`: that of the tunnel.
    /// `of_session`: the packets that the session has sent.
    pub fn must_end(&mut self, now: MonoMs, interface: u32, of_session: u64) -> bool {
        if self.last.is_some_and(|(read, _)| now.since_ms(read) < READ_EVERY_MS) {
            return false;
        }
        let Some(counts) = Counts::read(interface, of_session) else {
            return true;
        };
        self.last.replace((now, counts)).is_some_and(|(_, before)| counts.shows_traffic_since(before))
    }
}

/// In `/proc/net/snmp`, a line with the names is followed by one with their numbers.
fn forwarded_v4(text: &str) -> Option<u64> {
    let mut lines = text.lines().filter(|line| line.starts_with("Ip:")).map(str::split_whitespace);
    let (_, number) = lines.next()?.zip(lines.next()?).find(|(name, _)| *name == "ForwDatagrams")?;
    number.parse().ok()
}

fn forwarded_v6(text: &str) -> Option<u64> {
    text.lines().find_map(|line| line.strip_prefix("Ip6OutForwDatagrams"))?.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pings_of_another_gateway_are_no_traffic() {
        let before = Counts { forwarded: 0, sent: 0, on_link: 0 };
        for (forwarded, sent, on_link, is_traffic, what) in [
            (1, 1, 0, true, "a packet of a subnet"),
            (0, 5, 0, false, "the node's own probes"),
            (2, 6, 2, false, "those, and a ping with its answer"),
            (3, 2, 2, true, "a ping, and a packet of a subnet"),
            (20, 20, 20, true, "a detour"),
        ] {
            assert_eq!(Counts { forwarded, sent, on_link }.shows_traffic_since(before), is_traffic, "{what}");
        }
    }
}
