//! `gateway restart GATEWAY`: requests a restart, waits until it is finished, or withdraws the request.

use super::action::{Action, gateway, why_nothing_moves};
use super::history;
use super::moved::{Trips, until_traffic_flows};
use crate::cli::{ChangeArgs, HistoryArgs, RestartArgs};
use crate::exit::Exit;
use crate::failure::Failure;
use crate::session::Session;
use arbiter_proto::v1::operate_request::Operation;
use arbiter_proto::v1::{self, Event, GatewayStatus, HistoryReply};

const COMMAND: &str = "gateway restart";

pub(crate) async fn run(args: &RestartArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let name = format!("{COMMAND} {}", args.gateway);
    let status = session.status(&name).await?;
    let gateway = gateway(&status, &args.gateway)?;
    let id = gateway.id.clone();
    let Some(reason) = args.reason.clone().filter(|_| !args.cancel) else {
        return cancel(gateway, name, args.change, session).await;
    };
    let force = if args.force { " BY FORCE, even if a route loses its last working path" } else { "" };
    let action = Action {
        command: COMMAND,
        name,
        does: format!("restart {id} ({reason}){force}{}", why_nothing_moves(&status)),
        then: format!("`arbiterctl events --follow --subject {id}` shows the progress"),
        operation: Operation::RestartGateway(v1::RestartGateway {
            gateway: id.clone(),
            reason,
            force: args.force,
        }),
        goal: None,
    };
    if !args.wait {
        return action.run(args.change, session).await;
    }
    let (index, mut view) = action.commit(args.change.yes, session).await?;
    view.says.extend(wait(&id, &action.name, index, session).await?);
    view.reached = Some(true);
    session.show(&view)?;
    Ok(Exit::Ok)
}

async fn cancel(
    gateway: &GatewayStatus,
    name: String,
    change: ChangeArgs,
    session: &mut Session<'_, '_>,
) -> Result<Exit, Failure> {
    let asked = gateway.restart.as_ref();
    let whose = asked.map(|asked| format!(" ({}, by {})", asked.reason, asked.by)).unwrap_or_default();
    let action = Action {
        command: COMMAND,
        does: format!("withdraw the restart of {}{whose}", gateway.id),
        then: "`arbiterctl routes` shows where the routes are".to_owned(),
        operation: Operation::CancelRestart(v1::CancelRestart { gateway: gateway.id.clone() }),
        goal: None,
        name,
    };
    action.run(change, session).await
}

/// The progress of a restart, from the history.
enum Progress {
    UnderWay,
    Healthy,
    /// It ended without success, for this reason.
    Ended {
        why: String,
        /// What was done to the gateway.
        changed: &'static str,
    },
}

const NOT_STOPPED: &str =
    "the gateway was NOT stopped; routes may have moved off it, and return as after a failure";
const STOPPED: &str = "the gateway WAS stopped, and is not healthy again";

impl Progress {
    fn ended(event: &Event, changed: &'static str) -> Self {
        Self::Ended { why: event.summary.clone(), changed }
    }
}

async fn wait(
    id: &str,
    name: &str,
    index: u64,
    session: &mut Session<'_, '_>,
) -> Result<Vec<String>, Failure> {
    let all = HistoryArgs {
        limit: history::EVENTS_KEPT,
        subject: Some(id.to_owned()),
        after: index,
        ..HistoryArgs::default()
    };
    let (mut is_requested, mut trips) = (true, Trips::default());
    loop {
        if let Ok(seen) = history::ask(&all, name, session).await {
            match progress(&seen) {
                Progress::Healthy => {
                    let says = format!("{id} was stopped and started, and is healthy again");
                    return until_traffic_flows(id, says).wait(name, index, session).await;
                }
                Progress::Ended { why, changed } => {
                    let what = format!("`{name}` (log index {index}): {why}; {changed}");
                    let hint =
                        format!("`arbiterctl history --subject {id} --after {index}` shows what happened");
                    return Err(Failure::new(Exit::Failed, what).hint(hint));
                }
                Progress::UnderWay => {}
            }
        }
        // After the stop, an address may come back for good reasons.
        if is_requested && let Ok(status) = session.status(name).await {
            is_requested = status.gateways.iter().any(|it| it.id == id && it.restart.is_some());
            if let Some(why) = trips.came_back_to(&status, id).filter(|_| is_requested) {
                let what =
                    format!("`{name}` (log index {index}): the gateway was NOT stopped, because {why}");
                let hint =
                    format!("the request remains: `arbiterctl gateway restart {id} --cancel` withdraws it");
                return Err(Failure::new(Exit::Failed, what).hint(hint));
            }
        }
        if !session.next_poll().await {
            let what = format!(
                "`{name}` (log index {index}): not finished after {}; the restart continues",
                session.timeout()
            );
            return Err(Failure::new(Exit::Unknown, what)
                .hint(format!("`arbiterctl status` shows what {id} waits for, `arbiterctl history --subject {id}` shows what was done"))
                .hint(format!("`arbiterctl gateway restart {id} --cancel` withdraws the request, if the restart has not begun")));
        }
    }
}

fn progress(seen: &HistoryReply) -> Progress {
    let is = |kind: &str| seen.events.iter().find(|event| event.kind == kind);
    let stop = seen.events.iter().find(|event| event.kind == "intended" && event.cause == "operator-restart");
    let Some(stop) = stop else {
        let withdrawn =
            || seen.events.iter().find(|event| event.operation() == v1::OperationKind::CancelRestart);
        let ended = is("restart-expired").or_else(withdrawn);
        return ended.map_or(Progress::UnderWay, |event| Progress::ended(event, NOT_STOPPED));
    };
    let of_stop = |event: &&Event| event.kind == "ended" && event.intent == stop.intent;
    let failed =
        seen.events.iter().find(of_stop).filter(|event| matches!(&*event.outcome, "failed" | "not-sent"));
    match (is("remediation-ended"), failed) {
        (None, _) => Progress::UnderWay,
        // If the stop failed, the gateway is soon healthy again, but it was not restarted.
        (Some(_), Some(stop)) => Progress::ended(stop, NOT_STOPPED),
        (Some(end), None) => match &*end.outcome {
            "healthy" => Progress::Healthy,
            "not-stopped" => Progress::ended(end, NOT_STOPPED),
            _ => Progress::ended(end, STOPPED),
        },
    }
}
