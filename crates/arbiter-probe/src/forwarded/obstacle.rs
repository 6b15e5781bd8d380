//! Why a gateway can't send a forwarded probe. The alarm `unmeasured` shows the text.

use arbiter_core::ids::PathId;
use std::io;
use std::net::Ipv4Addr;

#[derive(Debug, thiserror::Error)]
pub(super) enum Obstacle {
    #[error("it has no interface `{0}`")]
    NoInterface(&'static str),
    #[error("it has no route into the VPC")]
    NoUplink,
    #[error("none of its interfaces has {0}, the address of the one at which its routes point")]
    NoAddress(Ipv4Addr),
    #[error("it has several interfaces, and EC2 has not shown at which one its routes point")]
    SeveralUplinks,
    #[error("{0} has no interface of its own, and policy-based tunnels are not supported")]
    NoTunnel(PathId),
    #[error("no packet socket can be opened ({0}): the unit needs CAP_NET_RAW and AF_PACKET")]
    NoSocket(io::Error),
    #[error("the kernel refuses a probe: {0}")]
    Kernel(#[from] io::Error),
}

impl Obstacle {
    /// Whether other probes can still be sent through the same sockets.
    pub const fn is_of_one_probe(&self) -> bool {
        matches!(self, Self::NoUplink | Self::NoAddress(_) | Self::SeveralUplinks | Self::NoTunnel(_))
    }
}
