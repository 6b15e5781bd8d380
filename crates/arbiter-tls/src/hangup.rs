//! Closing a connection from other code, and the limits of an open connection.

use crate::certificate_recheck::CertificateRecheck;
use crate::connection_limits::Bounds;
use std::fmt;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::time::{Instant, Sleep};
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};

/// Closes one connection. A request's deadline can't do this: a client that reads no answers and sends no requests has
/// no deadline.
#[derive(Debug, Clone, Default)]
pub struct Hangup {
    over: CancellationToken,
    refused: Arc<AtomicU32>,
}

impl Hangup {
    /// Closes the connection.
    pub fn now(&self) {
        self.over.cancel();
    }

    /// Whether the connection was closed.
    pub fn is_over(&self) -> bool {
        self.over.is_cancelled()
    }

    /// Counts a refused request. Returns how many this connection has now.
    pub fn refused(&self) -> u32 {
        self.refused.fetch_add(1, Ordering::Relaxed).saturating_add(1)
    }
}

/// Enforces the limits of an open connection. For nodes of the cluster these are only the time until the first byte,
/// and their certificate.
pub(crate) struct ConnectionGuard {
    over: Pin<Box<WaitForCancellationFutureOwned>>,
    /// Runs until the first byte has arrived.
    first_byte_timeout: Option<Pin<Box<Sleep>>>,
    /// Runs whatever arrives.
    deadline: Option<Pin<Box<Sleep>>>,
    read_limiter: Option<ReadLimiter>,
    /// Only with TLS.
    recheck: Option<CertificateRecheck>,
}

impl fmt::Debug for ConnectionGuard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ConnectionGuard")
            .field("first_byte_timeout", &self.first_byte_timeout.is_some())
            .finish_non_exhaustive()
    }
}

impl ConnectionGuard {
    pub fn new(hangup: &Hangup, bounds: &Bounds, node: bool, recheck: Option<CertificateRecheck>) -> Self {
        Self {
            over: Box::pin(hangup.over.clone().cancelled_owned()),
            first_byte_timeout: Some(Box::pin(tokio::time::sleep(bounds.first_byte_timeout))),
            deadline: None,
            recheck,
            read_limiter: (!node).then(|| ReadLimiter::new(bounds.bytes_per_second, bounds.burst_bytes)),
        }
    }

    pub fn end_after(&mut self, limit: Duration) {
        self.deadline = Some(Box::pin(tokio::time::sleep(limit)));
    }

    /// Returns an error when the connection must be closed.
    pub fn check(&mut self, context: &mut Context<'_>) -> io::Result<()> {
        if self.over.as_mut().poll(context).is_ready() {
            return Err(io::ErrorKind::ConnectionAborted.into());
        }
        if self
            .first_byte_timeout
            .iter_mut()
            .chain(&mut self.deadline)
            .any(|sleep| sleep.as_mut().poll(context).is_ready())
        {
            return Err(io::ErrorKind::TimedOut.into());
        }
        self.recheck.as_mut().map_or(Ok(()), |recheck| recheck.check(context))
    }

    pub fn may_read(&mut self, context: &mut Context<'_>) -> Poll<()> {
        self.read_limiter.as_mut().map_or(Poll::Ready(()), |limiter| limiter.poll(context))
    }

    pub fn has_read(&mut self, bytes: usize) {
        if bytes > 0 {
            self.first_byte_timeout = None;
            if let Some(limiter) = &mut self.read_limiter {
                limiter.take(bytes);
            }
        }
    }
}

/// How long reading pauses when the limit is reached.
const READ_PAUSE: Duration = Duration::from_millis(100);

/// Limits how fast a connection is read.
struct ReadLimiter {
    per_second: u64,
    most: i64,
    /// The bytes that may be read now. Negative if more was read than allowed; then reading waits.
    left: i64,
    since: Instant,
    pause: Option<Pin<Box<Sleep>>>,
}

impl ReadLimiter {
    fn new(per_second: u64, most: u64) -> Self {
        let most = i64::try_from(most).unwrap_or(i64::MAX);
        Self { per_second, most, left: most, since: Instant::now(), pause: None }
    }

    fn take(&mut self, bytes: usize) {
        self.left = self.left.saturating_sub(i64::try_from(bytes).unwrap_or(i64::MAX));
    }

    fn poll(&mut self, context: &mut Context<'_>) -> Poll<()> {
        if let Some(pause) = &mut self.pause {
            std::task::ready!(pause.as_mut().poll(context));
            self.pause = None;
        }
        let (now, since) = (Instant::now(), self.since);
        let more = u128::from(self.per_second) * now.duration_since(since).as_millis() / 1_000;
        if more > 0 {
            self.since = now;
            self.left = self.most.min(self.left.saturating_add(i64::try_from(more).unwrap_or(i64::MAX)));
        }
        if self.left > 0 {
            return Poll::Ready(());
        }
        let mut pause = Box::pin(tokio::time::sleep(READ_PAUSE));
        // The first poll registers this task, so that the end of the pause wakes it.
        let began = pause.as_mut().poll(context);
        self.pause = Some(pause);
        began
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::task::Waker;

    #[tokio::test(start_paused = true)]
    async fn fast_input_is_read_later_and_the_burst_is_bounded() {
        let mut limiter = ReadLimiter::new(1_000, 5_000);
        let may =
            |limiter: &mut ReadLimiter| limiter.poll(&mut Context::from_waker(Waker::noop())).is_ready();
        let mut read = 0;
        let begun = Instant::now();
        // Reads as fast as allowed for ten seconds, in pieces of 500 bytes.
        while begun.elapsed() < Duration::from_secs(10) {
            if may(&mut limiter) {
                limiter.take(500);
                read += 500;
            } else {
                tokio::time::advance(Duration::from_millis(10)).await;
            }
        }
        // The burst and ten seconds of the rate. One piece may begin with the last allowed byte.
        assert!((14_500..=15_500).contains(&read), "{read}");
        tokio::time::advance(Duration::from_secs(1_000)).await;
        assert!(may(&mut limiter) && limiter.left == 5_000);
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_connection_is_closed_and_so_is_one_that_is_hung_up() {
        let hangup = Hangup::default();
        let new = || ConnectionGuard::new(&hangup, &Bounds::USUAL, false, None);
        let (mut silent, mut used) = (new(), new());
        let alive =
            |guard: &mut ConnectionGuard| guard.check(&mut Context::from_waker(Waker::noop())).is_ok();
        used.has_read(1);
        assert!(alive(&mut silent) && alive(&mut used));
        tokio::time::advance(Bounds::USUAL.first_byte_timeout + Duration::from_millis(2)).await;
        assert!(!alive(&mut silent) && alive(&mut used));
        hangup.now();
        assert!(!alive(&mut used) && hangup.is_over());
    }
}
