//! Tells people of routes that point at a gateway and never move: in a preflight check, and before the gateway goes.

use arbiter_core::command::Operation;
use arbiter_core::health::Alarm;
use arbiter_core::ids::GatewayId;
use arbiter_core::policy::Policy;
use arbiter_ec2::Ec2;
use std::time::Duration;
use tokio::time::timeout;

/// A client waits a second for the cautions of a command. Two reads of EC2 take some tenths of that.
const CAUTION_WITHIN: Duration = Duration::from_millis(800);

/// Other findings of the preflight check say why reads fail.
pub(crate) async fn examine(ec2: &Ec2, policy: &Policy) -> Vec<Alarm> {
    ec2.unmanaged_routes(policy).await.unwrap_or_else(|error| {
        tracing::warn!(%error, "can't look for routes that the policy does not name");
        Vec::new()
    })
}

/// What an operator must know before this command takes a gateway out of use.
pub(crate) async fn caution(ec2: &Ec2, policy: &Policy, operation: &Operation) -> Option<String> {
    let gateway = leaving(policy, operation)?;
    let why_unknown = match timeout(CAUTION_WITHIN, ec2.unmanaged_routes(policy)).await {
        Ok(Ok(findings)) => {
            let routes = findings.into_iter().find(|it| it.subject == gateway.as_str())?.detail;
            return Some(format!(
                "these routes point at {gateway} and stay there, because the policy does not name them: {routes}"
            ));
        }
        Ok(Err(error)) => error.to_string(),
        Err(_) => "EC2 has not answered in time".to_owned(),
    };
    Some(format!(
        "it is not known whether routes outside the policy point at {gateway}: {why_unknown}. `arbiterctl doctor` looks again"
    ))
}

fn leaving<'a>(policy: &'a Policy, operation: &'a Operation) -> Option<&'a GatewayId> {
    match operation {
        Operation::Drain { gateway, .. }
        | Operation::DrainFor { gateway, .. }
        | Operation::RestartGateway { gateway, .. } => Some(gateway),
        Operation::MayGo { node, .. } => policy.gateway_of_node(*node).map(|gateway| &gateway.id),
        _ => None,
    }
}
