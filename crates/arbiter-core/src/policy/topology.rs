//! The nodes, gateways and paths of a policy.

use super::Role;
use crate::ids::{GatewayId, InstanceId, NodeId, PathId};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::net::IpAddr;
use std::ops::RangeInclusive;

/// A host that runs `arbiterd`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodePolicy {
    pub id: NodeId,
    pub name: String,
    pub zone: String,
}

/// An instance that forwards traffic to the data centre. A witness that may be restarted has such a record, too: see [`Self::of_witness`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gateway {
    pub id: GatewayId,
    pub node: NodeId,
    pub zone: String,
    /// Empty until the leader has found the instance. With `[linux]` this is the gateway's own name.
    pub instance: InstanceId,
    /// Empty with `[linux]`.
    pub interface: String,
    #[serde(default = "yes")]
    pub remediate: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<Role>,
}

impl Gateway {
    /// The machine of a witness. It has the name of its node, and neither an interface nor paths.
    pub fn of_witness(node: &NodePolicy, instance: InstanceId) -> Self {
        Self {
            id: GatewayId(node.name.clone()),
            node: node.id,
            zone: node.zone.clone(),
            instance,
            interface: String::new(),
            remediate: true,
            role: None,
        }
    }

    /// Whether the instance is known. If the file does not name it, the leader finds it by the interface.
    pub fn has_instance(&self) -> bool {
        !self.instance.as_str().is_empty()
    }
}

/// What a route points at.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Target {
    /// A network interface (`eni-…`).
    Interface(String),
    /// An internet or virtual private gateway (`igw-…`, `vgw-…`).
    Gateway(String),
    /// A transit gateway (`tgw-…`).
    TransitGateway(String),
    /// The next hop of a kernel route.
    NextHop { via: IpAddr, dev: Option<String> },
    /// Any other target, by its id. A path can have a NAT gateway (`nat-…`), a VPC peering connection (`pcx-…`) or a
    /// Gateway Load Balancer endpoint (`vpce-…`). They have no variants of their own, because released programs could not read
    /// them in the log.
    Other(String),
}

impl Target {
    /// The target with this id of EC2. Its prefix says what it is.
    pub fn of_id(id: impl Into<String>) -> Self {
        let id = id.into();
        match id.split('-').next() {
            Some("eni") => Self::Interface(id),
            Some("vgw" | "igw") => Self::Gateway(id),
            Some("tgw") => Self::TransitGateway(id),
            _ => Self::Other(id),
        }
    }

    /// A kernel route that does not exist. The cluster creates kernel routes, so a provider reports a missing one as
    /// this target, and not as no target. The same holds for an address that no interface has.
    pub fn nowhere() -> Self {
        Self::Other("nowhere".to_owned())
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Interface(id) | Self::Gateway(id) | Self::TransitGateway(id) | Self::Other(id) => f.pad(id),
            Self::NextHop { via, dev: None } => f.pad(&via.to_string()),
            Self::NextHop { via, dev: Some(dev) } => f.pad(&format!("{via} dev {dev}")),
        }
    }
}

/// A connection to the data centre: the tunnel of a gateway, or a connection without a gateway.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Path {
    pub id: PathId,
    pub gateway: Option<GatewayId>,
    /// An interface of the gateway, if there is one. With `[linux]`, the next hop.
    pub target: Target,
    #[serde(default)]
    pub observers: Vec<NodeId>,
    #[serde(default)]
    pub follows: Option<PathId>,
    #[serde(default, skip_serializing_if = "LineLimits::is_default")]
    pub limits: LineLimits,
}

/// What a path's line may do without being bad. `None` is no limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LineLimits {
    /// The loss there and back, in thousandths.
    pub max_loss_permille: Option<u32>,
    pub max_round_trip_ms: Option<u64>,
}

impl Default for LineLimits {
    /// 3 % each way. No round trip suits all distances.
    fn default() -> Self {
        Self { max_loss_permille: Some(60), max_round_trip_ms: None }
    }
}

impl LineLimits {
    /// Below, the probes that are remembered have too few losses to compare two lines. Above, a line that is clearly worse is `Down`.
    pub const LOSS_PERMILLE: RangeInclusive<u32> = 10..=200;

    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

const fn yes() -> bool {
    true
}
