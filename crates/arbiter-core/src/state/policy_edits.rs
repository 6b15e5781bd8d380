//! A person's change of the policy, and the end of its trial.

use super::{ClusterState, Event, PolicyEdit, PolicyTrial};
use crate::command::{EntryId, NewPolicy, PolicyRollback, Refusal};
use crate::ids::PolicyVersion;
use crate::policy::Policy;
use crate::time::UnixMs;
use std::sync::Arc;

impl ClusterState {
    pub fn policy_trial(&self) -> Option<&PolicyTrial> {
        self.policy_edit.as_ref()?.trial.as_ref()
    }

    /// Puts the next version in force. Returns the policy before it.
    pub(super) fn put_in_force(
        &mut self,
        at: EntryId,
        wall_ms: UnixMs,
        by: &str,
        version: PolicyVersion,
        policy: &Policy,
    ) -> Result<Arc<Policy>, Refusal> {
        let before = Arc::clone(&self.policy);
        self.apply_policy(version, policy)?;
        self.greet_receivers(at, &before);
        if let Some(ledger) = &mut self.availability {
            ledger.follow_policy(&before, policy, wall_ms);
        }
        self.remember(at, wall_ms, Event::PolicyApplied { by: by.to_owned(), version });
        Ok(before)
    }

    /// An edit during an open trial inherits its fallback, so that no rollback leads to an unproved policy.
    pub(super) fn edit_policy(
        &mut self,
        at: EntryId,
        wall_ms: UnixMs,
        by: &str,
        new: &NewPolicy,
    ) -> Result<(), Refusal> {
        let previous = self.put_in_force(at, wall_ms, by, new.version, &new.policy)?;

        let fallback = Arc::clone(self.policy_trial().map_or(&previous, |trial| &trial.fallback));
        let trial = PolicyTrial { began: at.index, subjects: new.on_trial.clone(), fallback };
        self.policy_edit = Some(PolicyEdit {
            version: new.version,
            by: by.to_owned(),
            origin: new.origin.clone(),
            previous,
            trial: Some(trial).filter(|trial| !trial.subjects.is_empty()),
            rolled_back: None,
        });
        Ok(())
    }

    pub(super) fn end_policy_trial(
        &mut self,
        at: EntryId,
        wall_ms: UnixMs,
        by: &str,
        judged: PolicyVersion,
        rollback: Option<&PolicyRollback>,
    ) -> Result<(), Refusal> {
        if judged != self.policy_version {
            return Err(Refusal::StalePolicy { named: judged, current: self.policy_version });
        }
        let Some(mut edit) = self.policy_edit.clone().filter(|edit| edit.trial.is_some()) else {
            return Err(Refusal::Other("no policy is on trial".to_owned()));
        };

        if let Some(PolicyRollback { policy, why }) = rollback {
            self.put_in_force(at, wall_ms, by, PolicyVersion(judged.0.saturating_add(1)), policy)?;
            self.remember(at, wall_ms, Event::PolicyRolledBack { version: edit.version, why: why.clone() });
            edit.previous = Arc::clone(&self.policy);
            edit.rolled_back = Some(why.clone());
        }
        self.policy_edit = Some(PolicyEdit { trial: None, ..edit });
        Ok(())
    }
}
