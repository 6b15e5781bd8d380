//! S9: two clusters in one EC2 name the same routes. Each has its own nodes, network and log, and both see the same tunnels.
//!
//! The run is judged by the calls that leave the nodes, and by where the routes point.

use super::invariants::{self, l1};
use super::policy::{GATEWAYS, Nodes, reference};
use super::random::Random;
use super::run::in_virtual_time;
use super::sim::Sim;
use super::surroundings::Surroundings;
use super::trace::Trace;
use arbiter_core::command::Operation;
use arbiter_core::evidence::READ_STALENESS_MS;
use arbiter_core::health::Code;
use arbiter_core::policy::{Policy, Route, Timing};
use arbiter_reference::eni;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const PAUSE: Duration = Duration::from_secs(5);

const LOOK_EVERY: Duration = Duration::from_millis(100);

/// A new cluster has formed, read the tables, and written its claim by then.
const CLAIMS_WITHIN: Duration = Duration::from_secs(10);

/// Enough for a call that EC2 throttles several times.
const FAILS_OVER_WITHIN: Duration = Duration::from_secs(8);

/// The longest wait for a failback in the reference policy, and its calls.
const FAILS_BACK_WITHIN: Duration = Duration::from_secs(30);

/// The manual promises this.
const TAKES_OVER_WITHIN: Duration = Duration::from_secs(180);

/// Longer than a claim lasts without replies.
const BOTH_RUN_FOR: Duration = Duration::from_secs(130);

/// The second cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rival {
    SameRoutes,
    /// It names only the first route.
    OneRoute,
    /// The first gateway's node is recovered, and the other two go on without it. They don't reach that gateway.
    RecoveredNode,
}

#[derive(Debug, Clone, Copy)]
pub struct Rivalry {
    pub seed: u64,
    pub rival: Rival,
    /// Whether the nodes' roles may write the tag.
    pub may_claim: bool,
}

impl Rivalry {
    /// The error says what went wrong, and has the timelines of both clusters.
    pub fn run(self) -> Result<(), String> {
        in_virtual_time(self.seed, self.play()).map_err(|error| error.to_string())?
    }

    async fn play(self) -> Result<(), String> {
        let old = Sim::new(self.seed, PAUSE, reference(Nodes::Three), None);
        let cloud = old.cloud.shared_with(Trace::new());
        let (seed, policy) = (self.seed + 1_000_000, self.policy_of_rival());
        let surroundings = Surroundings::draw(seed, &policy, None);
        let new = Sim::in_cloud(cloud, seed, PAUSE, policy, surroundings);
        old.cloud.with(|inner| inner.denies_tags = !self.may_claim);

        let clusters = Clusters { rivalry: self, old, new };
        let result = clusters.play().await.and_then(|()| clusters.keep_their_guarantees());
        result.map_err(|why| format!("{}\n{self:?}: {why}", clusters.timeline()))
    }

    fn policy_of_rival(self) -> Policy {
        let mut policy = reference(Nodes::Three);
        if self.rival == Rival::OneRoute {
            policy.routes = policy.routes.iter().take(1).cloned().collect();
        }
        policy
    }
}

struct Clusters {
    rivalry: Rivalry,
    old: Arc<Sim>,
    new: Arc<Sim>,
}

impl Clusters {
    async fn play(&self) -> Result<(), String> {
        let mut random = Random::new(self.rivalry.seed, 30);
        self.old.begin();
        self.first_is_alone().await?;

        sleep(Duration::from_millis(random.between(0, self.old.policy.timing.reconcile_interval_ms))).await;
        self.second_begins(&mut random).await?;
        self.only_the_newer_acts(&mut random).await?;

        self.the_older_takes_over().await?;
        self.the_newer_yields_when_it_returns().await
    }

    async fn first_is_alone(&self) -> Result<(), String> {
        if !l1::examine(&self.old).await {
            return Err("the first cluster did not become healthy".to_owned());
        }
        sleep(CLAIMS_WITHIN).await;
        self.fails_over(FAILS_OVER_WITHIN).await?;

        let expected = if self.rivalry.may_claim { self.old.policy.routes.len() } else { 0 };
        let written = self.old.cloud.tag_writes();
        require(written == expected, || format!("a cluster that is alone wrote {written} tags"))
    }

    /// Returns when both have read the tables.
    async fn second_begins(&self, random: &mut Random) -> Result<(), String> {
        if self.rivalry.rival == Rival::RecoveredNode {
            self.recover_first_gateway(random)?;
        }
        self.new.begin();

        sleep(CLAIMS_WITHIN + self.next_read()).await;
        Ok(())
    }

    fn recover_first_gateway(&self, random: &mut Random) -> Result<(), String> {
        let survivor = GATEWAYS[0];
        self.old.with(survivor, |host| host.held_back = true);
        self.old.crash(survivor, usize::MAX, Duration::ZERO);

        let disk = self.old.disk(survivor).ok_or("the survivor has no disk")?;
        self.new.with(survivor, |host| host.disk = disk);
        require(self.new.recover_alone(survivor, None, random), || "the node can't be recovered".to_owned())
    }

    /// The older cluster wants the shared route elsewhere, and EC2 is slow to show changes.
    async fn only_the_newer_acts(&self, random: &mut Random) -> Result<(), String> {
        let (since_ms, until) = (self.old.trace.now_ms(), Instant::now() + BOTH_RUN_FOR);
        let route = self.shared_route();
        self.old
            .ask(Operation::Pin {
                route: route.id.clone(),
                path: route.paths[1].clone(),
                reason: String::new(),
            })
            .await;
        self.old.cloud.call_faults(|faults| {
            faults.stale_ms = random.between(0, READ_STALENESS_MS);
            faults.throttled = random.between(0, 100);
        });

        if self.rivalry.rival == Rival::RecoveredNode {
            self.old.net.part(&GATEWAYS[..1], &self.old.nodes()[1..], Some("cut-before-recovery"));
            sleep(Duration::from_millis(Timing::longest_takeover_wait_ms())).await;
        }
        self.fails_over(FAILS_OVER_WITHIN).await?;
        tokio::time::sleep_until(until).await;

        self.old.cloud.heal();
        self.leaves_to_owner(&self.old, since_ms).await?;
        self.old.net.heal();
        self.old.retry(Operation::Unpin { route: route.id.clone() }).await;
        Ok(())
    }

    async fn the_older_takes_over(&self) -> Result<(), String> {
        self.points_at(1, FAILS_BACK_WITHIN).await?;
        for node in self.new.nodes() {
            self.new.crash(node, usize::MAX, TAKES_OVER_WITHIN);
        }

        self.cut_first_tunnel(true);
        self.points_at(2, TAKES_OVER_WITHIN).await
    }

    /// Its log still has the route on the first tunnel, which works again.
    async fn the_newer_yields_when_it_returns(&self) -> Result<(), String> {
        let since_ms = self.new.trace.now_ms();
        sleep(self.next_read()).await;
        self.cut_first_tunnel(false);
        for node in self.new.nodes() {
            self.new.with(node, |host| host.not_before_ms = 0);
        }

        sleep(FAILS_BACK_WITHIN).await;
        self.leaves_to_owner(&self.new, since_ms).await
    }

    /// The shared route leaves a cut tunnel, and the tunnel is then repaired.
    async fn fails_over(&self, within: Duration) -> Result<(), String> {
        self.points_at(1, FAILS_BACK_WITHIN).await?;
        self.cut_first_tunnel(true);
        self.points_at(2, within).await?;

        self.cut_first_tunnel(false);
        self.points_at(1, FAILS_BACK_WITHIN).await
    }

    /// Since then, the cluster has neither moved a shared route nor stopped a gateway. And it says why.
    async fn leaves_to_owner(&self, cluster: &Sim, since_ms: u64) -> Result<(), String> {
        let shared: Vec<String> = self
            .new
            .policy
            .routes
            .iter()
            .map(|route| format!("{} {}", route.table(), route.destination()))
            .collect();
        let conflict = cluster.trace.with(|record| {
            let mut changes =
                record.calls.iter().filter(|call| call.sent_ms >= since_ms).map(|call| &call.change);
            changes.find(|change| shared.contains(&change.resource) || change.after.is_stop()).cloned()
        });
        if let Some(change) = conflict {
            return Err(format!("a conflicting call: {} to {}", change.resource, change.after));
        }

        let control =
            cluster.leader().and_then(|leader| cluster.net.control(leader)).ok_or("it has no leader")?;
        let alarms = control.snapshot().await.map_err(|error| error.to_string())?.alarms;
        let yielded = alarms.iter().filter(|alarm| alarm.code == Code::ClaimedByOther).count();
        require(yielded == shared.len(), || format!("it says that it yields {yielded} routes"))
    }

    async fn points_at(&self, gateway: u64, within: Duration) -> Result<(), String> {
        let until = Instant::now() + within;
        while self.old.cloud.target(self.shared_route()) != Some(eni(gateway)) {
            require(Instant::now() < until, || {
                format!("the route is not on gateway {gateway} within {within:?}")
            })?;
            sleep(LOOK_EVERY).await;
        }
        Ok(())
    }

    fn keep_their_guarantees(&self) -> Result<(), String> {
        for cluster in [&self.old, &self.new] {
            invariants::check(cluster);
            if let Some(violation) = cluster.trace.with(|record| record.violations.first().cloned()) {
                return Err(format!("{}: {}", violation.invariant, violation.says));
            }
        }
        Ok(())
    }

    fn shared_route(&self) -> &Route {
        &self.new.policy.routes[0]
    }

    fn cut_first_tunnel(&self, is_cut: bool) {
        for cluster in [&self.old, &self.new] {
            cluster.truth.set_tunnel_down(GATEWAYS[0], is_cut);
        }
    }

    /// By then, each node has read what the tables show now.
    fn next_read(&self) -> Duration {
        Duration::from_millis(self.old.policy.timing.reconcile_interval_ms + READ_STALENESS_MS)
    }

    fn timeline(&self) -> String {
        let mut lines = Vec::new();
        for (name, cluster) in [("old", &self.old), ("new", &self.new)] {
            cluster.trace.with(|record| {
                lines.extend(record.lines.iter().map(|(ms, line)| (*ms, format!("{ms} {name}: {line}"))))
            });
        }

        lines.sort_by_key(|(ms, _)| *ms);
        lines.into_iter().map(|(_, line)| line).collect::<Vec<_>>().join("\n")
    }
}

fn require(holds: bool, otherwise: impl FnOnce() -> String) -> Result<(), String> {
    if holds { Ok(()) } else { Err(otherwise()) }
}
