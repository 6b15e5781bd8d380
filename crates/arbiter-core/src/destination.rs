//! Route destinations: whether two texts mean the same one, and whether one is inside another.

use ipnet::{IpNet, Ipv4Net};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::net::IpAddr;

/// The destination of a route: an IPv4 or IPv6 network, or a prefix list (`pl-…`).
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub enum Destination {
    /// A network, without host bits, as EC2 stores it.
    Network(IpNet),
    /// A managed prefix list. The route table's description does not show what it contains.
    PrefixList(String),
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{0}` is not a route destination: expected an IPv4 or IPv6 CIDR or a prefix list, as in `10.10.0.0/16`, `2001:db8::/32`, `pl-0123abcd`"
)]
pub struct NotADestination(String);

impl Destination {
    /// Reads a destination as it is written in the policy or by EC2.
    ///
    /// # Errors
    /// It is neither a network nor a prefix list.
    pub fn parse(text: &str) -> Result<Self, NotADestination> {
        if text.starts_with("pl-") {
            return Ok(Self::PrefixList(text.to_owned()));
        }
        let network: IpNet = text.parse().map_err(|_| NotADestination(text.to_owned()))?;
        Ok(Self::Network(network.trunc()))
    }

    /// The destination that has only this address.
    pub fn of(address: IpAddr) -> Self {
        Self::Network(address.into())
    }

    /// Whether an address is in it. Always false for a prefix list, because its content is not known here.
    pub fn contains(&self, address: IpAddr) -> bool {
        matches!(self, Self::Network(network) if network.contains(&address))
    }

    /// Whether it contains all addresses of an IP version.
    pub fn is_everything(&self) -> bool {
        matches!(self, Self::Network(network) if network.prefix_len() == 0)
    }

    /// `None` if it is no IPv4 network.
    pub fn ipv4(&self) -> Option<Ipv4Net> {
        match self {
            Self::Network(IpNet::V4(network)) => Some(*network),
            _ => None,
        }
    }

    /// Whether `other` is a smaller network inside this one. Always false for a prefix list, because its content is not
    /// known here.
    pub fn strictly_contains(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Network(outer), Self::Network(inner)) => outer != inner && outer.contains(inner),
            _ => false,
        }
    }

    /// Whether the two have an address in common. A prefix list overlaps only itself, because its content is not known
    /// here.
    pub fn overlaps(&self, other: &Self) -> bool {
        self == other || self.strictly_contains(other) || other.strictly_contains(self)
    }

    /// The length of the prefix: the longer, the more specific. Zero for a prefix list.
    pub fn prefix_len(&self) -> u8 {
        match self {
            Self::Network(network) => network.prefix_len(),
            Self::PrefixList(_) => 0,
        }
    }
}

impl From<Ipv4Net> for Destination {
    fn from(network: Ipv4Net) -> Self {
        Self::Network(network.trunc().into())
    }
}

impl From<Destination> for String {
    fn from(destination: Destination) -> Self {
        destination.to_string()
    }
}

impl TryFrom<String> for Destination {
    type Error = NotADestination;

    fn try_from(text: String) -> Result<Self, NotADestination> {
        Self::parse(&text)
    }
}

impl fmt::Display for Destination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Network(network) => write!(f, "{network}"),
            Self::PrefixList(id) => f.write_str(id),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn destination(text: &str) -> Destination {
        Destination::parse(text).unwrap()
    }

    #[test]
    fn two_spellings_of_one_network_are_the_same_destination() {
        assert_eq!(destination("10.10.3.7/16"), destination("10.10.0.0/16"));
        assert_eq!(destination("2001:DB8:0::/32"), destination("2001:db8::/32"));
        assert_eq!(destination("0.0.0.0/0").to_string(), "0.0.0.0/0");
        assert_eq!(destination("2001:DB8:0::1/32").to_string(), "2001:db8::/32");
        assert_ne!(destination("::/0"), destination("0.0.0.0/0"));
        assert_eq!(destination("10.10.3.7/16").ipv4(), "10.10.0.0/16".parse().ok());
        assert_eq!(["2001:db8::/32", "pl-1"].map(|text| destination(text).ipv4()), [None, None]);
    }

    #[test]
    fn only_a_longer_prefix_of_the_same_family_lies_inside() {
        let ours = destination("10.10.0.0/16");
        for (inner, inside) in [
            ("10.10.4.0/24", true),
            ("10.10.0.0/17", true),
            ("10.10.0.0/16", false),
            ("10.0.0.0/8", false),
            ("10.11.0.0/24", false),
            ("::/96", false),
            ("pl-1", false),
        ] {
            assert_eq!(ours.strictly_contains(&destination(inner)), inside, "{inner}");
        }
        assert!(destination("::/0").strictly_contains(&destination("2001:db8::/32")));
        assert!(!destination("pl-1").strictly_contains(&destination("10.10.4.0/24")));
    }

    #[test]
    fn an_address_lies_in_the_networks_of_its_own_family() {
        for (network, address, inside) in [
            ("10.10.0.0/16", "10.10.255.1", true),
            ("10.10.0.0/16", "10.11.0.1", false),
            ("0.0.0.0/0", "203.0.113.7", true),
            ("0.0.0.0/0", "2001:db8::1", false),
            ("2001:db8::/32", "2001:db8::1", true),
            ("pl-1", "10.10.0.1", false),
        ] {
            let address = address.parse().unwrap();
            assert_eq!(destination(network).contains(address), inside, "{network} {address}");
        }
    }

    #[test]
    fn destinations_overlap_if_one_contains_the_other() {
        for (one, other, overlap) in [
            ("10.10.0.0/16", "10.10.4.0/24", true),
            ("10.10.0.0/16", "10.10.0.0/16", true),
            ("10.10.0.0/16", "10.11.0.0/16", false),
            ("0.0.0.0/0", "::/0", false),
            ("pl-1", "pl-1", true),
            ("pl-1", "0.0.0.0/0", false),
        ] {
            let (one, other) = (destination(one), destination(other));
            assert_eq!((one.overlaps(&other), other.overlaps(&one)), (overlap, overlap), "{one} {other}");
        }
        assert_eq!(Destination::of("10.10.3.4".parse().unwrap()), destination("10.10.3.4/32"));
        assert_eq!(Destination::of("2001:db8::1".parse().unwrap()), destination("2001:db8::1/128"));
    }

    #[test]
    fn other_texts_are_refused() {
        for wrong in ["", "10.10.0.0", "10.10.0.0/33", "10.10/16", "::/129", "10.10.0.0/-1", "eni-1"] {
            assert!(Destination::parse(wrong).is_err(), "{wrong}");
        }
    }
}
