//! Asks a node that has just started how far it has come. A playbook goes on to the next host only if this one takes part.

use crate::trust::stored_list;
use anyhow::{Context, ensure};
use arbiter_config::{Config, TlsFiles};
use arbiter_core::majority::majority_of;
use arbiter_proto::v1::admin_client::AdminClient;
use arbiter_proto::v1::{StatusReply, StatusRequest};
use arbiter_tls::{Credentials, Dialer, Files, Holder, Meant};
use std::time::Duration;
use tokio::time::{Instant, sleep};
use tonic::Status;
use tonic::transport::{Channel, Endpoint};

const ASK_EVERY: Duration = Duration::from_millis(500);
const ANSWER_WITHIN: Duration = Duration::from_secs(5);

/// Waits until the node takes part, and says so. The first nodes of a new cluster can't, until they are a majority.
///
/// # Errors
/// It takes no part after `patience`.
pub(super) async fn wait_for(config: &Config, patience: Duration) -> anyhow::Result<String> {
    let name = &config.local.name;
    let stored = stored_list(&config.local);
    if !stored.is_joining && stored.list.nodes.len() < majority_of(config.policy.nodes.len()) {
        return Ok(format!(
            "{name} runs, and waits for the others. Next: `sudo arbiterd join` on each of them"
        ));
    }

    let mut node = own_node(config)?;
    let ask = async || node.status(StatusRequest::default()).await.map(tonic::Response::into_inner);
    until_member(name, patience, ask).await
}

async fn until_member(
    name: &str,
    patience: Duration,
    mut ask: impl AsyncFnMut() -> Result<StatusReply, Status>,
) -> anyhow::Result<String> {
    let deadline = Instant::now() + patience;
    loop {
        let why = match ask().await {
            Ok(status) => match obstacle(&status, name) {
                Some(why) => why,
                None => {
                    let StatusReply { cluster, voters_heard, voters, .. } = status;
                    return Ok(format!(
                        "{name} is a member of {cluster}: {voters_heard} of {voters} voters are reachable"
                    ));
                }
            },
            Err(error) => error.message().to_owned(),
        };

        ensure!(
            Instant::now() < deadline,
            "{name} runs, but takes no part yet: {why}. It keeps trying. Run this command again, with the same token, to wait for it"
        );
        sleep(ASK_EVERY).await;
    }
}

/// Why the cluster can't count on this node yet.
fn obstacle(status: &StatusReply, name: &str) -> Option<String> {
    let answered = status.answered.clone().unwrap_or_default();
    if !answered.linearizable {
        return Some(answered.stale_because);
    }

    let heard = status.members.iter().find(|member| member.name == name && member.fresh);
    let why = match heard {
        None => "the leader does not get its reports",
        Some(member) if member.applied == 0 || member.stores == Some(false) => "it has not caught up",
        Some(member) if member.awaits_vote => "it has no vote",
        Some(_) => return None,
    };
    Some(why.to_owned())
}

/// A connection to this host's node, with its own key.
fn own_node(config: &Config) -> anyhow::Result<AdminClient<Channel>> {
    let cluster = config.policy.cluster.clone();
    let id = config.local.id;
    let TlsFiles { ca, certificate, key } =
        config.local.tls.files.clone().context("the configuration has no `[tls]`")?;
    let credentials = Credentials::open(
        Files { ca, certificate, key },
        Holder::Node { cluster: cluster.clone(), id },
        Vec::new(),
    )?;

    let endpoint = Endpoint::from_shared(format!("http://{}", config.local.listen))?;
    let dialer = Dialer::new(endpoint, ANSWER_WITHIN, Some(&credentials), Meant { cluster, node: Some(id) });
    Ok(AdminClient::new(dialer.with_timeout(ANSWER_WITHIN).connect_lazy()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use arbiter_proto::v1::{Answered, MemberStatus};

    async fn ends_with(linearizable: bool, member: MemberStatus) -> anyhow::Result<String> {
        let answered =
            Answered { linearizable, stale_because: "another disk".to_owned(), ..Answered::default() };
        let status =
            StatusReply { answered: Some(answered), members: vec![member], ..StatusReply::default() };
        until_member("gw", Duration::ZERO, async || Ok(status.clone())).await
    }

    #[tokio::test]
    async fn a_node_that_takes_no_part_is_an_error() {
        let good = MemberStatus { name: "gw".to_owned(), fresh: true, applied: 9, ..MemberStatus::default() };
        assert!(ends_with(true, good.clone()).await.unwrap().contains("is a member"));

        let cases = [
            (false, good.clone(), "another disk"),
            (true, MemberStatus { fresh: false, ..good.clone() }, "reports"),
            (true, MemberStatus { stores: Some(false), ..good.clone() }, "caught up"),
            (true, MemberStatus { awaits_vote: true, ..good }, "no vote"),
        ];
        for (is_confirmed, member, why) in cases {
            let error = ends_with(is_confirmed, member).await.unwrap_err().to_string();
            assert!(error.contains("takes no part") && error.contains(why), "{error}");
        }
    }
}
