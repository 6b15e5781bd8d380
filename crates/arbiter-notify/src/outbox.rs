//! Gets messages to the receivers. Each receiver has one attempt at a time, so that its messages keep their order, and none waits for
//! another receiver.

mod asked_waits;
mod queue;
#[cfg(test)]
mod tests;

pub(crate) use asked_waits::AskedWaits;

use crate::host::{Failure, Host};
use crate::message::Message;
use crate::results::Results;
use arbiter_control::Snapshot;
use arbiter_core::ids::NodeId;
use arbiter_core::planted::{Bug, planted};
use arbiter_core::policy::Receiver;
use arbiter_core::time::MonoMs;
use queue::{Attempt, Queue};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::task::JoinSet;

/// Messages are sent one after the other for this long. Then they are made anew, because something more urgent may have come.
const BATCH_MS: u64 = 1_000;

type Sent = Vec<(Attempt, Result<String, Failure>)>;

pub(crate) struct Outboxes {
    by_name: BTreeMap<String, Outbox>,
    results: Results,
    waits: AskedWaits,
}

struct Outbox {
    receiver: Receiver,
    queue: Queue,
    /// It ends when this is dropped.
    sending: JoinSet<Sent>,
    /// The attempts that have ended, and of which the queue does not know yet.
    sent: Sent,
}

impl Outbox {
    /// Whether no attempt is under way.
    fn rests(&mut self) -> bool {
        // After a panic, the messages are sent again.
        self.sent.extend(self.sending.try_join_next().and_then(Result::ok).into_iter().flatten());
        self.sending.is_empty()
    }
}

impl Outboxes {
    pub const fn new(results: Results, waits: AskedWaits) -> Self {
        Self { by_name: BTreeMap::new(), results, waits }
    }

    /// Forgets all other receivers. A changed one begins again, with its new address.
    pub fn keep(&mut self, receivers: &[Receiver]) {
        self.by_name.retain(|_, outbox| receivers.contains(&outbox.receiver));
    }

    /// Whether no attempt is under way.
    pub fn rest(&mut self) -> bool {
        self.by_name.values_mut().all(Outbox::rests)
    }

    /// Takes the results, and begins the next attempt. `messages`: all that the receiver may not have heard yet, the oldest first.
    ///
    /// Returns the keys of those that it has not accepted. `None` while the first attempt for one of them is under way.
    pub fn advance(
        &mut self,
        host: &Arc<dyn Host>,
        snapshot: &Snapshot,
        receiver: &Receiver,
        messages: Vec<Message>,
    ) -> Option<BTreeSet<String>> {
        let outbox = self.by_name.entry(receiver.name.clone()).or_insert_with(|| Outbox {
            receiver: receiver.clone(),
            queue: Queue::new(receiver.kind),
            sending: JoinSet::new(),
            sent: Vec::new(),
        });
        let (now, nodes, rests) = (host.now(), senders(snapshot), outbox.rests());
        for (attempt, result) in std::mem::take(&mut outbox.sent) {
            let via = snapshot.state.policy.node_name(attempt.via);
            if let Err(Failure { why, .. }) = &result {
                tracing::warn!(
                    receiver = receiver.name,
                    id = attempt.message.id,
                    via,
                    why,
                    "a notification was not accepted"
                );
            }
            if let Some(result) = outbox.queue.ended(&attempt, result, &via, &nodes, now) {
                self.results.note(&receiver.name, result);
            }
        }
        outbox.queue.set(messages, now);

        let may_send = rests && !self.waits.holds(receiver, now);
        let attempts = if may_send { outbox.queue.due(&nodes, now) } else { Vec::new() };
        if !attempts.is_empty() {
            outbox.sending.spawn(send(Arc::clone(host), receiver.clone(), attempts, self.waits.clone(), now));
        }
        (outbox.sending.is_empty() || outbox.queue.has_failures()).then(|| outbox.queue.owed())
    }
}

/// The nodes that can make an attempt, this one first.
fn senders(snapshot: &Snapshot) -> Vec<NodeId> {
    let helps = |node: &&NodeId| {
        **node != snapshot.me && snapshot.is_fresh(**node) && !planted(Bug::OnlyTheLeaderSends)
    };
    std::iter::once(&snapshot.me).chain(snapshot.view.voters.iter().filter(helps)).copied().collect()
}

async fn send(
    host: Arc<dyn Host>,
    receiver: Receiver,
    attempts: Vec<Attempt>,
    waits: AskedWaits,
    began: MonoMs,
) -> Sent {
    let mut sent = Sent::new();
    for attempt in attempts {
        let result = host.send(attempt.via, &receiver, &attempt.message).await;
        if let Err(Failure { retry_after_ms: Some(wait_ms), .. }) = result {
            waits.begin(&receiver, wait_ms, host.now());
        }

        let has_failed = result.is_err();
        sent.push((attempt, result));
        if has_failed || host.now().since_ms(began) >= BATCH_MS {
            break;
        }
    }
    sent
}
