//! Measurements that earlier releases have stored. No node makes them and no rule reads them, but the history keeps its evidence whole.

use serde::{Deserialize, Serialize};

/// The forwarded packets of one tunnel within two seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Passage {
    sent: u32,
    received: u32,
    sends_steadily: bool,
    receives_steadily: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_one_way: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    withdrawn_ms: Option<u64>,
}

/// Those of both tunnels before a move.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counted {
    from: Passage,
    to: Option<Passage>,
}

/// Why the losses of a probe said nothing about the path of an address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Excuse {
    Standby,
    Opening,
}
