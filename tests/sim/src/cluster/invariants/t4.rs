//! T4: if a route's traffic has been stopped for ten seconds within a minute, each receiver that asks for it and that a node can reach
//! hears "critical" within a bound, under the key of the route's site. When all is quiet, its last message is true.

use super::effects;
use super::shown::Loss;
use super::sight::{LOOK_MS, Sight};
use crate::cluster::exemption::Exemption;
use crate::cluster::installation::site_of;
use crate::cluster::receivers::Heard;
use crate::cluster::sim::Sim;
use arbiter_core::command::{TRAFFIC, is_traffic};
use arbiter_core::ids::{NodeId, RouteId};
use arbiter_core::policy::{Receiver, ReceiverKind, Route};
use arbiter_notify::State;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// Ten seconds of looks.
const LOOKS: usize = 100;
const WINDOW_MS: u64 = 60_000;

/// The longest wait between two rounds, and a second for each step.
pub const BOUND_MS: u64 = 20_000;

/// This comes on top for each node that does not reach the receiver, twice: the attempt for another message may have just begun.
const PER_NODE_MS: u64 = 2 * 12_000;

/// So long may it take until all has been said: the longest calm of an outage, a node's wait for the leader's view, and the longest wait
/// between two rounds.
const QUIET_WITHIN_S: u64 = 150;

/// A receiver has to hear of an outage.
struct Duty {
    /// The outage began no earlier.
    began_ms: u64,
    /// Since when a node has reached the receiver.
    since_ms: u64,
    /// The most nodes that did not.
    failing: u64,
}

#[derive(Default)]
pub(super) struct Told {
    /// The looks of the last minute at which each route was stopped.
    stopped: BTreeMap<usize, VecDeque<u64>>,
    /// By the receiver, and the key of the site.
    duties: BTreeMap<(String, String), Duty>,
    leader: Option<NodeId>,
    /// The newest recovery.
    recovered: u64,
    reported: bool,
}

/// The key under which people hear of the stopped traffic of a route. Each site of the world has one, and all but the first name a network.
fn key_of(sim: &Sim, route: &RouteId) -> String {
    let wanted = sim.wanted();
    let site =
        wanted.route(route).map(site_of).filter(|site| Some(*site) != wanted.routes.first().map(site_of));

    let of_site = wanted.routes.iter().filter(|other| other.is_in_table() && Some(site_of(other)) == site);
    let network = of_site.map(Route::destination).min();
    network.map_or_else(|| TRAFFIC.to_owned(), |network| format!("{TRAFFIC} {network}"))
}

/// Whether a receiver knows of an outage with this key that began after this time.
pub fn has_heard(sim: &Sim, receiver: &str, key: &str, began_ms: u64) -> bool {
    sim.receivers.with(|inboxes| {
        let all = inboxes.heard.get(receiver).into_iter().flatten();
        let last = all.rev().find(|it| it.message.key == key && it.message.is_critical);
        last.is_some_and(|it| it.message.state == State::Problem || it.at_ms >= began_ms)
    })
}

/// Whether the last word to a receiver about the site of this route is that some traffic has stopped.
pub fn knows_of_a_stop(sim: &Sim, receiver: &str, route: &RouteId) -> bool {
    last_stop(sim, receiver, route).is_some()
}

/// Whether a receiver has yet to hear that the traffic of a route is back, which it has been since `back_ms`.
pub fn misses_return(sim: &Sim, receiver: &str, route: &RouteId, back_ms: u64) -> bool {
    last_stop(sim, receiver, route).is_some_and(|heard| {
        let effect = &heard.message.effect;
        // Only a new message can show that the route has left a shortened list.
        let may_be_among_more = effects::leaves_routes_out(effect) && heard.at_ms < back_ms;
        effects::includes(effect, route) || may_be_among_more
    })
}

/// The last word to a receiver about the traffic, if it is that some has stopped.
fn last_stop(sim: &Sim, receiver: &str, route: &RouteId) -> Option<Heard> {
    let key = key_of(sim, route);
    sim.receivers.with(|inboxes| {
        let last = inboxes.heard.get(receiver)?.iter().rfind(|it| it.message.key == key)?;
        (last.message.state == State::Problem && effects::says_stopped(&last.message.effect))
            .then(|| last.clone())
    })
}

/// Whether the last word to a receiver about the site of this route is an all-clear.
pub fn has_all_clear(sim: &Sim, receiver: &str, route: &RouteId) -> bool {
    !has_heard(sim, receiver, &key_of(sim, route), u64::MAX)
}

impl Told {
    /// Returns a violation, if one is new.
    pub fn look(&mut self, sim: &Sim, sight: &Sight, losses: &[Loss]) -> Option<String> {
        let now_ms = sight.now_ms;
        let leader =
            sim.leader().filter(|leader| sight.majority.as_ref().is_some_and(|it| it.contains(leader)));
        if std::mem::replace(&mut self.leader, leader) != leader || leader.is_none() {
            self.begin_anew(sim, now_ms);
        }
        for _ in losses.iter().filter(|loss| !loss.is_certain) {
            sim.excuse(Exemption::Unknown, LOOK_MS);
        }

        let nodes = sight.majority.as_deref()?;
        self.stopped.values_mut().for_each(|looks| looks.retain(|at_ms| now_ms - at_ms < WINDOW_MS));
        for loss in losses.iter().filter(|loss| loss.is_certain) {
            let looks = self.stopped.entry(loss.place).or_default();
            looks.push_back(now_ms);
            let Some(began_ms) = looks.front().copied().filter(|_| looks.len() >= LOOKS) else { continue };
            let asks = |it: &&Receiver| it.subjects.is_empty() || it.subjects.contains(&loss.name.0);
            let key = key_of(sim, &loss.name);
            for receiver in sim.policy.receivers.iter().filter(asks) {
                self.duties.entry((receiver.name.clone(), key.clone())).or_insert(Duty {
                    began_ms,
                    since_ms: now_ms,
                    failing: 0,
                });
            }
        }
        self.duties.retain(|(name, key), duty| !has_heard(sim, name, key, duty.began_ms));
        let late = self.duties.iter_mut().find_map(|((name, key), duty)| {
            let reaching = nodes.iter().filter(|node| sim.receivers.is_reached(name, **node, now_ms)).count();
            duty.failing = duty.failing.max((sim.nodes().len() - reaching) as u64);
            if reaching == 0 {
                duty.since_ms = now_ms;
                sim.excuse(Exemption::ReceiverAway, LOOK_MS * losses.len() as u64);
            }
            let waited_ms = now_ms - duty.since_ms;
            (waited_ms > BOUND_MS + PER_NODE_MS * duty.failing)
                .then(|| format!("{name} has not heard of the outage `{key}` for {waited_ms} ms"))
        });
        late.filter(|_| !std::mem::replace(&mut self.reported, true))
    }

    /// What a leader has not recorded yet may be lost with it. After ten seconds it has, so its successor inherits the duties. Only a
    /// recovered cluster may lack the record.
    fn begin_anew(&mut self, sim: &Sim, now_ms: u64) {
        for looks in
            std::mem::take(&mut self.stopped).into_values().filter(|looks| (1..LOOKS).contains(&looks.len()))
        {
            sim.excuse(Exemption::LeaderChanged, LOOK_MS * looks.len() as u64);
        }
        self.duties.values_mut().for_each(|duty| duty.since_ms = now_ms);

        let recovered = sim.trace.with(|record| record.recovered);
        if std::mem::replace(&mut self.recovered, recovered) != recovered {
            self.duties.clear();
        }
    }
}

/// Waits until the last message about each problem, and the last one of all, is true. All faults have ended.
pub async fn last_words_are_true(sim: &Sim) {
    let wanted = sim.wanted();
    let flows = || {
        let (world, mut routes) = (sim.world(), wanted.routes.iter().filter(|it| it.is_in_table()));
        routes.all(|route| world.round_trip(route.table(), site_of(route)).is_ok())
    };
    let mut wrong = None;
    for _ in 0..QUIET_WITHIN_S {
        wrong = sim.policy.receivers.iter().find_map(|receiver| untrue(sim, receiver));
        if wrong.is_none() {
            return;
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    if let Some(says) = wrong.filter(|_| flows()) {
        sim.trace.violation("T4", says);
    }
}

fn untrue(sim: &Sim, receiver: &Receiver) -> Option<String> {
    let open = sim.leader().and_then(|leader| sim.state(leader))?;
    let (heard, wiped_ms) =
        sim.receivers.with(|it| (it.heard.get(&receiver.name).cloned(), it.wiped_ms.clone()));
    let (heard, nodes) = (heard?, sim.nodes());
    // What a node has told alone is on its disk only. So is what a lost majority has recorded.
    let is_forgotten = |it: &Heard| {
        let is_lost =
            !nodes.contains(&it.from) || wiped_ms.get(&it.from).is_some_and(|at_ms| *at_ms >= it.at_ms);
        let is_alone = it.message.id.contains(&format!("-{}-{}-", it.from, it.message.key));
        let is_forgotten =
            is_lost && is_alone || open.predecessors.iter().any(|id| it.message.id.starts_with(id.as_str()));
        if is_forgotten {
            sim.excuse(Exemption::ToldAlone, 0);
        }
        is_forgotten
    };
    let last: BTreeMap<&str, &Heard> = heard.iter().map(|it| (it.message.key.as_str(), it)).collect();
    // The end of any other problem may be in a summary.
    let is_single = |key: &str| receiver.kind == ReceiverKind::Webhook || is_traffic(key);
    let is_over = |key: &str| is_traffic(key) || !open.incidents.contains_key(key);
    let stays = last.iter().find(|(key, it)| {
        it.message.state == State::Problem && is_single(key) && is_over(key) && !is_forgotten(it)
    });
    let wrong = stays
        .map(|(_, it)| *it)
        .or(heard.last().filter(|it| effects::says_stopped(&it.message.effect) && !is_forgotten(it)))?;
    Some(format!(
        "all is quiet, and {} has last heard: {} {}",
        receiver.name, wrong.message.title, wrong.message.effect
    ))
}
