//! One writer for the whole disk: votes, log entries and snapshots are written in the order in which they are submitted.
//!
//! The writer takes all queued writes, applies them in order, and makes them durable with one barrier (an fsync). On a
//! real disk the writer is a thread, because a barrier blocks for milliseconds. On a simulated disk it is a task, so
//! that a run under virtual time is deterministic.
//!
//! After the first failed write or barrier the disk is *poisoned*: nothing is written or acknowledged any more, because
//! it is unknown which data the kernel still holds. The process must end; [`Disk::failed`] reports this.

mod hung_write;
mod latency;
mod slow_probe;
pub(crate) mod write_count;

pub use latency::SLOW;

use crate::store::{Batch, Driver, Store, StoreError};
use latency::WriteLatency;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};
use write_count::WriteCount;

/// How many writes can wait. They share one barrier. On a disk that hangs, Raft stands still when the queue is full.
const QUEUE: usize = 64;

/// The maximum number of writes that share one barrier.
const GROUP: usize = 64;

/// Called once, with the result of the write.
type Callback = Box<dyn FnOnce(Result<(), StoreError>) + Send>;

struct Job {
    batch: Batch,
    barrier: bool,
    done: Callback,
}

/// The store while it is in use. The fields are dropped in order: first the store, which releases the directory of a real
/// disk, then the sender, which signals [`Disk::released`].
struct SharedStore {
    store: Arc<dyn Store>,
    in_use: watch::Sender<()>,
}

#[derive(Clone)]
pub struct Disk {
    shared: Arc<SharedStore>,
    jobs: mpsc::Sender<Job>,
    failed: watch::Receiver<Option<StoreError>>,
    count: Arc<WriteCount>,
    latency: Arc<WriteLatency>,
    became_slow: watch::Receiver<()>,
    /// Belongs to the writer. The check for hung writes uses it too.
    fail: Weak<watch::Sender<Option<StoreError>>>,
}

impl Disk {
    /// Starts the writer of a store. The writer ends when the last clone is dropped.
    ///
    /// # Errors
    /// [`StoreError::Io`] if the system can't start a thread.
    pub fn start(store: Arc<dyn Store>) -> Result<Self, StoreError> {
        let (jobs, queue) = mpsc::channel(QUEUE);
        let (fail, failed) = watch::channel(None);
        let fail = Arc::new(fail);
        let failing = Arc::downgrade(&fail);
        let driver = store.driver();
        let count = Arc::new(WriteCount::of(&*store));
        let shared = Arc::new(SharedStore { store, in_use: watch::Sender::new(()) });
        let latency = Arc::<WriteLatency>::default();
        let (becomes_slow, became_slow) = watch::channel(());
        let writer = Writer {
            shared: shared.clone(),
            queue,
            fail,
            count: Arc::clone(&count),
            latency: Arc::clone(&latency),
            becomes_slow,
        };
        match driver {
            Driver::Thread => {
                let started = std::thread::Builder::new()
                    .name("store-writer".to_owned())
                    .spawn(move || writer.run_thread());
                started.map_err(|error| StoreError::io("written", &error))?;
            }
            Driver::Task { .. } => drop(tokio::spawn(writer.run_task())),
        }
        Ok(Self { shared, jobs, failed, count, latency, became_slow, fail: failing })
    }

    pub fn store(&self) -> &dyn Store {
        &*self.shared.store
    }

    /// The channel closes (`changed` fails) when the store is no longer in use and its directory is free.
    pub fn released(&self) -> watch::Receiver<()> {
        self.shared.in_use.subscribe()
    }

    /// The number of durable writes since the disk was new. It never decreases, unless the disk was restored from a
    /// copy. So a message that rests on a write may carry this number.
    pub fn written(&self) -> u64 {
        self.count.get()
    }

    /// The counter behind [`Disk::written`]. It does not keep the disk open.
    pub(crate) fn count(&self) -> Arc<WriteCount> {
        Arc::clone(&self.count)
    }

    /// Holds the first failure. The process must end then.
    pub fn failed(&self) -> watch::Receiver<Option<StoreError>> {
        self.failed.clone()
    }

    /// The duration of the slowest recent write, finished or not; `None` if all were fast (see [`SLOW`]).
    pub fn slow(&self) -> Option<Duration> {
        self.latency.longest()
    }

    /// Queues a write and returns. `done` is called when the write is applied, and durable if `barrier` is set.
    pub async fn submit(
        &self,
        batch: Batch,
        barrier: bool,
        done: impl FnOnce(Result<(), StoreError>) + Send + 'static,
    ) {
        let job = Job { batch, barrier, done: Box::new(done) };
        if let Err(refused) = self.jobs.send(job).await {
            (refused.0.done)(Err(StoreError::Stopped));
        }
    }

    /// Waits until the write is applied, and durable if `barrier` is set.
    ///
    /// # Errors
    /// The write failed, or an earlier one did.
    pub async fn write(&self, batch: Batch, barrier: bool) -> Result<(), StoreError> {
        let (done, wait) = oneshot::channel();
        // The receiver is gone only if the caller stopped waiting.
        self.submit(batch, barrier, move |result| drop(done.send(result))).await;
        wait.await.unwrap_or(Err(StoreError::Stopped))
    }

    /// Waits until all queued writes are applied and can be read.
    ///
    /// # Errors
    /// A write failed.
    pub async fn settle(&self) -> Result<(), StoreError> {
        self.write(Batch::default(), false).await
    }

    /// Reads outside of the async runtime if the store blocks.
    ///
    /// # Errors
    /// The errors of `read`.
    pub async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn Store) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, StoreError> {
        match self.store().driver() {
            Driver::Task { .. } => read(self.store()),
            Driver::Thread => {
                let shared = self.shared.clone();
                let joined = tokio::task::spawn_blocking(move || read(&*shared.store)).await;
                joined
                    .unwrap_or_else(|error| Err(StoreError::Corrupt(format!("a read ended early: {error}"))))
            }
        }
    }
}

struct Writer {
    shared: Arc<SharedStore>,
    queue: mpsc::Receiver<Job>,
    fail: Arc<watch::Sender<Option<StoreError>>>,
    count: Arc<WriteCount>,
    latency: Arc<WriteLatency>,
    becomes_slow: watch::Sender<()>,
}

impl Writer {
    fn run_thread(mut self) {
        while let Some(first) = self.queue.blocking_recv() {
            let group = self.gather(first);
            self.latency.begin();
            let mut result = self.apply(&group);
            if result.is_ok() && group.iter().any(|job| job.barrier) {
                result = self.make_durable();
            }
            self.finish(group, result);
        }
    }

    async fn run_task(mut self) {
        while let Some(first) = self.queue.recv().await {
            let group = self.gather(first);
            self.latency.begin();
            let mut result = self.apply(&group);
            if result.is_ok() && group.iter().any(|job| job.barrier) {
                if let Driver::Task { sync_latency } = self.shared.store.driver()
                    && !sync_latency.is_zero()
                {
                    tokio::time::sleep(sync_latency).await;
                }
                result = self.make_durable();
            }
            self.finish(group, result);
        }
    }

    /// The first write and the writes that are queued behind it.
    fn gather(&mut self, first: Job) -> Vec<Job> {
        let mut group = vec![first];
        while group.len() < GROUP {
            match self.queue.try_recv() {
                Ok(job) => group.push(job),
                Err(_) => break,
            }
        }
        group
    }

    fn apply(&self, group: &[Job]) -> Result<(), StoreError> {
        if let Some(earlier) = &*self.fail.borrow() {
            return Err(StoreError::Poisoned(earlier.to_string()));
        }
        let mut batches = group.iter().map(|job| &job.batch).filter(|batch| !batch.is_empty());
        batches.try_for_each(|batch| self.shared.store.apply(batch))
    }

    /// Makes the writes durable and counts them, before any of them is acknowledged.
    fn make_durable(&self) -> Result<(), StoreError> {
        let number = self.count.put_next(&*self.shared.store)?;
        self.shared.store.sync()?;
        self.count.confirm(number);
        Ok(())
    }

    fn finish(&self, group: Vec<Job>, result: Result<(), StoreError>) {
        if self.latency.end() {
            self.becomes_slow.send_replace(());
        }
        if let Err(error) = &result {
            record_first_failure(&self.fail, error);
        }
        for job in group {
            (job.done)(result.clone());
        }
    }
}

/// Only the first failure is reported.
fn record_first_failure(fail: &watch::Sender<Option<StoreError>>, error: &StoreError) {
    fail.send_if_modified(|failed| {
        let first = failed.is_none();
        if first {
            *failed = Some(error.clone());
        }
        first
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::MemStore;

    fn one(key: &[u8]) -> Batch {
        let mut batch = Batch::default();
        batch.put(key.to_vec(), b"x".to_vec());
        batch
    }

    #[tokio::test]
    async fn a_write_is_acknowledged_only_after_the_barrier() {
        let store = MemStore::new();
        let disk = Disk::start(Arc::new(store.clone())).unwrap();
        disk.write(one(b"a"), true).await.unwrap();
        assert_eq!(store.unsynced(), 0);
        disk.write(one(b"b"), false).await.unwrap();
        assert_eq!(store.unsynced(), 1, "the write needs no barrier");
        let store = store.crash(0);
        assert!(store.get(b"a").unwrap().is_some() && store.get(b"b").unwrap().is_none());
    }

    #[tokio::test]
    async fn the_write_count_is_never_ahead_of_the_disk() {
        let mut store = MemStore::new();
        let mut told = 0;
        for survivors in [0, 1, 2, 3] {
            let disk = Disk::start(Arc::new(store.clone())).unwrap();
            assert!(disk.written() >= told, "{} after {told}", disk.written());
            disk.write(one(b"a"), true).await.unwrap();
            assert!(disk.written() > told);
            told = disk.written();
            disk.write(one(b"b"), false).await.unwrap();
            assert_eq!(disk.written(), told, "the write is not durable");
            store.fail_syncs("no power");
            disk.write(one(b"c"), true).await.unwrap_err();
            assert_eq!(disk.written(), told, "the failed write is not durable");
            store = store.crash(survivors);
        }
    }

    #[tokio::test]
    async fn after_a_failed_barrier_nothing_is_acknowledged_again() {
        let store = MemStore::new();
        let disk = Disk::start(Arc::new(store.clone())).unwrap();
        store.fail_syncs("no space");
        assert!(matches!(disk.write(one(b"a"), true).await, Err(StoreError::Io { verb: "synced", .. })));
        assert!(disk.failed().borrow().is_some());
        let barriers = store.syncs();
        for barrier in [true, false] {
            let error = disk.write(one(b"b"), barrier).await.unwrap_err();
            assert!(matches!(&error, StoreError::Poisoned(first) if first.contains("no space")), "{error}");
        }
        assert_eq!(store.syncs(), barriers, "a failed barrier is not repeated");
        assert!(store.get(b"b").unwrap().is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_barrier_is_reported_while_it_runs_and_afterwards() {
        let store = MemStore::new();
        let disk = Disk::start(Arc::new(store.clone())).unwrap();
        disk.write(one(b"a"), true).await.unwrap();
        assert_eq!(disk.slow(), None);
        store.set_sync_latency(SLOW * 3);
        let write = tokio::spawn({
            let disk = disk.clone();
            async move { disk.write(one(b"b"), true).await }
        });
        tokio::time::sleep(SLOW * 2).await;
        assert!(disk.slow() >= Some(SLOW), "{:?}", disk.slow());
        write.await.unwrap().unwrap();
        assert_eq!(disk.slow(), Some(SLOW * 3));
    }

    #[tokio::test]
    async fn queued_writes_share_a_barrier() {
        let store = MemStore::new();
        store.set_sync_latency(std::time::Duration::from_millis(1));
        let disk = Disk::start(Arc::new(store.clone())).unwrap();
        let writes = (0..32_u8).map(|number| {
            let disk = disk.clone();
            tokio::spawn(async move { disk.write(one(&[number]), true).await })
        });
        for write in futures::future::join_all(writes).await {
            write.unwrap().unwrap();
        }
        assert_eq!(store.unsynced(), 0);
        assert!(store.syncs() < 32, "{} barriers for 32 writes", store.syncs());
    }
}
