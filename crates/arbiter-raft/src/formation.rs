//! Forms a cluster, once, and lets new disks join it.
//!
//! ```text
//!               no cluster found, a majority of disks
//!               is new, and lets this node found one
//!   new disk ───────────────────────────────► founding ──── Form committed ───► member
//!      │  ▲                                     ▲  each founding disk stores         ▲
//!      │  │ no cluster found                    │  the founding record               │
//!      │  └── ask again                  Found ─┘                                    │
//!      │                                                                             │
//!      └── cluster found: Admit at the leader ── same disk or none recorded ─────────┘
//!                                             └─ another disk recorded: refused until that one is replaced
//! ```
//!
//! Every founding node stores the founding record before it votes, and the first leader commits exactly this record. So
//! every disk that ever votes is recorded. A disk that was wiped at any time, even during the formation, is recognized as a
//! different disk. [`crate::founding`] says which node founds the cluster.

use crate::admission::AdmissionControl;
use crate::disk_query::query_peers;
use crate::excluded::{exclude, exclude_removed};
use crate::founding::{self, NewDisks};
use crate::intervals::{ASK_EVERY, MEMBER_CHECK_EVERY, NO_LEADER_TIMEOUT, REFUSED_EVERY};
use crate::leaderless::start_election_if_no_leader;
use crate::members::follow_records;
use crate::network::{Answer, Call};
use crate::node::Inner;
use crate::older_peers;
use crate::settings::QUESTION_TIMEOUT;
use crate::superseded::{ask_known_nodes, find_successor, leave_superseded_cluster, wait_to_be_replaced};
use crate::view::Standing;
use arbiter_core::ids::{ClusterId, NodeId};
use arbiter_core::state::ClusterState;
use arbiter_proto::v1::{Admission, AdmitReply, AdmitRequest, FormationReply, FormationState};
use openraft::ServerState;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Weak;
use std::time::Duration;
use tokio::time::Instant;

/// What the disk itself says. The messages of a member stay blocked until it has asked its peers.
pub(crate) fn standing_at_start(
    admission: &AdmissionControl,
    state: &ClusterState,
    needed: usize,
) -> Standing {
    let identity = admission.identity();
    let recorded = state.recorded_disk(identity.node);
    if recorded == Some(identity.incarnation) && !state.was_removed(identity.node) && !admission.is_excluded()
    {
        return Standing::Member;
    }
    Standing::Waiting { reached: 0, needed, obstacle: format!("0 of {needed} required nodes are present") }
}

/// Forms or joins a cluster. After that it checks repeatedly whether this disk is still the recorded one.
pub(crate) async fn run(node: Weak<Inner>) {
    let mut watch = ApplyWatch::default();
    loop {
        let Some(inner) = node.upgrade() else { return };
        let pause = step(&inner, &mut watch).await;
        inner.save_disk_history().await;
        drop(inner);
        tokio::time::sleep(pause).await;
    }
}

/// The newest applied index, and since when it has not changed.
#[derive(Default)]
struct ApplyWatch {
    applied: u64,
    stalled_since: Option<Instant>,
}

impl ApplyWatch {
    /// Whether nothing has been applied for [`NO_LEADER_TIMEOUT`]. Returns true at most once in this time.
    fn has_stalled(&mut self, applied: u64) -> bool {
        let now = Instant::now();
        let stalled_since = *self.stalled_since.get_or_insert(now);
        let stalled = applied == self.applied && now.duration_since(stalled_since) >= NO_LEADER_TIMEOUT;
        if stalled || applied != self.applied {
            (self.applied, self.stalled_since) = (applied, Some(now));
        }
        stalled
    }
}

async fn step(node: &Inner, watch: &mut ApplyWatch) -> Duration {
    let identity = node.admission.identity();
    let (formed, recorded, applied, was_removed) = {
        let state = node.state.borrow();
        let recorded = state.recorded_disk(identity.node);
        let was_removed = state.was_removed(identity.node);
        (state.cluster_id.is_some(), recorded, state.applied.index.0, was_removed)
    };
    if identity.cluster.is_none() {
        return discover_cluster(node).await;
    }
    if let Some(successor) = &identity.succeeded_by {
        return wait_to_be_replaced(node, successor).await;
    }
    if let Some(why) = node.admission.exclusion() {
        return exclude(node, &why);
    }
    if node.admission.must_ask_peers() {
        let replies = ask_known_nodes(node).await;
        if let Some(successor) = find_successor(&replies) {
            return leave_superseded_cluster(node, successor).await;
        }
        if let Some(why) = node.admission.exclusion() {
            return exclude(node, &why);
        }
        if let Some(refusal) = older_peers::refusal(node, replies.iter().map(|(peer, reply)| (*peer, reply)))
        {
            node.admission.ask_first();
            node.set_standing(refusal);
            return ASK_EVERY;
        }
        node.admission.peers_asked();
    }
    if !formed && !identity.founders.is_empty() {
        return founding::proceed(node, &identity, watch.has_stalled(applied)).await;
    }
    if node.admission.is_excluded() || was_removed {
        exclude_removed(node);
        return MEMBER_CHECK_EVERY;
    }
    if watch.has_stalled(applied) && applied < node.known_commit() {
        return check_recorded_disk(node).await;
    }
    if formed && recorded.is_none() && applied >= identity.admitted_at {
        return request_readmission(node).await;
    }
    if formed && recorded != Some(identity.incarnation) && applied >= identity.admitted_at {
        let name = node.settings.name_of(identity.node);
        node.set_standing(Standing::Refused {
            reason: format!(
                "node {name} was admitted with another disk later: use that disk, or move this data directory away, \
                 start with an empty one, and run `arbiterctl member replace {name}` on another node"
            ),
        });
    } else {
        node.set_standing(Standing::Member);
        follow_records(node).await;
        if leader_says_removed(node).await {
            exclude_removed(node);
        } else {
            start_election_if_no_leader(node).await;
        }
    }
    MEMBER_CHECK_EVERY
}

/// Asks to be admitted again with this disk.
///
/// An operator ran `member replace`, so the cluster admits the next disk that this node shows. But the old disk was not
/// lost, or the operator ran the command twice and this disk was admitted in between. It has lost no data, or no more
/// than an empty disk has.
async fn request_readmission(node: &Inner) -> Duration {
    let name = node.settings.name_of(node.settings.node);
    let reason = match node.state.borrow().has_say(node.settings.node) {
        Ok(()) => format!(
            "the cluster waits for a new disk of node {name}: this node asks to be admitted with this one"
        ),
        Err(refusal) => refusal.to_string(),
    };
    node.set_standing(Standing::Refused { reason });
    match ask_members(node).await {
        Some(reply) if reply.admission() == Admission::Admitted => store_admission(node, &reply).await,
        // If another disk was recorded instead, the log says so. This node refuses when it has applied that entry.
        _ => ASK_EVERY,
    }
}

/// Committed entries don't arrive. One of them may be a `member replace` of this node. The leader then ignores the answers of this
/// disk. So it can't find out where its log ends, and never sends that entry.
async fn check_recorded_disk(node: &Inner) -> Duration {
    let Some(reply) = ask_members(node).await else { return ASK_EVERY };
    match reply.admission() {
        Admission::Admitted => return store_admission(node, &reply).await,
        Admission::Removed => exclude_removed(node),
        Admission::OtherDisk => {
            node.set_standing(Standing::Refused { reason: other_disk(node) });
            // Until the next question, the old log would only say again that this disk is the recorded one.
            return NO_LEADER_TIMEOUT;
        }
        Admission::Foreign | Admission::AskLeader | Admission::Unspecified => {}
    }
    MEMBER_CHECK_EVERY
}

fn other_disk(node: &Inner) -> String {
    let name = node.settings.name_of(node.settings.node);
    format!(
        "the cluster has recorded another disk for node {name}: use that disk, or, if it is lost, run \
         `arbiterctl member replace {name}` on another node. If its instance was terminated, the cluster may do that by itself: \
         `arbiterctl status` shows what is in the way"
    )
}

/// A removed node gets no messages, so it is not told that it was removed. It asks when it has heard no leader for a while.
async fn leader_says_removed(node: &Inner) -> bool {
    let leads = node.raft.status().state == ServerState::Leader;
    if leads || node.leader_heard().is_some_and(|ago| ago < NO_LEADER_TIMEOUT) {
        return false;
    }
    let reply = ask_members(node).await;
    reply.is_some_and(|reply| reply.admission() == Admission::Removed)
}

/// Asks the leader of this disk's cluster, through any member. The members come from the log and from the
/// configuration, because the log may be empty.
async fn ask_members(node: &Inner) -> Option<AdmitReply> {
    let mut to_ask: VecDeque<NodeId> = node.view().borrow().addresses.keys().copied().collect();
    to_ask.extend(node.settings.members.iter().map(|member| member.id));
    ask_leader(node, to_ask).await
}

/// The disk is new: looks for a cluster to join, or forms one.
async fn discover_cluster(node: &Inner) -> Duration {
    let answers = query_peers(node).await;
    if node.admission.identity().cluster.is_some() {
        // Meanwhile it has stored a founding record.
        return Duration::ZERO;
    }
    let settings = &node.settings;
    let disks = NewDisks::among(settings, node.admission.identity().incarnation, &answers);
    let replies = || answers.iter().filter_map(|(peer, answer)| Some((*peer, answer.as_ref().ok()?)));
    if let Some(refusal) = older_peers::refusal(node, replies()) {
        node.set_standing(refusal);
        return REFUSED_EVERY;
    }

    let mut formed: BTreeMap<NodeId, &FormationReply> =
        replies().filter(|(_, reply)| reply.state() == FormationState::Formed).collect();
    // Another one may only have been attempted.
    if formed.values().any(|reply| founding::has_been_led(reply)) {
        formed.retain(|_, reply| founding::has_been_led(reply));
    }
    let needed = settings.majority();
    let waiting = |obstacle| Standing::Waiting { reached: disks.count(), needed, obstacle };
    if !formed.is_empty() {
        let members = formed.keys().copied().collect();
        return join(node, &formed, waiting(founding::wait_for_leader(settings, &members))).await;
    }
    if matches!(*node.standing.borrow(), Standing::Refused { .. }) {
        return REFUSED_EVERY;
    }
    if !settings.may_found {
        node.set_standing(waiting(
            "this host has joined a cluster, and none of its nodes answers".to_owned(),
        ));
        return ASK_EVERY;
    }
    let knows_of_one = replies().any(|(_, reply)| reply.state() == FormationState::Refused);
    if disks.founder(needed) == Some(settings.node) && !knows_of_one {
        return founding::create_record(node, &disks).await;
    }
    node.set_standing(waiting(founding::wait_for(settings, &answers, &disks)));
    ASK_EVERY
}

/// Joins the cluster of these nodes. `waiting` is the status if nobody can admit the disk now.
async fn join(node: &Inner, formed: &BTreeMap<NodeId, &FormationReply>, waiting: Standing) -> Duration {
    let cluster = |reply: &FormationReply| reply.header.as_ref().map(|header| header.cluster_id.clone());
    let clusters: BTreeMap<NodeId, String> =
        formed.iter().filter_map(|(peer, reply)| Some((*peer, cluster(reply)?))).collect();
    if clusters.values().collect::<BTreeSet<_>>().len() > 1 {
        let reason = founding::several_clusters(&node.settings, &clusters);
        // If these are only attempts, there is no cluster yet that could refuse this disk.
        let is_one = formed.values().any(|reply| founding::has_been_led(reply));
        node.set_standing(if is_one { Standing::Refused { reason } } else { waiting });
        return REFUSED_EVERY;
    }
    if let Some(newest) = formed.values().max_by_key(|reply| reply.last.map_or(0, |last| last.index)) {
        node.addresses.learn(&newest.moved);
    }

    // First the nodes that the peers report as leader, then the peers themselves.
    let mut to_ask: VecDeque<NodeId> = formed.values().map(|reply| NodeId(reply.leader)).collect();
    to_ask.extend(formed.keys());
    let Some(reply) = ask_leader(node, to_ask).await else {
        if !matches!(*node.standing.borrow(), Standing::Refused { .. }) {
            node.set_standing(waiting);
        }
        return ASK_EVERY;
    };
    let reason = match reply.admission() {
        Admission::Admitted => return store_admission(node, &reply).await,
        Admission::OtherDisk => other_disk(node),
        _ => reply.reason,
    };
    node.set_standing(Standing::Refused { reason });
    REFUSED_EVERY
}

/// Asks nodes that are or may know the leader, until one of them decides about the admission.
async fn ask_leader(node: &Inner, mut to_ask: VecDeque<NodeId>) -> Option<AdmitReply> {
    let mut asked = BTreeSet::from([NodeId(0), node.settings.node]);
    while let Some(peer) = to_ask.pop_front() {
        if !asked.insert(peer) {
            continue;
        }
        let Some(reply) = ask_admission(node, peer).await else { continue };
        match reply.admission() {
            Admission::AskLeader | Admission::Unspecified => to_ask.push_front(NodeId(reply.leader)),
            _ => return Some(reply),
        }
    }
    None
}

async fn ask_admission(node: &Inner, peer: NodeId) -> Option<AdmitReply> {
    let address = node.address_of(peer);
    let request = AdmitRequest { header: Some(node.admission.header_to(peer)) };
    match node.wire.call(peer, address.as_deref(), Call::Admit(request), QUESTION_TIMEOUT).await {
        Ok(Answer::Admit(reply)) => {
            let header = node.admission.check_header(reply.header.as_ref()).ok()?;
            if node.admission.cluster().is_ok_and(|ours| ours.0 != header.cluster_id) {
                // It may have been recovered from ours. A node without a leader sends nothing else that it could refuse.
                node.admission.refused(&reply.reason);
            }
            (header.sender == peer.0).then_some(reply)
        }
        _ => None,
    }
}

/// The admission is committed: stores it. The disk takes part from now on.
async fn store_admission(node: &Inner, reply: &AdmitReply) -> Duration {
    let _change = node.identity_change.lock().await;
    let mut identity = node.admission.identity();
    let cluster = reply.header.as_ref().map(|header| header.cluster_id.clone()).unwrap_or_default();
    if cluster.is_empty() || identity.cluster.as_ref().is_some_and(|known| known.0 != cluster) {
        return Duration::ZERO;
    }
    identity.cluster = Some(ClusterId(cluster));
    identity.admitted_at = reply.admitted_at;
    identity.admitted_by =
        identity.admitted_by.max(reply.applied.as_ref().map(|it| (it.term, NodeId(it.leader))));
    let written = match node.disk() {
        Ok((disk, _)) => identity.write(&disk).await,
        Err(error) => Err(error),
    };
    match written {
        Ok(()) => {
            tracing::info!(cluster = ?identity.cluster, at = identity.admitted_at, "admitted to the cluster");
            node.admission.set_identity(identity);
            node.set_standing(Standing::Member);
        }
        Err(error) => tracing::error!(%error, "the admission can't be stored"),
    }
    ASK_EVERY
}
