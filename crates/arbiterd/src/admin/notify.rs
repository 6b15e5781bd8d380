//! The call `TestNotification`.

use super::{AdminService, operation};
use arbiter_control::Snapshot;
use arbiter_notify::{Host, Tried, try_from_all_nodes};
use arbiter_proto::v1;
use std::sync::Arc;
use tonic::Status;

impl AdminService {
    /// Fails unless every node that is heard has delivered its message.
    pub(super) async fn test_receiver(
        &self,
        snapshot: &Snapshot,
        name: &str,
    ) -> Result<v1::TestNotificationReply, Status> {
        let policy = &snapshot.state.policy;
        let Some(receiver) = policy.receivers.iter().find(|receiver| receiver.name == name) else {
            return Err(operation::unknown(
                "receiver",
                name,
                policy.receivers.iter().map(|it| it.name.as_str()),
            ));
        };
        let host: Arc<dyn Host> = Arc::clone(&self.notifications) as _;
        let all = try_from_all_nodes(&host, snapshot, receiver, &self.own_alarms.notified).await;
        let words = |Tried { node, result }: &Tried| {
            let node = policy.node_name(*node);
            match result {
                Some(Ok(said)) => format!("{node} has sent a test message to `{name}`: {said}"),
                Some(Err(why)) => format!("{node} has not sent the message to `{name}`: {why}"),
                None => format!("{node} is unreachable, so it was not tested"),
            }
        };
        let nodes: Vec<String> = all.iter().map(words).collect();
        if all.iter().any(|tried| matches!(tried.result, Some(Err(_)))) {
            return Err(Status::failed_precondition(nodes.join(". ")));
        }
        let said = all.into_iter().find_map(|tried| tried.result?.ok()).unwrap_or_default();
        Ok(v1::TestNotificationReply { answered: None, said, nodes })
    }
}
