//! Route tables and routes.

use super::refusal::Refusal;
use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// The destination of a route. CIDRs are in canonical form (no host bits), as in EC2.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Destination {
    /// An IPv4 CIDR.
    V4(String),
    /// An IPv6 CIDR.
    V6(String),
    /// A prefix list (`pl-…`).
    PrefixList(String),
}

impl Destination {
    /// Parses a CIDR of either family, or the id of a prefix list.
    pub fn parse(text: &str) -> Result<Self, Refusal> {
        if text.strip_prefix("pl-").is_some_and(|digits| !digits.is_empty()) {
            return Ok(Self::PrefixList(text.to_owned()));
        }
        let wrong = || {
            Refusal::invalid_value(format!(
                "Value ({text}) for parameter destinationCidrBlock is invalid. This is not a valid CIDR block."
            ))
        };
        Ok(match text.parse::<IpNet>().map_err(|_| wrong())?.trunc() {
            IpNet::V4(network) => Self::V4(network.to_string()),
            IpNet::V6(network) => Self::V6(network.to_string()),
        })
    }

    /// The canonical form.
    pub fn as_str(&self) -> &str {
        match self {
            Self::V4(text) | Self::V6(text) | Self::PrefixList(text) => text,
        }
    }
}

impl fmt::Display for Destination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// The target of a route.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Target {
    /// The VPC itself.
    Local,
    /// A network interface (`eni-…`).
    Interface(String),
    /// An internet or virtual private gateway (`igw-…`, `vgw-…`).
    Gateway(String),
    /// A transit gateway (`tgw-…`).
    TransitGateway(String),
    /// A NAT gateway (`nat-…`).
    NatGateway(String),
    /// A VPC peering connection (`pcx-…`).
    Peering(String),
    /// A Gateway Load Balancer endpoint (`vpce-…`).
    Endpoint(String),
}

impl Target {
    /// The target with this id. Its prefix decides the kind.
    pub fn of_id(id: &str) -> Option<Self> {
        let id_owned = || id.to_owned();
        match id.split_once('-')?.0 {
            "eni" => Some(Self::Interface(id_owned())),
            "igw" | "vgw" => Some(Self::Gateway(id_owned())),
            "tgw" => Some(Self::TransitGateway(id_owned())),
            "nat" => Some(Self::NatGateway(id_owned())),
            "pcx" => Some(Self::Peering(id_owned())),
            "vpce" => Some(Self::Endpoint(id_owned())),
            _ => None,
        }
    }

    /// The id, or `local`.
    pub fn id(&self) -> &str {
        match self {
            Self::Local => "local",
            Self::Interface(id)
            | Self::Gateway(id)
            | Self::TransitGateway(id)
            | Self::NatGateway(id)
            | Self::Peering(id)
            | Self::Endpoint(id) => id,
        }
    }
}

/// How a route was created.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Origin {
    /// With the table.
    CreateRouteTable,
    /// By a user or a program.
    CreateRoute,
    /// Propagated by a virtual private gateway.
    EnableVgwRoutePropagation,
    /// Propagated by a VPC Route Server.
    Advertisement,
}

impl Origin {
    /// EC2's name.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::CreateRouteTable => "CreateRouteTable",
            Self::CreateRoute => "CreateRoute",
            Self::EnableVgwRoutePropagation => "EnableVgwRoutePropagation",
            Self::Advertisement => "Advertisement",
        }
    }

    /// Whether the route is static. Only a static route can be replaced.
    pub fn is_static(self) -> bool {
        matches!(self, Self::CreateRouteTable | Self::CreateRoute)
    }
}

/// A route. A static and a propagated route can have the same destination; the static one takes precedence.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Route {
    pub destination: Destination,
    pub target: Target,
    pub origin: Origin,
}

/// A subnet that uses a route table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Association {
    pub id: String,
    pub subnet: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct RouteTable {
    pub id: String,
    pub vpc: String,
    pub tags: BTreeMap<String, String>,
    /// The subnets that use it.
    pub associations: Vec<Association>,
    /// The routes in the order of their creation.
    pub routes: Vec<Route>,
}

impl RouteTable {
    /// The static route to this destination. Propagated routes don't count.
    pub fn static_route(&self, destination: &Destination) -> Option<&Route> {
        self.routes.iter().find(|route| route.destination == *destination && route.origin.is_static())
    }

    pub(super) fn static_route_mut(&mut self, destination: &Destination) -> Option<&mut Route> {
        self.routes.iter_mut().find(|route| route.destination == *destination && route.origin.is_static())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn destinations_are_kept_in_canonical_form() {
        let cases = [
            ("10.10.1.2/16", "10.10.0.0/16"),
            ("0.0.0.0/0", "0.0.0.0/0"),
            ("10.1.2.3/32", "10.1.2.3/32"),
            ("2001:DB8::1/32", "2001:db8::/32"),
            ("::/0", "::/0"),
            ("pl-0123456789abcdef0", "pl-0123456789abcdef0"),
        ];
        for (text, canonical) in cases {
            assert_eq!(Destination::parse(text).unwrap().as_str(), canonical);
        }
    }

    #[test]
    fn invalid_destinations_are_rejected() {
        for text in
            ["", "nonsense", "10.10.0.0", "10.10.0.0/33", "::/129", "10.10.0/16", "pl-", "10.0.0.0/-1"]
        {
            assert_eq!(Destination::parse(text).unwrap_err().code, "InvalidParameterValue", "{text}");
        }
    }
}
