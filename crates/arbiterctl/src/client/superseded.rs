//! Passes over the nodes that a recovery has left behind. Until they reach the new cluster, two of them confirm and acknowledge anything.

use super::error::{AttemptError, NO_ANSWER};
use arbiter_core::state::RECOVERY_GAP;
use arbiter_proto::v1::GetAccessRequest;
use arbiter_proto::v1::admin_client::AdminClient;
use arbiter_tls::Credentials;
use std::time::Duration;
use tokio::time::timeout;
use tonic::transport::Channel;

/// Each recovery raises the serial of the access list by its gap, and a client that has used a token keeps the newest serial.
pub(super) async fn refuse_superseded(
    node: &mut AdminClient<Channel>,
    credentials: Option<&Credentials>,
    limit: Duration,
) -> Result<(), AttemptError> {
    let recoveries = credentials.map_or(0, |own| own.access().borrow().serial / RECOVERY_GAP);
    if recoveries == 0 {
        return Ok(());
    }

    let serial = match timeout(limit, node.get_access(GetAccessRequest {})).await {
        Ok(Ok(reply)) => reply.into_inner().serial,
        Ok(Err(status)) => return Err(AttemptError::NotSent(status.message().to_owned())),
        Err(_) => return Err(AttemptError::NotSent(NO_ANSWER.to_owned())),
    };
    // A host that has just joined has no serial yet.
    if serial > 0 && serial / RECOVERY_GAP < recoveries {
        let why = "its data are from before a recovery that this client has seen: `arbiterctl member replace` brings it back";
        return Err(AttemptError::NoQuorum(why.to_owned()));
    }
    Ok(())
}
