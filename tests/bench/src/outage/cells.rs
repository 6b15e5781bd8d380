//! The tools, the routers on premises and the faults that are measured.

use crate::nodes::EC2_LATENCY_MS;

/// A tool, a router or a fault: its name in `arbiter-lab net race`, and its title in tables.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Named {
    pub name: &'static str,
    pub title: &'static str,
}

const fn named(name: &'static str, title: &'static str) -> Named {
    Named { name, title }
}

pub(super) const OURS: &str = "ours";
pub(super) const OURS_FAST: &str = "ours-fast";
/// For comparison: the duration of a manual call, without detecting the fault.
pub(super) const BY_HAND: &str = "by-hand";

/// The faults with which Route Arbiter must be faster than every other tool.
pub(super) const COMPARED_FAULTS: [&str; 2] = ["tunnel-cut", "gateway-crash"];

pub(super) const PEERS: [Named; 7] = [
    named(OURS, "Route Arbiter"),
    named(OURS_FAST, "Route Arbiter, `fast`"),
    named("mutual-pings", "mutual pings"),
    named("keepalived-default", "keepalived, defaults"),
    named("keepalived-tuned", "keepalived, tuned"),
    named("keepalived-best", "keepalived at its best"),
    named(BY_HAND, "a call by hand"),
];

/// The routers with which Route Arbiter is measured as users should set it up: with detours.
///
/// `plain`: no detours, and routers with IP SLA. So it is compared with other tools.
pub(super) const ROUTERS: [Named; 9] = [
    named("bfd-50", "routers with BFD at 50 ms"),
    named("bfd-300", "routers with BFD at 300 ms"),
    named("bfd-300-fall-3", "routers with BFD at 300 ms, `fall = 3`"),
    named("ip-sla", "routers with IP SLA"),
    named("cluster", "a second cluster on premises"),
    named(PLAIN, "without detours"),
    named(ONE_TUNNEL, "packets follow at once"),
    named(ONE_TUNNEL_LATE, "packets follow after 1 s"),
    named(ONE_TUNNEL_PRIVATE, "a private address, packets follow after 1 s"),
];
/// One router, and an address that the gateways share.
const ONE_TUNNEL: &str = "one-tunnel";
const ONE_TUNNEL_LATE: &str = "one-tunnel-late";
const ONE_TUNNEL_PRIVATE: &str = "one-tunnel-private";
const SWITCHOVER: &str = "switchover";
pub(super) const PLAIN: &str = "plain";

pub(super) const SILENT_EC2: &str = "silent-ec2";
/// What operators plan. No packet should be lost.
pub(super) const PLANNED: [&str; 2] = ["reboot", "planned-changes"];

/// A tunnel loses a part of its packets. Their outage lasts until the last lost packet.
pub(super) const BAD_LINES: [&str; 2] = ["loss-20", "loss-10"];

/// How long EC2 takes to change a route, in milliseconds.
pub(super) const EC2_TIMES: [u64; 2] = [EC2_LATENCY_MS, 2_000];

pub(super) const FAULTS: [Named; 13] = [
    named("tunnel-cut", "A tunnel is cut"),
    named("gateway-crash", "A gateway loses its power"),
    named(SILENT_EC2, "A tunnel is cut while EC2 answers nothing"),
    named("reboot", "A gateway reboots"),
    named("planned-changes", "A gateway is drained and used again, and its route is switched over and back"),
    named(BAD_LINES[0], "A tunnel loses 20 % each way: until the last lost packet"),
    named(BAD_LINES[1], "A tunnel loses 10 % each way: until the last lost packet"),
    named("leader-crash", "A gateway loses its power, and the leader with it"),
    named("line-cut", "The line between the gateways is cut"),
    named("gateway-cut-off", "A gateway is cut off from the VPC, not from EC2"),
    named("split-heal-crash", "The line is cut and mended, then a gateway loses its power"),
    named("boot-together", "Both gateways boot at once"),
    named(SWITCHOVER, "An operator moves the address"),
];

/// A tool and a router with a fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Cell {
    pub peer: Named,
    pub router: Named,
    pub fault: Named,
    /// One of [`EC2_TIMES`].
    pub ec2_ms: u64,
}

pub(super) fn peer(name: &str) -> Result<&'static str, String> {
    find(&PEERS, name)
}

pub(super) fn fault(name: &str) -> Result<&'static str, String> {
    find(&FAULTS, name)
}

fn find(list: &[Named], name: &str) -> Result<&'static str, String> {
    let names: Vec<_> = list.iter().map(|it| it.name).collect();
    let found = list.iter().find(|it| it.name == name);
    found.map(|it| it.name).ok_or_else(|| format!("known are: {}", names.join(", ")))
}

pub(super) fn router(name: &str) -> Result<&'static str, String> {
    find(&ROUTERS, name)
}

pub(super) fn ec2_ms(text: &str) -> Result<u64, String> {
    let [quick, slow] = EC2_TIMES;
    text.parse().ok().filter(|ms| EC2_TIMES.contains(ms)).ok_or_else(|| format!("known are: {quick}, {slow}"))
}

/// All useful combinations of these tools, routers and faults. An empty list means all.
pub(super) fn chosen(peers: &[&str], routers: &[&str], faults: &[&str]) -> Vec<Cell> {
    let is_in = |list: &[&str], name: &str| list.is_empty() || list.contains(&name);
    let mut cells = Vec::new();
    for fault in FAULTS.into_iter().filter(|it| is_in(faults, it.name)) {
        for router in ROUTERS.into_iter().filter(|it| is_in(routers, it.name)) {
            for peer in PEERS.into_iter().filter(|it| is_in(peers, it.name)) {
                let both = EC2_TIMES.map(|ec2_ms| Cell { peer, router, fault, ec2_ms });
                cells.extend(both.into_iter().filter(|cell| cell.is_useful()));
            }
        }
    }
    cells.sort_by_key(|cell| cell.ec2_ms);
    cells
}

impl Cell {
    pub fn is_ours(self) -> bool {
        [OURS, OURS_FAST].contains(&self.peer.name)
    }

    pub fn is_plain(self) -> bool {
        self.router.name == PLAIN
    }

    pub fn has_one_tunnel(self) -> bool {
        [ONE_TUNNEL, ONE_TUNNEL_LATE, ONE_TUNNEL_PRIVATE].contains(&self.router.name)
    }

    pub fn has_slow_ec2(self) -> bool {
        self.ec2_ms > EC2_LATENCY_MS
    }

    /// The name of the fault, with EC2's time if that is long.
    pub fn condition(self) -> String {
        let slow = if self.has_slow_ec2() { format!(" --ec2-ms {}", self.ec2_ms) } else { String::new() };
        format!("{}{slow}", self.fault.name)
    }

    /// For example `Route Arbiter, routers with BFD at 50 ms`.
    pub fn title(self) -> String {
        let router = if self.is_ours() || !self.is_plain() {
            format!(", {}", self.router.title)
        } else {
            String::new()
        };
        format!("{}{router}", self.peer.title)
    }

    /// Whether a combination is useful. Only a cluster has a leader. A manual call is only for faults after which a route must move. With a
    /// slow router, `fast` changes little. A slow EC2 is measured with the defaults and each kind of router, and for the best other tool.
    fn is_useful(self) -> bool {
        let fault = self.fault.name;
        let is_compared = COMPARED_FAULTS.contains(&fault);
        let has_detours = fault == SILENT_EC2 || PLANNED.contains(&fault);
        match (self.peer.name, self.router.name) {
            ("keepalived-best", "bfd-50") => is_compared,
            (OURS, "bfd-50") if self.has_slow_ec2() => is_compared || PLANNED.contains(&fault),
            (OURS, "bfd-300" | "ip-sla" | "cluster") if self.has_slow_ec2() => is_compared,
            _ if self.has_slow_ec2() => false,
            setup if BAD_LINES.contains(&fault) => setup == (OURS, "bfd-50"),
            (OURS | "keepalived-best", ONE_TUNNEL) => {
                is_compared || [SWITCHOVER, "line-cut"].contains(&fault)
            }
            (OURS | "keepalived-best", ONE_TUNNEL_LATE) | (OURS, ONE_TUNNEL_PRIVATE) => {
                is_compared || fault == SWITCHOVER
            }
            _ if fault == SWITCHOVER => false,
            (OURS | OURS_FAST, PLAIN) => !has_detours,
            (BY_HAND, PLAIN) => is_compared || fault == "gateway-cut-off",
            (_, PLAIN) => !has_detours && fault != "leader-crash",
            (OURS_FAST, "bfd-50") | (OURS, "bfd-300-fall-3") => is_compared || fault == SILENT_EC2,
            (OURS, _) => is_compared || has_detours,
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_useful_combinations_are_chosen() {
        assert_eq!(chosen(&[], &[PLAIN], &[]).len(), 2 * 7 + 4 * 6 + 3);
        assert_eq!(chosen(&[], &["bfd-50"], &[]).len(), 7 + 3 + 2 + 6);
        assert_eq!(chosen(&[], &[], &[]).len(), 41 + 18 + 3 + 3 * 7 + 17);
        assert_eq!(chosen(&[OURS, BY_HAND], &[PLAIN], &["line-cut"]).len(), 1);
        assert!(peer("pacemaker").unwrap_err().contains("keepalived-best"));
        assert_eq!((fault("line-cut"), router("bfd-300")), (Ok("line-cut"), Ok("bfd-300")));
    }
}
