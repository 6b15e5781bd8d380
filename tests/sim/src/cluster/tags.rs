//! Route tables that are selected by tags. The product's own [`Follower`] decides on the leader which of them the policy gets.

use super::packets::PUBLIC_TABLE;
use super::sim::Sim;
use arbiter_control::Control;
use arbiter_core::command::Operation;
use arbiter_core::destination::Destination;
use arbiter_core::ids::{NodeId, PolicyVersion};
use arbiter_core::policy::{Policy, Selection};
use arbiter_core::route_table::{Source, TableRoute};
use arbiter_core::selection::{Follower, FoundTable, Listed};
use arbiter_raft::RaftNode;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

impl Sim {
    /// What EC2 lists for the selections of a policy. The table of the gateways' own subnets has the tags, too.
    pub fn list_tables(&self, policy: &Policy) -> Listed {
        let list = |selection: &Selection| {
            if !self.cloud.shows_routes() {
                return Err("DescribeRouteTables: Unavailable".to_owned());
            }
            let tagged =
                &self.policy.tables_of(&selection.route.id) | &BTreeSet::from([PUBLIC_TABLE.to_owned()]);
            let tagged = &tagged - &self.cloud.with(|inner| inner.untagged.clone());
            let mut tables: BTreeMap<String, Vec<TableRoute>> = BTreeMap::new();
            self.cloud.each_route(|table, destination, target| {
                if let Some(destination) =
                    Destination::parse(destination).ok().filter(|_| tagged.contains(table))
                {
                    let route = TableRoute {
                        destination,
                        target: target.clone(),
                        source: Source::Static,
                        blackhole: false,
                    };
                    tables.entry(table.to_owned()).or_default().push(route);
                }
            });
            let found = |(id, routes)| FoundTable {
                carries_nodes: id == PUBLIC_TABLE,
                id,
                routes,
                is_deleted: false,
            };
            Ok(tables.into_iter().map(found).collect())
        };
        policy.selections.iter().map(|selection| (selection.route.id.clone(), list(selection))).collect()
    }
}

/// Follows the tags while this node leads, until its process ends.
pub(super) async fn follow(sim: Arc<Sim>, node: NodeId, raft: RaftNode, control: Control) {
    let mut follower = Follower::default();
    loop {
        tokio::time::sleep(Duration::from_millis(sim.policy.timing.reconcile_interval_ms)).await;
        sim.net.thawed(node).await;
        let (state, leads) = (raft.state().borrow().clone(), raft.view().borrow().leads());
        let Some(policy) = leads.then(|| follower.next(&state, sim.list_tables(&state.policy))).flatten()
        else {
            continue;
        };
        let version = PolicyVersion(state.policy_version.0 + 1);
        let operation = Operation::ApplyPolicy { version, policy: Box::new(policy) };
        let answer = control.operate(format!("tables-{version}"), "arbiterd".to_owned(), operation).await;
        sim.trace.say(format!("node {node} follows the tags: {:?}", answer.map(|it| it.applied)));
    }
}
