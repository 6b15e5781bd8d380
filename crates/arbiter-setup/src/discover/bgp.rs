//! What the gateways of a new cluster announce by BGP.

use super::found::Found;
use anyhow::ensure;
use arbiter_core::policy::Bgp;
use arbiter_core::route_table::Source;
use arbiter_ec2::VpcTable;
use std::collections::BTreeSet;

#[derive(Debug, Clone, Copy)]
pub struct AsNumbers {
    pub gateways: u32,
    pub routers: u32,
}

/// # Errors
/// The gateways have no tunnels of their own.
pub(super) fn add(found: &mut Found, numbers: AsNumbers, tables: &[VpcTable]) -> anyhow::Result<()> {
    ensure!(
        !found.is_nat && found.address.is_none(),
        "BGP needs a tunnel from each gateway: leave out `--asn` and `--peer-asn`"
    );

    let local = tables.iter().flat_map(|table| &table.routes).filter(|route| route.source == Source::Local);
    let networks: BTreeSet<_> =
        local.map(|route| route.destination.clone()).filter(|network| network.ipv4().is_some()).collect();
    found.bgp = Some(Bgp {
        asn: numbers.gateways,
        peer_asn: numbers.routers,
        networks: Vec::from_iter(networks),
        secret: None,
    });

    found.assumed.push(
        "the host that each gateway pings is its BGP neighbour, at the far end of the tunnel".to_owned(),
    );
    Ok(())
}
