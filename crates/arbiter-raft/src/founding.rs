//! Founds a cluster: from the first answers of the other nodes to the first committed command.
//!
//! Each node has one node that it lets found the cluster ([`crate::Settings::founder`]). A node founds the cluster when a majority of the
//! configured nodes has new disks and names it. So two nodes never found clusters at the same time, unless their files list
//! different nodes. If it happens, each of them says so.
//!
//! The founding record contains the cluster id and the founding disks. The founder stores it before it sends it to other nodes, and
//! it never changes.

mod new_disks;
mod obstacles;

pub(crate) use new_disks::NewDisks;
use obstacles::Progress;
pub(crate) use obstacles::{has_been_led, several_clusters, wait_for, wait_for_leader};

use crate::access::first_list;
use crate::disk_query::{query_disk, query_peers};
use crate::identity::Identity;
use crate::intervals::{ASK_EVERY, MEMBER_CHECK_EVERY, NO_LEADER_TIMEOUT, REFUSED_EVERY};
use crate::network::{Answer, Call};
use crate::node::Inner;
use crate::propose::propose_on;
use crate::settings::{MemberSettings, QUESTION_TIMEOUT};
use crate::view::Standing;
use arbiter_core::command::{Command, Proposal};
use arbiter_core::ids::{ClusterId, Incarnation, NodeId};
use arbiter_core::state::{LAST_RELEASED_RULES, RULES_VERSION};
use arbiter_proto::v1::{FoundRequest, Founder};
use futures::future::join_all;
use openraft::{BasicNode, ServerState};
use std::collections::BTreeMap;
use std::time::Duration;

/// How often a founding node retries the next step.
const BOOTSTRAP_EVERY: Duration = Duration::from_millis(100);

/// How long the first command may take to be committed. The largest policy has 4 MiB: over the slowest supported line it needs four
/// seconds, and then each node reads and stores it. A second attempt would send all of it again, and only delay the first one.
const FORM_TIMEOUT: Duration = Duration::from_secs(20);

/// Creates and stores the founding record, before any other node learns of it.
pub(crate) async fn create_record(node: &Inner, disks: &NewDisks) -> Duration {
    let _change = node.identity_change.lock().await;
    let mut identity = node.admission.identity();
    if identity.cluster.is_some() {
        return Duration::ZERO;
    }
    identity.cluster = Some(ClusterId(format!("{:016x}{:016x}", (node.draw)(), (node.draw)())));
    identity.founders = disks.that_accept(node.settings.node);
    identity.founder = Some(node.settings.node);
    let written = match node.disk() {
        Ok((disk, _)) => identity.write(&disk).await,
        Err(error) => Err(error),
    };
    match written {
        Ok(()) => {
            tracing::info!(cluster = ?identity.cluster, founders = ?identity.founders, "forming a new cluster");
            node.admission.set_identity(identity);
            node.set_standing(Standing::Founding { missing: String::new() });
            Duration::ZERO
        }
        Err(error) => {
            tracing::error!(%error, "the founding record can't be stored");
            ASK_EVERY
        }
    }
}

/// The next step of a founding disk towards a formed cluster. `stalled`: nothing has happened for some seconds.
pub(crate) async fn proceed(node: &Inner, identity: &Identity, stalled: bool) -> Duration {
    let Ok(initialized) = node.raft.is_initialized().await else { return MEMBER_CHECK_EVERY };
    // The version that stored no founder let the first node of the file found the cluster.
    let founder = identity.founder.or_else(|| Some(node.settings.members.first()?.id));
    if matches!(*node.standing.borrow(), Standing::Waiting { .. }) {
        node.set_standing(Standing::Founding { missing: String::new() });
    }
    if stalled {
        let progress = match (initialized, node.raft.status().last_log_index) {
            (false, _) => Progress::Recorded,
            // The first entry is the membership.
            (true, None | Some(0)) => Progress::Initialized,
            (true, Some(_)) => Progress::Led,
        };
        let answers = query_peers(node).await;
        node.set_standing(obstacles::of_founding(&node.settings, identity, founder, progress, &answers));
        // The founder may have failed after it has begun. Then any other node can go on.
        if initialized && node.leader_heard().is_none_or(|ago| ago >= NO_LEADER_TIMEOUT) {
            node.raft.runtime_config().elect(true);
        }
    }
    if !initialized && founder == Some(node.settings.node) {
        let accepted = send_record(node, &identity.founders).await;
        if accepted >= node.settings.majority() {
            // Elections are on only while the node is founding.
            node.set_standing(Standing::Founding { missing: String::new() });
            initialize(node).await;
        }
    } else if node.raft.status().state == ServerState::Leader {
        commit_record(node, &identity.founders).await;
    }
    if matches!(*node.standing.borrow(), Standing::Refused { .. }) { REFUSED_EVERY } else { BOOTSTRAP_EVERY }
}

async fn initialize(node: &Inner) {
    let address = |member: &MemberSettings| BasicNode { addr: member.address.clone() };
    let members: BTreeMap<u64, BasicNode> =
        node.settings.members.iter().map(|member| (member.id.0, address(member))).collect();
    if let Err(error) = node.raft.initialize(members).await {
        tracing::warn!(%error, "Raft did not accept the first membership");
    }
}

/// Sends the founding record to the other founding nodes. Returns how many nodes have stored it, including this one.
async fn send_record(node: &Inner, founders: &BTreeMap<NodeId, Incarnation>) -> usize {
    let record: Vec<Founder> =
        founders.iter().map(|(id, disk)| Founder { node: id.0, incarnation: disk.0 }).collect();
    let others = founders.keys().filter(|id| **id != node.settings.node);
    let calls = others.map(|id| {
        let founders = record.clone();
        async move {
            let request = FoundRequest { header: Some(node.admission.header_to(*id)), founders };
            match node.wire.call(*id, None, Call::Found(request), QUESTION_TIMEOUT).await {
                Ok(Answer::Found(reply)) if reply.accepted => true,
                Ok(Answer::Found(reply)) => {
                    let what =
                        format!("node {} did not accept the founding record", node.settings.name_of(*id));
                    node.admission.log_refusal(&what, &reply.reason);
                    false
                }
                _ => false,
            }
        }
    });
    1 + join_all(calls).await.into_iter().filter(|accepted| *accepted).count()
}

/// Proposes the cluster's first command. If another leader commits it again, `apply` refuses it and changes nothing.
async fn commit_record(node: &Inner, founders: &BTreeMap<NodeId, Incarnation>) {
    let Ok(cluster_id) = node.admission.cluster() else { return };
    let (policy, mode) = (Box::new(node.settings.seed_policy.clone()), node.settings.seed_mode);
    let members = founders.iter().map(|(id, disk)| (*id, *disk)).collect();
    let rules_version = common_rules(node, founders).await;
    let access = first_list(node).await;
    let command = Command::FormByRules { rules_version, cluster_id, policy, members, mode, access };
    let proposal = Proposal { wall_ms: (node.wall_ms)(), command };
    match propose_on(&node.raft, &node.proposals, proposal, FORM_TIMEOUT).await {
        Ok((at, _)) => tracing::info!(index = at.index.0, "the cluster is formed"),
        Err(error) => node.admission.log_refusal("the cluster is not formed yet", &error.to_string()),
    }
}

/// The newest rules that all founding nodes know. One that does not answer now may run the last release.
async fn common_rules(node: &Inner, founders: &BTreeMap<NodeId, Incarnation>) -> u32 {
    let others = founders.keys().filter(|id| **id != node.settings.node);
    let answers = join_all(others.map(|id| query_disk(node, *id))).await;
    let known = answers.into_iter().map(|answer| answer.ok().flatten().map_or(0, |it| it.rules_supported));
    known.fold(RULES_VERSION, u32::min).max(LAST_RELEASED_RULES)
}
