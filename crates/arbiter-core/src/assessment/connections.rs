//! What the users' connection attempts say about each route on the path that it uses. A reply counts whichever gateway delivers it.

use super::result::{Assessment, Asymmetry, ByPath, Connections, FIRST_RESULTS_MS, Failure, Gap, Silence};
use crate::command::Cause;
use crate::connections::{LastSeen, Lost, Pair, RECENT_MS, RETRANSMITTED_MS, Record};
use crate::destination::Destination;
use crate::evidence::{Evidence, Verdict};
use crate::ids::{NodeId, PathId, RouteId};
use crate::planted::{Bug, planted};
use crate::policy::{Policy, Route};
use crate::return_path::{Site, Sites};
use crate::state::{Assignment, ClusterState, Trial};
use crate::time::LogMs;
use crate::verdict::route::{SETTLES_MS, may_forward_unseen};
use crate::verdict::{Freshness, Judgement, freshness};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

pub(super) fn add(
    all: &mut ByPath,
    state: &ClusterState,
    evidence: &Evidence,
    paths: &BTreeMap<PathId, Judgement>,
    sites: &Sites<'_>,
    now: LogMs,
) {
    let is_in_question = is_move_in_question(all, state);
    let mut records = evidence.nodes.values().flat_map(|facts| &facts.connections.records);
    if !records.any(|record| is_in_question || record.lost.is_some()) || planted(Bug::ConnectionsIgnored) {
        return;
    }

    let pairs = merge(&state.policy, evidence);
    for (path, judged) in paths.iter().filter(|(_, judged)| judged.verdict == Verdict::Up) {
        let Some(node) = state.policy.node_of_path(path) else { continue };
        let routes = routes_on(state, path, now);
        let moved_ms = routes.first().map_or(0, |newest| newest.arrived_ms).min(judged.for_ms);
        let may_follow = routes.first().is_some_and(|newest| may_site_follow(state, sites, newest));
        let losses_count_ms = moved_ms.saturating_sub(if may_follow { SETTLES_MS } else { 0 });

        let assessor = Assessor {
            state,
            evidence,
            paths,
            now,
            pairs: &pairs,
            path,
            node,
            routes,
            moved_ms,
            losses_count_ms,
        };
        let assessed =
            assessor.routes.iter().map(|placed| (placed.route.id.clone(), assessor.of_route(placed)));
        let of_path = all.entry(path.clone()).or_default();
        of_path.connections.extend(assessed);

        let silences = of_path.connections.values().filter_map(|connections| connections.silence.as_ref());
        of_path.silent_servers = silences.flat_map(|silence| &silence.servers).collect::<BTreeSet<_>>().len();
    }
}

/// Without a loss, the replies to users matter only if a move may be undone, or if no probe shows that a failover has worked.
fn is_move_in_question(all: &ByPath, state: &ClusterState) -> bool {
    let may_be_undone = |it: &Assignment| it.cause == Some(Cause::UnknownGrace) || it.has_left_a_loss();

    state.has_open_trial()
        || state
            .assignments
            .iter()
            .any(|(route, it)| may_be_undone(it) || is_unproven_failover(all, route, it))
}

/// The probed host has not replied to the route on its new path.
fn is_unproven_failover(all: &ByPath, route: &RouteId, assignment: &Assignment) -> bool {
    let probes = || all.get(&assignment.path)?.routes.get(route);
    assignment.cause == Some(Cause::Failover)
        && matches!(probes(), Some(Assessment::Unmeasured(Gap::HostSilent { .. })))
}

/// Whether anything may still bring a route's replies after it. A site that nothing signals sees no reason to leave a tunnel that works.
fn may_site_follow(state: &ClusterState, sites: &Sites<'_>, placed: &Placed<'_>) -> bool {
    match state.assignments.get(&placed.route.id).and_then(|assignment| assignment.cause) {
        Some(Cause::UnknownGrace) => sites.of_route(placed.route) == Site::FollowsRoute,
        Some(cause) if cause.is_tried() => sites.of_route(placed.route) != Site::Untold,
        _ => true,
    }
}

/// What all gateways have seen of a pair that has been answered.
struct Seen<'a> {
    pair: Pair,
    /// The site has opened it.
    is_inbound: bool,
    /// Its end in the VPC.
    local: IpAddr,
    subnet: u128,
    /// The most specific one that contains the other end. Without one, a prefix list may.
    destination: Option<Destination>,
    /// The subnets of some route contain its end in the VPC.
    is_named: bool,
    records: BTreeMap<NodeId, &'a Record<u64>>,
    /// The age of the newest reply, and the node that has seen it.
    answered_ms: u64,
    answered_at: NodeId,
}

impl Seen<'_> {
    /// Whether any gateway has seen a packet from the site within this time.
    fn has_return_traffic_within(&self, within_ms: u64) -> bool {
        let attempted_ms = self.records.values().filter_map(|record| record.attempted).min();
        let from_site_ms = if self.is_inbound { attempted_ms } else { Some(self.answered_ms) };
        from_site_ms.is_some_and(|age_ms| age_ms <= within_ms)
    }

    /// Whether no gateway has seen a reply to an attempt of this age. Their readings of one moment differ by less than a retransmission.
    const fn is_unanswered(&self, attempted_ms: u64) -> bool {
        attempted_ms.saturating_add(RETRANSMITTED_MS) <= self.answered_ms
    }

    /// For how long its attempts through this gateway have had no reply.
    fn failing_ms(&self, node: NodeId) -> Option<u64> {
        let lost = self.records.get(&node)?.lost.filter(|lost| lost.last < RECENT_MS)?;
        self.is_unanswered(lost.last).then(|| lost.first.min(self.answered_ms))
    }

    /// Whether two attempts in a row have had no reply. One gateway's losses include those whose replies another one has delivered.
    fn is_repeated(&self, lost: Lost<u64>) -> bool {
        let began_after_reply = lost.first <= self.answered_ms;
        lost.previous.is_some_and(|age_ms| began_after_reply || self.is_unanswered(age_ms))
    }
}

fn merge<'a>(policy: &Policy, evidence: &'a Evidence) -> Vec<Seen<'a>> {
    let mut by_pair: BTreeMap<Pair, BTreeMap<NodeId, &Record<u64>>> = BTreeMap::new();
    for (node, facts) in &evidence.nodes {
        for record in &facts.connections.records {
            by_pair.entry(record.pair).or_default().insert(*node, record);
        }
    }

    let seen = |(pair, records): (Pair, BTreeMap<NodeId, &'a Record<u64>>)| {
        let replies = records.iter().filter_map(|(node, record)| Some((record.answered?, *node)));
        let (answered_ms, answered_at) = replies.min()?;

        let destination = pair.destination(policy).cloned();
        let is_inbound = pair.is_inbound(policy);
        let local = pair.local(policy);
        let is_named =
            policy.vpc_routes().any(|route| serves(policy, route, local) && network_of(route) == destination);
        let subnet = pair.subnet(policy);
        Some(Seen {
            pair,
            is_inbound,
            local,
            subnet,
            destination,
            is_named,
            records,
            answered_ms,
            answered_at,
        })
    };
    by_pair.into_iter().filter_map(seen).collect()
}

fn serves(policy: &Policy, route: &Route, address: IpAddr) -> bool {
    policy.subnets_of(route).iter().any(|subnet| subnet.contains(address))
}

fn network_of(route: &Route) -> Option<Destination> {
    route.network().filter(|destination| matches!(destination, Destination::Network(_)))
}

/// Whether the gateway of this record has seen an attempt within this time, and any gateway its reply.
fn is_answered_within(within_ms: u64, record: &Record<u64>, seen: &Seen<'_>) -> bool {
    let Some(attempted_ms) = record.attempted.filter(|age_ms| *age_ms <= within_ms) else { return false };
    let waited_ms = record.lost.map_or(attempted_ms, |lost| lost.first);
    seen.answered_ms <= waited_ms.min(within_ms)
}

/// Whether something of this age happened after the site had time to follow a move.
fn is_settled(age_ms: Option<u64>, moved_ms: u64) -> bool {
    age_ms.is_some_and(|age_ms| age_ms.saturating_add(SETTLES_MS) <= moved_ms)
}

struct Placed<'a> {
    route: &'a Route,
    destination: Option<Destination>,
    has_subnets: bool,
    /// Its own, or that of its address.
    trial: Option<&'a Trial>,
    arrived_ms: u64,
}

/// The newest arrival first.
fn routes_on<'a>(state: &'a ClusterState, path: &PathId, now: LogMs) -> Vec<Placed<'a>> {
    let placed = |route: &'a Route| {
        let assignment = state.assignments.get(&route.id).filter(|assignment| assignment.path == *path)?;
        let mover = state.policy.moves_with(route).unwrap_or(route);
        let trial = state.assignments.get(&mover.id).and_then(Assignment::undoable_trial);
        let arrived = assignment.called().max(trial.and_then(|trial| trial.arrived).unwrap_or_default());

        let has_subnets = !state.policy.subnets_of(route).is_empty();
        Some(Placed {
            route,
            destination: network_of(route),
            has_subnets,
            trial,
            arrived_ms: now.since_ms(arrived),
        })
    };

    let mut routes: Vec<_> = state.policy.vpc_routes().filter_map(placed).collect();
    routes.sort_by_key(|placed| placed.arrived_ms);
    routes
}

/// For one path.
struct Assessor<'a> {
    state: &'a ClusterState,
    evidence: &'a Evidence,
    paths: &'a BTreeMap<PathId, Judgement>,
    now: LogMs,
    pairs: &'a [Seen<'a>],
    path: &'a PathId,
    node: NodeId,
    routes: Vec<Placed<'a>>,
    /// For how long it has been `Up`, and no route has come.
    moved_ms: u64,
    /// The part of that time in which no site was about to follow.
    losses_count_ms: u64,
}

impl Assessor<'_> {
    fn of_route(&self, placed: &Placed<'_>) -> Connections {
        let pairs: Vec<_> = self.pairs.iter().filter(|seen| self.may_belong_to(placed, seen)).collect();
        let mut connections = Connections {
            lack_return_traffic: self.lack_return_traffic(placed, &pairs),
            is_line_sound: self.paths.get(self.path).is_some_and(Judgement::is_sound),
            awaits_busy_pair: pairs.iter().any(|seen| self.is_awaited(placed, seen)),
            silence: self.silence(placed, &pairs),
            has_newer_reply: self.has_newer_reply(placed, &pairs),
            ..Connections::default()
        };

        for seen in pairs {
            let Some(record) = seen.records.get(&self.node) else { continue };
            let opened_ms =
                record.attempted.filter(|_| !seen.is_inbound).map(|age_ms| age_ms.max(seen.answered_ms));
            let is_answered = is_settled(opened_ms, self.moved_ms);
            connections.has_replies |= is_answered;
            connections.had_replies |= is_settled(opened_ms, placed.arrived_ms);
            connections.are_verified |= is_answered && self.belongs_to(placed, seen);

            let is_news = |lost: &Lost<u64>| {
                lost.last < placed.arrived_ms.min(RECENT_MS) && !self.failed_before_trial(placed, seen)
            };
            // A server in the VPC that does not answer says nothing about the path.
            let counts = |lost: &Lost<u64>| !seen.is_inbound || self.has_dropped(seen, *lost);
            if let Some(lost) = record.lost.filter(counts).filter(is_news) {
                self.add_loss(&mut connections, placed, seen, lost);
            }
        }

        connections.silent.sort_by_key(|pair| pair.server);
        connections.silent.dedup_by_key(|pair| pair.server.ip());
        connections
    }

    fn has_newer_reply(&self, placed: &Placed<'_>, pairs: &[&Seen<'_>]) -> bool {
        let attempted = self.outbound_attempts(placed, pairs);
        let failing_ms = pairs.iter().filter_map(|seen| seen.failing_ms(self.node)).fold(RECENT_MS, u64::min);

        attempted.iter().any(|(seen, _)| seen.answered_ms < failing_ms && self.belongs_to(placed, seen))
    }

    fn silence(&self, placed: &Placed<'_>, pairs: &[&Seen<'_>]) -> Option<Silence> {
        let mut attempted = self.outbound_attempts(placed, pairs);
        attempted.retain(|(seen, _)| self.belongs_to(placed, seen));
        let replied_ms = attempted.iter().map(|(seen, _)| seen.answered_ms).min()?;
        let is_probed =
            |server: &IpAddr| matches!(server, IpAddr::V4(host) if self.state.policy.is_probed_host(*host));
        let has_other_server =
            pairs.iter().any(|seen| !seen.is_inbound && !is_probed(&seen.pair.server.ip()));

        let mut failing = Vec::new();
        for (seen, record) in attempted {
            let Some(lost) = record.lost.filter(|lost| lost.last < RECENT_MS) else { continue };
            let is_since_last_reply =
                lost.previous.is_some_and(|age_ms| age_ms < replied_ms.min(placed.arrived_ms));
            let failure = if self.has_dropped(seen, lost) && record.was_forwarded {
                Some(Failure::Dropped(seen.pair))
            } else {
                self.rules_out_unseen_replies(placed.route).then_some(Failure::Unanswered(seen.pair))
            };
            failing.extend(failure.filter(|_| is_since_last_reply).map(|failure| (seen, lost, failure)));
        }

        let (_, newest, failure) = *failing.iter().min_by_key(|(_, lost, _)| lost.last)?;
        let losses =
            failing.iter().flat_map(|(seen, ..)| seen.records.values().filter_map(|record| record.lost));
        let first_ms = losses.map(|lost| lost.first).max()?;
        let mut servers: BTreeSet<IpAddr> = failing.iter().map(|(seen, ..)| seen.pair.server.ip()).collect();
        servers.retain(|server| !is_probed(server));

        // A probed host may just reboot. But if the users have no other server, all their traffic has stopped with it.
        let counts = !servers.is_empty() || !has_other_server;
        counts.then_some(Silence { failure, servers, for_ms: first_ms.min(replied_ms), age_ms: newest.last })
    }

    /// The pairs whose clients have last tried this gateway, since the route has come.
    fn outbound_attempts<'p>(
        &self,
        placed: &Placed<'_>,
        pairs: &[&'p Seen<'p>],
    ) -> Vec<(&'p Seen<'p>, Record<u64>)> {
        let attempted_here = |seen: &&'p Seen<'p>| {
            let record = seen.records.get(&self.node)?;
            let here_ms = record.attempted.filter(|age_ms| *age_ms < placed.arrived_ms)?;

            // Without `subnets`, a pair that has been elsewhere since the arrival is another route's.
            let own_ms = if placed.has_subnets { here_ms } else { placed.arrived_ms };
            let mut elsewhere_ms = self.elsewhere(seen).filter_map(|record| record.attempted);
            let has_left = elsewhere_ms.any(|age_ms| age_ms.saturating_add(RETRANSMITTED_MS) < own_ms);
            (!has_left).then_some((*seen, **record))
        };

        pairs.iter().filter(|seen| !seen.is_inbound).filter_map(attempted_here).collect()
    }

    /// Without `subnets`, a route stands for those that have sent their packets through another gateway before.
    fn lack_return_traffic(&self, placed: &Placed<'_>, pairs: &[&Seen<'_>]) -> bool {
        let has_moved = |seen: &Seen<'_>| {
            let sent =
                |record: &Record<u64>| if seen.is_inbound { record.answered } else { record.attempted };
            self.elsewhere(seen).filter_map(sent).any(|age_ms| age_ms > placed.arrived_ms)
        };
        let moved: BTreeSet<u128> =
            pairs.iter().filter(|seen| has_moved(seen)).map(|seen| seen.subnet).collect();

        let own = || pairs.iter().filter(|seen| placed.has_subnets || moved.contains(&seen.subnet));
        own().any(|seen| self.misses_return_traffic(seen))
            && !own().any(|seen| seen.has_return_traffic_within(placed.arrived_ms))
    }

    /// Whether a client in the VPC keeps trying, or a server there answers SYNs that have come another way.
    fn misses_return_traffic(&self, seen: &Seen<'_>) -> bool {
        let Some(record) = seen.records.get(&self.node) else { return false };
        let shown_ms = if seen.is_inbound {
            // A gateway sees the first SYN only of a pair that another one has reported.
            let was_shared = self.elsewhere(seen).any(|other| other.answered.is_some());
            record.answered_one_way().filter(|_| was_shared)
        } else {
            record.lost.filter(|lost| seen.is_repeated(*lost)).map(|lost| lost.last)
        };
        shown_ms.is_some_and(|age_ms| age_ms < RECENT_MS.min(self.losses_count_ms))
    }

    /// Probes pass a filter for one port, and a site may be slow to send its own SYNs through the new gateway.
    fn is_awaited(&self, placed: &Placed<'_>, seen: &Seen<'_>) -> bool {
        let Some(trial) = placed.trial else { return false };
        let attempts = seen.records.values().filter_map(|record| record.attempted);
        let used_ms = attempts.fold(seen.answered_ms, u64::min);
        let was_busy = used_ms < self.now.since_ms(trial.began_at) + FIRST_RESULTS_MS;

        let record = seen.records.get(&self.node);
        let is_answered = record.is_some_and(|record| is_answered_within(placed.arrived_ms, record, seen));
        was_busy && !is_answered && !self.failed_before_trial(placed, seen)
    }

    fn add_loss(&self, connections: &mut Connections, placed: &Placed<'_>, seen: &Seen<'_>, lost: Lost<u64>) {
        if !seen.is_unanswered(lost.last) {
            let both = connections.asymmetry.take().into_iter().chain(self.asymmetry(placed, seen, lost));
            connections.asymmetry = both.max_by_key(|asymmetry| asymmetry.for_ms);
            return;
        }

        connections.has_losses = true;
        let up_ms = self.paths.get(self.path).map_or(0, |judged| judged.for_ms);
        if !seen.is_repeated(lost) || lost.previous > Some(up_ms) {
            return;
        }
        if self.has_dropped(seen, lost) && seen.records.values().any(|record| record.was_forwarded) {
            connections.dropped = Some(seen.pair);
        } else if !seen.is_inbound
            && lost.last < self.losses_count_ms
            && self.sees_all_replies(placed.route)
            && !self.has_other_replies(seen, lost)
        {
            connections.silent.push(seen.pair);
        }
    }

    /// A reply to a site may have left unseen, through a policy-based tunnel. Forwarded probes that are seen leaving rule that out.
    fn has_dropped(&self, seen: &Seen<'_>, lost: Lost<u64>) -> bool {
        let facts = self.evidence.nodes.get(&self.node);
        let mut probes = facts.into_iter().flat_map(|facts| &facts.forwarded_probes.measured);

        match lost.seen {
            LastSeen::SynEntering => true,
            LastSeen::SynLeaving => false,
            LastSeen::ReplyEntering if seen.is_inbound => probes
                .any(|result| result.key.path == *self.path && !result.outcome.reach.forwarded.is_empty()),
            LastSeen::ReplyEntering => true,
        }
    }

    fn asymmetry(&self, placed: &Placed<'_>, seen: &Seen<'_>, lost: Lost<u64>) -> Option<Asymmetry> {
        let mut others = placed.route.paths.iter().filter(|path| *path != self.path);
        let path = others.find(|path| self.state.policy.node_of_path(path) == Some(seen.answered_at))?;
        let for_ms = lost.first.min(self.moved_ms).saturating_sub(seen.answered_ms);
        (seen.answered_at != self.node && !seen.is_inbound).then(|| Asymmetry { path: path.clone(), for_ms })
    }

    fn may_belong_to(&self, placed: &Placed<'_>, seen: &Seen<'_>) -> bool {
        seen.destination == placed.destination
            && if placed.has_subnets {
                serves(&self.state.policy, placed.route, seen.local)
            } else {
                !seen.is_named
            }
    }

    /// Without subnets, the pair must have used another gateway while all other routes that it may belong to were here.
    fn belongs_to(&self, placed: &Placed<'_>, seen: &Seen<'_>) -> bool {
        if placed.has_subnets || self.state.policy.moves_with(placed.route).is_some() {
            return true;
        }

        let rival = self
            .routes
            .iter()
            .find(|other| other.route.id != placed.route.id && self.may_belong_to(other, seen));
        let mut elsewhere_ms = self.elsewhere(seen).filter_map(|record| record.attempted);
        rival.is_none_or(|rival| {
            elsewhere_ms.any(|age_ms| age_ms.saturating_add(SETTLES_MS) < rival.arrived_ms)
        })
    }

    fn elsewhere<'s>(&self, seen: &'s Seen<'_>) -> impl Iterator<Item = &'s Record<u64>> {
        seen.records.iter().filter(|(node, _)| **node != self.node).map(|(_, record)| *record)
    }

    /// Only the losses of other gateways excuse this one. Its own are those of an earlier trial.
    fn failed_before_trial(&self, placed: &Placed<'_>, seen: &Seen<'_>) -> bool {
        let Some(trial) = placed.trial else { return false };
        let before_ms = self.now.since_ms(trial.began_at) + RETRANSMITTED_MS;

        let mut losses = self.elsewhere(seen).filter_map(|record| record.lost);
        losses.any(|lost| lost.first.min(seen.answered_ms) > before_ms && seen.is_unanswered(lost.last))
    }

    /// Whether a reply would have been seen on each path that could carry it.
    fn sees_all_replies(&self, route: &Route) -> bool {
        let policy = &self.state.policy;
        let is_watched = |path: &PathId| {
            let node = policy
                .node_of_path(path)
                .filter(|node| freshness(policy, self.evidence, *node) == Freshness::Fresh);
            node.and_then(|node| self.evidence.nodes.get(&node))
                .is_some_and(|facts| facts.connections.sees_all)
        };
        let is_down =
            |path: &PathId| self.paths.get(path).is_some_and(|judged| judged.verdict == Verdict::Down);

        route.paths.iter().all(|path| is_watched(path) || is_down(path))
    }

    /// The same, but a gateway may be `Down` only because nobody hears it.
    fn rules_out_unseen_replies(&self, route: &Route) -> bool {
        let policy = &self.state.policy;
        let mut nodes = route.paths.iter().filter_map(|path| policy.node_of_path(path));
        self.sees_all_replies(route) && !nodes.any(|node| may_forward_unseen(policy, self.evidence, node))
    }

    /// Whether another server of the destination has answered this client meanwhile. Then the path works for it.
    fn has_other_replies(&self, seen: &Seen<'_>, lost: Lost<u64>) -> bool {
        let silent_ms = lost.first.min(seen.answered_ms).saturating_sub(RETRANSMITTED_MS);
        let mut alike = self
            .pairs
            .iter()
            .filter(|other| other.pair.client == seen.pair.client && other.destination == seen.destination);
        alike.any(|other| other.answered_ms < silent_ms)
    }
}
