//! Everything that a run does on purpose: its installation, and which fault begins when.
//!
//! A seed draws it from the kinds of faults that exist today. A stored one stays the same when kinds are added.

use super::packets::SITES;
use super::sites::Site;
use arbiter_core::policy::Policy;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Scenario {
    /// For all other random choices.
    pub seed: u64,
    /// For how many virtual hours there are only small faults, before all others.
    pub calm_h: u64,
    /// Long faults last for a multiple of this time.
    pub pause_s: u64,
    /// When everything heals, counted like the times of the faults.
    pub heals_ms: u64,
    /// The installation is not the reference case. So the run ends with events that take place alone, and not with the tests of L2.
    pub is_drawn: bool,
    pub faults: Vec<Fault>,
    /// `None` without an everyday network.
    pub sites: Option<[Site; SITES]>,
    pub policy: Policy,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Fault {
    /// Its kind.
    pub name: String,
    /// With the seed, this decides its own random choices.
    pub number: u64,
    /// When it begins, from the beginning of the trouble. `None` for an event that takes place alone, when all faults have ended.
    pub at_ms: Option<u64>,
}
