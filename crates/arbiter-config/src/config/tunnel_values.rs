//! The values of `[[tunnel]]`. None of them can change the structure of a file that is generated from it.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr};
use std::str::FromStr;

/// DNS allows no longer host names.
const HOST_NAME_BYTES_MAX: usize = 253;

/// An IPv4 address with its prefix length: a network, or the address of an interface.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ipv4Net {
    pub address: Ipv4Addr,
    /// At most 32.
    prefix_len: u8,
}

impl Ipv4Net {
    /// `None` if the prefix is longer than an address.
    pub fn new(address: Ipv4Addr, prefix_len: u8) -> Option<Self> {
        (prefix_len <= 32).then_some(Self { address, prefix_len })
    }

    pub const fn prefix_len(self) -> u8 {
        self.prefix_len
    }

    /// As routers write the prefix length, for example `255.255.0.0`.
    pub fn mask(self) -> Ipv4Addr {
        u32::MAX.checked_shl(32 - u32::from(self.prefix_len)).unwrap_or(0).into()
    }

    /// The same without host bits.
    pub fn network(self) -> Self {
        Self { address: (u32::from(self.address) & u32::from(self.mask())).into(), ..self }
    }

    pub fn contains(self, address: Ipv4Addr) -> bool {
        Self { address, ..self }.network() == self.network()
    }

    /// Whether the two have an address in common.
    pub fn overlaps(self, other: Self) -> bool {
        self.contains(other.address) || other.contains(self.address)
    }

    /// Whether this has all addresses of the other one.
    pub fn covers(self, other: Self) -> bool {
        self.contains(other.address) && self.prefix_len <= other.prefix_len
    }

    /// The two networks with the next longer prefix. `None` for a single address.
    pub fn halves(self) -> Option<[Self; 2]> {
        let lower = Self::new(self.network().address, self.prefix_len + 1)?;
        let upper = Self { address: lower.address | (lower.mask() & !self.mask()), ..lower };
        Some([lower, upper])
    }

    /// The addresses that an interface in this network can have, beginning with the lowest.
    pub fn hosts(self) -> impl Iterator<Item = Ipv4Addr> {
        let first = u32::from(self.network().address);
        let last = first | !u32::from(self.mask());
        // Only longer prefixes have neither an address for the network nor one for broadcasts.
        let reserved = u32::from(self.prefix_len < 31);
        (first + reserved..=last - reserved).map(Ipv4Addr::from)
    }
}

impl From<Ipv4Addr> for Ipv4Net {
    fn from(address: Ipv4Addr) -> Self {
        Self { address, prefix_len: 32 }
    }
}

impl FromStr for Ipv4Net {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let (address, prefix_len) = text.split_once('/').ok_or(())?;
        let prefix_len = prefix_len.parse().map_err(drop)?;
        Self::new(address.parse().map_err(drop)?, prefix_len).ok_or(())
    }
}

impl fmt::Display for Ipv4Net {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.address, self.prefix_len)
    }
}

/// How one end of a tunnel identifies itself by IKE.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IkeId(Id);

#[derive(Debug, Clone, PartialEq, Eq)]
enum Id {
    Address(IpAddr),
    /// Letters, digits, `.`, `-` and `_`.
    HostName(String),
}

impl IkeId {
    /// `None` if it is a host name.
    pub const fn address(&self) -> Option<IpAddr> {
        match self.0 {
            Id::Address(address) => Some(address),
            Id::HostName(_) => None,
        }
    }
}

impl From<IpAddr> for IkeId {
    fn from(address: IpAddr) -> Self {
        Self(Id::Address(address))
    }
}

impl FromStr for IkeId {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        if let Ok(address) = text.parse::<IpAddr>() {
            return Ok(address.into());
        }
        let fits = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_');
        let is_name = text.starts_with(|c: char| c.is_ascii_alphanumeric())
            && text.len() <= HOST_NAME_BYTES_MAX
            && text.chars().all(fits);
        if is_name { Ok(Self(Id::HostName(text.to_owned()))) } else { Err(()) }
    }
}

impl fmt::Display for IkeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Id::Address(address) => address.fmt(f),
            Id::HostName(name) => name.fmt(f),
        }
    }
}

/// The name of a tunnel in files, in `swanctl` and on routers. It consists of letters, digits, `-` and `_`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct TunnelName(String);

impl TunnelName {
    /// The name for a path: other characters become `-`. `swanctl` does not accept the `.` that a path may have.
    pub fn of(path: &str) -> Self {
        let fits = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_');
        let name: String = path.chars().map(|c| if fits(c) { c } else { '-' }).collect();
        Self(if name.is_empty() { "-".to_owned() } else { name })
    }
}

impl fmt::Display for TunnelName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn net(text: &str) -> Ipv4Net {
        text.parse().unwrap()
    }

    #[test]
    fn networks_are_compared_by_their_prefix() {
        assert_eq!(net("10.10.3.7/16").network(), net("10.10.0.0/16"));
        assert_eq!(net("10.10.3.7/0").network(), net("0.0.0.0/0"));
        assert_eq!(net("10.10.0.0/20").mask(), Ipv4Addr::new(255, 255, 240, 0));
        for (one, other, overlap) in [
            ("10.10.0.0/16", "10.10.4.0/24", true),
            ("10.10.0.0/16", "10.11.0.0/16", false),
            ("0.0.0.0/0", "10.11.0.0/32", true),
        ] {
            let (one, other) = (net(one), net(other));
            assert_eq!((one.overlaps(other), other.overlaps(one)), (overlap, overlap), "{one} {other}");
        }
        for wrong in ["", "10.10.0.0", "10.10.0.0/33", "10.10/16", "::/0", "10.10.0.0/-1"] {
            assert!(wrong.parse::<Ipv4Net>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_network_has_two_halves() {
        assert_eq!(net("172.16.3.0/24").halves(), Some([net("172.16.3.0/25"), net("172.16.3.128/25")]));
        assert_eq!(net("0.0.0.0/0").halves(), Some([net("0.0.0.0/1"), net("128.0.0.0/1")]));
        assert_eq!(net("172.16.3.1/32").halves(), None);
    }

    #[test]
    fn hosts_exclude_the_network_and_the_broadcast_address() {
        let hosts = |text| net(text).hosts().map(|host| host.to_string()).collect::<Vec<_>>();
        assert_eq!(hosts("169.254.100.2/30"), ["169.254.100.1", "169.254.100.2"]);
        assert_eq!(hosts("169.254.100.2/31"), ["169.254.100.2", "169.254.100.3"]);
        assert_eq!(hosts("169.254.100.2/32"), ["169.254.100.2"]);
        assert_eq!(net("0.0.0.0/0").hosts().next(), Some(Ipv4Addr::new(0, 0, 0, 1)));
    }

    #[test]
    fn an_identity_is_an_address_or_a_host_name() {
        for (text, is_address) in
            [("54.223.192.238", true), ("2001:db8::1", true), ("router-1.example.org", false)]
        {
            let id: IkeId = text.parse().unwrap();
            assert_eq!((id.to_string().as_str(), id.address().is_some()), (text, is_address));
        }
        for wrong in ["", "a b", "a\"b", "%any", "@a", "a}", "-a", "a\nb", "é"] {
            assert!(wrong.parse::<IkeId>().is_err(), "{wrong:?}");
        }
    }

    #[test]
    fn a_tunnel_is_named_like_its_path() {
        for (path, name) in [("tunnel-1", "tunnel-1"), ("a.b", "a-b"), ("a {\n\"é", "a-----"), ("", "-")] {
            assert_eq!(TunnelName::of(path).to_string(), name, "{path:?}");
        }
    }
}
