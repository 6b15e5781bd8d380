//! Which nodes understand each other.

/// The version of the protocol between nodes.
pub const PROTOCOL: u32 = 1;
