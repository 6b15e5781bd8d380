//! Counts what the tunnels of this node's gateway carry, for its reports.

use crate::{Carried, Interfaces, TrafficMeter, TrafficSource};
use arbiter_control::Control;
use arbiter_control::clock::Clock;
use arbiter_control::prober::Prober;
use arbiter_core::ids::{NodeId, PathId};
use arbiter_core::policy::{Policy, Probe, ProbeKind, Subject};
use arbiter_core::report::Carries;
use arbiter_core::state::ClusterState;
use arbiter_core::time::MonoMs;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;

/// How often to count. The rates are means of this time.
const EVERY: Duration = Duration::from_secs(5);

/// Whether answers come back is judged over this time, so that a few lost packets make no difference.
const WINDOW_MS: u64 = 60_000;

/// So many windows in a row without answers are reported: connections are tried for about two minutes.
const WINDOWS: u32 = 2;

/// The fewest packets in a window that count as traffic. With less, nobody waits for an answer.
const PACKETS_MIN: u64 = 30;

/// The receiver of a large transfer acknowledges at least one of so many packets.
const PACKETS_PER_ANSWER: u64 = 50;

/// A tunnel and its counters.
#[derive(Debug, Default)]
struct Tunnel {
    meter: TrafficMeter,
    newest: Option<(MonoMs, Carried)>,
    answers: Answers,
}

/// Sends the rates to the control loop, until the node ends.
pub async fn count(
    me: NodeId,
    control: Control,
    prober: Arc<dyn Prober>,
    clock: Arc<dyn Clock>,
    states: watch::Receiver<Arc<ClusterState>>,
) {
    let mut tunnels: BTreeMap<TrafficSource, Tunnel> = BTreeMap::new();
    while states.has_changed().is_ok() {
        let policy = Arc::clone(&states.borrow().policy);
        let counted = by_source(probes_of_own_paths(me, &policy), &Interfaces::read());
        tunnels.retain(|source, _| counted.contains_key(source));
        let (mut traffic, states) = (BTreeMap::new(), prober.snapshot());
        for (source, (paths, probes)) in counted {
            let tunnel = tunnels.entry(source.clone()).or_default();
            let Some(total) = tunnel.meter.read(&source).await else { continue };
            let mut own = OwnPackets { per_window: probes_per_window(&probes), of_sessions: [0; 2] };
            for status in probes.iter().filter_map(|probe| states.get(&probe.id)) {
                own.of_sessions = [0, 1].map(|way| own.of_sessions[way] + status.packets[way]);
            }
            traffic.extend(
                tunnel.carries(total, own, clock.now()).into_iter().flat_map(|it| booked(&paths, it)),
            );
        }
        control.report_traffic(traffic);
        sleep(EVERY).await;
    }
}

/// The paths whose packets each source counts, and all their probes.
fn by_source<'a>(
    paths: BTreeMap<&'a PathId, Vec<&'a Probe>>,
    interfaces: &Interfaces,
) -> BTreeMap<TrafficSource, (Vec<&'a PathId>, Vec<&'a Probe>)> {
    let mut counted: BTreeMap<_, (Vec<_>, Vec<_>)> = BTreeMap::new();
    for (path, probes) in paths {
        let Some(source) = TrafficSource::of(&probes, interfaces) else { continue };
        let known = counted.entry(source).or_default();
        known.0.push(path);
        known.1.extend(probes);
    }
    counted
}

/// The bytes of an interface that serves several paths belong to none of them. But if nothing returns through it, that holds for all.
fn booked(paths: &[&PathId], carries: Carries) -> Vec<(PathId, Carries)> {
    let each = match paths {
        [_] => Some(carries),
        _ => carries.unanswered.then(|| Carries { unanswered: true, ..Carries::default() }),
    };
    paths.iter().filter_map(|path| Some(((*path).clone(), each?))).collect()
}

/// The probes that this node sends through its gateway's tunnels.
pub(crate) fn probes_of_own_paths(me: NodeId, policy: &Policy) -> BTreeMap<&PathId, Vec<&Probe>> {
    let gateway = policy.gateway_of_node(me).map(|gateway| &gateway.id);
    let own = policy.paths.iter().filter(|path| gateway.is_some() && path.gateway.as_ref() == gateway);
    let probes = |path: &PathId| {
        let of_path =
            |probe: &&Probe| probe.subject == Subject::Path(path.clone()) && probe.observers.contains(&me);
        policy.probes.iter().filter(of_path).collect()
    };
    own.map(|path| (&path.id, probes(&path.id))).collect()
}

fn probes_per_window(probes: &[&Probe]) -> u64 {
    let packets = |probe: &&Probe| match probe.kind {
        ProbeKind::Icmp { .. } | ProbeKind::Tcp { .. } => {
            WINDOW_MS / probe.interval_ms.max(1) * probe.targets().count() as u64
        }
        // Its own count can be a second old.
        ProbeKind::Bfd => 2_000 / probe.interval_ms.max(1),
        ProbeKind::Ipsec { .. } | ProbeKind::Forwarding => 0,
    };
    probes.iter().map(packets).sum()
}

/// The packets of this node's probes.
#[derive(Debug, Clone, Copy)]
struct OwnPackets {
    per_window: u64,
    /// All that BFD sessions have sent and received.
    of_sessions: [u64; 2],
}

impl Tunnel {
    /// The rates since the last count. `None` the first time.
    fn carries(&mut self, total: Carried, own: OwnPackets, now: MonoMs) -> Option<Carries> {
        let (before, old) = self.newest.replace((now, total))?;
        let ms = now.since_ms(before).max(1);
        let rate = |new: u64, old: u64| new.saturating_sub(old).saturating_mul(1_000) / ms;
        Some(Carries {
            received: rate(total.received.bytes, old.received.bytes),
            sent: rate(total.sent.bytes, old.sent.bytes),
            unanswered: self.answers.are_missing(total, own, now),
            received_total: total.received.bytes,
            sent_total: total.sent.bytes,
        })
    }
}

/// Whether anything but answers to probes comes back.
#[derive(Debug, Default)]
struct Answers {
    /// The start of the window, and the counters then.
    window: Option<(MonoMs, Carried, [u64; 2])>,
    /// The windows in a row without answers.
    missing: u32,
}

impl Answers {
    fn are_missing(&mut self, total: Carried, own: OwnPackets, now: MonoMs) -> bool {
        let (began, old, of_sessions) = *self.window.get_or_insert((now, total, own.of_sessions));
        let ms = now.since_ms(began);
        if ms >= WINDOW_MS {
            // A probe and its answer are one packet each. Their number varies by some hundredths.
            let of_probes = own.per_window.saturating_mul(ms) / WINDOW_MS * 102 / 100 + 2;
            let traffic = |new: u64, old: u64, way: usize| {
                new.saturating_sub(old)
                    .saturating_sub(of_probes + own.of_sessions[way].saturating_sub(of_sessions[way]))
            };
            let sent = traffic(total.sent.packets, old.sent.packets, 0);
            let received = traffic(total.received.packets, old.received.packets, 1);
            let silent = sent >= PACKETS_MIN.saturating_add(received.saturating_mul(PACKETS_PER_ANSWER));
            self.missing = if silent { self.missing.saturating_add(1) } else { 0 };
            self.window = Some((now, total, own.of_sessions));
        }
        self.missing >= WINDOWS
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Count;

    /// The counters after these packets of 100 bytes.
    fn after(received: u64, sent: u64) -> Carried {
        let count = |packets| Count { bytes: packets * 100, packets };
        Carried { received: count(received), sent: count(sent) }
    }

    const PINGS: OwnPackets = OwnPackets { per_window: 600, of_sessions: [0; 2] };

    #[test]
    fn an_interface_of_several_paths_is_booked_on_none_and_has_the_probes_of_all() {
        let mut policy = arbiter_reference::without_probes();
        policy.paths[1].gateway = policy.paths[0].gateway.clone();
        for path in &policy.paths {
            let probe =
                arbiter_reference::probe(path.id.as_str(), Subject::Path(path.id.clone()), &[1], "10.10.0.1");
            policy.probes.push(Probe { interface: Some("wg0".to_owned()), ..probe });
        }
        let counted = by_source(probes_of_own_paths(NodeId(1), &policy), &Interfaces::read());
        let (paths, probes) = &counted[&TrafficSource::Interface("wg0".to_owned())];
        assert_eq!(probes_per_window(probes), 2 * PINGS.per_window);
        let carries = Carries { sent: 7, ..Carries::default() };
        assert_eq!(booked(paths, carries), []);
        assert_eq!(booked(paths, Carries { unanswered: true, ..carries }).len(), 2);
    }

    #[test]
    fn rates_are_bytes_per_second() {
        let mut tunnel = Tunnel::default();
        assert_eq!(tunnel.carries(after(0, 0), PINGS, MonoMs(1_000)), None);
        let carries = tunnel.carries(after(50, 100), PINGS, MonoMs(6_000)).unwrap();
        assert_eq!((carries.received, carries.sent, carries.sent_total), (1_000, 2_000, 10_000));
    }

    #[test]
    fn packets_without_answers_are_noticed_after_two_minutes() {
        let judged = |received: u64, sent: u64| {
            let mut answers = Answers::default();
            let each = |minute: u64| {
                let own = OwnPackets { of_sessions: [minute * 1_600, minute * 1_300], ..PINGS };
                answers.are_missing(
                    after(minute * (received + 1_300), minute * (sent + 1_600)),
                    own,
                    MonoMs(minute * 60_000),
                )
            };
            (0..4).map(each).collect::<Vec<_>>()
        };
        assert_eq!(judged(600, 700), [false, false, true, true], "only the 600 probes are answered");
        for (received, sent, why) in [
            (600, 600, "there are only probes"),
            (580, 620, "some probes are lost"),
            (650, 750, "a little traffic has answers"),
            (3_600, 90_000, "a transfer with few acknowledgements"),
            (90_000, 3_600, "a transfer in the other direction"),
        ] {
            assert_eq!(judged(received, sent), [false; 4], "{why}");
        }
    }
}
