//! Injected faults: how they are removed, and whether they had an effect.

use super::nemesis::Targets;
use super::operators;
use super::recorder::{Recorder, put};
use crate::history::Truth;
use crate::net::cluster::host_of;
use crate::net::faults::instance_of;
use crate::net::machine::Service;
use crate::net::scenarios::counted;
use crate::net::topology::Host;
use crate::net::{small_disk, wall_clock};
use crate::reference::Node;
use crate::waiting::LOOK_EVERY;
use rustix::process::{Pid, Signal, kill_process};
use std::process::ExitStatus;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// A node with an empty disk is rejected within this time: its gateway must boot, and a leader must know its old disk.
const REJECTED_WITHIN: Duration = Duration::from_secs(45);
/// A node whose clock was set shows this within this time. It is queried ten times a second.
const SEEN_WITHIN: Duration = Duration::from_secs(1);
/// A node writes to its disk within this time: operators send a request every few seconds, and each becomes a log entry.
const WRITES_WITHIN: Duration = Duration::from_secs(15);

/// An injected fault, with what its removal needs.
pub(super) enum Injected {
    /// nftables rules on a host, in a table of this name. They count the packets that they drop.
    Rules {
        host: Host,
        table: String,
        cuts: Vec<(Node, Node)>,
        lossy: bool,
    },
    /// A suspended process.
    Suspended {
        node: Node,
        pid: Pid,
    },
    Killed {
        nodes: Vec<Node>,
    },
    /// Faults of the EC2 endpoint.
    Ec2 {
        faults: Vec<u64>,
    },
    /// A node with a wrong wall clock.
    Clock {
        node: Node,
        ahead_ms: i64,
    },
    /// A node with a full disk.
    DiskFull {
        node: Node,
    },
    /// A node with an empty disk.
    DiskLost {
        node: Node,
    },
    /// A gateway without power.
    PoweredOff {
        node: Node,
    },
    /// Nothing to remove. `landed` says how often the fault had an effect.
    Done {
        landed: u64,
    },
}

/// Removes a fault, and returns how often it had an effect.
pub(super) async fn repair(
    recorder: &Recorder<'_>,
    targets: &Targets,
    injected: Injected,
) -> anyhow::Result<u64> {
    match injected {
        Injected::Done { landed } => Ok(landed),
        Injected::Rules { host, table, cuts, lossy } => {
            let landed = remove_rules(recorder, host, &table).await?;
            recorder.change(|truth| {
                truth.cuts.retain(|there| !cuts.iter().any(|cut| pair(cut) == *there));
                if lossy {
                    truth.loss_percent = 0;
                }
            })?;
            Ok(landed)
        }
        Injected::Suspended { node, pid } => {
            let landed = u64::from(is_suspended(pid));
            signal(pid, Signal::CONT);
            recorder.change(|truth| runs_again(truth, &[node]))?;
            Ok(landed)
        }
        Injected::Killed { nodes } => {
            let mut inner = recorder.lab.lock().await;
            for node in &nodes {
                if inner.machines.contains_key(&host_of(*node)) {
                    recorder.lab.start_services(&mut inner, host_of(*node)).await?;
                }
            }
            drop(inner);
            // This includes nodes that were recorded but not killed, because their host was off.
            recorder.change(|truth| runs_again(truth, &targets.nodes))?;
            Ok(nodes.len() as u64)
        }
        Injected::Ec2 { faults } => {
            let all = recorder.lab.endpoint.faults();
            let met = all.list().iter().filter(|set| faults.contains(&set.id)).map(|set| set.met).sum();
            for id in faults {
                all.remove(id);
            }
            Ok(met)
        }
        Injected::Clock { node, ahead_ms } => {
            let landed = shows_clock_error(recorder, node, ahead_ms).await;
            wall_clock::set(&recorder.lab.folder_of(host_of(node)), 0)?;
            Ok(u64::from(landed))
        }
        Injected::DiskFull { node } => free_disk(recorder, node).await,
        Injected::DiskLost { node } => {
            let landed = waits_for_readmission(recorder, node).await;
            recorder.change(|truth| put(&mut truth.disks_lost, node.name(), false))?;
            operators::readmit(recorder, node).await?;
            recorder.release_outage_slot();
            Ok(u64::from(landed))
        }
        Injected::PoweredOff { node } => {
            let host = host_of(node);
            let mut inner = recorder.lab.lock().await;
            let powered = recorder.lab.is_powered(host);
            // Otherwise the cluster has stopped or started the instance, and EC2 boots it.
            if powered {
                recorder.lab.edit(|world| world.set_impaired(instance_of(host), Some(false), Some(false)))?;
                recorder.lab.boot(&mut inner, host).await?;
            }
            recorder.release_outage_slot();
            Ok(1)
        }
    }
}

fn runs_again(truth: &mut Truth, nodes: &[Node]) {
    truth.processes_still.retain(|name| !nodes.iter().any(|node| node.name() == name));
}

/// Deletes a table and returns the number of packets that it dropped. The table may have disappeared with its host.
async fn remove_rules(recorder: &Recorder<'_>, host: Host, table: &str) -> anyhow::Result<u64> {
    let inner = recorder.lab.lock().await;
    let Some(machine) = inner.machines.get(&host) else { return Ok(0) };
    let Ok(rules) = machine.run(&["nft", "list", "table", "inet", table], "").await else { return Ok(0) };
    machine.nft(&format!("delete table inet {table}\n")).await?;
    Ok(counted(&rules))
}

/// Whether a signal has stopped the process.
fn is_suspended(pid: Pid) -> bool {
    let stat = std::fs::read_to_string(format!("/proc/{}/stat", pid.as_raw_pid())).unwrap_or_default();
    stat.rsplit_once(')').is_some_and(|(_, rest)| rest.trim_start().starts_with('T'))
}

/// Sends a signal. Ignores errors, because the process may have ended with its host.
pub(super) fn signal(pid: Pid, signal: Signal) {
    kill_process(pid, signal).ok();
}

pub(super) fn pair((from, to): &(Node, Node)) -> (String, String) {
    (from.to_string(), to.to_string())
}

/// Whether the node itself shows about this clock error.
async fn shows_clock_error(recorder: &Recorder<'_>, node: Node, ahead_ms: i64) -> bool {
    let deadline = Instant::now() + SEEN_WITHIN;
    loop {
        let right_ms = recorder.lab.endpoint.started_wall_ms() + recorder.now_ms();
        let off = recorder.lab.watch.views().get(&node).map(|view| {
            let since = i64::try_from(view.at.elapsed().as_millis()).unwrap_or(i64::MAX);
            view.status.answered.as_ref().map_or(0, |it| it.wall_ms).cast_signed() + since
                - right_ms.cast_signed()
        });
        // Half of the error is enough, because the duration of the query distorts the difference.
        let is_off =
            off.is_some_and(|off| off.signum() == ahead_ms.signum() && off.abs() > ahead_ms.abs() / 2);
        if is_off || Instant::now() >= deadline {
            return is_off;
        }
        sleep(SEEN_WITHIN / 20).await;
    }
}

/// Whether a node with an empty disk reports that it does not participate, and what the operator must do. Its host may have to boot
/// first, and it must reach another node.
async fn waits_for_readmission(recorder: &Recorder<'_>, node: Node) -> bool {
    let deadline = Instant::now() + REJECTED_WITHIN;
    let hint = format!("arbiterctl member replace {node}");
    loop {
        let views = recorder.lab.watch.views();
        let answered = views.get(&node).and_then(|view| view.status.answered.as_ref());
        let waits = answered.is_some_and(|answered| answered.stale_because.contains(&hint));
        if waits || Instant::now() >= deadline {
            return waits;
        }
        sleep(SEEN_WITHIN / 20).await;
    }
}

/// What became of a node that should exit.
pub(super) enum End {
    /// It exited with this status.
    Ended(ExitStatus),
    /// Its host was switched off first, or it did not run at all.
    Gone,
    Runs,
}

/// Waits until a node has exited, its host is off, or the time is over.
pub(super) async fn end_within(recorder: &Recorder<'_>, host: Host, limit: Duration) -> anyhow::Result<End> {
    let deadline = Instant::now() + limit;
    loop {
        let mut inner = recorder.lab.lock().await;
        let Some(machine) = inner.machines.get_mut(&host) else { return Ok(End::Gone) };
        if let Some(status) = machine.end_of(Service::Arbiterd)? {
            return Ok(End::Ended(status));
        }
        if !machine.runs(Service::Arbiterd) {
            return Ok(End::Gone);
        }
        drop(inner);
        if Instant::now() >= deadline {
            return Ok(End::Runs);
        }
        sleep(LOOK_EVERY).await;
    }
}

/// Frees the node's disk and starts the node. The fault had an effect if the node had exited by itself.
async fn free_disk(recorder: &Recorder<'_>, node: Node) -> anyhow::Result<u64> {
    let host = host_of(node);
    let ended = matches!(end_within(recorder, host, WRITES_WITHIN).await?, End::Ended(_));
    small_disk::free(&recorder.lab.folder_of(host))?;
    let mut inner = recorder.lab.lock().await;
    if let Some(machine) = inner.machines.get_mut(&host) {
        // The node may be about to exit because of an earlier failed write.
        machine.kill(Service::Arbiterd).await?;
        recorder.lab.start_services(&mut inner, host).await?;
    }
    inner.may_end.remove(&host);
    drop(inner);
    recorder.change(|truth| put(&mut truth.processes_still, node.name(), false))?;
    Ok(u64::from(ended))
}
