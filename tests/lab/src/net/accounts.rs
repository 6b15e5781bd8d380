//! Who may call EC2, and a second account that owns the table of `private-2`.

use super::lab::Settings;
use super::{peers, shared_address};
use crate::iam::{IamPolicy, Role, Roles, Trust};
use crate::reference::Node;
use crate::world::TABLE_2;

pub(super) const OTHER: &str = "444455556666";
pub(super) const ROLE: &str = "arn:aws-cn:iam::444455556666:role/route-arbiter";
const EXTERNAL_ID: &str = "vpn";

/// Adds the role to the route of that table.
pub(super) fn with_role(config: &str) -> String {
    config.replace(TABLE_2, &format!("{TABLE_2}\"\nrole = \"{ROLE}\"\nexternal_id = \"{EXTERNAL_ID}"))
}

/// The nodes have exactly the permissions that operators give them. Other tools use the keys of the nodes that they replace. Calls by
/// hand have all permissions.
pub(super) fn roles(settings: &Settings) -> anyhow::Result<Roles> {
    let policy = if settings.site.shares_address() {
        IamPolicy::parse(shared_address::IAM_POLICY)?
    } else if settings.accounts {
        let assume = format!(
            r#"[{{"Sid": "Assume", "Effect": "Allow", "Action": ["sts:AssumeRole"], "Resource": ["{ROLE}"]}},"#
        );
        IamPolicy::parse(&include_str!("../../../../deploy/iam-policy.json").replacen('[', &assume, 1))?
    } else {
        IamPolicy::of_nodes()?
    };
    let roles = Roles::of_callers(Node::FIVE.map(Node::access_key), &policy);
    roles.give(peers::KEY_OF_HAND, Role::Everything);
    let trust = Trust { external_id: Some(EXTERNAL_ID.to_owned()), ..Trust::default() };
    roles.offer(ROLE, Role::Only(IamPolicy::of_nodes()?), trust);
    Ok(roles)
}
