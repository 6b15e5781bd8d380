//! The sockets that receive the packets of all sessions.

use crate::{HOPS, PACKET_BYTES, PORT, Packet};
use nix::sys::socket::{ControlMessageOwned, MsgFlags, SockaddrStorage, recvmsg, setsockopt, sockopt};
use rustix::io::Errno;
use socket2::{Domain, Protocol, SockFilter, Socket, Type};
use std::io::{self, IoSliceMut};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::fd::AsRawFd;
use tokio::io::Interest;
use tokio::net::UdpSocket;

/// How many packets are read before the timers run again, so that a flood can't end the sessions. All sessions together receive fewer
/// in ten milliseconds.
const READ_AT_ONCE: usize = 256;

pub(super) struct Listener(UdpSocket);

/// A datagram that has arrived.
pub(super) struct Heard {
    pub from: IpAddr,
    /// The number of the network interface.
    pub interface: u32,
    /// An incorrect one has the reason instead.
    pub packet: Result<Packet, &'static str>,
}

impl Listener {
    /// One for each IP version that this host has.
    ///
    /// # Errors
    /// The port is in use, for example by FRR's `bfdd`.
    pub fn open_all() -> io::Result<Vec<Self>> {
        let mut ears = vec![Self::open((Ipv4Addr::UNSPECIFIED, PORT).into())?];
        match Self::open((Ipv6Addr::UNSPECIFIED, PORT).into()) {
            Ok(listener) => ears.push(listener),
            Err(error) if is_without_ipv6(&error) => {}
            Err(error) => return Err(error),
        }
        Ok(ears)
    }

    fn open(place: SocketAddr) -> io::Result<Self> {
        let socket = Socket::new(Domain::for_address(place), Type::DGRAM, Some(Protocol::UDP))?;
        if place.is_ipv6() {
            socket.set_only_v6(true)?;
            setsockopt(&socket, sockopt::Ipv6RecvPacketInfo, &true)?;
        } else {
            setsockopt(&socket, sockopt::Ipv4PacketInfo, &true)?;
        }
        socket.attach_filter(&from_neighbours(place))?;
        socket.set_nonblocking(true)?;
        socket.bind(&place.into())?;
        Ok(Self(UdpSocket::from_std(socket.into())?))
    }

    pub async fn readable(&self) {
        // An error shows when the socket is read.
        let _ = self.0.readable().await;
    }

    pub fn packets(&self) -> impl Iterator<Item = Heard> {
        std::iter::from_fn(|| self.0.try_io(Interest::READABLE, || self.read()).ok()).take(READ_AT_ONCE)
    }

    fn read(&self) -> io::Result<Heard> {
        // A longer datagram is cut, and the first bytes say that it is longer.
        let mut bytes = [0; PACKET_BYTES + 1];
        let (mut parts, mut about) =
            ([IoSliceMut::new(&mut bytes)], nix::cmsg_space!(nix::libc::in6_pktinfo));
        let read =
            recvmsg::<SockaddrStorage>(self.0.as_raw_fd(), &mut parts, Some(&mut about), MsgFlags::empty())?;
        let interface = read.cmsgs()?.find_map(|message| match message {
            ControlMessageOwned::Ipv4PacketInfo(it) => u32::try_from(it.ipi_ifindex).ok(),
            ControlMessageOwned::Ipv6PacketInfo(it) => Some(it.ipi6_ifindex),
            _ => None,
        });
        let from = read.address.and_then(|from| {
            from.as_sockaddr_in()
                .map(|it| it.ip().into())
                .or_else(|| Some(from.as_sockaddr_in6()?.ip().into()))
        });
        let (length, (from, interface)) =
            (read.bytes, from.zip(interface).ok_or(io::ErrorKind::InvalidData)?);
        Ok(Heard { from, interface, packet: Packet::decode(&bytes[..length]) })
    }
}

fn is_without_ipv6(error: &io::Error) -> bool {
    matches!(Errno::from_io_error(error), Some(Errno::AFNOSUPPORT | Errno::ADDRNOTAVAIL))
}

/// Lets the kernel drop each packet that a router has forwarded: its hop limit is lower.
fn from_neighbours(place: SocketAddr) -> [SockFilter; 4] {
    // The classic packet filter: load a byte, compare it, return how much of the packet to keep. Offsets from `NETWORK_HEADER` count
    // from the beginning of the IP header.
    const LOAD_BYTE: u16 = 0x30;
    const SKIP_UNLESS_EQUAL: u16 = 0x15;
    const RETURN: u16 = 0x06;
    const NETWORK_HEADER: u32 = 0xfff0_0000;
    let hop_limit = if place.is_ipv4() { 8 } else { 7 };
    [
        SockFilter::new(LOAD_BYTE, 0, 0, NETWORK_HEADER + hop_limit),
        SockFilter::new(SKIP_UNLESS_EQUAL, 0, 1, HOPS.into()),
        SockFilter::new(RETURN, 0, 0, u32::MAX),
        SockFilter::new(RETURN, 0, 0, 0),
    ]
}
