//! The record of one member. Only `apply` and a recovery change it, and the leader makes Raft's membership follow it.
//!
//! ```text
//!                add, replace, token              remove            Raft has dropped it
//!   no record ───────────────────────► In ──────────────► Leaving ─────────────────────► Removed
//!                                     │  ▲                   ▲
//!                  revoke, recovery   ▼  │ replace, token    │ remove
//!                                    Vacant ─────────────────┘
//! ```
//!
//! The member's key is stored in the access list, which is what TLS reads. An entry that changes the key changes this record with it.

use super::Host;
use crate::ids::Incarnation;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// The recorded disk. Messages from another disk of this node are refused.
    pub incarnation: Option<Incarnation>,
    #[serde(default)]
    pub place: Membership,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<Host>,
    /// If it is no voter, the leader makes it one as soon as it has caught up.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub gets_vote: bool,
    /// Its last host was revoked, and no other one is admitted yet.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_revoked: bool,
    /// The address that it has got with a replacement. No file overrules it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// The address that it had in Raft's membership before a recovery.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_address: Option<String>,
}

impl Member {
    pub fn with(incarnation: Incarnation) -> Self {
        Self { incarnation: Some(incarnation), ..Self::default() }
    }

    /// A disk of a revoked host is never admitted, so this one belongs to a new host.
    pub(super) const fn admit(&mut self, incarnation: Incarnation) {
        self.incarnation = Some(incarnation);
        self.is_revoked = false;
    }

    /// Forgets its disk and its instance.
    pub(super) fn vacate(&mut self, place: Membership) {
        self.place = place;
        self.incarnation = None;
        self.host = None;
    }
}

/// Whether a node is a member of the cluster.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Membership {
    #[default]
    In,
    /// No host speaks for it until it is replaced: it was revoked, or a recovery has left it behind.
    Vacant,
    /// Its removal has begun.
    Leaving,
    /// Its id is never given to another node, so this entry stays.
    Removed,
}
