//! `arbiterctl notify test`. Any node may be the one that has to send a message, so each one does.

use crate::host::{Failure, Host};
use crate::message::{Message, State};
use crate::results::Results;
use arbiter_control::Snapshot;
use arbiter_core::ids::NodeId;
use arbiter_core::policy::{Receiver, ReceiverKind};
use std::sync::Arc;
use tokio::task::JoinSet;

/// The attempt of one node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tried {
    pub node: NodeId,
    /// How the receiver has answered. `None` if the node is unreachable, so that it was not asked.
    pub result: Option<Result<String, String>>,
}

/// Lets each voter send a test message.
pub async fn try_from_all_nodes(
    host: &Arc<dyn Host>,
    snapshot: &Snapshot,
    receiver: &Receiver,
    results: &Results,
) -> Vec<Tried> {
    let policy = &snapshot.state.policy;
    let test = |node| Message::test(policy, &policy.node_name(node), snapshot.wall_ms);
    let why = |failure: Failure| failure.why;
    let mut sending = JoinSet::new();
    for node in snapshot.view.voters.iter().copied() {
        let (host, receiver, message) = (Arc::clone(host), receiver.clone(), test(node));
        let is_heard = node == snapshot.me || snapshot.is_fresh(node);
        sending.spawn(async move {
            let result =
                if is_heard { Some(host.send(node, &receiver, &message).await.map_err(why)) } else { None };
            Tried { node, result }
        });
    }
    let mut all = sending.join_all().await;
    all.sort_by_key(|tried| tried.node);
    // As long as the alert is open, the next test would page nobody.
    let opens_alerts = receiver
        .template
        .as_ref()
        .map_or(receiver.kind == ReceiverKind::Pagerduty, |it| it.contains("{action}"));
    match all.iter_mut().find(|tried| matches!(tried.result, Some(Ok(_)))) {
        Some(tried) => {
            results.note(&receiver.name, Ok(()));
            let test = test(tried.node);
            let end = Message { id: format!("{}-over", test.id), state: State::Over, ..test };
            if opens_alerts && let Err(failure) = host.send(tried.node, receiver, &end).await {
                tried.result = Some(Err(format!("the test alert stays open: {}", failure.why)));
            }
        }
        None => {
            let failed = all.iter().find_map(|tried| Some((tried.node, tried.result.clone()?.err()?)));
            let said = failed.map(|(node, why)| format!("{}: {why}", policy.node_name(node)));
            results.note(&receiver.name, Err(said.unwrap_or_default()));
        }
    }
    all
}
