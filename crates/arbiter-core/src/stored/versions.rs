//! The versions of the rules at which something has changed for a replay.

use crate::command::{Applied, Refusal};

/// The oldest rules under which this program leads a cluster. A log with older ones is raised before anything is planned.
pub const LAST_RELEASED_RULES: u32 = 9;

// The first versions with what their names say.
pub(super) const RESOURCE_IDENTITY: u32 = 2;
pub(super) const CAREFUL_STOPS: u32 = 3;
pub(super) const PROOF_THROUGH_PATH: u32 = 7;
pub(super) const ADDRESS_TRIES: u32 = 7;
pub(super) const TRIALS: u32 = 8;
pub(super) const HOLD_DOWNS: u32 = 9;
pub(super) const MEMBER_RECORDS: u32 = 9;
pub(super) const DISTRUST: u32 = 10;

pub(super) type Answer = Result<Applied, Refusal>;
