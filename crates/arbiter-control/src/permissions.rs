//! This node's permissions at the provider. A leader without a permission must not keep the leadership from a node that has it.
//!
//! Missing read permissions show on every node. A missing permission to change routes shows only when a change is tried, and only the
//! leader tries. So when the leader reports that it was denied a call, every other node examines itself by dry runs and reports the result.
//! If all nodes are denied the same, the leadership stays where it is.

use crate::planted::{Bug, planted};
use crate::ports::provider::{ProviderError, ProviderErrorKind};
use arbiter_core::command::{Action, Outcome, is_denial};
use arbiter_core::health::{Alarm, Code};
use arbiter_core::policy::Address;
use arbiter_core::report::Denied;
use arbiter_core::time::MonoMs;
use std::collections::BTreeSet;

/// A node that was denied a call, or whose leader was, examines itself once in this time, so that a new permission is noticed. An
/// examination takes one of the five tokens of `StartInstances`, of which two refill each second.
const EXAMINED_EVERY_MS: u64 = 20_000;

#[derive(Debug, Default)]
pub(crate) struct Permissions {
    /// The result of its newest call or examination.
    denied: Denied,
    /// The route tables in which it was denied a move since its last preflight check, or by it. `None` if the denial may be wider.
    tables: Option<BTreeSet<String>>,
    /// When it was last denied a call, or last began to examine itself.
    asked: Option<MonoMs>,
    /// A preflight check of this node is in progress. It has its own time limit, whatever the provider does.
    under_way: bool,
    /// A dry run of a restart was refused, perhaps only to this node.
    in_doubt: bool,
    /// Whether the leader reported a denial at the last check.
    leader_is_denied: bool,
}

impl Permissions {
    /// What this node is denied. `error` is the reason why its newest read of the provider failed. A cluster in observe mode needs no
    /// permission to change anything.
    pub fn denied(&self, error: Option<&ProviderError>, only_reads: bool) -> Denied {
        if planted(Bug::DenialIgnored) {
            return Denied::Nothing;
        }
        match error.map(|error| error.kind) {
            Some(
                ProviderErrorKind::Denied | ProviderErrorKind::NoCredentials | ProviderErrorKind::WrongClock,
            ) => Denied::Routes,
            _ if only_reads => Denied::Nothing,
            _ => self.denied,
        }
    }

    /// The only route tables in which this node may not move routes, if it knows that.
    pub fn denied_tables(&self, error: Option<&ProviderError>) -> Option<BTreeSet<String>> {
        self.tables.clone().filter(|_| error.is_none())
    }

    pub fn call_ended(&mut self, action: &Action, outcome: &Outcome, now: MonoMs) {
        let of_action = match action {
            Action::SetRoute { .. } => Denied::Routes,
            Action::Stop { .. } | Action::Start { .. } => Denied::Restarts,
        };
        match outcome {
            Outcome::Failed { code, .. } if is_denial(code) => {
                (self.denied, self.asked) = (self.denied.max(of_action), Some(now));
                if let (Action::SetRoute { key: Some(key), .. }, Some(tables)) = (action, &mut self.tables) {
                    tables.insert(key.table.clone());
                }
            }
            Outcome::Done if self.denied == of_action => self.denied = Denied::Nothing,
            _ => {}
        }
    }

    /// Called when this node has become leader. An older denial may no longer be true, and must not cost it the leadership. So it
    /// examines itself at once.
    pub const fn became_leader(&mut self) {
        self.in_doubt |= !matches!(self.denied, Denied::Nothing);
        (self.denied, self.asked) = (Denied::Nothing, None);
    }

    pub const fn dry_run_ended(&mut self, result: &Result<(), String>) {
        self.in_doubt = result.is_err();
    }

    /// Notes whether the leader reports a denial. Returns true if this is new.
    pub const fn leader_denial_is_new(&mut self, is_denied: bool) -> bool {
        let was_denied = std::mem::replace(&mut self.leader_is_denied, is_denied);
        is_denied && !was_denied
    }

    /// Whether this node must examine itself now. If so, the preflight check counts as started.
    pub fn begin_examination(&mut self, now: MonoMs) -> bool {
        let lately = self.asked.is_some_and(|at| now.since_ms(at) < EXAMINED_EVERY_MS);
        let in_question = self.leader_is_denied || self.in_doubt || self.denied > Denied::Nothing;
        if !in_question || lately || self.under_way {
            return false;
        }
        (self.asked, self.under_way) = (Some(now), true);
        true
    }

    /// Takes the result of this node's own preflight check. Returns true if its permissions have changed.
    pub fn examination_ended(&mut self, found: &Result<Vec<Alarm>, String>) -> bool {
        (self.under_way, self.in_doubt) = (false, false);
        self.examined(found)
    }

    /// Takes the result of a preflight check of this node. If the preflight check failed, nothing changes. Returns true if its permissions have
    /// changed.
    pub fn examined(&mut self, found: &Result<Vec<Alarm>, String>) -> bool {
        let Ok(alarms) = found else { return false };
        // A node without credentials raises `ProviderDenied`.
        let refused = [Code::NotPermitted, Code::ProviderDenied];
        let denied = alarms.iter().filter(|alarm| refused.contains(&alarm.code));
        // The subject of such an alarm is the refused action.
        let of_action = |alarm: &Alarm| match alarm.subject.as_str() {
            "StopInstances" | "StartInstances" => Denied::Restarts,
            _ => Denied::Routes,
        };
        let tables = denied.clone().filter(|alarm| of_action(alarm) == Denied::Routes).map(table_of);
        // What is denied in the tables that were tried may be denied in the others, too.
        let tried_all = alarms.iter().all(|alarm| alarm.code != Code::NotTried);
        self.tables = tables.collect::<Option<BTreeSet<_>>>().filter(|_| tried_all);
        let before = std::mem::replace(&mut self.denied, denied.map(of_action).max().unwrap_or_default());
        before != self.denied
    }
}

/// The route table of a denied dry run, or the role of an account that refuses. `None` if the denial is about something else.
fn table_of(alarm: &Alarm) -> Option<String> {
    let resource = alarm.denied_on.as_deref()?;
    Some(if alarm.subject == "AssociateAddress" { Address::TABLE } else { resource }.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use arbiter_core::command::NotSentCause;

    const NOW: MonoMs = MonoMs(1_000);

    fn failed(code: &str) -> Outcome {
        Outcome::Failed { code: code.to_owned(), message: String::new() }
    }

    fn start() -> Action {
        Action::Start { gateway: "g".into(), instance: "i".into() }
    }

    #[test]
    fn a_denial_is_remembered_until_a_call_of_the_same_kind_succeeds() {
        let mut permissions = Permissions::default();
        for code in ["IncorrectState", "RequestLimitExceeded"] {
            permissions.call_ended(&start(), &failed(code), NOW);
            assert_eq!(permissions.denied, Denied::Nothing, "{code} is about the call, not about the caller");
        }
        permissions.call_ended(&start(), &failed("UnauthorizedOperation"), NOW);
        assert_eq!(permissions.denied, Denied::Restarts);
        permissions.call_ended(&start(), &Outcome::not_sent(NotSentCause::Provider, ""), NOW);
        assert_eq!(permissions.denied, Denied::Restarts);
        permissions.call_ended(&start(), &Outcome::Done, NOW);
        assert_eq!(permissions.denied, Denied::Nothing);
    }

    #[test]
    fn the_most_severe_denial_counts_and_a_failed_examination_changes_nothing() {
        let mut permissions = Permissions::default();
        let may_not = |action: &str| Alarm::new(Code::NotPermitted, action, "");
        permissions.examined(&Ok(vec![may_not("ReplaceRoute"), may_not("StopInstances")]));
        assert_eq!(permissions.denied, Denied::Routes);
        permissions.examined(&Err("no answer".to_owned()));
        assert_eq!(permissions.denied, Denied::Routes);
        permissions.examined(&Ok(vec![may_not("StopInstances"), Alarm::new(Code::NoElasticIp, "g", "")]));
        assert_eq!(permissions.denied, Denied::Restarts);
        permissions.examined(&Ok(Vec::new()));
        assert_eq!(permissions.denied, Denied::Nothing);
    }

    #[test]
    fn an_old_denial_costs_a_new_leader_nothing_until_it_has_asked_again() {
        let mut permissions = Permissions::default();
        permissions.call_ended(&start(), &failed("UnauthorizedOperation"), NOW);
        assert!(
            !permissions.begin_examination(NOW.plus_ms(EXAMINED_EVERY_MS - 1)),
            "it was asked a moment ago"
        );
        permissions.became_leader();
        assert_eq!(permissions.denied, Denied::Nothing);
        assert!(permissions.begin_examination(NOW), "it asks at once");
        // Without a denial there is nothing to ask.
        let mut well = Permissions::default();
        well.became_leader();
        assert!(!well.begin_examination(NOW));
    }

    #[test]
    fn in_observe_mode_only_missing_read_permissions_count() {
        let mut permissions = Permissions::default();
        permissions.examined(&Ok(vec![Alarm::new(Code::NotPermitted, "ReplaceRoute", "")]));
        assert_eq!(permissions.denied(None, true), Denied::Nothing);
        assert_eq!(
            permissions.denied(None, false),
            Denied::Routes,
            "it is remembered for the time when the cluster acts"
        );
        let unread = ProviderError {
            kind: ProviderErrorKind::Denied,
            operation: "DescribeRouteTables".to_owned(),
            code: "UnauthorizedOperation".to_owned(),
            message: String::new(),
        };
        assert_eq!(permissions.denied(Some(&unread), true), Denied::Routes);
    }
}
