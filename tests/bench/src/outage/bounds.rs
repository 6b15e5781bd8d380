//! The limits for the medians of Route Arbiter, and the medians of the other tools from another measurement.

use super::cells::{BY_HAND, COMPARED_FAULTS, Cell, OURS, OURS_FAST, SILENT_EC2};
use crate::measure::failover;
use crate::nodes::EC2_LATENCY_MS;

/// A median that differs from the other measurement by more than this, in percent, must be explained.
const MAX_DIFFERENCE_PERCENT: u64 = 30;

/// The highest allowed median of the outages there and back, in milliseconds. The router with BFD notices a cut tunnel after 230 ms on
/// average, or after 180 ms with `fast` (`arbiter_core::probe::bfd`), and then the other routers must learn it. If a gateway dies, the
/// route in EC2 must move. Three intervals of 300 ms end within a second, and IP SLA needs up to 3.5 s (`docs/tunnels.md`).
pub(super) fn most_round_trip_ms(cell: Cell) -> Option<u64> {
    match (cell.peer.name, cell.router.name, cell.fault.name) {
        (OURS, "bfd-50", "tunnel-cut" | SILENT_EC2) => Some(250),
        (OURS_FAST, "bfd-50", "tunnel-cut" | SILENT_EC2) => Some(200),
        (OURS, "bfd-50", "gateway-crash") => Some(300 + cell.ec2_ms),
        (OURS, "bfd-50", "loss-20") => Some(3_000),
        (OURS, "bfd-50", "loss-10") => Some(10_000),
        (OURS_FAST, "bfd-50", "gateway-crash") => Some(280),
        (OURS, "bfd-300-fall-3", _) => Some(1_000),
        (OURS, "ip-sla", "planned-changes") => Some(0),
        (OURS, "ip-sla", _) => Some(3_500),
        (OURS, "bfd-50" | "bfd-300", "reboot" | "planned-changes") => Some(0),
        _ => None,
    }
}

/// The highest allowed median of Route Arbiter's outages towards the data centre without detours, in milliseconds. EC2 alone takes 150 ms.
/// All nodes notice a dead gateway at the same time, but only a tunnel's own gateway notices a dead tunnel. If the leader fails too, an
/// election comes first.
pub(super) fn most_ms(cell: Cell) -> Option<u64> {
    if !cell.is_plain() {
        return None;
    }
    match (cell.peer.name, cell.fault.name) {
        (OURS, "tunnel-cut") => Some(500),
        (OURS, "gateway-crash") => Some(450),
        (OURS_FAST, "tunnel-cut" | "gateway-crash") => Some(290),
        (OURS, "leader-crash") => Some(800),
        (OURS_FAST, "leader-crash") => Some(600),
        _ => None,
    }
}

/// The shortest possible outage with the settings, in milliseconds: the window in which all probes must be lost, and one call.
pub(super) fn least_ms(cell: Cell) -> Option<u64> {
    let profile = match cell.peer.name {
        OURS => failover::DEFAULTS,
        OURS_FAST => failover::FAST,
        _ => return None,
    };
    (cell.is_plain() && COMPARED_FAULTS.contains(&cell.fault.name))
        .then_some(profile.window_ms() + EC2_LATENCY_MS)
}

/// The medians in milliseconds of an independent measurement of the same tools with the same faults, on another machine and with other
/// scripts. For a call by hand it has 175 to 190.
fn elsewhere_ms(cell: Cell) -> Option<u64> {
    Some(match (cell.peer.name, cell.fault.name) {
        _ if !cell.is_plain() => return None,
        ("mutual-pings", "tunnel-cut") => 6_400,
        ("mutual-pings", "gateway-crash") => 7_500,
        ("keepalived-default", "tunnel-cut") => 2_600,
        ("keepalived-default", "gateway-crash") => 3_800,
        ("keepalived-tuned", "tunnel-cut") => 1_400,
        ("keepalived-tuned", "gateway-crash") => 800,
        ("keepalived-best", "tunnel-cut") => 575,
        ("keepalived-best", "gateway-crash") => 490,
        (BY_HAND, "tunnel-cut" | "gateway-crash") => 182,
        _ => return None,
    })
}

/// The median of the other measurement, if this one differs too much.
pub(super) fn differs_from_elsewhere(cell: Cell, median_ms: u64) -> Option<u64> {
    let elsewhere_ms = elsewhere_ms(cell)?;
    (median_ms.abs_diff(elsewhere_ms) * 100 > elsewhere_ms * MAX_DIFFERENCE_PERCENT).then_some(elsewhere_ms)
}

#[cfg(test)]
mod tests {
    use super::super::cells::chosen;
    use super::*;

    #[test]
    fn all_names_exist() {
        let cells = chosen(&[], &[], &[]);
        assert_eq!(cells.iter().filter(|cell| most_ms(**cell).is_some()).count(), 6);
        assert_eq!(cells.iter().filter(|cell| most_round_trip_ms(**cell).is_some()).count(), 26);
        assert_eq!(cells.iter().filter(|cell| elsewhere_ms(**cell).is_some()).count(), 10);
    }

    #[test]
    fn every_limit_is_possible_with_the_settings() {
        let cells = chosen(&[OURS, OURS_FAST, BY_HAND], &[], &COMPARED_FAULTS);
        let bounds: Vec<_> =
            cells.into_iter().filter_map(|cell| Some((least_ms(cell)?, most_ms(cell)?))).collect();
        assert_eq!(bounds, [(350, 500), (230, 290), (350, 450), (230, 290)]);
    }

    #[test]
    fn a_difference_above_the_limit_is_reported() {
        let cell = chosen(&["keepalived-best"], &["plain"], &["tunnel-cut"])[0];
        for (median_ms, is_apart) in [(400, true), (403, false), (747, false), (748, true)] {
            assert_eq!(differs_from_elsewhere(cell, median_ms), is_apart.then_some(575), "{median_ms}");
        }
    }
}
