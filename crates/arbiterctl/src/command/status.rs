//! `status`: shows everything on one page. Its exit code says whether something is wrong.

use super::watch;
use crate::cli::WatchArgs;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::session::Session;
use arbiter_core::health::Severity;
use arbiter_proto::v1::{Quorum, StatusReply, Traffic, TrafficState};

pub(crate) async fn run(args: WatchArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let exit = watch::show("status", args, session, |status| status, exit_of).await?;
    session.tell_of_passed_over_nodes();
    Ok(exit)
}

/// No quorum, degraded or ok.
pub(super) fn exit_of(status: &StatusReply, session: &Session<'_, '_>) -> Exit {
    if status.leader.is_empty() || !Quorum::of(status).reached {
        return Exit::NoQuorum;
    }
    match session.exit_of(&status.answered) {
        Exit::Ok if !is_healthy(status) => Exit::Degraded,
        exit => exit,
    }
}

/// Whether no traffic is known to be interrupted, and no alarm is critical.
fn is_healthy(status: &StatusReply) -> bool {
    let critical = status.alarms.iter().any(|alarm| alarm.urgency == Severity::Critical.name());
    Traffic::of(&status.routes).state() != TrafficState::Wrong && !critical
}
