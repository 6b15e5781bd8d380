//! What a node does while nothing can be recorded: it tells the receivers itself. Later it hands these episodes to a leader, for the
//! history and for the all-clear.

use crate::host::Host;
use crate::incidents::{self, NO_LEADER};
use crate::message::Message;
use crate::news::{self, wants};
use crate::outages::Outages;
use crate::outbox::Outboxes;
use crate::results::Results;
use arbiter_control::Snapshot;
use arbiter_core::command::{Episode, Incident};
use arbiter_core::planted::{Bug, planted};
use arbiter_core::problems::TRAFFIC;
use arbiter_core::report::Report;
use arbiter_core::time::UnixMs;
use std::sync::Arc;
use tokio::task::JoinSet;

/// After so many looks without a leader, a node tells of an outage. An election takes one or two.
const OUTAGE_AFTER: u32 = 5;

/// After so many, it tells that it has no leader. The restart of a node or of a host's network is over by then.
const NO_LEADER_AFTER: u32 = 15;

/// A leader that is there at so many looks in a row has come to stay.
const LED_AFTER: u32 = 5;

/// After so many, the leader has seen for itself what the traffic does, and its view counts.
const AGREED_AFTER: u32 = 30;

/// Another node that has heard a leader this recently has one. It is more than the longest usual lease.
const HEARD_WITHIN_MS: u64 = 2_000;

/// Older episodes are forgotten. They all go into one entry, and share the history with other problems.
const EPISODES_MAX: usize = 20;

pub(crate) struct Alone {
    /// The oldest first.
    episodes: Vec<Episode>,
    outboxes: Outboxes,
    /// The looks without a leader since one last came to stay, and the time of the first.
    unled: (u32, UnixMs),
    /// The newest looks in a row with a leader, and the time of the first.
    led: (u32, UnixMs),
    /// Returns the episodes that the leader has recorded.
    handing: JoinSet<Result<Vec<Episode>, String>>,
}

fn count((looks, since): &mut (u32, UnixMs), wall: UnixMs) {
    if *looks == 0 {
        *since = wall;
    }
    *looks = looks.saturating_add(1);
}

impl Alone {
    pub fn new(episodes: Vec<Episode>, results: Results) -> Self {
        let (unled, led) = Default::default();
        Self { episodes, outboxes: Outboxes::new(results), unled, led, handing: JoinSet::new() }
    }

    pub const fn has_episodes(&self) -> bool {
        !self.episodes.is_empty()
    }

    /// `can_record`: this node leads, and its records are committed.
    pub async fn look(
        &mut self,
        host: &Arc<dyn Host>,
        snapshot: &Snapshot,
        outages: &Outages,
        can_record: bool,
    ) {
        let before = self.episodes.clone();
        let is_led = can_record || is_led_by_another(snapshot);
        if is_led {
            count(&mut self.led, snapshot.wall_ms);
        } else {
            self.led.0 = 0;
            count(&mut self.unled, snapshot.wall_ms);
        }
        if self.led.0 >= LED_AFTER {
            self.unled.0 = 0;
            self.end(NO_LEADER, self.led.1);
        }
        if !is_led && may_tell(snapshot) {
            self.begin(snapshot, outages);
        }
        let is_seen_to_flow = snapshot.flows.values().all(|traffic| traffic.flow.passes());
        // Its all-clear must not end an outage of routes that only others see.
        if outages.all().next().is_none() && (is_led || is_seen_to_flow) {
            self.end(TRAFFIC, outages.ended);
        }
        match self.handing.try_join_next().map(|ended| ended.unwrap_or_else(|error| Err(error.to_string()))) {
            Some(Ok(recorded)) => self.episodes.retain(|episode| !recorded.contains(episode)),
            Some(Err(error)) => {
                tracing::debug!(error, "the leader has not taken what this node has told; trying again")
            }
            None => {}
        }
        self.episodes.drain(..self.episodes.len().saturating_sub(EPISODES_MAX));
        if self.episodes != before {
            host.keep(&self.episodes).await;
        }
        match snapshot.leader.filter(|_| is_led) {
            _ if !self.has_episodes() => self.outboxes.keep(&[]),
            Some(leader) if self.handing.is_empty() && self.outboxes.rest() && self.is_settled(snapshot) => {
                let (host, episodes) = (Arc::clone(host), self.episodes.clone());
                self.handing
                    .spawn(async move { host.hand_over(leader, episodes.clone()).await.map(|()| episodes) });
            }
            Some(_) => {}
            None => self.tell(host, snapshot),
        }
    }

    fn newest(&self, key: &str) -> Option<&Episode> {
        self.episodes.iter().rfind(|episode| episode.incident.key == key)
    }

    fn open(&mut self, key: &str) -> Option<&mut Episode> {
        self.episodes.iter_mut().rfind(|it| it.incident.key == key && it.ended_wall_ms.is_none())
    }

    fn end(&mut self, key: &str, at: UnixMs) {
        if let Some(episode) = self.open(key) {
            episode.ended_wall_ms = Some(at.max(episode.incident.since_wall_ms.unwrap_or(at)));
        }
    }

    fn begin(&mut self, snapshot: &Snapshot, outages: &Outages) {
        let me = snapshot.state.policy.node_name(snapshot.me);
        let seen_here = |it: Incident| Incident {
            detail: format!("{} (seen by {me}, without a leader)", it.detail),
            ..it
        };
        if self.unled.0 >= OUTAGE_AFTER {
            let recorded = snapshot.state.incidents.get(TRAFFIC).filter(|_| self.newest(TRAFFIC).is_none());
            // The leader that has told of an outage can't tell of its end.
            let now = incidents::of_outages(snapshot, outages).or_else(|| Some(recorded?.incident.clone()));
            match (now.map(seen_here), self.open(TRAFFIC)) {
                (Some(mut now), Some(Episode { incident, .. }))
                    if !now.routes.is_subset(&incident.routes) =>
                {
                    now.routes.append(&mut incident.routes);
                    now.affects.append(&mut incident.affects);
                    now.affects.sort();
                    now.affects.dedup();
                    *incident = Incident { since_wall_ms: incident.since_wall_ms, ..now };
                }
                (Some(incident), None) => self.push(incident),
                _ => {}
            }
        }
        if self.unled.0 >= NO_LEADER_AFTER && self.open(NO_LEADER).is_none() {
            self.push(incidents::of_no_leader(snapshot, self.unled.1));
        }
    }

    fn push(&mut self, incident: Incident) {
        tracing::warn!(
            key = incident.key,
            detail = incident.detail,
            effect = incident.effect,
            "{}",
            incident.what
        );
        self.episodes.push(Episode { incident, ended_wall_ms: None });
    }

    /// Whether the leader can take over. While the log says something else about the traffic, it would tell that again.
    fn is_settled(&self, snapshot: &Snapshot) -> bool {
        let is_out = snapshot.state.incidents.contains_key(TRAFFIC);
        let agrees = self.newest(TRAFFIC).is_none_or(|it| it.ended_wall_ms.is_none() == is_out);
        self.led.0 >= if agrees { LED_AFTER } else { AGREED_AFTER }
    }

    fn tell(&mut self, host: &Arc<dyn Host>, snapshot: &Snapshot) {
        let receivers = &snapshot.state.policy.receivers;
        self.outboxes.keep(receivers);
        for receiver in receivers {
            let newest = [TRAFFIC, NO_LEADER].into_iter().filter_map(|key| self.newest(key));
            let wanted = newest.filter(|episode| wants(receiver, &episode.incident));
            let news = wanted.map(|episode| news::of_episode(snapshot.me, episode)).collect();
            let outage = self.newest(TRAFFIC).filter(|it| it.ended_wall_ms.is_none());
            let messages = Message::all(snapshot, news, outage.map(|it| wants(receiver, &it.incident)));
            self.outboxes.advance(host, snapshot, receiver, messages);
        }
    }
}

/// Whether another node leads. This one may only know that from the reports of others, which then pass its own on, too.
fn is_led_by_another(snapshot: &Snapshot) -> bool {
    let follows =
        |report: &Report| report.leader.is_some_and(|(it, ms)| it != snapshot.me && ms <= HEARD_WITHIN_MS);
    let mut others = snapshot.reports.iter().map(|(report, _)| report).filter(|it| it.node != snapshot.me);
    snapshot.leader.is_some_and(|leader| leader != snapshot.me)
        || others.any(|report| follows(report) && snapshot.is_fresh(report.node))
}

/// A leader must be able to take the episodes later: it knows them, and this node is a member.
fn may_tell(snapshot: &Snapshot) -> bool {
    let view = &snapshot.view;
    let is_member = view.voters.contains(&snapshot.me) && !view.not_admitted;
    is_member && snapshot.state.has_rules_7() && !planted(Bug::SilentWithoutLeader)
}
