//! Names and numbers that identify things. Each has its own type, so that they can't be confused.

use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

macro_rules! number_id {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(
            Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
        )]
        #[serde(transparent)]
        pub struct $name(pub u64);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }
    };
}

macro_rules! text_id {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name(pub String);

        impl $name {
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(&self.0)
            }
        }

        impl From<&str> for $name {
            fn from(text: &str) -> Self {
                Self(text.to_owned())
            }
        }
    };
}

number_id! {
    /// A node, by its Raft id. People see its name.
    NodeId
}
number_id! {
    /// A term of Raft.
    Term
}
number_id! {
    /// The index of an entry in the replicated log.
    LogIndex
}
number_id! {
    /// The number of a leader's tenure: the log index of its `BeginEpoch` entry.
    Epoch
}
number_id! {
    /// The version of the replicated policy. The first one is 1, and each new one is exactly one higher.
    PolicyVersion
}
number_id! {
    /// Identifies the disk of a node. It is drawn at random when the data directory is created, and committed when the node is
    /// admitted. A node whose disk was wiped has another incarnation, and may not vote under its old id.
    Incarnation
}

text_id! {
    /// The random id of a cluster, drawn when it forms.
    ClusterId
}
text_id! {
    /// The name of a gateway.
    GatewayId
}
text_id! {
    /// The name of a path.
    PathId
}
text_id! {
    /// The name of a route.
    RouteId
}
text_id! {
    /// The name of a probe.
    ProbeId
}
text_id! {
    /// The provider's id of an instance (`i-…`).
    InstanceId
}

/// Identifies an intent: the epoch that proposed it, and a number that this epoch uses only once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct IntentId {
    pub epoch: Epoch,
    pub number: u64,
}

impl fmt::Display for IntentId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.epoch, self.number)
    }
}

/// The text is not `EPOCH.NUMBER`.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not an intent id: expected EPOCH.NUMBER, as in `17.3`")]
pub struct NotAnIntentId(String);

impl FromStr for IntentId {
    type Err = NotAnIntentId;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let wrong = || NotAnIntentId(text.to_owned());
        let (epoch, number) = text.split_once('.').ok_or_else(wrong)?;
        Ok(Self {
            epoch: Epoch(epoch.parse().map_err(|_| wrong())?),
            number: number.parse().map_err(|_| wrong())?,
        })
    }
}

impl Serialize for IntentId {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for IntentId {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}

/// Identifies a route by its route table and destination. A policy can rename a route, or give its name to another one.
/// So assignments, observations and unsettled calls belong to the key and not to the name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RouteKey {
    pub table: String,
    /// In the form that EC2 uses.
    pub destination: String,
    /// For kernel routes: the node on whose host the route is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<NodeId>,
}

/// Identifies what a call changes. No other call may change it while the intent is unsettled.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ResourceId {
    Route(RouteKey),
    /// A route of which only the name is known, from an intent of 0.1.0.
    NamedRoute(RouteId),
    /// An instance. If a gateway gets a new instance, calls on the old one do not affect it.
    Instance(InstanceId),
}

impl ResourceId {
    /// Whether a call on one may change the other. A name alone could mean any route.
    pub fn may_be(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::NamedRoute(_), Self::Route(_)) | (Self::Route(_), Self::NamedRoute(_)) => true,
            _ => self == other,
        }
    }
}

text_id! {
    /// The SHA-256 hash of a certificate, in hexadecimal.
    Fingerprint
}
text_id! {
    /// The SHA-256 hash of a token's password, in hexadecimal.
    TokenId
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_intent_id_survives_text_and_back() {
        let id = IntentId { epoch: Epoch(17), number: 3 };
        assert_eq!(id.to_string(), "17.3");
        assert_eq!("17.3".parse(), Ok(id));
        for wrong in ["", "17", "17.", ".3", "17.3.1", "a.b", "-1.2"] {
            assert!(wrong.parse::<IntentId>().is_err(), "{wrong}");
        }
    }
}
