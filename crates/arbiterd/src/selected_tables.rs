//! Finds the route tables that the policy selects by their tags. The leader adds a route for each new table to the policy, and removes those
//! of tables that no longer match. While EC2 can't list tables, the routes stay as they are, and fail over as always.

use crate::backend::Backend;
use arbiter_control::Control;
use arbiter_core::command::{Applied, Operation};
use arbiter_core::destination::Destination;
use arbiter_core::health::{Alarm, Code};
use arbiter_core::ids::{PolicyVersion, RouteId};
use arbiter_core::policy::{Policy, Selection};
use arbiter_core::route_table::Source;
use arbiter_core::state::ClusterState;
use arbiter_ec2::{Ec2, VpcTable};
use arbiter_proto::words::name_list;
use arbiter_raft::RaftNode;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// So many tables are named in the history; the rest is counted.
const NAMED: usize = 3;

/// The tables of each selection, or why they are not known.
type Listed = BTreeMap<RouteId, Result<Vec<VpcTable>, String>>;

async fn list(ec2: &Ec2, policy: &Policy) -> Listed {
    let mut requests = Vec::new();
    for selection in &policy.selections {
        requests.push(async move {
            (
                selection.route.id.clone(),
                ec2.selected_tables(selection).await.map_err(|error| error.to_string()),
            )
        });
    }
    futures::future::join_all(requests).await.into_iter().collect()
}

/// The ids of the tables of a selection. Without an answer, those of the policy.
fn ids(policy: &Policy, listed: &Listed, selection: &RouteId) -> BTreeSet<String> {
    match listed.get(selection) {
        Some(Ok(tables)) => tables.iter().map(|table| table.id.clone()).collect(),
        _ => policy.tables_of(selection),
    }
}

/// The policy with these tables. EC2's lists are eventually consistent, so a table is removed only if the list before lacked it too.
fn updated(policy: &Policy, listed: &Listed, before: &Listed) -> Policy {
    policy.clone().with_tables(|selection| {
        let id = &selection.route.id;
        &ids(policy, listed, id) | &(&ids(policy, before, id) & &policy.tables_of(id))
    })
}

/// Runs until the node ends.
pub(crate) async fn follow(control: Control, raft: RaftNode, backend: Arc<Backend>) {
    let Backend::Ec2(ec2) = &*backend else { return };
    let (mut states, mut before, mut logged) = (raft.state(), Listed::new(), Vec::new());
    // Older nodes would not know which routes are selected.
    let selects = |state: &Arc<ClusterState>| !state.policy.selections.is_empty() && state.rules_version >= 6;
    while states.wait_for(selects).await.is_ok() {
        let state = Arc::clone(&states.borrow());
        let leads = raft.view().borrow().leads();
        let listed = if leads { list(ec2, &state.policy).await } else { Listed::new() };
        let mut errors: Vec<String> = listed.values().filter_map(|it| it.as_ref().err().cloned()).collect();
        if leads {
            errors.extend(apply(&control, &state, updated(&state.policy, &listed, &before)).await.err());
        }
        for error in errors.iter().filter(|error| !logged.contains(*error)) {
            tracing::warn!(error, "can't follow the tags of route tables; the known routes stay");
        }
        (before, logged) = (listed, errors);
        let every = Duration::from_millis(state.policy.timing.reconcile_interval_ms);
        let is_new = |now: &Arc<ClusterState>| {
            now.tenure.epoch != state.tenure.epoch || now.policy.selections != state.policy.selections
        };
        drop(tokio::time::timeout(every, states.wait_for(is_new)).await);
    }
}

async fn apply(control: &Control, state: &ClusterState, policy: Policy) -> Result<(), String> {
    if policy == *state.policy {
        return Ok(());
    }
    let only_in = |one: &Policy, other: &Policy, did: &str| {
        let known: BTreeSet<_> = other.routes.iter().map(|route| &route.id).collect();
        let tables: BTreeSet<_> =
            one.routes.iter().filter(|it| !known.contains(&it.id)).map(|it| it.table.as_str()).collect();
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

/// Alarms for selections that have no table, or whose tables can't be added.
pub(crate) async fn examine(ec2: &Ec2, policy: &Policy) -> Vec<Alarm> {
    let listed = list(ec2, policy).await;
    let mut alarms = Vec::new();
    for (id, tables) in &listed {
        match tables {
            Ok(tables) if tables.is_empty() => {
                alarms.push(Alarm::new(Code::TablesUnselected, id, "no route table of the VPC has its tags"))
            }
            Ok(_) => {}
            Err(error) => alarms.push(Alarm::new(Code::TablesUnselected, id, error)),
        }
    }
    if !listed.is_empty()
        && let Some(error) = updated(policy, &listed, &listed).errors().first()
    {
        alarms.push(Alarm::new(Code::TablesUnselected, &policy.cluster, &error.message));
    }
    alarms
}

/// For each selected table, what a cluster with this policy would do with it.
///
/// # Errors
/// EC2 does not list the tables of a selection.
pub(crate) async fn preview(ec2: &Ec2, policy: &Policy) -> anyhow::Result<Vec<String>> {
    let listed = list(ec2, policy).await;
    let (whole, mut lines) = (updated(policy, &listed, &listed), Vec::new());
    for selection in &policy.selections {
        let id = &selection.route.id;
        match listed.get(id) {
            Some(Err(error)) => anyhow::bail!("can't list the tables of route `{id}`: {error}"),
            Some(Ok(tables)) if !tables.is_empty() => {
                lines.extend(tables.iter().map(|table| fate(&whole, selection, table)))
            }
            _ => lines.push(format!("{id}: no route table of {} has its tags", selection.filter.vpc)),
        }
    }
    Ok(lines)
}

fn fate(whole: &Policy, selection: &Selection, table: &VpcTable) -> String {
    let route = selection.route_in(&table.id);
    let destination = Destination::parse(&route.destination).ok();
    let present = table
        .routes
        .iter()
        .find(|it| Some(&it.destination) == destination.as_ref() && it.source != Source::Propagated);
    let fate = match (whole.route_by_key(&route.key()).filter(|it| it.id != route.id), present) {
        (Some(other), _) => format!("left to route {}", other.id),
        (None, None) => format!("it has no route to {}: create one", route.destination),
        (None, Some(present)) => match whole.path_by_target(&route, &present.target) {
            Some(path) => format!("its route is on {}", path.id),
            None => format!("its route points at {}, which counts as drift", present.target),
        },
    };
    let name =
        table.name.as_ref().map(|name| format!(" ({})", arbiter_config::visible(name))).unwrap_or_default();
    format!("{}: {}{name}: {fate}", selection.route.id, table.id)
}
