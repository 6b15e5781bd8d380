//! Records the actual state of the lab and writes the history.

use crate::history::{Line, Truth, Writer};
use crate::net::cluster::host_of;
use crate::net::lab::Lab;
use crate::reference::GATEWAYS;
use anyhow::Context;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::sleep;

/// How often hosts and tunnels are checked.
const LOOK_EVERY: Duration = Duration::from_millis(200);

/// The actual state and the history. All times are the EC2 endpoint's.
pub(super) struct Recorder<'a> {
    pub lab: &'a Lab,
    writer: Writer,
    known: Mutex<Known>,
}

#[derive(Default)]
struct Known {
    truth: Truth,
    requests: u64,
    /// Whether a node is down that does not come back by itself. Only one node at a time may be in this state.
    outage_slot_taken: bool,
}

impl<'a> Recorder<'a> {
    /// Starts a new history. The lab must be healthy.
    pub fn new(lab: &'a Lab, history: &Path) -> anyhow::Result<Self> {
        let writer =
            Writer::create(history).with_context(|| format!("{} can't be created", history.display()))?;
        Ok(Self { lab, writer, known: Mutex::default() })
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn now_ms(&self) -> u64 {
        self.lab.endpoint.now_ms()
    }

    pub fn write(&self, line: &Line) -> anyhow::Result<()> {
        self.writer.write(line).context("the history can't be written")
    }

    /// Writes everything that is buffered. No line may follow.
    pub fn close(&self) -> anyhow::Result<()> {
        self.writer.flush().context("the history can't be written")
    }

    /// Changes the actual state, and writes it if it is different.
    pub fn change(&self, change: impl FnOnce(&mut Truth)) -> anyhow::Result<()> {
        let mut known = self.known();
        let before = known.truth.clone();
        change(&mut known.truth);
        if known.truth == before {
            return Ok(());
        }
        known.truth.at_ms = self.now_ms();
        // Write while the lock is held, so that the lines are in the order of their times.
        self.write(&Line::Truth(known.truth.clone()))
    }

    /// Reserves the one slot for a node that does not come back by itself: a crashed gateway or a lost disk. No cluster of three survives
    /// two of them without an operator. Returns false if the slot is taken.
    pub fn take_outage_slot(&self) -> bool {
        !std::mem::replace(&mut self.known().outage_slot_taken, true)
    }

    /// Frees the slot.
    pub fn release_outage_slot(&self) {
        self.known().outage_slot_taken = false;
    }

    pub fn next_request(&self) -> u64 {
        let mut known = self.known();
        known.requests += 1;
        known.requests
    }
}

/// Checks hosts and tunnels, and records their state, until something fails.
pub(super) async fn watch_hosts(recorder: &Recorder<'_>) -> anyhow::Result<!> {
    loop {
        for gateway in GATEWAYS {
            let (name, host) = (gateway.node.name(), host_of(gateway.node));
            let on = recorder.lab.pids.of(host).is_some();
            let answers = on && recorder.lab.tunnel_answers(host).await;
            recorder.change(|truth| {
                put(&mut truth.hosts_off, name, !on);
                put(&mut truth.tunnels_silent, name, !answers);
            })?;
        }
        recorder.lab.check().await?;
        sleep(LOOK_EVERY).await;
    }
}

pub(super) fn put(names: &mut BTreeSet<String>, name: &str, there: bool) {
    if there {
        names.insert(name.to_owned());
    } else {
        names.remove(name);
    }
}
