//! The leader is killed during a failover, while its call to EC2 is under way.
//!
//! At that moment, no node knows whether the call will take effect. The new leader finds the intent in the log. It may send the
//! same call again. It sends no other call for this route until no call of the dead leader can take effect any more.

use crate::calllog::CallRecord;
use crate::demo::outcome::Step;
use crate::demo::runner::{FurtherCalls, Runner};
use crate::demo::snapshot::{self, Snapshot, Unmet, require};
use crate::demo::steps::tunnel::moved_to_gateway_2;
use crate::faults::{Effect, Fault};
use crate::reference::{GATEWAY_1, GATEWAY_2, Node};
use std::time::Duration;

/// How much later the call takes effect, in milliseconds. Less than the longest time that a call may take.
const HELD_UP_MS: u64 = 1_200;
/// Attempts to kill the leader during its first call.
const TRIES: u8 = 3;
/// How long to watch for calls of the old leader afterwards: longer than any call may take.
const WATCH_AFTERWARDS: Duration = Duration::from_secs(3);

pub(super) async fn run(runner: &Runner<'_>, fault: bool) -> anyhow::Result<()> {
    let env = runner.env;
    let old = Node::Witness;
    let call = first_call(runner, old, fault).await?;
    env.launcher.kill(old).await?;
    let killed_ms = env.endpoint.now_ms();
    runner.say(&format!(
        "Now the leader, {old}, is killed, {} ms after EC2 received its call.",
        killed_ms - call.arrived_ms
    ));

    let new = runner
        .until("another node is the leader, and private-1 points at strongswan-2", true, |snapshot| {
            only_moves_to_gateway_2(snapshot)?;
            let (leader, _) = snapshot.leader_status()?;
            require(leader != old, || format!("{old} still seems to be the leader"))?;
            moved_to_gateway_2(snapshot).map(|()| leader)
        })
        .await?;
    let took_ms = env.endpoint.now_ms().saturating_sub(killed_ms);
    runner.say(&format!(
        "The new leader is {new}. It has finished the move {took_ms} ms after the old leader died."
    ));
    runner
        .hold(WATCH_AFTERWARDS, |snapshot| match only_moves_to_gateway_2(snapshot) {
            Ok(()) => Ok(()),
            Err(Unmet::NotYet(wrong) | Unmet::Never(wrong)) => Err(wrong),
        })
        .await?;
    let calls = env.look(runner.last_checked())?.mutations;
    anyhow::ensure!(
        calls.len() <= 2,
        "expected at most one call of each leader; EC2's log has {} calls",
        calls.len()
    );
    runner.check_accepted(&calls)?;
    env.golden.check(Step::LeaderKilled).await?;

    runner.say(&format!("Now {old} starts again, and tunnel 1 answers again."));
    env.launcher.start(old)?;
    env.set_faults(|faults| faults.repair()).await?;
    runner.until("private-1 points at strongswan-1 again", true, Snapshot::check_healthy).await?;
    runner.check_calls(&[GATEWAY_1.route_to(GATEWAY_1)], FurtherCalls::Forbidden)?;
    Ok(())
}

/// Cuts tunnel 1, and returns the leader's call for it while that call is under way. On a very busy machine, the commit can take
/// longer than the dispatch window. Then the leader sends nothing and issues the move again. Or another node has been elected.
/// In both cases, everything is repaired and tried again.
async fn first_call(runner: &Runner<'_>, leader: Node, fault: bool) -> anyhow::Result<CallRecord> {
    let env = runner.env;
    for tries in 1..=TRIES {
        runner.until_healthy_under(leader).await?;
        let mut held_up = None;
        if fault {
            let slow = Effect::Latency { before_ms: HELD_UP_MS, after_ms: 0 };
            held_up = Some(env.endpoint.faults().set(Fault::on("ReplaceRoute", slow).times(1))?);
            runner.say("Now tunnel 1 stops answering. EC2 will be slow to carry out the next call.");
            env.set_faults(|faults| faults.cut_tunnel(Node::One)).await?;
        }
        let called = runner.until("EC2 receives the leader's call", fault, |snapshot| {
            let call = snapshot.mutations.first().ok_or("EC2 has received no call")?;
            let (_, status) = snapshot.leader_status()?;
            let route = snapshot::route(status, GATEWAY_1.route)?;
            require(route.committed == GATEWAY_2.tunnel, || {
                "the leader has not committed the move yet".to_owned()
            })?;
            Ok((call.clone(), route.cause.clone()))
        });
        let called = called.await;
        if let Some(id) = held_up {
            env.endpoint.faults().remove(id);
        }
        let (call, cause) = called?;
        if call.caller.as_deref() == Some(leader.access_key()) && cause == "failover" {
            return Ok(call);
        }
        runner.say(&format!(
            "This call is not a first attempt of {leader} (rule `{cause}`). Attempt {tries} of {TRIES} failed."
        ));
        env.set_faults(|faults| faults.repair()).await?;
        runner.until("private-1 points at strongswan-1 again", true, Snapshot::check_healthy).await?;
        runner.check_calls(
            &[GATEWAY_1.route_to(GATEWAY_2), GATEWAY_1.route_to(GATEWAY_1)],
            FurtherCalls::Forbidden,
        )?;
    }
    anyhow::bail!(
        "this machine is too busy: commits take longer than the dispatch window, or the leader keeps changing"
    )
}

/// Fails if a call requests anything but the move to gateway 2.
fn only_moves_to_gateway_2(snapshot: &Snapshot) -> Result<(), Unmet> {
    let wanted = GATEWAY_1.route_to(GATEWAY_2);
    match snapshot.mutations.iter().map(CallRecord::change).find(|change| *change != wanted) {
        Some(other) => Err(Unmet::Never(format!("a call requests another change: {other}"))),
        None => Ok(()),
    }
}
