//! `switchover ROUTE PATH`: moves a route to another of its paths.

use super::action::{Action, path, route, why_nothing_moves};
use super::moved::until_route_on;
use crate::cli::SwitchoverArgs;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::session::Session;
use arbiter_proto::v1;
use arbiter_proto::v1::operate_request::Operation;
use arbiter_proto::words::resource;

pub(crate) async fn run(args: &SwitchoverArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let name = format!("switchover {} {}", args.route, args.path);
    let status = session.status(&name).await?;
    let route = route(&status, &args.route)?;
    let (id, to) = (&route.id, &path(route, &args.path)?.id);
    let resource = resource(route);
    let does = match route.committed.as_str() {
        from if from == to => format!("keep {id} ({resource}) on {to}"),
        "" => format!("move {id} ({resource}) from no path to {to}"),
        from => format!("move {id} ({resource}) from {from} to {to}"),
    };
    let action = Action {
        command: "switchover",
        does: does + &why_nothing_moves(&status),
        then: format!("`arbiterctl explain {id}` shows the progress"),
        operation: Operation::Switchover(v1::Switchover {
            route: id.clone(),
            path: to.clone(),
            reason: args.reason.clone().unwrap_or_default(),
        }),
        goal: args.wait.then(|| until_route_on(id, to)),
        name,
    };
    action.run(args.change, session).await
}
