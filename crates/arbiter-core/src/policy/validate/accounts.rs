//! Roles in other accounts.

use super::super::{Policy, Role};
use super::findings::Findings;

/// Each node reads each account for itself, all at the same time, and keeps credentials for each.
const ROLES_MAX: usize = 32;

pub(super) fn check(policy: &Policy, findings: &mut Findings) {
    let routes = policy.routes.iter().enumerate().map(|(i, route)| ("routes", i, &route.role));
    let gateways = policy.gateways.iter().enumerate().map(|(i, gateway)| ("gateways", i, &gateway.role));
    for (list, i, role) in routes.chain(gateways) {
        let Some(role) = role else { continue };
        if !Role::is_arn(&role.arn) {
            let help = "for example `arn:aws:iam::444455556666:role/route-arbiter`";
            findings.error(format!("{list}[{i}].role"), "this is not the ARN of an IAM role", help);
        }
        if role.external_id.as_deref().is_some_and(|id| !Role::is_external_id(id)) {
            let help = "use 2 to 1224 letters, digits and `_+=,.@:/-`";
            findings.error(format!("{list}[{i}].external_id"), "AWS does not accept this external id", help);
        }
    }
    let count = policy.roles().len();
    if count > ROLES_MAX {
        findings.error("routes", format!("{count} roles are too many"), format!("at most {ROLES_MAX}"));
    }
}
