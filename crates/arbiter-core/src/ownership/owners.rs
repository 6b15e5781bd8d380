//! The contests of all tables: which routes this cluster yields, and what its leader must record and write.

use super::claim::Claimant;
use super::contest::{Contest, Limits, Stake, WriteResult};
use crate::command::Record;
use crate::destination::Destination;
use crate::health::{Alarm, Code};
use crate::ids::RouteId;
use crate::policy::{Policy, Role, Route};
use crate::state::ClusterState;
use crate::time::MonoMs;
use crate::words::name_list;
use std::collections::{BTreeMap, BTreeSet};

/// An owner has this long for its reply, beyond the reads that it takes. That covers an election, and a restart of its nodes.
const REPLY_WITHIN_MS: u64 = 60_000;

/// The reads between a challenge and the sight of its reply: the owner's, the challenger's, and one that fails.
const READS_FOR_A_REPLY: u64 = 3;

/// A leader writes one tag at a time, and each takes about this long.
const WRITE_TAKES_MS: u64 = 200;

/// So many tables are named in an alarm; the rest is counted.
const NAMED: usize = 3;

/// The value of the tag on each table that a read has shown. It is empty if the table has none.
pub type OwnerTags = BTreeMap<String, String>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TagWrite {
    pub table: String,
    pub value: String,
    /// The role for a table of another account.
    pub role: Option<Role>,
}

/// What a leader must do now.
#[derive(Debug, Default)]
pub struct Duties {
    pub records: Vec<Record>,
    /// The table that has waited longest comes first.
    pub writes: Vec<TagWrite>,
}

#[derive(Debug, Clone, Default)]
pub struct Owners {
    contests: BTreeMap<String, Contest>,
}

impl Owners {
    pub fn note_read(&mut self, tags: &OwnerTags, state: &ClusterState, started: MonoMs) {
        let Some(me) = state.cluster_id.as_ref().map(Claimant::from) else { return };
        let tables = routes_by_table(&state.policy);
        let limits = limits(&state.policy, tables.len());
        self.contests.retain(|table, _| tables.contains_key(table.as_str()));

        for (table, routes) in tables {
            let Some(value) = tags.get(table) else { continue };
            let stake = stake(state, table, &routes);
            let contest = self.contests.entry(table.to_owned()).or_default();
            contest.note_read(value, &me, stake.as_ref(), limits, started);
        }
    }

    pub fn note_write(&mut self, table: &str, result: WriteResult, now: MonoMs) {
        if let Some(contest) = self.contests.get_mut(table) {
            contest.note_write(result, now);
        }
    }

    /// The routes that another cluster owns. An address goes with the routes that depend on it.
    pub fn yielded(&self, state: &ClusterState, now: MonoMs) -> BTreeMap<RouteId, Claimant> {
        let mut yielded = BTreeMap::new();
        if !self.contests.values().any(Contest::has_rivals) {
            return yielded;
        }

        for table in self.tables(state) {
            let Some(stake) = &table.stake else { continue };
            for route in &table.routes {
                let Ok(destination) = Destination::parse(route.destination()) else { continue };
                let Some(owner) = table.contest.owner(&destination, stake, table.limits, now) else {
                    continue;
                };

                let with_address = std::iter::once(*route).chain(state.policy.moves_with(route));
                yielded.extend(with_address.map(|route| (route.id.clone(), owner.clone())));
            }
        }
        yielded
    }

    /// A cluster that can't move a table's routes neither claims them nor replies to a challenge. So another one takes them over.
    pub fn duties(&self, state: &ClusterState, can_move: impl Fn(&Route) -> bool, now: MonoMs) -> Duties {
        let mut tables = self.tables(state);
        tables.retain(|table| {
            table.contest.is_fresh(table.limits, now) && table.routes.iter().any(|route| can_move(route))
        });
        tables.sort_by_key(|table| table.contest.last_attempt());

        let mut duties = Duties::default();
        for Table { id, routes, stake, contest, limits } in tables {
            let table = id.to_owned();
            let Some(stake) = stake.filter(|stake| !contest.must_take_over(stake, limits)) else {
                let generation = state.claims.generation_above(contest.highest_generation());
                duties.records.push(Record::Claim { table, generation });
                continue;
            };

            let role = routes.iter().find_map(|route| route.role.clone());
            duties.writes.extend(contest.due_value(&stake, limits, now).map(|value| TagWrite {
                table,
                value,
                role,
            }));
        }
        duties
    }

    /// Names the tables on which EC2 has refused this node's claim.
    pub fn alarm(&self, state: &ClusterState) -> Option<Alarm> {
        if !self.contests.values().any(|contest| contest.last_refusal().is_some()) {
            return None;
        }

        let mut refused = Vec::new();
        for Table { id, stake, contest, .. } in self.tables(state) {
            if stake.is_some_and(|stake| !contest.shows(&stake)) {
                refused.extend(contest.last_refusal().map(|why| (id, why)));
            }
        }

        let (_, why) = refused.first()?;
        let tables = name_list(refused.iter().map(|(table, _)| *table), NAMED);
        Some(Alarm::new(Code::Unclaimed, "CreateTags", format!("on {tables}: {why}")))
    }

    /// Those of the policy that have been read.
    fn tables<'a>(&'a self, state: &'a ClusterState) -> Vec<Table<'a>> {
        let by_table = routes_by_table(&state.policy);
        let limits = limits(&state.policy, by_table.len());

        let mut tables = Vec::new();
        for (id, routes) in by_table {
            let Some(contest) = self.contests.get(id) else { continue };
            tables.push(Table { id, stake: stake(state, id, &routes), routes, contest, limits });
        }
        tables
    }
}

struct Table<'a> {
    id: &'a str,
    routes: Vec<&'a Route>,
    /// `None` until the log has the cluster's claim. That claim will exceed all others, so nothing is yielded meanwhile.
    stake: Option<Stake>,
    contest: &'a Contest,
    limits: Limits,
}

fn routes_by_table(policy: &Policy) -> BTreeMap<&str, Vec<&Route>> {
    let mut tables: BTreeMap<&str, Vec<&Route>> = BTreeMap::new();
    for route in policy.vpc_routes() {
        tables.entry(route.table()).or_default().push(route);
    }
    tables
}

fn stake(state: &ClusterState, table: &str, routes: &[&Route]) -> Option<Stake> {
    let generation = state.claim_generation(table)?;
    let claimant = Claimant::from(state.cluster_id.as_ref()?);
    let destinations: BTreeSet<Destination> =
        routes.iter().filter_map(|route| Destination::parse(route.destination()).ok()).collect();

    Some(Stake::new(claimant, generation, destinations))
}

fn limits(policy: &Policy, tables: usize) -> Limits {
    let reads_ms = policy.timing.reconcile_interval_ms.saturating_mul(READS_FOR_A_REPLY);
    Limits {
        read_counts_ms: policy.timing.observation_stale_after_ms(),
        patience_ms: reads_ms.saturating_add(REPLY_WITHIN_MS + WRITE_TAKES_MS * tables as u64),
    }
}
