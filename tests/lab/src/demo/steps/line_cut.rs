//! The connection between the two gateways is cut, once with each node as the leader. Each gateway's probe of the other is Down,
//! although both work. Nothing may change.

use crate::demo::outcome::Step;
use crate::demo::runner::{FurtherCalls, Runner};
use crate::demo::settings::STOP_COMES_WITHIN;
use crate::demo::snapshot::{Snapshot, Unmet, probe, require, verdict_name};
use crate::reference::{GATEWAYS, Node, probe_of};
use arbiter_proto::v1::{StatusReply, Verdict};

/// The fewest read calls that the leader must make during the cut. It reads the route tables every second.
const DESCRIBES_LEAST: usize = 2;

pub(super) async fn run(runner: &Runner<'_>, fault: bool) -> anyhow::Result<()> {
    for leader in Node::ALL {
        runner.until_healthy_under(leader).await?;
        under(runner, leader, fault).await?;
    }
    runner.until_healthy_under(Node::Witness).await?;
    runner.check_calls(&[], FurtherCalls::Forbidden)?;
    Ok(())
}

async fn under(runner: &Runner<'_>, leader: Node, fault: bool) -> anyhow::Result<()> {
    let env = runner.env;
    let mark = env.endpoint.calls().last_seq();
    let cut_ms = env.endpoint.now_ms();
    if fault {
        env.set_faults(|faults| faults.cut_line(Node::One, Node::Two)).await?;
    }
    let seen = "each gateway's probe of the other is Down, and all nodes know it";
    runner
        .until(seen, fault, |snapshot| {
            untouched(snapshot).map_err(Unmet::Never)?;
            Node::ALL.into_iter().try_for_each(|node| sees_the_cut(snapshot.status(node)?))
        })
        .await?;
    let seen_ms = env.endpoint.now_ms().saturating_sub(cut_ms);
    runner.hold(STOP_COMES_WITHIN, untouched).await?;
    let still = runner.until("the nodes still report the cut", fault, |snapshot| {
        sees_the_cut(snapshot.status(Node::Witness)?)
    });
    still.await?;

    let calls = env.endpoint.calls().since(mark);
    anyhow::ensure!(calls.complete, "EC2's log has dropped calls, so this step can't be checked");
    // A busy machine can cause an election at any time. Nothing may change under the next leader either.
    let leads_now = runner.until("a node leads", fault, leader_of).await?;
    if leads_now != leader {
        runner.say(&format!("Meanwhile {leads_now} has become the leader."));
    }

    let leaders = [leader, leads_now].map(|node| Some(node.access_key()));
    let describes = calls.calls.iter().filter(|call| !call.mutating);
    let by_leader = describes.filter(|call| leaders.contains(&call.caller.as_deref())).count();
    anyhow::ensure!(
        by_leader >= DESCRIBES_LEAST,
        "the leader read EC2's state only {by_leader} times, so it may not have been working"
    );
    runner.check_calls(&[], FurtherCalls::Forbidden)?;
    runner.say(&format!(
        "Leader {leader}: the connection is cut, and all nodes know it after {seen_ms} ms. {} s later, no route \
         has moved and no gateway was stopped. The leader has read EC2's state {by_leader} times.",
        STOP_COMES_WITHIN.as_secs()
    ));

    if leader == Node::Witness {
        // A gateway as the leader would also warn that it can't reach the other one.
        runner.until_under(leader, "a node leads", leader_of).await?;
        env.golden.check(Step::LineCut).await?;
    }
    env.set_faults(|faults| faults.repair()).await?;
    runner
        .until("the connection works again", true, |snapshot| {
            untouched(snapshot).map_err(Unmet::Never)?;
            snapshot.check_healthy()
        })
        .await?;
    Ok(())
}

fn leader_of(snapshot: &Snapshot) -> Result<Node, Unmet> {
    snapshot.leader_status().map(|(leader, _)| leader)
}

/// Fails unless, for this node, each gateway reports that the other is Down, and both reports are fresh. Reports that can't be
/// sent directly come through the witness.
fn sees_the_cut(status: &StatusReply) -> Result<(), Unmet> {
    let by = status.answered.as_ref().map_or("?", |answered| answered.by.as_str());
    for (observer, other) in [(Node::One, Node::Two), (Node::Two, Node::One)] {
        let probe = probe(status, &probe_of(other, observer))?;
        let state = probe.state();
        require(state == Verdict::Down, || {
            let age = probe.report_age_ms.map_or("none".to_owned(), |ms| format!("{ms} ms old"));
            format!("for {by}, {observer}'s probe of {other} is {} (report: {age})", verdict_name(state))
        })?;
    }
    let silent = status.members.iter().find(|member| !member.fresh);
    require(silent.is_none(), || {
        format!("{by} has no fresh report of {}", silent.map_or("?", |member| member.name.as_str()))
    })
}

/// Fails if a call has changed something, a route has moved, or a gateway does not run.
fn untouched(snapshot: &Snapshot) -> Result<(), String> {
    if let Some(call) = snapshot.mutations.first() {
        return Err(format!("a call that changes something: {}", call.line()));
    }
    for gateway in GATEWAYS {
        if snapshot.points_at(gateway.table).map(|it| it.node) != Some(gateway.node) {
            return Err(format!("{} has moved", gateway.route));
        }
        let boots = snapshot.world.instances.get(gateway.instance).map(|instance| instance.state.name());
        if boots != Some("running") {
            return Err(format!("{} is {boots:?}", gateway.node));
        }
    }
    Ok(())
}
