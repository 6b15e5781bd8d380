//! Direct Connect: a private line between the VPC's virtual private gateway and the core router, beside the tunnels.
//!
//! The cluster's configuration is `deploy/direct-connect.example.toml`.

use super::cluster::{self, Pace};
use super::machine::{Machine, Pids};
use super::meter::socket_in;
use super::scenarios;
use super::topology::{Host, LINE, LINE_PROBE, SITE_NET};
use crate::reference::GATEWAYS;
use crate::world::{Act, Destination, Refusal, Target, World};
use tokio::task::JoinSet;

const EXAMPLE: &str = include_str!("../../../../deploy/direct-connect.example.toml");

/// The name of the line's path and of its probe.
pub(super) const PATH: &str = "direct-connect";
/// The id of the virtual private gateway.
pub(super) const VGW: &str = "vgw-0a1b2c3d";

/// The send buffer of the transfer that slows the line down. With it, 40 to 80 kB wait in the line's queue.
const TRANSFER_BYTES: usize = 65_536;

/// The configuration of all nodes.
pub(super) fn cluster_toml(pace: Pace) -> String {
    cluster::of_example(EXAMPLE, pace) + &scenarios::section()
}

/// The reference case with a virtual private gateway. Both routes point at it, and it propagates the same destination.
pub(super) fn world() -> Result<World, Refusal> {
    let (mut world, act, site) = (World::reference(), Act::by_hand(0), Destination::parse(SITE_NET)?);
    world.gateways.insert(VGW.to_owned());
    for gateway in GATEWAYS {
        world.propagate_route(act, gateway.table, &site, Target::of_id(VGW))?;
        world.set_route(act, gateway.table, &site, Target::of_id(VGW))?;
    }
    Ok(world)
}

/// Gives the core router the address that the nodes probe. Its answers always use the line.
pub(super) async fn prepare(core: &Machine) -> anyhow::Result<()> {
    core.ip(&[
        format!("address add {LINE_PROBE}/32 dev lo"),
        format!("route add default via {} table 100", LINE.0.ip()),
        format!("rule add from {LINE_PROBE} lookup 100"),
    ])
    .await
}

/// A large transfer towards the data centre. Other packets wait behind it, and none is lost. So a delay needs no netem in the kernel.
#[derive(Debug)]
pub(super) struct Transfer(JoinSet<()>);

impl Transfer {
    /// Limits the line to a rate as `tc` writes it, and fills it.
    pub async fn start(vgw: &Machine, pids: &Pids, rate: &str) -> anyhow::Result<Self> {
        let limit =
            format!("qdisc replace dev {} root tbf rate {rate} burst 4k limit 1m\n", LINE.0.interface);
        vgw.run(&["tc", "-batch", "-"], &limit).await?;
        let (from, to) = (format!("{}:0", LINE.0.ip()), format!("{}:9", LINE.1.ip()));
        let socket = socket_in(pids, Host::Vgw, from.parse()?, to.parse()?)?;
        socket2::SockRef::from(&socket).set_send_buffer_size(TRANSFER_BYTES)?;
        let mut task = JoinSet::new();
        task.spawn(async move {
            loop {
                // Nobody listens there, and the core router says so now and then.
                let _ = socket.send(&[0; 1_400]).await;
            }
        });
        Ok(Self(task))
    }

    /// Ends the transfer and the limit.
    pub async fn end(mut self, vgw: &Machine) -> anyhow::Result<()> {
        self.0.shutdown().await;
        vgw.run(&["tc", "qdisc", "del", "dev", LINE.0.interface, "root"], "").await.map(|_| ())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::reference::Node;
    use std::path::Path;

    #[test]
    fn every_node_accepts_the_example_without_a_warning_and_prefers_the_line() {
        for text in [EXAMPLE, &cluster_toml(Pace::Default)] {
            for node in Node::ALL {
                let loaded = arbiter_config::parse(Path::new("/x/cluster.toml"), text, node.name());
                let loaded = loaded.unwrap_or_else(|refused| panic!("{refused}\n{text}"));
                assert!(loaded.warnings.is_empty(), "{:?}", loaded.warnings);
                let homes: Vec<_> =
                    loaded.config.policy.routes.iter().map(|it| it.paths[0].as_str()).collect();
                assert_eq!(homes, [PATH; 2]);
            }
        }
        for target in [VGW, LINE_PROBE] {
            assert!(EXAMPLE.contains(&format!("target = \"{target}\"")), "{target}");
        }
    }
}
