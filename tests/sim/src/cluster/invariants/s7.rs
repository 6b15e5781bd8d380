//! S7: a node that lost its disk does not vote until it is admitted again. No node takes back a vote.

use crate::cluster::trace::{Record, Trace};
use arbiter_core::ids::NodeId;
use arbiter_core::state::{ClusterState, Event};
use arbiter_guarantees::Violation;
use arbiter_raft::RaftView;
use arbiter_raft::network::{Answer, WireError};

/// Checks the answers of a node that is not admitted.
pub fn check(trace: &Trace, node: NodeId, asked: &str, answer: Result<&Answer, &WireError>) {
    trace.landed("unadmitted-asked");
    if let Ok(Answer::Peer(reply)) = answer
        && asked == "vote"
        && grants(&reply.payload)
    {
        trace.violation("S7", format!("node {node} lost its disk, and grants a vote unadmitted"));
    }
}

/// A leader whose own log records another disk for its node was elected by a membership from before its admission.
pub fn leads_with_own_disk(trace: &Trace, view: &RaftView, state: &ClusterState) {
    let has_committed = view.leads() && state.applied.term == view.term && state.applied.node == view.id;
    if has_committed && state.recorded_disk(view.id).is_some_and(|disk| disk != view.incarnation) {
        let says = format!("node {} leads by the voters {:?} of its old disk", view.id, view.voters);
        trace.violation("S7", says);
    }
}

/// The cluster admits a disk by itself only in place of one whose instance was terminated.
pub fn replacements(record: &Record) -> Vec<Violation> {
    let wrong = record.history.values().flat_map(|(_, events)| events).filter_map(|event| match event {
        Event::InstanceReplaced { node, old, .. } if record.terminated.iter().all(|(_, it)| it != old) => {
            Some(Violation::new(
                "S7",
                format!("the disk of node {node} is replaced, and {old} is not terminated"),
            ))
        }
        _ => None,
    });
    wrong.collect()
}

/// Checks each granted vote: no disk grants a lower vote than before. openraft orders votes by term, and within a term by candidate.
pub fn votes(trace: &Trace, node: NodeId, answer: Result<&Answer, &WireError>) {
    let Ok(Answer::Peer(reply)) = answer else { return };
    let incarnation = reply.header.as_ref().map_or(0, |header| header.incarnation);
    let Some(vote) = granted(&reply.payload) else { return };
    trace.say(format!("node {node} grants its vote to {vote:?} (term, candidate)"));
    let before = trace.with(|record| record.votes.insert((node, incarnation), vote));
    if let Some(before) = before.filter(|before| *before > vote) {
        let says = format!("node {node} grants {vote:?} (term, candidate) after it has granted {before:?}");
        trace.violation("S7", says);
    }
}

/// The term and the candidate, if the vote was granted.
fn granted(payload: &[u8]) -> Option<(u64, u64)> {
    let reply: serde_json::Value = serde_json::from_slice(payload).ok()?;
    let of = &reply["vote"]["leader_id"];
    (reply["vote_granted"] == true).then_some(())?;
    Some((of["term"].as_u64()?, of["node_id"].as_u64()?))
}

/// Whether this is the answer of openraft that grants a vote.
pub fn grants(payload: &[u8]) -> bool {
    let reply: Option<serde_json::Value> = serde_json::from_slice(payload).ok();
    reply.is_some_and(|reply| reply["vote_granted"] == true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_granted_vote_is_known() {
        let vote = br#"{"vote":{"leader_id":{"term":7,"node_id":3}},"vote_granted":true}"#;
        assert_eq!(granted(vote), Some((7, 3)));
        assert!(grants(br#"{"vote":{},"vote_granted":true,"last_log_id":null}"#));
        assert!(!grants(br#"{"vote":{},"vote_granted":false,"last_log_id":null}"#));
    }
}
