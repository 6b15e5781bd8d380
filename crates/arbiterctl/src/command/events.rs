//! `events`: prints events, one per line; with `--follow` also new ones.

use super::{history, watch};
use crate::cli::{EventsArgs, HistoryArgs};
use crate::exit::Exit;
use crate::failure::Failure;
use crate::session::Session;
use crate::view::who;
use arbiter_proto::v1::HistoryReply;
use arbiter_proto::words;
use std::time::Duration;

/// A quorum confirms each request, and people don't notice a delay of a second.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The most that a node returns at once. There are never so many new events within a second.
const NEW_MOST: u32 = 1_000;

/// How often an unconfirmed answer is requested again: for two seconds. An election takes about one.
const REPEATS: usize = 10;

pub(crate) async fn run(args: &EventsArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let mut ask = HistoryArgs { limit: args.limit, subject: args.subject.clone(), ..HistoryArgs::default() };
    let mut first = history::ask(&ask, "events", session).await?;
    for _ in 0..REPEATS {
        if session.exit_of(&first.answered) == Exit::Ok || !session.next_poll().await {
            break;
        }
        // Without a better answer, the unconfirmed one is shown.
        first = history::ask(&ask, "events", session).await.unwrap_or(first);
    }
    let exit = session.exit_of(&first.answered);
    if exit != Exit::Ok {
        // The lines of events leave no place for this.
        let stale = words::stale(who(&first.answered)).text;
        session.print_failure(&Failure::new(exit, format!("`events`: newer events may be missing: {stale}")));
    }
    if !show(&first, &mut ask, session)? || !args.follow {
        return Ok(exit);
    }
    ask.limit = NEW_MOST;
    watch::until_interrupted(follow(ask, session), || Exit::Ok).await
}

async fn follow(mut ask: HistoryArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let mut silent = false;
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        session.reset_deadline();
        match history::ask(&ask, "events --follow", session).await {
            Ok(news) => {
                silent = false;
                if !show(&news, &mut ask, session)? {
                    return Ok(Exit::Ok);
                }
            }
            // Reported once. The command keeps asking, and prints missed events later.
            Err(failure) => {
                if !silent {
                    session.print_failure(&failure);
                }
                silent = true;
            }
        }
    }
}

/// Prints the events and remembers the last index. `false` if the output is closed.
fn show(news: &HistoryReply, ask: &mut HistoryArgs, session: &mut Session<'_, '_>) -> Result<bool, Failure> {
    for event in &news.events {
        // A log entry is applied as a whole, so a later answer has no more events with the same index.
        ask.after = ask.after.max(event.index);
        if !session.line(event)? {
            return Ok(false);
        }
    }
    Ok(true)
}
