//! The permissions of callers: each access key has a role, and the role has an IAM policy.
//!
//! In the demo and the lab, nodes have the permissions of `deploy/iam-policy.json`, and unknown keys have none.

mod document;
mod sessions;

pub use document::{DocumentError, IamPolicy};
pub use sessions::Trust;
pub(crate) use sessions::{Assume, Session};

use crate::world::Refusal;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The permissions of a caller.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Role {
    Everything,
    Nothing,
    /// The permissions of a policy.
    Only(IamPolicy),
}

/// The roles of all callers. Clones share them.
#[derive(Debug, Clone)]
pub struct Roles {
    state: Arc<Mutex<State>>,
}

#[derive(Debug)]
struct State {
    /// By the access key, or by the ARN of a role that can be assumed.
    by_key: BTreeMap<String, Role>,
    /// The role of unknown keys.
    others: Role,
    uses: Uses,
    sessions: sessions::Sessions,
}

/// The actions that callers have used. The size is limited, because only known actions are checked.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Uses {
    /// Actions that were allowed to callers with a policy, without dry runs.
    pub used: BTreeSet<String>,
    /// Actions that were denied to callers with a policy, including dry runs.
    pub refused: BTreeSet<String>,
}

/// A resource that a call affects.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Resource {
    /// The id. `*` for calls without a specific resource.
    pub id: String,
    pub tags: BTreeMap<String, String>,
    /// The keys of the tags that the call gives it.
    pub new_keys: Vec<String>,
}

impl Default for Roles {
    /// Every caller may do everything.
    fn default() -> Self {
        Self::new(Role::Everything)
    }
}

impl Roles {
    /// No known keys. `others` is the role of unknown keys.
    pub fn new(others: Role) -> Self {
        let state = State {
            by_key: BTreeMap::new(),
            others,
            uses: Uses::default(),
            sessions: sessions::Sessions::default(),
        };
        Self { state: Arc::new(Mutex::new(state)) }
    }

    /// Gives this policy to callers with these access keys. All others have no permissions.
    pub fn of_callers<'a>(access_keys: impl IntoIterator<Item = &'a str>, policy: &IamPolicy) -> Self {
        let roles = Self::new(Role::Nothing);
        for key in access_keys {
            roles.give(key, Role::Only(policy.clone()));
        }
        roles
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sets the role of an access key.
    pub fn give(&self, access_key: &str, role: Role) {
        self.state().by_key.insert(access_key.to_owned(), role);
    }

    /// The actions that were used until now.
    pub fn uses(&self) -> Uses {
        self.state().uses.clone()
    }

    /// Whether EC2 may use this key of a volume for this caller. A dry run does not check this.
    pub(crate) fn may_use_key(&self, access_key: &str, key: &str) -> bool {
        self.may(access_key, document::USE_KEYS, key)
    }

    fn may(&self, access_key: &str, action: &str, arn: &str) -> bool {
        let State { by_key, others, .. } = &*self.state();
        match by_key.get(access_key).unwrap_or(others) {
            Role::Everything => true,
            Role::Nothing => false,
            Role::Only(policy) => policy.allows_on(action, arn),
        }
    }

    /// Checks whether a call is allowed. It must be allowed for every resource that it affects.
    pub(crate) fn authorize(
        &self,
        access_key: &str,
        action: &str,
        dry_run: bool,
        resources: &[Resource],
    ) -> Result<(), Refusal> {
        let State { by_key, others, uses, .. } = &mut *self.state();
        let refused = match by_key.get(access_key).unwrap_or(others) {
            Role::Everything => return Ok(()),
            Role::Nothing => return Err(Refusal::not_allowed(access_key, action, "*")),
            Role::Only(policy) => resources.iter().find(|resource| !policy.allows(action, resource)),
        };
        if let Some(resource) = refused {
            uses.refused.insert(action.to_owned());
            return Err(Refusal::not_allowed(access_key, action, &resource.id));
        }
        if !dry_run {
            uses.used.insert(action.to_owned());
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resource(id: &str, tagged: bool) -> Resource {
        let tag = ("route-arbiter".to_owned(), "vpn".to_owned());
        Resource {
            id: id.to_owned(),
            tags: tagged.then_some(tag).into_iter().collect(),
            new_keys: Vec::new(),
        }
    }

    #[test]
    fn a_call_must_be_allowed_for_every_resource() {
        let roles = Roles::of_callers(["A"], &IamPolicy::of_nodes().unwrap());
        let authorize =
            |ids: &[Resource]| roles.authorize("A", "StopInstances", false, ids).map_err(|it| it.message);
        assert_eq!(authorize(&[resource("i-1", true), resource("i-2", true)]), Ok(()));
        let refused = authorize(&[resource("i-1", true), resource("i-2", false)]).unwrap_err();
        assert!(refused.contains("ec2:StopInstances on resource: i-2"), "{refused}");
        let all = BTreeSet::from(["StopInstances".to_owned()]);
        assert_eq!(roles.uses(), Uses { used: all.clone(), refused: all });
    }

    #[test]
    fn an_unknown_key_has_the_default_role() {
        let ids = [resource("rtb-1", true)];
        assert!(Roles::default().authorize("B", "ReplaceRoute", false, &ids).is_ok());
        let roles = Roles::of_callers(["A"], &IamPolicy::of_nodes().unwrap());
        assert_eq!(
            roles.authorize("B", "ReplaceRoute", false, &ids).unwrap_err().code,
            "UnauthorizedOperation"
        );
        roles.give("B", Role::Everything);
        assert!(roles.authorize("B", "ReplaceRoute", false, &ids).is_ok());
        assert_eq!(roles.uses(), Uses::default(), "only callers with a policy are counted");
    }

    #[test]
    fn a_dry_run_counts_only_if_it_is_denied() {
        let roles = Roles::of_callers(["A"], &IamPolicy::of_nodes().unwrap());
        assert!(roles.authorize("A", "ReplaceRoute", true, &[resource("rtb-1", true)]).is_ok());
        assert_eq!(roles.uses(), Uses::default());
        assert!(roles.authorize("A", "ReplaceRoute", true, &[resource("rtb-1", false)]).is_err());
        assert_eq!(roles.uses().refused.len(), 1);
    }
}
