//! Two candidates ask a node for its vote in the same term. The node loses power in between.

use super::any_node;
use super::writes::Armed;
use crate::cluster::random::Random;
use crate::cluster::sim::Sim;
use arbiter_core::ids::NodeId;
use arbiter_raft::Timings;
use arbiter_raft::store::Written;
use std::sync::Arc;
use std::time::Duration;

/// The voter and the two candidates. The first candidate must have the greater vote, because within a term openraft lets a greater vote
/// replace a lesser one.
struct Ballot<'a> {
    sim: &'a Sim,
    name: &'static str,
    voter: NodeId,
    first: NodeId,
    second: NodeId,
}

impl<'a> Ballot<'a> {
    /// The second candidate reaches neither the first one nor the voter.
    fn begin(sim: &'a Sim, name: &'static str, voter: NodeId) -> Option<Self> {
        let mut others = super::others(sim, voter);
        others.sort_unstable();
        let [second, .., first] = others[..] else { return None };
        let ballot = Self { sim, name, voter, first, second };
        ballot.part(second, first, true);
        ballot.part(second, voter, true);
        Some(ballot)
    }

    fn part(&self, a: NodeId, b: NodeId, apart: bool) {
        self.sim.net.part(&[a], &[b], apart.then_some(self.name));
    }

    /// A leader votes for nobody while a majority answers it.
    async fn until_voter_has_no_lease(&self) {
        let mut others = super::others(self.sim, self.voter);
        others.retain(|other| *other != self.second);

        others.iter().for_each(|other| self.part(*other, self.voter, true));
        tokio::time::sleep(Duration::from_millis(Timings::default().vote_lease_ms)).await;
        others.iter().for_each(|other| self.part(*other, self.voter, false));
    }

    async fn stands(&self, candidate: NodeId) {
        if let Some(raft) = self.sim.raft(candidate) {
            drop(raft.trigger_election().await);
        }
    }

    /// The voter has lost power. Now the first candidate is killed too, and the second one asks the voter in the same term as soon as it is
    /// back. (If the connection were only cut, the voter's own requests to the first candidate would have to time out first.)
    async fn once_more(&self, random: &mut Random) {
        self.sim.crash(self.first, usize::MAX, Duration::from_millis(random.between(2_000, 4_000)));
        self.part(self.second, self.voter, false);
        super::until(100, 10, || self.sim.raft(self.voter).is_some()).await;
        // After its restart, the voter refuses all candidates for the time of a lease, because its disk says that it was leader or
        // follower.
        let lease_ms = Timings::default().election_timeout_max_ms;
        super::between(random, lease_ms, lease_ms + 150).await;
        self.stands(self.second).await;
        super::between(random, 300, 1_000).await;
    }

    fn over(&self) {
        self.part(self.second, self.first, false);
        self.part(self.second, self.voter, false);
    }
}

/// A node loses power at the moment in which it grants its vote. Then another candidate asks for it in the same term.
pub(super) async fn revote(sim: Arc<Sim>, mut random: Random) {
    let Some(voter) = sim.leader() else { return };
    let Some(ballot) = Ballot::begin(&sim, "revote", voter) else { return };
    ballot.until_voter_has_no_lease().await;
    let mut granted = sim.net.granted();
    ballot.stands(ballot.first).await;
    let by_voter = async { while granted.next().await != voter {} };
    if tokio::time::timeout(Duration::from_secs(1), by_voter).await.is_ok() {
        sim.crash(voter, 0, Duration::from_millis(random.between(1, 60)));
        ballot.once_more(&mut random).await;
    }
    ballot.over();
}

/// A voter or a candidate loses power while it writes the vote.
pub(super) async fn in_write(sim: Arc<Sim>, mut random: Random) {
    let voter = any_node(&sim, &mut random);
    let Some(ballot) = Ballot::begin(&sim, "cut-to-vote", voter) else { return };
    let victim = if random.chance(750) { voter } else { ballot.first };
    let down_ms = random.between(1, 60);
    let armed = Armed::set(&sim, "crash-at-vote", victim, (Written::Vote, 0), down_ms, &mut random);
    for _ in 0..4 {
        ballot.stands(ballot.first).await;
        if armed.waited_for(Duration::from_secs(1)).await {
            ballot.once_more(&mut random).await;
            break;
        }
    }
    ballot.over();
}
