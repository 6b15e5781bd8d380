//! Plays a case: the users' traffic, the timeline, and what an operator does.

use super::case::{Case, Script};
use super::observed::{Ending, Observed};
use super::users::{self, Load, Users};
use super::{nat, throughput};
use crate::demo::snapshot::{self, Snapshot, Unmet};
use crate::net::cluster::PORT;
use crate::net::day::{self, Timeline};
use crate::net::faults::{FaultName, FaultOrder, Zone};
use crate::net::lab::Lab;
use crate::net::topology::Host;
use crate::reference::Gateway;
use crate::waiting;
use anyhow::Context;
use arbiter_proto::v1::TrialResult;
use std::process::{Output, Stdio};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use tokio::process::Command;
use tokio::time::Instant;

/// A trial ends after 20 s at the latest.
const COMMAND_TIMEOUT: &str = "--timeout=30s";

pub(super) const REASON: &str = "--reason=benchmark";

type Say<'a> = &'a (dyn Fn(&str) + Sync);

/// A case that has begun.
pub(super) struct Run<'a> {
    pub lab: &'a Lab,
    pub users: Users,
    say: Say<'a>,
    began: Instant,
    /// For the timeline.
    notes: Mutex<Vec<(Duration, String)>>,
}

/// Measures the case. `timeline.log` in the lab's folder then says what happened when.
pub(in crate::net) async fn measure(lab: &Lab, case: Case, say: Say<'_>) -> anyhow::Result<Observed> {
    let run = Run { lab, users: Users::default(), say, began: Instant::now(), notes: Mutex::default() };
    match case.script() {
        Script::Moves(load) => run.in_office(load, run.healthy_moves(load)).await,
        Script::Drains(fault) => run.in_office(Load::Steady, run.bad_drains(fault)).await,
        Script::Outage(fault) => run.in_office(Load::Steady, run.outage(fault)).await,
        Script::HiddenByNode => run.in_office(Load::Steady, run.drain_and_kill_node()).await,
        Script::HiddenByLoad => run.in_office(Load::Steady, run.drain_under_load()).await,
        Script::SiteDown => run.in_office(Load::Steady, run.site_outage()).await,
        Script::LocalPreference => run.in_office(Load::Idle, run.may_go_at_night()).await,
        Script::BadReturn => run.in_office(Load::Idle, run.bad_return()).await,
        Script::Nat => nat::measure(lab, say).await,
        Script::Throughput => throughput::measure(lab, say).await,
    }
}

impl Run<'_> {
    async fn in_office(
        &self,
        load: Load,
        script: impl Future<Output = anyhow::Result<Observed>>,
    ) -> anyhow::Result<Observed> {
        let lab = self.lab;
        users::add_servers(lab).await?;
        day::prepare(lab, self.say).await?;
        lab.meter.stop();

        let mut timeline = Timeline::begin(self.began);
        let observed = tokio::select! {
            Err(error) = timeline.follow(lab) => Err(error),
            Err(error) = users::serve(&lab.pids) => Err(error),
            Err(error) = self.users.work(&lab.pids, load) => Err(error),
            observed = script => observed,
        };

        for connection in self.users.since(self.began).await.iter().filter(|ended| ended.has_failed) {
            timeline
                .note(connection.began - self.began, format!("a connection of {} fails", connection.from));
        }
        for (at, what) in self.notes.lock().unwrap_or_else(PoisonError::into_inner).drain(..) {
            timeline.note(at, what);
        }
        timeline.write(&lab.settings.folder.join("timeline.log"))?;
        observed
    }

    fn note(&self, what: String) {
        self.notes.lock().unwrap_or_else(PoisonError::into_inner).push((self.began.elapsed(), what));
    }

    pub async fn inject(&self, name: FaultName, zone: Zone) -> anyhow::Result<()> {
        self.lab.make(FaultOrder { name, zone, percent: 0 }).await?;
        self.note(format!("FAULT {name:?} in zone {zone:?}"));
        Ok(())
    }

    pub async fn repair(&self) -> anyhow::Result<()> {
        self.lab.heal().await?;
        self.note("REPAIR".to_owned());
        Ok(())
    }

    pub async fn until<T>(
        &self,
        what: &str,
        mut seen: impl FnMut(&Snapshot) -> Result<T, Unmet>,
    ) -> anyhow::Result<T> {
        let look = || Ok(seen(&self.lab.look(0)?));
        waiting::until(what, day::TIMEOUT, self.say, look, async || self.lab.check().await).await
    }

    /// Runs `arbiterctl`, whatever its exit code.
    pub async fn ctl(&self, words: &[&str]) -> anyhow::Result<Output> {
        let program = self.lab.settings.day.as_ref().context("an office has a policy")?.program("arbiterctl");
        let endpoint = format!("--endpoint={}:{PORT}", Host::Witness.address());
        self.note(format!("$ arbiterctl {}", words.join(" ")));

        let mut command = Command::new(&program);
        command.env_clear().args(["--insecure-without-tls", &endpoint, COMMAND_TIMEOUT]).args(words);
        let output = command.stdin(Stdio::null()).kill_on_drop(true).output().await;
        let output = output.with_context(|| format!("{} can't be started", program.display()))?;

        let said = String::from_utf8_lossy(&[&output.stdout[..], &output.stderr].concat()).into_owned();
        self.note(format!("{}: {}", output.status, said.trim().replace('\n', " | ")));
        Ok(output)
    }

    /// The same for a command that must succeed. Returns its standard output.
    pub async fn ctl_ok(&self, words: &[&str]) -> anyhow::Result<Vec<u8>> {
        let Output { status, stdout, stderr } = self.ctl(words).await?;
        let said = String::from_utf8_lossy(&stderr);
        anyhow::ensure!(status.success(), "`arbiterctl {}` has failed ({status}): {said}", words.join(" "));
        Ok(stdout)
    }

    /// The log entry with which the last trial of a gateway's route began. Zero without one.
    pub async fn last_trial(&self, home: Gateway) -> anyhow::Result<u64> {
        let index = |snapshot: &Snapshot| Ok(trial_of(snapshot, home)?.map_or(0, |(index, _)| index));
        self.until("the leader answers", index).await
    }

    /// Waits for the result of a trial that began after this log entry.
    pub async fn next_ending(&self, home: Gateway, after: u64) -> anyhow::Result<Ending> {
        let what = format!("a move of {} is decided", home.route);
        self.until(&what, |snapshot| {
            let newer = trial_of(snapshot, home)?.filter(|(index, _)| *index > after);
            newer.and_then(|(_, ending)| ending).ok_or_else(|| "none is".into())
        })
        .await
    }

    /// Runs a command that takes the route off its home gateway, and waits for that.
    pub async fn vacate(&self, command: &str, home: Gateway) -> anyhow::Result<Ending> {
        let before = self.last_trial(home).await?;
        let mark = self.lab.endpoint.calls().last_seq();
        let exit = self.ctl(&[command, home.node.name(), REASON, "--wait", "--yes"]).await?.status.code();

        let calls = self.lab.look(mark)?.mutations;
        let has_moved = calls.iter().any(|call| call.param("RouteTableId") == Some(home.table));
        let ending = if has_moved { self.next_ending(home, before).await? } else { Ending::Refused };
        Ok(match (exit, ending) {
            (Some(0), Ending::Verified | Ending::Unverified) => ending,
            (Some(1), Ending::RolledBack | Ending::Refused) => ending,
            _ => Ending::Unclear,
        })
    }
}

/// The log entry of the route's last trial, and its ending unless it is open.
fn trial_of(snapshot: &Snapshot, home: Gateway) -> Result<Option<(u64, Option<Ending>)>, Unmet> {
    let (_, status) = snapshot.leader_status()?;
    let Some(trial) = &snapshot::route(status, home.route)?.trial else { return Ok(None) };

    let ending = match trial.result() {
        TrialResult::Open => None,
        TrialResult::Verified => Some(Ending::Verified),
        TrialResult::Unverified => Some(Ending::Unverified),
        TrialResult::RolledBack => Some(Ending::RolledBack),
    };
    Ok(Some((trial.index, ending)))
}
