//! Whether users' packets leave through a tunnel, and no replies return. No probe of any node counts as users' traffic.

use arbiter_core::ids::{NodeId, PathId};
use arbiter_core::line::Reading;
use arbiter_core::policy::{Policy, Probe, Subject};
use arbiter_core::time::MonoMs;
use arbiter_linux::ping_over_link;

/// Whether replies come back is judged over this time, so that a few lost packets make no difference.
const WINDOW_MS: u64 = 60_000;

/// So many windows in a row without replies are reported: connections are tried for about two minutes.
const WINDOWS: u32 = 2;

/// The fewest packets in a window that count as traffic. With less, nobody waits for a reply.
const PACKETS_MIN: u64 = 30;

/// The receiver of a large transfer acknowledges at least one of so many packets.
const PACKETS_PER_REPLY: u64 = 50;

/// The probes that a gateway forwards into a tunnel. Its node can't count them, but the policy has their rates.
#[derive(Debug, Clone, Copy, Default)]
pub struct OthersProbes {
    per_window: u64,
}

impl OthersProbes {
    /// Those for the tunnel of these paths. `has_link`: the gateways have the link for detours.
    pub fn of(me: NodeId, policy: &Policy, paths: &[&PathId], has_link: bool) -> Self {
        let mut per_window = 0;
        for probe in policy.probes.iter().filter(|probe| may_enter(policy, probe, paths)) {
            let senders = probe.observers.iter().filter(|node| **node != me).count();
            per_window += senders as u64 * packets_per_window(probe);
        }

        if has_link {
            let pings = paths.iter().filter_map(|path| ping_over_link(policy, path));
            per_window += pings.map(|ping| packets_per_window(&ping)).sum::<u64>();
        }
        Self { per_window }
    }

    const fn within(self, span_ms: u64) -> u64 {
        self.per_window.saturating_mul(span_ms) / WINDOW_MS
    }
}

fn may_enter(policy: &Policy, probe: &Probe, paths: &[&PathId]) -> bool {
    let takes_tunnel = match &probe.subject {
        Subject::Path(path) => paths.contains(&path),
        Subject::Route(id) => {
            policy.route(id).is_some_and(|route| route.paths.iter().any(|path| paths.contains(&path)))
        }
        Subject::Gateway(_) => false,
    };
    takes_tunnel && probe.kind.sends_packets()
}

fn packets_per_window(probe: &Probe) -> u64 {
    let targets = probe.targets().count() as u64;
    targets * WINDOW_MS.div_ceil(probe.interval_ms.max(1))
}

#[derive(Debug, Default)]
pub struct ReplyMeter {
    /// The start of the window, and the counters then.
    window: Option<(MonoMs, Reading)>,
    /// The windows in a row without replies.
    missing: u32,
    receives: bool,
}

impl ReplyMeter {
    pub fn read(&mut self, now: MonoMs, reading: Reading, forwarded: OthersProbes) {
        let (began, first) = *self.window.get_or_insert((now, reading));
        let span_ms = now.since_ms(began);
        if span_ms < WINDOW_MS {
            return;
        }

        let [sent, received] = [0, 1].map(|way| {
            let all = reading.packets[way].saturating_sub(first.packets[way]);
            let own = reading.own[way].saturating_sub(first.own[way]);
            all.saturating_sub(own + reading.slack)
        });

        // This node does not know whether the forwarded probes are answered. Both findings hold in either case.
        let probes = forwarded.within(span_ms);
        let acknowledged = received.saturating_mul(PACKETS_PER_REPLY);
        let is_silent = sent.saturating_sub(probes) >= PACKETS_MIN.saturating_add(acknowledged);
        self.receives = received.saturating_sub(probes) >= PACKETS_MIN;

        self.missing = if is_silent { self.missing.saturating_add(1) } else { 0 };
        self.window = Some((now, reading));
    }

    pub const fn is_unanswered(&self) -> bool {
        self.missing >= WINDOWS
    }

    /// Whether users' traffic has arrived in the last window.
    pub const fn receives(&self) -> bool {
        self.receives
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What is sent and received in each minute, beside the node's own probes.
    fn after(minutes: u64, per_minute: [u64; 2], forwarded: OthersProbes) -> ReplyMeter {
        let mut meter = ReplyMeter::default();
        for minute in 0..=minutes {
            let own = [minute * 2_200, minute * 1_900];
            let packets = [0, 1].map(|way| own[way] + minute * per_minute[way]);
            meter.read(
                MonoMs(minute * 60_000),
                Reading { packets, own, slack: 10, is_withdrawn: false },
                forwarded,
            );
        }
        meter
    }

    #[test]
    fn packets_without_replies_are_noticed_after_two_minutes() {
        let none = OthersProbes::default();
        assert!(!after(1, [100, 0], none).is_unanswered());
        assert!(after(2, [100, 0], none).is_unanswered());

        for (per_minute, why) in [
            ([0, 0], "there are only probes"),
            ([20, 0], "a few packets are no traffic"),
            ([150, 50], "a little traffic has replies"),
            ([90_000, 3_000], "a transfer with few acknowledgements"),
            ([3_000, 90_000], "a transfer in the other direction"),
        ] {
            assert!(!after(3, per_minute, none).is_unanswered(), "{why}");
        }
    }

    #[test]
    fn pings_of_the_other_gateway_are_no_traffic() {
        let mut policy = arbiter_reference::without_probes();
        let path = policy.paths[0].id.clone();
        policy.probes.push(arbiter_reference::probe("ping", Subject::Path(path.clone()), &[1], "10.10.0.1"));
        let pings = OthersProbes::of(NodeId(1), &policy, &[&path], true);

        assert!(!after(3, [47, 0], pings).is_unanswered(), "the router has no route to the link");
        assert!(!after(3, [47, 47], pings).receives(), "it has one");
        assert!(!after(3, [47 + 45, 45], pings).is_unanswered(), "a user gets replies");
        assert!(after(3, [47 + 60, 0], pings).is_unanswered(), "a user gets none");

        let without_link = OthersProbes::of(NodeId(1), &policy, &[&path], false);
        assert!(after(3, [47, 0], without_link).is_unanswered());
    }

    #[test]
    fn the_probe_of_a_route_is_no_traffic() {
        let mut policy = arbiter_reference::without_probes();
        let route = policy.routes[0].clone();
        let probe = arbiter_reference::probe("host", Subject::Route(route.id), &[3], "10.10.3.10");
        policy.probes.push(Probe { interval_ms: 200, ..probe });
        let forwarded = OthersProbes::of(NodeId(1), &policy, &[&route.paths[0]], false);

        assert!(!after(3, [300, 0], forwarded).is_unanswered());
        assert!(after(3, [360, 0], forwarded).is_unanswered());
    }
}
