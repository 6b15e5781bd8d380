//! `drain GATEWAY` and `undrain GATEWAY`: keep routes off a gateway, and let them return.

use super::action::{Action, Goal, Setback, gateway, why_nothing_moves};
use super::moved::until_unused;
use crate::cli::{DrainArgs, UndrainArgs};
use crate::exit::Exit;
use crate::failure::Failure;
use crate::session::Session;
use arbiter_core::time::HumanMs;
use arbiter_proto::v1::operate_request::Operation;
use arbiter_proto::v1::{self, GatewayStatus, StatusReply};

pub(crate) async fn drain(args: &DrainArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let name = format!("drain {}", args.gateway);
    let status = session.status(&name).await?;
    let found = gateway(&status, &args.gateway)?;
    let id = &found.id;
    let until = args.for_ms.map_or_else(
        || format!("until `arbiterctl undrain {id}`"),
        |ms| format!("for {}, or until `arbiterctl undrain {id}`", HumanMs(ms)),
    );
    let (gateway, reason) = (id.clone(), args.reason.clone());
    let action = Action {
        command: "drain",
        does: format!("drain {id} ({reason}) {until}{}", why_nothing_moves(&status)),
        then: "`arbiterctl routes` shows the progress".to_owned(),
        operation: match args.for_ms {
            Some(for_ms) => Operation::DrainFor(v1::DrainFor { gateway, reason, for_ms }),
            None => Operation::Drain(v1::Drain { gateway, reason }),
        },
        goal: args.wait.then(|| until_free(found)),
        name,
    };
    action.run(args.change, session).await
}

/// No route uses the gateway, and no other node has the permission to go. A job reboots the gateway next, and two nodes would be gone.
fn until_free(gateway: &GatewayStatus) -> Goal {
    let Goal { pending, mut obstacle, says, hint } = until_unused(&gateway.id);
    let node = gateway.node.clone();
    let other_goes = move |status: &StatusReply| {
        let other = status.members.iter().find(|it| it.name != node && it.may_go_ms.is_some())?;
        Some(format!("{} has the permission to go: one node at a time", other.name))
    };
    let goes = other_goes.clone();
    Goal {
        pending: Box::new(move |status, index| goes(status).or_else(|| pending(status, index))),
        obstacle: Box::new(move |status, within| {
            obstacle(status, within).or_else(|| other_goes(status).map(|_| Setback::Held(String::new())))
        }),
        says,
        hint,
    }
}

pub(crate) async fn undrain(args: &UndrainArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let name = format!("undrain {}", args.gateway);
    let status = session.status(&name).await?;
    let found = gateway(&status, &args.gateway)?;
    let id = &found.id;
    let why = if found.drained.is_empty() { "not drained" } else { &found.drained };
    let action = Action {
        command: "undrain",
        does: format!("end the drain of {id} ({why}){}", why_nothing_moves(&status)),
        then: "`arbiterctl routes` shows the routes, `arbiterctl explain ROUTE` what a route waits for"
            .to_owned(),
        operation: Operation::Undrain(v1::Undrain { gateway: id.clone() }),
        goal: None,
        name,
    };
    action.run(args.change, session).await
}
