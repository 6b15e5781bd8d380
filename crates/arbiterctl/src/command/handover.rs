//! `handover NODE`: transfers the leadership.

use super::preview;
use crate::cli::HandoverArgs;
use crate::client::{Admin, Kind};
use crate::exit::Exit;
use crate::failure::Failure;
use crate::session::Session;
use arbiter_proto::v1::preview_request::Change;
use arbiter_proto::v1::{self, Written};

pub(crate) async fn run(args: &HandoverArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let name = format!("handover {}", args.node);
    let request =
        v1::HandOverRequest { asking: session.asking(), to: args.node.clone(), by: session.by().to_owned() };
    let does = format!("transfer the leadership to {}", args.node);
    if args.change.dry_run {
        let view = preview::ask("handover", &name, does, Change::HandOver(request), session).await?;
        session.show(&view)?;
        return Ok(preview::exit(&view));
    }
    if !args.change.yes {
        session.confirm_on_terminal(&does)?;
    }
    // Never sent twice: the second request could take the leadership away from a later leader.
    let send = async |admin: &mut Admin, request| admin.hand_over(request).await;
    let reply = session.call(&name, Kind::Write, request, send).await?;
    let mut view = Written {
        answered: reply.answered,
        command: "handover".to_owned(),
        says: vec![format!("requested the leadership transfer to {}", args.node)],
        ..Written::default()
    };
    if args.wait {
        wait(args, &name, session).await?;
        view.reached = Some(true);
        view.says.push(format!("{} is the leader", args.node));
    } else {
        view.says.push("`arbiterctl status` shows who leads".to_owned());
    }
    session.show(&view)?;
    Ok(Exit::Ok)
}

async fn wait(args: &HandoverArgs, name: &str, session: &mut Session<'_, '_>) -> Result<(), Failure> {
    loop {
        if session.status(name).await.is_ok_and(|status| status.leader == args.node) {
            return Ok(());
        }
        if !session.next_poll().await {
            let what = format!(
                "`{name}`: {} does not lead after {}; it may still become leader",
                args.node,
                session.timeout()
            );
            return Err(Failure::new(Exit::Unknown, what).hint("`arbiterctl status` shows who leads"));
        }
    }
}
