//! The on-premises cluster: three nodes, on both routers and on the core router. They maintain the return routes as kernel routes of
//! the core router, and follow the cloud's cluster.
//!
//! The configuration is `deploy/site.example.toml` with the lab's folders and shorter timeouts.

use super::cluster::{Pace, of_example};
use super::machine::{Machine, Service};
use super::topology::Host;
use crate::programs;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;

/// The hosts of the nodes.
pub(super) const HOSTS: [Host; 3] = [Host::Router1, Host::Router2, Host::Core];

/// The example file for operators.
const EXAMPLE: &str = include_str!("../../../../deploy/site.example.toml");

const PORT: u16 = 7_400;

/// The configuration of all nodes. Their data directories are below `hosts`, beside the file.
pub(super) fn site_toml(pace: Pace) -> String {
    of_example(EXAMPLE, pace).replace("cluster = \"vpn\" ", "cluster = \"lab\" ")
}

/// The addresses of the nodes.
pub(super) fn addresses() -> BTreeMap<Host, SocketAddr> {
    let at = |host: Host| format!("{}:{PORT}", host.address()).parse().ok();
    HOSTS.into_iter().filter_map(|host| Some((host, at(host)?))).collect()
}

/// Starts the node of a host, as its boot does. Does nothing on hosts without a node.
pub(super) fn start(host: Host, machine: &mut Machine, folder: &Path, arbiterd: &Path) -> anyhow::Result<()> {
    if !HOSTS.contains(&host) {
        return Ok(());
    }
    let home = folder.join("hosts").join(host.name());
    machine.start(Service::Arbiterd, arbiterd, |command| {
        programs::be_site_node(command, host.name(), &home, &folder.join("site.toml"));
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_node_accepts_the_file_without_a_warning() {
        for pace in [Pace::Default, Pace::Patient] {
            let text = site_toml(pace);
            for host in HOSTS {
                let loaded = arbiter_config::parse(Path::new("/x/site.toml"), &text, host.name());
                let loaded = loaded.unwrap_or_else(|refused| panic!("{refused}\n{text}"));
                assert!(loaded.warnings.is_empty(), "{:?}", loaded.warnings);
                let local = loaded.config.local;
                assert_eq!(local.data_dir, Path::new("/x/hosts").join(host.name()).join("data"));
                assert_eq!(local.follow.map(|follow| follow.cluster), Some("lab".to_owned()));
                assert_eq!(addresses()[&host].to_string(), local.address);
            }
        }
    }
}
