//! A requested change of the membership: how it is read, and what it would do.

use super::operation;
use arbiter_control::Snapshot;
use arbiter_core::access::AccessChange;
use arbiter_core::command::{Action, Applied, Command, EntryId, MemberStep, Proposal, Refusal};
use arbiter_core::ids::{LogIndex, NodeId};
use arbiter_core::plan::{self, Preview};
use arbiter_core::policy::{NodePolicy, Policy};
use arbiter_core::state::ClusterState;
use arbiter_core::words::name_list;
use arbiter_proto::v1;
use arbiter_proto::v1::operate_request::Operation as Wire;
use arbiter_raft::RaftNode;
use std::collections::BTreeSet;
use tonic::Status;

/// So many routes are named in a caution; the rest is counted.
const ROUTES_NAMED: usize = 3;

/// The requested change.
pub(super) enum Change {
    /// Admit the next disk of a node. The text is its new address.
    Readmit(NodeId, Option<String>),
    /// Add, promote or remove a node. The text is the address of an added node.
    Step(NodeId, MemberStep, String),
}

/// Whether an operation changes the membership.
pub(super) const fn is_change(operation: Option<&Wire>) -> bool {
    matches!(
        operation,
        Some(
            Wire::Readmit(_)
                | Wire::ReadmitAt(_)
                | Wire::AddMember(_)
                | Wire::PromoteMember(_)
                | Wire::RemoveMember(_)
        )
    )
}

/// What the change would do: the same checks, and the same `apply` on a copy of the state.
pub(super) fn preview(
    snapshot: &Snapshot,
    raft: &RaftNode,
    operation: Option<Wire>,
) -> Result<v1::PreviewReply, Status> {
    let refused = |refusal| v1::PreviewReply { refusal, ..v1::PreviewReply::default() };
    let change = match read(snapshot, raft, operation)? {
        Ok(change) => change,
        Err(refusal) => return Ok(refused(refusal)),
    };
    let name = |node| snapshot.state.policy.node_name(node);
    let checked = match &change {
        Change::Step(node, step, _) => raft.may_change(*node, *step),
        Change::Readmit(node, _) => raft.may_replace(*node),
    };
    let checked = checked.map_err(|error| error.words(&name));
    let by = String::new();
    let command = match &change {
        Change::Readmit(node, address) => {
            Command::Readmit { node: *node, incarnation: None, address: address.clone(), by }
        }
        Change::Step(node, step, _) => Command::Member { node: *node, step: *step, by },
    };
    let applied = ClusterState::clone(&snapshot.state)
        .apply(snapshot.state.applied, &Proposal { wall_ms: snapshot.wall_ms, command });
    let refusal = match (checked, applied) {
        (Err(refusal), _) => refusal,
        (_, Applied::Refused(refusal)) => refusal.to_string(),
        _ => String::new(),
    };
    let accepted = refusal.is_empty();
    let cautions = if accepted { cautions(snapshot, &change) } else { Vec::new() };
    Ok(v1::PreviewReply { accepted, refusal, cautions, ..v1::PreviewReply::default() })
}

/// What the revocation of a node would do to the traffic.
pub(super) struct Revocation {
    pub preview: Preview,
    /// It names the routes that would stay on the node's gateway.
    pub caution: Option<String>,
}

pub(super) fn preview_revocation(
    snapshot: &Snapshot,
    raft: &RaftNode,
    name: &str,
) -> Result<Revocation, Status> {
    let state = &snapshot.state;
    let node = node_of(&state.policy, name)?.id;
    if let Err(error) = raft.may_replace(node) {
        return Err(Status::failed_precondition(error.words(&|node| state.policy.node_name(node))));
    }

    let change = Box::new(AccessChange::RevokeNode { node });
    let command = Command::Access { change, by: String::new() };
    let index = LogIndex(state.applied.index.0 + 1);
    let at = EntryId { index, term: state.tenure.term, node: state.tenure.node };
    let preview = plan::preview(&snapshot.situation(), at, &Proposal { wall_ms: snapshot.wall_ms, command });

    let caution = routes_that_stay(state, node, &preview);
    Ok(Revocation { preview, caution })
}

fn routes_that_stay(state: &ClusterState, node: NodeId, preview: &Preview) -> Option<String> {
    let gateway = state.policy.gateway_of_node(node)?;

    let mut staying: BTreeSet<&str> = BTreeSet::new();
    for (route, assignment) in &state.assignments {
        if state.policy.node_of_path(&assignment.path) == Some(node) {
            staying.insert(route.as_str());
        }
    }
    for step in &preview.follows {
        if let Action::SetRoute { route, .. } = &step.action {
            staying.remove(route.as_str());
        }
    }
    if staying.is_empty() {
        return None;
    }

    let routes = name_list(staying.into_iter(), ROUTES_NAMED);
    Some(format!("the traffic of {routes} goes on entering {} until a move is possible", gateway.id))
}

/// What the operator should know before the change.
fn cautions(snapshot: &Snapshot, change: &Change) -> Vec<String> {
    let voters = snapshot.view.voters.len();
    let even = |voters: usize, advice: &str| {
        let caution = || format!("{voters} voters tolerate no more failures than {}: {advice}", voters - 1);
        (voters > 0 && voters.is_multiple_of(2)).then(caution)
    };
    match change {
        Change::Readmit(node, _) => replacement_cautions(snapshot, *node),
        Change::Step(_, MemberStep::Promote, _) => {
            even(voters + 1, "promote another learner or remove a voter").into_iter().collect()
        }
        Change::Step(node, MemberStep::Remove | MemberStep::Removed, _) => {
            let used_up = format!("the id {node} is never used again, not even by the same machine");
            let votes = snapshot.view.voters.contains(node);
            let even =
                even(voters.saturating_sub(1), "remove another voter or promote a learner").filter(|_| votes);
            std::iter::once(used_up).chain(even).collect()
        }
        Change::Step(_, MemberStep::Add, _) => Vec::new(),
    }
}

fn replacement_cautions(snapshot: &Snapshot, node: NodeId) -> Vec<String> {
    let state = &snapshot.state;
    let name = state.policy.node_name(node);
    let mut cautions = Vec::new();

    if state.recorded_disk(node).is_some() {
        cautions.push(format!(
            "the recorded disk of {name} is excluded, and the next one that it shows is admitted"
        ));
    } else if state.awaits_disk(node) && snapshot.view.members.contains_key(&node) {
        cautions.push(format!("no disk is recorded for {name}: it can join without this command"));
    }
    cautions
}

/// Parses the request. The inner error is a refusal that the operator sees.
pub(super) fn read(
    snapshot: &Snapshot,
    raft: &RaftNode,
    operation: Option<Wire>,
) -> Result<Result<Change, String>, Status> {
    let policy = &snapshot.state.policy;
    Ok(Ok(match operation {
        Some(Wire::Readmit(readmit)) => {
            return Ok(replacement(snapshot, raft, node_of(policy, &readmit.node)?));
        }
        Some(Wire::ReadmitAt(v1::ReadmitAt { node, address })) => {
            let node = node_of(policy, &node)?.id;
            let address = operation::name("address", address)?;
            return Ok(usable(snapshot, node, &address).map(|()| Change::Readmit(node, Some(address))));
        }
        Some(Wire::AddMember(v1::AddMember { node, id, address })) => {
            let (node, address) = (operation::name("node", node)?, operation::name("address", address)?);
            match well_formed(&address).and_then(|()| addable(policy, &node, NodeId(id))) {
                Ok(()) => Change::Step(NodeId(id), MemberStep::Add, address),
                Err(refusal) => return Ok(Err(refusal)),
            }
        }
        Some(Wire::PromoteMember(promote)) => {
            Change::Step(member_of(snapshot, &promote.node)?, MemberStep::Promote, String::new())
        }
        Some(Wire::RemoveMember(remove)) => {
            Change::Step(member_of(snapshot, &remove.node)?, MemberStep::Remove, String::new())
        }
        _ => return Err(Status::internal("not a membership change")),
    }))
}

/// A replacement at the address that the node has. The leader needs that to add a node that is no member.
fn replacement(snapshot: &Snapshot, raft: &RaftNode, node: &NodePolicy) -> Result<Change, String> {
    let access = &snapshot.state.access;
    if access.needs_token(node.id) && !access.expects_host(node.id, snapshot.wall_ms) {
        return Err(Refusal::NeedsToken { name: node.name.clone() }.to_string());
    }
    if access.expects_host(node.id, snapshot.wall_ms) && runs_with_its_disk(snapshot, node.id) {
        return Err(format!(
            "a token waits for a new host of {0}, but the old one still runs, and would take the place again. `sudo arbiterd join` with that \
             token replaces it without this command. `arbiterctl access revoke {0}` ends the trust in it now",
            node.name
        ));
    }
    if !snapshot.view.members.contains_key(&node.id) && raft.addresses().of(node.id, None).is_none() {
        return Err(format!("the address of {} is not known: give it with `--address`", node.name));
    }
    Ok(Change::Readmit(node.id, None))
}

fn runs_with_its_disk(snapshot: &Snapshot, node: NodeId) -> bool {
    let is_admitted = snapshot.report_of(node).is_some_and(|(report, _)| !report.not_admitted);
    is_admitted && snapshot.is_fresh(node) && snapshot.state.recorded_disk(node).is_some()
}

fn well_formed(address: &str) -> Result<(), String> {
    arbiter_config::host_and_port(address)
        .map_err(|help| format!("{address:?} is not a host and a port: {help}"))
}

fn usable(snapshot: &Snapshot, node: NodeId, address: &str) -> Result<(), String> {
    well_formed(address)?;

    let mut others = snapshot.view.members.iter().filter(|(other, _)| **other != node);
    match others.find(|(_, peer)| peer.address == address) {
        Some((other, _)) => {
            Err(format!("{address} is the address of {}", snapshot.state.policy.node_name(*other)))
        }
        None => Ok(()),
    }
}

/// A node may join only if the policy has it, because its name and zone come from the policy.
fn addable(policy: &Policy, name: &str, id: NodeId) -> Result<(), String> {
    let by_name = policy.nodes.iter().find(|node| node.name == name);
    match (by_name, policy.node(id)) {
        (Some(node), _) if node.id == id => Ok(()),
        (Some(node), _) => Err(format!("the policy has {name} as node {}, not as node {id}", node.id)),
        (None, Some(node)) => Err(format!("the policy has node {id} as {}, not as {name}", node.name)),
        (None, None) => Err(format!(
            "the policy in force has no node {name}: first apply a policy that has it, with the id {id} and \
             its zone (`arbiterctl policy apply`)"
        )),
    }
}

/// A member by its name, or by its id if the policy does not have it.
fn member_of(snapshot: &Snapshot, name: &str) -> Result<NodeId, Status> {
    let by_id = name.parse().ok().map(NodeId).filter(|id| {
        snapshot.view.voters.contains(id)
            || snapshot.view.learners.contains(id)
            || snapshot.state.members.contains_key(id)
    });
    match by_id {
        Some(id) => Ok(id),
        None => node_of(&snapshot.state.policy, name).map(|node| node.id),
    }
}

/// A node of the policy.
pub(crate) fn node_of<'a>(policy: &'a Policy, name: &str) -> Result<&'a NodePolicy, Status> {
    let known = || policy.nodes.iter().map(|node| &*node.name);
    let node = policy.nodes.iter().find(|node| node.name == name);
    node.ok_or_else(|| operation::unknown("node", name, known()))
}
