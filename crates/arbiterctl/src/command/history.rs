//! `history`: shows past events.

use crate::cli::HistoryArgs;
use crate::client::Admin;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::session::Session;
use arbiter_proto::v1::{self, Backup, Event, HistoryReply};
use arbiter_tls::wall_seconds;
use std::path::Path;

/// The cluster keeps this many events.
pub(super) const EVENTS_KEPT: u32 = 1_000;

/// Events that say what the cluster would have done, and what others changed.
const WOULD_HAVE: [&str; 4] = ["advised", "drift-seen", "adopted", "mode-set"];

pub(crate) async fn run(args: &HistoryArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    if let Some(file) = &args.backup {
        return of_backup(args, file, session);
    }
    // A node selects by the subject alone.
    let selects = args.would_have || args.since_ms.is_some();
    let limit = if selects { EVENTS_KEPT } else { args.limit };
    let wide = HistoryArgs { limit, subject: subject(args).cloned(), name: None, backup: None, ..*args };
    let mut view = ask(&wide, "history", session).await?;
    if selects {
        keep(&mut view, args.limit, |event| is_wanted(args, event));
    }
    session.show(&view)?;
    Ok(session.exit_of(&view.answered))
}

const fn subject(args: &HistoryArgs) -> Option<&String> {
    if args.name.is_some() { args.name.as_ref() } else { args.subject.as_ref() }
}

fn is_wanted(args: &HistoryArgs, event: &Event) -> bool {
    let is_new = |since_ms| event.wall_ms.saturating_add(since_ms) >= wall_seconds().saturating_mul(1_000);
    args.since_ms.is_none_or(is_new) && (!args.would_have || WOULD_HAVE.contains(&event.kind.as_str()))
}

/// Keeps only the newest `limit` events that are wanted.
pub(super) fn keep(view: &mut HistoryReply, limit: u32, wanted: impl Fn(&Event) -> bool) {
    view.events.retain(wanted);
    let surplus = view.events.len().saturating_sub(usize::try_from(limit).unwrap_or(usize::MAX));
    view.events.drain(..surplus);
}

/// Shows the events in a backup.
fn of_backup(args: &HistoryArgs, file: &Path, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let Backup { answered, events, .. } = super::backup_file::read(file)?;
    let mut view = HistoryReply { answered, events };
    keep(&mut view, args.limit, |event| {
        event.index > args.after
            && subject(args).is_none_or(|subject| *subject == event.subject)
            && is_wanted(args, event)
    });
    session.show(&view)?;
    Ok(Exit::Ok)
}

/// Asks for events. `name` is the command, for the message of a failure.
pub(crate) async fn ask(
    args: &HistoryArgs,
    name: &str,
    session: &mut Session<'_, '_>,
) -> Result<HistoryReply, Failure> {
    let request = v1::HistoryRequest {
        asking: session.asking(),
        after: args.after,
        limit: args.limit,
        subject: args.subject.clone().unwrap_or_default(),
    };
    let send = async |admin: &mut Admin, request| admin.history(request).await;
    session.read(name, request, send).await
}
