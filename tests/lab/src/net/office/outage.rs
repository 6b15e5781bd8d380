//! A fault on the path in use or at the site, without any command.

use super::moves::WARM_UP;
use super::observed::{Observed, Outage};
use super::run::Run;
use super::users;
use crate::net::day::millis;
use crate::net::faults::{FaultName, Zone};
use crate::net::scenarios::RECEIVER;
use crate::reference::GATEWAYS;
use crate::waiting::LOOK_EVERY;
use anyhow::Context;
use arbiter_core::health::Code;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Longer than `failback_after`, so a return to the faulty path would show.
const WATCHED: Duration = Duration::from_secs(45);

/// Long enough for probes and users on both paths to fail.
const SITE_IS_DOWN: Duration = Duration::from_secs(8);

impl Run<'_> {
    pub(super) async fn site_outage(&self) -> anyhow::Result<Observed> {
        sleep(WARM_UP).await;
        let mark = self.lab.endpoint.calls().last_seq();
        self.inject(FaultName::SiteDown, Zone::A).await?;
        sleep(SITE_IS_DOWN).await;
        self.repair().await?;

        let repaired = Instant::now();
        sleep(2 * SITE_IS_DOWN).await;
        let failed_after_ms = millis(users::failed_for(&self.users.since(repaired).await, repaired));
        Ok(Observed::SiteOutage { moves: self.lab.look(mark)?.mutations.len(), failed_after_ms })
    }

    pub(super) async fn outage(&self, fault: FaultName) -> anyhow::Result<Observed> {
        sleep(WARM_UP).await;
        let alerts_before = self.alerts();
        self.inject(fault, Zone::A).await?;
        let began = Instant::now();

        let mut alerted_ms = None;
        let mut left_ms = None;
        while began.elapsed() < WATCHED {
            if self.alerts() > alerts_before {
                alerted_ms.get_or_insert(millis(began.elapsed()));
            }
            if self.lab.look(0)?.points_at(GATEWAYS[0].table) != Some(GATEWAYS[0]) {
                left_ms.get_or_insert(millis(began.elapsed()));
            }
            sleep(LOOK_EVERY).await;
        }

        let connections = self.users.since(began).await;
        anyhow::ensure!(users::tally(&connections).failed > 0, "the fault has made no connection fail");
        let failed_for_ms = millis(users::failed_for(&connections, began));
        let is_reported = self.is_reported().await?;
        Ok(Observed::Outage(Outage { alerted_ms, left_ms, failed_for_ms, is_reported }))
    }

    /// The messages that a path is avoided.
    fn alerts(&self) -> usize {
        let received = self.lab.endpoint.inbox().to(RECEIVER);
        let problems = received.iter().filter(|message| message.text("state") == "problem");
        problems.filter(|message| message.text("code") == Code::PathAvoided.name()).count()
    }

    async fn is_reported(&self) -> anyhow::Result<bool> {
        let report: serde_json::Value =
            serde_json::from_slice(&self.ctl_ok(&["report", "-o", "json"]).await?)?;
        let mut routes = report["routes"].as_array().into_iter().flatten();
        let route = routes.find(|route| route["route"] == GATEWAYS[0].route);

        let failovers = route.and_then(|route| route["failovers"].as_u64());
        Ok(failovers.context("the report lacks the route")? > 0)
    }
}
