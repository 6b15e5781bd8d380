//! Completes the revocations of earlier releases. After a recovery, a returning node's file could replace the log's access list. And the record
//! of a member did not say that it was revoked.

use super::feature::Feature;
use crate::access::{AccessChange, AccessEvent};
use crate::command::EntryId;
use crate::state::{ClusterState, Event, Membership};
use crate::time::UnixMs;
use std::collections::BTreeMap;

impl ClusterState {
    /// Under earlier rules, a revoked gateway keeps its traffic, and root can confirm nobody.
    pub const fn ends_all_trust(&self) -> bool {
        self.has(Feature::Distrust)
    }

    /// Goes on with the next rules.
    pub(crate) fn follow_rules(&mut self, at: EntryId, version: u32) {
        let had_records = self.has_member_records();
        let had_hold_downs = self.has_hold_downs();
        let had_ended_trust = self.ends_all_trust();
        self.rules_version = version;
        if self.ends_all_trust() && !had_ended_trust {
            self.mark_revoked_members();
        }
        if self.has_hold_downs() && !had_hold_downs {
            self.convert_to_hold_downs();
        }
        if self.recovered_at.is_none() || had_records || !self.has_member_records() {
            return;
        }

        self.skip_serials();
        for (name, (by, wall_ms)) in self.undone_revocations() {
            // Only a full list refuses, and only for a person whom it does not have. The rules are raised all the same.
            drop(self.change_access(at, wall_ms, &AccessChange::Revoke { name }, &by));
        }
    }

    /// A recovery leaves places vacant too. Then only a missing key shows a revocation.
    fn mark_revoked_members(&mut self) {
        for (node, member) in &mut self.members {
            let was_revoked = self.recovered_at.is_none() || self.access.needs_token(*node);
            member.is_revoked = member.place == Membership::Vacant && was_revoked;
        }
    }

    /// The revocations in the history that a file has undone, by whom and when. A person who has used a token since then may stay.
    fn undone_revocations(&self) -> BTreeMap<String, (String, UnixMs)> {
        let mut missing = BTreeMap::new();
        let mut undone = BTreeMap::new();
        for entry in &self.history {
            let Event::AccessChanged { by, change } = &entry.event else { continue };
            match change {
                AccessEvent::Revoked { name }
                    if self.access.revoked.get(name).is_none_or(|at| *at < entry.wall_ms) =>
                {
                    missing.insert(name.clone(), (by.clone(), entry.wall_ms));
                }
                AccessEvent::Restored => undone.clone_from(&missing),
                AccessEvent::Joined(grantee) => undone.retain(|name, _| grantee.person() != Some(name)),
                _ => {}
            }
        }
        undone
    }
}
