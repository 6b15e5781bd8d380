//! Tests a slow disk.
//!
//! A node without writes would never learn whether its disk is still slow. So a slow disk is tested with empty writes
//! and a barrier until it is fast again.

use super::{Disk, Job};
use crate::store::Batch;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::sleep;

/// The interval between two tests of a slow disk.
const PROBE_EVERY: Duration = Duration::from_secs(3);

impl Disk {
    /// Tests the disk while it is slow. The future ends with the disk and does not keep it open.
    pub(crate) fn probe_while_slow(&self) -> impl Future<Output = ()> + Send + use<> {
        let (latency, jobs) = (Arc::clone(&self.latency), self.jobs.downgrade());
        let mut became_slow = self.became_slow.clone();
        async move {
            while became_slow.changed().await.is_ok() {
                while latency.is_suspect() {
                    sleep(PROBE_EVERY).await;
                    let Some(jobs) = jobs.upgrade() else { return };
                    // The writer measures the duration and reports a failure, so the result is not needed here.
                    let (done, ended) = oneshot::channel();
                    let done = Box::new(move |result| drop(done.send(result)));
                    let job = Job { batch: Batch::default(), barrier: true, done };
                    let sent = jobs.send(job).await;
                    drop(jobs);
                    if sent.is_err() || !matches!(ended.await, Ok(Ok(()))) {
                        return;
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::latency::{SLOW, SLOW_FOR};
    use crate::store::MemStore;

    #[tokio::test(start_paused = true)]
    async fn an_idle_slow_disk_is_tested_until_it_is_fast() {
        let store = MemStore::new();
        let disk = Disk::start(Arc::new(store.clone())).unwrap();
        let tries = tokio::spawn(disk.probe_while_slow());
        sleep(PROBE_EVERY * 10).await;
        assert_eq!(store.syncs(), 0, "a fast disk is not tested");
        store.set_sync_latency(SLOW * 3);
        disk.write(Batch::default(), true).await.unwrap();
        for _ in 0..20 {
            sleep(SLOW_FOR).await;
            assert_eq!(disk.slow(), Some(SLOW * 3), "it still is");
        }
        store.set_sync_latency(Duration::ZERO);
        sleep(SLOW_FOR + SLOW * 3 + PROBE_EVERY).await;
        assert_eq!(disk.slow(), None);
        let syncs = store.syncs();
        sleep(PROBE_EVERY * 10).await;
        assert_eq!(store.syncs(), syncs, "the disk is fast again and no longer tested");
        store.set_sync_latency(SLOW);
        disk.write(Batch::default(), true).await.unwrap();
        store.fail_syncs("no space");
        tries.await.unwrap();
        assert!(disk.failed().borrow().is_some());
    }
}
