//! The acknowledgements in Raft's messages.

use super::frames::{Direction, PREFACE};
use crate::trace::{Call, Event};
use arbiter_proto::delta::DeltaReader;
use arbiter_proto::v1::{Delta, Heartbeat, PeerReply, PeerRequest};
use prost::Message;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::fmt;

/// The leader of a term, or the candidate of a vote.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub(crate) struct Leader {
    pub term: u64,
    pub node_id: u64,
}

/// The position of a log entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub(crate) struct LogId {
    pub leader_id: Leader,
    pub index: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
pub(crate) struct Vote {
    pub leader_id: Leader,
    pub committed: bool,
}

#[derive(Debug, Deserialize)]
struct EntryHead {
    log_id: LogId,
}

/// The relevant part of a Raft request.
#[derive(Debug, Deserialize)]
#[serde(untagged)]
enum Request {
    Append {
        vote: Vote,
        prev_log_id: Option<LogId>,
        entries: Vec<EntryHead>,
        leader_commit: Option<LogId>,
    },
    Snapshot {
        meta: Meta,
        done: bool,
    },
    Vote {
        vote: Vote,
        #[serde(rename = "last_log_id")]
        _last: Option<LogId>,
    },
}

#[derive(Debug, Deserialize)]
struct Meta {
    last_log_id: Option<LogId>,
}

#[derive(Debug, Deserialize)]
enum AppendReply {
    Success,
    PartialSuccess(Option<LogId>),
    Conflict,
    HigherVote(serde::de::IgnoredAny),
}

#[derive(Debug, Deserialize)]
struct VoteReply {
    vote_granted: bool,
}

/// What a node acknowledges.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Claimed {
    /// The node's disk has this vote or a later one: the node granted it, requested it, or followed this leader.
    Vote(Leader),
    /// The node's log has this entry and all before it.
    Entry(LogId),
    /// The node's disk has a snapshot up to this entry.
    Snapshot(LogId),
    /// The logs of a majority have this entry: the leader reports it as committed.
    Committed(LogId),
}

/// An acknowledgement, and the line at which its first byte was sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Claim {
    pub at: usize,
    pub node: u64,
    pub what: Claimed,
}

/// Entries that a node received. From now on it can delete other entries at these positions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Delivery {
    pub at: usize,
    pub node: u64,
    pub entries: Vec<LogId>,
}

impl fmt::Display for Claimed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let id = |id: &LogId| format!("{} of term {}", id.index, id.leader_id.term);
        match self {
            Self::Vote(leader) => write!(f, "the vote for node {} in term {}", leader.node_id, leader.term),
            Self::Entry(at) => write!(f, "entry {}", id(at)),
            Self::Snapshot(at) => write!(f, "the snapshot up to entry {}", id(at)),
            Self::Committed(at) => write!(f, "that entry {} is committed", id(at)),
        }
    }
}

#[derive(Debug, Default)]
struct End {
    is_server: bool,
    sent: Direction,
    received: Direction,
    requests: BTreeMap<u32, Request>,
    /// The streams of deltas, by their number and by whether this end receives them.
    deltas: BTreeMap<(u32, bool), DeltaReader>,
}

impl End {
    /// The message as a single call would carry it. Only a stream of deltas begins with a message that has nothing but the field `whole`.
    fn plain(&mut self, stream: u32, received: bool, message: Vec<u8>) -> Option<Vec<u8>> {
        let Ok(delta) = Delta::decode(message.as_slice()) else { return Some(message) };
        if delta.whole.is_some() && delta.gaps.is_empty() && delta.encoded_len() == message.len() {
            self.deltas.insert((stream, received), DeltaReader::new(usize::MAX));
        }
        match self.deltas.get_mut(&(stream, received)) {
            None => Some(message),
            Some(requests) if received == self.is_server => {
                Some(requests.read::<Heartbeat>(delta).ok()?.request?.encode_to_vec())
            }
            Some(replies) => replies.read_bytes(delta).ok().map(<[u8]>::to_vec),
        }
    }
}

/// All acknowledgements and all received entries in a trace, in the order of the trace.
pub(crate) fn claims(events: &[Event]) -> (Vec<Claim>, Vec<Delivery>) {
    let mut ends: BTreeMap<&str, End> = BTreeMap::new();
    let (mut claims, mut deliveries) = (Vec::new(), Vec::new());
    for event in events {
        let (by, bytes, received) = match &event.call {
            Call::Send { by, bytes } => (by, bytes, false),
            Call::Receive { by, bytes } => (by, bytes, true),
            _ => continue,
        };
        // A reused port is a new connection.
        if bytes.starts_with(PREFACE) {
            ends.remove(by.as_str());
        }
        let end = ends.entry(by).or_default();
        end.is_server |= received && bytes.starts_with(PREFACE);
        let messages = if received { end.received.add(bytes) } else { end.sent.add(bytes) };
        for (stream, message) in messages {
            let Some(message) = end.plain(stream, received, message) else { continue };
            match (end.is_server, received) {
                (true, true) => {
                    let Some((header, request)) = request_of(&message) else { continue };
                    if let Request::Append { entries, .. } = &request {
                        let entries = entries.iter().map(|entry| entry.log_id).collect();
                        deliveries.push(Delivery { at: event.end, node: header.target, entries });
                    }
                    end.requests.insert(stream, request);
                }
                (true, false) => {
                    let Some(request) = end.requests.remove(&stream) else { continue };
                    let Ok(reply) = PeerReply::decode(message.as_slice()) else { continue };
                    let node = reply.header.map_or(0, |header| header.sender);
                    let found = claims_of_reply(&request, &reply.payload);
                    claims.extend(found.into_iter().map(|what| Claim { at: event.begin, node, what }));
                }
                (false, false) => {
                    let Some((header, request)) = request_of(&message) else { continue };
                    let what = match request {
                        Request::Vote { vote, .. } => Some(Claimed::Vote(vote.leader_id)),
                        Request::Append { leader_commit, .. } => leader_commit.map(Claimed::Committed),
                        Request::Snapshot { .. } => None,
                    };
                    claims.extend(what.map(|what| Claim { at: event.begin, node: header.sender, what }));
                }
                (false, true) => {}
            }
        }
    }
    claims.sort_by_key(|claim| claim.at);
    deliveries.sort_by_key(|delivery| delivery.at);
    (claims, deliveries)
}

/// The Raft request in a message. `None` for all other messages.
fn request_of(message: &[u8]) -> Option<(arbiter_proto::v1::PeerHeader, Request)> {
    let request = PeerRequest::decode(message).ok()?;
    let raft_request = serde_json::from_slice(&request.payload).ok()?;
    Some((request.header?, raft_request))
}

/// What a reply acknowledges about the disk of its sender.
fn claims_of_reply(request: &Request, payload: &[u8]) -> Vec<Claimed> {
    match request {
        Request::Append { vote, prev_log_id, entries, .. } => {
            let reached = match serde_json::from_slice(payload) {
                Ok(AppendReply::Success) => entries.last().map(|entry| entry.log_id).or(*prev_log_id),
                Ok(AppendReply::PartialSuccess(reached)) => reached,
                Ok(AppendReply::Conflict | AppendReply::HigherVote(_)) | Err(_) => return Vec::new(),
            };
            let vote = Some(Claimed::Vote(vote.leader_id));
            vote.into_iter().chain(reached.map(Claimed::Entry)).collect()
        }
        Request::Vote { vote, .. } => {
            let granted = serde_json::from_slice(payload).is_ok_and(|voted: VoteReply| voted.vote_granted);
            granted.then_some(Claimed::Vote(vote.leader_id)).into_iter().collect()
        }
        Request::Snapshot { meta, done } => {
            let installed = *done && payload.starts_with(b"{\"Ok\"");
            meta.last_log_id.filter(|_| installed).map(Claimed::Snapshot).into_iter().collect()
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::super::frames::framed;
    use super::*;
    use arbiter_proto::delta::DeltaWriter;
    use arbiter_proto::v1::PeerHeader;

    /// A request of the leader (node 1 in this term) to node 2 with the entry at this index, and the reply.
    pub(crate) fn append(term: u64, index: u64) -> (String, String) {
        let id = |index| format!("{{\"leader_id\":{{\"term\":{term},\"node_id\":1}},\"index\":{index}}}");
        let request = format!(
            "{{\"vote\":{{\"leader_id\":{{\"term\":{term},\"node_id\":1}},\"committed\":true}},\"prev_log_id\":{},\
             \"entries\":[{{\"log_id\":{},\"payload\":\"Blank\"}}],\"leader_commit\":null}}",
            id(index - 1),
            id(index)
        );
        (request, "\"Success\"".to_owned())
    }

    /// Node 1 requests the vote of node 2, and gets it.
    pub(crate) fn vote(term: u64) -> (String, String) {
        let vote = format!("{{\"leader_id\":{{\"term\":{term},\"node_id\":1}},\"committed\":false}}");
        let request = format!("{{\"vote\":{vote},\"last_log_id\":null}}");
        (request, format!("{{\"vote\":{vote},\"vote_granted\":true,\"last_log_id\":null}}"))
    }

    /// Node 2 receives a request at one line, and replies at another.
    pub(crate) fn exchange(
        stream: u32,
        at: (usize, usize),
        (request, reply): (String, String),
    ) -> [Event; 2] {
        let header = |sender, target| Some(PeerHeader { sender, target, ..PeerHeader::default() });
        let question = PeerRequest { header: header(1, 2), payload: request.into_bytes(), data: Vec::new() };
        let answer = PeerReply { header: header(2, 1), payload: reply.into_bytes() };
        let by = format!("server->{stream}");
        let mut bytes = PREFACE.to_vec();
        bytes.extend(framed(stream, &question.encode_to_vec()));
        let asks = Call::Receive { by: by.clone(), bytes };
        let answers = Call::Send { by, bytes: framed(stream, &answer.encode_to_vec()) };
        [Event { begin: at.0, end: at.0, call: asks }, Event { begin: at.1, end: at.1, call: answers }]
    }

    #[test]
    fn replies_on_a_stream_of_deltas_are_acknowledgements() {
        let (mut requests, mut replies) = (DeltaWriter::default(), DeltaWriter::default());
        let (by, header) = (|| "server".to_owned(), || Some(PeerHeader::default()));
        let mut calls = vec![Call::Receive { by: by(), bytes: PREFACE.to_vec() }];
        for (request, reply) in [7, 7, 8].map(|index| append(3, index)) {
            let request = Some(PeerRequest { header: header(), payload: request.into(), data: Vec::new() });
            let request = requests.write(&Heartbeat { request, timeout_us: 1 });
            let reply = replies.write(&PeerReply { header: header(), payload: reply.into() });
            calls.push(Call::Receive { by: by(), bytes: framed(1, &request.encode_to_vec()) });
            calls.push(Call::Send { by: by(), bytes: framed(1, &reply.encode_to_vec()) });
        }
        let events: Vec<_> = (0..).zip(calls).map(|(at, call)| Event { begin: at, end: at, call }).collect();
        let entries = claims(&events).0.into_iter().filter_map(|claim| match claim.what {
            Claimed::Entry(entry) => Some((claim.at, entry.index)),
            _ => None,
        });
        assert_eq!(entries.collect::<Vec<_>>(), [(2, 7), (4, 7), (6, 8)]);
    }

    #[test]
    fn replies_are_acknowledgements() {
        let mut events = exchange(1, (0, 1), append(3, 7)).to_vec();
        events.extend(exchange(3, (2, 3), vote(4)));
        let (request, _) = append(5, 9);
        events.extend(exchange(5, (4, 5), (request, "\"Conflict\"".to_owned())));
        let (request, answer) = vote(6);
        events.extend(exchange(7, (6, 7), (request, answer.replace("true", "false"))));
        let (claims, deliveries) = claims(&events);
        let leader = |term| Leader { term, node_id: 1 };
        let entry = LogId { leader_id: leader(3), index: 7 };
        let wanted =
            [(1, Claimed::Vote(leader(3))), (1, Claimed::Entry(entry)), (3, Claimed::Vote(leader(4)))];
        assert_eq!(claims, wanted.map(|(at, what)| Claim { at, node: 2, what }));
        assert_eq!(deliveries.len(), 2);
        assert_eq!(deliveries[0], Delivery { at: 0, node: 2, entries: vec![entry] });
    }
}
