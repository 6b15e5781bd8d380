//! Races: one tool gets one fault, repeatedly. Each run is measured and evaluated in the same way.
//!
//! The meter measures the packets, and the endpoint's call log shows what the tool did. The tools themselves are not asked.

mod evaluation;
mod fault;
mod run;
mod setup;

pub(super) use fault::RaceFault;
pub(super) use setup::away;

use super::lab::Lab;
use super::peers::Peer;
use crate::demo::snapshot::{Snapshot, Unmet};
use run::Race;
use serde::Serialize;

/// What to run.
#[derive(Debug, Clone, Copy)]
pub(super) struct RaceOrder {
    pub peer: Peer,
    pub fault: RaceFault,
    /// How long EC2 takes to change a route after the fault.
    pub ec2_ms: u64,
    pub runs: u32,
    /// If false, there is no fault, and each run must fail.
    pub faults: bool,
}

/// The result of one run, which is printed as a line of JSON.
#[derive(Debug, Clone, Serialize)]
pub(super) struct RunResult {
    pub peer: Peer,
    pub fault: RaceFault,
    pub ec2_ms: u64,
    /// The longest interruption of packets from a private subnet to the data centre and back, in milliseconds. If the tunnel only loses
    /// some packets: from the fault to the last lost one.
    pub round_trip_ms: u64,
    /// That interruption had not ended at the end of the run.
    pub round_trip_open: bool,
    /// The same for packets to the data centre.
    pub to_site_ms: u64,
    pub to_site_open: bool,
    /// The same for the other direction, which the routers on premises control.
    pub to_vpc_ms: u64,
    pub to_vpc_open: bool,
    /// From the fault until the first call that moves a route arrived. `None` without such a call.
    pub called_after_ms: Option<u64>,
    /// From the fault until that call took effect.
    pub moved_after_ms: Option<u64>,
    pub wrong_moves: usize,
    pub healthy_stopped: usize,
    pub writers_at_once: usize,
    pub away_at_end: usize,
    /// With one tunnel: whether both gateways had an installed child SA at the same time.
    pub both_had_keys: bool,
    /// Every call that changes something, as text.
    pub calls: Vec<String>,
}

/// Whether Route Arbiter made a mistake in any run. Mistakes of other tools are expected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Conduct {
    Right,
    Wrong,
}

/// Makes all runs, and passes on each result at once.
pub(super) async fn run_all(
    lab: &Lab,
    order: RaceOrder,
    say: &(dyn Fn(&str) + Sync),
    result: &(dyn Fn(&RunResult) -> anyhow::Result<()> + Sync),
) -> anyhow::Result<Conduct> {
    let mut conduct = Conduct::Right;
    for run in 1..=order.runs {
        say(&format!("run {run} of {}", order.runs));
        let run = Race { lab, order, say }.run().await?;
        if order.peer.pace().is_some() && run.wrong_moves + run.healthy_stopped > 0 {
            conduct = Conduct::Wrong;
        }
        result(&run)?;
    }
    Ok(conduct)
}

/// Repairs everything, and waits until every route is at home and the tool has started.
pub(super) async fn prepare(lab: &Lab, order: RaceOrder, say: &(dyn Fn(&str) + Sync)) -> anyhow::Result<()> {
    Race { lab, order, say }.prepare().await
}

pub(super) fn is_home(snapshot: &Snapshot) -> Result<(), Unmet> {
    setup::require_home(snapshot)
}
