//! The timers of BFD, which are the same for all kinds of routers.

/// What a router offers in a BFD session. `arbiter_bfd` has the reasons.
pub(super) const BFD_INTERVAL_MS: u32 = 50;
pub(super) const BFD_MULTIPLIER: u32 = 6;
