//! Rules version 8 judges a trial by the volume of whole tunnels. Its logs have these counts, and no node reports them any more.

use serde::{Deserialize, Serialize};

/// The forwarded packets of one tunnel within two seconds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Passage {
    pub sent: u32,
    pub received: u32,
    pub sends_steadily: bool,
    pub receives_steadily: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_one_way: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub withdrawn_ms: Option<u64>,
}

/// Those of both tunnels before a move, if the old one had traffic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counted {
    pub from: Passage,
    pub to: Option<Passage>,
}
