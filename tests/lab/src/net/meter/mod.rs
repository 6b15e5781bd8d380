//! The outage meter: a steady stream of packets in both directions between each private host and the on-premises host. The on-premises host
//! also sends each packet back, because people notice only whether a packet gets there *and* back.
//!
//! The lab itself opens all sockets, inside the hosts' namespaces, so sender and receiver share one clock. An interruption is measured by
//! the times at which packets were *sent*. So a busy machine, which delays the meter, doesn't count as packet loss.

mod ledger;

pub(super) use ledger::{Outage, Packet};

use super::machine::Pids;
use super::topology::{Host, SIDES};
use anyhow::Context;
use ledger::Ledger;
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use rustix::time::{ClockId, clock_gettime};
use serde::Serialize;
use std::collections::BTreeMap;
use std::fs::File;
use std::net::SocketAddr;
use std::os::fd::AsFd;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::net::UdpSocket;
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval, sleep};

/// A packet that has not arrived after this time is lost. Packets take a few milliseconds, and tens of them on a busy machine.
const SETTLED: Duration = Duration::from_millis(300);
/// A stream is healthy if it lost no packet for this long.
const HEALTHY_FOR: Duration = Duration::from_secs(1);
/// The first port. Each pair of hosts has its own.
const PORT: u16 = 9_000;
/// A packet begins with its number.
const NUMBER_BYTES: usize = size_of::<u64>();

/// What each stream sends.
#[derive(Debug, Clone, Copy)]
pub(super) struct Packets {
    pub every: Duration,
    pub bytes: usize,
}

impl Packets {
    /// Packets that have only their number.
    pub const fn small(every: Duration) -> Self {
        Self { every, bytes: NUMBER_BYTES }
    }
}

/// The sender and the receiver of a stream, for people and JSON. A private host is both for the packets that go there and back.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(super) struct Direction {
    pub from: &'static str,
    pub to: &'static str,
}

/// The outages of all streams.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
#[serde(transparent)]
pub(super) struct Outages(pub Vec<StreamOutage>);

/// The outage of one stream.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(super) struct StreamOutage {
    #[serde(flatten)]
    pub direction: Direction,
    #[serde(flatten)]
    pub outage: Outage,
}

impl Outages {
    pub fn between(&self, from: Host, to: Host) -> Option<Outage> {
        let wanted = Direction { from: from.name(), to: to.name() };
        self.0.iter().find(|stream| stream.direction == wanted).map(|stream| stream.outage)
    }
}

type SharedLedger = Arc<Mutex<Ledger>>;

/// The meter. It measures until it is dropped.
#[derive(Debug)]
pub(super) struct Meter {
    streams: BTreeMap<Direction, SharedLedger>,
    tasks: Mutex<JoinSet<()>>,
}

impl Meter {
    /// Starts the streams. All their hosts must be on.
    pub fn start(pids: &Pids, packets: Packets) -> anyhow::Result<Self> {
        let (mut streams, mut tasks) = (BTreeMap::new(), JoinSet::new());
        for (port, side) in (PORT..).zip(&SIDES) {
            let (private, site) = (side.private, Host::OnPremises);
            let at = |host: Host| -> anyhow::Result<SocketAddr> {
                Ok(format!("{}:{port}", host.address()).parse()?)
            };
            let (near, far) = (at(private)?, at(site)?);
            let near_socket = Arc::new(socket_in(pids, private, near, far)?);
            let far_socket = Arc::new(socket_in(pids, site, far, near)?);
            let [there, back, both] =
                [(private, site), (site, private), (private, private)].map(|(from, to)| {
                    let direction = Direction { from: from.name(), to: to.name() };
                    Arc::clone(streams.entry(direction).or_default())
                });
            tasks.spawn(send(Arc::clone(&near_socket), vec![Arc::clone(&there), Arc::clone(&both)], packets));
            tasks.spawn(send(Arc::clone(&far_socket), vec![Arc::clone(&back)], packets));
            tasks.spawn(receive(far_socket, there, None, packets));
            tasks.spawn(receive(near_socket, back, Some(both), packets));
        }
        Ok(Self { streams, tasks: Mutex::new(tasks) })
    }

    /// Ends the streams, for a measurement with traffic of its own.
    pub fn stop(&self) {
        self.tasks.lock().unwrap_or_else(PoisonError::into_inner).abort_all();
    }

    /// The current time of the meter's clock: the start of a measurement.
    pub fn now_us(&self) -> u64 {
        now_us()
    }

    /// The outages since `from_us`. Waits until every packet that was sent until now has arrived or is lost.
    pub async fn since(&self, from_us: u64) -> Outages {
        let until_us = now_us();
        sleep(SETTLED).await;
        self.within(from_us, until_us)
    }

    /// The packets of a stream that were sent from `from_us` on.
    pub fn packets(&self, from: Host, to: Host, from_us: u64) -> Vec<Packet> {
        let stream = self.streams.get(&Direction { from: from.name(), to: to.name() });
        stream.map(|ledger| open(ledger).packets(from_us)).unwrap_or_default()
    }

    /// The outages in the last `how_long`, without waiting.
    pub fn recent(&self, how_long: Duration) -> Outages {
        let us = |time: Duration| u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
        let until_us = now_us().saturating_sub(us(SETTLED));
        self.within(until_us.saturating_sub(us(how_long)), until_us)
    }

    /// Fails if one of these streams lost packets in the last second, and says how many.
    pub fn check(&self, of: impl Fn(&Direction) -> bool) -> Result<(), String> {
        let recent = self.recent(HEALTHY_FOR).0;
        let interrupted =
            |it: &&StreamOutage| of(&it.direction) && (it.outage.lost > 0 || it.outage.sent == 0);
        recent.iter().find(interrupted).map_or(Ok(()), |it| {
            let (Direction { from, to }, Outage { lost, sent, .. }) = (it.direction, it.outage);
            Err(format!("{lost} of {sent} packets from {from} to {to} were lost"))
        })
    }

    fn within(&self, from_us: u64, until_us: u64) -> Outages {
        let outage = |ledger: &SharedLedger| open(ledger).outage(from_us, until_us);
        let streams = self.streams.iter();
        Outages(
            streams
                .map(|(direction, ledger)| StreamOutage { direction: *direction, outage: outage(ledger) })
                .collect(),
        )
    }
}

fn open(ledger: &SharedLedger) -> std::sync::MutexGuard<'_, Ledger> {
    ledger.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Microseconds of a clock that never stops or jumps.
fn now_us() -> u64 {
    let now = clock_gettime(ClockId::Boottime);
    let (seconds, nanos) = (u64::try_from(now.tv_sec), u64::try_from(now.tv_nsec));
    seconds.unwrap_or(0).saturating_mul(1_000_000).saturating_add(nanos.unwrap_or(0) / 1_000)
}

/// Opens a socket inside a host's network namespace. A separate thread enters the namespace and ends there. The socket stays in the
/// namespace, whichever thread uses it.
pub(super) fn open_in<T: Send + 'static>(
    pids: &Pids,
    host: Host,
    open: impl FnOnce() -> std::io::Result<T> + Send + 'static,
) -> anyhow::Result<T> {
    let pid = pids.of(host).with_context(|| format!("{host} is off"))?;
    let make = move || {
        let namespace = File::open(format!("/proc/{pid}/ns/net"))?;
        move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network))?;
        open()
    };
    let made = std::thread::spawn(make)
        .join()
        .map_err(|_| anyhow::anyhow!("the thread that opens the socket panicked"))?;
    made.with_context(|| format!("the meter can't open a socket on {host}"))
}

/// A connected UDP socket of a host.
pub(super) fn socket_in(
    pids: &Pids,
    host: Host,
    at: SocketAddr,
    to: SocketAddr,
) -> anyhow::Result<UdpSocket> {
    let socket = open_in(pids, host, move || std::net::UdpSocket::bind(at))?;
    socket.connect(to)?;
    socket.set_nonblocking(true)?;
    Ok(UdpSocket::from_std(socket)?)
}

/// Sends numbers. Each ledger gives the packets the same numbers.
async fn send(socket: Arc<UdpSocket>, ledgers: Vec<SharedLedger>, packets: Packets) {
    let mut ticks = interval(packets.every);
    // All packets of a stall at once would overflow a queue.
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let now_us = now_us();
        let number = ledgers.iter().map(|ledger| open(ledger).send(now_us)).max().unwrap_or(0);
        let mut packet = number.to_be_bytes().to_vec();
        packet.resize(packets.bytes, 0);
        // A packet that the network rejects is lost and counts as such.
        let _ = socket.send(&packet).await;
    }
}

/// Records what arrives. The end without a ledger for returned packets is the one that returns them, one byte longer.
async fn receive(
    socket: Arc<UdpSocket>,
    arrived: SharedLedger,
    returned: Option<SharedLedger>,
    packets: Packets,
) {
    let mut packet = vec![0; packets.bytes + 1];
    loop {
        // An error is an ICMP "unreachable" for a packet of ours: nothing has arrived.
        let Ok(length) = socket.recv(&mut packet).await else { continue };
        let Some(number) = packet[..length].first_chunk().copied() else { continue };
        let sent_back = returned.as_ref().filter(|_| length == packet.len());
        open(sent_back.unwrap_or(&arrived)).arrive(u64::from_be_bytes(number), now_us());
        if returned.is_none() {
            let _ = socket.send(&packet).await;
        }
    }
}
