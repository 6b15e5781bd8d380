//! A record of the call log.

use super::Tag;
use crate::world::{ADDRESS_TABLE, What};
use arbiter_guarantees::{After, Change};
use serde::Serialize;
use std::collections::BTreeMap;

/// The endpoint's decision about a call.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    Pending,
    /// Accepted. Its effect can come later, and its reply can be lost.
    Ok,
    /// Rejected with this error code.
    Refused(String),
    /// A fault lost the request before the endpoint processed it.
    NeverArrived,
}

/// What happened to the reply.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reply {
    Pending,
    Sent,
    /// A fault lost it.
    Lost,
    /// The caller had closed the connection.
    CallerGone,
}

/// A call. All times are milliseconds since the endpoint started, of a monotonic clock.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct CallRecord {
    /// The number of the call: 1 for the first one of this endpoint, without gaps.
    pub seq: u64,
    /// When the last byte arrived.
    pub arrived_ms: u64,
    /// The same time by the wall clock, in milliseconds since 1970.
    pub arrived_wall_ms: u64,
    /// When the call took effect, if it was accepted. For a describe: the time of the state that it shows.
    pub applied_ms: Option<u64>,
    /// When the reply was sent or lost.
    pub replied_ms: Option<u64>,
    /// The access key id of the caller. None without a valid `Authorization` header.
    pub caller: Option<String>,
    /// The ARN of the assumed role, if the call has temporary credentials. Then `caller` is who assumed it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// The caller's address.
    pub source: String,
    /// The user agent, followed by the SDK's `x-amz-user-agent` if there is one.
    pub user_agent: String,
    pub tag: Option<Tag>,
    /// The action. Empty if the request had none.
    pub action: String,
    /// The parameters without `Action` and `Version`.
    pub params: BTreeMap<String, String>,
    /// Whether the action changes more than tags, and is not a dry run.
    pub mutating: bool,
    pub outcome: Outcome,
    pub reply: Reply,
    /// A fault delays the effect: the call is accepted, but has not taken effect yet.
    pub late: bool,
    /// The effect was delayed, and then failed with this error code.
    pub late_refusal: Option<String>,
    /// The ids of the faults that affected the call.
    pub faults: Vec<u64>,
    /// What the call changed.
    pub changed: Vec<What>,
}

impl CallRecord {
    /// Whether the record can't change any more.
    pub fn is_settled(&self) -> bool {
        self.reply != Reply::Pending && self.outcome != Outcome::Pending && !self.late
    }

    /// Whether it is a `CreateTags` that is not a dry run.
    pub fn writes_tags(&self) -> bool {
        self.action == "CreateTags" && self.param("DryRun") != Some("true")
    }

    /// The value of a parameter.
    pub fn param(&self, name: &str) -> Option<&str> {
        self.params.get(name).map(String::as_str)
    }

    /// The change that a mutating call requests. Calls of other actions are distinguished by their parameters.
    pub fn change(&self) -> Change {
        let param = |name: &str| self.param(name).unwrap_or("?").to_owned();
        let instance = |after| Change { resource: param("InstanceId.1"), after };
        let address = |name| Change {
            resource: format!("{ADDRESS_TABLE} {}", param(name)),
            after: After::Target(param("NetworkInterfaceId")),
        };
        match self.action.as_str() {
            "ReplaceRoute" | "CreateRoute" => Change {
                resource: format!("{} {}", param("RouteTableId"), param("DestinationCidrBlock")),
                after: After::Target(param("NetworkInterfaceId")),
            },
            "AssociateAddress" => address("AllocationId"),
            "AssignPrivateIpAddresses" => address("PrivateIpAddress.1"),
            "StopInstances" if self.param("Force") == Some("true") => instance(After::StoppedByForce),
            "StopInstances" => instance(After::Stopped),
            "StartInstances" => instance(After::Started),
            other => {
                Change { resource: other.to_owned(), after: After::Target(format!("{:?}", self.params)) }
            }
        }
    }

    /// The call in one line: time, caller, action, change, intent and outcome. tests/bench/results/outage.jsonl has lines in this format.
    pub(crate) fn line(&self) -> String {
        let tag = self.tag.as_ref().map_or("no tag".to_owned(), |tag| format!("intent {}", tag.intent_id()));
        let outcome = match &self.outcome {
            Outcome::Pending => "under way".to_owned(),
            Outcome::Ok => "ok".to_owned(),
            Outcome::Refused(code) => format!("refused: {code}"),
            Outcome::NeverArrived => "never arrived".to_owned(),
        };
        let caller = self.caller.as_deref().unwrap_or("nobody");
        format!("{:>7} ms  {caller}  {}  {}  {tag}  {outcome}", self.arrived_ms, self.action, self.change())
    }
}
