//! Takes a snapshot when the rules were raised. A quiet cluster would otherwise replay the entries of earlier rules at each start, for years.

use crate::intervals::ASK_EVERY;
use crate::machine::Raft;
use arbiter_core::state::{ClusterState, Event};
use openraft::rt::WatchReceiver as _;
use std::sync::Arc;
use tokio::sync::watch;

/// Runs until Raft stops. A raise that the start has replayed counts too.
pub(crate) async fn take_snapshots(raft: Raft, mut states: watch::Receiver<Arc<ClusterState>>) {
    let mut rules = 0;
    loop {
        let raised =
            states.wait_for(|state| state.rules_version != rules).await.map(|state| Arc::clone(&state));
        let Ok(state) = raised else { return };
        rules = state.rules_version;

        let Some(index) = last_raise(&state) else { continue };
        // Raft ignores the request while it writes an earlier snapshot.
        while raft.metrics().borrow_watched().snapshot.is_none_or(|snapshot| snapshot.index < index) {
            if raft.trigger().snapshot().await.is_err() {
                return;
            }
            tokio::time::sleep(ASK_EVERY).await;
        }
    }
}

fn last_raise(state: &ClusterState) -> Option<u64> {
    let entry = state.history.iter().rev().find(|entry| matches!(entry.event, Event::RulesRaised { .. }))?;
    Some(entry.index.0)
}
