//! The interface of the control loop to the side that owns the routes and instances.

use arbiter_core::command::Outcome;
use arbiter_core::evidence::{InstanceState, ScheduledEvent, StateReason};
use arbiter_core::health::Code;
use arbiter_core::ids::{ClusterId, GatewayId, InstanceId, IntentId, LogIndex, RouteId};
use arbiter_core::ownership::{OwnerTags, TagWrite, WriteResult};
use arbiter_core::policy::{AddressId, Policy, Role, Target};
use arbiter_core::route_table::TableRoute;
use async_trait::async_trait;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// A route as the provider shows it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RouteSeen {
    /// The target. `None` if the table has no such route.
    pub target: Option<Target>,
    /// The provider says that the target can't take traffic.
    pub blackhole: bool,
    /// A more specific route that takes a part of this route's traffic.
    pub shadowed_by: Option<String>,
    /// The route that takes the traffic while this one is missing.
    pub carried_by: Option<Box<TableRoute>>,
    /// It is the VPC's own route, whatever its target is.
    pub is_of_vpc: bool,
}

/// A gateway's instance and interface as the provider shows them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InstanceSeen {
    /// The state of the instance. `Absent` if the provider's answer does not contain it.
    pub state: InstanceState,
    /// The provider's own status checks fail.
    pub impaired: bool,
    /// The provider's own status checks have not ended since the last start.
    pub initializing: bool,
    /// The interface is attached to this instance.
    pub interface_attached: bool,
    /// The interface's primary address. By it, the gateway finds the interface at which its routes point.
    pub interface_address: Option<Ipv4Addr>,
    /// The source/destination check of the interface is on.
    pub source_dest_check: bool,
    /// The instance keeps its address when it is stopped: it has an Elastic IP, or no public address.
    pub keeps_address: bool,
    /// The Auto Scaling group that the instance belongs to.
    pub auto_scaling_group: Option<String>,
    /// Why the instance does not run, if the provider says so.
    pub state_reason: Option<StateReason>,
    /// The next event that AWS has scheduled for the instance.
    pub event: Option<ScheduledEvent>,
    /// Why the provider would refuse to stop the instance, if this is already known.
    pub unstoppable: Option<String>,
    /// It is a Spot Instance.
    pub is_spot: bool,
    /// The id of its Spot request.
    pub spot_request: Option<String>,
    /// The interface is deleted when the instance is terminated.
    pub interface_is_temporary: bool,
}

impl InstanceSeen {
    /// An instance in this state with which nothing is wrong, as simulations show it.
    pub const fn sound(state: InstanceState) -> Self {
        Self {
            state,
            impaired: false,
            initializing: false,
            interface_attached: true,
            interface_address: None,
            source_dest_check: false,
            keeps_address: true,
            auto_scaling_group: None,
            state_reason: None,
            event: None,
            unstoppable: None,
            is_spot: false,
            spot_request: None,
            interface_is_temporary: false,
        }
    }
}

/// The result of one read of everything that the policy names.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Observation {
    /// Each route of the policy whose table could be read.
    pub routes: BTreeMap<RouteId, RouteSeen>,
    /// The claims on each of these tables. Empty if the provider has no tags.
    pub owner_tags: OwnerTags,
    /// Each gateway of the policy whose state could be read. Empty if only routes were requested.
    pub instances: BTreeMap<GatewayId, InstanceSeen>,
    /// Things that the policy names and the provider doesn't have (a route table, an interface), each by its id. One missing thing does not
    /// prevent the read of everything else.
    pub problems: Vec<ProviderError>,
    /// The parts of the read that failed. What they would have shown is missing above, and everything else counts. A missing route or
    /// gateway keeps what an earlier read has shown.
    pub failed: Vec<ProviderError>,
}

/// What to read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// The route tables only: one paginated call.
    Routes,
    /// Route tables, instances, their status and their interfaces.
    All,
}

/// EC2 refuses the calls of a host whose clock is wrong by five minutes. A minute is left for what an answer, or a report, takes.
pub const CLOCK_WRONG_MS: u64 = 240_000;

/// Why a read failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProviderErrorKind {
    /// There was no answer, because of an error in connecting, TLS or DNS, or a timeout.
    Unreachable,
    /// The provider asks us to slow down.
    Throttled,
    /// The provider refuses these credentials or this action.
    Denied,
    /// No credentials were found.
    NoCredentials,
    /// The provider refuses the signature, because the clock of this host is wrong.
    WrongClock,
    /// The provider answers that it can't answer now, because of a fault of its own.
    Failing,
    /// The DNS servers of this host are slow, or don't answer.
    SlowNames,
    /// A route table, instance or interface in the policy does not exist; or any other error.
    Rejected,
}

impl ProviderErrorKind {
    /// The alarm code for this error.
    pub const fn code(self) -> Code {
        match self {
            Self::Unreachable => Code::ProviderUnreachable,
            Self::Throttled => Code::ProviderThrottled,
            Self::Denied | Self::NoCredentials | Self::WrongClock => Code::ProviderDenied,
            Self::Failing => Code::ProviderFailing,
            Self::SlowNames => Code::NamesSlow,
            Self::Rejected => Code::ProviderLacks,
        }
    }

    /// The same if only a part of a read has failed. Then the provider can be reached, and the policy need not be wrong.
    pub const fn code_of_part(self) -> Code {
        match self {
            Self::Unreachable | Self::Rejected => Code::ProviderFailing,
            other => other.code(),
        }
    }

    /// Whether this error is an answer of the provider. It proves that this node reaches it.
    pub const fn is_answer(self) -> bool {
        matches!(self, Self::Throttled | Self::Denied | Self::WrongClock | Self::Failing | Self::Rejected)
    }

    /// What to do, if the remedy of [`code`](Self::code) does not fit.
    pub const fn remedy(self) -> Option<&'static str> {
        match self {
            Self::WrongClock => Some(
                "correct this node's clock: run chrony or the Amazon Time Sync Service. `chronyc tracking` shows how \
                 far the clock is off",
            ),
            _ => None,
        }
    }
}

/// A failed read, with the provider's own code and message.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{operation}: {code}: {message}")]
pub struct ProviderError {
    pub kind: ProviderErrorKind,
    /// The API action, such as `DescribeRouteTables`.
    pub operation: String,
    /// The provider's error code, or our own (`Timeout`).
    pub code: String,
    /// The provider's message.
    pub message: String,
}

impl ProviderError {
    /// What to do, if the remedy of the alarm's code does not fit.
    pub fn remedy(&self) -> Option<&'static str> {
        match self.kind {
            _ if !self.operation.starts_with(Role::ASSUME) => self.kind.remedy(),
            ProviderErrorKind::Denied => Some(
                "check `external_id`, and that both accounts allow the role: `arbiterd iam-policy` with `--role` here, and `--trust` there",
            ),
            _ => Some("check the connection to STS; it must not use the routes that are moved"),
        }
    }
}

/// One mutation, with everything that the provider needs to send and tag it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Call {
    /// For the tag.
    pub cluster: ClusterId,
    /// For the tag. It contains the epoch.
    pub intent: IntentId,
    pub entry: LogIndex,
    pub mutation: Mutation,
    /// The role for a resource of another account.
    pub role: Option<Role>,
}

/// The change that a call makes, by the provider's own ids.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Mutation {
    /// Sets the target of a route.
    SetRoute {
        /// Its name in the policy. A host on premises finds its route by this name.
        route: RouteId,
        table: String,
        destination: String,
        target: Target,
    },
    /// Gives an address to a network interface, and takes it from the one that has it.
    SetAddress {
        address: AddressId,
        target: Target,
        /// The private address at which its packets arrive. `None` for the primary one of the interface.
        arrives_at: Option<Ipv4Addr>,
    },
    Stop {
        instance: InstanceId,
        /// Does not wait for the operating system to shut down.
        force: bool,
        /// EC2 need not wait until the operating system has shut down, because no node can see the gateway.
        skip_os_shutdown: bool,
    },
    Start {
        instance: InstanceId,
    },
}

/// The kinds of mutation. Each has its own rate limit, in each account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CallKind {
    /// `ReplaceRoute`.
    Route,
    /// `StopInstances`.
    Stop,
    /// `StartInstances`.
    Start,
}

/// The side that owns routes and instances.
#[async_trait]
pub trait Provider: Send + Sync + 'static {
    /// Reads what the policy names. Changes nothing.
    async fn observe(&self, policy: &Policy, scope: Scope) -> Result<Observation, ProviderError>;

    /// Sends one mutation, once. The whole operation, connecting and TLS included, ends after `timeout_ms`. Without an answer by then the
    /// outcome is [`Outcome::NoAnswer`], never `Failed`. A request that certainly never left this host (no credentials, or the connection
    /// was refused before a byte was written) is [`Outcome::NotSent`]. So is one that the provider's rate limit does not allow now, because
    /// waiting here could exceed the caller's dispatch window.
    async fn mutate(&self, call: &Call, timeout_ms: u64) -> Outcome;

    /// Sets the tag with the claims on a table, once. It is asked only about tables in [`Observation::owner_tags`].
    async fn write_owner_tag(&self, write: &TagWrite) -> WriteResult {
        WriteResult::Refused(format!("{} has no tags", write.table))
    }

    /// Shows by dry runs and reads whether the instance could be stopped and started again. The error says what is in the way.
    async fn dry_run_restart(&self, _instance: &InstanceId, _role: Option<&Role>) -> Result<(), String> {
        Ok(())
    }

    /// The number of mutations of this kind that the provider's rate limit allows within the next `within_ms`. So many calls of
    /// [`Provider::mutate`] are not refused for the rate limit, even if they are made at once.
    fn allowance(&self, kind: CallKind, role: Option<&Role>, within_ms: u64) -> u32;
}
