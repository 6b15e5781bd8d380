//! Plays a row, and measures it.

use super::call::{Call, millis};
use super::measured::{Connections, Measured, Notice, OfSubnet};
use super::row::{FaultKind, Load, Script};
use super::timeline::Timeline;
use super::{Day, setup};
use crate::endpoint::Received;
use crate::net::faults::{FaultName, FaultOrder, Zone};
use crate::net::lab::Lab;
use crate::net::line::SILENT;
use crate::net::scenarios::RECEIVER;
use crate::net::topology::{Host, SIDES};
use crate::net::{bgp, ospf, race, traffic};
use crate::reference::{GATEWAYS, Node};
use arbiter_proto::v1::operate_request::Operation;
use arbiter_proto::v1::{Drain, Pin, Undrain};
use futures::future::try_join_all;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until};

/// After this time, a packet has left the longest queue, and has come back or is lost.
const DRAINED: Duration = Duration::from_millis(1_500);

/// A row that has begun.
struct Run<'a> {
    lab: &'a Lab,
    script: Script,
    began: Instant,
    /// The same moment by the meter's clock.
    began_us: u64,
}

/// Measures the row. `timeline.log` in the lab's folder then says what happened when.
pub(in crate::net) async fn measure(
    lab: &Lab,
    day: &Day,
    say: &(dyn Fn(&str) + Sync),
) -> anyhow::Result<Measured> {
    setup::prepare(lab, say).await?;

    let mark = lab.endpoint.calls().last_seq();
    let received_before = lab.endpoint.inbox().to(RECEIVER).len();
    let run = Run { lab, script: day.row.script(), began: Instant::now(), began_us: lab.meter.now_us() };
    let mut timeline = Timeline::begin(run.began);
    let connections = tokio::select! {
        Err(error) = timeline.follow(lab) => Err(error),
        Err(error) = run.load() => Err(error),
        connections = run.play(day.firewalls) => connections,
    }?;

    let snapshot = lab.look(mark)?;
    let received = lab.endpoint.inbox().to(RECEIVER);
    sleep(DRAINED).await;

    run.note_faults_and_losses(&mut timeline);
    for message in &received {
        timeline.note(run.script.lasts, format!("people were told: {:?}", message.text("text")));
    }
    timeline.write(&lab.settings.folder.join("timeline.log"))?;

    anyhow::ensure!(
        !run.script.fills_line() || lab.lines.iter().any(|line| line.overflows() > 0),
        "the load has filled no line, so nothing was measured"
    );
    Ok(Measured {
        row: day.row,
        column: day.column,
        counted_ms: millis(run.script.lasts - run.script.fault_at(0).unwrap_or_default()),
        private_1: run.figures(Host::Private1),
        private_2: run.figures(Host::Private2),
        connections,
        moves: snapshot.mutations.iter().filter(|call| !call.changed.is_empty()).count(),
        return_changes: timeline.return_changes,
        away_at_end: race::away(&snapshot),
        pages: pages(&received, received_before),
        alarms: timeline.alarms,
    })
}

impl Run<'_> {
    async fn load(&self) -> anyhow::Result<!> {
        let pids = &self.lab.pids;
        match self.script.load {
            Load::Nothing => std::future::pending().await,
            Load::Backup => traffic::backup(pids, Host::Private1).await,
            Load::Udp { kbit_per_second } => traffic::stream(pids, Host::Private1, kbit_per_second).await,
        }
    }

    /// Connections cost much CPU time, and without firewalls they show nothing that the call does not.
    async fn play(&self, with_connections: bool) -> anyhow::Result<Vec<Connections>> {
        let sides = SIDES.iter().filter(|_| with_connections);
        let connections = try_join_all(sides.map(|side| self.connections(side.private)));
        let (connections, ()) = tokio::try_join!(connections, self.inject_faults())?;

        sleep_until(self.began + self.script.lasts).await;
        Ok(connections)
    }

    async fn connections(&self, from: Host) -> anyhow::Result<Connections> {
        let pids = &self.lab.pids;
        let end = self.began + self.script.lasts;
        let (new_ones_fail, open_one_waits) = tokio::try_join!(
            traffic::new_connections(pids, from, end),
            traffic::open_connection(pids, from, Host::OnPremises, end)
        )?;
        Ok(Connections { new_ones_fail_ms: millis(new_ones_fail), open_one_waits_ms: millis(open_one_waits) })
    }

    async fn inject_faults(&self) -> anyhow::Result<()> {
        for fault in &self.script.faults {
            sleep_until(self.began + fault.at).await;
            self.inject(fault.kind).await?;
        }
        Ok(())
    }

    async fn inject(&self, fault: FaultKind) -> anyhow::Result<()> {
        let (gateway, reason) = (GATEWAYS[0].node.to_string(), "an ordinary day".to_owned());
        match fault {
            FaultKind::Silence { lines, lasts } => {
                self.set_loss(lines, SILENT);
                sleep(lasts).await;
                self.set_loss(lines, 0);
            }
            FaultKind::Loss { percent } => self.set_loss(1, percent),
            FaultKind::LimitedPings => self.limit_pings().await?,
            FaultKind::Damping => bgp::damp_flaps(&mut *self.lab.lock().await).await?,
            FaultKind::GracefulShutdown => {
                let home = self.lab.folder_of(SIDES[0].router);
                bgp::shut_down_gracefully(self.lab.lock().await.machine(SIDES[0].router)?, &home).await?
            }
            FaultKind::Drain => self.ask(Operation::Drain(Drain { gateway, reason })).await?,
            FaultKind::Undrain => self.ask(Operation::Undrain(Undrain { gateway })).await?,
            FaultKind::Reboot => self.lab.reboot(SIDES[0].gateway).await?,
            FaultKind::LanLost => {
                self.lab.make(FaultOrder { name: FaultName::RemoteDead, zone: Zone::A, percent: 0 }).await?
            }
            FaultKind::Kill(service) => {
                self.lab.lock().await.machine(SIDES[0].gateway)?.kill(service).await?
            }
            FaultKind::Pin { gateway } => {
                let (route, path) =
                    (GATEWAYS[gateway].route.to_owned(), GATEWAYS[1 - gateway].tunnel.to_owned());
                self.ask(Operation::Pin(Pin { route, path, reason })).await?;
            }
        }
        Ok(())
    }

    async fn ask(&self, operation: Operation) -> anyhow::Result<()> {
        let request_id = format!("day-{}", self.lab.meter.now_us());
        self.lab.watch.operate(Node::Witness, operation, request_id).await.map_err(anyhow::Error::msg)
    }

    fn set_loss(&self, lines: usize, percent: u8) {
        for line in self.lab.lines.iter().take(lines) {
            line.set_loss(percent);
        }
    }

    async fn limit_pings(&self) -> anyhow::Result<()> {
        let mut inner = self.lab.lock().await;
        for side in SIDES {
            inner.machine(side.router)?.nft(ospf::LIMITED_PINGS).await?;
        }
        Ok(())
    }

    fn call(&self, from: Host, to: Host) -> Call {
        Call {
            packets: self.lab.meter.packets(from, to, self.began_us),
            round_trip: self.script.line.round_trip,
        }
    }

    fn figures(&self, subnet: Host) -> OfSubnet {
        let end = self.script.lasts;
        let first_fault = self.script.fault_at(0).unwrap_or_default();
        let second_fault = self.script.fault_at(1).unwrap_or(end);
        self.call(subnet, subnet).figures(&(first_fault..end), second_fault)
    }

    /// Each direction alone, which shows whose route is to blame.
    fn note_faults_and_losses(&self, timeline: &mut Timeline) {
        for fault in &self.script.faults {
            timeline.note(fault.at, format!("FAULT {:?}", fault.kind));
        }

        let directions =
            SIDES.map(|side| [(side.private, Host::OnPremises), (Host::OnPremises, side.private)]);
        for (from, to) in directions.into_iter().flatten() {
            for loss in self.call(from, to).losses().into_iter().filter(|loss| loss.start < self.script.lasts)
            {
                let lasts = loss.end - loss.start + self.script.call.every;
                timeline.note(loss.start, format!("lost for {} ms: {from} to {to}", lasts.as_millis()));
            }
        }
    }
}

/// The messages about problems, each once. Of those from before the row, only problems count that were still open when it began: a line
/// that is slow from the start has its effect then.
fn pages(received: &[Received], before: usize) -> Vec<Notice> {
    let all_clears = received.iter().take(before).filter(|message| message.text("state") == "over");
    let over: BTreeSet<_> = all_clears.map(|message| message.text("key")).collect();

    let mut ids = BTreeSet::new();
    let mut pages = Vec::new();
    for (place, message) in received.iter().enumerate() {
        let is_past = place < before && over.contains(message.text("key"));
        if message.text("state") != "over" && !is_past && ids.insert(message.text("id")) {
            pages.push(Notice::new(message.text("code"), message.text("urgency")));
        }
    }
    pages
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn message(id: u8, key: &str, state: &str) -> Received {
        let message =
            json!({ "id": id.to_string(), "key": key, "code": key, "state": state, "urgency": "warning" });
        Received { to: RECEIVER.to_owned(), message }
    }

    #[test]
    fn a_page_counts_once_unless_it_was_over_before_the_row() {
        let received = [
            message(1, "past", "problem"),
            message(2, "open", "problem"),
            message(3, "past", "over"),
            message(4, "past", "problem"),
            message(4, "past", "problem"),
            message(5, "open", "over"),
        ];
        let codes: Vec<_> = pages(&received, 3).into_iter().map(|page| page.code).collect();
        assert_eq!(codes, ["open", "past"]);
    }
}
