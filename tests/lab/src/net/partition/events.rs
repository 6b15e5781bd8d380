//! Collects the event history of each node during the run, because a reply has only the newest events.

use super::recorder::Recorder;
use crate::history::{Event, Line};
use crate::reference::Node;
use anyhow::Context;
use arbiter_proto::v1::{Asking, HistoryRequest};
use std::collections::BTreeMap;
use std::convert::Infallible;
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

/// The index of the last event from each node.
#[derive(Default)]
pub(super) struct HistoryCollector(Mutex<BTreeMap<Node, u64>>);

impl HistoryCollector {
    /// Collects events until something fails.
    pub async fn collect(&self, recorder: &Recorder<'_>) -> anyhow::Result<Infallible> {
        loop {
            for node in recorder.lab.settings.nodes {
                self.ask(recorder, *node).await?;
            }
            sleep(ASK_EVERY).await;
        }
    }

    /// Collects the rest: until every node has returned its events up to the highest index applied now.
    pub async fn finish(&self, recorder: &Recorder<'_>) -> anyhow::Result<()> {
        let deadline = Instant::now() + CAUGHT_UP_WITHIN;
        let mut goal = None;
        let mut open = recorder.lab.settings.nodes.to_vec();
        while let Some(node) = open.first().copied() {
            let applied = self.ask(recorder, node).await?;
            goal = goal.max(applied.filter(|_| goal.is_none()));
            if applied.is_some() && applied >= goal {
                open.remove(0);
                continue;
            }
            anyhow::ensure!(Instant::now() < deadline, "{node} has not returned its history up to {goal:?}");
            sleep(ASK_EVERY).await;
        }
        Ok(())
    }

    /// Queries one node and returns its applied index, if it answers.
    async fn ask(&self, recorder: &Recorder<'_>, node: Node) -> anyhow::Result<Option<u64>> {
        let mut client = recorder.lab.watch.client(node).with_context(|| format!("there is no {node}"))?;
        let mut last_indexes = self.0.lock().await;
        let last = last_indexes.entry(node).or_default();
        let asking = Some(Asking { stale: true, forwarded: false });
        let request = HistoryRequest { asking, after: *last, limit: MAX_EVENTS, subject: String::new() };
        let Ok(Ok(reply)) = timeout(ASK_TIMEOUT, client.history(request)).await else { return Ok(None) };
        let reply = reply.into_inner();
        anyhow::ensure!(
            reply.events.len() < MAX_EVENTS as usize,
            "{node} has more events than one reply can hold"
        );
        for event in reply.events {
            *last = event.index.max(*last);
            recorder.write(&Line::Event(Event::of(node.name(), event)))?;
        }
        Ok(reply.answered.map(|answered| answered.applied))
    }
}
