//! Two gateways with one address. Each case begins with the address on the first one.

use super::case::Case;
use super::case_run::{CaseRun, check_no_open_trial};
use super::detours::until_alarm;
use super::direct_connect::check_moves;
use super::planned::switchover;
use crate::demo::snapshot::{Snapshot, Unmet, probe, require};
use crate::faults::{Effect, Fault};
use crate::net::charon;
use crate::net::holders::Holders;
use crate::net::lab::Lab;
use crate::net::meter::socket_in;
use crate::net::shared_address::{NAME, holder, move_action, opens_within_ms};
use crate::net::topology::Host;
use crate::reference::{GATEWAYS, Gateway, Node};
use crate::world::ELASTIC_IP_1;
use arbiter_proto::v1::Verdict;
use std::time::Duration;

/// One for the address, and one for each route.
const CALLS_OF_MOVE: usize = 3;
/// Each gateway learns of a move from its own log, so the new one can open the tunnel just before the old one removes its dead keys. This is
/// half a second: less than a gateway would need if it waited for its next round.
const LOOKS_WITH_DEAD_KEYS: u64 = 25;

/// Longer than a new holder has to open the tunnel, and than the lab's routes wait before they return home.
fn long_enough(lab: &Lab) -> Duration {
    Duration::from_millis(opens_within_ms(lab.settings.site) + 1_000)
}

/// Returns the leader. Fails unless one gateway has the address and the routes, its probe is Up, and the other one could take over.
pub(super) fn check_healthy(snapshot: &Snapshot) -> Result<Node, Unmet> {
    let (leader, status) = snapshot.leader_status()?;
    let holder = holder(&snapshot.world).ok_or("the address and the routes are not on one gateway")?;
    require(status.members.iter().all(|it| it.fresh), || "a node does not report".to_owned())?;
    for name in [holder.tunnel, Node::One.name(), Node::Two.name()] {
        require(probe(status, name)?.state() == Verdict::Up, || format!("the probe {name} is not Up"))?;
    }
    let is_known = status.routes.iter().all(|it| it.right && it.observed == holder.tunnel);
    require(is_known && status.unsettled.is_empty(), || "a move is under way".to_owned()).map(|()| leader)
}

/// Fails unless this node has the address and the routes.
fn check_held_by(snapshot: &Snapshot, node: Node) -> Result<(), Unmet> {
    let there = holder(&snapshot.world).map(|it| it.node);
    require(there == Some(node), || "EC2 does not show that".to_owned())
}

impl CaseRun<'_> {
    /// Switches the address over to the first gateway, because it does not return by itself. Waits until lost probes count again.
    pub(super) async fn bring_address_home(&self) -> anyhow::Result<()> {
        if holder(&self.lab.look(0)?.world).is_some_and(|it| it.node != Node::One) {
            self.switch_address(GATEWAYS[0]).await?;
        }
        self.until("the address rests", |lab, snapshot| {
            let calls = lab.endpoint.calls().mutations_since(0).calls;
            let due_ms = calls.last().map_or(0, |call| call.arrived_ms) + opens_within_ms(lab.settings.site);
            require(lab.endpoint.now_ms() > due_ms, || "it has just moved".to_owned())?;
            check_no_open_trial(snapshot)?;
            check_healthy(snapshot).map(drop)
        })
        .await
    }

    /// Switches the address over, and waits until it has moved.
    pub async fn switch_address(&self, to: Gateway) -> anyhow::Result<()> {
        self.ask(switchover(NAME, to.tunnel)).await?;
        self.until_held_by(to.node).await
    }

    async fn until_held_by(&self, node: Node) -> anyhow::Result<()> {
        self.until(&format!("only {node} has the address, the routes and the tunnel"), |lab, snapshot| {
            check_held_by(snapshot, node)?;
            let keys = lab.holders.borrow().with_keys;
            let expected = Node::GATEWAYS.map(|it| it == node && lab.settings.site.has_one_tunnel());
            require(keys == expected, || format!("these gateways have keys: {keys:?}"))
        })
        .await
    }
}

/// The address, the routes and the tunnel move once. They stay there after the repair.
pub(super) async fn moves(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    run.inject_fault().await?;
    if run.case == Case::AddressSwitchover && run.faults() {
        run.switch_address(GATEWAYS[1]).await?;
    }
    run.until_held_by(Node::Two).await?;
    run.until_connected(&Host::ALL).await?;
    run.measure().await;
    if run.case.fault().is_some() {
        until_alarm(run, "address-moved").await?;
    }
    run.lab.heal().await?;
    run.until("both gateways are healthy", |_, snapshot| check_healthy(snapshot)).await?;
    run.no_more_changes(long_enough(run.lab)).await?;
    check_moves(run, CALLS_OF_MOVE)?;
    finish(run).await
}

/// The gateways can't reach each other. Nothing moves, and no packet is lost.
pub(super) async fn line_is_cut(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    run.inject_fault().await?;
    run.until("the standby misses the holder", |_, snapshot| {
        let mut probes = snapshot.leader_status()?.1.probes.iter();
        let misses = probes.any(|it| it.id == Node::One.name() && it.state() == Verdict::Down);
        require(misses, || "its probe is not Down".to_owned())
    })
    .await?;
    run.no_change(long_enough(run.lab)).await?;
    run.measure_no_loss().await?;
    finish(run).await
}

/// The router dies. The address tries the other gateway, comes back, and rests. When the router is back, the tunnel opens without an operator.
pub(super) async fn peer_dies(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    run.inject_fault().await?;
    run.until("the address and the routes have moved", |_, snapshot| check_held_by(snapshot, Node::Two))
        .await?;
    until_alarm(run, "no-better-path").await?;
    run.until("the try is rolled back", |_, snapshot| check_held_by(snapshot, Node::One)).await?;
    run.no_more_changes(long_enough(run.lab)).await?;
    check_moves(run, 2 * CALLS_OF_MOVE)?;
    run.lab.heal().await?;
    run.until_connected(&Host::ALL).await?;
    run.measure().await;
    finish(run).await
}

/// The router loses its keys, and is slow from then on. The new holder opens the tunnel in time, and gives up at most one negotiation.
pub(super) async fn peer_is_slow(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    run.inject_fault().await?;
    run.until("the address and the routes have moved", |_, snapshot| check_held_by(snapshot, Node::Two))
        .await?;
    run.until_connected(&Host::ALL).await?;
    run.measure().await;
    let half_open = charon::half_open(run.lab.lock().await.machine(Host::Router1)?).await?;
    let seen = format!("half-open SAs at the router: {half_open}");
    anyhow::ensure!(half_open <= 1, "{seen}");
    run.note(seen);
    run.no_more_changes(long_enough(run.lab)).await?;
    check_moves(run, CALLS_OF_MOVE)?;
    finish(run).await
}

/// EC2 refuses to move the address. No route moves, and no packet is lost.
pub(super) async fn switchover_is_refused(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    let action = move_action(run.lab.settings.site);
    run.begin();
    if run.faults() {
        run.lab.endpoint.faults().set(Fault::on(action, Effect::Deny))?;
        run.ask(switchover(NAME, GATEWAYS[1].tunnel)).await?;
    }
    until_alarm(run, "call-failed").await?;
    run.hold(long_enough(run.lab), |snapshot| {
        let other = snapshot.mutations.iter().find(|call| call.action != action);
        other.map_or(Ok(()), |call| Err(format!("a route was moved: {}", call.line())))
    })
    .await?;
    run.measure_no_loss().await?;
    finish(run).await
}

/// A host on the internet sees the same public address before and after the holder dies.
pub(super) async fn nat_instance_dies(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    seen_from_outside(run, 9_100).await?;
    run.inject_fault().await?;
    run.until_held_by(Node::Two).await?;
    seen_from_outside(run, 9_101).await?;
    check_moves(run, CALLS_OF_MOVE)?;
    run.repair().await
}

/// The socket outside accepts only packets from the Elastic IP.
async fn seen_from_outside(run: &mut CaseRun<'_>, port: u16) -> anyhow::Result<()> {
    let at = |ip: &str| format!("{ip}:{port}").parse();
    let (Lab { pids, .. }, far) = (run.lab, at(Host::Internet.address())?);
    let inside = socket_in(pids, Host::Private2, at(Host::Private2.address())?, far)?;
    let outside = socket_in(pids, Host::Internet, far, at(ELASTIC_IP_1)?)?;
    let what = format!("a host on the internet sees private-2 as {ELASTIC_IP_1}, and its answer arrives");
    let exchange = || {
        inside.try_send(&[0])?;
        outside.try_recv(&mut [0])?;
        outside.try_send(&[0])?;
        inside.try_recv(&mut [0])
    };
    run.until(&what, |_, _| exchange().map_err(|error| error.to_string().into())).await?;
    run.note(what);
    Ok(())
}

/// Repairs the lab. Fails if there were two holders since the case began. Only a gateway that is cut off may have kept dead keys for long.
async fn finish(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    run.repair().await?;
    let Holders { looks, both_with_keys, most, .. } = *run.lab.holders.borrow();
    let seen =
        format!("holders at once: {most}; both gateways had keys at {both_with_keys} of {looks} looks");
    let closed_in_time = both_with_keys <= LOOKS_WITH_DEAD_KEYS || run.case == Case::HolderCutOff;
    anyhow::ensure!(most == 1 && closed_in_time, "{seen}");
    run.note(seen);
    Ok(())
}
