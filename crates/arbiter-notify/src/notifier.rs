//! The task on each node.

use crate::alone::Alone;
use crate::host::Host;
use crate::leaderless::Leaderless;
use crate::leading::Leading;
use crate::outbox::AskedWaits;
use crate::recorder::LOOK_EVERY_MS;
use crate::results::Results;
use crate::sites::Sites;
use arbiter_control::Snapshot;
use arbiter_core::flow::Flow;
use arbiter_core::health::Severity;
use arbiter_core::time::MonoMs;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::MissedTickBehavior;

/// A look that comes this long after the last one shows that the process has stood still. An election takes less.
const STALL_MS: u64 = 3_000;

/// A leader that has stood still may have a successor, and learns that only in the next moment. Its news would undo that one's all-clear.
struct Stalls {
    looked: MonoMs,
    has_paused: bool,
}

impl Stalls {
    /// Whether this look must tell nothing. On a host that is always this slow, every second one does.
    fn pauses(&mut self, now: MonoMs) -> bool {
        let is_late = now.since_ms(std::mem::replace(&mut self.looked, now)) >= STALL_MS;
        self.has_paused = is_late && !self.has_paused;
        self.has_paused
    }
}

/// Runs until it is dropped. `shown` gets the snapshot of each look, so that other code that needs one each second causes no second plan.
/// While nothing happens, that is the same one for some seconds.
pub async fn run(host: Arc<dyn Host>, results: Results, mut shown: impl FnMut(&Snapshot)) {
    let mut ticks = tokio::time::interval(Duration::from_millis(LOOK_EVERY_MS));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let waits = AskedWaits::default();
    let mut alone = Alone::new(host.kept().await, results.clone(), waits.clone());
    let mut sites = Sites::new(alone.outages());
    let mut leaderless = Leaderless::default();
    let mut leading = None::<Leading>;
    let mut uneventful = None;
    let mut stalls = Stalls { looked: host.now(), has_paused: false };
    loop {
        ticks.tick().await;
        let snapshot = match renewed(&*host, uneventful.take()).await {
            Ok(snapshot) => snapshot,
            Err(error) => {
                tracing::debug!(error, "problems can't be looked for now; trying again");
                continue;
            }
        };
        shown(&snapshot);
        let (state, now) = (&snapshot.state, host.now());
        sites.look(&snapshot, now);
        leaderless.look(&snapshot);
        let epoch = snapshot.epoch.filter(|epoch| *epoch == state.tenure.epoch);
        if leading.as_ref().map(Leading::epoch) != epoch {
            // This also ends everything that is being sent. The next leader repeats it.
            leading = epoch.map(|epoch| Leading::new(epoch, results.clone(), waits.clone()));
        }
        let is_telling = leading.is_some() || alone.has_episodes();
        results.keep(|name| is_telling && state.policy.receivers.iter().any(|it| it.name == name));
        let may_tell = !stalls.pauses(now) && snapshot.leads();
        if let Some(leading) = leading.as_mut().filter(|_| may_tell) {
            leading.look(&host, &snapshot, &sites, &leaderless, now);
        }
        let can_record = snapshot.leads() && leading.as_ref().is_none_or(Leading::can_record);
        alone.look(&host, &snapshot, &sites, can_record).await;
        uneventful = (!alone.has_episodes() && is_uneventful(&snapshot)).then_some(snapshot);
    }
}

/// A new snapshot takes as long as a plan for all routes, so the old one serves while it holds.
async fn renewed(host: &dyn Host, old: Option<Snapshot>) -> Result<Snapshot, String> {
    match old {
        Some(old) if host.still_holds(&old).await => Ok(old),
        _ => host.snapshot().await,
    }
}

/// Whether nothing can begin or end by this snapshot. Then its time does not get into any record.
fn is_uneventful(snapshot: &Snapshot) -> bool {
    snapshot.state.incidents.is_empty()
        && snapshot.alarms.iter().all(|alarm| alarm.code.urgency() == Severity::Info)
        && snapshot.flows.values().all(|traffic| traffic.flow == Flow::Flows)
}
