//! Lists the route tables that the policy selects by their tags, and applies what [`arbiter_core::selection`] makes of the lists.

use arbiter_control::{Control, Snapshot};
use arbiter_core::command::{Applied, Operation};
use arbiter_core::health::{self, Alarm, Code};
use arbiter_core::ids::PolicyVersion;
use arbiter_core::policy::{Policy, Selection};
use arbiter_core::selection::{self, Follower, FoundTable, Listed, takes_own_traffic};
use arbiter_core::state::ClusterState;
use arbiter_core::words::name_list;
use arbiter_ec2::Ec2;
use arbiter_raft::RaftNode;
use futures::FutureExt as _;
use futures::future::join_all;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// So many tables are named in the history; the rest is counted.
const NAMED: usize = 3;

/// How long an operator's new policy waits for its lists: as long as one read. A node that has forwarded the command waits 8 s in all.
const LISTS_WITHIN: Duration = Duration::from_secs(3);

/// The tables of this node's cluster. Clones share the alarms.
#[derive(Clone)]
pub(crate) struct SelectedTables {
    /// `None` on premises.
    ec2: Option<Arc<Ec2>>,
    /// What the last lists have shown. Empty unless this node leads.
    alarms: watch::Sender<Vec<Alarm>>,
}

impl SelectedTables {
    pub fn new(ec2: Option<Arc<Ec2>>) -> Self {
        Self { ec2, alarms: watch::Sender::default() }
    }

    /// Runs until the node ends.
    pub async fn follow(self, control: Control, raft: RaftNode) {
        let Some(ec2) = &self.ec2 else { return };
        let (mut states, mut follower, mut logged) = (raft.state(), Follower::default(), None);
        loop {
            let state = Arc::clone(&states.borrow());
            if !state.policy.selections.is_empty() && raft.view().borrow().leads() {
                let next = follower.next(&state, list(ec2, &state.policy).await.0);
                self.publish(follower.alarms());
                let error = match next {
                    Some(policy) => apply(&control, &state, policy).await.err(),
                    None => None,
                };
                if let Some(error) = error.as_ref().filter(|_| error != logged) {
                    tracing::warn!(error, "can't follow the tags of route tables; the known routes stay");
                }
                logged = error;
            } else {
                self.publish(&[]);
            }
            let every = Duration::from_millis(state.policy.timing.reconcile_interval_ms);
            let is_new = |now: &Arc<ClusterState>| {
                now.tenure.epoch != state.tenure.epoch || now.policy.selections != state.policy.selections
            };
            if let Ok(Err(_ended)) = tokio::time::timeout(every, states.wait_for(is_new)).await {
                return;
            }
        }
    }

    fn publish(&self, alarms: &[Alarm]) {
        let before = self.alarms.send_replace(alarms.to_vec());
        for alarm in alarms.iter().filter(|alarm| !before.contains(alarm)) {
            tracing::warn!(code = alarm.code.name(), "{alarm}");
        }
    }

    /// Adds the alarms. They replace those of the last preflight check, which may be an hour old.
    pub fn warn_in(&self, snapshot: &mut Snapshot) {
        snapshot.alarms.retain(|alarm| alarm.code != Code::TablesUnselected);
        snapshot.alarms.extend(self.alarms.borrow().iter().cloned());
        health::sort(&mut snapshot.alarms);
    }

    /// Gives an operator's new policy its tables, if it changes routes. Also returns what a dry run says about them.
    pub async fn complete(&self, operation: Operation, state: &ClusterState) -> (Operation, Vec<String>) {
        let has_other_routes = |policy: &Policy| {
            let in_force = &state.policy;
            policy.selections != in_force.selections || policy.routes != in_force.routes
        };
        match (operation, &self.ec2) {
            (Operation::ApplyPolicy { version, policy }, Some(ec2)) if has_other_routes(&policy) => {
                let listed = match tokio::time::timeout(LISTS_WITHIN, list(ec2, &policy).boxed()).await {
                    Ok((listed, _)) => listed,
                    Err(_) => {
                        let late = || Err(format!("no answer within {} s", LISTS_WITHIN.as_secs()));
                        policy.selections.iter().map(|it| (it.route.id.clone(), late())).collect()
                    }
                };
                let policy = Box::new(selection::completed(*policy, state, &listed));
                let cautions = selection::cautions(&state.policy, &policy, &listed);
                (Operation::ApplyPolicy { version, policy }, cautions)
            }
            (other, _) => (other, Vec::new()),
        }
    }
}

/// The tag `Name` of each table that has one.
type Names = BTreeMap<String, String>;

async fn list(ec2: &Ec2, policy: &Policy) -> (Listed, Names) {
    let lists = join_all(policy.selections.iter().map(|selection| list_one(ec2, policy, selection))).await;
    let (mut listed, mut names, mut own_tables) = (Listed::new(), Names::new(), None);
    for (selection, list) in policy.selections.iter().zip(lists) {
        let mut found = list.map(|(found, of_these)| {
            names.extend(of_these);
            found
        });
        let may_be_needed = |table: &FoundTable| {
            let route = table.route_for(selection);
            route.is_some_and(|route| takes_own_traffic(&route.destination, &route.target, &table.routes))
        };
        // For a route to a site it makes no difference whose subnets use the table.
        if let Ok(tables) = &mut found
            && tables.iter().any(may_be_needed)
        {
            let own = match own_tables.take() {
                Some(own) => own,
                None => ec2.own_tables(policy).await,
            };
            match own_tables.insert(own) {
                Ok(own) => {
                    tables.iter_mut().for_each(|table| table.carries_nodes = own.contains_key(&table.id))
                }
                Err(error) => found = Err(format!("can't tell which of them the nodes use: {error}")),
            }
        }
        listed.insert(selection.route.id.clone(), found);
    }
    (listed, names)
}

async fn list_one(
    ec2: &Ec2,
    policy: &Policy,
    selection: &Selection,
) -> Result<(Vec<FoundTable>, Names), String> {
    let tagged = ec2.selected_tables(selection).await.map_err(|error| error.to_string())?;
    let (mut found, mut names, mut others) =
        (Vec::new(), Names::new(), policy.tables_of(&selection.route.id));
    for table in tagged {
        others.remove(&table.id);
        names.extend(table.name.map(|name| (table.id.clone(), name)));
        found.push(FoundTable { id: table.id, routes: table.routes, ..FoundTable::default() });
    }
    let account = ec2.account(selection.route.role.as_ref());
    let deleted = account.unknown_tables(others).await.map_err(|error| error.to_string())?;
    found.extend(deleted.into_iter().map(|id| FoundTable { id, is_deleted: true, ..FoundTable::default() }));
    Ok((found, names))
}

async fn apply(control: &Control, state: &ClusterState, policy: Policy) -> Result<(), String> {
    let only_in = |one: &Policy, other: &Policy, did: &str| {
        let known: BTreeSet<_> = other.routes.iter().map(|route| &route.id).collect();
        let tables: BTreeSet<_> =
            one.routes.iter().filter(|it| !known.contains(&it.id)).map(|it| it.table()).collect();
        (!tables.is_empty()).then(|| format!("{did} {}", name_list(tables.into_iter(), NAMED)))
    };
    let changes = [only_in(&policy, &state.policy, "added"), only_in(&state.policy, &policy, "removed")];
    let by =
        format!("arbiterd (by their tags: {})", changes.into_iter().flatten().collect::<Vec<_>>().join("; "));
    // If an operator has applied a policy meanwhile, this version is refused.
    let version = PolicyVersion(state.policy_version.0.saturating_add(1));
    let operation = Operation::ApplyPolicy { version, policy: Box::new(policy) };
    match control
        .operate(format!("tables-{version}"), by, operation)
        .await
        .map_err(|error| error.to_string())?
        .applied
    {
        Applied::Refused(refusal) => Err(refusal.to_string()),
        _ => Ok(()),
    }
}

/// The same alarms by this node's own lists, because it may lead one day.
pub(crate) async fn examine(ec2: &Ec2, policy: &Policy) -> Vec<Alarm> {
    selection::alarms(policy, &list(ec2, policy).await.0)
}

/// For each selected table, what a new cluster with this policy would do with it.
///
/// # Errors
/// EC2 does not list the tables of a selection.
pub(crate) async fn preview(ec2: &Ec2, policy: &Policy) -> anyhow::Result<Vec<String>> {
    let (listed, names) = list(ec2, policy).await;
    let whole = selection::completed(policy.clone(), &ClusterState::default(), &listed);
    let mut lines = Vec::new();
    for selection in &policy.selections {
        let id = &selection.route.id;
        let line = |table: &FoundTable| {
            let name = names.get(&table.id).map(|name| format!(" ({})", arbiter_config::visible(name)));
            let fate = selection::fate(&whole, selection, table);
            format!("{id}: {}{}: {fate}", table.id, name.unwrap_or_default())
        };
        match listed.get(id) {
            Some(Err(error)) => anyhow::bail!("can't list the tables of route `{id}`: {error}"),
            Some(Ok(tables)) if !tables.is_empty() => lines.extend(tables.iter().map(line)),
            _ => lines.push(format!("{id}: no route table of {} has its tags", selection.filter.vpc)),
        }
    }
    Ok(lines)
}
