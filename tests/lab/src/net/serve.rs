//! The main process of a lab, inside its namespaces.

use super::cluster;
use super::control;
use super::day;
use super::exec;
use super::installation;
use super::lab::{Lab, Settings};
use super::partition::{self, Order};
use super::race::{self, Conduct, RaceOrder};
use super::sandbox;
use super::scenarios::{self, Case, Watch};
use super::small_disk;
use crate::output::print_json;
use crate::signals::{INTERRUPTED, Signals};
use anyhow::Context;
use serde::Serialize;
use std::io::Write;
use std::path::Path;
use std::process::ExitCode;

/// Starts a lab and answers requests until a signal stops it.
pub(super) async fn stay(settings: Settings) -> anyhow::Result<()> {
    let serve = async |lab: &Lab| {
        day::prepare(lab, &say).await?;
        installation::prepare(lab).await?;
        control::serve(lab, control::Stage::Ready).await
    };
    // This ends only with a signal or an error.
    let _interrupted: Option<!> = live(settings, serve).await?;
    Ok(())
}

/// Starts a lab and measures one tool with one fault. The lab's folder is kept if a run failed, or if Route Arbiter made a mistake.
pub(super) async fn race(settings: Settings, order: RaceOrder) -> anyhow::Result<ExitCode> {
    let folder = settings.folder.clone();
    let result = live(settings, async |lab: &Lab| race::run_all(lab, order, &say, &print_json).await).await;
    clear_away(&folder, matches!(result, Ok(None | Some(Conduct::Right))) || !order.faults)?;
    Ok(match result? {
        Some(_) => ExitCode::SUCCESS,
        None => ExitCode::from(INTERRUPTED),
    })
}

/// Starts a lab and prints one measurement. The lab's folder is copied to `logs`, or else kept if nothing could be measured.
pub(super) async fn measure<T: Serialize>(
    settings: Settings,
    logs: Option<&Path>,
    measure: impl AsyncFnOnce(&Lab) -> anyhow::Result<T>,
) -> anyhow::Result<ExitCode> {
    let folder = settings.folder.clone();
    let result = live(settings, measure).await;

    if let Some(logs) = logs {
        exec::run(&["cp", "--recursive", &folder.to_string_lossy(), &logs.to_string_lossy()], "").await?;
    }
    clear_away(&folder, result.is_ok() || logs.is_some())?;

    let Some(measured) = result? else { return Ok(ExitCode::from(INTERRUPTED)) };
    print_json(&measured)?;
    Ok(ExitCode::SUCCESS)
}

/// Starts a lab, follows the quick start, and runs these procedures of the manual. The lab's folder is kept if one of them has failed.
pub(super) async fn manual(settings: Settings, procedures: &[String]) -> anyhow::Result<ExitCode> {
    let folder = settings.folder.clone();
    let follow_manual = async |lab: &Lab| {
        let end = match installation::prepare(lab).await {
            Ok(()) => installation::type_in(lab, procedures).await,
            Err(error) => Err(error),
        };
        installation::take_down(lab).await?;
        end
    };
    let result = live(settings, follow_manual).await;

    clear_away(&folder, matches!(&result, Ok(Some(end)) if end.success()))?;
    Ok(match result? {
        Some(end) => ExitCode::from(u8::from(!end.success())),
        None => ExitCode::from(INTERRUPTED),
    })
}

/// Starts a lab and runs a partition test. The lab's folder is kept if the test could not be run.
pub(super) async fn partition(settings: Settings, order: &Order) -> anyhow::Result<ExitCode> {
    let (folder, nodes) = (settings.folder.clone(), settings.nodes);
    let result = live(settings, async |lab: &Lab| partition::run_test(lab, order, &say).await).await;
    for node in nodes {
        small_disk::unmount(&folder.join("hosts").join(cluster::host_of(*node).name())).await?;
    }
    clear_away(&folder, result.is_ok())?;
    Ok(match result? {
        Some(()) => ExitCode::SUCCESS,
        None => ExitCode::from(INTERRUPTED),
    })
}

/// Removes a lab's folder, or keeps it and prints where it is.
pub(super) fn clear_away(folder: &Path, well: bool) -> anyhow::Result<()> {
    sandbox::remove_cgroups(folder);
    if well {
        return std::fs::remove_dir_all(folder)
            .with_context(|| format!("{} can't be removed", folder.display()));
    }
    let kept = sandbox::keep(folder)?;
    say(&format!("The logs of all hosts and of all EC2 calls are in {}", kept.display()));
    Ok(())
}

/// Runs a lab while `what` works with it. Returns `None` after a signal: then the kernel ends all processes of the lab.
async fn live<T>(
    settings: Settings,
    what: impl AsyncFnOnce(&Lab) -> anyhow::Result<T>,
) -> anyhow::Result<Option<T>> {
    let mut ended = Signals::new()?;
    let lab = Lab::build(settings).await?;
    let changes = lab.endpoint.changes();
    tokio::select! {
        Err(error) = lab.follow(changes) => Err(error.context("the hosts can't follow EC2's state")),
        Err(error) = lab.run_site() => Err(error.context("the return routes are no longer controlled")),
        Err(error) = lab.follow_systems() => Err(error),
        done = what(&lab) => done.map(Some),
        () = ended.wait() => Ok(None),
    }
}

/// What to run in a lab of its own.
#[derive(Debug)]
pub(super) struct Run {
    pub cases: Vec<Case>,
    /// If false, no fault is injected.
    pub faults: bool,
    /// Run the case `loss` for a longer time.
    pub watch: Option<Watch>,
    /// Print one line of JSON at the end to standard output.
    pub json: bool,
}

/// Starts a lab and runs a scenario. The lab's folder is kept if an expected result was not observed.
pub(super) async fn run_scenario(settings: Settings, run: &Run) -> anyhow::Result<ExitCode> {
    let folder = settings.folder.clone();
    let run_cases = async |lab: &Lab| Ok(scenarios::run_cases(lab, run, &say).await);
    let result = live(settings, run_cases).await;
    let well = matches!(&result, Ok(Some(outcome)) if outcome.ok || !run.faults);
    // Nobody needs the logs of an interrupted run, or of one without faults, which must fail.
    clear_away(&folder, well || matches!(result, Ok(None)))?;
    match result? {
        Some(outcome) => {
            if run.json {
                print_json(&outcome)?;
            }
            Ok(ExitCode::from(u8::from(!outcome.ok)))
        }
        None => Ok(ExitCode::from(INTERRUPTED)),
    }
}

/// Ignores errors: if the reader has gone (`| head`), the run continues, and its exit code still counts.
pub(super) fn say(text: &str) {
    let _ = writeln!(std::io::stderr().lock(), "{text}");
}
