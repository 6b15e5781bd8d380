//! The health checks `/ready` and `/leader`, with a reason that an operator can read.

use arbiter_control::Snapshot;
use arbiter_control::consensus::Role;

/// The result of a health check (200 or 503), and the reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Health {
    pub good: bool,
    pub because: String,
}

impl Health {
    pub fn good(because: impl Into<String>) -> Self {
        Self { good: true, because: because.into() }
    }

    pub fn bad(because: impl Into<String>) -> Self {
        Self { good: false, because: because.into() }
    }
}

/// The node is a member, and hears a leader.
pub fn ready(snapshot: &Snapshot, lease_ms: u64) -> Health {
    let view = &snapshot.view;
    if let Some(fatal) = &view.fatal {
        return Health::bad(format!("Raft has stopped: {fatal}"));
    }
    if snapshot.state.cluster_id.is_none() {
        return Health::bad("the cluster is not formed yet, or this node has not joined it");
    }
    if !view.voters.contains(&snapshot.me) && !view.learners.contains(&snapshot.me) {
        return Health::bad("this node is not a member of the cluster");
    }
    let Some(leader) = view.leader else {
        return Health::bad("no leader is known");
    };
    let name = snapshot.state.policy.node_name(leader);
    if leader == snapshot.me {
        return leader_acknowledged(snapshot, lease_ms);
    }
    match view.leader_heard_ms {
        Some(ms) if ms <= lease_ms => Health::good(format!("member; the leader is {name}")),
        Some(ms) => Health::bad(format!("the leader is {name}, but was last heard {ms} ms ago")),
        None => Health::bad(format!("the leader is {name}, but was never heard")),
    }
}

/// This node leads: its epoch has begun, and a majority has acknowledged it within a lease.
pub fn leader(snapshot: &Snapshot, lease_ms: u64) -> Health {
    let view = &snapshot.view;
    let Some(epoch) = snapshot.epoch.filter(|_| view.role == Role::Leader) else {
        return Health::bad(match view.leader {
            Some(other) if other != snapshot.me => {
                format!("the leader is {}", snapshot.state.policy.node_name(other))
            }
            Some(_) => "elected, but the epoch has not begun yet".to_owned(),
            None => "no leader is known".to_owned(),
        });
    };
    let acknowledged = leader_acknowledged(snapshot, lease_ms);
    if acknowledged.good { Health::good(format!("leader, epoch {epoch}")) } else { acknowledged }
}

fn leader_acknowledged(snapshot: &Snapshot, lease_ms: u64) -> Health {
    match snapshot.view.quorum_acked_ms {
        Some(ms) if ms <= lease_ms => Health::good("member and leader"),
        Some(ms) => Health::bad(format!("leader, but a majority last acknowledged it {ms} ms ago")),
        None => Health::bad("leader, but no majority has acknowledged it yet"),
    }
}
