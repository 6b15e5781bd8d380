//! One session with its socket.

use crate::unattended::Unattended;
use crate::withdrawal::LASTS_MS;
use crate::{HOPS, PORT, Packet, SOURCE_PORTS, Session, Times};
use arbiter_core::evidence::Verdict;
use arbiter_core::policy::Probe;
use arbiter_core::probe::ProbeStatus;
use arbiter_core::time::MonoMs;
use nix::net::if_::if_nametoindex;
use socket2::{Domain, Protocol, Socket, Type};
use std::io;
use std::net::{IpAddr, SocketAddr, UdpSocket};

/// How many source ports are tried. So many other programs with ports in this range are unlikely.
const PORTS_TRIED: usize = 64;

/// The traffic class CS6, which routers give their own BFD packets. A full queue drops them last.
const NETWORK_CONTROL: u32 = 0xc0;

/// A session that the node no longer names goes on, because the router's route depends on it. It ends when the router switches it off, or
/// has not been up for this long: a day, so that it outlasts the repair of a line.
const UNWANTED_MS: u64 = 86_400_000;

pub(super) struct BoundSession {
    pub probe: Probe,
    pub session: Session,
    /// The session keeps its port, also with a new socket.
    port: u16,
    socket: Option<UdpSocket>,
    /// Why the last packet was not sent.
    unsent: Option<String>,
    /// Why the last packet from the peer was refused.
    refused: Option<&'static str>,
    /// Those that were sent and received.
    packets: [u64; 2],
    /// The network interface of the last packet that was accepted.
    interface: Option<u32>,
    /// Since when the node does not name this session any more.
    pub unwanted: Option<MonoMs>,
    /// When the node last asked for the present withdrawal, and what has been seen since.
    withdrawal: Option<(MonoMs, Unattended)>,
}

impl BoundSession {
    pub fn new(probe: Probe, discriminator: u32, now: MonoMs) -> Self {
        let span = u32::from(SOURCE_PORTS.end() - SOURCE_PORTS.start()) + 1;
        let port = SOURCE_PORTS.start() + u16::try_from(discriminator % span).unwrap_or(0);
        let session = Session::new(discriminator, Times::from(&probe), now);
        Self {
            probe,
            session,
            port,
            socket: None,
            unsent: None,
            refused: None,
            packets: [0; 2],
            interface: None,
            unwanted: None,
            withdrawal: None,
        }
    }

    pub fn is_over(&self, now: MonoMs) -> bool {
        let was_up = self.session.status().last_answer;
        let is_late = |since: MonoMs| now.since_ms(was_up.map_or(since, |at| at.max(since))) >= UNWANTED_MS;
        self.unwanted.is_some_and(|since| self.session.is_off_at_peer() || is_late(since))
    }

    /// Whether the session can go on as this probe. Its name and times may change.
    pub fn serves(&self, probe: &Probe) -> bool {
        let ends = |probe: &Probe| (probe.target, probe.source, probe.interface.clone());
        ends(&self.probe) == ends(probe)
    }

    pub fn goes_on_as(&mut self, probe: Probe) {
        self.session.set_times(Times::from(&probe));
        (self.probe, self.unwanted) = (probe, None);
    }

    pub fn is_from_peer(&self, from: IpAddr) -> bool {
        self.probe.target == from
    }

    pub fn refuse(&mut self, why: &'static str) {
        self.refused = Some(why);
    }

    /// A session belongs to one interface (RFC 5881, section 3): that of its probe, or else the one over which it has come up.
    pub fn receive(&mut self, now: MonoMs, packet: &Packet, interface: u32) {
        let is_up = self.session.status().state == Verdict::Up;
        let is_own = match &self.probe.interface {
            _ if is_up => self.interface == Some(interface),
            Some(name) => if_nametoindex(name.as_str()) == Ok(interface),
            None => true,
        };
        if !is_own {
            return self.refuse("it came over another network interface");
        }
        (self.refused, self.interface) = (None, Some(interface));
        self.packets[1] += 1;
        if let Some(answer) = self.session.receive(now, packet) {
            self.send(&answer);
        }
    }

    pub fn set_withdrawn(&mut self, is_withdrawn: bool, now: MonoMs) {
        self.withdrawal = is_withdrawn.then(|| (now, Unattended::default()));
        self.session.set_withdrawn(is_withdrawn, now);
    }

    /// Goes on with a withdrawal from before the start of this process. The node's first decision ends it, or the first packets do.
    pub fn resume_withdrawal(&mut self, now: MonoMs) {
        self.withdrawal = Some((MonoMs::default(), Unattended::default()));
        self.session.set_withdrawn(true, now);
    }

    pub const fn is_withdrawn(&self) -> bool {
        self.withdrawal.is_some()
    }

    pub fn run(&mut self, now: MonoMs) {
        if let Some((asked, unattended)) = &mut self.withdrawal
            && now.since_ms(*asked) >= LASTS_MS
            && self.interface.is_some_and(|interface| unattended.must_end(now, interface, self.packets[0]))
        {
            tracing::info!(peer = %self.probe.target, "the node does not repeat its withdrawal, and the tunnel may carry packets");
            self.set_withdrawn(false, now);
        }
        if let Some(packet) = self.session.due(now) {
            self.send(&packet);
        }
    }

    /// Tells the peer that this host stops forwarding.
    pub fn say_farewell(&mut self, now: MonoMs) {
        self.session.set_withdrawn(true, now);
        self.send(&self.session.packet());
    }

    pub fn status(&self) -> ProbeStatus {
        let status = self.session.status();
        let refused = self
            .refused
            .filter(|_| status.state != Verdict::Up)
            .map(|why| format!("a BFD packet from the peer was refused: {why}"));
        ProbeStatus {
            last_error: refused.or_else(|| self.unsent.clone()).or(status.last_error),
            packets: self.packets,
            ..status
        }
    }

    /// A packet that can't be sent is lost, as if the network had lost it. The peer notices.
    fn send(&mut self, packet: &Packet) {
        let place = self.place();
        let sent = self.socket().and_then(|socket| socket.send_to(&packet.encode(), place));
        self.packets[0] += u64::from(sent.is_ok());
        self.unsent = sent.as_ref().err().map(|error| format!("can't send BFD packets: {error}"));
        // Its interface may be gone, and one that returns with the same name is another one.
        if sent.is_err() {
            self.socket = None;
        }
    }

    fn place(&self) -> SocketAddr {
        let mut place = SocketAddr::new(self.probe.target, PORT);
        if let (SocketAddr::V6(v6), Some(name)) = (&mut place, &self.probe.interface) {
            // Only an address of the link needs it. Without the interface, the socket says what is wrong.
            v6.set_scope_id(if_nametoindex(name.as_str()).unwrap_or(0));
        }
        place
    }

    fn socket(&mut self) -> io::Result<&UdpSocket> {
        if self.socket.is_none() {
            self.socket = Some(self.open()?);
        }
        self.socket.as_ref().ok_or_else(|| io::ErrorKind::NotConnected.into())
    }

    fn open(&mut self) -> io::Result<UdpSocket> {
        let place = self.place();
        let socket = Socket::new(Domain::for_address(place), Type::DGRAM, Some(Protocol::UDP))?;
        socket.set_nonblocking(true)?;
        if let Some(interface) = &self.probe.interface {
            socket.bind_device(Some(interface.as_bytes()))?;
        }
        let any: IpAddr = if place.is_ipv4() { [0; 4].into() } else { [0; 16].into() };
        if place.is_ipv4() {
            socket.set_ttl_v4(HOPS.into())?;
            socket.set_tos_v4(NETWORK_CONTROL)?;
        } else {
            socket.set_unicast_hops_v6(HOPS.into())?;
            socket.set_tclass_v6(NETWORK_CONTROL)?;
        }
        let from = self.probe.source.unwrap_or(any);
        for port in (self.port..=*SOURCE_PORTS.end()).chain(SOURCE_PORTS).take(PORTS_TRIED) {
            match socket.bind(&SocketAddr::new(from, port).into()) {
                Err(error) if error.kind() == io::ErrorKind::AddrInUse => {}
                bound => {
                    self.port = port;
                    return bound.map(|()| socket.into());
                }
            }
        }
        Err(io::ErrorKind::AddrInUse.into())
    }
}
