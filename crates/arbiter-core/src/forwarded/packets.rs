//! The three packets of a forwarded probe, and how far they get.

use serde::{Deserialize, Serialize};
use std::ops::{BitAnd, BitOr};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Packet {
    /// A ping of the tunnel's MTU.
    FullSize = 1,
    Ping = 2,
    Syn = 4,
}

impl Packet {
    /// In the order of sending. A rate limit for pings then drops the small one, which alone is no fault.
    pub const ALL: [Self; 3] = [Self::FullSize, Self::Ping, Self::Syn];
}

/// A set of packets. Its bits are in reports and in the log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Packets(u8);

impl Packets {
    pub const NONE: Self = Self(0);
    pub const ALL: Self = Self(7);
    pub const PINGS: Self = Self(Packet::FullSize as u8 | Packet::Ping as u8);

    /// Ignores the packets of later releases.
    pub const fn from_bits(bits: u32) -> Self {
        Self(bits as u8 & Self::ALL.0)
    }

    pub const fn bits(self) -> u32 {
        self.0 as u32
    }

    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    pub const fn has(self, packet: Packet) -> bool {
        self.0 & packet as u8 != 0
    }

    /// In the order of sending.
    pub fn iter(self) -> impl Iterator<Item = Packet> {
        Packet::ALL.into_iter().filter(move |packet| self.has(*packet))
    }

    pub(crate) const fn complement(self) -> Self {
        Self(Self::ALL.0 & !self.0)
    }

    pub const fn covers(self, other: Self) -> bool {
        other.0 & !self.0 == 0
    }

    /// What users lose if only these of the expected packets pass. A filter for pings alone costs them nothing.
    pub const fn loss(self, expected: Self) -> Option<Loss> {
        if self.is_empty() && !expected.is_empty() {
            Some(Loss::Everything)
        } else if expected.has(Packet::Syn) && !self.has(Packet::Syn) {
            Some(Loss::NewConnections)
        } else if expected.has(Packet::FullSize) && !self.has(Packet::FullSize) && self.has(Packet::Ping) {
            Some(Loss::LargePackets)
        } else {
            None
        }
    }
}

impl From<Packet> for Packets {
    fn from(packet: Packet) -> Self {
        Self(packet as u8)
    }
}

impl BitOr for Packets {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

impl BitAnd for Packets {
    type Output = Self;

    fn bitand(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }
}

/// What a fault drops, the least first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Loss {
    LargePackets,
    NewConnections,
    Everything,
}

/// Where a gateway sees a packet or its reply.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// The request arrives on the uplink.
    Injected,
    /// It enters the tunnel.
    Forwarded,
    /// The reply leaves the tunnel.
    Returned,
    /// It leaves the uplink.
    Delivered,
}

/// The packets that have reached each stage after their injection.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reach {
    pub forwarded: Packets,
    pub returned: Packets,
    pub delivered: Packets,
}

impl Reach {
    pub const ALL: Self = Self::answered(Packets::ALL, Packets::ALL);

    pub const fn answered(forwarded: Packets, replies: Packets) -> Self {
        Self { forwarded, returned: replies, delivered: replies }
    }

    pub const fn covers(self, other: Self) -> bool {
        self.forwarded.covers(other.forwarded) && self.delivered.covers(other.delivered)
    }

    /// A stage counts only after the one before it. So a reset from the gateway's own firewall is no reply.
    pub(super) fn note(&mut self, stage: Stage, packet: Packet) {
        let packet = Packets::from(packet);
        match stage {
            Stage::Injected => {}
            Stage::Forwarded => self.forwarded = self.forwarded | packet,
            Stage::Returned => self.returned = self.returned | (packet & self.forwarded),
            Stage::Delivered => self.delivered = self.delivered | (packet & self.returned),
        }
    }
}

impl BitOr for Reach {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self {
            forwarded: self.forwarded | other.forwarded,
            returned: self.returned | other.returned,
            delivered: self.delivered | other.delivered,
        }
    }
}
