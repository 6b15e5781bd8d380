//! One change: what it does, which rule led to it, and how its call ended.

use super::not_sent::{NotSent, NotSentCause};
use crate::ids::{GatewayId, InstanceId, IntentId, PathId, ResourceId, RouteId, RouteKey};
use crate::planted::{Bug, planted};
use crate::policy::Target;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The record of one change, committed before its call is made.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Intent {
    /// Used only once.
    pub id: IntentId,
    pub action: Action,
    pub cause: Cause,
    /// The reports and states that led to it, for people.
    pub reasons: Vec<String>,
}

/// One change through the provider's API.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Action {
    /// Point a route at a path's target.
    SetRoute {
        route: RouteId,
        /// The target that was observed.
        before: Option<Target>,
        /// The path that the route is assigned to.
        path: PathId,
        /// The new target.
        after: Target,
        /// Identifies the route, whatever name a later policy gives it. The intents of 0.1.0 lack it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        key: Option<RouteKey>,
    },
    /// Stop a gateway's instance.
    Stop {
        gateway: GatewayId,
        instance: InstanceId,
        /// Do not wait for the operating system to shut down.
        force: bool,
    },
    /// Start a gateway's instance.
    Start { gateway: GatewayId, instance: InstanceId },
}

impl Action {
    /// What no other call may change while this one is unsettled.
    pub fn resource(&self) -> ResourceId {
        match self {
            Self::SetRoute { key: Some(key), .. } if !planted(Bug::KnownByName) => {
                ResourceId::Route(key.clone())
            }
            Self::SetRoute { route, .. } => ResourceId::NamedRoute(route.clone()),
            Self::Stop { instance, .. } | Self::Start { instance, .. } => {
                ResourceId::Instance(instance.clone())
            }
        }
    }

    /// Whether both actions leave the resource in the same state.
    pub fn same_after(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::SetRoute { after: x, .. }, Self::SetRoute { after: y, .. }) => {
                self.resource() == other.resource() && x == y
            }
            (Self::Stop { instance: a, .. }, Self::Stop { instance: b, .. })
            | (Self::Start { instance: a, .. }, Self::Start { instance: b, .. }) => a == b,
            _ => false,
        }
    }

    /// The route or instance by its name, for people.
    pub fn subject(&self) -> String {
        match self {
            Self::SetRoute { route, .. } => format!("route {route}"),
            Self::Stop { instance, .. } | Self::Start { instance, .. } => format!("instance {instance}"),
        }
    }
}

/// The rule that led to an action.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cause {
    /// The route had no assignment yet and points at none of its paths.
    Initial,
    /// Its path is `Down`.
    Failover,
    /// Its path has been `Unknown` for longer than `unknown_grace`, or is seen to lose its traffic meanwhile.
    UnknownGrace,
    /// A better path has been `Up` for long enough.
    Failback,
    /// An operator asked for it.
    Switchover,
    /// The gateway of its path is drained.
    Drain,
    /// An operator has pinned the route to another path.
    Pin,
    /// The followed cluster uses the matching path.
    Follow,
    /// Its path is no longer one of the route's paths.
    PolicyChange,
    /// Somebody else changed the route.
    DriftRepair,
    /// The cluster's own call failed or got no answer.
    Reissue,
    /// The provider refuses the target of its path.
    TargetRefused,
    /// The address that its paths need is on another one of them.
    WithAddress,
    /// A move has not brought its traffic along in time.
    TakenBack,
    /// Its line is worse than its limits, and another one is clearly better.
    BadLine,
    /// Its traffic has stopped, although its path is `Up`.
    Rescue,
    /// A gateway has been `Down` for too long.
    Remediate,
    /// An operator asked for the gateway to be stopped and started.
    OperatorRestart,
    /// A stop takes too long.
    ForceStop,
    /// The gateway is stopped. The cluster may have stopped it, or AWS has.
    StartOwed,
}

impl Cause {
    /// Whether the limit on the moves of a route applies. An operator's move says nothing about the network, and for a route that moves
    /// with an address, the limit of the address counts. Nothing holds back the move back from a try.
    pub const fn can_be_frozen(self) -> bool {
        !self.is_asked_for() && !matches!(self, Self::PolicyChange | Self::WithAddress | Self::TakenBack)
    }

    /// Whether an operator has asked for the move.
    pub const fn is_asked_for(self) -> bool {
        matches!(self, Self::Switchover | Self::Pin | Self::Drain)
    }

    /// Whether the move is a trial: its old path is `Up`, so it can be rolled back.
    pub const fn is_tried(self) -> bool {
        self.is_asked_for() || matches!(self, Self::Failback | Self::BadLine | Self::Rescue)
    }

    /// Whether the route leaves a path that has failed it.
    pub const fn is_failure(self) -> bool {
        matches!(self, Self::Failover | Self::UnknownGrace | Self::TargetRefused | Self::TakenBack)
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Initial => "initial",
            Self::Failover => "failover",
            Self::UnknownGrace => "unknown-grace",
            Self::Failback => "failback",
            Self::Switchover => "switchover",
            Self::Drain => "drain",
            Self::Pin => "pin",
            Self::Follow => "follow",
            Self::PolicyChange => "policy-change",
            Self::DriftRepair => "drift-repair",
            Self::Reissue => "reissue",
            Self::TargetRefused => "target-refused",
            Self::WithAddress => "with-address",
            Self::TakenBack => "taken-back",
            Self::BadLine => "bad-line",
            Self::Rescue => "rescue",
            Self::Remediate => "remediate",
            Self::OperatorRestart => "operator-restart",
            Self::ForceStop => "force-stop",
            Self::StartOwed => "start-owed",
        })
    }
}

/// How an intent's call ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// The provider acknowledged the call.
    Done,
    /// The provider refused the call, and changed nothing.
    Failed {
        /// The provider's error code.
        code: String,
        message: String,
    },
    /// No answer in time: the call may have taken effect, or may still do so. Never recorded as `Failed`.
    NoAnswer {
        message: String,
    },
    NotSent(NotSent),
}

/// EC2's error codes for calls above its rate limit. `apply` reads this list and the next one, so they can change only together
/// with the rules version.
const THROTTLING: &[&str] =
    &["RequestLimitExceeded", "Throttling", "ThrottlingException", "RequestThrottled"];

/// EC2's error codes for missing permissions or bad credentials. The same call may succeed from another node, or later.
const DENIALS: &[&str] = &[
    "UnauthorizedOperation",
    "AuthFailure",
    "SignatureDoesNotMatch",
    "IncompleteSignature",
    "AccessDenied",
    "AccessDeniedException",
    "Blocked",
    "OptInRequired",
    "PendingVerification",
    "RequestExpired",
    "InvalidClientTokenId",
    "UnrecognizedClientException",
    "ExpiredToken",
    "ExpiredTokenException",
];

/// Whether EC2 refused a call because of its rate limit. The call itself was correct.
pub fn is_throttling(code: &str) -> bool {
    THROTTLING.contains(&code)
}

/// Whether EC2 refused a call because of the caller. The call itself was correct.
pub fn is_denial(code: &str) -> bool {
    DENIALS.contains(&code)
}

impl Outcome {
    pub fn not_sent(cause: NotSentCause, reason: impl Into<String>) -> Self {
        Self::NotSent(NotSent { cause, reason: reason.into() })
    }

    /// Whether the call was not sent because its commit took too long, or its host stood still.
    pub const fn is_late(&self) -> bool {
        matches!(self, Self::NotSent(NotSent { cause: NotSentCause::Late, .. }))
    }

    /// Whether a rate limit was in the way, EC2's or the client's. That says nothing about the call or the caller.
    pub fn is_rate_limited(&self) -> bool {
        self.is_throttled() || matches!(self, Self::NotSent(NotSent { cause: NotSentCause::RateLimited, .. }))
    }

    pub fn is_throttled(&self) -> bool {
        matches!(self, Self::Failed { code, .. } if is_throttling(code))
    }

    /// Whether the provider refused the caller.
    pub fn is_denied(&self) -> bool {
        matches!(self, Self::Failed { code, .. } if is_denial(code))
    }

    /// Whether the provider refused the change itself, and not the rate or the caller.
    pub fn refuses_the_target(&self) -> bool {
        matches!(self, Self::Failed { code, .. } if !is_throttling(code) && !is_denial(code))
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Done => f.write_str("done"),
            Self::Failed { code, message } => write!(f, "failed: {code}: {message}"),
            Self::NoAnswer { message } => write!(f, "no answer: {message}"),
            Self::NotSent(NotSent { reason, .. }) => write!(f, "not sent: {reason}"),
        }
    }
}
