//! Tunnel 1 fails and is repaired. Gateway 1 itself works all the time.

use crate::demo::outcome::Step;
use crate::demo::runner::{FurtherCalls, Runner};
use crate::demo::snapshot::{Snapshot, Unmet, require, route};
use crate::demo::times::{Times, down_since_ms, stages_of};
use crate::reference::{GATEWAY_1, GATEWAY_2, Node};

pub(super) async fn cut(runner: &Runner<'_>, fault: bool) -> anyhow::Result<()> {
    runner.until_healthy_under(Node::Witness).await?;
    let env = runner.env;
    let fault_ms = env.endpoint.now_ms();
    if fault {
        runner.say("Now tunnel 1 stops answering, and so does the network behind its router.");
        env.set_faults(|faults| faults.cut_tunnel(Node::One)).await?;
    }
    let seen = runner.until("private-1 points at strongswan-2", fault, |snapshot| {
        moved_to_gateway_2(snapshot)?;
        let call = snapshot.mutations.last().ok_or("EC2 has received no call")?;
        let stages = stages_of(snapshot, call).ok_or("the leader has not reported the times of this move")?;
        let seen_ms = down_since_ms(env, snapshot, Node::One, GATEWAY_1.tunnel);
        require(seen_ms.is_some(), || "strongswan-1's probe of its tunnel is not Down".to_owned())?;
        Times::of(fault_ms, seen_ms, call, stages).ok_or("the call has not ended".into())
    });
    let times = seen.await?;
    runner.check_calls(&[GATEWAY_1.route_to(GATEWAY_2)], FurtherCalls::Forbidden)?;
    runner.say(&times.to_string());
    env.golden.check(Step::TunnelCut).await
}

pub(super) async fn heal(runner: &Runner<'_>, fault: bool) -> anyhow::Result<()> {
    let cut = runner.env.look(runner.last_checked())?.points_at(GATEWAY_1.table).map(|it| it.node);
    anyhow::ensure!(cut == Some(Node::Two), "private-1 is already on its home path");
    if fault {
        runner.say("Now tunnel 1 answers again.");
        runner.env.set_faults(|faults| faults.repair()).await?;
    }
    runner.until("private-1 points at strongswan-1 again", fault, Snapshot::check_healthy).await?;
    runner.check_calls(&[GATEWAY_1.route_to(GATEWAY_1)], FurtherCalls::Forbidden)?;
    runner.env.golden.check(Step::TunnelHeal).await
}

/// Fails unless the route points at gateway 2 in EC2's table and in the leader's state, and no call is unsettled.
pub(super) fn moved_to_gateway_2(snapshot: &Snapshot) -> Result<(), Unmet> {
    let there = snapshot.points_at(GATEWAY_1.table).map(|it| it.node);
    require(there == Some(Node::Two), || "the route still points at strongswan-1".to_owned())?;
    let (leader, status) = snapshot.leader_status()?;
    let committed = &route(status, GATEWAY_1.route)?.committed;
    require(committed == GATEWAY_2.tunnel, || format!("for {leader}, the committed path is `{committed}`"))?;
    require(status.unsettled.is_empty(), || "the outcome of a call is not known yet".to_owned())
}
