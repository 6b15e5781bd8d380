//! `policy`: its commands that only read.

use super::policy_file::{File, in_force};
use super::{policy_apply, policy_edit};
use crate::cli::{DiffArgs, HistoryArgs, PolicyCommand, PolicyHistoryArgs};
use crate::exit::Exit;
use crate::failure::Failure;
use crate::session::Session;
use arbiter_proto::v1::{self, Event};

pub(crate) async fn run(command: &PolicyCommand, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    match command {
        PolicyCommand::Show => {
            let view = in_force("policy show", session).await?;
            session.show(&view)?;
            Ok(session.exit_of(&view.answered))
        }
        PolicyCommand::Diff(args) => diff(args, session).await.map_err(with_diff_exit_code),
        PolicyCommand::Apply(args) => policy_apply::run(args, session).await,
        PolicyCommand::Edit(args) => policy_edit::edit(*args, session).await,
        PolicyCommand::Rollback(args) => policy_edit::roll_back(*args, session).await,
        PolicyCommand::Write(args) => super::policy_write::run(args, session),
        PolicyCommand::History(args) => history(args, session).await,
    }
}

/// The exit code 1 means only that there are differences.
fn with_diff_exit_code(failure: Failure) -> Failure {
    let exit = if failure.exit == Exit::Failed { Exit::Usage } else { failure.exit };
    Failure { exit, ..failure }
}

async fn diff(args: &DiffArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let file = File::read(&args.file)?;
    let view = file.against(in_force("policy diff", session).await?)?;
    session.show(&view)?;
    Ok(match session.exit_of(&view.answered) {
        // There are differences: the exit code 1, as with `diff(1)`.
        Exit::Ok if !view.same => Exit::Failed,
        exit => exit,
    })
}

async fn history(args: &PolicyHistoryArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let all = HistoryArgs { limit: super::history::EVENTS_KEPT, ..HistoryArgs::default() };
    let mut view = super::history::ask(&all, "policy history", session).await?;
    super::history::keep(&mut view, args.limit, makes_version);
    session.show(&view)?;
    Ok(session.exit_of(&view.answered))
}

fn makes_version(event: &Event) -> bool {
    matches!(event.kind.as_str(), "policy-applied" | "policy-rolled-back" | "formed")
        || event.operation() == v1::OperationKind::ReplaceGateway
}
