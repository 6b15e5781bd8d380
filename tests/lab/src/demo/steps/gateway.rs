//! Gateway 1 dies together with its node. It is stopped and started exactly once, and its route returns.

use crate::demo::outcome::Step;
use crate::demo::runner::{FurtherCalls, Runner};
use crate::demo::settings::STOP_COMES_WITHIN;
use crate::demo::snapshot::{Snapshot, Unmet, require};
use crate::demo::steps::tunnel::moved_to_gateway_2;
use crate::demo::times::{Times, down_since_ms, stages_of};
use crate::reference::{GATEWAY_1, GATEWAY_2, Node, probe_of};
use crate::world::InstanceState;

pub(super) async fn dies(runner: &Runner<'_>, fault: bool) -> anyhow::Result<()> {
    runner.until_healthy_under(Node::Witness).await?;
    let env = runner.env;
    let fault_ms = env.endpoint.now_ms();
    if fault {
        runner.say("Now gateway strongswan-1 dies: its arbiterd is killed, and its tunnel and connections stop answering.");
        env.hold_stop(GATEWAY_1, true)?;
        env.kill_host(GATEWAY_1).await?;
    }
    let seen = runner.until("private-1 points at strongswan-2", fault, |snapshot| {
        moved_to_gateway_2(snapshot)?;
        let call = snapshot.mutations.first().ok_or("EC2 has received no call")?;
        let stages = stages_of(snapshot, call).ok_or("the leader has not reported the times of this move")?;
        // Both other nodes must report it. The later report counts.
        let downs = Node::One
            .others()
            .map(|other| down_since_ms(env, snapshot, other, &probe_of(Node::One, other)))
            .collect::<Option<Vec<_>>>()
            .ok_or("not both other nodes report that strongswan-1 is Down")?;
        Times::of(fault_ms, downs.into_iter().max(), call, stages).ok_or("the call has not ended".into())
    });
    let times = seen.await?;
    // The call that stops the gateway may have been sent already.
    runner.check_calls(&[GATEWAY_1.route_to(GATEWAY_2)], FurtherCalls::ForNextStep)?;
    runner.say(&times.to_string());
    env.golden.check(Step::GatewayDead).await
}

pub(super) async fn restarts(runner: &Runner<'_>) -> anyhow::Result<()> {
    let stopping = runner.until("EC2 stops strongswan-1", true, |snapshot| {
        let state = snapshot.world.instances.get(GATEWAY_1.instance).map(|instance| instance.state);
        require(state == Some(InstanceState::Stopping), || "it is not stopping".to_owned())
    });
    let read = match stopping.await {
        Ok(()) => runner.env.golden.check(Step::GatewayRestart).await,
        failed => failed,
    };
    runner.env.hold_stop(GATEWAY_1, false)?;
    read?;
    let back =
        runner.until("strongswan-1 has been stopped and started, and its node answers", true, |snapshot| {
            at_most_one_stop(snapshot)?;
            let instance =
                snapshot.world.instances.get(GATEWAY_1.instance).ok_or("EC2 does not know its instance")?;
            let state = instance.state;
            require(state == InstanceState::Running && instance.boots > 0, || {
                format!("EC2's state is `{}`, after {} boots", state.name(), instance.boots)
            })?;
            snapshot.status(Node::One).map(|_| ())
        });
    back.await?;
    runner.check_calls(&GATEWAY_1.stop_and_start(), FurtherCalls::ForNextStep)?;
    runner.say("The gateway has booted. Its arbiterd answers again, with the data that it had before.");
    Ok(())
}

pub(super) async fn comes_home(runner: &Runner<'_>) -> anyhow::Result<()> {
    runner
        .until("private-1 points at strongswan-1 again, and nothing is left to do", true, |snapshot| {
            at_most_one_stop(snapshot)?;
            snapshot.check_healthy()
        })
        .await?;
    runner
        .hold(STOP_COMES_WITHIN, |snapshot| match at_most_one_stop(snapshot) {
            Ok(()) => Ok(()),
            Err(Unmet::NotYet(wrong) | Unmet::Never(wrong)) => Err(wrong),
        })
        .await?;
    runner.check_calls(&[GATEWAY_1.route_to(GATEWAY_1)], FurtherCalls::Forbidden)?;
    runner.env.golden.check(Step::GatewayHome).await
}

fn at_most_one_stop(snapshot: &Snapshot) -> Result<(), Unmet> {
    let stops = snapshot.mutations.iter().filter(|call| call.action == "StopInstances").count();
    let boots = snapshot.world.instances.get(GATEWAY_1.instance).map_or(0, |instance| instance.boots);
    if stops > 1 || boots > 1 {
        return Err(Unmet::Never(format!(
            "the gateway was stopped {stops} times and has booted {boots} times, instead of once"
        )));
    }
    Ok(())
}
