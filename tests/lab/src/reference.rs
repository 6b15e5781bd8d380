//! The reference case: its nodes, gateways, paths and routes.

use crate::world::{
    INSTANCE_1, INSTANCE_2, INTERFACE_1, INTERFACE_2, ON_PREMISES, TABLE_1, TABLE_2, example_sections,
};
use arbiter_guarantees::{After, Change};
use std::fmt;

/// A node of the reference case, or of a partition test with five nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Node {
    /// On gateway strongswan-1.
    One,
    /// On gateway strongswan-2.
    Two,
    /// A node without a gateway.
    Witness,
    /// The same, where there are five nodes.
    Witness2,
    /// The same, where there are five nodes.
    Witness3,
}

impl Node {
    /// The nodes of the reference case.
    pub const ALL: [Self; 3] = [Self::One, Self::Two, Self::Witness];
    /// The nodes of a cluster with two more witnesses.
    pub const FIVE: [Self; 5] = [Self::One, Self::Two, Self::Witness, Self::Witness2, Self::Witness3];
    /// The nodes on gateways.
    pub const GATEWAYS: [Self; 2] = [Self::One, Self::Two];

    /// The name in the configuration. A gateway has the same name as its node.
    pub const fn name(self) -> &'static str {
        match self {
            Self::One => "strongswan-1",
            Self::Two => "strongswan-2",
            Self::Witness => "witness",
            Self::Witness2 => "witness-2",
            Self::Witness3 => "witness-3",
        }
    }

    /// Its Raft id.
    pub const fn number(self) -> u64 {
        match self {
            Self::One => 1,
            Self::Two => 2,
            Self::Witness => 3,
            Self::Witness2 => 4,
            Self::Witness3 => 5,
        }
    }

    /// Its place in [`Self::FIVE`], and in each array that has one item for each node or gateway.
    pub const fn index(self) -> usize {
        self as usize
    }

    /// The availability zone.
    pub const fn zone(self) -> &'static str {
        match self {
            Self::One | Self::Witness2 => "cn-north-1a",
            Self::Two | Self::Witness3 => "cn-north-1b",
            Self::Witness => "cn-north-1c",
        }
    }

    /// The access key for its EC2 calls. The call log distinguishes the callers by it.
    pub const fn access_key(self) -> &'static str {
        match self {
            Self::One => "AKIDSTRONGSWAN1",
            Self::Two => "AKIDSTRONGSWAN2",
            Self::Witness => "AKIDWITNESS",
            Self::Witness2 => "AKIDWITNESS2",
            Self::Witness3 => "AKIDWITNESS3",
        }
    }

    /// The other nodes of the reference case.
    pub fn others(self) -> impl Iterator<Item = Self> {
        Self::ALL.into_iter().filter(move |node| *node != self)
    }

    /// The gateway on the same host. The witness has none.
    pub(crate) const fn gateway(self) -> Option<Gateway> {
        match self {
            Self::One => Some(GATEWAY_1),
            Self::Two => Some(GATEWAY_2),
            Self::Witness | Self::Witness2 | Self::Witness3 => None,
        }
    }
}

impl fmt::Display for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

/// A gateway, and the other resources of its zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Gateway {
    pub node: Node,
    pub instance: &'static str,
    pub interface: &'static str,
    /// The name of its tunnel, which is a path.
    pub tunnel: &'static str,
    /// The route whose home is this gateway.
    pub route: &'static str,
    /// The route table with that route.
    pub table: &'static str,
}

pub(crate) const GATEWAY_1: Gateway = Gateway {
    node: Node::One,
    instance: INSTANCE_1,
    interface: INTERFACE_1,
    tunnel: "tunnel-1",
    route: "private-1",
    table: TABLE_1,
};

pub(crate) const GATEWAY_2: Gateway = Gateway {
    node: Node::Two,
    instance: INSTANCE_2,
    interface: INTERFACE_2,
    tunnel: "tunnel-2",
    route: "private-2",
    table: TABLE_2,
};

impl Gateway {
    /// The change that points its route at this gateway.
    pub fn route_to(self, to: Self) -> Change {
        let resource = format!("{} {ON_PREMISES}", self.table);
        Change { resource, after: After::Target(to.interface.to_owned()) }
    }

    /// The changes of a restart.
    pub fn stop_and_start(self) -> [Change; 2] {
        [After::Stopped, After::Started].map(|after| Change { resource: self.instance.to_owned(), after })
    }
}

/// Both gateways.
pub(crate) const GATEWAYS: [Gateway; 2] = [GATEWAY_1, GATEWAY_2];

/// The gateway with this interface.
pub(crate) fn gateway_of_interface(interface: &str) -> Option<Gateway> {
    GATEWAYS.into_iter().find(|gateway| gateway.interface == interface)
}

/// The name of the probe that `observer` sends to `gateway`.
pub(crate) fn probe_of(gateway: Node, observer: Node) -> String {
    format!("{gateway}-from-{observer}")
}

/// The gateways, paths and routes of the reference case.
pub fn topology_toml() -> String {
    example_sections(&["[[gateway]]", "[[path]]", "[[route]]"])
}
