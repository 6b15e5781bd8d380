//! An operator's request to stop and start a gateway, until the restart begins, is withdrawn or expires.
//!
//! The request is in the replicated state, so that every node can refuse a `Stop` that no operator has requested. It ends when its
//! `Stop` is accepted. From then on the slot controls the restart, as after every other `Stop`.

use super::remediation::blocking_slot;
use super::{ClusterState, Event, Restart};
use crate::command::{EntryId, Refusal};
use crate::ids::GatewayId;
use crate::time::UnixMs;

/// A requested restart expires if it has not begun after ten minutes. Routes move within seconds, and a frozen route is
/// free again after a minute. The operator should still be present when the gateway is stopped.
pub const RESTART_WAITS_MS: u64 = 600_000;

/// An operator's request for a restart.
pub(super) struct Asked<'a> {
    pub gateway: &'a GatewayId,
    pub reason: String,
    pub force: bool,
    pub by: &'a str,
}

impl ClusterState {
    /// Records the request. The leader checks the evidence before, and `apply` checks it when the gateway is to be
    /// stopped.
    pub(super) fn ask_restart(&mut self, wall_ms: UnixMs, asked: Asked<'_>) -> Result<(), Refusal> {
        let refuse = |text: String| Err(Refusal::Other(text));
        let id = asked.gateway;
        let unknown = || Refusal::Unknown { kind: "gateway".to_owned(), name: id.to_string() };
        let gateway = self.policy.gateway(id).ok_or_else(unknown)?;
        if !self.policy.remediation.enabled || !gateway.remediate {
            return refuse(format!("the policy forbids to stop {id}"));
        }
        // Otherwise the restart would begin when somebody resumes the cluster, and nobody expects it any more.
        if let Some(halted) = self.halted(self.log_now()) {
            return refuse(format!("{halted}: ask again when the cluster acts"));
        }
        if let Some(slot) = blocking_slot(self) {
            return refuse(format!("{} is being stopped and started: one at a time", slot.gateway));
        }
        if let Some(other) = &self.overrides.restart {
            let (other, by) = (&other.gateway, &other.by);
            return refuse(format!(
                "a restart of {other} is asked for already, by {by}: one at a time; \
                 `arbiterctl gateway restart {other} --cancel` withdraws it"
            ));
        }
        self.has_its_turn(gateway.node)?;
        let since = self.log_now();
        self.overrides.restart = Some(Restart {
            gateway: id.clone(),
            instance: gateway.instance.clone(),
            reason: asked.reason,
            by: asked.by.to_owned(),
            force: asked.force,
            wall_ms,
            since,
            until: since.plus_ms(RESTART_WAITS_MS),
        });
        Ok(())
    }

    /// Withdraws a request that has not begun.
    pub(super) fn cancel_restart(&mut self, id: &GatewayId) -> Result<(), Refusal> {
        if self.overrides.restart.take_if(|asked| asked.gateway == *id).is_some() {
            return Ok(());
        }
        let began = self.slot.as_ref().is_some_and(|slot| slot.gateway == *id);
        let why = if began {
            "it has begun: what was stopped is started again"
        } else {
            "nobody asked for one, or it has run out"
        };
        Err(Refusal::Other(format!("no restart of {id} waits that could be withdrawn: {why}")))
    }

    /// Ends a request that has expired.
    pub(super) fn expire_restart(&mut self, at: EntryId, wall_ms: UnixMs) {
        let now = self.log_now();
        if let Some(asked) = self.overrides.restart.take_if(|asked| asked.until <= now) {
            self.remember(
                at,
                wall_ms,
                Event::RestartExpired { gateway: asked.gateway, reason: asked.reason },
            );
        }
    }

    /// Drops a request for an instance that the policy no longer has.
    pub(super) fn forget_restart(&mut self) {
        let asked = self.overrides.restart.as_ref().map(|asked| asked.gateway.clone());
        if asked.is_some_and(|gateway| self.restart_of(&gateway).is_none()) {
            self.overrides.restart = None;
        }
    }
}
