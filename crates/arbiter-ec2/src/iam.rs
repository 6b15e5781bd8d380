//! The IAM policy that a node's role needs. It is generated from [`Api`], so it allows exactly the calls that the code
//! makes. `deploy/iam-policy*.json` is this text for the cluster `vpn`. A test in this module compares them, and a test in
//! `tests/tidy` compares the file with the calls in this crate's code.

use crate::rate_limit::Api;
use arbiter_core::ownership::OWNER_TAG;
use serde::Serialize;
use std::collections::BTreeMap;

/// The tag that a resource must have so that Route Arbiter may change it. Its value is the name of the cluster.
pub const TAG: &str = "route-arbiter";

/// The value of the tag in installations whose clusters all have the same one.
pub const SHARED_VALUE: &str = "managed";

const ASSUME_ROLE: &str = "sts:AssumeRole";

/// The permissions of the role.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Extent<'a> {
    /// All calls of a node.
    Act {
        /// The value of [`TAG`]. Nodes may change only what has it.
        value: &'a str,
        /// The ARNs of the customer's own keys for the volumes of gateways. Whoever starts an instance must be allowed to use them.
        keys: &'a [String],
    },
    /// Read only: for a cluster in observe mode, while another program still moves the routes.
    Observe,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Looks,
    /// Only on resources that have the tag.
    Tagged,
    /// The same, and only for the tag with the claims.
    Claims,
}

/// No wildcard pattern, so that every new action must be classified here.
fn kind(api: Api) -> Kind {
    match api {
        Api::DescribeRouteTables
        | Api::DescribeInstances
        | Api::DescribeInstanceStatus
        | Api::DescribeNetworkInterfaces
        | Api::DescribeVolumes
        | Api::DescribeSpotInstanceRequests
        | Api::DescribeAddresses => Kind::Looks,
        // This read also gives the user data of an instance.
        Api::DescribeInstanceAttribute
        | Api::ReplaceRoute
        | Api::AssociateAddress
        | Api::AssignPrivateIpAddresses
        | Api::StopInstances
        | Api::StartInstances => Kind::Tagged,
        Api::CreateTags => Kind::Claims,
    }
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Document<'a> {
    version: &'static str,
    statement: Vec<Statement<'a>>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Statement<'a> {
    sid: &'static str,
    effect: &'static str,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    principal: BTreeMap<&'static str, &'a [String]>,
    action: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    resource: Option<Resource<'a>>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    condition: BTreeMap<&'static str, BTreeMap<String, serde_json::Value>>,
}

#[derive(Serialize)]
#[serde(untagged)]
enum Resource<'a> {
    All(&'static str),
    Arns(&'a [String]),
}

impl<'a> Statement<'a> {
    fn allow(sid: &'static str, action: Vec<String>, resource: Option<Resource<'a>>) -> Self {
        Self {
            sid,
            effect: "Allow",
            principal: BTreeMap::new(),
            action,
            resource,
            condition: BTreeMap::new(),
        }
    }

    fn only_if(mut self, operator: &'static str, key: String, value: impl Into<serde_json::Value>) -> Self {
        self.condition.insert(operator, BTreeMap::from([(key, value.into())]));
        self
    }
}

/// The kinds of addresses that a cluster moves.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct AddressKinds {
    pub elastic: bool,
    pub private: bool,
}

impl AddressKinds {
    fn need(self, api: Api) -> bool {
        match api {
            Api::DescribeAddresses | Api::AssociateAddress => self.elastic,
            Api::AssignPrivateIpAddresses => self.private,
            _ => true,
        }
    }
}

/// What only some clusters need.
#[derive(Debug, Clone, Copy, Default)]
pub struct Extras<'a> {
    pub addresses: AddressKinds,
    /// The ARNs of the SNS topics that get notifications.
    pub topics: &'a [String],
    /// The ARNs of roles in other accounts.
    pub roles: &'a [String],
}

/// The policy document. It contains only the ARNs that are given, so it is valid in every partition, region and account.
///
/// # Errors
/// It can't be written as JSON. This does not happen with these types.
pub fn policy_document(extent: Extent, extras: Extras) -> Result<String, serde_json::Error> {
    let Extras { addresses, topics, roles } = extras;
    let of_ec2 = |sid, wanted| {
        let actions = Api::ALL.into_iter().filter(|api| kind(*api) == wanted && addresses.need(*api));
        Statement::allow(sid, actions.map(|api| format!("ec2:{api}")).collect(), Some(Resource::All("*")))
    };
    // IAM can't restrict most `Describe` calls to single resources.
    let mut statement = vec![of_ec2("Look", Kind::Looks)];
    if let Extent::Act { value, keys } = extent {
        // IAM replaces `${…}` in a value, but not `${$}`, which stands for the character.
        let value = value.replace('$', "${$}");
        let [changes, claims] =
            [("MoveRoutesAndRestartGateways", Kind::Tagged), ("ClaimRoutes", Kind::Claims)].map(
                |(sid, kind)| {
                    of_ec2(sid, kind).only_if("StringEquals", format!("aws:ResourceTag/{TAG}"), &*value)
                },
            );
        statement.push(changes);
        statement.push(only_for_owner_tag(claims));
        if !keys.is_empty() {
            let uses = Statement::allow(
                "UseKeysOfVolumes",
                vec!["kms:CreateGrant".to_owned()],
                Some(Resource::Arns(keys)),
            );
            // Only for EC2, which starts the instance. A node itself can't decrypt anything.
            statement.push(uses.only_if("Bool", "kms:GrantIsForAWSResource".to_owned(), "true"));
        }
    }
    for (sid, action, arns) in
        [("SendNotifications", "sns:Publish", topics), ("UseOtherAccounts", ASSUME_ROLE, roles)]
    {
        if !arns.is_empty() {
            statement.push(Statement::allow(sid, vec![action.to_owned()], Some(Resource::Arns(arns))));
        }
    }
    text_of(statement)
}

/// `ForAllValues` is also true of a request without keys, so `Null` asks for one.
fn only_for_owner_tag(statement: Statement<'_>) -> Statement<'_> {
    const KEYS: &str = "aws:TagKeys";
    statement.only_if("ForAllValues:StringEquals", KEYS.to_owned(), [OWNER_TAG]).only_if(
        "Null",
        KEYS.to_owned(),
        "false",
    )
}

/// The trust policy of a role in another account. It lets the nodes with these roles assume it.
///
/// # Errors
/// As [`policy_document`].
pub fn trust_document(node_roles: &[String], external_id: Option<&str>) -> Result<String, serde_json::Error> {
    let trust = Statement {
        principal: BTreeMap::from([("AWS", node_roles)]),
        ..Statement::allow("TrustNodes", vec![ASSUME_ROLE.to_owned()], None)
    };
    text_of(vec![match external_id {
        Some(id) => trust.only_if("StringEquals", "sts:ExternalId".to_owned(), id),
        None => trust,
    }])
}

fn text_of(statement: Vec<Statement<'_>>) -> Result<String, serde_json::Error> {
    serde_json::to_string_pretty(&Document { version: "2012-10-17", statement }).map(|text| text + "\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use arbiter_lab::iam::IamPolicy;
    use std::collections::BTreeSet;
    use std::path::Path;

    /// The cluster of the examples in the documentation.
    const EXAMPLE: Extent = Extent::Act { value: "vpn", keys: &[] };

    fn document(extent: Extent) -> String {
        policy_document(extent, Extras::default()).unwrap()
    }

    fn with_addresses() -> String {
        let addresses = AddressKinds { elastic: true, private: true };
        policy_document(EXAMPLE, Extras { addresses, ..Extras::default() }).unwrap()
    }

    fn actions(extent: Extent) -> BTreeSet<String> {
        IamPolicy::parse(&document(extent)).unwrap().actions()
    }

    #[test]
    fn the_file_in_deploy_is_what_this_code_makes() {
        for (file, made) in
            [("iam-policy.json", document(EXAMPLE)), ("iam-policy-addresses.json", with_addresses())]
        {
            let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy").join(file);
            expectorate::assert_contents(path, &made);
        }
    }

    #[test]
    fn it_allows_every_action_that_is_called_and_no_other() {
        let all: BTreeSet<_> = Api::ALL.iter().map(|api| format!("ec2:{api}")).collect();
        assert_eq!(all.len(), Api::ALL.len());
        assert_eq!(IamPolicy::parse(&with_addresses()).unwrap().actions(), all);
        assert!(!document(EXAMPLE).contains("Address"));
    }

    #[test]
    fn the_read_only_policy_permits_describes_only() {
        let looks = actions(Extent::Observe);
        assert!(looks.iter().all(|action| action.starts_with("ec2:Describe")), "{looks:?}");
        let changes: Vec<_> = actions(EXAMPLE).difference(&looks).cloned().collect();
        assert_eq!(
            changes,
            [
                "ec2:CreateTags",
                "ec2:DescribeInstanceAttribute",
                "ec2:ReplaceRoute",
                "ec2:StartInstances",
                "ec2:StopInstances"
            ]
        );
    }

    #[test]
    fn only_the_topics_of_notifications_can_be_written_to() {
        let topic = "arn:aws-cn:sns:cn-north-1:111122223333:alerts";
        let text =
            policy_document(Extent::Observe, Extras { topics: &[topic.to_owned()], ..Extras::default() })
                .unwrap();
        assert!(text.contains("\"sns:Publish\"") && text.contains(topic), "{text}");
        assert!(!document(EXAMPLE).contains("sns"));
    }

    #[test]
    fn both_accounts_name_the_role_of_the_other_one() {
        let [ours, theirs] =
            ["111122223333", "444455556666"].map(|id| [format!("arn:aws:iam::{id}:role/vpn")]);
        let statement = |text: String, i: usize| {
            serde_json::from_str::<serde_json::Value>(&text).unwrap()["Statement"][i].take()
        };
        let uses = statement(
            policy_document(Extent::Observe, Extras { roles: &theirs, ..Extras::default() }).unwrap(),
            1,
        );
        assert_eq!(
            (&uses["Action"][0], &uses["Resource"][0]),
            (&ASSUME_ROLE.into(), &theirs[0].as_str().into())
        );
        let wanted = serde_json::json!({
            "Sid": "TrustNodes", "Effect": "Allow", "Principal": { "AWS": ours }, "Action": ["sts:AssumeRole"],
            "Condition": { "StringEquals": { "sts:ExternalId": "x-1" } },
        });
        assert_eq!(statement(trust_document(&ours, Some("x-1")).unwrap(), 0), wanted);
    }

    #[test]
    fn any_name_of_a_cluster_is_a_value_that_iam_takes_as_it_is() {
        let value = |name: &str| {
            let text = document(Extent::Act { value: name, keys: &[] });
            let document: serde_json::Value = serde_json::from_str(&text).unwrap();
            document["Statement"][1]["Condition"]["StringEquals"]["aws:ResourceTag/route-arbiter"].clone()
        };
        assert_eq!(value("a \"test\"\\"), "a \"test\"\\");
        assert_eq!(value("${aws:userid}"), "${$}{aws:userid}");
    }
}
