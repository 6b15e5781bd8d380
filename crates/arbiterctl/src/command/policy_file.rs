//! The policy in a file, and the active one with which it is compared.

use super::file;
use crate::client::Admin;
use crate::difference;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::session::Session;
use arbiter_core::policy::Policy;
use arbiter_proto::v1::{self, GetPolicyReply, PolicyDiff};
use std::path::Path;

/// Nodes accept messages of up to 4 MiB. A large policy has about 1 MiB.
const FILE_BYTES_MAX: u64 = 3 * 1024 * 1024;

/// Reads the active policy.
pub(super) async fn in_force(name: &str, session: &mut Session<'_, '_>) -> Result<GetPolicyReply, Failure> {
    let request = v1::GetPolicyRequest { asking: session.asking(), with_previous: false };
    let send = async |admin: &mut Admin, request| admin.get_policy(request).await;
    session.read(name, request, send).await
}

pub(super) fn parsed(current: &GetPolicyReply) -> Result<Policy, Failure> {
    if current.version == 0 {
        let what = "there is no policy, because the cluster is not formed yet; nothing was changed";
        return Err(Failure::new(Exit::NoQuorum, what).hint("`arbiterctl status` says what it waits for"));
    }
    let place = format!("policy version {}", current.version);
    let (policy, _) = arbiter_config::parse_policy(Path::new(&place), &current.toml).map_err(|refused| {
        let what = format!("this arbiterctl can't read the active policy:\n{refused}");
        Failure::new(Exit::Failed, what).hint("use an arbiterctl of the same version as the nodes")
    })?;
    Ok(policy)
}

/// A policy file without errors.
pub(super) struct File {
    name: String,
    pub text: String,
    pub policy: Policy,
    warnings: Vec<String>,
}

impl File {
    /// An error lists all mistakes in the file with line and column, before any node is asked.
    pub(super) fn read(path: &Path) -> Result<Self, Failure> {
        Self::of(path.display().to_string(), file::text(path, FILE_BYTES_MAX)?)
    }

    /// The same for a text. `name` stands for the file in messages.
    pub(super) fn of(name: String, text: String) -> Result<Self, Failure> {
        let (policy, warnings) =
            arbiter_config::parse_new_policy(Path::new(&name), &text).map_err(|refused| {
                Failure::new(Exit::Usage, refused.to_string()).hint("correct the file; nothing was changed")
            })?;
        let warnings = warnings.iter().map(ToString::to_string).collect();
        Ok(Self { name, text, policy, warnings })
    }

    /// Compares the file with the active policy.
    pub(super) fn against(&self, current: GetPolicyReply) -> Result<PolicyDiff, Failure> {
        let old = parsed(&current)?;
        let changes = difference::between(&old, &self.policy.clone().completed_by(&old));
        Ok(PolicyDiff {
            answered: current.answered,
            policy_version: current.version,
            file: self.name.clone(),
            same: changes.is_empty(),
            changes,
            warnings: self.warnings.clone(),
            preview: None,
        })
    }
}
