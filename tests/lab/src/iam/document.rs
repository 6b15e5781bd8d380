//! Parses an IAM policy document and evaluates it. The parser rejects everything that it doesn't support: an ignored condition would allow
//! more than the document does.

use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

/// The condition key for a tag of the resource.
const RESOURCE_TAG: &str = "aws:ResourceTag/";

/// The condition key for the keys of the tags that a call sets.
const TAG_KEYS: &str = "aws:TagKeys";

/// The only resource besides `*` that an action of EC2 may name.
const ROUTE_TABLES: &str = "arn:*:ec2:*:*:route-table/*";

/// Whoever starts an instance needs this action for the key of its volumes.
pub(super) const USE_KEYS: &str = "kms:CreateGrant";

pub(super) const ASSUME_ROLE: &str = "sts:AssumeRole";

/// The supported actions of other services than EC2. Only they can name resources.
const NOT_EC2: [&str; 2] = [USE_KEYS, ASSUME_ROLE];

/// The condition that allows it only to AWS services. EC2 makes this call for the caller.
const FOR_SERVICES: &str = "kms:GrantIsForAWSResource";

/// The policy for the role of the nodes, as operators get it.
const OF_NODES: &str = include_str!("../../../../deploy/iam-policy.json");

/// The reason why a policy document is rejected.
#[derive(Debug, thiserror::Error)]
pub enum DocumentError {
    /// Not valid JSON, or an unsupported element.
    #[error("the IAM policy can't be read: {0}")]
    Unreadable(#[from] serde_json::Error),
    /// An unsupported form of an action.
    #[error(
        "the IAM policy has the unsupported action `{0}`. Use `ec2:NAME`, `ec2:PREFIX*`, `kms:CreateGrant`, `sts:AssumeRole` or `*`"
    )]
    Action(String),
    /// An unsupported condition.
    #[error(
        "the IAM policy has a condition on `{0}`. Only aws:ResourceTag/KEY, aws:TagKeys and kms:GrantIsForAWSResource are supported"
    )]
    Condition(String),
    /// An unsupported resource.
    #[error(
        "the IAM policy has the resource `{0}`. Only `*` and `{ROUTE_TABLES}` are supported, and a list of keys for `kms:CreateGrant` or of roles for `sts:AssumeRole`"
    )]
    Resource(String),
}

/// A valid policy document.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub struct IamPolicy {
    #[serde(rename = "Version")]
    _version: Version,
    statement: Vec<Statement>,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
enum Version {
    #[serde(rename = "2012-10-17")]
    Of2012,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
struct Statement {
    #[serde(rename = "Sid")]
    _sid: Option<String>,
    #[serde(rename = "Effect")]
    _effect: Effect,
    action: Vec<String>,
    resource: Resource,
    #[serde(default)]
    condition: Condition,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
enum Effect {
    Allow,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(untagged)]
enum Resource {
    One(String),
    List(Vec<String>),
}

impl Resource {
    fn is_everything(&self) -> bool {
        matches!(self, Self::One(one) if one == "*")
    }

    /// Whether it covers the resource of EC2 with this id.
    fn covers(&self, id: &str) -> bool {
        self.is_everything() || self.names() == [ROUTE_TABLES] && id.starts_with("rtb-")
    }

    fn names(&self) -> &[String] {
        match self {
            Self::One(one) => std::slice::from_ref(one),
            Self::List(all) => all,
        }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
struct Condition {
    #[serde(default)]
    string_equals: BTreeMap<String, String>,
    #[serde(default)]
    bool: BTreeMap<String, String>,
    #[serde(default, rename = "ForAllValues:StringEquals")]
    for_all_values: BTreeMap<String, Vec<String>>,
    #[serde(default)]
    null: BTreeMap<String, Absent>,
}

/// Whether a request must lack a condition key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Absent {
    True,
    False,
}

impl Condition {
    fn holds(&self, resource: &super::Resource) -> bool {
        let has_tags = self.string_equals.iter().all(|(key, value)| {
            key.strip_prefix(RESOURCE_TAG).is_some_and(|key| resource.tags.get(key) == Some(value))
        });

        // As in IAM, this also holds for a call that sets no tags.
        let sets_only_listed_keys = self
            .for_all_values
            .values()
            .all(|listed| resource.new_keys.iter().all(|key| listed.contains(key)));

        let absent = if resource.new_keys.is_empty() { Absent::True } else { Absent::False };
        has_tags && sets_only_listed_keys && self.null.values().all(|wanted| *wanted == absent)
    }
}

impl IamPolicy {
    /// Reads a document.
    ///
    /// # Errors
    /// The document is not valid JSON, or has something that the endpoint does not support.
    pub fn parse(json: &str) -> Result<Self, DocumentError> {
        let policy: Self = serde_json::from_str(json)?;
        for statement in &policy.statement {
            for action in statement.action.iter().filter(|action| !NOT_EC2.contains(&action.as_str())) {
                let name = if action == "*" { Some("*") } else { action.strip_prefix("ec2:") };
                let stem = name.map(|name| name.strip_suffix('*').unwrap_or(name));
                if stem.is_none_or(|stem| !stem.bytes().all(|byte| byte.is_ascii_alphanumeric())) {
                    return Err(DocumentError::Action(action.clone()));
                }
            }
            let foreign = |key: &&String| key.strip_prefix(RESOURCE_TAG).is_none_or(str::is_empty);
            if let Some(key) = statement.condition.string_equals.keys().find(foreign) {
                return Err(DocumentError::Condition(key.clone()));
            }
            let mut of_keys =
                statement.condition.for_all_values.keys().chain(statement.condition.null.keys());
            if let Some(key) = of_keys.find(|key| *key != TAG_KEYS) {
                return Err(DocumentError::Condition(key.clone()));
            }
            let may_name = statement.action.iter().all(|action| NOT_EC2.contains(&action.as_str()));
            if !may_name
                && !statement.resource.is_everything()
                && statement.resource.names() != [ROUTE_TABLES]
            {
                return Err(DocumentError::Resource(statement.resource.names().join(", ")));
            }
            let unknown = |(key, value): &(&String, &String)| *key != FOR_SERVICES || *value != "true";
            if let Some((key, _)) = statement.condition.bool.iter().find(unknown) {
                return Err(DocumentError::Condition(key.clone()));
            }
        }
        Ok(policy)
    }

    /// The policy in `deploy/iam-policy.json`, for the role of the nodes.
    ///
    /// # Errors
    /// The file has something that the endpoint does not support.
    pub fn of_nodes() -> Result<Self, DocumentError> {
        Self::parse(OF_NODES)
    }

    /// The actions as written, with `ec2:`.
    pub fn actions(&self) -> BTreeSet<String> {
        self.statement.iter().flat_map(|statement| statement.action.iter().cloned()).collect()
    }

    /// The same policy without this action. The action must be written as in the policy.
    #[must_use]
    pub fn without(mut self, action: &str) -> Self {
        for statement in &mut self.statement {
            statement.action.retain(|written| written != action);
        }
        self
    }

    /// The same policy, which also allows its callers to start instances whose volumes have a key.
    #[must_use]
    pub fn with_keys(mut self) -> Self {
        if let Some(statement) = self.statement.first_mut() {
            statement.action.push(USE_KEYS.to_owned());
        }
        self
    }

    /// Whether a statement allows an action of another service than EC2 on this key or role.
    pub(super) fn allows_on(&self, wanted: &str, arn: &str) -> bool {
        self.statement.iter().any(|statement| {
            statement.action.iter().any(|action| action == wanted || action == "*")
                && (statement.resource.is_everything()
                    || statement.resource.names().iter().any(|it| it == arn))
        })
    }

    /// Whether a statement allows the action (without `ec2:`) on a resource. A resource that doesn't exist has no tags.
    pub(super) fn allows(&self, action: &str, resource: &super::Resource) -> bool {
        self.statement.iter().any(|statement| {
            statement.action.iter().any(|pattern| matches(pattern, action))
                && statement.resource.covers(&resource.id)
                && statement.condition.holds(resource)
        })
    }
}

/// Whether an action matches a pattern. Like IAM, it ignores case.
fn matches(pattern: &str, action: &str) -> bool {
    let name = pattern.strip_prefix("ec2:").unwrap_or(pattern);
    match name.strip_suffix('*') {
        Some(beginning) => {
            action.get(..beginning.len()).is_some_and(|begins| begins.eq_ignore_ascii_case(beginning))
        }
        None => action.eq_ignore_ascii_case(name),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn policy(actions: &str, more: &str) -> String {
        format!(
            r#"{{"Version": "2012-10-17", "Statement": [{{"Effect": "Allow", "Action": [{actions}], "Resource": "*"{more}}}]}}"#
        )
    }

    fn tags(pairs: &[(&str, &str)]) -> crate::iam::Resource {
        let tags = pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        crate::iam::Resource { tags, ..Default::default() }
    }

    #[test]
    fn an_action_matches_a_name_or_a_prefix() {
        let allows = |pattern: &str, action: &str| {
            IamPolicy::parse(&policy(&format!("\"{pattern}\""), "")).unwrap().allows(action, &tags(&[]))
        };
        for pattern in ["ec2:StopInstances", "ec2:stopinstances", "ec2:Stop*", "ec2:*", "*"] {
            assert!(allows(pattern, "StopInstances"), "{pattern}");
        }
        for pattern in ["ec2:Stop", "ec2:StartInstances", "ec2:StopInstancesNow*", "ec2:"] {
            assert!(!allows(pattern, "StopInstances"), "{pattern}");
        }
    }

    #[test]
    fn a_condition_needs_the_tag_with_its_value() {
        let condition = r#", "Condition": {"StringEquals": {"aws:ResourceTag/route-arbiter": "vpn"}}"#;
        let policy = IamPolicy::parse(&policy("\"ec2:ReplaceRoute\"", condition)).unwrap();
        assert!(policy.allows("ReplaceRoute", &tags(&[("Name", "x"), ("route-arbiter", "vpn")])));
        for wrong in [
            &[][..],
            &[("route-arbiter", "managed")],
            &[("route-arbiter", "VPN")],
            &[("Route-Arbiter", "vpn")],
        ] {
            assert!(!policy.allows("ReplaceRoute", &tags(wrong)), "{wrong:?}");
        }
    }

    #[test]
    fn unsupported_elements_are_rejected() {
        for (json, words) in [
            (policy("\"s3:GetObject\"", ""), "`s3:GetObject`"),
            (policy("\"ec2:*Instances\"", ""), "`ec2:*Instances`"),
            (policy("\"ec2:A\"", r#", "NotAction": []"#), "NotAction"),
            (policy("\"ec2:A\"", r#", "Condition": {"StringLike": {}}"#), "StringLike"),
            (
                policy("\"ec2:A\"", r#", "Condition": {"StringEquals": {"ec2:Region": "x"}}"#),
                "a condition on `ec2:Region`",
            ),
            (policy("\"ec2:A\"", "").replace("Allow", "Deny"), "Deny"),
            (
                policy("\"ec2:A\"", "").replace(r#""Resource": "*""#, r#""Resource": "arn:aws:ec2:x""#),
                "arn:aws",
            ),
            (policy("\"ec2:A\"", "").replace("2012-10-17", "2008-10-17"), "2008-10-17"),
            ("{".to_owned(), "can't be read"),
        ] {
            let refused = IamPolicy::parse(&json).unwrap_err().to_string();
            assert!(refused.contains(words), "{json}: {refused}");
        }
    }

    #[test]
    fn keys_need_an_action_of_their_own() {
        let condition = r#", "Condition": {"Bool": {"kms:GrantIsForAWSResource": "true"}}"#;
        let parse = |actions: &str, more: &str| IamPolicy::parse(&policy(actions, more));
        assert!(parse("\"kms:CreateGrant\"", condition).unwrap().allows_on(USE_KEYS, "a key"));
        assert!(parse("\"*\"", "").unwrap().allows_on(USE_KEYS, "a key"));
        assert!(!parse("\"ec2:*\"", "").unwrap().allows_on(USE_KEYS, "a key"));
        let one = policy("\"kms:CreateGrant\"", condition).replace("\"*\"", "[\"a key\"]");
        let one = IamPolicy::parse(&one).unwrap();
        assert!(one.allows_on(USE_KEYS, "a key") && !one.allows_on(USE_KEYS, "another key"));
        assert!(parse("\"kms:CreateGrant\"", &condition.replace("true", "false")).is_err());
        let of_nodes = IamPolicy::of_nodes().unwrap();
        assert!(!of_nodes.allows_on(USE_KEYS, "a key") && of_nodes.with_keys().allows_on(USE_KEYS, "a key"));
    }

    #[test]
    fn an_action_can_be_removed() {
        let whole = IamPolicy::of_nodes().unwrap();
        let less = whole.clone().without("ec2:StopInstances");
        let gone: Vec<_> = whole.actions().difference(&less.actions()).cloned().collect();
        assert_eq!(gone, ["ec2:StopInstances"]);
    }
}
