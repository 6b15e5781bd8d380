//! Instances that come and go, jobs that patch all nodes, and drills.

use super::{Scene, over_two_tunnels, wait};
use crate::cluster::accounts::{Outage, Trouble};
use crate::cluster::installation::site_of;
use crate::cluster::nemesis::until;
use crate::cluster::policy::GATEWAYS;
use arbiter_control::clock::Clock;
use arbiter_core::command::{Applied, Cause, Notice, Operation};
use arbiter_core::ids::{NodeId, PathId, RouteId};
use arbiter_core::policy::Route;
use arbiter_core::state::ClusterState;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

/// A drill may fail if its traffic has stopped at so many looks: for a second and a half.
const STOPPED_LOOKS: u32 = 15;

impl Scene {
    pub(super) fn state(&self) -> Option<Arc<ClusterState>> {
        self.sim.state(self.sim.leader()?)
    }

    /// Without other faults, this must be so.
    pub(super) fn expects(&self, guarantee: &'static str, is_so: bool, otherwise: &str) {
        if self.is_alone() && !is_so {
            self.sim.trace.violation(guarantee, format!("{}: {otherwise}", self.name));
        }
    }

    async fn is_accepted(&self, operation: Operation) -> bool {
        self.sim.ask(operation).await.is_some_and(|answer| answer.applied == Applied::Accepted)
    }

    /// Raft does not survive two lost disks of three.
    async fn can_lose_a_disk(&self) -> Option<()> {
        let sim = &self.sim;
        until(100, 100, || sim.net.waiting_for_admission().is_empty() && sim.all_are_back())
            .await
            .then_some(())
    }

    /// For T2, a notice and a new instance count as an operator who asks again.
    pub(super) fn allows_a_try(&self) {
        self.sim.trace.with(|record| record.commands += 1);
    }

    fn relaunch(&mut self, node: NodeId) {
        self.allows_a_try();
        self.say(&format!("node {node} gets a new instance"));
        let (boots_ms, stale_ms) =
            (self.random.between(500, 5_000), self.random.pick(&[0, 0, 8_000, 15_000]));
        self.sim.relaunch(node, Duration::from_millis(boots_ms), stale_ms.unwrap_or(0));
    }

    /// The node returns by itself if the policy allows it, and otherwise only with an operator.
    async fn until_back(&self, node: NodeId, has_new_disk: bool) {
        let (sim, wanted) = (&self.sim, self.sim.wanted());
        let is_automatic = wanted.replacements.admit && wanted.interface_of(node).is_some();
        let is_admitted = || !has_new_disk || sim.trace.with(|record| record.readmitted.contains(&node));
        let is_known = || self.state().is_some_and(|it| it.policy.gateways == wanted.gateways);
        let is_back = until(300, 100, || is_admitted() && is_known() && sim.all_are_back()).await;
        self.expects("L1", is_back || !is_automatic, "the node has not come back by itself");
        self.expects(
            "S7",
            is_automatic || !has_new_disk || !is_admitted(),
            "the policy forbids to admit this disk",
        );
        if !is_admitted() {
            sim.readmit(node).await;
        } else if has_new_disk {
            sim.net.admitted(node);
        }
        sim.report_replacement(node).await;
    }

    async fn replace(&mut self, node: NodeId, has_new_disk: bool) -> Option<()> {
        self.can_lose_a_disk().await?;
        self.relaunch(node);
        if has_new_disk {
            self.sim.wipe(node, Duration::ZERO);
        }
        self.until_back(node, has_new_disk).await;
        Some(())
    }

    /// Waits until a route that has two tunnels is not on this node. Returns whether it is so.
    async fn until_unused(&self, node: NodeId) -> bool {
        let wanted = self.sim.wanted();
        let looks = 150 + 3 * u32::try_from(wanted.routes.len()).unwrap_or(0);
        until(looks, 100, || {
            over_two_tunnels(&wanted).is_none_or(|route| self.gateway_of(route) != Some(node))
        })
        .await
    }
}

/// Two instances are replaced in turn, sometimes those of the same node. Sometimes the volume moves to the new one.
pub async fn replaced(mut scene: Scene) -> Option<()> {
    for _ in 0..2 {
        let (node, has_new_disk) = (scene.random.pick(&scene.sim.staying())?, scene.random.chance(750));
        scene.replace(node, has_new_disk).await?;
    }
    Some(())
}

/// A volume has outlived its instance. The next but one boots from it, and the leader fails meanwhile.
pub async fn volume_returns(mut scene: Scene) -> Option<()> {
    let (node, sim) = (scene.random.pick(&scene.sim.staying())?, Arc::clone(&scene.sim));
    scene.can_lose_a_disk().await?;
    scene.relaunch(node);
    let (volume, disk) =
        (sim.disk(node)?.crash(usize::MAX), scene.state().and_then(|it| it.recorded_disk(node)));
    sim.wipe(node, Duration::ZERO);
    scene.until_back(node, true).await;
    scene.can_lose_a_disk().await?;
    scene.relaunch(node);
    sim.net.unadmitted(node);
    sim.with(node, |host| host.disk = volume);
    // An operator empties it in the end, even if all faults end before.
    let emptied = tokio::spawn(async move {
        wait(6_000).await;
        sim.leader().into_iter().for_each(|leader| sim.crash(leader, 0, Duration::from_secs(1)));
        wait(5_000).await;
        sim.wipe(node, Duration::ZERO);
    });
    emptied.await.ok()?;
    let recorded = scene.state().and_then(|it| it.recorded_disk(node));
    scene.expects("S7", recorded.is_none() || recorded != disk, "the old volume was admitted again");
    scene.until_back(node, true).await;
    Some(())
}

/// AWS announces the end of a gateway. Sometimes the other one has no tunnel, and T2 says that the routes stay.
pub async fn announced(mut scene: Scene) -> Option<()> {
    let (node, sim) = (scene.random.pick(scene.sim.gateways())?, Arc::clone(&scene.sim));
    let notice = scene.random.pick(&[Notice::Spot, Notice::AutoScaling, Notice::ScheduledEvent])?;
    let (control, instance, date) =
        (sim.net.control(node)?, sim.gateway(node)?.instance, sim.clock(node)?.wall_ms());
    let announce = |is_on: bool| match notice {
        Notice::ScheduledEvent => sim.cloud.schedule_retirement(&instance, is_on.then_some(date)),
        _ => drop(control.report_notice(is_on.then_some(notice))),
    };
    scene.allows_a_try();
    let is_last = scene.random.chance(300);
    if is_last {
        sim.truth.set_tunnel_down(scene.sim.next_gateway(node), true);
        wait(8_000).await;
    }
    scene.say(&format!("node {node}: {notice}"));
    announce(true);
    if is_last {
        scene.lasts().await;
        sim.truth.set_tunnel_down(scene.sim.next_gateway(node), false);
    }
    // A clock that was set back, or a freeze, delays it.
    let is_on_time = !is_last
        && (notice != Notice::ScheduledEvent || sim.trace.with(|it| !it.landed.contains_key("wall-jump")));
    scene.expects(
        "T2",
        scene.until_unused(node).await || !is_on_time,
        "a route is still on the gateway at its end",
    );
    let ended = scene.replace(node, true).await;
    announce(false);
    ended
}

/// Each gateway has a job that reboots it, and the first one has two. All begin at the same moment.
pub async fn patch_jobs(scene: Scene) -> Option<()> {
    let (sim, gone) = (&scene.sim, AtomicUsize::new(0));
    let job = async |number: u8, node: NodeId| {
        let owner = format!("job {number}");
        for _ in 0..40 {
            let (reason, owner) = ("patches".to_owned(), owner.clone());
            let asked =
                Operation::MayGo { node, reason, for_ms: 300_000, new_disk: false, owner, is_down: false };
            if scene.is_accepted(asked).await {
                scene.say(&format!("node {node} may go"));
                scene.expects(
                    "T2",
                    gone.fetch_add(1, Ordering::Relaxed) == 0,
                    "two jobs have the permission at once",
                );
                if scene.until_unused(node).await {
                    sim.host_dies(node);
                    wait(6_000).await;
                    sim.returns_if_running(node);
                }
                gone.fetch_sub(1, Ordering::Relaxed);
                break;
            }
            wait(1_000).await;
        }
        sim.retry(Operation::Back { node, owner, force: false }).await;
    };
    tokio::join!(job(1, GATEWAYS[0]), job(2, GATEWAYS[1]), job(3, GATEWAYS[0]));
    Some(())
}

/// What happens to a drill.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mishap {
    Nothing,
    LeaderCrashes,
    OtherLineCut,
    CallsRefused,
}

/// Whatever happens, the route is back in the end, and the result is true.
pub async fn drill(mut scene: Scene) -> Option<()> {
    let (sim, wanted, carried) = (Arc::clone(&scene.sim), scene.sim.wanted(), scene.route(|_| true)?);
    let (route, standby) = (
        wanted.moves_with(&carried).unwrap_or(&carried),
        scene.sim.next_gateway(scene.gateway_of(&carried)?),
    );
    let mishap = scene.random.pick(&[
        Mishap::Nothing,
        Mishap::LeaderCrashes,
        Mishap::OtherLineCut,
        Mishap::CallsRefused,
    ])?;
    let before = scene.state()?;
    scene.is_accepted(Operation::Drill { route: route.id.clone() }).await.then_some(())?;
    scene.say(&format!("{} is drilled, with {mishap:?}", route.id));
    let refused = Outage { node: None, role: route.role.clone(), trouble: Trouble::Refused };
    match mishap {
        Mishap::Nothing => {}
        Mishap::LeaderCrashes => {
            wait(scene.random.between(0, 5_000)).await;
            sim.crash(sim.leader()?, 0, Duration::from_secs(3));
        }
        Mishap::OtherLineCut => sim.truth.set_cut(standby, site_of(&carried), true),
        Mishap::CallsRefused => sim.cloud.set_outage(Some(refused)),
    }
    let ended = || scene.state().filter(|it| it.running_drill().is_none() && it.drill != before.drill);
    // Behind firewalls, a route that leaves others behind loses its answers. Each move of an address interrupts.
    let mut stopped_looks = 0;
    for _ in (0..100).take_while(|_| ended().is_none()) {
        stopped_looks += u32::from(!scene.flows(&carried));
        wait(100).await;
    }
    let has_stopped = route.address().is_none() && stopped_looks >= STOPPED_LOOKS;
    match mishap {
        Mishap::OtherLineCut => sim.truth.set_cut(standby, site_of(&carried), false),
        Mishap::CallsRefused => sim.cloud.set_outage(None),
        Mishap::Nothing | Mishap::LeaderCrashes => {}
    }
    scene.expects("L1", until(2_400, 100, || ended().is_some()).await, "it does not end");
    judge_drill(&scene, route, mishap, has_stopped, [&before, &*ended()?]);
    Some(())
}

fn judge_drill(
    scene: &Scene,
    route: &Route,
    mishap: Mishap,
    has_stopped: bool,
    [before, after]: [&ClusterState; 2],
) {
    let place = |state: &ClusterState| state.assignments.get(&route.id).map(|it| it.path.clone());
    let failure = after.drill.as_ref().and_then(|drill| drill.failure.as_ref());
    // A failback would often hide that the drill itself has not gone back.
    let has_returned =
        after.drill.iter().all(|drill| drill.moves.last().is_none_or(|last| last.to == drill.start));
    scene.sim.trace.say(format!("the drill has ended: {:?}", after.drill));
    scene.expects("T2", has_returned && place(before) == place(after), "it has not put the route back");
    scene.expects(
        "T2",
        has_kept_overrides(route, before, after),
        &format!("it has changed {:?} into {:?}", before.overrides, after.overrides),
    );
    scene.expects(
        "T3",
        mishap != Mishap::Nothing || has_stopped || failure.is_none(),
        "it has failed without a reason",
    );
    let is_probed =
        route.paths.iter().all(|path| after.policy.probes.iter().any(|it| it.measures() == Some(path)));
    scene.expects(
        "T3",
        mishap != Mishap::OtherLineCut || !is_probed || failure.is_some(),
        "it has passed over a line that is cut",
    );
}

/// A drill changes nothing that operators have set. But meanwhile the switchover of another route may end, as it arrives home or its path fails.
fn has_kept_overrides(drilled: &Route, before: &ClusterState, after: &ClusterState) -> bool {
    let goes_on = |route: &RouteId| *route == drilled.id || after.overrides.switchovers.contains_key(route);
    let mut expected = before.overrides.clone();
    expected.switchovers.retain(|route, path| goes_on(route) || !may_end_switchover(after, route, path));

    // The reason of an ended switchover is dropped later, with any command.
    let mut found = after.overrides.clone();
    for overrides in [&mut expected, &mut found] {
        overrides.switchover_reasons.retain(|route, _| overrides.switchovers.contains_key(route));
    }
    found == expected
}

fn may_end_switchover(state: &ClusterState, route: &RouteId, asked: &PathId) -> bool {
    let Some(assignment) = state.assignments.get(route) else { return false };
    let is_home = state.policy.route(route).and_then(|route| route.paths.first()) == Some(&assignment.path);
    let has_failed = assignment.cause.is_some_and(|cause| cause.is_failure() || cause == Cause::Rescue);

    is_home && assignment.path == *asked || has_failed
}
