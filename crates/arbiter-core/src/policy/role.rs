//! The role through which the nodes reach what belongs to another AWS account.

use serde::{Deserialize, Serialize};

/// An IAM role that the nodes assume.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Role {
    pub arn: String,
    pub external_id: Option<String>,
}

impl Role {
    /// The action of STS that gives credentials for a role.
    pub const ASSUME: &str = "AssumeRole";

    /// Whether this is the ARN of a role, in any partition.
    pub fn is_arn(text: &str) -> bool {
        let parts: Vec<&str> = text.split(':').collect();
        let ["arn", partition, "iam", "", account, name] = parts.as_slice() else { return false };
        let is_account = account.len() == 12 && account.bytes().all(|digit| digit.is_ascii_digit());
        // The limits of IAM: 512 characters for the path, and 64 for the name.
        let is_name = name.strip_prefix("role/").is_some_and(|name| is_word(name, 1..=576));
        is_word(partition, 1..=64) && is_account && is_name
    }

    /// Whether STS accepts this as an external id.
    pub fn is_external_id(text: &str) -> bool {
        is_word(text, 2..=1_224)
    }
}

fn is_word(text: &str, length: std::ops::RangeInclusive<usize>) -> bool {
    length.contains(&text.len()) && text.chars().all(|c| c.is_ascii_alphanumeric() || "_+=,.@:/-".contains(c))
}
