//! What the leader tells an operator. It is written down here, and the judge compares it with what the users experience.

use crate::cluster::sim::Sim;
use crate::cluster::sites::all_subnets;
use arbiter_control::Snapshot;
use arbiter_control::next_failure::NextFailure;
use arbiter_core::availability::{Period, Summary};
use arbiter_core::command::TrialResult;
use arbiter_core::flow::{Flow, Traffic, WayBack};
use arbiter_core::ids::{LogIndex, RouteId};
use arbiter_core::time::UnixMs;
use std::collections::BTreeSet;
use std::ops::Range;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Said {
    Flows,
    Stopped,
    /// Although the probed host answers all probes.
    Unmeasured,
    /// Of a move that has just ended.
    Verified,
}

/// What was said of one subnet's route.
#[derive(Debug, Clone, Default)]
pub struct Claims {
    pub said: Vec<(u64, Said)>,
    /// The outages in `arbiterctl report`.
    pub outages: Vec<Range<u64>>,
    /// For how long the report admits that it may have missed one. `None` if it does not claim to measure the route.
    pub unwatched_ms: Option<u64>,
    /// What the timeline has last shown.
    pub shown: Option<(Flow, WayBack)>,
}

pub struct Listener {
    pub of_subnets: Vec<Claims>,
    has_host: bool,
    verified: BTreeSet<(RouteId, LogIndex)>,
    /// The last thing said of the next failure is that it will fail over.
    pub promises_failover: bool,
}

impl Listener {
    pub fn new(subnets: usize, has_host: bool) -> Self {
        let of_subnets = vec![Claims::default(); subnets];
        Self { of_subnets, has_host, verified: BTreeSet::new(), promises_failover: false }
    }

    pub async fn ask_status(&mut self, sim: &Sim) {
        self.promises_failover = false;
        let Some(snapshot) = leaders_snapshot(sim).await else { return };
        let now_ms = sim.trace.now_ms();
        let host_replies = self.has_host && !sim.truth.route_target_is_dead() && !sim.filters.are_active();

        for (route, claims) in all_subnets(&sim.policy).zip(&mut self.of_subnets) {
            let decides = &sim.policy.moves_with(route).unwrap_or(route).id;
            let trial =
                snapshot.state.assignments.get(decides).and_then(|assignment| assignment.trial.as_ref());
            let result = trial.and_then(|trial| trial.result);

            let Some(traffic) = snapshot.flows.get(&route.id) else { continue };
            let said = match traffic.flow {
                Flow::Stopped => Some(Said::Stopped),
                Flow::Unknown => host_replies.then_some(Said::Unmeasured),
                Flow::Flows if !traffic.is_measured(route) => host_replies.then_some(Said::Unmeasured),
                Flow::Flows | Flow::Impaired => Some(Said::Flows),
            };
            let shown = Some((traffic.flow, traffic.way_back));
            if std::mem::replace(&mut claims.shown, shown) != shown {
                let Traffic { flow, way_back, for_ms, evidence, .. } = traffic;
                sim.trace.say(format!(
                    "status of {}: {flow:?} for {for_ms} ms, {way_back:?}: {evidence}",
                    route.id
                ));
            }
            claims.said.extend(said.map(|said| (now_ms, said)));

            let verified = trial.filter(|_| result == Some(TrialResult::Verified));
            if verified.is_some_and(|trial| self.verified.insert((route.id.clone(), trial.began))) {
                claims.said.push((now_ms, Said::Verified));
            }
        }

        let all_pass = snapshot.flows.values().all(|traffic| traffic.flow.passes());
        self.promises_failover = all_pass && NextFailure::of(&snapshot).is_survived == Some(true);
    }

    /// For the time since `from_ms`.
    pub async fn ask_report(&mut self, sim: &Sim, from_ms: u64) {
        let Some(snapshot) = leaders_snapshot(sim).await else { return };
        let began = snapshot.wall_ms.0 - sim.trace.now_ms();
        let period = Period { from: UnixMs(began + from_ms), to: snapshot.wall_ms };
        let Summary { routes, outages, .. } = snapshot.state.availability_within(period, period.to);

        for (route, claims) in all_subnets(&sim.policy).zip(&mut self.of_subnets) {
            let own = outages
                .iter()
                .map(|outage| &outage.record)
                .filter(|outage| outage.routes.contains(&route.id));
            claims.outages =
                own.map(|outage| outage.period.from.0 - began..outage.period.to.0 - began).collect();

            let measured = routes.iter().find(|line| line.route == route.id && line.is_measured);
            claims.unwatched_ms = measured.map(|line| line.unwatched_ms);
        }
    }
}

async fn leaders_snapshot(sim: &Sim) -> Option<Snapshot> {
    sim.net.control(sim.leader()?)?.snapshot().await.ok()
}
