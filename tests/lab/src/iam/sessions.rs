//! Roles that callers can assume, their temporary credentials, and accounts that refuse all calls.

use super::{Role, Roles};
use crate::world::Refusal;
use std::collections::{BTreeMap, BTreeSet};

/// Older sessions are forgotten. Three nodes that renew their credentials every second need almost an hour for so many.
const SESSIONS_KEPT: usize = 10_000;

/// The terms on which a role can be assumed. The caller's own role must allow `sts:AssumeRole`, too.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Trust {
    /// The `ExternalId` that a caller must send.
    pub external_id: Option<String>,
    /// The lifetime of credentials, instead of the requested one. STS itself gives at least 15 minutes.
    pub lifetime_ms: Option<u64>,
    /// Nobody gets new credentials. Those that exist work until they expire.
    pub withdrawn: bool,
}

/// Temporary credentials.
#[derive(Debug, Clone)]
pub(crate) struct Session {
    pub access_key: String,
    /// The access key of the caller who assumed the role.
    pub caller: String,
    /// The ARN of the role.
    pub role: String,
    pub account: String,
    /// In milliseconds since the endpoint started.
    pub expires_ms: u64,
}

#[derive(Debug, Default)]
pub(super) struct Sessions {
    trusts: BTreeMap<String, Trust>,
    /// The order of the keys is that of their creation.
    by_key: BTreeMap<String, Session>,
    issued: u64,
    refusing: BTreeSet<String>,
}

/// A request for temporary credentials.
pub(crate) struct Assume<'a> {
    pub caller: &'a str,
    /// Whose permissions count: the caller, or the role that it has assumed before.
    pub principal: &'a str,
    pub role: &'a str,
    pub external_id: Option<String>,
    pub lifetime_ms: u64,
}

impl Roles {
    /// Adds a role that callers can assume. It belongs to the account in its ARN.
    pub fn offer(&self, arn: &str, role: Role, trust: Trust) {
        self.give(arn, role);
        self.state().sessions.trusts.insert(arn.to_owned(), trust);
    }

    /// Withdraws the trust of a role, or gives it back. Returns false if the role does not exist.
    pub fn set_trusted(&self, arn: &str, trusted: bool) -> bool {
        self.state().sessions.trusts.get_mut(arn).map(|trust| trust.withdrawn = !trusted).is_some()
    }

    /// Sets whether an account refuses all EC2 calls, and all requests for its roles.
    pub fn set_refusing(&self, account: &str, refuses: bool) {
        let refusing = &mut self.state().sessions.refusing;
        if refuses {
            refusing.insert(account.to_owned());
        } else {
            refusing.remove(account);
        }
    }

    pub(crate) fn is_refusing(&self, account: &str) -> bool {
        self.state().sessions.refusing.contains(account)
    }

    /// The session with this access key, also if it has expired.
    pub(crate) fn session(&self, access_key: &str) -> Option<Session> {
        self.state().sessions.by_key.get(access_key).cloned()
    }

    /// Like STS, this gives the same error for every reason.
    pub(crate) fn assume(&self, now_ms: u64, asked: &Assume<'_>) -> Result<Session, Refusal> {
        let Assume { caller, principal, role, .. } = *asked;
        let account = role.split(':').nth(4).unwrap_or_default();
        let allowed = self.may(principal, super::document::ASSUME_ROLE, role) && !self.is_refusing(account);
        let sessions = &mut self.state().sessions;
        let trust = sessions.trusts.get(role).filter(|trust| {
            allowed
                && !trust.withdrawn
                && (trust.external_id.is_none() || trust.external_id == asked.external_id)
        });
        let Some(trust) = trust else {
            let message =
                format!("User: {principal} is not authorized to perform: sts:AssumeRole on resource: {role}");
            return Err(Refusal::new("AccessDenied", 403, message));
        };
        sessions.issued += 1;
        let session = Session {
            access_key: format!("ASIA{:016}", sessions.issued),
            caller: caller.to_owned(),
            role: role.to_owned(),
            account: account.to_owned(),
            expires_ms: now_ms.saturating_add(trust.lifetime_ms.unwrap_or(asked.lifetime_ms)),
        };
        sessions.by_key.insert(session.access_key.clone(), session.clone());
        if sessions.by_key.len() > SESSIONS_KEPT {
            sessions.by_key.pop_first();
        }
        Ok(session)
    }
}
