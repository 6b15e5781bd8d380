//! L3: no election takes place while the leader works. For hours, connections lose packets, hosts stand still for a moment, and a follower
//! loses its connection to the leader for longer than an election timeout.

use super::disturbances::run_during;
use crate::cluster::random::Random;
use crate::cluster::sim::Sim;
use arbiter_core::ids::Term;
use std::time::Duration;
use tokio::time::Instant;

/// Lost messages in per mille, in each direction. This is more than a connection between zones loses in a bad week.
const LOST_PERMILLE: u64 = 10;

/// In this time the witness gets the leadership from the node that formed the cluster.
const SETTLES: Duration = Duration::from_secs(10);

/// Once in this time, a host stands still and a connection to the leader is cut.
const FAULT_EVERY: Duration = Duration::from_secs(5);

/// The longest time that a host stands still. The others wait longer for a leader.
const HALT_MS: u64 = 150;

/// The longest time that a connection is cut.
const CUT_MS: u64 = 2_000;

const EVERY: Duration = Duration::from_secs(60);

pub(crate) async fn examine(sim: &Sim, hours: u64) {
    tokio::time::sleep(SETTLES).await;
    every_line_loses(sim, LOST_PERMILLE);
    run_during(small_faults(sim), no_election(sim, Duration::from_secs(3_600 * hours))).await;
    every_line_loses(sim, 0);
}

async fn small_faults(sim: &Sim) -> ! {
    let mut random = Random::new(sim.seed, 8);
    loop {
        tokio::time::sleep(FAULT_EVERY).await;
        let nodes = sim.nodes();
        let (Some(leader), Some(halted), Some(cut_off)) =
            (sim.leader(), random.pick(&nodes), random.pick(&nodes))
        else {
            continue;
        };
        sim.net.freeze(halted, Instant::now() + Duration::from_millis(random.between(50, HALT_MS)));
        if cut_off != leader {
            sim.net.part(&[leader], &[cut_off], Some("cut-from-leader"));
            tokio::time::sleep(Duration::from_millis(random.between(100, CUT_MS))).await;
            sim.net.part(&[leader], &[cut_off], None);
        }
    }
}

fn every_line_loses(sim: &Sim, permille: u64) {
    sim.every_direction().for_each(|(from, to)| sim.net.line(from, to, |line| line.lost = permille));
}

async fn no_election(sim: &Sim, long: Duration) {
    let term = || -> Option<Term> { Some(sim.raft(sim.leader()?)?.view().borrow().term) };
    let (first, from_ms) = (term(), sim.trace.now_ms());
    for _ in 0..long.as_secs() / EVERY.as_secs() {
        tokio::time::sleep(EVERY).await;
        let now = term();
        if now != first {
            let after_s = (sim.trace.now_ms() - from_ms) / 1_000;
            sim.trace.violation(
                "L3",
                format!("term {now:?} after {first:?}, within {after_s} s in which the leader did not fail"),
            );
            return;
        }
    }
    sim.trace.say(format!("nobody was elected in {} hours", long.as_secs() / 3_600));
}
