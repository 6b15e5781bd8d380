//! The connection between the node and the speaker: lines of JSON over a Unix socket.
//!
//! The node sends the list of its probes of kind `bfd` ([`Wanted`]). The speaker answers with their
//! [`arbiter_core::probe::ProbeStatus`]es. The two programs can have different versions, so both ignore fields that they don't know.

use arbiter_core::policy::Probe;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use socket2::{Domain, SockAddr, SockRef, Socket, Type};
use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::SocketAddr;
use tokio::net::{UnixListener, UnixStream};

/// An abstract name. It belongs to the network namespace, as the port of BFD does, so each has at most one speaker.
const NAME: &str = "route-arbiter/bfd";

/// The longest line. The longest list of probes has about 32 KiB.
const LINE_BYTES: usize = 128 * 1024;

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Wanted {
    #[serde(flatten)]
    pub probe: Probe,
    /// The router is to use another path. The node must say this again and again.
    #[serde(default)]
    pub withdrawn: bool,
    /// This message has no new decision on that. `withdrawn` is then only for a speaker that does not know this field.
    #[serde(default)]
    pub undecided: bool,
    /// A ping has just been answered through its line.
    #[serde(default)]
    pub line_is_back: bool,
    /// The load of its line drops so many packets that the session needs this multiplier. It counts while the node is connected.
    #[serde(default)]
    pub least_multiplier: u8,
}

impl Wanted {
    /// A session about which no node has said anything.
    pub const fn kept(probe: Probe) -> Self {
        Self { probe, withdrawn: false, undecided: true, line_is_back: false, least_multiplier: 0 }
    }
}

pub(super) struct Wire {
    stream: UnixStream,
    unread: Vec<u8>,
}

impl Wire {
    /// It never waits. A speaker that hangs accepts nobody, and the thread that calls this sends all probes.
    pub fn connect() -> io::Result<Self> {
        let socket = Socket::new(Domain::UNIX, Type::STREAM.nonblocking(), None)?;
        socket.connect(&SockAddr::unix(format!("\0{NAME}"))?)?;
        Self::with(UnixStream::from_std(socket.into())?)
    }

    pub async fn accept(listener: &UnixListener) -> io::Result<Self> {
        Self::with(listener.accept().await?.0)
    }

    /// Anybody on this host can use an abstract name, so both ends check who the other one is.
    fn with(stream: UnixStream) -> io::Result<Self> {
        let (theirs, ours) = (stream.peer_cred()?.uid(), rustix::process::geteuid().as_raw());
        if theirs != ours && theirs != 0 {
            let text = format!("the process at the other end runs as user {theirs}, and not as {ours}");
            return Err(io::Error::new(io::ErrorKind::PermissionDenied, text));
        }
        Ok(Self { stream, unread: Vec::new() })
    }

    /// Sends a line without waiting. If the other end does not read, this is an error.
    pub fn send(&self, message: &impl Serialize) -> io::Result<()> {
        let mut line = serde_json::to_vec(message)?;
        line.push(b'\n');
        let sent = SockRef::from(&self.stream).send(&line)?;
        if sent < line.len() { Err(io::ErrorKind::WriteZero.into()) } else { Ok(()) }
    }

    /// The next line. Loses nothing if it is dropped while it waits.
    pub async fn next<T: DeserializeOwned>(&mut self) -> io::Result<T> {
        loop {
            if let Some(end) = self.unread.iter().position(|byte| *byte == b'\n') {
                let line: Vec<u8> = self.unread.drain(..=end).collect();
                return Ok(serde_json::from_slice(&line)?);
            }
            if self.unread.len() > LINE_BYTES {
                return Err(io::Error::new(io::ErrorKind::InvalidData, "the line is too long"));
            }
            self.stream.readable().await?;
            match self.stream.try_read_buf(&mut self.unread) {
                Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
                Ok(_) => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                Err(error) => return Err(error),
            }
        }
    }
}

/// The speaker's socket.
///
/// # Errors
/// Another speaker runs in this network namespace.
pub(super) fn listen() -> io::Result<UnixListener> {
    let listener = std::os::unix::net::UnixListener::bind_addr(&SocketAddr::from_abstract_name(NAME)?)?;
    listener.set_nonblocking(true)?;
    UnixListener::from_std(listener)
}

/// What to do if no speaker answers.
pub(super) const START_IT: &str = "start it: `systemctl enable --now arbiterd-bfd`";

/// Returns why this host can have no BFD sessions, if that is so. It does not disturb the speaker.
pub fn preflight() -> Option<String> {
    let sockets = std::fs::read_to_string("/proc/net/unix").ok()?;
    let runs = sockets.lines().any(|line| line.ends_with(&format!(" @{NAME}")));
    (!runs).then(|| format!("no BFD speaker runs on this host; {START_IT}"))
}
