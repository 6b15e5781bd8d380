//! The guarantees, one in each file. They are checked from outside: by the calls that left the nodes, the log, and the state of the
//! simulated world. `tests/guarantees` checks what needs only the calls: S1 to S3, and that no two gateways are stopped at once.

mod answers;
pub mod attempts;
pub mod drops;
mod effects;
pub mod l1;
pub mod l2;
pub mod own_repairs;
mod reported;
mod s4;
pub mod s5;
pub mod s6;
pub mod s7;
pub mod s8;
pub mod shown;
mod sight;
pub mod t1;
mod t2;
pub mod t3;
pub mod t4;
#[cfg(test)]
mod tests;

use super::lost::Counter;
use super::sim::Sim;
use super::trace::{Accepted, Proposed, Record};
use arbiter_core::ids::IntentId;
use arbiter_guarantees::{Intents, calls_in_quiet_pauses, calls_without_intent, older_calls};
use arbiter_simulated_ec2::described_intent;
use std::sync::Arc;
use std::time::Duration;

/// Checks T1 to T4 and counts the lost traffic, until the run ends.
pub async fn follow_packets(sim: Arc<Sim>) {
    let (mut returns, mut harm) = (t1::Returns::default(), t2::Harm::default());
    let (mut places, mut claims, mut told) =
        (shown::Places::default(), t3::Claims::default(), t4::Told::default());
    let mut own_repairs = own_repairs::OwnRepairs::default();
    let mut answers = answers::Answers::default();
    let mut counter = Counter::new(&sim.policy);
    let mut drops = drops::Drops::default();
    loop {
        tokio::time::sleep(Duration::from_millis(sight::LOOK_MS)).await;
        let sight = sight::Sight::of(&sim);
        sim.show_packets(&sight.world);
        counter.look(&sim, &sight.world);
        s4::note_lost_packets(&sim, &sight.world);
        drops.look(&sim, &sight);
        let losses = places.look(&sim, &sight);
        for (guarantee, broken) in [
            ("T1", returns.look(&sim, &sight, &drops)),
            ("T2", harm.look(&sim, &sight, &drops)),
            ("T2", own_repairs.look(&sim, &sight)),
            ("T2", answers.look(&sim, &sight)),
            ("T3", claims.look(&sim, &sight, &losses)),
            ("T4", told.look(&sim, &sight, &losses)),
        ] {
            let Some(says) = broken else { continue };
            sim.nodes().into_iter().for_each(|node| sim.trace.say(sim.describe(node)));
            l2::explain(&sim).await;
            sim.trace.violation(guarantee, says);
        }
    }
}

/// All intents that a node has applied.
fn intents(record: &Record) -> Intents {
    let intent = |(id, accepted): (&IntentId, &Accepted)| {
        let Proposed { by, policy, .. } = record.proposed.get(id)?;
        let intent = described_intent(&accepted.action, *by, policy, Some(accepted.at_ms));
        Some((id.to_string(), intent))
    };
    record.accepted.iter().filter_map(intent).collect()
}

/// Checks everything that can be checked at the end of a run.
pub fn check(sim: &Sim) {
    let check = |record: &mut Record| {
        let mut found = Vec::new();
        found.extend(older_calls(&record.calls));
        found.extend(calls_without_intent(&record.calls, &intents(record)));
        found.extend(calls_in_quiet_pauses(&record.calls, &record.quiet));
        found.extend(s4::check(record));
        found.extend(s5::check(record, &sim.policy));
        found.extend(s6::check(record));
        found.extend(s7::replacements(record));
        found.extend(s8::moves_onto_revoked_hosts(record));
        found
    };
    // The checks use rules of the core, which must not have the planted bug.
    let found = super::planted::without_bug(|| sim.trace.with(check));
    for violation in found {
        sim.trace.violation(violation.invariant, violation.says);
    }
}
