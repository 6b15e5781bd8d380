//! Takes the leadership from a node whose control loop hangs.
//!
//! Raft's heartbeats go on without the loop. So no follower would call an election, and no route would move.

use crate::control::Control;
use crate::ports::consensus::{Consensus, Role};
use arbiter_core::ids::NodeId;
use std::sync::Arc;
use std::time::Duration;

/// The time between two looks, unless reports are rarer. The loop takes a step for each report.
const LOOK_EVERY_MS: u64 = 1_000;

/// The loop hangs after so many looks without a step. Looks are counted, and not time, so that a stall of the whole process counts once.
const LOOKS: usize = 3;

/// Runs until it is dropped.
pub async fn run(me: NodeId, control: Control, consensus: Arc<dyn Consensus>) {
    let states = consensus.state();
    let (mut steps, mut looks) = (control.steps(), 0);
    loop {
        let every_ms = LOOK_EVERY_MS.max(states.borrow().policy.timing.report_interval_ms);
        tokio::time::sleep(Duration::from_millis(every_ms)).await;

        let has_stepped = std::mem::replace(&mut steps, control.steps()) != steps;
        looks = if has_stepped { 0 } else { looks + 1 };
        if looks >= LOOKS {
            give_way(me, &*consensus, looks).await;
        }
    }
}

/// Transfers the leadership, if this node has it. Each attempt names the next voter.
async fn give_way(me: NodeId, consensus: &dyn Consensus, attempt: usize) {
    let view = consensus.view();
    let storing = &view.voters - &view.lagging_voters();
    let others: Vec<NodeId> = storing.into_iter().filter(|voter| *voter != me).collect();
    if view.role != Role::Leader || others.is_empty() {
        return;
    }

    let to = others[attempt % others.len()];
    tracing::error!(to = to.0, "the control loop of this leader hangs: transferring the leadership");
    if let Err(error) = consensus.hand_over(to).await {
        tracing::warn!(error, "the leadership was not transferred; trying again");
    }
}
