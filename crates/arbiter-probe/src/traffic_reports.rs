//! Counts what the tunnels of this node's gateway carry, for its reports.

use crate::forwarded::Tally;
use crate::replies::{OthersProbes, ReplyMeter};
use crate::{Interfaces, TrafficMeter, TrafficSource};
use arbiter_control::Control;
use arbiter_control::clock::Clock;
use arbiter_control::prober::{Counted, Prober};
use arbiter_core::ids::{NodeId, PathId, ProbeId};
use arbiter_core::line::{Carried, Passage, PassageMeter, Reading};
use arbiter_core::policy::{Policy, Probe, ProbeKind, Subject};
use arbiter_core::probe::ProbeStatus;
use arbiter_core::report::Carries;
use arbiter_core::state::ClusterState;
use arbiter_core::time::MonoMs;
use futures::TryFutureExt as _;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;

/// The rates are means of this time. The kernel is asked as often which interfaces the tunnels have.
const RATES_EVERY_MS: u64 = 5_000;

/// So many packets of a probe can be under way, or be counted between two readings: a burst of a round trip.
const UNDER_WAY: u64 = 10;

/// Nothing counts the packets of a BGP session. In each direction it has so many in a minute at rest, and so many for a move.
const BGP_AT_REST: u64 = 20;
const BGP_FOR_MOVE: u64 = 4;

/// A reading that comes so long after the last one follows a stall. They are due each second.
const STALL_MS: u64 = 3_000;

/// A tunnel and its counters.
#[derive(Debug, Default)]
struct Tunnel {
    meter: TrafficMeter,
    newest: Option<(MonoMs, Carried)>,
    replies: ReplyMeter,
    rates: Option<Carries>,
    passage: PassageMeter,
    /// The time of the last reading, and how many probes had a count then.
    last_read: Option<(MonoMs, usize)>,
}

/// Sends the rates to the control loop, until the node ends. `has_link`: the gateways have the link for detours.
pub async fn count(
    me: NodeId,
    has_link: bool,
    tally: Tally,
    control: Control,
    prober: Arc<dyn Prober>,
    clock: Arc<dyn Clock>,
    states: watch::Receiver<Arc<ClusterState>>,
) {
    let mut counting =
        Counting { me, has_link, tally, control, prober, clock, states, tunnels: BTreeMap::new() };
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
    me: NodeId,
    has_link: bool,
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
            let (states, now) = (self.prober.snapshot(), self.clock.now());
            let mut own = OwnPackets::of(probes, &states);
            for [sent, received] in paths.iter().map(|path| self.tally.of(path)) {
                own.total[0] += sent;
                own.total[1] += received;
            }
            let reading = Reading {
                packets: [total.sent.packets, total.received.packets],
                own: own.total,
                slack: own.lag,
                is_withdrawn: probes.iter().any(|probe| states.get(&probe.id).is_some_and(|it| it.withdrawn)),
            };

            if let Some(loads) = &mut loads {
                let policy = Arc::clone(&self.states.borrow().policy);
                let forwarded = OthersProbes::of(self.me, &policy, paths, self.has_link);
                tunnel.replies.read(now, Reading { slack: own.slack, ..reading }, forwarded);
                tunnel.rates = tunnel.carries(total, now);
                if let [path] = paths[..] {
                    loads.entry(path.clone()).or_insert(Counted::Totals(total.bytes()));
                }
            }
            let passage = tunnel.read_passage(reading, own.probes, now);
            traffic.extend(
                tunnel.rates.into_iter().flat_map(|rates| booked(paths, Carries { passage, ..rates })),
            );
        }

        if let Some(loads) = loads {
            self.prober.count(loads);
        }
        self.control.report_traffic(traffic);
    }

    /// Waits for the next reading, and returns its time. A trial that begins meanwhile needs one at once.
    async fn rest(&mut self, is_idle: bool) -> MonoMs {
        let has_open_trial = self.states.borrow().has_open_trial();
        let every_ms = if is_idle { RATES_EVERY_MS } else { PassageMeter::every_ms(has_open_trial) };
        tokio::select! {
            biased;
            Ok(()) = self.states.wait_for(|state| state.has_open_trial()).map_ok(drop), if !has_open_trial && !is_idle => {}
            () = sleep(Duration::from_millis(every_ms)) => {}
        }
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

/// The packets of this node's probes.
#[derive(Debug, Clone, Copy, Default)]
struct OwnPackets {
    /// All that they have sent and received.
    total: [u64; 2],
    /// By how many packets this may differ from the tunnel's counters.
    slack: u64,
    /// The part of this that is usual: the speaker tells its count four times a second.
    lag: u64,
    /// How many probes have a count.
    probes: usize,
}

impl OwnPackets {
    fn of(probes: &[&Probe], states: &BTreeMap<ProbeId, ProbeStatus>) -> Self {
        let mut own = Self::default();
        if probes.iter().any(|probe| probe.kind.is_bgp()) {
            (own.slack, own.lag) = (BGP_AT_REST, BGP_FOR_MOVE);
        }

        for probe in probes.iter().filter(|probe| probe.kind.sends_packets()) {
            let [sent, received] = states.get(&probe.id).map_or([0; 2], |status| status.packets);
            let per_second = 1_000 / probe.interval_ms.max(1);
            match probe.kind {
                // A session sends a third more than its interval says.
                ProbeKind::Bfd => {
                    own.slack += 2 * per_second;
                    own.lag += per_second / 2;
                }
                // After the answer, it completes the handshake and resets the connection.
                ProbeKind::Tcp { .. } => own.total[0] += 2 * received,
                _ => {}
            }
            own.total[0] += sent;
            own.total[1] += received;
            own.slack += UNDER_WAY;
            own.probes += usize::from(sent > 0);
        }
        own
    }
}

impl Tunnel {
    /// The BFD speaker goes on counting while this process stands still or has lost its connection. That count then jumps, and would hide
    /// the traffic of a whole window. So the window begins anew after it.
    fn read_passage(&mut self, reading: Reading, probes: usize, now: MonoMs) -> Option<Passage> {
        let last_read = self.last_read.replace((now, probes));
        if last_read.is_some_and(|(at, known)| known != probes || now.since_ms(at) >= STALL_MS) {
            self.passage = PassageMeter::default();
            return None;
        }
        self.passage.read(now, reading)
    }

    /// The rates since the last count. `None` the first time.
    fn carries(&mut self, total: Carried, now: MonoMs) -> Option<Carries> {
        let (before, old) = self.newest.replace((now, total))?;
        let ms = now.since_ms(before).max(1);
        let rate = |new: u64, old: u64| new.saturating_sub(old).saturating_mul(1_000) / ms;
        Some(Carries {
            received: rate(total.received.bytes, old.received.bytes),
            sent: rate(total.sent.bytes, old.sent.bytes),
            unanswered: self.replies.is_unanswered(),
            receives: self.replies.receives(),
            passage: None,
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
        let carries = Carries { sent: 7, ..Carries::default() };
        assert_eq!(booked(paths, carries), []);
        assert_eq!(booked(paths, Carries { unanswered: true, ..carries }).len(), 2);
    }

    #[test]
    fn the_count_that_a_speaker_tells_after_a_stall_hides_no_traffic() {
        // The session and the subnets each have a packet in 20 ms. The node stands still from 60 s to 66 s.
        let told_ms: [fn(u64) -> u64; 2] = [
            |now_ms| if now_ms == 66_000 { 60_000 } else { now_ms },
            |now_ms| if (66_000..66_600).contains(&now_ms) { 0 } else { now_ms },
        ];
        for told_ms in told_ms {
            let mut tunnel = Tunnel::default();
            let mut passage = None;

            for now_ms in (50_000..=60_000).step_by(200).chain((66_000..70_000).step_by(200)) {
                let own = told_ms(now_ms) / 20;
                let reading = Reading { packets: [now_ms / 10; 2], own: [own; 2], ..Reading::default() };
                passage = tunnel.read_passage(reading, usize::from(own > 0), MonoMs(now_ms));
                assert!(passage.is_none_or(|passage| passage.sent == 90), "at {now_ms} ms: {passage:?}");
            }
            assert!(passage.is_some());
        }
    }

    #[test]
    fn rates_are_bytes_per_second() {
        let mut tunnel = Tunnel::default();
        assert_eq!(tunnel.carries(after(0, 0), MonoMs(1_000)), None);
        let carries = tunnel.carries(after(50, 100), MonoMs(6_000)).unwrap();
        assert_eq!((carries.received, carries.sent, carries.sent_total), (1_000, 2_000, 10_000));
    }
}
