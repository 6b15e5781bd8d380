//! Counts what the tunnels of this node's gateway carry, for its reports.

use crate::forwarded::Tally;
use crate::usage::{READ_EVERY_MS, Reading, UsageMeter};
use crate::{Interfaces, TrafficMeter, TrafficSource};
use arbiter_control::Control;
use arbiter_control::clock::Clock;
use arbiter_control::prober::{Counted, Prober};
use arbiter_core::ids::{NodeId, PathId, ProbeId};
use arbiter_core::line::Carried;
use arbiter_core::policy::{Policy, Probe, ProbeKind, Subject};
use arbiter_core::probe::ProbeStatus;
use arbiter_core::report::Carries;
use arbiter_core::state::ClusterState;
use arbiter_core::time::MonoMs;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;

/// The rates are means of this time. The kernel is asked as often which interfaces the tunnels have.
const RATES_EVERY_MS: u64 = 5_000;

/// Nothing counts the packets of a BGP session. It sends so many for a move.
const BGP_FOR_MOVE: u64 = 4;

/// A tunnel and its counters.
#[derive(Debug, Default)]
struct Tunnel {
    meter: TrafficMeter,
    newest: Option<(MonoMs, Carried)>,
    rates: Option<Carries>,
    usage: UsageMeter,
}

/// Sends the rates to the control loop, until the node ends.
pub async fn count(
    me: NodeId,
    tally: Tally,
    control: Control,
    prober: Arc<dyn Prober>,
    clock: Arc<dyn Clock>,
    states: watch::Receiver<Arc<ClusterState>>,
) {
    let mut counting = Counting { tally, control, prober, clock, states, tunnels: BTreeMap::new() };
    while counting.states.has_changed().is_ok() {
        let policy = Arc::clone(&counting.states.borrow().policy);
        let interfaces = Interfaces::read();
        let own_paths = probes_of_own_paths(me, &policy);
        let loads = by_own_interface(&own_paths, &interfaces);
        let sources = by_source(own_paths, &interfaces);
        counting.tunnels.retain(|source, _| sources.contains_key(source));

        let began = counting.clock.now();
        counting.read(&sources, Some(loads)).await;
        while counting.rest(sources.is_empty()).await.since_ms(began) < RATES_EVERY_MS {
            counting.read(&sources, None).await;
        }
    }
}

/// For each source, the paths whose packets it counts, and all their probes.
type Sources<'a> = BTreeMap<TrafficSource, (Vec<&'a PathId>, Vec<&'a Probe>)>;

struct Counting {
    tally: Tally,
    control: Control,
    prober: Arc<dyn Prober>,
    clock: Arc<dyn Clock>,
    states: watch::Receiver<Arc<ClusterState>>,
    tunnels: BTreeMap<TrafficSource, Tunnel>,
}

impl Counting {
    /// Reads all counters, and reports them. With `loads`, it also finds the rates, and gives the prober what to count.
    async fn read(&mut self, sources: &Sources<'_>, mut loads: Option<BTreeMap<PathId, Counted>>) {
        let mut traffic = BTreeMap::new();
        for (source, (paths, probes)) in sources {
            let tunnel = self.tunnels.entry(source.clone()).or_default();
            let Some(total) = tunnel.meter.read(source).await else { continue };
            // The bytes of an interface that serves several paths belong to none of them.
            let [path] = paths[..] else { continue };
            let now = self.clock.now();
            if let Some(loads) = &mut loads {
                tunnel.rates = tunnel.carries(total, now);
                loads.entry(path.clone()).or_insert(Counted::Totals(total.bytes()));
            }

            let own = OwnPackets::of(probes, &self.prober.snapshot());
            let reading = Reading {
                at: now,
                packets: total.sent.packets,
                own: own.sent + self.tally.of(path),
                slack: own.lag,
            };
            let is_used = tunnel.usage.is_used(reading);
            traffic.extend(tunnel.rates.map(|rates| (path.clone(), Carries { is_used, ..rates })));
        }

        if let Some(loads) = loads {
            self.prober.count(loads);
        }
        self.control.report_traffic(traffic);
    }

    /// Waits for the next reading, and returns its time.
    async fn rest(&self, is_idle: bool) -> MonoMs {
        sleep(Duration::from_millis(if is_idle { RATES_EVERY_MS } else { READ_EVERY_MS })).await;
        self.clock.now()
    }
}

/// The paths that have a network interface for themselves. What arrives through a shared one says nothing about one of its tunnels.
fn by_own_interface(
    paths: &BTreeMap<&PathId, Vec<&Probe>>,
    interfaces: &Interfaces,
) -> BTreeMap<PathId, Counted> {
    let mut users: BTreeMap<String, Vec<&PathId>> = BTreeMap::new();
    for (path, probes) in paths {
        let mut measuring = probes.iter().filter(|probe| probe.measures().is_some());
        if let Some(name) = measuring.find_map(|probe| interfaces.of(probe)) {
            users.entry(name).or_default().push(path);
        }
    }

    let alone = users.into_iter().filter(|(_, paths)| paths.len() == 1);
    alone.map(|(name, paths)| (paths[0].clone(), Counted::ByInterface(name))).collect()
}

fn by_source<'a>(paths: BTreeMap<&'a PathId, Vec<&'a Probe>>, interfaces: &Interfaces) -> Sources<'a> {
    let mut counted: BTreeMap<_, (Vec<_>, Vec<_>)> = BTreeMap::new();
    for (path, probes) in paths {
        let Some(source) = TrafficSource::of(&probes, interfaces) else { continue };
        let known = counted.entry(source).or_default();
        known.0.push(path);
        known.1.extend(probes);
    }
    counted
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

/// The packets of this node's probes.
#[derive(Debug, Clone, Copy, Default)]
struct OwnPackets {
    sent: u64,
    /// By how many packets this may be behind the tunnel's counter: the BFD speaker tells its count four times a second.
    lag: u64,
}

impl OwnPackets {
    fn of(probes: &[&Probe], states: &BTreeMap<ProbeId, ProbeStatus>) -> Self {
        let mut own = Self::default();
        if probes.iter().any(|probe| probe.kind.is_bgp()) {
            own.lag = BGP_FOR_MOVE;
        }

        for probe in probes.iter().filter(|probe| probe.kind.sends_packets()) {
            let [sent, received] = states.get(&probe.id).map_or([0; 2], |status| status.packets);
            match probe.kind {
                ProbeKind::Bfd => own.lag += 500 / probe.interval_ms.max(1),
                // After the answer, it resets the connection.
                ProbeKind::Tcp { .. } => own.sent += received,
                _ => {}
            }
            own.sent += sent;
        }
        own
    }
}

impl Tunnel {
    /// The rates since the last count. `None` the first time.
    fn carries(&mut self, total: Carried, now: MonoMs) -> Option<Carries> {
        let (before, old) = self.newest.replace((now, total))?;
        let ms = now.since_ms(before).max(1);
        let rate = |new: u64, old: u64| new.saturating_sub(old).saturating_mul(1_000) / ms;
        Some(Carries {
            received: rate(total.received.bytes, old.received.bytes),
            sent: rate(total.sent.bytes, old.sent.bytes),
            is_used: false,
            received_total: total.received.bytes,
            sent_total: total.sent.bytes,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use arbiter_core::line::Count;

    /// The counters after these packets of 100 bytes.
    fn after(received: u64, sent: u64) -> Carried {
        let count = |packets| Count { bytes: packets * 100, packets };
        Carried { received: count(received), sent: count(sent) }
    }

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
        assert_eq!(probes.len(), 2);
        let own_paths = probes_of_own_paths(NodeId(1), &policy);
        assert_eq!(by_own_interface(&own_paths, &Interfaces::read()), BTreeMap::new());
        assert_eq!(paths.len(), 2);
    }

    #[test]
    fn rates_are_bytes_per_second() {
        let mut tunnel = Tunnel::default();
        assert_eq!(tunnel.carries(after(0, 0), MonoMs(1_000)), None);
        let carries = tunnel.carries(after(50, 100), MonoMs(6_000)).unwrap();
        assert_eq!((carries.received, carries.sent, carries.sent_total), (1_000, 2_000, 10_000));
    }
}
