//! Ends a run in which virtual time stands still. It goes on only when all tasks wait, so no timeout can end a task that never waits.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use tokio::runtime::Builder;

/// The most polls of tasks at one moment of virtual time. No work of a cluster comes near it, and they take only seconds.
const POLLS_MAX: u64 = 1_000_000;

/// Unwinds out of the runtime.
struct Standstill;

/// Runs `work` on a runtime from this builder, whose clock is paused. Fails if time stands still. Only with `tokio_unstable`, which
/// `.cargo/config.toml` sets, can polls be counted.
pub(super) fn block_on<T>(mut builder: Builder, work: impl Future<Output = T>) -> io::Result<T> {
    #[cfg(tokio_unstable)]
    {
        let counted = std::sync::Mutex::new((0_u64, None));
        builder.on_before_task_poll(move |_| {
            let (polls, checked) = &mut *counted.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
            *polls += 1;
            if polls.is_multiple_of(POLLS_MAX) {
                let now = tokio::time::Instant::now();
                if checked.replace(now) == Some(now) {
                    resume_unwind(Box::new(Standstill));
                }
            }
        });
    }
    let runtime = builder.build()?;
    catch_unwind(AssertUnwindSafe(|| runtime.block_on(work))).map_err(|panic| {
        if !panic.is::<Standstill>() {
            resume_unwind(panic);
        }
        io::Error::other(format!("tasks were polled {POLLS_MAX} times, and virtual time stood still"))
    })
}

#[cfg(all(test, tokio_unstable))]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn a_task_that_never_waits_ends_the_run() {
        let mut builder = Builder::new_current_thread();
        builder.enable_time().start_paused(true);
        let ended = block_on(builder, async {
            tokio::spawn(std::future::poll_fn(|context| {
                context.waker().wake_by_ref();
                std::task::Poll::<()>::Pending
            }));
            tokio::time::sleep(Duration::from_secs(1)).await;
        });
        assert!(ended.unwrap_err().to_string().contains("stood still"));
    }
}
