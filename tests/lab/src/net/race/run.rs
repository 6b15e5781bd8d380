//! One run: the fault, the interruption of the packets, and the calls that followed.

use super::evaluation::{self, Affected, Evaluation};
use super::fault::RaceFault;
use super::setup::{away, require_home};
use super::{RaceOrder, RunResult};
use crate::calllog::CallRecord;
use crate::faults::{Effect, Fault, Silence};
use crate::net::exec;
use crate::net::faults::{FaultName, FaultOrder, Zone};
use crate::net::holders::Holders;
use crate::net::lab::{EC2_LATENCY_MS, Lab};
use crate::net::meter::{Direction, Outage};
use crate::net::peers::{self, Peer};
use crate::net::scenarios::{Case, CaseRun, move_routes};
use crate::net::shared_address::move_action;
use crate::net::topology::Host;
use crate::reference::{GATEWAYS, Node};
use crate::waiting::{self, LOOK_EVERY};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// A real outage there and back lasts at least this long, because no tool and no router reacts sooner. A shorter one is a packet that the
/// busy machine lost.
const OUTAGE_LEAST_MS: u64 = 100;
/// An outage that lasts longer counts as not ended.
const LONGEST: Duration = Duration::from_secs(30);
/// How long the connection stays cut before it is repaired: longer than every tool needs to react.
const SPLIT_FOR: Duration = Duration::from_secs(8);
/// From the repair to the crash: longer than VRRP masters need to find each other again.
const REPAIRED_FOR: Duration = Duration::from_secs(6);
/// How long hosts stay off before they boot at the same time.
const OFF_FOR: Duration = Duration::from_secs(1);
/// The longest interval of a probe on either side: that of IP SLA.
const PROBE_CYCLE: Duration = Duration::from_secs(1);
/// A degraded link is left if no packet was lost for this long. A BFD session that has ended by chance is back sooner, and the loss with it.
const LEFT_FOR: Duration = Duration::from_secs(4);

/// One tool with one fault.
pub(super) struct Race<'a> {
    pub lab: &'a Lab,
    pub order: RaceOrder,
    pub say: &'a (dyn Fn(&str) + Sync),
}

/// When the fault was injected, and what it affects.
struct Made {
    /// By the meter's clock.
    at_us: u64,
    /// By the call log's.
    at_ms: u64,
    affected: Affected,
}

impl Race<'_> {
    /// Prepares, injects the fault, waits, measures and evaluates.
    pub async fn run(&self) -> anyhow::Result<RunResult> {
        self.prepare().await?;
        if self.order.fault == RaceFault::LeaderCrash {
            self.lead_from_gateway().await?;
        }
        if self.order.runs > 1 {
            // The preparation ends at a fixed time after a probe. Without this, all runs would hit the same moment between two probes.
            sleep(PROBE_CYCLE.mul_f64(rand::random())).await;
        }
        let mark = self.lab.endpoint.calls().last_seq();
        self.lab.holders.send_replace(Holders::default());
        self.slow_ec2_down()?;
        let began = Instant::now();
        let made = self.make().await?;
        let made_at = Instant::now();
        let look = || Ok(Ok(()));
        waiting::hold(self.order.fault.watched(), look, async || self.lab.check().await).await?;
        while !self.is_over() && made_at.elapsed() < LONGEST {
            sleep(LOOK_EVERY).await;
        }
        let result = self.result(mark, &made).await?;
        let ms = began.elapsed().as_millis();
        (self.say)(&format!(
            "    outage there and back: {} ms, to the data centre: {} ms (the run took {ms} ms)",
            result.round_trip_ms, result.to_site_ms
        ));
        Ok(result)
    }

    /// The next preparation undoes this, so that it takes no longer than with a quick EC2.
    fn slow_ec2_down(&self) -> anyhow::Result<()> {
        let before_ms = self.order.ec2_ms.saturating_sub(EC2_LATENCY_MS);
        if before_ms > 0 {
            self.lab
                .endpoint
                .faults()
                .set(Fault::on("mutating", Effect::Latency { before_ms, after_ms: 0 }))?;
        }
        Ok(())
    }

    fn is_over(&self) -> bool {
        match self.order.fault.loss_percent() {
            Some(_) => self.lab.meter.recent(LEFT_FOR).0.iter().all(|it| it.outage.lost == 0),
            None => self.lab.meter.check(|_| true).is_ok(),
        }
    }

    async fn make(&self) -> anyhow::Result<Made> {
        let mut made = self.now(false);
        if !self.order.faults {
            return Ok(made);
        }
        match self.order.fault {
            RaceFault::TunnelCut => self.kill(&mut made, FaultName::TunnelCut).await?,
            RaceFault::Loss20 | RaceFault::Loss10 => self.kill(&mut made, FaultName::TunnelLoss).await?,
            RaceFault::SilentEc2 => {
                let silent = Fault::on("*", Effect::LoseRequest { silence: Silence::Hang });
                self.lab.endpoint.faults().set(silent)?;
                self.kill(&mut made, FaultName::TunnelCut).await?;
            }
            RaceFault::Reboot => {
                made.affected.booting = [Node::One].into();
                self.lab.reboot(Host::Strongswan1).await?;
                self.until("every route is at home", |_, snapshot| require_home(snapshot)).await?;
            }
            RaceFault::PlannedChanges => {
                made.affected.booting = [Node::One].into();
                let run = CaseRun::new(self.lab, Case::PlannedChanges, true, self.say);
                move_routes(&run).await?;
            }
            RaceFault::GatewayCrash | RaceFault::LeaderCrash => {
                self.kill(&mut made, FaultName::GatewayCrash).await?;
            }
            RaceFault::GatewayCutOff => self.kill(&mut made, FaultName::GatewayCutOff).await?,
            RaceFault::Switchover => self.switch_over().await?,
            RaceFault::LineCut => self.fault(FaultName::LineCut).await?,
            RaceFault::SplitHealCrash => {
                self.fault(FaultName::LineCut).await?;
                sleep(SPLIT_FOR).await;
                self.lab.heal().await?;
                sleep(REPAIRED_FOR).await;
                made = self.now(false);
                self.kill(&mut made, FaultName::GatewayCrash).await?;
            }
            RaceFault::BootTogether => {
                made.affected.booting = Node::GATEWAYS.into();
                let mut inner = self.lab.lock().await;
                let hosts = [Host::Strongswan1, Host::Strongswan2];
                for host in hosts {
                    self.lab.switch_off(&mut inner, host, false).await?;
                }
                sleep(OFF_FOR).await;
                for host in hosts {
                    self.lab.boot(&mut inner, host).await?;
                }
            }
        }
        Ok(made)
    }

    async fn switch_over(&self) -> anyhow::Result<()> {
        match self.order.peer.pace() {
            Some(_) => {
                CaseRun::new(self.lab, Case::AddressSwitchover, true, self.say)
                    .switch_address(GATEWAYS[1])
                    .await
            }
            None => peers::resign(&self.lab.folder_of(Host::Strongswan1)),
        }
    }

    fn now(&self, dead: bool) -> Made {
        let at_ms = self.lab.endpoint.now_ms();
        let dead = dead.then_some((Node::One, at_ms)).into_iter().collect();
        Made { at_us: self.lab.meter.now_us(), at_ms, affected: Affected { dead, ..Affected::default() } }
    }

    async fn fault(&self, name: FaultName) -> anyhow::Result<()> {
        self.lab
            .make(FaultOrder { name, zone: Zone::A, percent: self.order.fault.loss_percent().unwrap_or(0) })
            .await
    }

    /// Injects a fault that breaks side a. Without a tool, it makes the EC2 call at the same moment.
    async fn kill(&self, made: &mut Made, name: FaultName) -> anyhow::Result<()> {
        *made = self.now(true);
        if self.order.peer != Peer::ByHand {
            return self.fault(name).await;
        }
        let words = peers::call_by_hand(GATEWAYS[0], GATEWAYS[1]);
        let words: Vec<_> = words.iter().map(String::as_str).collect();
        let (fault, call) = tokio::join!(self.fault(name), exec::run(&words, ""));
        call?;
        fault
    }

    async fn result(&self, mark: u64, made: &Made) -> anyhow::Result<RunResult> {
        let outages = self.lab.meter.since(made.at_us).await;
        let snapshot = self.lab.look(mark)?;
        let site = Host::OnPremises.name();
        let now_us = self.lab.meter.now_us();
        let length = |outage: Outage| match self.order.fault.loss_percent().and(outage.last_lost_us) {
            Some(last_us) => {
                let since = Duration::from_micros(now_us.saturating_sub(last_us));
                (last_us.saturating_sub(made.at_us) / 1_000, since < LEFT_FOR)
            }
            None => (outage.longest_ms, outage.open),
        };
        // The worst of both private subnets: how long, and whether it has ended.
        let worst = |to_site: bool, from_site: bool| {
            let is_meant = |of: &Direction| (of.to == site, of.from == site) == (to_site, from_site);
            let meant = outages.0.iter().filter(|it| is_meant(&it.direction));
            meant.map(|it| length(it.outage)).fold((0, false), |(ms, open), it| (it.0.max(ms), it.1 || open))
        };
        let (round_trip_ms, round_trip_open) = worst(false, false);
        let (to_site_ms, to_site_open) = worst(true, false);
        let (to_vpc_ms, to_vpc_open) = worst(false, true);
        let Evaluation { mut wrong_moves, healthy_stopped, writers_at_once } =
            evaluation::evaluate(&snapshot.mutations, &made.affected);
        if self.lab.settings.site.has_one_tunnel() {
            let action = move_action(self.lab.settings.site);
            let moved = snapshot.mutations.iter().filter(|call| call.action == action).count();
            let needed = usize::from(self.order.fault != RaceFault::LineCut);
            anyhow::ensure!(moved >= needed, "the address has not moved, so nothing was measured");
            wrong_moves = moved - needed;
        }
        let moves = |call: &&CallRecord| call.action == "ReplaceRoute" && call.arrived_ms >= made.at_ms;
        let first = snapshot.mutations.iter().find(moves);
        let after = |at_ms: u64| at_ms.saturating_sub(made.at_ms);
        let result = RunResult {
            peer: self.order.peer,
            fault: self.order.fault,
            ec2_ms: self.order.ec2_ms,
            round_trip_ms,
            round_trip_open,
            to_site_ms,
            to_site_open,
            to_vpc_ms,
            to_vpc_open,
            called_after_ms: first.map(|call| after(call.arrived_ms)),
            moved_after_ms: first.and_then(|call| call.applied_ms).map(after),
            wrong_moves,
            healthy_stopped,
            writers_at_once,
            away_at_end: away(&snapshot),
            both_had_keys: self.lab.holders.borrow().both_with_keys > 0,
            calls: snapshot.mutations.iter().map(CallRecord::line).collect(),
        };
        anyhow::ensure!(
            result.round_trip_ms >= OUTAGE_LEAST_MS || !self.order.fault.must_interrupt(self.order.peer),
            "there was no outage of at least {OUTAGE_LEAST_MS} ms after the fault, so nothing was measured"
        );
        Ok(result)
    }
}
