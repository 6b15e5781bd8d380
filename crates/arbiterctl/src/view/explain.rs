//! The answer to `explain`, for a route, a gateway or a path.

use arbiter_core::evidence::Verdict;
use arbiter_core::health::Code;
use arbiter_proto::report::read_verdict;
use arbiter_proto::v1::{
    Alarm, ExplainReply, ExplainedGateway, ExplainedPath, ExplainedRoute, GatewayStatus, RouteStatus,
};

pub fn explained_route(reply: ExplainReply) -> ExplainedRoute {
    let ExplainReply { answered, route, events, alarms, problems, .. } = reply;
    ExplainedRoute { answered, route: route.map(RouteStatus::completed), alarms, events, problems }
}

/// `None` if the answer is not about a path.
pub fn explained_path(reply: &ExplainReply) -> Option<ExplainedPath> {
    reply.path.as_ref()?;
    let ExplainReply { answered, events, alarms, path, routes, problems, .. } = reply.clone();
    let routes = routes.into_iter().map(RouteStatus::completed).collect();
    Some(ExplainedPath { answered, path, routes, alarms, events, problems })
}

/// `None` if the answer is not about a gateway.
pub fn explained_gateway(reply: &ExplainReply) -> Option<ExplainedGateway> {
    let ExplainReply { answered, events, alarms, gateway, problems, .. } = reply.clone();
    let restarted = restarted(gateway.as_ref()?, &alarms);
    Some(ExplainedGateway { answered, gateway, restarted, alarms, events, problems })
}

/// Uses the leader's alarm if there is one, because only the leader knows what it waits for.
fn restarted(gateway: &GatewayStatus, alarms: &[Alarm]) -> String {
    // Only a gateway in EC2 has a network interface there.
    if gateway.interface.is_empty() {
        return "no: gateways on premises are never restarted automatically".to_owned();
    }
    let says = |code: Code| {
        let alarm = alarms.iter().find(|alarm| alarm.code == code.name())?;
        Some(if alarm.detail.is_empty() { &alarm.title } else { &alarm.detail })
    };
    if let Some(how_far) = says(Code::Remediating) {
        return format!("it is being stopped and started {how_far}");
    }
    if let Some(why) = says(Code::RemediationHeld) {
        return format!("no: {why}");
    }
    if let Some(when) = says(Code::RemediationDue) {
        return format!("soon: {when}");
    }
    match (&gateway.restart, read_verdict(gateway.verdict)) {
        (Some(asked), _) => {
            let waits = if asked.waits_for.is_empty() { "it begins soon" } else { &asked.waits_for };
            format!("requested by {} ({}): {waits}", asked.by, asked.reason)
        }
        (None, Verdict::Up) => "no: it is Up".to_owned(),
        (None, Verdict::Unknown) => {
            "no: its state is Unknown, and only a gateway that is Down is restarted".to_owned()
        }
        (None, Verdict::Down) => "not yet: it has only just gone Down".to_owned(),
    }
}
