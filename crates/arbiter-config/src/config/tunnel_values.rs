//! The values of `[[tunnel]]`. None of them can change the structure of a file that is generated from it.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

/// DNS allows no longer host names.
const HOST_NAME_BYTES_MAX: usize = 253;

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
