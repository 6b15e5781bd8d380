//! The call `Explain`: why a route uses its path, why a path is Up or not, or why a gateway is restarted or not.

use super::{events, operation, status};
use arbiter_control::Snapshot;
use arbiter_core::health::{self, Alarm};
use arbiter_core::problems::{self, Problem};
use arbiter_proto::v1;
use arbiter_web::line::LineDays;
use tonic::Status;

/// Explains the route of that name, else the gateway, else the path. An EC2 id also works if only one item has it.
pub(super) fn reply(
    snapshot: &Snapshot,
    days: &LineDays,
    answered: v1::Answered,
    asked: &str,
) -> Result<v1::ExplainReply, Status> {
    let whole = status::reply(snapshot, days, answered.clone());
    let name = &*name_of(&whole, asked);
    let route = whole.routes.iter().find(|route| route.id == name).cloned();
    let gateway = whole.gateways.iter().find(|gateway| gateway.id == name && route.is_none()).cloned();
    let is_found = route.is_some() || gateway.is_some();
    let is_it = |path: &&v1::PathStatus| !is_found && path.id == name;
    let routes: Vec<_> =
        whole.routes.iter().filter(|route| route.paths.iter().any(|path| is_it(&path))).cloned().collect();
    let path = routes.iter().flat_map(|route| &route.paths).find(is_it).cloned();
    if !is_found && path.is_none() {
        return Err(operation::unknown("route", name, whole.routes.iter().map(|route| &*route.id)));
    }
    let paths = route.iter().flat_map(|route| &route.paths).chain(&path);
    let mut subjects: Vec<&str> = paths.flat_map(|path| [&*path.id, &*path.gateway]).collect();
    subjects.push(name);
    let (problems, alarms) = concerning(snapshot, &subjects);
    let events = events::newest(&snapshot.state, 0, events::EVENTS_DEFAULT, name);
    Ok(v1::ExplainReply {
        answered: Some(answered),
        route,
        events,
        alarms: alarms.iter().map(status::alarm).collect(),
        problems: status::problems(&problems, &alarms),
        gateway,
        path,
        routes,
    })
}

/// The problems in which a subject has an alarm. Of their other alarms, only the causes are kept.
fn concerning(snapshot: &Snapshot, subjects: &[&str]) -> (Vec<Problem>, Vec<Alarm>) {
    let mut problems = problems::problems(&snapshot.state, &snapshot.alarms);
    let concerns = |alarm: &Alarm| subjects.contains(&&*alarm.subject);
    for problem in &mut problems {
        problem.follows.retain(concerns);
    }
    problems.retain(|problem| problem.alarms().any(concerns));
    let mut alarms: Vec<Alarm> = problems.iter().flat_map(Problem::alarms).cloned().collect();
    health::sort(&mut alarms);
    (problems, alarms)
}

/// The name of the only route in this table, or of the gateway with this instance or interface; otherwise `asked` itself.
fn name_of(whole: &v1::StatusReply, asked: &str) -> String {
    let (routes, gateways) = (&whole.routes, &whole.gateways);
    let is_name = routes.iter().any(|it| it.id == asked) || gateways.iter().any(|it| it.id == asked);
    let in_table = routes.iter().filter(|it| it.table == asked).map(|it| &it.id);
    let has_it = gateways.iter().filter(|it| it.instance == asked || it.interface == asked).map(|it| &it.id);
    match in_table.chain(has_it).collect::<Vec<_>>()[..] {
        [only] if !is_name => only.clone(),
        _ => asked.to_owned(),
    }
}
