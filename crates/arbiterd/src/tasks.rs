//! The background tasks of a node. Each has a name, is started again if it dies, and is then an alarm.
//!
//! The node goes on meanwhile. A defect in notifications or metrics is the same on all nodes, and must not cost the cluster its majority.
//! Only without Raft, the probes, the control loop or the gRPC server does a node end (`Node::until_ended`).

use arbiter_core::health::{Alarm, Code};
use futures::FutureExt as _;
use futures::future::BoxFuture;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

/// The wait before a task is started again. It doubles while the task keeps dying, so that its log lines don't fill the disk.
const WAIT_FIRST: Duration = Duration::from_secs(1);
const WAIT_LONGEST: Duration = Duration::from_secs(60);

/// The alarm lasts this long after the last death, so that the leader's hourly preflight check sees it.
const ALARM_LASTS: Duration = Duration::from_secs(2 * 3_600);

/// Starts and watches tasks. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Tasks {
    stop: CancellationToken,
    /// For each name: how many tasks have died, and when the last one did.
    deaths: Arc<Mutex<BTreeMap<&'static str, (u64, Instant)>>>,
}

/// What it means if a task returns.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Return {
    IsDeath,
    IsDone,
}

impl Tasks {
    /// Cancelled when the node ends. No task is started again after that.
    pub fn stop(&self) -> CancellationToken {
        self.stop.clone()
    }

    /// Starts a task that must run as long as the node does. Each start gets a clone of `parts`.
    pub fn keep<P, F>(&self, name: &'static str, parts: P, run: impl Fn(P) -> F + Send + 'static)
    where
        P: Clone + Send + 'static,
        F: Future<Output = ()> + Send + 'static,
    {
        self.start(name, Return::IsDeath, Box::new(move || run(parts.clone()).boxed()));
    }

    /// The same for a task that returns when its work is done.
    pub fn finish<P, F>(&self, name: &'static str, parts: P, run: impl Fn(P) -> F + Send + 'static)
    where
        P: Clone + Send + 'static,
        F: Future<Output = ()> + Send + 'static,
    {
        self.start(name, Return::IsDone, Box::new(move || run(parts.clone()).boxed()));
    }

    fn start(
        &self,
        name: &'static str,
        returns: Return,
        run: Box<dyn Fn() -> BoxFuture<'static, ()> + Send>,
    ) {
        // The first run sees the node as it is now, for example its newest event.
        let (tasks, mut running) = (self.clone(), tokio::spawn(run()));
        tokio::spawn(async move {
            let mut wait = WAIT_FIRST;
            loop {
                let began = Instant::now();
                let ended = running.await;
                if ended.is_ok() && returns == Return::IsDone {
                    return;
                }
                wait = if began.elapsed() > WAIT_LONGEST { WAIT_FIRST } else { wait };
                // When the node ends, some tasks notice that a moment before it is announced.
                if tasks.stop.run_until_cancelled(sleep(wait)).await.is_none() {
                    return;
                }
                let how = ended.map_or_else(|error| error.to_string(), |()| "it has returned".to_owned());
                tracing::error!(task = name, how, "a task of this node has died, and is started again");
                tasks.note_death(name);
                (wait, running) = ((wait * 2).min(WAIT_LONGEST), tokio::spawn(run()));
            }
        });
    }

    fn note_death(&self, name: &'static str) {
        let mut deaths = self.deaths.lock().unwrap_or_else(PoisonError::into_inner);
        let before = deaths.get(name).map_or(0, |(count, _)| *count);
        deaths.insert(name, (before + 1, Instant::now()));
    }

    /// The alarm, if a task has died recently.
    pub fn alarm(&self, node: &str) -> Option<Alarm> {
        let deaths = self.deaths.lock().unwrap_or_else(PoisonError::into_inner);
        let recent = deaths.iter().filter(|(_, (_, at))| at.elapsed() < ALARM_LASTS);
        let named: Vec<String> =
            recent.map(|(name, (count, _))| format!("{name} ({count} so far)")).collect();
        (!named.is_empty()).then(|| Alarm::new(Code::TaskDied, node, named.join(", ")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

    type Starts = Arc<AtomicU32>;

    async fn panics_twice(starts: Starts) {
        assert!(starts.fetch_add(1, Relaxed) >= 2, "a defect");
    }

    async fn returns(starts: Starts) {
        starts.fetch_add(1, Relaxed);
    }

    #[tokio::test(start_paused = true)]
    async fn a_task_that_panics_runs_again_and_is_an_alarm_for_a_while() {
        let (tasks, starts) = (Tasks::default(), Starts::default());
        tasks.finish("counting", Arc::clone(&starts), panics_twice);
        assert_eq!(tasks.alarm("witness"), None);
        sleep(WAIT_LONGEST * 10).await;
        assert_eq!(starts.load(Relaxed), 3, "the third run has done its work");
        assert_eq!(
            tasks.alarm("witness"),
            Some(Alarm::new(Code::TaskDied, "witness", "counting (2 so far)"))
        );
        sleep(ALARM_LASTS).await;
        assert_eq!(tasks.alarm("witness"), None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_task_that_must_run_is_started_ever_later_until_the_node_ends() {
        let (tasks, starts) = (Tasks::default(), Starts::default());
        tasks.keep("detours", Arc::clone(&starts), returns);
        sleep(Duration::from_secs(130)).await;
        assert_eq!(starts.load(Relaxed), 8, "at 0, 1, 3, 7, 15, 31, 63 and 123 s");
        tasks.stop().cancel();
        sleep(WAIT_LONGEST * 10).await;
        assert_eq!(starts.load(Relaxed), 8);
    }
}
