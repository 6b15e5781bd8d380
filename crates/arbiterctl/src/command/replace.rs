//! `gateway replace GATEWAY`: gives a gateway a new instance and network interface.

use super::action::{Action, gateway};
use crate::cli::ReplaceArgs;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::session::Session;
use arbiter_proto::v1;
use arbiter_proto::v1::operate_request::Operation;

pub(crate) async fn run(args: &ReplaceArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let name = format!("gateway replace {}", args.gateway);
    let status = session.status(&name).await?;
    let old = gateway(&status, &args.gateway)?;
    let state = if old.state.is_empty() { "state unknown" } else { &old.state };
    let action = Action {
        command: "gateway replace",
        does: format!(
            "replace {}: {} ({state}) by {}, {} by {}",
            old.id, old.instance, args.instance, old.interface, args.eni
        ),
        then: "`arbiterctl status` names the nodes whose cluster.toml still has the old ids".to_owned(),
        operation: Operation::ReplaceGateway(v1::ReplaceGateway {
            gateway: old.id.clone(),
            instance: args.instance.clone(),
            interface: args.eni.clone(),
        }),
        goal: None,
        name,
    };
    action.run(args.change, session).await
}
