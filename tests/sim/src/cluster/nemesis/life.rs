//! The life of a cluster: recoveries, new disks and hosts, added and removed members, grants and revocations, in any order.
//!
//! Most joins are interrupted after one of their messages, by a cut or a crash.

use super::{between, others, until};
use crate::cluster::random::Random;
use crate::cluster::sim::Sim;
use arbiter_core::access::{AccessChange, Grantee, Role};
use arbiter_core::ids::NodeId;
use arbiter_core::state::Event;
use std::sync::Arc;
use std::time::Duration;

/// The most events in a row. Other kinds of faults need a whole cluster, too.
const EVENTS_MAX: u64 = 5;

/// A join takes about so many messages: the admission, the search for the end of the log, a snapshot, and entries. Its promotion
/// follows within a second of heartbeats.
const MESSAGES_UNTIL_CAUGHT_UP: u64 = 6;
const MESSAGES_UNTIL_PROMOTED: u64 = 25;

/// How long a fault waits for its message.
const JOIN_BEGINS_WITHIN: Duration = Duration::from_secs(15);

pub(super) async fn life(sim: Arc<Sim>, mut random: Random) {
    if sim.trace.with(|record| std::mem::replace(&mut record.is_rebuilding, true)) {
        return;
    }

    let mut life = Life { sim: &sim, random: &mut random };
    for _ in 0..life.random.between(1, EVENTS_MAX) {
        sim.bring_all_back().await;
        // Raft does not survive the loss of a second disk before the first one has all entries again.
        if !until(100, 100, || sim.net.waiting_for_admission().is_empty() && sim.all_are_back()).await {
            break;
        }
        if life.next_event().await.is_some() {
            sim.trace.landed("life");
        }
    }
    sim.trace.with(|record| record.is_rebuilding = false);
}

struct Life<'a> {
    sim: &'a Sim,
    random: &'a mut Random,
}

impl Life<'_> {
    async fn next_event(&mut self) -> Option<()> {
        let sim = self.sim;
        let node = self.choose_node()?;
        match self.random.between(0, 9) {
            0 | 1 => self.change_people().await,
            2 | 3 => self.recover(node).await,
            4 | 5 => {
                self.leaves(node);
                sim.wipe(node, Duration::ZERO);
                self.bring_back(node, false).await
            }
            6 => {
                self.leaves(node);
                self.bring_back(node, true).await
            }
            7 => self.revoke_node(node).await,
            8 => {
                let new = sim.new_member()?;
                tokio::join!(sim.add_member(new), self.interrupt_join(new)).0.then_some(())
            }
            _ => sim.remove_member(sim.choose_leaving(self.random)?).await.then_some(()),
        }
    }

    /// The survivor of a recovery has a past that no other node has, so it is chosen more often.
    fn choose_node(&mut self) -> Option<NodeId> {
        let state = self.sim.state(self.sim.leader()?)?;
        let survivor = state.history.iter().rev().find_map(|entry| match entry.event {
            Event::Recovered { node, .. } => Some(node),
            _ => None,
        });

        let mut nodes = self.sim.staying();
        if let Some(survivor) = survivor.filter(|survivor| nodes.contains(survivor)) {
            nodes.extend([survivor; 2]);
        }
        self.random.pick(&nodes)
    }

    fn leaves(&self, node: NodeId) {
        self.sim.trace.with(|record| record.returning.insert(node));
    }

    /// Revokes somebody's access, or grants it to a new person.
    async fn change_people(&mut self) -> Option<()> {
        let sim = self.sim;
        let state = sim.state(sim.leader()?)?;
        let people: Vec<_> =
            state.access.people.iter().filter(|(_, person)| person.role == Role::Admin).collect();
        if self.random.chance(500)
            && let Some((name, person)) = self.random.pick(&people)
        {
            return sim
                .revoke(AccessChange::Revoke { name: name.clone() }, Some(person.certificate.clone()))
                .await;
        }

        let name = format!("admin-{}", sim.trace.now_ms());
        sim.grant(Grantee::Person { name, role: Role::Admin }).await.map(drop)
    }

    /// The host goes on running for a while, and must do no harm.
    async fn revoke_node(&mut self, node: NodeId) -> Option<()> {
        self.leaves(node);
        if self.sim.revoke_host(node).await.is_some() {
            self.sim.trace.landed("node-revoked");
        }
        between(self.random, 0, 6_000).await;
        self.bring_back(node, true).await
    }

    /// People come and go before the survivor is cut off, while it is, and before each other node returns.
    async fn recover(&mut self, survivor: NodeId) -> Option<()> {
        let sim = self.sim;
        let rest = others(sim, survivor);
        self.change_people().await;
        sim.net.part(&[survivor], &rest, Some("cut-before-recovery"));
        until(50, 100, || sim.leader().is_some_and(|leader| leader != survivor)).await;
        for _ in 0..self.random.between(0, 2) {
            self.change_people().await;
        }
        // Confirmations raise the survivor's serial. The files of the lost nodes must be able to stay ahead of that.
        for name in ["guest-1", "guest-2"] {
            sim.grant(Grantee::Person { name: name.to_owned(), role: Role::Viewer }).await;
        }
        between(self.random, 0, 300).await;

        // One old disk at most: with a majority of them, no guarantee holds until they reach the survivor.
        let keeps_disk = if self.random.chance(500) { self.random.pick(&rest) } else { None };
        let is_recovered =
            sim.staying().contains(&survivor) && sim.recover_alone(survivor, keeps_disk, self.random);
        sim.net.part(&[survivor], &rest, None);
        is_recovered.then_some(())?;
        sim.trace.landed("recovered-in-life");

        let mut lost = others(sim, survivor);
        self.random.shuffle(&mut lost);
        lost.iter().for_each(|node| self.leaves(*node));
        until(100, 100, || sim.leader().is_some()).await;
        sim.confirm_people().await;
        for node in lost {
            self.change_people().await;
            let by_token = self.random.chance(250);
            self.bring_back(node, by_token).await?;
        }
        Some(())
    }

    async fn bring_back(&mut self, node: NodeId, by_token: bool) -> Option<()> {
        let sim = self.sim;
        let (votes, ()) = tokio::join!(sim.bring_back(node, by_token), self.interrupt_join(node));
        votes.then_some(())
    }

    async fn interrupt_join(&mut self, node: NodeId) {
        let sim = self.sim;
        let most = if self.random.chance(750) { MESSAGES_UNTIL_CAUGHT_UP } else { MESSAGES_UNTIL_PROMOTED };
        let moment = sim.net.after_messages(node, self.random.between(1, most));
        if tokio::time::timeout(JOIN_BEGINS_WITHIN, moment).await.is_err() {
            return;
        }

        let down_for = Duration::from_millis(self.random.between(50, 3_000));
        match self.random.between(0, 5) {
            0 => {}
            1 => sim.crash(node, 0, down_for),
            2 => sim.crash(sim.leader().unwrap_or(node), 0, down_for),
            _ => {
                let rest = others(sim, node);
                sim.trace.say(format!("node {node} is cut off while it joins"));
                sim.net.part(&[node], &rest, Some("cut-in-join"));
                between(self.random, 1_000, 9_000).await;
                sim.net.part(&[node], &rest, None);
            }
        }
    }
}
