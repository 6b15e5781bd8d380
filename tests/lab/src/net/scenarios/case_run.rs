//! The run of one case: waits until the lab is healthy, injects the fault, measures, repairs, and checks the calls.

use super::case::Case;
use super::direct_connect;
use super::one_tunnel;
use crate::calllog::{CallRecord, Outcome};
use crate::demo::snapshot::{Snapshot, Unmet, require};
use crate::judge;
use crate::net::faults::Zone;
use crate::net::holders::Holders;
use crate::net::lab::Lab;
use crate::net::meter::Outages;
use crate::net::site::{self, SiteSide};
use crate::net::topology::{Host, SIDES};
use crate::reference::{GATEWAYS, Gateway, Node};
use crate::waiting::{self, LOOK_EVERY, WaitLimits};
use arbiter_guarantees::Change;
use arbiter_proto::v1::TrialResult;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The timeout of every wait. It is generous, because a wait ends as soon as its condition holds, and a busy machine must not make a case
/// fail. Restarting a gateway, with its boot and its tunnel, takes about twenty seconds.
const TIMEOUT: Duration = Duration::from_secs(90);
/// The timeout if the fault was left out: longer than the effect of any fault takes.
const TIMEOUT_WITHOUT_FAULT: Duration = Duration::from_secs(6);
/// How often to print what a wait is still missing.
const REPORT_EVERY: Duration = Duration::from_secs(10);
/// How long packets are counted to find out which path they use.
const COUNT_FOR: Duration = Duration::from_secs(1);
/// A path with two streams carries at least this many times the packets of the other path, which carries only probes.
const MIN_RATIO: u64 = 3;

/// The alarm of a new cluster that still waits before its first change.
pub(in crate::net) const NEW_CLUSTER: &str = "new-cluster";
/// The alarm of a path beyond its limits, and the cause of a move away from it.
pub(super) const BAD_LINE: &str = "bad-line";

pub(in crate::net) struct CaseRun<'a> {
    pub lab: &'a Lab,
    pub case: Case,
    faults: bool,
    say: &'a (dyn Fn(&str) + Sync),
    seen: Vec<String>,
    outages: Outages,
    /// The newest call before the case began.
    mark: u64,
    /// When the fault was injected, by the meter's clock.
    fault_us: u64,
    /// The number of notifications before the case began.
    pub(super) received_before: usize,
}

impl<'a> CaseRun<'a> {
    pub fn new(lab: &'a Lab, case: Case, faults: bool, say: &'a (dyn Fn(&str) + Sync)) -> Self {
        let (seen, outages) = (Vec::new(), Outages::default());
        Self { lab, case, faults, say, seen, outages, mark: 0, fault_us: 0, received_before: 0 }
    }

    pub fn into_seen(self) -> (Vec<String>, Outages) {
        (self.seen, self.outages)
    }

    /// Prints an observation and adds it to the result.
    pub fn note(&mut self, text: String) {
        (self.say)(&format!("    {text}"));
        self.seen.push(text);
    }

    /// Waits until nothing of an earlier case can affect the next fault.
    pub async fn until_settled(&mut self) -> anyhow::Result<()> {
        self.until_healthy().await?;
        self.until("the moves of the last case are judged", |_, snapshot| check_no_open_trial(snapshot)).await
    }

    /// Waits until everything is healthy. Makes the witness the leader, as in a cluster without faults for a long time.
    pub async fn until_healthy(&mut self) -> anyhow::Result<()> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let leader =
                self.until("everything is healthy and every route is at home", check_cluster).await?;
            if leader == Node::Witness {
                break;
            }
            anyhow::ensure!(
                Instant::now() < deadline,
                "{leader} is the leader, and does not transfer the leadership to the witness"
            );
            if let Err(error) = self.lab.watch.hand_over(leader, Node::Witness).await {
                (self.say)(&format!("    {error}"));
                sleep(LOOK_EVERY).await;
            }
        }
        if self.lab.settings.site.shares_address() {
            self.bring_address_home().await?;
        }
        // NAT instances don't reach the data centre.
        if self.lab.settings.site == SiteSide::NatInstances {
            return Ok(());
        }
        self.return_routes_home().await?;
        self.until_site_healthy().await?;
        self.until_connected(&Host::ALL).await
    }

    /// Injects the case's fault, unless faults are left out. Measurements and checks start here.
    pub async fn inject_fault(&mut self) -> anyhow::Result<()> {
        self.begin();
        if let Some(fault) = self.case.fault()
            && self.faults
        {
            self.lab.make(fault).await?;
        }
        Ok(())
    }

    /// Starts the measurements and checks.
    pub fn begin(&mut self) {
        self.received_before = self.count_received();
        self.measure_anew();
    }

    /// Starts the measurements again. The notifications so far still belong to the case.
    pub fn measure_anew(&mut self) {
        self.mark = self.lab.endpoint.calls().last_seq();
        self.fault_us = self.lab.meter.now_us();
        self.lab.holders.send_replace(Holders::default());
    }

    /// Whether the case injects its faults.
    pub const fn faults(&self) -> bool {
        self.faults
    }

    /// When the case began, by the meter's clock.
    pub const fn fault_us(&self) -> u64 {
        self.fault_us
    }

    fn limit(&self) -> Duration {
        // Before the case begins, the lab needs its usual time to become healthy.
        if self.faults || self.fault_us == 0 { TIMEOUT } else { TIMEOUT_WITHOUT_FAULT }
    }

    /// Repeats `seen` until it succeeds.
    pub async fn until<T>(
        &self,
        what: &str,
        mut seen: impl FnMut(&Lab, &Snapshot) -> Result<T, Unmet>,
    ) -> anyhow::Result<T> {
        let limit = WaitLimits { longest: self.limit(), report_every: REPORT_EVERY };
        let look = || Ok(seen(self.lab, &self.lab.look(self.mark)?));
        let say = |text: &str| (self.say)(&format!("    {text}"));
        waiting::until(what, limit, say, look, async || self.lab.check().await).await
    }

    /// Runs a line of the shell on a host.
    pub async fn shell(&self, host: Host, line: &str) -> anyhow::Result<String> {
        self.lab.lock().await.machine(host)?.run(&["bash", "-ec", line], "").await
    }

    /// Repeats it until it succeeds.
    pub async fn until_shell(&self, host: Host, line: &str) -> anyhow::Result<()> {
        self.until_ok(&format!("`{line}` never succeeds on {host}"), async || self.shell(host, line).await)
            .await
    }

    /// The same for any attempt.
    pub async fn until_ok<T>(
        &self,
        otherwise: &str,
        attempt: impl AsyncFn() -> anyhow::Result<T>,
    ) -> anyhow::Result<()> {
        let deadline = Instant::now() + self.limit();
        while let Err(error) = attempt().await {
            anyhow::ensure!(Instant::now() < deadline, "{otherwise}: {error:#}");
            sleep(LOOK_EVERY).await;
        }
        Ok(())
    }

    /// Verifies for a while that a condition stays true.
    pub async fn hold(
        &self,
        how_long: Duration,
        mut holds: impl FnMut(&Snapshot) -> Result<(), String>,
    ) -> anyhow::Result<()> {
        let look = || Ok(holds(&self.lab.look(self.mark)?));
        waiting::hold(how_long, look, async || self.lab.check().await).await
    }

    /// Verifies that no call has changed anything since the case began, and that none does for a while.
    pub async fn no_change(&mut self, how_long: Duration) -> anyhow::Result<()> {
        self.no_change_since(self.mark, how_long).await
    }

    /// Verifies for a while that no further call changes anything.
    pub async fn no_more_changes(&mut self, how_long: Duration) -> anyhow::Result<()> {
        self.no_change_since(self.lab.endpoint.calls().last_seq(), how_long).await
    }

    async fn no_change_since(&mut self, seq: u64, how_long: Duration) -> anyhow::Result<()> {
        self.hold(how_long, |snapshot| match snapshot.mutations.iter().find(|call| call.seq > seq) {
            Some(call) => {
                Err(format!("expected no call that changes anything, but there is one: {}", call.line()))
            }
            None => Ok(()),
        })
        .await?;
        self.note(format!("no call changed anything within {} s", how_long.as_secs()));
        Ok(())
    }

    /// Waits until the zone's route points at the other zone's gateway.
    pub async fn route_moves(&mut self, zone: Zone) -> anyhow::Result<()> {
        let (from, to) = gateways(zone);
        let what = format!("{} moves to {}", from.route, to.node);
        let why = self
            .until(&what, |_, snapshot| {
                let target = snapshot.points_at(from.table).map(|it| it.node);
                if target != Some(to.node) {
                    return Err(format!("its route still points at {}", from.node).into());
                }
                let (_, status) = snapshot.leader_status()?;
                let route = crate::demo::snapshot::route(status, from.route)?;
                if route.committed != to.tunnel {
                    return Err(format!("the committed path is `{}`", route.committed).into());
                }
                Ok(route.why.join("; "))
            })
            .await?;
        let call = self.first_call()?;
        self.note(format!("{what}: {why}"));
        self.note(call.line());
        Ok(())
    }

    fn first_call(&self) -> anyhow::Result<CallRecord> {
        let calls = self.lab.look(self.mark)?.mutations;
        calls.into_iter().next().ok_or_else(|| anyhow::anyhow!("the log has no call"))
    }

    /// Waits until the return route to the zone's private subnet uses the other zone's router.
    pub async fn return_route_moves(&mut self, zone: Zone) -> anyhow::Result<()> {
        let home = zone.side();
        let router = |letter: &str| site::router(letter).map_or("no router", Host::name);
        let what = format!("the return route to {} leaves {}", home.private_net, home.router);
        let now = self
            .until(&what, |lab, _| match lab.return_routes.borrow().get(home.private_net) {
                Some(letter) if *letter != home.letter => Ok(router(letter)),
                _ => Err("it has not".into()),
            })
            .await?;
        self.note(format!("the return route to {} moves to {now}", home.private_net));
        Ok(())
    }

    pub async fn return_routes_home(&self) -> anyhow::Result<()> {
        self.until("both return routes are at home", |lab, _| {
            if *lab.return_routes.borrow() == lab.settings.site.home() {
                Ok(())
            } else {
                Err("one of them is not".into())
            }
        })
        .await
    }

    /// Waits until packets between these hosts are no longer lost.
    pub async fn until_connected(&self, hosts: &[Host]) -> anyhow::Result<()> {
        let among = |name: &str| hosts.iter().any(|host| host.name() == name);
        self.arrive(|from, to| among(from) && among(to)).await
    }

    /// Like `until_connected`, in one direction.
    pub async fn until_packets_arrive(&self, from: Host, to: Host) -> anyhow::Result<()> {
        self.arrive(|sender, receiver| sender == from.name() && receiver == to.name()).await
    }

    async fn arrive(&self, of: impl Fn(&str, &str) -> bool) -> anyhow::Result<()> {
        self.until("all packets arrive", |lab, _| Ok(lab.meter.check(|it| of(it.from, it.to))?)).await
    }

    /// Measures the outages since the fault.
    pub async fn measure(&mut self) {
        self.outages = self.lab.meter.since(self.fault_us).await;
        let streams: Vec<_> = self
            .outages
            .0
            .iter()
            .map(|it| {
                let (direction, outage) = (&it.direction, &it.outage);
                let open = if outage.open { ", not over yet" } else { "" };
                format!(
                    "{} → {}: {} ms, {} of {} lost{open}",
                    direction.from, direction.to, outage.longest_ms, outage.lost, outage.sent
                )
            })
            .collect();
        self.note(format!("longest interruptions: {}", streams.join("; ")));
    }

    /// Measures, and fails if any packet was lost.
    pub async fn measure_no_loss(&mut self) -> anyhow::Result<()> {
        self.measure().await;
        anyhow::ensure!(self.total_lost() == 0, "{} packets were lost", self.total_lost());
        Ok(())
    }

    /// The number of packets lost since the fault, as last measured.
    pub fn total_lost(&self) -> u64 {
        self.outages.0.iter().map(|stream| stream.outage.lost).sum()
    }

    pub fn outages(&self) -> &Outages {
        &self.outages
    }

    /// Counts the packets of each router in both directions for a second. Both counters are on the LAN side of the tunnel.
    pub async fn count_packets(&mut self) -> anyhow::Result<[Carried; 2]> {
        let before = self.counters().await?;
        sleep(COUNT_FOR).await;
        let after = self.counters().await?;
        let carried = std::array::from_fn(|i| Carried {
            to_site: after[i].to_site.saturating_sub(before[i].to_site),
            to_vpc: after[i].to_vpc.saturating_sub(before[i].to_vpc),
        });
        let counts: Vec<_> = SIDES
            .iter()
            .zip(&carried)
            .map(|(side, it)| {
                format!("{}: {} to the site, {} to the VPC", side.router, it.to_site, it.to_vpc)
            })
            .collect();
        self.note(format!("packets in one second: {}", counts.join("; ")));
        Ok(carried)
    }

    async fn counters(&self) -> anyhow::Result<[Carried; 2]> {
        let mut inner = self.lab.lock().await;
        let mut all = [Carried::default(); 2];
        for (counted, side) in all.iter_mut().zip(&SIDES) {
            // A router that is off has no counters.
            let lan = inner.machines.get(&side.router).and_then(|router| router.packets_sent("lan"));
            counted.to_site = lan.unwrap_or(0);
            counted.to_vpc = inner.machine(Host::Core)?.packets_sent(side.router.name()).unwrap_or(0);
        }
        Ok(all)
    }

    /// Fails unless all four streams use the other zone's router.
    pub async fn check_other_path(&mut self, zone: Zone) -> anyhow::Result<()> {
        let [a, b] = self.count_packets().await?;
        let (unused, used) = if zone == Zone::A { (a, b) } else { (b, a) };
        anyhow::ensure!(
            used.to_site > MIN_RATIO * unused.to_site && used.to_vpc > MIN_RATIO * unused.to_vpc,
            "the packets don't use the other zone's router"
        );
        Ok(())
    }

    /// Removes all faults and waits until everything is healthy, and people were told of both.
    pub async fn repair(&mut self) -> anyhow::Result<()> {
        self.until_told().await?;
        self.heal().await?;
        self.check_told().await
    }

    async fn heal(&mut self) -> anyhow::Result<()> {
        self.lab.heal().await?;
        self.until_healthy().await?;
        self.note(
            "the faults are removed: all routes are at home in both directions, and all packets arrive"
                .to_owned(),
        );
        Ok(())
    }

    /// Checks that the calls since the case began are exactly these, in this order, all accepted, with one writer at a time.
    pub fn check_calls(&mut self, expected: &[Change]) -> anyhow::Result<()> {
        let calls = self.lab.look(self.mark)?.mutations;
        judge::ensure_changes(&calls, expected)?;
        self.check_writers()
    }

    /// Checks that every call was accepted, and that there was one writer at a time.
    pub fn check_writers(&mut self) -> anyhow::Result<()> {
        let calls = self.lab.look(self.mark)?.mutations;
        if let Some(call) = calls.iter().find(|call| call.outcome != Outcome::Ok) {
            anyhow::bail!("EC2 did not accept a call: {}", call.line());
        }
        judge::ensure_one_writer(&self.lab.look(0)?.mutations)?;
        self.note(format!("{} calls, one writer at a time", calls.len()));
        Ok(())
    }

    /// The calls since the case began.
    pub fn calls(&self) -> anyhow::Result<Vec<CallRecord>> {
        Ok(self.lab.look(self.mark)?.mutations)
    }

    /// Repairs the lab after a failed case, so that the next one starts with a healthy lab.
    pub async fn clean_up(&mut self) {
        if self.case.site() == Some(SiteSide::Cluster) {
            self.switch_home().await;
        }
        if let Err(error) = self.heal().await {
            (self.say)(&format!("    the lab can't be repaired: {error:#}"));
        }
    }
}

/// The number of packets that one router carried.
#[derive(Debug, Clone, Copy, Default)]
pub(in crate::net) struct Carried {
    pub to_site: u64,
    pub to_vpc: u64,
}

/// Fails also while the cluster is new: it then waits before its first change, in case a call of an earlier cluster is still under way.
/// And while a line that was repaired still counts as bad.
fn check_cluster(lab: &Lab, snapshot: &Snapshot) -> Result<Node, Unmet> {
    let leader = match lab.settings.site {
        SiteSide::DirectConnect => direct_connect::check_healthy(snapshot)?,
        site if site.shares_address() => one_tunnel::check_healthy(snapshot)?,
        _ => snapshot.check_healthy()?,
    };
    let waits = snapshot
        .status(leader)?
        .alarms
        .iter()
        .find(|alarm| [NEW_CLUSTER, BAD_LINE].contains(&alarm.code.as_str()));
    waits.map_or(Ok(leader), |alarm| Err(format!("{}: {}", alarm.title, alarm.detail).into()))
}

/// A fault during the trial of a planned move takes that move back. It then causes no failover, or a move where none is expected.
pub(in crate::net) fn check_no_open_trial(snapshot: &Snapshot) -> Result<(), Unmet> {
    let (_, status) = snapshot.leader_status()?;
    let mut trials = status.routes.iter().filter_map(|route| route.trial.as_ref());
    require(trials.all(|trial| trial.result() != TrialResult::Open), || "a move is on trial".to_owned())
}

/// The zone's gateway and the other one.
pub(super) const fn gateways(zone: Zone) -> (Gateway, Gateway) {
    match zone {
        Zone::A => (GATEWAYS[0], GATEWAYS[1]),
        Zone::B => (GATEWAYS[1], GATEWAYS[0]),
    }
}

/// The change that moves a zone's route to the other zone's gateway.
pub(super) fn failover_change(zone: Zone) -> Change {
    let (home, other) = gateways(zone);
    home.route_to(other)
}

/// The change that moves the route back home.
pub(super) fn failback_change(zone: Zone) -> Change {
    let (home, _) = gateways(zone);
    home.route_to(home)
}

/// All changes if a zone's gateway is stopped and started once: its route leaves it and comes back.
pub(super) fn restart_changes(zone: Zone) -> [Change; 4] {
    let [stop, start] = gateways(zone).0.stop_and_start();
    [failover_change(zone), stop, start, failback_change(zone)]
}
