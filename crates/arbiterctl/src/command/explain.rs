//! `explain NAME`: why a route is on its path, why a path is Down, or why a gateway is not restarted.

use crate::cli::{ExplainArgs, Output};
use crate::client::Admin;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::session::Session;
use crate::view::{explained_gateway, explained_path, explained_route};
use arbiter_proto::v1;

/// The short answer shows a call once: its outcome says what was intended.
fn keep_outcomes(events: &mut Vec<v1::Event>) {
    let ended: Vec<String> =
        events.iter().filter(|event| event.kind == "ended").map(|event| event.intent.clone()).collect();
    events.retain(|event| event.kind != "intended" || !ended.contains(&event.intent));
}

/// The newest events that the short answer shows.
const EVENTS: usize = 3;

pub(crate) async fn run(args: &ExplainArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let name = format!("explain {}", args.route);
    let request = v1::ExplainRequest { asking: session.asking(), route: args.route.clone() };
    let send = async |admin: &mut Admin, request| admin.explain(request).await;
    let mut reply: v1::ExplainReply = session.read(&name, request, send).await?;
    let shown = match session.output() {
        Output::Table => {
            keep_outcomes(&mut reply.events);
            // The last trial has a line of its own.
            reply.events.retain(|event| event.kind != "move-kept");
            args.events.unwrap_or(EVENTS)
        }
        Output::Wide | Output::Json => args.events.unwrap_or(usize::MAX),
    };
    reply.events.drain(..reply.events.len().saturating_sub(shown));
    if let Some(view) = explained_gateway(&reply) {
        session.show(&view)?;
        return Ok(session.exit_of(&view.answered));
    }
    if let Some(view) = explained_path(&reply) {
        session.show(&view)?;
        return Ok(session.exit_of(&view.answered));
    }
    let view = explained_route(reply);
    session.show(&view)?;
    Ok(session.exit_of(&view.answered))
}
