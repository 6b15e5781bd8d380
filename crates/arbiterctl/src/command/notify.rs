//! `notify test NAME`: lets each node send a test message.

use crate::cli::NotifyCommand;
use crate::client::{Admin, Kind};
use crate::exit::Exit;
use crate::failure::Failure;
use crate::session::Session;
use crate::view::who;
use arbiter_proto::v1::{TestNotificationRequest, Written};

pub(crate) async fn run(command: &NotifyCommand, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let NotifyCommand::Test { receiver } = command;
    let request = TestNotificationRequest { asking: session.asking(), receiver: receiver.clone() };
    // Never sent twice: people would get two messages.
    let send = async |admin: &mut Admin, request| admin.test_notification(request).await;
    let reply = session.call(&format!("notify test {receiver}"), Kind::Write, request, send).await?;
    let by = &who(&reply.answered).by;
    let says = match reply.nodes.is_empty() {
        // A leader of an older version tests only itself.
        true => vec![format!("{by} has sent a test message to `{receiver}`, which said: {}", reply.said)],
        false => reply.nodes,
    };
    let command = "notify test".to_owned();
    session.show(&Written { answered: reply.answered, command, says, ..Written::default() })?;
    Ok(Exit::Ok)
}
