//! How often a node asks about its place in the cluster.

use std::time::Duration;

/// How often a new disk asks the peers.
pub(crate) const ASK_EVERY: Duration = Duration::from_millis(250);

/// How often a refused disk asks whether an operator has admitted it.
pub(crate) const REFUSED_EVERY: Duration = Duration::from_secs(1);

/// After this time without a leader a member asks whether it was removed. After this time without new entries a disk
/// that lacks committed ones asks whether it is still the recorded one. The time is longer than any
/// election.
pub(crate) const NO_LEADER_TIMEOUT: Duration = Duration::from_secs(5);

/// How often a member checks whether its disk was replaced.
pub(crate) const MEMBER_CHECK_EVERY: Duration = Duration::from_secs(1);
