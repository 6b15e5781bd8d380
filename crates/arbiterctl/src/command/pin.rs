//! `pin ROUTE PATH` and `unpin ROUTE`: prefer one path of a route, and end that.

use super::action::{Action, path, route, why_nothing_moves};
use super::moved::until_route_on;
use crate::cli::{PinArgs, UnpinArgs};
use crate::exit::Exit;
use crate::failure::Failure;
use crate::session::Session;
use arbiter_proto::v1;
use arbiter_proto::v1::operate_request::Operation;
use arbiter_proto::words::resource;

pub(crate) async fn pin(args: &PinArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let name = format!("pin {} {}", args.route, args.path);
    let status = session.status(&name).await?;
    let route = route(&status, &args.route)?;
    let (id, to) = (&route.id, &path(route, &args.path)?.id);
    let action = Action {
        command: "pin",
        does: format!(
            "pin {id} ({}) to {to} until `arbiterctl unpin {id}`{}",
            resource(route),
            why_nothing_moves(&status)
        ),
        then: format!("`arbiterctl explain {id}` shows the progress"),
        operation: Operation::Pin(v1::Pin {
            route: id.clone(),
            path: to.clone(),
            reason: args.reason.clone().unwrap_or_default(),
        }),
        goal: args.wait.then(|| until_route_on(id, to)),
        name,
    };
    action.run(args.change, session).await
}

pub(crate) async fn unpin(args: &UnpinArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let name = format!("unpin {}", args.route);
    let status = session.status(&name).await?;
    let route = route(&status, &args.route)?;
    let id = &route.id;
    let pin = if route.pinned.is_empty() { "no path" } else { &route.pinned };
    let action = Action {
        command: "unpin",
        does: format!("unpin {id} (pinned to {pin}){}", why_nothing_moves(&status)),
        then: format!("`arbiterctl explain {id}` shows where it is, and what it waits for"),
        operation: Operation::Unpin(v1::Unpin { route: id.clone() }),
        goal: None,
        name,
    };
    action.run(args.change, session).await
}
