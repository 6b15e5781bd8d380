//! What the demo runs in: the EC2 endpoint, the three processes, and simulated connections, tunnels and hosts.

use super::active_faults::ActiveFaults;
use super::golden::GoldenOutput;
use super::outcome::Permissions;
use super::settings::{CLUSTER, SETTINGS};
use super::watch::Watch;
use crate::endpoint::{EndpointHandle, EndpointSettings};
use crate::faults::{Effect, Fault};
use crate::iam::{IamPolicy, Roles};
use crate::loopback::{Addresses, Launcher, Layout, Lines, Loopback, Target, probe};
use crate::people::{ADMIN, Person};
use crate::reference::{GATEWAY_1, GATEWAY_2, GATEWAYS, Gateway, Node, probe_of};
use crate::world::{
    Act, Change, Destination, INSTANCE_2, InstanceState, ON_PREMISES, Refusal, SpotType, StopBehaviour,
    Target as RouteTarget, What, World,
};
use anyhow::Context;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use tokio::sync::{Mutex, broadcast};

/// The duration of one EC2 call, in milliseconds, as measured with the real EC2.
pub(super) const EC2_LATENCY_MS: u64 = 150;

/// Everything that runs in the demo.
#[derive(Debug)]
pub(super) struct Environment {
    pub endpoint: EndpointHandle,
    /// The nodes' permissions in EC2.
    allowed: IamPolicy,
    pub launcher: Launcher,
    /// Who has run `arbiterd init`.
    pub admin: Person,
    folder: PathBuf,
    pub watch: Watch,
    pub addresses: Addresses,
    pub golden: GoldenOutput,
    lines: Lines,
    /// The far end of each gateway's tunnel.
    tunnels: [Target; 2],
    hosts: Hosts,
    faults: Mutex<ActiveFaults>,
}

impl Environment {
    /// The permissions that the nodes have in EC2, and which of them they have used.
    pub fn permissions(&self) -> Permissions {
        Permissions::of(&self.allowed.actions(), self.endpoint.roles().uses())
    }

    /// Sets everything up in `folder`, without starting a node. Both routes are wrong: each points at the other zone's gateway.
    pub async fn set_up(
        bin_dir: &Path,
        folder: &Path,
        bless: Option<PathBuf>,
        save_pages: Option<PathBuf>,
    ) -> anyhow::Result<Self> {
        let mut world = World::reference();
        let destination =
            Destination::parse(ON_PREMISES).map_err(|refusal| anyhow::anyhow!("{refusal:?}"))?;
        for (gateway, other) in [(GATEWAY_1, GATEWAY_2), (GATEWAY_2, GATEWAY_1)] {
            let route = world
                .tables
                .get_mut(gateway.table)
                .and_then(|table| table.routes.iter_mut().find(|route| route.destination == destination));
            let route = route.context("the reference case has a route in each table")?;
            route.target = RouteTarget::Interface(other.interface.to_owned());
        }
        // Only a gateway on Spot needs every action of the policy.
        world.set_spot(INSTANCE_2, Some(SpotType::Persistent))?;
        let log_file = Some(folder.join("calls.jsonl"));
        // Exactly the permissions that operators give to their nodes.
        let allowed = IamPolicy::of_nodes()?;
        let roles = Roles::of_callers(Node::ALL.map(Node::access_key), &allowed);
        let settings = EndpointSettings { world, log_file, roles, ..EndpointSettings::default() };

        let hosts = Hosts::start()?;
        let layout = Layout { status_ports: true, relays: true, ..Layout::new(SETTINGS, hosts.probes()) };
        let Loopback { ec2: endpoint, launcher, addresses, lines, tunnels } =
            Loopback::prepare(&layout, settings, bin_dir, folder).await?;
        let latency = Effect::Latency { before_ms: EC2_LATENCY_MS / 2, after_ms: EC2_LATENCY_MS / 2 };
        endpoint.faults().set_permanent(Fault::on("*", latency))?;

        let admin = Person::named(ADMIN, folder, bin_dir);
        admin.init(folder).await?;
        let golden = GoldenOutput::new(bin_dir, admin.clone(), &addresses, bless, save_pages)?;
        let watch = Watch::start(&addresses.by_node())?;
        watch.ask_as(&admin.credentials()?, CLUSTER)?;

        let folder = folder.to_owned();
        let faults = Mutex::default();
        Ok(Self {
            endpoint,
            allowed,
            launcher,
            admin,
            folder,
            watch,
            addresses,
            golden,
            lines,
            tunnels,
            hosts,
            faults,
        })
    }

    /// Lets each node join by its token, and starts it.
    pub async fn join_nodes(&self) -> anyhow::Result<()> {
        self.admin.join(Node::Witness, &self.folder).await?;
        self.launcher.start(Node::Witness)?;

        for node in Node::GATEWAYS {
            self.admin.join(node, &self.folder).await?;
        }
        Node::GATEWAYS.into_iter().try_for_each(|node| self.launcher.start(node))
    }

    /// Changes the active faults. They are in effect when this returns.
    pub async fn set_faults(&self, change: impl FnOnce(&mut ActiveFaults)) -> anyhow::Result<()> {
        let mut faults = self.faults.lock().await;
        change(&mut faults);
        self.lines.cut(|from, to| faults.is_cut(from, to));

        // All at the same time, because each change can take a quarter of a second.
        let gateways = self.hosts.gateways.iter().map(|((a, b), target)| (target, faults.is_cut(*a, *b)));
        let tunnels = Node::GATEWAYS.into_iter().flat_map(|node| {
            let silent = faults.is_tunnel_silent(node);
            [&self.tunnels, &self.hosts.behind_routers].map(|targets| (&targets[node.index()], silent))
        });
        let orders = gateways.chain(tunnels).map(|(target, silent)| target.set_silent(silent));
        futures::future::try_join_all(orders)
            .await
            .context("a simulated connection can't be cut or repaired")?;
        Ok(())
    }

    /// Changes the simulated AWS account directly, without an EC2 call.
    fn edit(&self, change: impl FnOnce(&mut World, Act) -> Result<(), Refusal>) -> anyhow::Result<()> {
        self.endpoint.world().edit(change).map_err(|refusal| anyhow::anyhow!("{refusal:?}"))
    }

    /// A host dies without notice: its peers don't even see the end of their connections.
    pub async fn kill_host(&self, gateway: Gateway) -> anyhow::Result<()> {
        self.set_faults(|faults| faults.set_dead(gateway.node, true)).await?;
        self.launcher.kill(gateway.node).await?;
        // For EC2, a dead host is a running instance that fails its status checks.
        let impair = |world: &mut World, _| world.set_impaired(gateway.instance, Some(true), None);
        self.edit(impair)
    }

    /// With `held`, the next stop of this gateway does not end until this is called again. So even a slow machine can check the output
    /// of `arbiterctl` during the stop.
    pub fn hold_stop(&self, gateway: Gateway, held: bool) -> anyhow::Result<()> {
        let stop = if held { StopBehaviour::Stuck } else { StopBehaviour::Normal };
        let set = |world: &mut World, act| world.set_stop_behaviour(act, gateway.instance, stop);
        self.edit(set)
    }

    /// Lets hosts follow their instances: a host dies when EC2 stops its instance, and boots with its node when EC2 has started it.
    /// Runs until an error occurs.
    pub async fn sync_hosts(&self, mut changes: broadcast::Receiver<Change>) -> anyhow::Result<!> {
        loop {
            let change = match changes.recv().await {
                Ok(change) => change,
                Err(broadcast::error::RecvError::Lagged(lost)) => {
                    anyhow::bail!("{lost} changes of EC2's state were missed")
                }
                Err(broadcast::error::RecvError::Closed) => anyhow::bail!("the endpoint has ended"),
            };
            let What::Instance { instance, before, after } = change.what else { continue };
            let Some(gateway) = GATEWAYS.into_iter().find(|it| it.instance == instance) else {
                continue;
            };
            match after {
                InstanceState::Running => {
                    // It has rebooted.
                    if before == after {
                        self.launcher.kill(gateway.node).await?;
                    }
                    self.set_faults(|faults| faults.set_dead(gateway.node, false)).await?;
                    self.launcher.start(gateway.node)?;
                }
                InstanceState::Pending => {}
                _ => {
                    self.set_faults(|faults| faults.set_dead(gateway.node, true)).await?;
                    self.launcher.kill(gateway.node).await?;
                }
            }
        }
    }

    /// After a failed step: repairs all faults, boots every host and starts every node, for the next step.
    pub async fn restore(&self) -> anyhow::Result<()> {
        let boot = |world: &mut World, act| {
            for gateway in GATEWAYS {
                world.set_impaired(gateway.instance, Some(false), Some(false))?;
                world.set_stop_behaviour(act, gateway.instance, StopBehaviour::Normal)?;
                world.set_instance_state(act, gateway.instance, InstanceState::Running)?;
            }
            Ok(())
        };
        self.edit(boot)?;
        let no_faults = |faults: &mut ActiveFaults| *faults = ActiveFaults::default();
        self.set_faults(no_faults).await?;
        Node::ALL.into_iter().try_for_each(|node| self.launcher.start(node))
    }
}

/// The hosts that the nodes probe.
#[derive(Debug)]
struct Hosts {
    /// A gateway, the second node, as the first one sees it. So a cut line hides it from only one observer.
    gateways: BTreeMap<(Node, Node), Target>,
    behind_routers: [Target; 2],
}

impl Hosts {
    fn start() -> std::io::Result<Self> {
        let mut gateways = BTreeMap::new();
        for gateway in Node::GATEWAYS {
            for observer in gateway.others() {
                gateways.insert((observer, gateway), Target::start()?);
            }
        }
        Ok(Self { gateways, behind_routers: [Target::start()?, Target::start()?] })
    }

    fn probes(&self) -> String {
        let mut text = String::new();
        for (gateway, host) in GATEWAYS.iter().zip(&self.behind_routers) {
            let keys = format!("path = \"{}\"\nrole = \"advisory\"", gateway.tunnel);
            text += &probe(&format!("behind-router-{}", gateway.node.number()), &keys, host.addr());
        }

        for (&(observer, gateway), host) in &self.gateways {
            let keys = format!("gateway = \"{gateway}\"\nobservers = [\"{observer}\"]");
            text += &probe(&probe_of(gateway, observer), &keys, host.addr());
        }
        text
    }
}
