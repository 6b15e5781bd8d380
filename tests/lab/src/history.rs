//! The history of a partition test: a file with one JSON object per line. The lab writes it, and [`crate::judge`] checks it; other checkers
//! can read it too. Each line is a [`Line`], in the order of writing. All times are milliseconds since the EC2 endpoint started,
//! of one monotonic clock.

use crate::calllog::{CallRecord, Outcome, Tag};
use crate::reference::GATEWAYS;
use arbiter_guarantees::Change;
use arbiter_proto::v1;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Write};
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// A line of the history.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "kind")]
pub enum Line {
    /// The settings of the run. Always the first line.
    Start(Start),
    /// A fault ended: what it was, and whether it had an effect.
    Nemesis(Nemesis),
    /// The actual state from now on.
    Truth(Truth),
    /// An operator sends a request.
    Invoke(Invoke),
    /// An operator gets an answer, or a timeout.
    Return(Return),
    /// A node reports an event of its history.
    Event(Event),
    /// EC2 received a call that changes something.
    Call(Call),
    /// The result. Always the last line.
    End(End),
}

/// The settings of a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Start {
    /// What manages the routes: `ours`, or the name of another tool.
    pub who: String,
    /// The seed of all random numbers.
    pub seed: u64,
    /// For how many seconds faults are injected.
    pub seconds: u64,
    /// The kinds of faults that can occur.
    pub nemeses: Vec<String>,
    /// The nodes, or the hosts on which another tool runs.
    pub nodes: Vec<NodeFacts>,
    pub gateways: Vec<GatewayFacts>,
    /// The callers' timeout in milliseconds. If a call takes effect later, the cause is EC2, not its caller.
    pub call_timeout_ms: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeFacts {
    pub name: String,
    /// The access key with which it signs: [`Call::caller`].
    pub caller: String,
}

/// A gateway and the route whose home it is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GatewayFacts {
    /// The name of the gateway and of its node.
    pub name: String,
    pub instance: String,
    pub interface: String,
    pub path: String,
    /// The route whose home is this gateway.
    pub route: String,
    /// What a call for that route changes: the table and the destination.
    pub resource: String,
}

impl GatewayFacts {
    /// The gateways of the reference case.
    pub fn all() -> Vec<Self> {
        let facts = |it: crate::reference::Gateway| Self {
            name: it.node.to_string(),
            instance: it.instance.to_owned(),
            interface: it.interface.to_owned(),
            path: it.tunnel.to_owned(),
            route: it.route.to_owned(),
            resource: it.route_to(it).resource,
        };
        GATEWAYS.map(facts).into()
    }
}

/// A fault that has ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Nemesis {
    /// The kind of the fault.
    pub name: String,
    /// The affected nodes.
    pub whom: String,
    pub from_ms: u64,
    pub until_ms: u64,
    /// How often the fault had an effect: packets dropped, processes stopped or killed, calls affected. Zero: it had no effect.
    pub landed: u64,
}

/// The actual state. Each bad change is written before it happens, and each repair after it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Truth {
    /// The start of this state.
    pub at_ms: u64,
    /// Gateways whose host is off, or about to be switched off.
    pub hosts_off: BTreeSet<String>,
    /// Gateways whose tunnel doesn't work: its far end does not answer the lab's pings.
    pub tunnels_silent: BTreeSet<String>,
    /// Pairs of nodes: no packet from the first reaches the second.
    pub cuts: BTreeSet<(String, String)>,
    /// Nodes whose process is suspended or dead.
    pub processes_still: BTreeSet<String>,
    /// Nodes that run with an empty disk, and that no operator has readmitted yet.
    pub disks_lost: BTreeSet<String>,
    /// The packet loss between nodes, in percent.
    pub loss_percent: u8,
}

/// An operator sends a request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invoke {
    pub at_ms: u64,
    /// The number of the request in this history.
    pub id: u64,
    /// The operator: a unique name per request, which is also in the cluster's log.
    pub by: String,
    /// The node that gets the request.
    pub node: String,
    pub what: Asked,
}

/// The requests of operators.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "op")]
pub enum Asked {
    /// Read the state.
    Read,
    /// Pause the cluster: no new changes.
    Pause,
    Resume,
    /// Move a route to another path.
    Switchover {
        route: String,
        path: String,
    },
    /// Prefer a path above all others.
    Pin {
        route: String,
        path: String,
    },
    Unpin {
        route: String,
    },
    /// Use no path of a gateway.
    Drain {
        gateway: String,
    },
    Undrain {
        gateway: String,
    },
    /// Readmit a node whose disk was lost.
    Readmit {
        node: String,
    },
}

/// An operator gets an answer, or a timeout.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Return {
    pub at_ms: u64,
    /// The number of the request.
    pub id: u64,
    pub answer: Answer,
}

/// The outcome of a request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "came")]
pub enum Answer {
    /// The request took effect.
    Accepted {
        /// The index of its log entry.
        index: u64,
        /// For a pause: no earlier call can still take effect.
        quiet: bool,
    },
    /// The node or the cluster rejected it. It has no effect.
    Refused { why: String },
    /// The state that was read.
    Seen {
        /// A majority confirmed the leadership during the read.
        linearizable: bool,
        /// The answer includes all log entries up to this index.
        applied: u64,
        paused: bool,
    },
    /// The outcome is unknown: the request can take effect at any time after it was sent, or never.
    Unknown {
        /// The error, if there was one.
        why: String,
    },
}

/// An event of a node's history.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Event {
    /// The node that reports the event.
    pub node: String,
    /// The index of the log entry. Several events can have the same.
    pub index: u64,
    /// The epoch at that time.
    pub epoch: u64,
    /// The kind: `intended`, `ended`, `operated`, …
    pub event: String,
    /// The route, gateway or node that the event is about.
    pub subject: String,
    /// The description.
    pub summary: String,
    /// The rule that caused it.
    pub cause: String,
    /// The node or operator that caused it.
    pub actor: String,
    /// The intent, as `epoch.number`.
    pub intent: String,
}

impl Event {
    /// An event that a node has reported.
    pub fn of(node: &str, event: v1::Event) -> Self {
        Self {
            node: node.to_owned(),
            index: event.index,
            epoch: event.epoch,
            event: event.kind,
            subject: event.subject,
            summary: event.summary,
            cause: event.cause,
            actor: event.actor,
            intent: event.intent,
        }
    }
}

/// A call that changes something.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Call {
    /// The number in the endpoint's log. It gives the actual order of the calls.
    pub seq: u64,
    /// When the last byte arrived.
    pub arrived_ms: u64,
    /// When the call took effect, if it did.
    pub applied_ms: Option<u64>,
    /// The access key that signed it.
    pub caller: String,
    /// The epoch in the call's tag. None without a tag.
    pub epoch: Option<u64>,
    /// The intent in the call's tag, as `epoch.number`.
    pub intent: String,
    #[serde(flatten)]
    pub change: Change,
    /// Whether EC2 accepted it.
    pub ok: bool,
    /// Whether it took effect only after its caller had got an answer or given up.
    pub late: bool,
}

impl Call {
    /// Converts a record of the endpoint's log.
    pub fn of(record: &CallRecord) -> Self {
        let late =
            record.replied_ms.zip(record.applied_ms).is_some_and(|(replied, applied)| applied > replied);
        Self {
            seq: record.seq,
            arrived_ms: record.arrived_ms,
            applied_ms: record.applied_ms,
            caller: record.caller.clone().unwrap_or_default(),
            epoch: record.tag.as_ref().map(|tag| tag.epoch),
            intent: record.tag.as_ref().map(Tag::intent_id).unwrap_or_default(),
            change: record.change(),
            ok: record.outcome == Outcome::Ok,
            late,
        }
    }

    /// The call as `tests/guarantees` needs it. Its caller gives up after `timeout_ms`. EC2 can't tell when exactly, so calls of one epoch
    /// are not compared.
    pub fn described(&self, timeout_ms: u64) -> arbiter_guarantees::Call {
        arbiter_guarantees::Call {
            by: self.caller.clone(),
            intent: self.intent.clone(),
            epoch: self.epoch.unwrap_or_default(),
            within_epoch: (0, 0),
            change: self.change.clone(),
            sent_ms: self.arrived_ms,
            landed_ms: self.applied_ms.into_iter().collect(),
            answers_for_until_ms: if self.late { 0 } else { self.arrived_ms.saturating_add(timeout_ms) },
        }
    }
}

/// The result of a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct End {
    /// When all faults were removed and all operators had withdrawn their changes.
    pub healed_ms: u64,
    /// When everything was healthy again. None if it never was.
    pub well_ms: Option<u64>,
    /// What was missing last.
    pub missing: String,
}

#[derive(Debug)]
pub struct Writer {
    file: Mutex<BufWriter<File>>,
}

impl Writer {
    /// Creates the file, or truncates an existing one.
    ///
    /// # Errors
    /// The file can't be created.
    pub fn create(path: &Path) -> io::Result<Self> {
        Ok(Self { file: Mutex::new(BufWriter::new(File::create(path)?)) })
    }

    fn file(&self) -> MutexGuard<'_, BufWriter<File>> {
        self.file.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Writes a line.
    ///
    /// # Errors
    /// The file can't be written.
    pub fn write(&self, line: &Line) -> io::Result<()> {
        let mut file = self.file();
        serde_json::to_writer(&mut *file, line)?;
        file.write_all(b"\n")
    }

    /// Writes everything that is buffered.
    ///
    /// # Errors
    /// The file can't be written.
    pub fn flush(&self) -> io::Result<()> {
        self.file().flush()
    }
}

/// Reads a history.
///
/// # Errors
/// The file can't be read, or a line is not valid. The error has its number.
pub fn read(path: &Path) -> io::Result<Vec<Line>> {
    let bad = |number: usize, error: serde_json::Error| {
        io::Error::new(io::ErrorKind::InvalidData, format!("{}:{}: {error}", path.display(), number + 1))
    };
    let lines = BufReader::new(File::open(path)?).lines().enumerate();
    lines.map(|(number, line)| serde_json::from_str(&line?).map_err(|error| bad(number, error))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_written_history_can_be_read() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("history.jsonl");
        let lines = [
            Line::Truth(Truth { at_ms: 3, cuts: [("a".into(), "b".into())].into(), ..Truth::default() }),
            Line::Invoke(Invoke {
                at_ms: 5,
                id: 1,
                by: "operator-1".into(),
                node: "witness".into(),
                what: Asked::Pin { route: "private-1".into(), path: "tunnel-2".into() },
            }),
            Line::Return(Return { at_ms: 9, id: 1, answer: Answer::Accepted { index: 7, quiet: false } }),
        ];
        let writer = Writer::create(&path).unwrap();
        for line in &lines {
            writer.write(line).unwrap();
        }
        writer.flush().unwrap();
        assert_eq!(read(&path).unwrap(), lines);
        let text = std::fs::read_to_string(&path).unwrap();
        assert!(text.contains(r#""kind":"invoke","at_ms":5"#) && text.contains(r#""op":"pin""#), "{text}");
        std::fs::write(&path, text + "nonsense\n").unwrap();
        let error = read(&path).unwrap_err().to_string();
        assert!(error.contains("history.jsonl:4: "), "{error}");
    }
}
