//! A timer that wakes its thread once. That of tokio wakes it a second time whenever a sleep crosses a multiple of 64 ms, which doubles the
//! wake-ups of a thread that has no other work.

use rustix::time::{
    Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, Timespec, timerfd_create, timerfd_settime,
};
use std::io;
use std::time::Duration;
use tokio::io::AsyncReadExt as _;
use tokio::net::unix::pipe::Receiver;

/// It must be used within a tokio runtime.
#[derive(Default)]
pub(crate) struct Timer(Option<Receiver>);

impl Timer {
    /// Without a free file descriptor, it sleeps with tokio's timer.
    pub(crate) async fn sleep(&mut self, time: Duration) {
        if let Err(error) = self.sleep_in_kernel(time).await {
            tracing::debug!(%error, "the kernel's timer can't be used");
            tokio::time::sleep(time).await;
        }
    }

    async fn sleep_in_kernel(&mut self, time: Duration) -> io::Result<()> {
        let timer = match &mut self.0 {
            Some(timer) => timer,
            none => none.insert(open()?),
        };

        // This also discards the expiry of an earlier sleep. Zero would stop the timer.
        let it_value = time.max(Duration::from_nanos(1)).try_into().map_err(io::Error::other)?;
        let once = Itimerspec { it_interval: Timespec::default(), it_value };
        timerfd_settime(&*timer, TimerfdTimerFlags::empty(), &once)?;

        timer.read_u64().await.map(drop)
    }
}

/// The number of expiries is read from it as from a pipe.
fn open() -> io::Result<Receiver> {
    let timer = timerfd_create(TimerfdClockId::Boottime, TimerfdFlags::NONBLOCK | TimerfdFlags::CLOEXEC)?;
    Receiver::from_owned_fd_unchecked(timer)
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt as _;
    use tokio::time::Instant;

    #[tokio::test]
    async fn an_abandoned_sleep_does_not_shorten_the_next_one() {
        let mut timer = Timer::default();
        let time = Duration::from_millis(30);
        timer.sleep_in_kernel(Duration::ZERO).await.unwrap();

        drop(timer.sleep_in_kernel(time / 10).now_or_never());
        tokio::time::sleep(time).await;

        let began = Instant::now();
        timer.sleep_in_kernel(time).await.unwrap();
        assert!(began.elapsed() >= time);
    }
}
