//! The catalogue of all figures, with their bounds and the reasons for these.

/// The unit of a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Unit {
    Ms,
    Mib,
    /// Percent of one core.
    Percent,
    PerSecond,
    /// 10⁹ bytes in 30 days.
    GbAMonth,
    /// The ratio of two values from the same run.
    Ratio,
}

impl Unit {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Ms => "ms",
            Self::Mib => "MiB",
            Self::Percent => "% of a core",
            Self::PerSecond => "/s",
            Self::GbAMonth => "GB a month",
            Self::Ratio => "×",
        }
    }
}

/// The highest allowed value of a figure.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Bound {
    pub at_most: f64,
    pub why: &'static str,
}

#[derive(Debug)]
pub(crate) struct Figure {
    /// `group.name`.
    pub id: &'static str,
    pub what: &'static str,
    pub unit: Unit,
    /// Without a bound, the figure is only published, to explain others.
    pub bound: Option<Bound>,
}

impl Figure {
    pub fn group(&self) -> &'static str {
        self.id.split_once('.').map_or(self.id, |(group, _)| group)
    }
}

const fn published(id: &'static str, unit: Unit, what: &'static str) -> Figure {
    Figure { id, what, unit, bound: None }
}

const fn bounded(
    id: &'static str,
    unit: Unit,
    at_most: f64,
    what: &'static str,
    why: &'static str,
) -> Figure {
    Figure { id, what, unit, bound: Some(Bound { at_most, why }) }
}

/// All figures in the order of the output. The part before the dot is the group.
pub(crate) const FIGURES: &[Figure] = &[
    published(
        "routes.plan-and-check",
        Unit::Ms,
        "1,000 routes of a dead tunnel: planned, and each move checked",
    ),
    published("routes.plan", Unit::Ms, "of that, the plan"),
    published("routes.check", Unit::Ms, "of that, the check, which every node makes as it applies"),
    bounded(
        "routes.growth",
        Unit::Ratio,
        12.0,
        "the same by that of 100 routes",
        "the cost may grow in proportion to the number of routes (10), plus a fifth for cache misses",
    ),
    published("routes.apply", Unit::Ms, "a batch of 50 moves applied among 1,000 routes"),
    published("routes.copy", Unit::Ms, "a copy of the state with 1,000 routes, as each commit makes one"),
    published("commit.fdatasync", Unit::Ms, "a bare `fdatasync` after the same bytes were appended"),
    published("commit.round-trip", Unit::Ms, "one round trip of the same bytes over loopback TCP"),
    bounded(
        "commit.store",
        Unit::Ratio,
        1.5,
        "a durable write through the store, by the bare `fdatasync`",
        "the store may add half of the disk's own time",
    ),
    published("commit.cluster-time", Unit::Ms, "an intent agreed by three nodes on this disk: the commit"),
    published("commit.cluster", Unit::Ratio, "that commit less one round trip, by the bare `fdatasync`"),
    published("commit.batch", Unit::Ratio, "the same for the first batch of 1,000 routes: 50 moves"),
    published("commit.batch-time", Unit::Ms, "that batch's commit, applied"),
    published(
        "rest.memory",
        Unit::Mib,
        "an `arbiterd` of the reference case at rest: resident memory, the largest of three",
    ),
    bounded(
        "rest.own-memory",
        Unit::Mib,
        20.0,
        "of that, its own: without the pages of files",
        "it must fit beside the gateway's other programs on the smallest instances",
    ),
    published("rest.cpu", Unit::Percent, "its processor, the busiest of three"),
    published("rest.gateway-cpu", Unit::Percent, "that of a node on a gateway, which does not lead"),
    published("rest.keepalived-cpu", Unit::Percent, "that of keepalived with its pinger on one gateway"),
    bounded(
        "rest.by-keepalived",
        Unit::Ratio,
        2.0,
        "the busiest node by keepalived with its pinger",
        "the gateway needs its processor for packets; agreeing may cost as much again as watching",
    ),
    bounded(
        "rest.traffic",
        Unit::GbAMonth,
        25.0,
        "all messages between the three nodes, with the headers of TLS, TCP and IP",
        "AWS bills traffic between zones",
    ),
    published("rest.pings", Unit::GbAMonth, "in addition, their pings of the gateways, with the answers"),
    published(
        "probes.memory",
        Unit::Mib,
        "1,000 more probes on one node, ten times a second each: its resident memory",
    ),
    bounded(
        "probes.own-memory",
        Unit::Mib,
        40.0,
        "of that, its own",
        "20 KiB per probe: its state, its part of the socket, and its part of the reports of three nodes",
    ),
    published("probes.cpu", Unit::Percent, "its processor"),
    published("many.rest-cpu", Unit::Percent, "1,000 routes at rest: the leader's processor"),
    bounded(
        "many.growth",
        Unit::Ratio,
        1.5,
        "the same by that of a leader with 2 routes",
        "routes that don't move need little more than to be read from EC2",
    ),
    published("many.plans-at-rest", Unit::PerSecond, "how often it plans then"),
    published(
        "moving.plans",
        Unit::PerSecond,
        "the tunnel of 1,000 routes fails: how often the leader plans",
    ),
    published("moving.cpu", Unit::Percent, "its processor then"),
    bounded(
        "moving.pace",
        Unit::Ratio,
        1.1,
        "the time in which the first 200 have moved, by the time that EC2's own pace needs for them",
        "only EC2's rate limit may delay the calls",
    ),
    bounded(
        "size.arbiterd",
        Unit::Mib,
        32.0,
        "the program `arbiterd`",
        "copying the program over a slow line must take only seconds",
    ),
    bounded(
        "size.arbiterctl",
        Unit::Mib,
        8.0,
        "the program `arbiterctl`",
        "copying the program over a slow line must take only seconds",
    ),
    published("default.down", Unit::Ms, "defaults: from sending the first lost probe to Down"),
    published("default.planned", Unit::Ms, "… to the leader's plan and proposal"),
    published("default.committed", Unit::Ms, "… to the commit"),
    published("default.dispatched", Unit::Ms, "… to the call on its way"),
    published("default.acknowledged", Unit::Ms, "… to EC2's answer, which takes 150 ms here"),
    bounded(
        "default.total",
        Unit::Ms,
        450.0,
        "the sum: from the lost packet to the moved route",
        "500 ms from the fault, of which on average 50 ms pass before the next probe is sent",
    ),
    bounded(
        "default.ours",
        Unit::Ratio,
        1.15,
        "the sum by what can't be less: the probe's window and the call",
        "reports, plan, commit and dispatch may add 15 %",
    ),
    published("fast.down", Unit::Ms, "the `fast` profile: from sending the first lost probe to Down"),
    published("fast.planned", Unit::Ms, "… to the leader's plan and proposal"),
    published("fast.committed", Unit::Ms, "… to the commit"),
    published("fast.dispatched", Unit::Ms, "… to the call on its way"),
    published("fast.acknowledged", Unit::Ms, "… to EC2's answer, which takes 150 ms here"),
    bounded(
        "fast.total",
        Unit::Ms,
        250.0,
        "the sum: from the lost packet to the moved route",
        "270 ms from the fault, of which on average 20 ms pass before the next probe is sent",
    ),
    bounded(
        "fast.ours",
        Unit::Ratio,
        1.15,
        "the sum by what can't be less: the probe's window and the call",
        "reports, plan, commit and dispatch may add 15 %",
    ),
    published(
        "flood.total",
        Unit::Ms,
        "defaults, while one client floods the leader: from the lost packet to the moved route",
    ),
    bounded(
        "flood.delay",
        Unit::Ratio,
        1.2,
        "the same by what it takes without the flood",
        "a flood by an unknown client may delay a failover by at most a fifth",
    ),
];

/// All groups in the order of the output.
pub(crate) fn groups() -> Vec<&'static str> {
    let mut groups: Vec<_> = FIGURES.iter().map(Figure::group).collect();
    groups.dedup();
    groups
}

pub(crate) fn find(id: &str) -> Option<&'static Figure> {
    FIGURES.iter().find(|figure| figure.id == id)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn every_figure_has_a_unique_name_and_every_bound_a_reason() {
        let ids: BTreeSet<_> = FIGURES.iter().map(|figure| figure.id).collect();
        assert_eq!(ids.len(), FIGURES.len());
        for Figure { id, what, bound, .. } in FIGURES {
            assert!(
                id.split_once('.').is_some_and(|(group, name)| !group.is_empty() && !name.is_empty()),
                "{id}"
            );
            assert!(!what.is_empty(), "{id}");
            if let Some(Bound { at_most, why }) = bound {
                assert!(*at_most > 0.0 && !why.is_empty(), "{id}");
            }
        }
    }
}
