//! Bidirectional Forwarding Detection (RFC 5880 and 5881): two hosts send each other small packets, and both notice within a few lost
//! ones that the line between them is dead. So a router on premises drops its route at the same moment as the gateway.
//!
//! A process of its own has the sessions: the speaker ([`speak`]). So they go on while the node restarts, and the router keeps its route.
//!
//! ```text
//!  router ◄── UDP 3784 ──► speaker (`arbiterd bfd`) ◄── socket ──► node: [`Client`], and [`withdrawal`]
//! ```
//!
//! [`Session`] has the rules, without I/O and clock. Not supported, because a session over a tunnel needs none of them: echo packets,
//! demand mode, authentication, and peers that are more than one hop away.
//!
//! # Why these defaults
//!
//! A session ends when all packets of the detection time are lost in one direction. The detection time is the sender's interval times the
//! sender's multiplier. With an interval of 50 ms and 3 % loss, this is how often it happens by chance:
//!
//! | sender | multiplier | packets in this time | false alarms |
//! |---|---|---|---|
//! | a router | 3 | 3 | 2 an hour |
//! | a router | 5 | 5, sometimes 6 | 1 in 3 weeks |
//! | a router | 6 | 6 or 7 | 1 in 3 years |
//! | this program | 4 | 5 | 1 in 3 weeks |
//! | this program | 5 | 6 | 1 in 2 years |
//!
//! So the default of `fall` is 5, and the router needs 6. The router then notices a fault after 230 ms on average, and the gateway after
//! 280 ms. With `profile = "fast"`, `fall` is 4, and the router notices it after 180 ms.

mod bound_session;
mod client;
mod kept;
mod listener;
mod packet;
mod session;
mod speaker;
mod unattended;
mod wire;
pub mod withdrawal;

pub use client::Client;
pub use packet::{PACKET_BYTES, Packet, State};
pub use session::{Session, Times};
pub use speaker::speak;
pub use wire::preflight;

/// The port to which the packets are sent (RFC 5881, section 4).
pub const PORT: u16 = 3_784;

/// The source ports that a session may have (RFC 5881, section 4).
const SOURCE_PORTS: std::ops::RangeInclusive<u16> = 49_152..=65_535;

/// The hop limit of each packet. Every router on the way lowers it, so no packet from farther away has it (RFC 5881, section 5).
const HOPS: u8 = 255;

/// The most sessions of one host. A gateway has a few tunnels. Each session costs about fifty small packets a second.
const MAX_SESSIONS: usize = 64;

/// How often the speaker tells the node the states, even if none has changed. The node takes their packets off a tunnel's counters.
const TELL_EVERY_MS: u64 = 250;
