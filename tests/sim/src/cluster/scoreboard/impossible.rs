//! Cells in which no planner can be right, each with its proof: a twin that looks alike to the nodes, and needs the opposite action.

use super::cell::{Cell, Filtering, SiteKind};
use super::play::{SETTLED_MS, play};
use super::script::Routing;
use super::setup::Setup;
use crate::cluster::sim::Sim;
use arbiter_core::evidence::{Evidence, NodeFacts};
use arbiter_core::ids::NodeId;
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::io;

/// When the nodes are asked what they see. By the first time all probes have decided, and at the last one the event still goes on.
const ASKED_AFTER_MS: [u64; 5] = [15_000, 25_000, 35_000, 45_000, 55_000];

/// `docs/safety.md` describes the kinds of pairs, and the step that tells their worlds apart.
pub struct Twins {
    /// The route of the first subnet must leave in this cell,
    pub leave: Cell,
    /// and must stay in this one.
    pub stay: Cell,
}

impl Twins {
    /// The first claim that is not true of them. `None` if they prove each other impossible.
    pub fn flaw(&self) -> io::Result<Option<String>> {
        let Self { leave, stay } = *self;
        // An operator's order is reason enough for a move that costs nothing.
        let gain = if leave.event.order.is_some() { Ordering::Equal } else { Ordering::Greater };
        if !staying_loses(leave, gain)? {
            return Ok(Some(format!("a move does not help in {leave}")));
        }
        let resets = stay.site == SiteKind::Masquerade && stay.event.order.is_none();
        if !staying_loses(stay, if resets { Ordering::Equal } else { Ordering::Less })? {
            return Ok(Some(format!("a move does no harm in {stay}")));
        }

        let seed = leave.seed();
        for (one, other) in sights(leave, seed)?.into_iter().zip(sights(stay, seed)?) {
            if one.is_empty() {
                return Ok(Some(format!("no majority works in {leave}")));
            }
            if one != other {
                return Ok(Some(format!("the nodes can tell {leave} from {stay}:\n{one:#?}\n{other:#?}")));
            }
        }
        Ok(None)
    }
}

/// A cell that looks like this one, and in which the route must leave.
pub fn twin_of(stay: Cell) -> io::Result<Option<Cell>> {
    let Some(event) = stay.event.look_alike() else { return Ok(None) };
    let alike = Cell { event, ..stay };
    let without_firewalls = Cell { filtering: Filtering::Open, ..alike };
    let with_pinging_routers =
        (stay.site == SiteKind::Static).then_some(Cell { site: SiteKind::Pings, ..alike });

    for leave in [alike, without_firewalls].into_iter().chain(with_pinging_routers) {
        if (Twins { leave, stay }).flaw()?.is_none() {
            return Ok(Some(leave));
        }
    }
    Ok(None)
}

/// Whether a route that stays always loses more, as much, or less than one that moves.
fn staying_loses(cell: Cell, wanted: Ordering) -> io::Result<bool> {
    let ends_ms = SETTLED_MS + cell.event.ends_ms();
    let (subnets, ..) =
        play(cell, &Setup::of(cell)?, cell.seed(), Routing::Static, async |run| run.until(ends_ms).await)?;

    let mut moments = ASKED_AFTER_MS.into_iter().map(|after_ms| subnets[0].at(SETTLED_MS + after_ms));
    Ok(moments.all(|moment| moment.lost.cmp(&moment.lost_elsewhere) == wanted))
}

/// What each node knows that hears a majority. No other one can move a route.
type Sight = BTreeMap<NodeId, Vec<String>>;

fn sights(cell: Cell, seed: u64) -> io::Result<Vec<Sight>> {
    let (.., sights) = play(cell, &Setup::of(cell)?, seed, Routing::Cluster, async |run| {
        let mut sights = Vec::new();
        for after_ms in ASKED_AFTER_MS {
            run.until(SETTLED_MS + after_ms).await;
            sights.push(sight(&run.sim).await);
        }
        sights
    })?;
    Ok(sights)
}

async fn sight(sim: &Sim) -> Sight {
    let mut sight = Sight::new();
    for node in sim.nodes() {
        let Some(control) = sim.net.control(node) else { continue };
        let snapshot = control.snapshot().await.ok().filter(|snapshot| snapshot.leader.is_some());
        sight.extend(snapshot.map(|snapshot| (node, measurements(sim, &snapshot.evidence))));
    }
    sight
}

/// The results without their ages, which depend on chance.
fn measurements(sim: &Sim, evidence: &Evidence) -> Vec<String> {
    let is_fresh = |age_ms| age_ms <= sim.policy.timing.report_stale_after_ms;
    let heard = evidence.nodes.iter().filter(|(_, facts)| facts.age_ms.is_some_and(is_fresh));
    let of_nodes = heard.map(|(node, facts)| format!("node {node}: {}", results(facts)));
    let of_instances = evidence
        .instances
        .iter()
        .map(|(gateway, facts)| format!("{gateway}: {}, impaired: {}", facts.state, facts.impaired));
    of_nodes.chain(of_instances).collect()
}

fn results(facts: &NodeFacts) -> String {
    let probes: Vec<_> = facts.probes.iter().map(|(probe, fact)| (probe, fact.state)).collect();
    let forwarded: Vec<_> =
        facts.forwarded_probes.measured.iter().map(|it| (&it.key, it.outcome.reach)).collect();
    let relayed: Vec<_> = facts.forwarded_probes.relayed.iter().map(|it| &it.key).collect();
    let NodeFacts { link_pings, connections, used_paths, .. } = facts;
    format!("{probes:?} {forwarded:?} {relayed:?} {link_pings:?} {connections:?} {used_paths:?}")
}
