//! Scenarios: lists of cases that run one after the other. Each is checked against EC2's route tables and call log, the status of the
//! nodes, the return routes, and the packets.

mod accounts;
mod bad_lines;
mod bfd;
mod branches;
mod case;
mod case_run;
mod cases;
mod child;
mod detours;
mod direct_connect;
mod follow;
mod keys;
mod lossy;
mod notified;
mod one_tunnel;
mod outcome;
mod planned;
mod upload;
mod withdraw;

pub(super) use case::Case;
pub(super) use lossy::{Watch, counted};
pub(super) use notified::{RECEIVER, open_problems, section};
pub(super) use outcome::RunOutcome;
pub(super) use planned::move_routes;

use super::charon::Esp;
use super::lab::Lab;
use super::serve::Run;
pub(super) use case_run::{CaseRun, NEW_CLUSTER, check_no_open_trial};
use outcome::CaseOutcome;
use tokio::time::Instant;

/// Runs the cases. If faults are left out, every case that needs a fault must fail.
pub(super) async fn run_cases(lab: &Lab, run: &Run, say: &(impl Fn(&str) + Sync)) -> RunOutcome {
    let (cases, faults) = (&run.cases, run.faults);
    let mut outcomes = Vec::new();
    for (i, case) in cases.iter().enumerate() {
        let left_out = if faults || case.fault().is_none() { "" } else { " [without its fault]" };
        say(&format!("\n{}/{} {}{left_out}", i + 1, cases.len(), case.name()));
        let began = Instant::now();
        let mut case_run = CaseRun::new(lab, *case, faults, say);
        let mut counts = None;
        let result = match run.watch {
            Some(watch) => lossy::watch(&mut case_run, watch).await.map(|counted| counts = Some(counted)),
            None => cases::run_case(&mut case_run).await,
        };
        let ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
        let missing = match &result {
            Ok(()) => String::new(),
            Err(error) => format!("{error:#}"),
        };
        if result.is_ok() {
            say(&format!("    OK ({ms} ms)"));
        } else {
            say(&format!("    FAILED ({ms} ms): {missing}"));
            case_run.clean_up().await;
        }
        let (seen, outages) = case_run.into_seen();
        outcomes.push(CaseOutcome {
            name: case.name(),
            ok: result.is_ok(),
            ms,
            seen,
            missing,
            counts,
            outages,
        });
    }
    let ipsec = match lab.esp {
        Esp::Kernel => "kernel",
        Esp::Userland => "userland",
    };
    RunOutcome::of(ipsec, cases, outcomes)
}
