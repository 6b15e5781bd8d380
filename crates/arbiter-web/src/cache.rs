//! Caches an answer for a short time. Only one request at a time goes to the source.

use std::future::Future;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// The last answer, and when it was requested.
pub(super) struct Cache<T> {
    kept: Mutex<Option<(Instant, T)>>,
    keep: Duration,
}

impl<T: Clone> Cache<T> {
    pub const fn new(keep: Duration) -> Self {
        Self { kept: Mutex::const_new(None), keep }
    }

    /// The cached answer, or that of `ask`. Concurrent callers wait for the same answer. Errors are not cached.
    pub async fn get(&self, ask: impl Future<Output = Result<T, String>>) -> Result<T, String> {
        let mut kept = self.kept.lock().await;
        if let Some((since, answer)) = &*kept
            && since.elapsed() < self.keep
        {
            return Ok(answer.clone());
        }
        // The age counts from the request, so that an answer is never taken for newer than it is.
        let asked = Instant::now();
        let answer = ask.await?;
        *kept = Some((asked, answer.clone()));
        Ok(answer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_answer_is_cached_for_its_time_and_an_error_is_not() {
        let long = Cache::new(Duration::from_secs(3_600));
        assert_eq!(long.get(async { Err("no".to_owned()) }).await, Err("no".to_owned()));
        assert_eq!(long.get(async { Ok(1) }).await, Ok(1));
        assert_eq!(long.get(async { Ok(2) }).await, Ok(1));
        let short = Cache::new(Duration::ZERO);
        assert_eq!(short.get(async { Ok(1) }).await, Ok(1));
        assert_eq!(short.get(async { Ok(2) }).await, Ok(2));
    }

    #[tokio::test]
    async fn concurrent_callers_wait_for_the_same_answer() {
        let cache = Cache::new(Duration::from_secs(3_600));
        let (answer, answered) = tokio::sync::oneshot::channel::<u32>();
        let first = cache.get(async { answered.await.map_err(|gone| gone.to_string()) });
        let second = cache.get(async { Ok(2) });
        let tell = async { answer.send(1).expect("somebody waits for it") };
        let (first, second, ()) = tokio::join!(first, second, tell);
        assert_eq!((first, second), (Ok(1), Ok(1)));
    }
}
