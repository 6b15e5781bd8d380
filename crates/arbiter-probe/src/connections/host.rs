//! The SYNs and SYN-ACKs that the kernel of this host forwards.

use super::task::{Capture, Tap, watch};
use crate::forwarded;
use crate::packet_filter::{self, HEADERS_BYTES, READ_MAX, jump, statement};
use arbiter_control::Control;
use arbiter_control::clock::Clock;
use arbiter_core::connections::{Pair, Sample, Segment, Step};
use arbiter_core::ids::NodeId;
use arbiter_core::state::ClusterState;
use etherparse::{IpNumber, LaxIpSlice, TcpHeaderSlice};
use nix::errno::Errno;
use nix::ifaddrs::getifaddrs;
use nix::libc::{
    BPF_ABS, BPF_B, BPF_H, BPF_IMM, BPF_IND, BPF_JEQ, BPF_JSET, BPF_LD, BPF_LDX, BPF_MSH, BPF_RET, ETH_P_IP,
    ETH_P_IPV6, IPPROTO_TCP, PACKET_HOST, PACKET_OUTGOING, SKF_AD_OFF, SKF_AD_PROTOCOL,
};
use nix::sys::socket::{
    ControlMessageOwned, LinkAddr, MsgFlags, SockaddrStorage, recvmsg, setsockopt, sockopt,
};
use socket2::{SockFilter, Socket};
use std::collections::BTreeSet;
use std::io::{self, IoSliceMut};
use std::net::{IpAddr, SocketAddr};
use std::os::fd::AsRawFd;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::UdpSocket;
use tokio::sync::watch::Receiver;

const SYN: u32 = 0x02;
const IPV6_HEADER_BYTES: u32 = 40;

/// Accepts only TCP segments with the flag SYN, and not those of forwarded probes.
const FILTER: [SockFilter; 17] = [
    statement(BPF_LD | BPF_H | BPF_ABS, (SKF_AD_OFF + SKF_AD_PROTOCOL) as u32),
    // For each IP version: the length of its header, and the protocol.
    jump(BPF_JEQ, ETH_P_IP as u32, 0, 3),
    statement(BPF_LDX | BPF_B | BPF_MSH, 0),
    statement(BPF_LD | BPF_B | BPF_ABS, 9),
    jump(BPF_JEQ, IPPROTO_TCP as u32, 4, 11),
    jump(BPF_JEQ, ETH_P_IPV6 as u32, 0, 10),
    statement(BPF_LDX | BPF_IMM, IPV6_HEADER_BYTES),
    statement(BPF_LD | BPF_B | BPF_ABS, 6),
    jump(BPF_JEQ, IPPROTO_TCP as u32, 0, 7),
    // The flags, and both ports.
    statement(BPF_LD | BPF_B | BPF_IND, 13),
    jump(BPF_JSET, SYN, 0, 5),
    statement(BPF_LD | BPF_H | BPF_IND, 0),
    jump(BPF_JEQ, forwarded::PORT as u32, 3, 0),
    statement(BPF_LD | BPF_H | BPF_IND, 2),
    jump(BPF_JEQ, forwarded::PORT as u32, 1, 0),
    statement(BPF_RET, HEADERS_BYTES as u32),
    statement(BPF_RET, 0),
];

/// A socket that has failed is opened anew after this time. A missing permission is logged as often.
const RETRY_AFTER: Duration = Duration::from_secs(600);

/// Watches this host, from when it is a gateway until the log ends.
pub async fn watch_host(
    me: NodeId,
    control: Control,
    clock: Arc<dyn Clock>,
    mut states: Receiver<Arc<ClusterState>>,
) {
    let is_gateway = |state: &Arc<ClusterState>| {
        state.policy.gateway_of_node(me).is_some() && state.policy.linux.is_none()
    };
    while states.wait_for(is_gateway).await.is_ok() {
        let watching = async { watch(HostTap::open()?, &control, &*clock, &states).await };
        let Err(error) = watching.await else { return };

        tracing::warn!(%error, "connection attempts can't be watched, so they decide no trial: the unit needs CAP_NET_RAW and AF_PACKET");
        control.report_connections(Sample::default());
        tokio::time::sleep(RETRY_AFTER).await;
    }
}

pub struct HostTap {
    socket: Socket,
    /// Connections to this host take no route.
    own_addresses: BTreeSet<IpAddr>,
    /// The packets for which the kernel has had no room so far.
    missed: u32,
}

impl HostTap {
    /// # Errors
    /// The process lacks `CAP_NET_RAW` or `AF_PACKET`.
    pub fn open() -> io::Result<Self> {
        let socket = packet_filter::open(&FILTER)?;
        setsockopt(&socket, sockopt::RxqOvfl, &1)?;
        let own_addresses = getifaddrs()?.filter_map(|entry| ip_of(&entry.address?)).collect();
        Ok(Self { socket, own_addresses, missed: 0 })
    }

    /// `None` for a packet that says nothing.
    fn receive(&mut self) -> Result<Option<Segment>, Errno> {
        let mut headers = [0; HEADERS_BYTES];
        let mut control = nix::cmsg_space!(u32);
        let mut buffers = [IoSliceMut::new(&mut headers)];
        let received = recvmsg::<LinkAddr>(
            self.socket.as_raw_fd(),
            &mut buffers,
            Some(&mut control),
            MsgFlags::empty(),
        )?;
        if let Some(ControlMessageOwned::RxqOvfl(missed)) = received.cmsgs()?.next() {
            self.missed = missed;
        }

        let length = received.bytes;
        let link = received.address;
        let segment = link.and_then(|link| parse(&headers[..length], link.pkttype()));
        Ok(segment.filter(|segment| !self.is_own(segment.pair.server.ip())))
    }

    fn is_own(&self, address: IpAddr) -> bool {
        address.is_loopback() || self.own_addresses.contains(&address)
    }
}

impl Tap for HostTap {
    /// The runtime watches the socket only meanwhile. Otherwise each SYN would wake it. Its type for UDP serves any datagram socket.
    async fn readable(&mut self) -> io::Result<()> {
        UdpSocket::from_std(self.socket.try_clone()?.into())?.readable().await
    }

    fn read(&mut self) -> io::Result<Capture> {
        let missed_before = self.missed;
        let mut segments = Vec::new();
        for _ in 0..READ_MAX {
            match self.receive() {
                Err(Errno::EAGAIN) => break,
                segment => segments.extend(segment?),
            }
        }
        Ok(Capture { segments, has_overflowed: self.missed != missed_before })
    }
}

fn ip_of(address: &SockaddrStorage) -> Option<IpAddr> {
    let short = address.as_sockaddr_in().map(|address| address.ip().into());
    short.or_else(|| address.as_sockaddr_in6().map(|address| address.ip().into()))
}

fn parse(headers: &[u8], direction: u8) -> Option<Segment> {
    let (ip, _) = LaxIpSlice::from_slice(headers).ok()?;
    let payload =
        Some(ip.payload()).filter(|payload| payload.ip_number == IpNumber::TCP && !payload.fragmented)?;
    let tcp = TcpHeaderSlice::from_slice(payload.payload).ok().filter(TcpHeaderSlice::syn)?;

    let source = SocketAddr::new(ip.source_addr(), tcp.source_port());
    let destination = SocketAddr::new(ip.destination_addr(), tcp.destination_port());
    let request = |step| Segment {
        pair: Pair { client: source.ip(), server: destination },
        sequence: tcp.sequence_number(),
        step,
    };
    let reply = |step| Segment {
        pair: Pair { client: destination.ip(), server: source },
        sequence: tcp.acknowledgment_number().wrapping_sub(1),
        step,
    };
    match (tcp.ack(), direction) {
        (false, PACKET_HOST) => Some(request(Step::Entered)),
        (false, PACKET_OUTGOING) => Some(request(Step::Forwarded)),
        (true, PACKET_HOST) => Some(reply(Step::Returned)),
        (true, PACKET_OUTGOING) => Some(reply(Step::Answered)),
        _ => None,
    }
}
