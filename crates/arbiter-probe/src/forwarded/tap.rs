//! The packet sockets of forwarded probes: one injects them, and one sees them on all interfaces.

use super::frames::{MAGIC, Recognised, recognise};
use crate::packet_filter::{self, HEADERS_BYTES, READ_MAX, jump, statement};
use nix::errno::Errno;
use nix::libc::{
    BPF_ABS, BPF_B, BPF_H, BPF_IND, BPF_JEQ, BPF_JSET, BPF_LD, BPF_LDX, BPF_MSH, BPF_RET, ETH_P_IP,
    IPPROTO_ICMP, IPPROTO_TCP, PACKET_OUTGOING, SKF_AD_OFF, SKF_AD_PROTOCOL,
};
use nix::sys::socket::{LinkAddr, MsgFlags, recvfrom, sendto};
use socket2::{Domain, SockFilter, Socket, Type};
use std::io;
use std::os::fd::AsRawFd;

const SYN_OR_RST: u32 = 0x06;

/// The type and the code of ICMP's "fragmentation needed".
const TOO_BIG: u32 = 0x0304;

/// Accepts only pings, SYNs and resets with a cookie, and the messages of path MTU discovery.
const FILTER: [SockFilter; 16] = [
    statement(BPF_LD | BPF_H | BPF_ABS, (SKF_AD_OFF + SKF_AD_PROTOCOL) as u32),
    jump(BPF_JEQ, ETH_P_IP as u32, 0, 12),
    // The length of the IP header, and the protocol.
    statement(BPF_LDX | BPF_B | BPF_MSH, 0),
    statement(BPF_LD | BPF_B | BPF_ABS, 9),
    jump(BPF_JEQ, IPPROTO_ICMP as u32, 0, 2),
    statement(BPF_LD | BPF_H | BPF_IND, 0),
    jump(BPF_JEQ, TOO_BIG, 8, 5),
    jump(BPF_JEQ, IPPROTO_TCP as u32, 0, 6),
    // The flags, and the sequence number.
    statement(BPF_LD | BPF_B | BPF_IND, 13),
    jump(BPF_JSET, SYN_OR_RST, 0, 4),
    statement(BPF_LD | BPF_H | BPF_IND, 4),
    jump(BPF_JEQ, MAGIC, 3, 0),
    // The acknowledgement number and the data of a ping have the same offset.
    statement(BPF_LD | BPF_H | BPF_IND, 8),
    jump(BPF_JEQ, MAGIC, 1, 0),
    statement(BPF_RET, 0),
    statement(BPF_RET, HEADERS_BYTES as u32),
];

/// Where a packet was seen.
#[derive(Debug, Clone, Copy)]
pub(super) struct Passage {
    /// The index of the interface.
    pub interface: usize,
    pub is_outgoing: bool,
}

pub(super) struct Tap {
    injecting: Socket,
    watching: Socket,
}

impl Tap {
    pub fn open() -> io::Result<Self> {
        let injecting = Socket::new(Domain::PACKET, Type::RAW.nonblocking(), None)?;
        Ok(Self { injecting, watching: packet_filter::open(&FILTER)? })
    }

    pub fn inject(&self, frame: &[u8], interface: &LinkAddr) -> io::Result<()> {
        sendto(self.injecting.as_raw_fd(), frame, interface, MsgFlags::empty())?;
        Ok(())
    }

    pub fn read(&self) -> io::Result<Vec<(Recognised, Passage)>> {
        let mut seen = Vec::new();
        let mut buffer = [0; HEADERS_BYTES];

        for _ in 0..READ_MAX {
            let (length, link) = match recvfrom::<LinkAddr>(self.watching.as_raw_fd(), &mut buffer) {
                Err(Errno::EAGAIN) => break,
                received => received?,
            };
            let passage = link.map(|link| Passage {
                interface: link.ifindex(),
                is_outgoing: link.pkttype() == PACKET_OUTGOING,
            });
            seen.extend(recognise(&buffer[..length]).zip(passage));
        }
        Ok(seen)
    }
}
