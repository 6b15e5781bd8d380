//! Work for clients that can take long: reading a policy, and planning with a copy of the state.
//!
//! The control loop and Raft need the threads of the async runtime within milliseconds. So this work has a thread of its own, with a low
//! priority. There is one such thread for previews and one for changes, so that people who may only look can't keep an operator waiting.

use rustix::process::setpriority_process;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, oneshot};
use tokio::time::timeout;
use tonic::Status;

/// How long a request waits for the ones before it. The largest preview takes less than a second on an idle host.
const WAIT: Duration = Duration::from_secs(3);

/// The priority of the thread, as `nice` has it. All other threads of the node have 0, and each gets three times as much of a busy
/// processor: more than both of these threads together. With a lower priority, operators would wait long on a busy host.
const NICE: i32 = 5;

/// Does one piece of work at a time. Clones share the place.
#[derive(Clone)]
pub(super) struct LongWork {
    place: Arc<Semaphore>,
}

impl LongWork {
    pub fn new() -> Self {
        Self { place: Arc::new(Semaphore::new(1)) }
    }

    /// Does this work when the work of earlier requests is done.
    ///
    /// The work continues if the client stops waiting, because a thread can't be stopped. It keeps its place until then.
    ///
    /// # Errors
    /// There are too many requests before this one.
    pub async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Status> {
        let Ok(Ok(place)) = timeout(WAIT, Arc::clone(&self.place).acquire_owned()).await else {
            let busy = "this node is busy with the policies and previews of other requests; nothing was done. Try again in a moment";
            return Err(Status::resource_exhausted(busy));
        };
        let (finished, result) = oneshot::channel();
        let thread = std::thread::Builder::new().name("long-work".to_owned()).spawn(move || {
            // On Linux this changes only the calling thread. If it is not allowed, the work is done anyway.
            let _ = setpriority_process(None, NICE);
            // If this fails, nobody waits for the result any more.
            drop(finished.send(work()));
            drop(place);
        });
        thread
            .map_err(|error| Status::internal(format!("can't start a thread: {error}; nothing was done")))?;
        result
            .await
            .map_err(|_| Status::internal("this request made the node fail; nothing was done: see its log"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicUsize, Ordering};

    #[tokio::test]
    async fn only_one_piece_of_work_is_done_at_a_time_and_a_panic_frees_the_place() {
        static AT_ONCE: AtomicUsize = AtomicUsize::new(0);
        let work = LongWork::new();
        let each = (0..8).map(|number| {
            work.run(move || {
                assert_eq!(AT_ONCE.fetch_add(1, Ordering::SeqCst), 0);
                std::thread::yield_now();
                AT_ONCE.fetch_sub(1, Ordering::SeqCst);
                assert_ne!(number, 3, "planted");
                number
            })
        });
        let done: Vec<_> = futures::future::join_all(each).await.into_iter().filter_map(Result::ok).collect();
        assert_eq!(done, [0, 1, 2, 4, 5, 6, 7]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_that_waits_too_long_is_told_so() {
        let work = LongWork::new();
        let _busy = work.place.acquire().await.unwrap();
        let refused = work.run(|| ()).await.unwrap_err();
        assert_eq!(refused.code(), tonic::Code::ResourceExhausted);
        assert!(refused.message().contains("Try again"), "{refused}");
    }
}
