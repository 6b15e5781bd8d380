//! Collects the event history of each node during the run, because a reply has only the newest events.

use super::recorder::Recorder;
use crate::history::{Event, Line};
use crate::reference::Node;
use anyhow::Context;
use arbiter_proto::v1::{Asking, HistoryRequest};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, timeout};

/// How often each node is queried.
const ASK_EVERY: Duration = Duration::from_millis(500);
const ASK_TIMEOUT: Duration = Duration::from_secs(2);
/// The most events that a node returns at once.
const MAX_EVENTS: u32 = 1_000;
/// The time in which all nodes must have caught up at the end.
const CAUGHT_UP_WITHIN: Duration = Duration::from_secs(30);

/// How far the history of one node has been read, as indexes of the log.
#[derive(Debug, Clone, Copy, Default)]
struct Progress {
    last_event: u64,
    applied: u64,
}

#[derive(Default)]
pub(super) struct HistoryCollector(Mutex<BTreeMap<Node, Progress>>);

impl HistoryCollector {
    /// Collects events until something fails.
    pub async fn collect(&self, recorder: &Recorder<'_>) -> anyhow::Result<!> {
        loop {
            for node in recorder.lab.settings.nodes {
                self.ask(recorder, *node).await?;
            }
            sleep(ASK_EVERY).await;
        }
    }

    /// Collects the rest: until every node has answered again, and none is behind another.
    pub async fn finish(&self, recorder: &Recorder<'_>) -> anyhow::Result<()> {
        let deadline = Instant::now() + CAUGHT_UP_WITHIN;
        loop {
            let mut open = BTreeSet::new();
            for node in recorder.lab.settings.nodes {
                if !self.ask(recorder, *node).await? {
                    open.insert(*node);
                }
            }

            open.extend(behind(&*self.0.lock().await));
            if open.is_empty() {
                return Ok(());
            }
            anyhow::ensure!(Instant::now() < deadline, "{open:?} have not returned their whole history");
            sleep(ASK_EVERY).await;
        }
    }

    /// Queries one node, and returns whether it has answered.
    async fn ask(&self, recorder: &Recorder<'_>, node: Node) -> anyhow::Result<bool> {
        let mut client = recorder.lab.watch.client(node).with_context(|| format!("there is no {node}"))?;
        let mut nodes = self.0.lock().await;
        let progress = nodes.entry(node).or_default();

        let asking = Some(Asking { stale: true, forwarded: false });
        let request =
            HistoryRequest { asking, after: progress.last_event, limit: MAX_EVENTS, subject: String::new() };
        let Ok(Ok(reply)) = timeout(ASK_TIMEOUT, client.history(request)).await else { return Ok(false) };
        let reply = reply.into_inner();
        anyhow::ensure!(
            reply.events.len() < MAX_EVENTS as usize,
            "{node} has more events than one reply can hold"
        );

        for event in reply.events {
            progress.last_event = event.index.max(progress.last_event);
            recorder.write(&Line::Event(Event::of(node.name(), event)))?;
        }
        progress.applied = reply.answered.map_or(0, |answered| answered.applied);
        Ok(true)
    }
}

/// The nodes that answered before they had applied the newest event of any node. The cluster goes on while they are queried in turn.
fn behind(nodes: &BTreeMap<Node, Progress>) -> Vec<Node> {
    let newest = nodes.values().map(|progress| progress.last_event).max().unwrap_or(0);
    nodes.iter().filter(|(_, progress)| progress.applied < newest).map(|(node, _)| *node).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn behind_entry_9(first: Progress) -> Vec<Node> {
        behind(&BTreeMap::from([(Node::One, first), (Node::Two, Progress { last_event: 9, applied: 10 })]))
    }

    #[test]
    fn a_node_that_answered_before_the_last_event_is_queried_again() {
        assert_eq!(behind_entry_9(Progress { last_event: 8, applied: 8 }), [Node::One]);
    }

    #[test]
    fn a_node_that_has_applied_an_entry_without_its_event_is_left_to_the_judge() {
        assert_eq!(behind_entry_9(Progress { last_event: 8, applied: 9 }), []);
    }
}
