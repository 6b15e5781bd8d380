//! The same cut, with two scripts that ping each other. They have an EC2 endpoint of their own, so that nothing of the other steps
//! affects them.

use crate::calllog::{CallLog, CallRecord, Outcome};
use crate::demo::mutual_pings::Script;
use crate::demo::screen::Screen;
use crate::demo::snapshot::points_at;
use crate::endpoint::{Endpoint, EndpointHandle, EndpointSettings};
use crate::loopback::Target;
use crate::reference::{GATEWAY_1, GATEWAY_2, GATEWAYS, Gateway, Node, gateway_of_interface};
use crate::world::{InstanceState, ON_PREMISES, What};
use anyhow::Context;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, timeout};

/// How long the scripts run before the cut: several rounds of pings. They must not call EC2 in this time.
const BEFORE: Duration = Duration::from_secs(1);
/// How long to wait for the calls of the scripts.
const TIMEOUT: Duration = Duration::from_secs(30);
const TIMEOUT_WITHOUT_FAULT: Duration = Duration::from_secs(6);
/// How long to watch afterwards: longer than a stop and a boot take.
const WATCH_AFTERWARDS: Duration = Duration::from_secs(6);

pub(super) async fn run(screen: &Screen, fault: bool) -> anyhow::Result<()> {
    let mut cluster = ScriptCluster::set_up().await?;
    let calls = cluster.endpoint.calls();
    // Only while it waits, this step lets hosts follow EC2's state: a stopped instance stops its script.
    cluster.run_for(BEFORE).await?;
    anyhow::ensure!(calls.last_seq() == 0, "the scripts called EC2 before the connection was cut");
    say(screen, "Two scripts ping each other, one on each gateway. Everything works.");
    if fault {
        say(
            screen,
            "Now the connection between the gateways is cut. Both gateways and both tunnels still work.",
        );
        cluster.cut_line().await?;
    }
    let limit = if fault { TIMEOUT } else { TIMEOUT_WITHOUT_FAULT };
    let seen = timeout(limit, cluster.run_until(&calls, |calls| damage(calls).is_complete())).await;
    match seen {
        Ok(result) => result?,
        Err(_) => anyhow::bail!(
            "within {} s, the scripts did not both take a route and stop a healthy gateway; EC2's log has {} calls that change something",
            limit.as_secs(),
            mutations(&calls).len()
        ),
    }
    cluster.run_for(WATCH_AFTERWARDS).await?;

    let all = mutations(&calls);
    for call in &all {
        say(screen, &format!("EC2 call: {}", call.line().trim_start()));
    }
    let damage = damage(&all);
    say(
        screen,
        &format!(
            "Moved without need: {}. Stopped although healthy: {}.",
            damage.taken.join(", "),
            damage.stopped.join(", ")
        ),
    );
    say(screen, &cluster.final_state());
    cluster.endpoint.shutdown().await;
    Ok(())
}

fn say(screen: &Screen, text: &str) {
    screen.say(&format!("    {text}"));
}

fn mutations(calls: &CallLog) -> Vec<CallRecord> {
    calls.mutations_since(0).calls
}

/// What the scripts did, although every gateway worked.
#[derive(Debug, Default, PartialEq, Eq)]
struct Damage {
    /// Routes that were moved away from a gateway that worked.
    taken: Vec<String>,
    /// Gateways that were stopped although they worked.
    stopped: Vec<String>,
}

impl Damage {
    fn is_complete(&self) -> bool {
        !self.taken.is_empty() && !self.stopped.is_empty()
    }
}

/// Reads the damage from the call log. No host has failed in this step, so every running gateway was healthy.
fn damage(calls: &[CallRecord]) -> Damage {
    let mut damage = Damage::default();
    for call in calls.iter().filter(|call| call.outcome == Outcome::Ok) {
        let caller = call.caller.as_deref().unwrap_or("nobody");
        for what in &call.changed {
            match what {
                What::Route { table, before: Some(before), after: Some(after), .. } => {
                    let name =
                        |interface: &str| gateway_of_interface(interface).map_or("?", |it| it.node.name());
                    damage.taken.push(format!(
                        "{table} from {} to {} (by {caller})",
                        name(before),
                        name(after)
                    ));
                }
                What::Instance {
                    instance,
                    before: InstanceState::Running,
                    after: InstanceState::Stopping,
                } => {
                    let gateway = GATEWAYS.into_iter().find(|gateway| gateway.instance == instance);
                    let name = gateway.map_or("?", |gateway| gateway.node.name());
                    damage.stopped.push(format!("{name} (by {caller})"));
                }
                _ => {}
            }
        }
    }
    damage
}

/// Two gateways with a script each, in a VPC of their own.
struct ScriptCluster {
    endpoint: EndpointHandle,
    changes: tokio::sync::broadcast::Receiver<crate::world::Change>,
    /// What the other gateway's script pings.
    ping_targets: BTreeMap<Node, Target>,
    cut: bool,
    scripts: JoinSet<()>,
    running: BTreeMap<Node, AbortHandle>,
}

impl ScriptCluster {
    async fn set_up() -> anyhow::Result<Self> {
        let endpoint = Endpoint::start(EndpointSettings::default()).await?;
        let changes = endpoint.changes();
        let ping_targets = BTreeMap::from([(Node::One, Target::start()?), (Node::Two, Target::start()?)]);
        let mut cluster = Self {
            endpoint,
            changes,
            ping_targets,
            cut: false,
            scripts: JoinSet::new(),
            running: BTreeMap::new(),
        };
        cluster.boot(GATEWAY_1)?;
        cluster.boot(GATEWAY_2)?;
        Ok(cluster)
    }

    fn boot(&mut self, gateway: Gateway) -> anyhow::Result<()> {
        let other = if gateway.node == Node::One { GATEWAY_2 } else { GATEWAY_1 };
        let ping_target = self.ping_targets.get(&other.node).context("each gateway has a ping target")?;
        let script = Script {
            endpoint: self.endpoint.addr(),
            access_key: format!("AKIDSCRIPT{}", gateway.node.number()),
            other: ping_target.addr(),
            other_instance: other.instance.to_owned(),
            other_table: other.table.to_owned(),
            destination: ON_PREMISES.to_owned(),
            own_interface: gateway.interface.to_owned(),
        };
        if let Some(before) = self.running.insert(gateway.node, self.scripts.spawn(script.run())) {
            before.abort();
        }
        Ok(())
    }

    async fn cut_line(&mut self) -> anyhow::Result<()> {
        self.cut = true;
        let [one, two] = [Node::One, Node::Two].map(|node| self.ping_targets.get(&node));
        let (one, two) =
            (one.context("each gateway has a ping target")?, two.context("each gateway has a ping target")?);
        tokio::try_join!(one.set_silent(true), two.set_silent(true))?;
        Ok(())
    }

    async fn run_for(&mut self, how_long: Duration) -> anyhow::Result<()> {
        let end = Instant::now() + how_long;
        loop {
            match tokio::time::timeout_at(end, self.follow_one()).await {
                Ok(followed) => followed?,
                Err(_) => return Ok(()),
            }
        }
    }

    async fn run_until(
        &mut self,
        calls: &CallLog,
        done: impl Fn(&[CallRecord]) -> bool,
    ) -> anyhow::Result<()> {
        let wait = calls.wait_until(|calls| done(&mutations(calls)));
        tokio::pin!(wait);
        loop {
            tokio::select! {
                () = &mut wait => return Ok(()),
                followed = self.follow_one() => followed?,
            }
        }
    }

    /// Lets a host follow its instance: if the instance stops, the script ends; if it boots, the script starts again.
    async fn follow_one(&mut self) -> anyhow::Result<()> {
        let change = self.changes.recv().await.context("changes of EC2's state were missed")?;
        let What::Instance { instance, after, .. } = change.what else { return Ok(()) };
        let Some(gateway) = GATEWAYS.into_iter().find(|it| it.instance == instance) else { return Ok(()) };
        match after {
            InstanceState::Stopped => {
                if let Some(script) = self.running.remove(&gateway.node) {
                    script.abort();
                }
                if let Some(ping_target) = self.ping_targets.get(&gateway.node) {
                    ping_target.set_silent(true).await?;
                }
            }
            InstanceState::Running => {
                if let Some(ping_target) = self.ping_targets.get(&gateway.node).filter(|_| !self.cut) {
                    ping_target.set_silent(false).await?;
                }
                self.boot(gateway)?;
            }
            _ => {}
        }
        Ok(())
    }

    /// The state at the end, in one line.
    fn final_state(&self) -> String {
        let world = self.endpoint.world().snapshot();
        let served = GATEWAYS.map(|gateway| {
            let state =
                |node: Gateway| world.instances.get(node.instance).map_or("gone", |it| it.state.name());
            points_at(&world, gateway.table)
                .map_or("nothing".to_owned(), |it| format!("{} ({})", it.node, state(it)))
        });
        format!("In the end, private-1 points at {}, and private-2 at {}.", served[0], served[1])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_scripts_do_nothing_before_the_cut_and_damage_after_it() {
        let mut cluster = ScriptCluster::set_up().await.unwrap();
        let calls = cluster.endpoint.calls();
        cluster.run_for(BEFORE).await.unwrap();
        assert_eq!(mutations(&calls), []);
        cluster.cut_line().await.unwrap();
        timeout(TIMEOUT, cluster.run_until(&calls, |calls| damage(calls).is_complete()))
            .await
            .unwrap()
            .unwrap();
        let damage = damage(&mutations(&calls));
        assert!(
            damage.taken[0].starts_with("rtb-") && damage.stopped[0].starts_with("strongswan-"),
            "{damage:?}"
        );
    }

    #[test]
    fn a_refused_call_does_no_damage() {
        let mut call = crate::calllog::tests::record("StopInstances", true);
        call.outcome = Outcome::Refused("IncorrectInstanceState".to_owned());
        assert_eq!(damage(&[call]), Damage::default());
    }
}
