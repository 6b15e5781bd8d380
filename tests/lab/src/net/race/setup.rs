//! Prepares a run: repairs everything and restarts the tool.

use super::run::Race;
use crate::calllog::CallRecord;
use crate::demo::snapshot::{Snapshot, Unmet, require};
use crate::net::cluster::host_of;
use crate::net::lab::Lab;
use crate::net::peers::Peer;
use crate::net::scenarios::{Case, CaseRun};
use crate::net::shared_address::ALLOCATION;
use crate::net::site;
use crate::reference::{GATEWAYS, Node};
use crate::waiting::{self, LOOK_EVERY, WaitLimits};
use crate::world::{Destination, InstanceState, ON_PREMISES, Target};
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long the preparation may take: after a boot, tunnels come up slowly on a busy machine.
const TIMEOUT: WaitLimits =
    WaitLimits { longest: Duration::from_secs(90), report_every: Duration::from_secs(10) };
/// A tool has started when it has made its first calls and no other call for this long.
const SETTLED: Duration = Duration::from_secs(2);
/// The longest cycle of any tool. The fault can come at any moment of it.
const ROUND: Duration = Duration::from_secs(6);

impl Race<'_> {
    /// Repairs everything, and waits until every route is at home and the tool has started.
    pub async fn prepare(&self) -> anyhow::Result<()> {
        if self.order.peer.pace().is_some() {
            self.lab.heal().await?;
            return CaseRun::new(self.lab, Case::CloudTunnel, true, self.say).until_settled().await;
        }
        self.lab.with_peer.store(false, Ordering::Relaxed);
        self.power_cycle().await?;
        self.lab.heal().await?;
        if self.lab.settings.site.has_one_tunnel() {
            return self.start_with_one_tunnel().await;
        }
        self.bring_routes_home()?;
        // Routers with BFD have no route to the VPC until the tool answers them.
        let has_bfd = self.lab.settings.site.bfd_ms().is_some();
        if !has_bfd {
            self.until_all_is_at_home().await?;
        }
        let mark = self.lab.endpoint.calls().last_seq();
        self.lab.with_peer.store(true, Ordering::Relaxed);
        // One after the other: if both start at once, an outdated takeover can take effect last, and a route would not be at home
        // before the fault. The fault `boot-together` tests this.
        for (node, started) in Node::GATEWAYS.into_iter().zip(1..) {
            let mut inner = self.lab.lock().await;
            self.lab.start_services(&mut inner, host_of(node)).await?;
            drop(inner);
            self.settles(mark, started).await?;
        }
        self.until_of(mark, "every route is at home", |_, snapshot| require_home(snapshot)).await?;
        if has_bfd {
            self.until_all_is_at_home().await?;
        }
        // The fault must hit a tool with a long cycle at a random moment of that cycle.
        if self.order.peer.first_calls() > 0 && self.order.peer != Peer::KeepalivedBest {
            sleep(ROUND.mul_f64(rand::random())).await;
        }
        Ok(())
    }

    async fn until_all_is_at_home(&self) -> anyhow::Result<()> {
        self.until("all traffic uses its own side", |lab, snapshot| {
            require_home(snapshot)?;
            if *lab.return_routes.borrow() != site::at_home() {
                return Err("a return route is not at home".into());
            }
            Ok(lab.meter.check(|_| true)?)
        })
        .await
    }

    /// The gateway that starts first takes the address and opens the tunnel.
    async fn start_with_one_tunnel(&self) -> anyhow::Result<()> {
        let mark = self.lab.endpoint.calls().last_seq();
        self.lab.with_peer.store(true, Ordering::Relaxed);
        for node in Node::GATEWAYS {
            self.lab.start_services(&mut *self.lab.lock().await, host_of(node)).await?;
            self.settles(mark, 1).await?;
        }
        self.until("the first gateway carries all traffic", |lab, _| {
            require(lab.holders.borrow().with_keys == [true, false], || {
                "it is not the only holder".to_owned()
            })?;
            Ok(lab.meter.check(|_| true)?)
        })
        .await
    }

    /// Switches both gateways off and on, so that nothing of the last run continues.
    async fn power_cycle(&self) -> anyhow::Result<()> {
        let mut inner = self.lab.lock().await;
        for node in Node::GATEWAYS {
            self.lab.switch_off(&mut inner, host_of(node), false).await?;
        }
        drop(inner);
        let world = self.lab.endpoint.world();
        for gateway in GATEWAYS {
            world
                .edit(|world, act| world.set_instance_state(act, gateway.instance, InstanceState::Running))
                .map_err(|refusal| anyhow::anyhow!("{refusal:?}"))?;
        }
        Ok(())
    }

    fn bring_routes_home(&self) -> anyhow::Result<()> {
        let destination =
            Destination::parse(ON_PREMISES).map_err(|refusal| anyhow::anyhow!("{refusal:?}"))?;
        for gateway in GATEWAYS {
            let target = Target::Interface(gateway.interface.to_owned());
            self.lab
                .endpoint
                .world()
                .edit(|world, act| world.set_route(act, gateway.table, &destination, Some(target)))
                .map_err(|refusal| anyhow::anyhow!("{refusal:?}"))?;
        }
        Ok(())
    }

    /// Waits until the tool has made its first calls on this number of gateways, and no more.
    async fn settles(&self, mark: u64, gateways: usize) -> anyhow::Result<()> {
        let mut since = (Instant::now(), 0);
        self.until_of(mark, "the tool has started", |_, snapshot| {
            let calls = snapshot.mutations.len();
            if calls != since.1 {
                since = (Instant::now(), calls);
            }
            let open = snapshot.mutations.iter().any(|call: &CallRecord| !call.is_settled());
            if calls < gateways * self.order.peer.first_calls() || open || since.0.elapsed() < SETTLED {
                return Err(format!("it has made {calls} calls").into());
            }
            Ok(())
        })
        .await
    }

    pub async fn until<T>(
        &self,
        what: &str,
        seen: impl FnMut(&Lab, &Snapshot) -> Result<T, Unmet>,
    ) -> anyhow::Result<T> {
        self.until_of(self.lab.endpoint.calls().last_seq(), what, seen).await
    }

    async fn until_of<T>(
        &self,
        mark: u64,
        what: &str,
        mut seen: impl FnMut(&Lab, &Snapshot) -> Result<T, Unmet>,
    ) -> anyhow::Result<T> {
        let look = || Ok(seen(self.lab, &self.lab.look(mark)?));
        waiting::until(what, TIMEOUT, |text| (self.say)(text), look, async || self.lab.check().await).await
    }

    /// Transfers the leadership to the node on the gateway that will die.
    pub async fn lead_from_gateway(&self) -> anyhow::Result<()> {
        let deadline = Instant::now() + TIMEOUT.longest;
        loop {
            let leader = self
                .until("the cluster is healthy and has a leader", |_, snapshot| snapshot.check_healthy())
                .await?;
            if leader == Node::One {
                return Ok(());
            }
            anyhow::ensure!(
                Instant::now() < deadline,
                "{leader} is still the leader; the leadership can't be transferred"
            );
            if let Err(error) = self.lab.watch.hand_over(leader, Node::One).await {
                (self.say)(&error);
            }
            sleep(LOOK_EVERY).await;
        }
    }
}

pub(super) fn require_home(snapshot: &Snapshot) -> Result<(), Unmet> {
    match away(snapshot) {
        0 => Ok(()),
        away => Err(format!("{away} routes are not at home").into()),
    }
}

pub(in crate::net) fn away(snapshot: &Snapshot) -> usize {
    let is_shared = snapshot.world.place_of(ALLOCATION).is_some();
    let home = |own| if is_shared { Node::One } else { own };
    GATEWAYS.iter().filter(|it| snapshot.points_at(it.table).map(|at| at.node) != Some(home(it.node))).count()
}
