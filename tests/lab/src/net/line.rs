//! A router's line to the internet, with a rate, a delay and a queue.
//!
//! Many kernels have no netem. So the lab splices itself into the link, and relays each frame when the line would deliver it.

use super::links::{self, Machines};
use super::topology::Host;
use anyhow::Context;
use socket2::{Domain, Protocol, Socket, Type};
use std::collections::VecDeque;
use std::os::fd::AsRawFd;
use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::net::UdpSocket;
use tokio::time::{Instant, sleep_until};

/// The loss of a line that is cut, in percent.
pub(super) const SILENT: u8 = 100;

/// More than a frame of a link with the default MTU.
const FRAME_BYTES_MAX: usize = 2_048;
/// `ETH_P_ALL`: a packet socket gets the frames of all protocols.
const ALL_PROTOCOLS: u16 = 3;
/// Where an Ethernet frame names its protocol, and the name of IPv4.
const PROTOCOL_AT: usize = 12;
const IPV4: [u8; 2] = [0x08, 0x00];
const ETHERNET_HEADER_BYTES: usize = 14;
const UDP: u8 = 17;

/// What a line is like. Each direction has the whole rate, and a queue of its own.
#[derive(Debug, Clone, Copy)]
pub(super) struct Shape {
    pub kbit_per_second: u64,
    pub round_trip: Duration,
    pub queue: Queue,
}

/// How much may wait for the line. A packet that finds the queue full is lost.
#[derive(Debug, Clone, Copy)]
pub(super) enum Queue {
    Packets(usize),
    Time(Duration),
}

/// A line. It relays until the lab ends.
#[derive(Debug)]
pub(super) struct Line {
    shared: Arc<Shared>,
}

#[derive(Debug, Default)]
struct Shared {
    loss_percent: AtomicU8,
    overflows: AtomicU64,
    /// Why the relay has ended.
    failure: OnceLock<anyhow::Error>,
}

impl Line {
    /// Replaces the link between this router and the internet. The routes over it must be set again.
    pub async fn splice(machines: &Machines, router: Host, shape: Shape) -> anyhow::Result<Self> {
        let [outer, inner] = links::splice(machines, Host::Internet, router).await?;
        let ends = [packet_socket(&outer)?, packet_socket(&inner)?];

        let shared = Arc::new(Shared::default());
        let of_relay = Arc::clone(&shared);
        std::thread::spawn(move || {
            let Err(error) = relay(ends, shape, &of_relay);
            of_relay.failure.get_or_init(|| error);
        });
        Ok(Self { shared })
    }

    /// From now on, so many percent of the packets don't arrive, in each direction. That includes those under way.
    pub fn set_loss(&self, percent: u8) {
        self.shared.loss_percent.store(percent, Ordering::Relaxed);
    }

    /// The number of packets that have found a queue full.
    pub fn overflows(&self) -> u64 {
        self.shared.overflows.load(Ordering::Relaxed)
    }

    pub fn check(&self) -> anyhow::Result<()> {
        match self.shared.failure.get() {
            Some(error) => anyhow::bail!("a line has stopped: {error:#}"),
            None => Ok(()),
        }
    }
}

/// A socket for all frames of one of the lab's own interfaces.
fn packet_socket(interface: &str) -> anyhow::Result<Socket> {
    let address = nix::ifaddrs::getifaddrs()?
        .filter(|found| found.interface_name == interface)
        .find_map(|found| found.address?.as_link_addr().copied())
        .with_context(|| format!("there is no interface {interface}"))?;

    let protocol = Protocol::from(i32::from(ALL_PROTOCOLS.to_be()));
    let socket =
        Socket::new(Domain::PACKET, Type::RAW, Some(protocol)).context("a line needs packet sockets")?;
    nix::sys::socket::bind(socket.as_raw_fd(), &address)?;
    socket.set_nonblocking(true)?;
    Ok(socket)
}

/// Relays in both directions, on this thread.
fn relay([outer, inner]: [Socket; 2], shape: Shape, shared: &Shared) -> anyhow::Result<!> {
    // A real line does not stall while the machine is busy.
    let thread = rustix::thread::gettid().as_raw_nonzero().to_string();
    let chrt = std::process::Command::new("chrt").args(["--rr", "--pid", "1", &thread]).output()?;
    if !chrt.status.success() {
        tracing::warn!("no real-time priority: a line may stall while the machine is busy");
    }

    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
        // This type receives and sends the datagrams of any socket.
        let outer = UdpSocket::from_std(outer.into())?;
        let inner = UdpSocket::from_std(inner.into())?;
        tokio::select! {
            ended = carry(&outer, &inner, shape, shared) => ended,
            ended = carry(&inner, &outer, shape, shared) => ended,
        }
    })
}

async fn carry(from: &UdpSocket, to: &UdpSocket, shape: Shape, shared: &Shared) -> anyhow::Result<!> {
    let mut direction = Direction { shape, frames: VecDeque::new() };
    let mut buffer = [0; FRAME_BYTES_MAX];
    loop {
        tokio::select! {
            length = from.recv(&mut buffer) => {
                let mut frame = buffer[..length?].to_vec();
                if frame.get(PROTOCOL_AT..ETHERNET_HEADER_BYTES) != Some(&IPV4) {
                    // ARP does not cross a real line, so a fault of the line must not touch it.
                    to.send(&frame).await?;
                    continue;
                }
                remove_udp_checksum(&mut frame);
                if !direction.offer(Instant::now(), frame) {
                    shared.overflows.fetch_add(1, Ordering::Relaxed);
                }
            }
            frame = direction.next_arrival() => {
                let loss = f64::from(shared.loss_percent.load(Ordering::Relaxed));
                if rand::random::<f64>() * 100.0 >= loss {
                    to.send(&frame).await?;
                }
            }
        }
    }
}

/// A veth leaves the checksum to hardware that does not exist, so the copy of a frame has a wrong one. Only IKE and ESP cross a line, both
/// in UDP, where zero means that there is none.
fn remove_udp_checksum(frame: &mut [u8]) {
    let Some(packet) = frame.get_mut(ETHERNET_HEADER_BYTES..) else { return };
    let &mut [first, _, _, _, _, _, offset_high, offset_low, _, UDP, ..] = packet else { return };

    let is_later_fragment = offset_high & 0x1f != 0 || offset_low != 0;
    let checksum_at = usize::from(first & 0x0f) * 4 + 6;
    if !is_later_fragment && let Some(checksum) = packet.get_mut(checksum_at..checksum_at + 2) {
        checksum.fill(0);
    }
}

/// The frames that wait or are under way in one direction. The queue and the delay bound their number.
struct Direction {
    shape: Shape,
    frames: VecDeque<Frame>,
}

struct Frame {
    /// When its last bit enters the line.
    leaves: Instant,
    bytes: Vec<u8>,
}

impl Direction {
    /// Returns whether the queue had room.
    fn offer(&mut self, now: Instant, bytes: Vec<u8>) -> bool {
        let free_at = self.frames.back().map_or(now, |last| last.leaves.max(now));
        let waiting = self.frames.len() - self.frames.partition_point(|frame| frame.leaves <= now);
        let has_room = match self.shape.queue {
            Queue::Packets(most) => waiting < most,
            Queue::Time(longest) => free_at - now < longest,
        };

        if has_room {
            let takes = Duration::from_micros(bytes.len() as u64 * 8_000 / self.shape.kbit_per_second);
            self.frames.push_back(Frame { leaves: free_at + takes, bytes });
        }
        has_room
    }

    fn next_due(&self) -> Option<Instant> {
        self.frames.front().map(|frame| frame.leaves + self.shape.round_trip / 2)
    }

    /// Waits until a frame reaches the other end. Nothing is lost if this is cancelled.
    async fn next_arrival(&mut self) -> Vec<u8> {
        let Some(due) = self.next_due() else { return std::future::pending().await };
        sleep_until(due).await;
        self.frames.pop_front().map(|frame| frame.bytes).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A frame of 1,250 bytes takes 2 ms.
    fn direction(queue: Queue) -> Direction {
        let shape = Shape { kbit_per_second: 5_000, round_trip: Duration::from_millis(30), queue };
        Direction { shape, frames: VecDeque::new() }
    }

    fn accepted(direction: &mut Direction, now: Instant) -> usize {
        (0..1_000).filter(|_| direction.offer(now, vec![0; 1_250])).count()
    }

    #[test]
    fn a_queue_holds_its_packets_or_its_time_and_empties_at_the_rate() {
        let now = Instant::now();
        for (queue, holds) in [(Queue::Packets(64), 64), (Queue::Time(Duration::from_secs(1)), 500)] {
            let mut direction = direction(queue);
            assert_eq!(accepted(&mut direction, now), holds);
            assert_eq!(accepted(&mut direction, now + Duration::from_millis(20)), 10);
            assert_eq!(direction.next_due(), Some(now + Duration::from_millis(2 + 15)));
        }
    }
}
