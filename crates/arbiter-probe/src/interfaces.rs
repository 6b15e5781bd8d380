//! Through which network interface this host sends a packet.

use arbiter_core::destination::Destination;
use arbiter_core::policy::Probe;
use std::net::IpAddr;

/// The kernel's main routing table.
pub struct Interfaces(String);

/// From a text in the form of `/proc/net/route`.
impl From<String> for Interfaces {
    fn from(table: String) -> Self {
        Self(table)
    }
}

impl Interfaces {
    /// Without `/proc`, nothing is known.
    pub fn read() -> Self {
        Self(std::fs::read_to_string("/proc/net/route").unwrap_or_default())
    }

    /// The interface of the tunnel that a probe takes. `None` if it has none of its own.
    pub fn of(&self, probe: &Probe) -> Option<String> {
        match (&probe.interface, probe.target) {
            (Some(name), _) => Some(name.clone()),
            (None, IpAddr::V4(target)) => tunnel_interface(&self.0, u32::from(target)),
            // The kernel shows the routes of IPv6 in another form. There, `interface` of the probe names the tunnel's.
            (None, IpAddr::V6(_)) => None,
        }
    }

    /// The networks of a path for which its probes don't speak, each with the reason.
    pub fn unprobed(&self, networks: &[Destination], probes: &[&Probe]) -> Vec<String> {
        self.unprobed_if(networks, probes, has_peers)
    }

    fn unprobed_if(
        &self,
        networks: &[Destination],
        probes: &[&Probe],
        has_peers: fn(&str) -> bool,
    ) -> Vec<String> {
        let probed: Vec<String> = probes.iter().filter_map(|probe| self.of(probe)).collect();
        let one = |network: &Destination| {
            let interface = tunnel_interface(&self.0, network.ipv4()?.0.into())?;
            if !probed.is_empty() && !probed.contains(&interface) {
                return Some(format!("{network} is behind {interface}, and the probes take {}", probed[0]));
            }
            let is_probed = probes.iter().any(|probe| probe.targets().all(|target| network.contains(target)));
            let is_unclear = networks.len() > 1 && !is_probed && has_peers(&interface);
            is_unclear
                .then(|| format!("{network} may be behind another peer of {interface} than the probed hosts"))
        };
        networks.iter().filter_map(one).collect()
    }
}

/// Whether an interface can have several tunnels, as one of WireGuard can. Only root may ask which networks each has.
fn has_peers(interface: &str) -> bool {
    let folder = std::path::Path::new("/sys/class/net").join(interface);
    let is_wireguard =
        std::fs::read_to_string(folder.join("uevent")).is_ok_and(|it| it.contains("DEVTYPE=wireguard"));
    is_wireguard || folder.join("tun_flags").exists()
}

/// The interface of the most specific route to the address, unless it is also that of a default route. The table has the columns `Iface`,
/// `Destination`, `Gateway`, `Flags`, `RefCnt`, `Use`, `Metric`, `Mask`; the addresses are in the byte order of the host.
fn tunnel_interface(table: &str, target: u32) -> Option<String> {
    let number =
        |text: &str| u32::from_str_radix(text, 16).ok().map(|raw| u32::from_be_bytes(raw.to_ne_bytes()));
    let routes = table.lines().skip(1).filter_map(|line| {
        let columns: Vec<&str> = line.split_whitespace().collect();
        Some((number(columns.get(7)?)?, number(columns.get(1)?)?, *columns.first()?))
    });
    let routes: Vec<(u32, u32, &str)> = routes.collect();
    let fits = routes.iter().filter(|(mask, destination, _)| target & mask == *destination);
    let (_, _, name) = fits.max_by_key(|(mask, _, _)| *mask)?;
    let is_default = routes.iter().any(|(mask, _, of)| *mask == 0 && of == name);
    (!is_default && *name != "lo").then(|| (*name).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::table::tests::probe;

    fn table() -> String {
        let line = |name: &str, destination: [u8; 4], mask: [u8; 4]| {
            let raw = |address| u32::from_ne_bytes(address);
            format!("{name}\t{:08X}\t00000000\t0001\t0\t0\t0\t{:08X}\t0\t0\t0\n", raw(destination), raw(mask))
        };
        let site = |name, number| line(name, [10, number, 0, 0], [255, 255, 0, 0]);
        let own = [line("eth0", [0; 4], [0; 4]), line("eth0", [172, 16, 1, 0], [255, 255, 255, 0])];
        format!(
            "Iface\tDestination\n{}",
            own.concat() + &site("wg0", 10) + &site("wg0", 20) + &site("ipsec1", 30)
        )
    }

    #[test]
    fn only_an_interface_of_tunnels_alone_counts() {
        let of = |address: [u8; 4]| tunnel_interface(&table(), u32::from_be_bytes(address));
        assert_eq!(of([10, 30, 0, 1]), Some("ipsec1".to_owned()));
        assert_eq!([of([172, 16, 1, 9]), of([10, 40, 0, 1])], [None, None], "other traffic uses it too");
        assert_eq!(tunnel_interface("", 0), None);
    }

    #[test]
    fn a_probe_speaks_only_for_its_own_tunnel() {
        let ping = Probe { target: [10, 10, 0, 1].into(), ..probe("ping") };
        let unprobed = |numbers: &[u8], has_peers| {
            let networks: Vec<_> =
                numbers.iter().map(|it| Destination::parse(&format!("10.{it}.0.0/16")).unwrap()).collect();
            Interfaces(table()).unprobed_if(&networks, &[&ping], has_peers).join("; ")
        };
        assert_eq!(unprobed(&[10, 20, 40], |_| false), "");
        assert_eq!(unprobed(&[10, 30], |_| false), "10.30.0.0/16 is behind ipsec1, and the probes take wg0");
        assert_eq!(
            unprobed(&[10, 20], |_| true),
            "10.20.0.0/16 may be behind another peer of wg0 than the probed hosts"
        );
    }
}
