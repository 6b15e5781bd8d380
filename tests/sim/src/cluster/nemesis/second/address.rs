//! Moves of a shared address that don't help, or that others make.

use super::{Scene, wait};
use crate::cluster::accounts::{Outage, Trouble};
use crate::cluster::installation::{role, site_of};
use arbiter_core::command::Operation;
use arbiter_core::ids::NodeId;
use arbiter_core::policy::Target;

/// Long enough for several tries, and to see whether their waits grow.
const TRIES_LAST_MS: u64 = 60_000;

impl Scene {
    /// The gateway is drained while this goes on.
    async fn drained(&self, node: NodeId, during: impl Future<Output = ()>) -> Option<()> {
        let gateway = self.sim.gateway(node)?.id;
        self.say(&format!("{gateway} is drained"));
        self.sim.retry(Operation::Drain { gateway: gateway.clone(), reason: "patches".to_owned() }).await;
        during.await;
        self.sim.retry(Operation::Undrain { gateway }).await;
        Some(())
    }
}

/// The holder is drained, and the standby has a wrong key.
pub async fn standby_broken(scene: Scene) -> Option<()> {
    let holder = scene.sim.holder()?;
    scene.sim.truth.shared(|it| it.wrong_key = Some(scene.sim.next_gateway(holder)));
    let drained = scene.drained(holder, scene.lasts()).await;
    scene.sim.truth.shared(|it| it.wrong_key = None);
    drained
}

/// The holder is drained, and the account of some route tables refuses all calls. Their traffic must not stay stopped.
pub async fn routes_refused(mut scene: Scene) -> Option<()> {
    let (holder, route) = (scene.sim.holder()?, scene.route(|it| site_of(it) == 0 && it.role.is_some())?);
    scene.sim.cloud.set_outage(Some(Outage { node: None, role: Some(role()), trouble: Trouble::Refused }));
    // The cluster may know of it, or not yet.
    wait(scene.random.between(0, 8_000)).await;
    let check = async {
        scene.lasts().await;
        if scene.is_alone() && !scene.flows(&route) {
            scene.sim.trace.violation("T2", format!("a drain has moved the address without {}", route.id));
        }
    };
    let drained = scene.drained(holder, check).await;
    scene.sim.cloud.set_outage(None);
    drained
}

/// The standby's host is dead, and another tool gives it the address.
pub async fn misplaced(scene: Scene) -> Option<()> {
    let (sim, wanted) = (&scene.sim, scene.sim.wanted());
    let ((address, _), standby) =
        (wanted.addresses().next()?, sim.gateway(scene.sim.next_gateway(sim.holder()?))?);
    let dies = async {
        loop {
            if !sim.truth.host_is_dead(standby.node) {
                sim.host_dies(standby.node);
            }
            wait(100).await;
        }
    };
    let misplaces = async {
        wait(2_000).await;
        scene.say(&format!("somebody gives the address to {}", standby.id));
        sim.cloud.set_by_hand(address, Target::Interface(standby.interface.clone()));
        scene.lasts().await;
        wait(sim.policy.timing.unknown_grace_ms).await;
    };
    tokio::select! {
        biased;
        () = misplaces => {}
        () = dies => {}
    }
    sim.returns_if_running(standby.node);
    Some(())
}

/// Only the probed host is dead. Sometimes the standby has a wrong key, too.
pub async fn probe_dead(mut scene: Scene) -> Option<()> {
    let standby = scene.sim.next_gateway(scene.sim.holder()?);
    let broken = scene.random.chance(400).then_some(standby);
    scene.say(&format!("the probed host stops answering; wrong key: {broken:?}"));
    scene.sim.truth.shared(|it| it.wrong_key = broken);
    scene.sim.truth.set_silent(0, true);
    wait(TRIES_LAST_MS).await;
    scene.sim.truth.set_silent(0, false);
    scene.sim.truth.shared(|it| it.wrong_key = None);
    Some(())
}

/// EC2 shows the address as it was 15 s ago. It fails over to a gateway whose line works only some seconds later.
pub async fn read_old(mut scene: Scene) -> Option<()> {
    let (route, sim) = (scene.route(|it| site_of(it) == 0)?, scene.sim.clone());
    let standby = scene.sim.next_gateway(sim.holder()?);
    sim.cloud.call_faults(|it| it.address_stale_ms = 15_000);
    sim.truth.set_cut(standby, 0, true);
    let late_ms = scene.random.between(0, 9_000);
    let works_late = async {
        wait(late_ms).await;
        sim.truth.set_cut(standby, 0, false);
    };
    let cut = tokio::join!(scene.cut_in_use(&route), works_late).0;
    sim.cloud.call_faults(|it| it.address_stale_ms = 0);
    cut
}
