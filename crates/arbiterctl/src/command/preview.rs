//! The leader's preview of a change: whether it would accept it, and what would follow. `--dry-run` shows it, and so does the
//! question whether to make the change.

use crate::cli::Output;
use crate::client::Admin;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::render::{self, Page};
use crate::session::{Session, refused};
use arbiter_proto::v1::operate_request::Operation;
use arbiter_proto::v1::preview_request::Change;
use arbiter_proto::v1::{self, PreviewReply};
use std::time::Duration;
use tokio::time::timeout;

/// A node gives up on its leader after 2 s. The question does not wait much longer, because it can do without the preview.
const QUESTION_WAITS: Duration = Duration::from_secs(3);

/// Nobody waits for a question here. A leader that works answers within this time, also with a thousand routes.
const CAUTION_WAITS: Duration = Duration::from_secs(1);

/// Asks for the preview and shows it. If the change would be refused, the exit code is that of a failure.
pub(super) async fn operation(
    command: &'static str,
    name: &str,
    does: String,
    operation: Operation,
    session: &mut Session<'_, '_>,
) -> Result<Exit, Failure> {
    let view = of_operation(command, name, does, operation, session).await?;
    session.show(&view)?;
    Ok(exit(&view))
}

/// The preview, with the calls that would follow in its `does`.
pub(super) async fn of_operation(
    command: &'static str,
    name: &str,
    does: String,
    operation: Operation,
    session: &mut Session<'_, '_>,
) -> Result<PreviewReply, Failure> {
    let mut view = ask(command, name, does, change(operation, session), session).await?;
    let calls: Vec<&str> = view.follows.iter().map(|step| step.action.as_str()).collect();
    if !calls.is_empty() {
        view.does = format!("{}: {}", view.does, calls.join("; "));
    }
    Ok(view)
}

/// Asks for confirmation, below what the leader says would follow. If there is no such answer, `does` alone is the question.
pub(super) async fn confirm(
    command: &'static str,
    name: &str,
    does: &str,
    operation: &Operation,
    session: &mut Session<'_, '_>,
) -> Result<(), Failure> {
    if session.can_ask() {
        let change = change(operation.clone(), session);
        let asked = timeout(QUESTION_WAITS, ask(command, name, does.to_owned(), change, session)).await;
        if let Ok(Ok(view)) = asked {
            if !view.refusal.is_empty() {
                return Err(refused(name, &view.refusal));
            }
            let mut page = Page::default();
            render::effects(&mut page, &view);
            let terminal = session.terminal();
            // If this can't be written, the question can't either, and says so.
            drop(terminal.err.write_all(page.text(terminal.colour_err).as_bytes()));
        }
    }
    session.confirm(does)
}

/// Shows the leader's cautions of a change that needs no confirmation. The change does not depend on an answer. Returns what
/// [`show_cautions`] does.
pub(super) async fn caution(
    command: &'static str,
    name: &str,
    operation: &Operation,
    session: &mut Session<'_, '_>,
) -> Vec<String> {
    let change = change(operation.clone(), session);
    let asked = timeout(CAUTION_WAITS, ask(command, name, String::new(), change, session)).await;
    session.reset_deadline();
    match asked {
        Ok(Ok(view)) => show_cautions(&view.cautions, session),
        _ => Vec::new(),
    }
}

/// Shows the cautions at once. With JSON, it returns them instead: they become lines of the result.
pub(super) fn show_cautions(cautions: &[String], session: &mut Session<'_, '_>) -> Vec<String> {
    let lines = cautions.iter().map(|caution| format!("caution: {caution}"));
    if matches!(session.output(), Output::Json) {
        return lines.collect();
    }
    lines.for_each(|line| session.progress(&line));
    Vec::new()
}

pub(super) fn change(operation: Operation, session: &Session<'_, '_>) -> Change {
    Change::Operate(v1::OperateRequest {
        by: session.by().to_owned(),
        operation: Some(operation),
        ..v1::OperateRequest::default()
    })
}

pub(super) async fn ask(
    command: &'static str,
    name: &str,
    does: String,
    change: Change,
    session: &mut Session<'_, '_>,
) -> Result<PreviewReply, Failure> {
    let request = v1::PreviewRequest { asking: session.asking(), change: Some(change) };
    let send = async |admin: &mut Admin, request| admin.preview(request).await;
    let reply: PreviewReply = session.read(name, request, send).await?;
    // Only a pause can be quiet.
    let quiet = (command == "pause" && reply.accepted).then(|| reply.quiet());
    Ok(PreviewReply { command: command.to_owned(), does, quiet, ..reply })
}

pub(super) const fn exit(view: &PreviewReply) -> Exit {
    if view.accepted { Exit::Ok } else { Exit::Failed }
}
