//! Reads the access list. Each node answers from its own copy, which is confirmed if the node has applied all that a confirmed leader had
//! just before. This is Raft's read index.

use crate::client::{Admin, Reply};
use crate::exit::Exit;
use crate::failure::Failure;
use crate::session::Session;
use crate::view::who;
use arbiter_proto::v1::{AccessReply, Answered, Asking, GetAccessRequest, StatusRequest};
use arbiter_proto::words;
use std::time::Duration;
use tonic::{Request, Response, Status};

/// A follower learns of a commit with the next heartbeat. It is asked at that interval, for a second.
const CATCH_UP_PAUSE: Duration = Duration::from_millis(100);
const CATCH_UP_TRIES: usize = 10;

pub(super) struct ListView {
    pub list: AccessReply,
    answered: Option<Answered>,
    is_formed: bool,
}

impl Reply for ListView {
    fn answered(&self) -> Option<&Answered> {
        self.answered.as_ref()
    }

    /// Until the cluster has formed, its founder changes the list alone.
    fn needs_majority(&self) -> bool {
        self.is_formed
    }
}

pub(super) async fn show(session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let name = "access list";
    let view = read(name, session).await?;
    session.show(&view.list)?;

    match session.exit_of(&view.answered) {
        Exit::NoQuorum if view.needs_majority() => {
            let stale = words::stale(who(&view.answered)).text;
            Err(Failure::new(Exit::NoQuorum, format!("`{name}`: newer changes may be missing: {stale}")))
        }
        _ => Ok(Exit::Ok),
    }
}

pub(super) async fn read(name: &str, session: &mut Session<'_, '_>) -> Result<ListView, Failure> {
    session.read(name, StatusRequest { asking: session.asking() }, ask_node).await
}

async fn ask_node(admin: &mut Admin, request: Request<StatusRequest>) -> Result<Response<ListView>, Status> {
    let status = admin.status(request).await?.into_inner();
    let mut answered = status.answered.unwrap_or_default();
    if answered.linearizable && !has_applied(admin, answered.applied).await? {
        answered.linearizable = false;
        answered.stale_because = "the node lags behind its leader".to_owned();
    }

    let list = admin.get_access(GetAccessRequest {}).await?.into_inner();
    Ok(Response::new(ListView { list, answered: Some(answered), is_formed: !status.cluster_id.is_empty() }))
}

async fn has_applied(admin: &mut Admin, index: u64) -> Result<bool, Status> {
    let request = StatusRequest { asking: Some(Asking { stale: true, forwarded: false }) };
    for _ in 0..CATCH_UP_TRIES {
        let own = admin.status(request).await?.into_inner();
        if who(&own.answered).applied >= index {
            return Ok(true);
        }
        tokio::time::sleep(CATCH_UP_PAUSE).await;
    }
    Ok(false)
}
