//! Writes the configuration of both ends of an IPsec tunnel: strongSwan on the gateway, and strongSwan or Cisco IOS XE on
//! its peer.
//!
//! [`render`] returns texts and has no side effects. `arbiterctl tunnels render` writes them to files. The types of
//! `arbiter-config` guarantee that no value can change the structure of a file. [`preflight`] reads this host, and finds what older
//! files and instructions have left there.

mod announcement;
mod bfd;
mod bgp;
mod bird;
mod cisco;
mod conntrack;
mod file;
mod install;
mod leaks;
mod link;
mod linux;
mod nftables;
mod secret;
mod socket_group;
mod swanctl;
mod tunnel;
mod watch;

use arbiter_core::health::Alarm;
use arbiter_core::ids::NodeId;
use arbiter_core::policy::Policy;

pub use arbiter_config::{IkeId, TunnelName};
pub use file::{LEGACY_WARNING, MARK, RenderedFile};
pub use link::{Link, render_link};
pub use secret::{BadSecret, BadSecretFile, Secret};
pub use tunnel::{End, Peering, Side, Tunnel};

/// All files for one end of the tunnel. An end that [`Tunnel::ends`] does not list has none.
pub fn render(tunnel: &Tunnel, end: End, secret: &Secret) -> Vec<RenderedFile> {
    if !tunnel.ends().contains(&end) {
        return Vec::new();
    }
    match end {
        End::Gateway | End::StrongSwan => {
            let host = tunnel::Host::of(tunnel, end);
            let mut files = vec![install::file(&host)];
            files.extend(swanctl::files(&host, secret));
            files.extend(linux::files(&host));
            files.extend(nftables::files(&host));
            files.extend(conntrack::files(&host));
            files.extend(watch::files(&host));
            files
        }
        End::Cisco if cisco::is_tracked(tunnel) => vec![cisco::file(tunnel, secret), cisco::bfd(tunnel)],
        End::Cisco => vec![cisco::file(tunnel, secret)],
    }
}

/// The routing of the router at the far end of `tunnel`, which is one of `all`. These files are the same for all tunnels of that router.
pub fn render_routing(tunnel: &Tunnel, all: &[Tunnel], end: End) -> Vec<RenderedFile> {
    let own: Vec<&Tunnel> =
        all.iter().filter(|other| other.has_same_router(tunnel) && other.ends().len() > 1).collect();
    let with_bgp = bgp::Router::of(&own);
    match end {
        End::Gateway => Vec::new(),
        End::StrongSwan => bird::files(&own).into_iter().chain(with_bgp.iter().map(bgp::frr)).collect(),
        End::Cisco => with_bgp.iter().map(bgp::cisco).collect(),
    }
}

/// The alarms about the tunnels of this host, which is that of the node `me`.
pub fn preflight(me: NodeId, policy: &Policy) -> Vec<Alarm> {
    let Some(gateway) = policy.gateway_of_node(me) else { return Vec::new() };
    let node = policy.node_name(me);

    [leaks::alarms(&node, gateway, policy), socket_group::alarms(&node)].concat()
}
