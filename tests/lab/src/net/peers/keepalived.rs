//! keepalived's configuration: one VRRP instance for each route. The route points at the master.
//!
//! VRRP uses unicast, because a VPC has no multicast. keepalived needs a virtual address, so it gets one that no network uses.

use super::{Ends, HOLD, Peer, TAKE};
use crate::net::site::SiteSide;
use std::path::Path;

pub(super) const PROGRAM: &str = "/usr/sbin/keepalived";
pub(super) const ARGUMENTS: [&str; 5] =
    ["--dont-fork", "--log-console", "--vrrp", "--pid=/run/keepalived.pid", "--vrrp_pid=/run/vrrp.pid"];

/// How the virtual addresses begin.
pub(super) const VIRTUAL: &str = "10.255.0.";
/// After so many lost BFD packets a router ends its session. It is the default `fall` of Route Arbiter's BFD probes.
const MULTIPLIER: u8 = 5;

/// The configuration of one gateway. A shared address has one instance, which does not return to a repaired gateway.
pub(super) fn config(peer: Peer, own: Ends, other: Ends, folder: &Path, site: SiteSide) -> String {
    let shared = site.has_one_tunnel();
    let (gateway, side) = own;
    let name = gateway.node.name();
    let folder = folder.display();
    // With 1 % packet loss, an interval of 0.1 s is as reliable as 0.2 s: four advertisements in a row would have to be lost.
    let (global, advert) = match peer {
        Peer::KeepalivedDefault => ("", ""),
        _ => ("    vrrp_version 3\n", "    advert_int 0.1\n"),
    };
    let far_end = side.inner_router;
    let (check, track) = match peer {
        Peer::KeepalivedBest => {
            (format!("track_file tunnel {{\n    file \"{folder}/tunnel\"\n    weight 0\n}}\n"), "track_file")
        }
        // Checks run at most once a second. There are two pings, so that one lost packet does not move a route.
        Peer::KeepalivedTuned => (script("-c 2 -i 0.2 -W 0.3", far_end), "track_script"),
        _ => (script("-c 1 -W 1", far_end), "track_script"),
    };
    let mut text = format!("global_defs {{\n    router_id {name}\n    script_user root\n{global}}}\n{check}");
    let mut track = format!("    {track} {{\n        tunnel\n    }}\n");
    // keepalived's own BFD answers the router. It also gives up the routes if the session ends before the pings are missed.
    if let Some(ms) = site.bfd_ms() {
        text += &format!(
            "bfd_instance router {{\n    neighbor_ip {far_end}\n    source_ip {}\n    min_rx {ms}\n    min_tx {ms}\n\
             \x20   multiplier {MULTIPLIER}\n}}\n",
            side.inner_gateway
        );
        track += "    track_bfd {\n        router\n    }\n";
    }
    let addresses = (side.gateway_address, other.1.gateway_address);
    let first = if gateway.node < other.0.node { own } else { other };
    // A high priority shortens the wait of a backup.
    let instances = if shared {
        vec![(first, "BACKUP\n    nopreempt", 254)]
    } else {
        vec![(own, "MASTER", 150), (other, "BACKUP", 100)]
    };
    for (of_route, state, priority) in instances {
        let table = of_route.0.table;
        let notify = if shared {
            format!("notify \"{folder}/{HOLD}\"")
        } else {
            format!("notify_master \"{folder}/{TAKE} {table} {}\"", gateway.interface)
        };
        let number = 50 + of_route.0.node.number();
        text += &format!(
            "vrrp_instance {} {{\n    state {state}\n    interface eth0\n    virtual_router_id {number}\n\
             \x20   priority {priority}\n{advert}    unicast_src_ip {}\n    unicast_peer {{\n        {}\n    }}\n\
             \x20   virtual_ipaddress {{\n        {VIRTUAL}{number}/32 dev lo\n    }}\n\
             {track}    {notify}\n}}\n",
            of_route.0.route, addresses.0, addresses.1,
        );
    }
    text
}

fn script(options: &str, far_end: &str) -> String {
    format!("vrrp_script tunnel {{\n    script \"/usr/bin/ping -n {options} {far_end}\"\n}}\n")
}

#[cfg(test)]
mod tests {
    use super::super::pair;
    use super::*;
    use crate::net::topology::Host;

    #[test]
    fn a_gateway_is_master_of_its_own_route_and_takes_the_other_to_itself() {
        let (own, other) = pair(Host::Strongswan2).unwrap();
        let text = config(Peer::KeepalivedDefault, own, other, Path::new("/x"), SiteSide::IpSla);
        assert!(text.contains("vrrp_instance private-2 {\n    state MASTER\n"), "{text}");
        assert!(text.contains("notify_master \"/x/take.sh rtb-4b8f522f eni-2d75e606\""), "{text}");
        assert!(text.contains("notify_master \"/x/take.sh rtb-468f5222 eni-2d75e606\""), "{text}");
        assert!(!text.contains("advert_int"), "{text}");
        let best = config(Peer::KeepalivedBest, own, other, Path::new("/x"), SiteSide::Bfd50);
        assert!(best.contains("track_file tunnel {\n    file \"/x/tunnel\"\n    weight 0"), "{best}");
        assert!(
            best.contains("min_tx 50\n") && best.contains("track_bfd") && !text.contains("bfd"),
            "{best}"
        );
        assert!(best.contains("advert_int 0.1") && best.contains("vrrp_version 3"), "{best}");
    }
}
