//! How far the leader has told each receiver. Each has a task of its own, so that none waits for another.

use super::message::{Message, next_record};
use super::send::send;
use arbiter_core::health::{Alarm, Code, sort};
use arbiter_core::ids::LogIndex;
use arbiter_core::policy::Receiver;
use arbiter_core::state::ClusterState;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::Instant;

/// The wait after the first failed attempt. Each further one doubles it, up to the limit.
const RETRY_AFTER: Duration = Duration::from_secs(5);
const RETRY_AFTER_MAX: Duration = Duration::from_secs(60);

/// After this time, a message is given up. By then, people look at the cluster itself.
const GIVE_UP_AFTER: Duration = Duration::from_secs(3_600);

/// The newest result for each receiver, by name. It is known only to the node that has sent something.
#[derive(Debug, Clone, Default)]
pub(crate) struct Results(Arc<Mutex<BTreeMap<String, Result<(), String>>>>);

impl Results {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Result<(), String>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn note(&self, receiver: &str, result: Result<(), String>) {
        self.lock().insert(receiver.to_owned(), result);
    }

    /// Whether the newest message has reached the receiver.
    pub(super) fn is_well(&self, receiver: &str) -> bool {
        self.lock().get(receiver).is_some_and(Result::is_ok)
    }

    /// Forgets all receivers but these.
    pub(super) fn keep(&self, is_kept: impl Fn(&str) -> bool) {
        self.lock().retain(|name, _| is_kept(name));
    }

    /// Adds an alarm for each receiver that can't be reached.
    pub(crate) fn add_to(&self, alarms: &mut Vec<Alarm>) {
        let failed = |(name, result): (&String, &Result<(), String>)| {
            let why = result.as_ref().err()?;
            Some(Alarm::new(Code::NotifyFails, name, why))
        };
        alarms.extend(self.lock().iter().filter_map(failed));
        sort(alarms);
    }
}

/// The receivers that this leader tells.
#[derive(Debug, Default)]
pub(super) struct Deliveries(BTreeMap<String, Delivery>);

#[derive(Debug)]
struct Delivery {
    receiver: Receiver,
    /// The newest record of which the receiver was told, or which had nothing for it.
    upto: LogIndex,
    /// Sends the messages of one record, and returns its index. It ends when this is dropped.
    sending: JoinSet<LogIndex>,
}

impl Deliveries {
    /// Takes the results, and begins to send the next record to each receiver that waits for none. Returns how far each one is.
    pub fn advance(
        &mut self,
        state: &ClusterState,
        folder: &Path,
        results: &Results,
    ) -> BTreeMap<String, LogIndex> {
        let receivers = &state.policy.receivers;
        // A changed receiver begins again, with its new address.
        self.0.retain(|_, delivery| receivers.contains(&delivery.receiver));
        results.keep(|name| receivers.iter().any(|receiver| receiver.name == name));
        for receiver in receivers {
            // It is told of what is recorded after it was added.
            let Some(told) = state.told.get(&receiver.name) else { continue };
            let delivery = self.0.entry(receiver.name.clone()).or_insert_with(|| Delivery {
                receiver: receiver.clone(),
                upto: *told,
                sending: JoinSet::new(),
            });
            while let Some(sent) = delivery.sending.try_join_next() {
                // After a panic, the record is sent again.
                delivery.upto = sent.unwrap_or(delivery.upto).max(delivery.upto);
            }
            if !delivery.sending.is_empty() {
                continue;
            }
            let (index, messages) = next_record(state, receiver, delivery.upto);
            if messages.is_empty() {
                delivery.upto = index;
                continue;
            }
            let (receiver, folder, results) = (receiver.clone(), folder.to_owned(), results.clone());
            delivery.sending.spawn(async move {
                send_all(&receiver, messages, folder, &results).await;
                index
            });
        }
        self.0.iter().map(|(name, delivery)| (name.clone(), delivery.upto)).collect()
    }
}

/// Sends messages one after the other, and repeats each until it is accepted or old.
async fn send_all(receiver: &Receiver, messages: Vec<Message>, folder: PathBuf, results: &Results) {
    let began = Instant::now();
    let mut wait = RETRY_AFTER;
    for message in messages {
        loop {
            let sent = send(receiver, &message, &folder).await;
            results.note(&receiver.name, sent.as_ref().map(drop).map_err(Clone::clone));
            let Err(why) = sent else { break };
            tracing::warn!(receiver = receiver.name, id = message.id, why, "a notification was not accepted");
            if began.elapsed() + wait > GIVE_UP_AFTER {
                tracing::error!(receiver = receiver.name, id = message.id, "giving up this notification");
                break;
            }
            tokio::time::sleep(wait).await;
            wait = (wait * 2).min(RETRY_AFTER_MAX);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use arbiter_core::policy::{Policy, ReceiverKind};

    #[tokio::test(start_paused = true)]
    async fn a_message_that_is_never_accepted_is_repeated_each_minute_and_given_up_after_an_hour() {
        let folder = tempfile::tempdir().unwrap();
        let receiver = arbiter_reference::receiver("chat", ReceiverKind::Slack);
        let receiver = Receiver { secret: Some("missing".to_owned()), ..receiver };
        let message = Message::test(&Policy::default(), "1".to_owned(), 0);
        let (results, began) = (Results::default(), Instant::now());
        send_all(&receiver, vec![message], folder.path().to_owned(), &results).await;
        let last_minute = GIVE_UP_AFTER.saturating_sub(RETRY_AFTER_MAX)..=GIVE_UP_AFTER;
        assert!(last_minute.contains(&began.elapsed()), "{:?}", began.elapsed());
        let mut alarms = Vec::new();
        results.add_to(&mut alarms);
        assert_eq!(alarms.iter().map(|alarm| alarm.code).collect::<Vec<_>>(), [Code::NotifyFails]);
    }
}
