//! What a call points at a path. Code that treats the kinds differently matches all of them, so the compiler finds it for a new kind.

use super::address::Address;
use crate::ids::NodeId;

/// The texts are as the file has them. [`super::Policy::problems`] says whether they are valid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Resource {
    /// A route in a route table of EC2.
    VpcRoute { table: String, destination: String },
    /// A route in the kernel of a node's host.
    KernelRoute { host: NodeId, table: String, destination: String },
    /// An Elastic IP by its allocation id, or a secondary private address.
    Address { id: String, settings: Address },
}

impl Resource {
    pub fn in_vpc(table: impl Into<String>, destination: impl Into<String>) -> Self {
        Self::VpcRoute { table: table.into(), destination: destination.into() }
    }

    /// The table and the destination. Every kind is stored and printed as these two texts.
    pub fn place(&self) -> (&str, &str) {
        match self {
            Self::VpcRoute { table, destination } | Self::KernelRoute { table, destination, .. } => {
                (table, destination)
            }
            Self::Address { id, .. } => (Address::TABLE, id),
        }
    }

    /// For people: its kind, and which one it is.
    pub fn words(&self) -> (&'static str, String) {
        match self {
            Self::VpcRoute { table, destination } | Self::KernelRoute { table, destination, .. } => {
                ("route", format!("{destination} in {table}"))
            }
            Self::Address { id, .. } => ("address", id.clone()),
        }
    }

    /// The same kind of route in another place. An address has no other place.
    #[must_use]
    pub fn at(&self, table: impl Into<String>, destination: impl Into<String>) -> Self {
        let (table, destination) = (table.into(), destination.into());
        match self {
            Self::VpcRoute { .. } => Self::VpcRoute { table, destination },
            Self::KernelRoute { host, .. } => Self::KernelRoute { host: *host, table, destination },
            Self::Address { .. } => self.clone(),
        }
    }
}
