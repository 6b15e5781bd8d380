//! The tasks beside Raft's own. A node can't go on without one of them: it would miss a hung disk, or that it was removed.

use futures::FutureExt as _;
use std::panic::AssertUnwindSafe;
use std::sync::{Mutex, PoisonError};
use tokio::sync::watch;
use tokio::task::JoinHandle;

#[derive(Default)]
pub(super) struct Tasks {
    running: Mutex<Vec<JoinHandle<()>>>,
    /// The name of one that has panicked.
    died: watch::Sender<Option<&'static str>>,
}

impl Tasks {
    /// The task may return when the node ends.
    pub fn start(&self, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        let died = self.died.clone();
        let watched = tokio::spawn(async move {
            if AssertUnwindSafe(task).catch_unwind().await.is_err() {
                died.send_replace(Some(name));
            }
        });
        self.running.lock().unwrap_or_else(PoisonError::into_inner).push(watched);
    }

    /// Waits until one has died, and says which.
    pub async fn death(&self) -> String {
        let name = self.died.subscribe().wait_for(Option::is_some).await.ok().and_then(|name| *name);
        format!("its task `{}` has died", name.unwrap_or_default())
    }

    pub fn abort(&self) {
        self.running.lock().unwrap_or_else(PoisonError::into_inner).drain(..).for_each(|task| task.abort());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;
    use tokio::time::timeout;

    #[tokio::test(start_paused = true)]
    async fn only_a_panic_is_a_death() {
        let (tasks, wait) = (Tasks::default(), Duration::from_secs(1));
        tasks.start("returns", async {});
        tasks.start("is aborted", std::future::pending());
        tokio::task::yield_now().await;
        tasks.abort();
        assert!(timeout(wait, tasks.death()).await.is_err());
        tasks.start("formation", async { panic!("planted") });
        assert_eq!(timeout(wait, tasks.death()).await.unwrap(), "its task `formation` has died");
    }
}
