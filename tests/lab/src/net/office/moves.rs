//! Drains and failbacks: onto a healthy path, and onto a faulty one.

use super::observed::{BadDrain, Ending, Observed};
use super::run::{REASON, Run};
use super::users::{self, DYING_SERVER, Load};
use crate::demo::snapshot::{Snapshot, require};
use crate::net::day::millis;
use crate::net::faults::{FaultName, Zone};
use crate::net::scenarios::check_no_open_trial;
use crate::net::topology::Host;
use crate::net::traffic;
use crate::reference::{GATEWAYS, Gateway};
use arbiter_core::health::Code;
use arbiter_core::policy::Timing;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Each server has answered each subnet within this time, unless that is nearly idle.
pub(super) const WARM_UP: Duration = Duration::from_secs(6);

/// By the manual, forwarded probes show a fault within 5 s.
const SHOWS_WITHIN: Duration = Duration::from_secs(5);

/// The age of the fault at each drain.
const FAULT_AGES: [Duration; 5] =
    [SHOWS_WITHIN, Duration::ZERO, Duration::from_secs(1), Duration::from_secs(3), SHOWS_WITHIN];

impl Run<'_> {
    /// Each gateway is drained twice, and its route fails back each time.
    pub(super) async fn healthy_moves(&self, load: Load) -> anyhow::Result<Observed> {
        let began = Instant::now();
        sleep(WARM_UP).await;
        if load == Load::Scan {
            let dies = format!("route add blackhole {DYING_SERVER}");
            self.lab.lock().await.machine(Host::Core)?.ip(&[dies]).await?;
        }

        let mut endings = Vec::new();
        for home in [GATEWAYS, GATEWAYS].concat() {
            let drained = self.vacate("drain", home).await?;
            endings.push(drained);

            let before = self.last_trial(home).await?;
            self.ctl_ok(&["undrain", home.node.name(), "--yes"]).await?;
            if matches!(drained, Ending::Verified | Ending::Unverified) {
                endings.push(self.next_ending(home, before).await?);
            }
        }
        Ok(Observed::Moves { endings, connections: users::tally(&self.users.since(began).await) })
    }

    pub(super) async fn bad_drains(&self, fault: FaultName) -> anyhow::Result<Observed> {
        let is_at_site = fault == FaultName::ReturnRouteLost;
        // A standby expects the replies of its router when they have come for this long after the first probe.
        let standby_learns = SHOWS_WITHIN + Duration::from_millis(Timing::default().failback_after_ms);
        sleep(if is_at_site { standby_learns } else { WARM_UP }).await;

        let mut drains = Vec::new();
        for age in FAULT_AGES {
            self.inject(fault, Zone::B).await?;
            sleep(age).await;

            let shows_on_standby = fault != FaultName::DropsPort && (!is_at_site || drains.is_empty());
            drains.push(self.bad_drain(shows_on_standby && age >= SHOWS_WITHIN).await?);

            self.repair().await?;
            self.prove_second_path().await?;
        }
        Ok(Observed::Drains { drains })
    }

    pub(super) async fn drain_and_kill_node(&self) -> anyhow::Result<Observed> {
        sleep(WARM_UP).await;
        self.inject(FaultName::ReturnRouteLost, Zone::B).await?;

        let kill = async {
            let has_moved = |snapshot: &Snapshot| {
                require(snapshot.points_at(GATEWAYS[0].table) == Some(GATEWAYS[1]), || {
                    "it has not".to_owned()
                })
            };
            self.until("the route has moved", has_moved).await?;
            self.inject(FaultName::ArbiterdKilled, Zone::A).await
        };
        let (drain, ()) = tokio::try_join!(self.bad_drain(false), kill)?;
        Ok(Observed::HiddenFault(drain))
    }

    pub(super) async fn drain_under_load(&self) -> anyhow::Result<Observed> {
        let drain = async {
            self.until("both lines are full", |snapshot| {
                let alarms = &snapshot.leader_status()?.1.alarms;
                let full = alarms.iter().filter(|alarm| alarm.code == Code::LineFull.name());
                require(full.count() == GATEWAYS.len(), || "one is not".to_owned())
            })
            .await?;
            self.inject(FaultName::RouterDropsSyns, Zone::B).await?;
            self.bad_drain(false).await
        };

        tokio::select! {
            Err(error) = traffic::backup(&self.lab.pids, Host::Private1) => Err(error),
            Err(error) = traffic::backup(&self.lab.pids, Host::Private2) => Err(error),
            drain = drain => drain.map(Observed::HiddenFault),
        }
    }

    async fn bad_drain(&self, was_detectable: bool) -> anyhow::Result<BadDrain> {
        let asked = Instant::now();
        let ending = self.vacate("drain", GATEWAYS[0]).await?;

        // The drain stays in force. It must go on costing nothing.
        sleep(SHOWS_WITHIN).await;
        let mut connections = self.users.since(asked).await;
        connections.retain(|connection| connection.from == Host::Private1);
        self.ctl_ok(&["undrain", GATEWAYS[0].node.name(), "--yes"]).await?;

        Ok(BadDrain { ending, was_detectable, failed_for_ms: millis(users::failed_for(&connections, asked)) })
    }

    /// As the manual says after a repair: the command is repeated. Then both routes are brought home.
    async fn prove_second_path(&self) -> anyhow::Result<()> {
        sleep(SHOWS_WITHIN).await;
        let ending = self.vacate("drain", GATEWAYS[0]).await?;
        anyhow::ensure!(ending == Ending::Verified, "a drain after the repair has ended as {ending:?}");
        self.ctl_ok(&["undrain", GATEWAYS[0].node.name(), "--yes"]).await?;

        for home in GATEWAYS {
            self.bring_home(home).await?;
        }
        self.until("both routes are at home", |snapshot| {
            check_no_open_trial(snapshot)?;
            let is_home = |home: &Gateway| snapshot.points_at(home.table) == Some(*home);
            require(GATEWAYS.iter().all(is_home), || "one is not".to_owned())
        })
        .await
    }

    /// A failback would wait for the hold-down, which each fault doubles.
    async fn bring_home(&self, home: Gateway) -> anyhow::Result<()> {
        self.ctl_ok(&["switchover", home.route, home.tunnel, REASON, "--wait", "--yes"]).await.map(drop)
    }
}
