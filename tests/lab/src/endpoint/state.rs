//! The state that all requests share: the world, the clock, and the subscribers to changes.

use super::history::History;
use super::inbox::Inbox;
use crate::calllog::CallLog;
use crate::faults::Faults;
use crate::iam::Roles;
use crate::world::{Act, Cause, Change, World};
use rustix::time::{ClockId, clock_gettime};
use std::sync::{Mutex, MutexGuard, PoisonError};
use tokio::sync::{Notify, broadcast};
use tokio::time::{Duration, Instant};
use tokio_util::sync::CancellationToken;

/// How many changes a slow subscriber can lag behind. After that it loses the oldest, and gets an error. The demo causes a few dozen
/// changes in total.
const CHANGES_KEPT: usize = 1_024;

#[derive(Debug)]
pub(super) struct Shared {
    started: Instant,
    pub started_wall_ms: u64,
    world: Mutex<Timeline>,
    pub faults: Faults,
    pub roles: Roles,
    pub calls: CallLog,
    pub inbox: Inbox,
    pub changes: broadcast::Sender<Change>,
    /// Notified after each edit, because an edit can change the next due time.
    edited: Notify,
    pub stop: CancellationToken,
}

#[derive(Debug)]
struct Timeline {
    world: World,
    history: History,
}

impl Shared {
    pub(super) fn new(mut world: World, faults: Faults, roles: Roles, calls: CallLog) -> Self {
        let started_wall_ms = wall_ms();
        world.started_wall_ms = started_wall_ms;
        let history = History::new(&world);
        Self {
            started: Instant::now(),
            started_wall_ms,
            world: Mutex::new(Timeline { world, history }),
            faults,
            roles,
            calls,
            inbox: Inbox::default(),
            changes: broadcast::Sender::new(CHANGES_KEPT),
            edited: Notify::new(),
            stop: CancellationToken::new(),
        }
    }

    /// Milliseconds since the endpoint started.
    pub(super) fn now_ms(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    fn timeline(&self) -> MutexGuard<'_, Timeline> {
        // Even an edit that panics leaves a consistent world, because it replaces one field at a time.
        self.world.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Changes the world at one instant and notifies all subscribers. Returns the result of `edit`, the instant, and the changes of this
    /// edit.
    pub(super) fn edit<T>(
        &self,
        cause: Cause,
        edit: impl FnOnce(&mut World, Act) -> T,
    ) -> (T, u64, Vec<Change>) {
        let mut guard = self.timeline();
        let timeline = &mut *guard;
        // Read the clock while the lock is held, so that times are in the order of the edits.
        let now_ms = self.now_ms();
        timeline.world.advance(now_ms);
        let by_time = timeline.world.take_changes();
        let result = edit(&mut timeline.world, Act { now_ms, cause });
        timeline.world.plan_recoveries(now_ms);
        let by_edit = timeline.world.take_changes();
        // An edit can change a describe without a reported change, for example an impairment or a tag.
        if !by_time.is_empty() || !by_edit.is_empty() || cause != Cause::Time {
            timeline.history.remember(now_ms, &timeline.world);
        }
        for change in by_time.iter().chain(&by_edit) {
            // It fails only if there are no subscribers.
            let _ = self.changes.send(change.clone());
        }
        drop(guard);
        self.edited.notify_one();
        (result, now_ms, by_edit)
    }

    /// Reads the world as it was `age_ms` ago.
    pub(super) fn look<T>(&self, age_ms: u64, look: impl FnOnce(&World, u64) -> T) -> T {
        let guard = self.timeline();
        let at = self.now_ms().checked_sub(age_ms);
        let at_ms = at.unwrap_or(0);
        if age_ms > 0
            && let Some(past) = guard.history.at(at)
        {
            drop(guard);
            return look(&past, at_ms);
        }
        if guard.world.next_transition_ms().is_some_and(|due_ms| due_ms <= at_ms) {
            // A change is due that `run_timers` has not applied yet. Apply it to a copy.
            let mut world = guard.world.clone();
            drop(guard);
            world.advance(at_ms);
            return look(&world, at_ms);
        }
        look(&guard.world, at_ms)
    }

    /// Applies changes by time when they are due. Ends with the endpoint.
    pub(super) async fn run_timers(&self) {
        loop {
            let due_ms = self.timeline().world.next_transition_ms();
            let due = async {
                match due_ms {
                    Some(due_ms) => {
                        tokio::time::sleep_until(self.started + Duration::from_millis(due_ms)).await
                    }
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                () = self.stop.cancelled() => return,
                () = self.edited.notified() => {}
                () = due => { self.edit(Cause::Time, |_, _| ()); }
            }
        }
    }
}

/// The wall clock in milliseconds since 1970, for people and for comparison with the logs of other processes.
pub(super) fn wall_ms() -> u64 {
    let now = clock_gettime(ClockId::Realtime);
    let (seconds, nanos) = (u64::try_from(now.tv_sec), u64::try_from(now.tv_nsec));
    seconds.unwrap_or(0).saturating_mul(1_000).saturating_add(nanos.unwrap_or(0) / 1_000_000)
}
