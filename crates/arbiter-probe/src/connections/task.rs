//! Connects the tracker of connection attempts with a kernel, and with the node's reports. The simulation runs the same task.

use arbiter_control::Control;
use arbiter_control::clock::Clock;
use arbiter_core::connections::{RECENT_MS, Segment, Tracker};
use arbiter_core::forwarded::TICK_MS;
use arbiter_core::state::ClusterState;
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch::Receiver;
use tokio::time::sleep;

/// What has passed since the last reading, in its order.
#[derive(Debug, Default)]
pub struct Capture {
    pub segments: Vec<Segment>,
    /// The kernel had no room for some.
    pub has_overflowed: bool,
}

/// A gateway's kernel.
pub trait Tap: Send {
    /// Waits until there is something to read.
    fn readable(&mut self) -> impl Future<Output = io::Result<()>> + Send;

    /// Does not wait.
    ///
    /// # Errors
    /// The socket has failed.
    fn read(&mut self) -> io::Result<Capture>;
}

/// Runs until the log ends. It reads in batches, so a flood of SYNs costs no more than four full buffers a second.
///
/// # Errors
/// The socket has failed.
pub async fn watch(
    mut tap: impl Tap,
    control: &Control,
    clock: &dyn Clock,
    states: &Receiver<Arc<ClusterState>>,
) -> io::Result<()> {
    let mut tracker = Tracker::default();

    while states.has_changed().is_ok() {
        let shared = control.shared_pairs().await;
        let mut capture = tap.read()?;
        tracker.follow(Arc::clone(&states.borrow().policy));
        capture.segments.retain(|segment| tracker.is_routed(segment));

        tracker.note(&capture.segments, shared.as_ref().unwrap_or(&BTreeSet::new()), clock.now());
        if capture.has_overflowed || shared.is_err() {
            tracker.note_overflow(clock.now());
        }
        let is_reported = control.report_connections(tracker.sample());

        sleep(Duration::from_millis(TICK_MS)).await;
        if is_reported && !tracker.is_waiting() {
            tokio::select! {
                biased;
                readable = tap.readable() => readable?,
                () = sleep(Duration::from_millis(RECENT_MS)) => {}
            }
        }
    }
    Ok(())
}
