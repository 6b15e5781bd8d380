//! What differs while the log follows the rules of an earlier release.

use arbiter_core::command::Operation;
use arbiter_core::compat::feature::{Feature, too_new};
use arbiter_core::state::ClusterState;
use tonic::Status;

const NEEDS_UPGRADE: &str =
    "this command needs a newer version of `arbiterd` on every node: upgrade them first; nothing was changed";

/// Older nodes accept each certificate of the cluster.
pub(crate) const fn has_access_list(state: &ClusterState) -> bool {
    state.has(Feature::AccessList)
}

/// Older nodes would go on trusting a revoked node, and look for a moved one at its old address.
pub(crate) fn require_member_records(state: &ClusterState) -> Result<(), Status> {
    if state.has_member_records() {
        return Ok(());
    }
    Err(Status::failed_precondition(NEEDS_UPGRADE))
}

/// Older nodes would not know which routes are selected by tags.
pub(crate) const fn has_selected_tables(state: &ClusterState) -> bool {
    state.has(Feature::AddressesAndAccounts)
}

/// Older nodes do not record whether traffic has followed a drill.
pub(crate) const fn verifies_drills(state: &ClusterState) -> bool {
    state.has(Feature::Trials)
}

/// The operation as all nodes can store it. A log whose permissions have no owner gets none.
pub(crate) fn for_rules(operation: Operation, rules_version: u32) -> Result<Operation, Status> {
    check_rules(&operation, rules_version)?;

    let has_owners = Feature::OwnedPermission.is_in(rules_version);
    Ok(match operation {
        Operation::MayGo { node, reason, for_ms, new_disk, .. } if !has_owners => {
            Operation::MayGo { node, reason, for_ms, new_disk, owner: String::new(), is_down: false }
        }
        Operation::Back { node, .. } if !has_owners => {
            Operation::Back { node, owner: String::new(), force: false }
        }
        other => other,
    })
}

/// Refuses an operation whose log entry a node of an older version can't read: that node would stop there. The rules are raised
/// when every node knows them.
fn check_rules(operation: &Operation, rules_version: u32) -> Result<(), Status> {
    let message = match operation {
        Operation::DrainFor { .. } if !Feature::TimedDrains.is_in(rules_version) => {
            "a drain that ends by itself needs a newer version of `arbiterd` on every node: upgrade them first, or drain without `--for`; \
             nothing was changed"
        }
        Operation::ApplyPolicy { policy, .. } => {
            let Some(needs) = too_new(policy, rules_version) else { return Ok(()) };
            &format!(
                "{needs} a newer version of `arbiterd` on every node: upgrade them first; nothing was changed"
            )
        }
        Operation::Pin { reason, .. } | Operation::Switchover { reason, .. }
            if !Feature::ReasonsOfMoves.is_in(rules_version) && !reason.is_empty() =>
        {
            "a reason for this command needs a newer version of `arbiterd` on every node: upgrade them first, or leave out `--reason`; \
             nothing was changed"
        }
        Operation::MayGo { .. } | Operation::Back { .. } | Operation::Drill { .. }
            if !Feature::Maintenance.is_in(rules_version) =>
        {
            NEEDS_UPGRADE
        }
        _ => return Ok(()),
    };
    Err(Status::failed_precondition(message))
}

#[cfg(test)]
mod tests {
    use super::*;
    use arbiter_core::ids::{GatewayId, NodeId, PolicyVersion};
    use arbiter_core::policy::Policy;
    use std::path::Path;

    #[test]
    fn no_entry_is_written_that_an_older_node_can_not_read() {
        let (gateway, reason) = (GatewayId::from("g"), "r".to_owned());
        let drain = Operation::Drain { gateway: gateway.clone(), reason: reason.clone() };
        let drain_for = Operation::DrainFor { gateway, reason, for_ms: 1 };
        assert_eq!(check_rules(&drain_for, 1).unwrap_err().code(), tonic::Code::FailedPrecondition);
        assert!(check_rules(&drain_for, 2).is_ok() && check_rules(&drain, 1).is_ok());
        let pin =
            |reason: &str| Operation::Pin { route: "r".into(), path: "p".into(), reason: reason.into() };
        assert!(check_rules(&pin("why"), 5).is_err());
        assert!(check_rules(&pin("why"), 6).is_ok() && check_rules(&pin(""), 5).is_ok());
        let asked = Operation::MayGo {
            node: NodeId(1),
            reason: "r".to_owned(),
            for_ms: 1,
            new_disk: false,
            owner: String::new(),
            is_down: false,
        };
        let back = Operation::Back { node: NodeId(1), owner: String::new(), force: false };
        for new in [asked, back, Operation::Drill { route: "r".into() }] {
            assert!(check_rules(&new, 6).is_err() && check_rules(&new, 7).is_ok());
        }

        let example = include_str!("../../../cluster.example.toml");
        let (mut policy, _) = arbiter_config::parse_policy(Path::new("cluster.toml"), example).unwrap();
        let apply = |policy: &Policy| Operation::ApplyPolicy {
            version: PolicyVersion(2),
            policy: Box::new(policy.clone()),
        };
        assert!(check_rules(&apply(&policy), 3).is_ok());
        policy.probes[0].kind = arbiter_core::policy::ProbeKind::Bfd;
        assert_eq!(check_rules(&apply(&policy), 3).unwrap_err().code(), tonic::Code::FailedPrecondition);
        assert!(check_rules(&apply(&policy), 4).is_ok());
        let receiver = "[[notify]]\nname = \"a\"\nurl = \"https://example.org/\"\n";
        let example = format!("{example}\n{receiver}");
        let (policy, _) = arbiter_config::parse_policy(Path::new("cluster.toml"), &example).unwrap();
        assert_eq!(check_rules(&apply(&policy), 4).unwrap_err().code(), tonic::Code::FailedPrecondition);
        assert!(check_rules(&apply(&policy), 5).is_ok());
    }
}
