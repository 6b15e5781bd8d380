//! A patch job asks `may-go` at night, when no user's traffic could show a fault.

use super::moves::WARM_UP;
use super::observed::{Ending, Observed};
use super::run::Run;
use super::users::{self, Load, Users};
use crate::demo::snapshot::{self, require};
use crate::net::faults::{FaultName, Zone};
use crate::reference::GATEWAYS;
use arbiter_core::policy::Timing;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Each subnet opens 15 connections in this time.
const MORNING: Duration = Duration::from_millis(4_450);

/// The first time, and two repetitions.
const ASKED: usize = 3;

impl Run<'_> {
    pub(super) async fn may_go_at_night(&self) -> anyhow::Result<Observed> {
        let ending = self.let_first_gateway_go().await?;
        sleep(WARM_UP).await;

        let users = Users::default();
        let began = Instant::now();
        let morning = async {
            sleep(MORNING).await;
            users.since(began).await
        };
        let connections = tokio::select! {
            Err(error) = users.work(&self.lab.pids, Load::Steady) => return Err(error),
            connections = morning => connections,
        };
        Ok(Observed::LocalPreference { ending, connections: users::tally(&connections) })
    }

    pub(super) async fn bad_return(&self) -> anyhow::Result<Observed> {
        let ending = self.let_first_gateway_go().await?;
        anyhow::ensure!(ending == Ending::Verified, "the first move has ended as {ending:?}");
        self.inject(FaultName::DropsWitness, Zone::A).await?;

        let mut called_whole = 0;
        for _ in 0..ASKED {
            called_whole += usize::from(self.is_called_whole().await?);
        }

        self.repair().await?;
        let is_whole_after_repair = self.is_called_whole().await?;
        Ok(Observed::BadReturn { asked: ASKED, called_whole, is_whole_after_repair })
    }

    async fn let_first_gateway_go(&self) -> anyhow::Result<Ending> {
        self.until("the paths have been Up for `failback_after`", |snapshot| {
            let paths = &snapshot::route(snapshot.leader_status()?.1, GATEWAYS[0].route)?.paths;
            let are_ready = paths.iter().all(|path| path.for_ms >= Timing::default().failback_after_ms);
            require(are_ready, || "one has not".to_owned())
        })
        .await?;
        self.vacate("may-go", GATEWAYS[0]).await
    }

    async fn is_called_whole(&self) -> anyhow::Result<bool> {
        let done = self.ctl(&["may-go", GATEWAYS[0].node.name(), "--done", "--wait", "--yes"]).await?;
        Ok(done.status.success())
    }
}
