//! The preview of a change: what it would do.

use super::events::{action_subject, action_text};
use super::long_work::LongWork;
use super::{member_change, operation};
use crate::compat;
use crate::selected_tables::SelectedTables;
use crate::unmanaged_routes;
use arbiter_control::Snapshot;
use arbiter_core::command::{Applied, Operation};
use arbiter_core::ids::{NodeId, PathId};
use arbiter_core::plan::{Preview, Step};
use arbiter_core::policy::Policy;
use arbiter_core::return_path::Asymmetry;
use arbiter_core::time::HumanMs;
use arbiter_core::words::name_list;
use arbiter_ec2::Ec2;
use arbiter_notify::channel::Channels;
use arbiter_proto::v1;
use arbiter_proto::v1::preview_request::Change;
use arbiter_raft::RaftNode;
use member_change::node_of;
use std::collections::BTreeMap;
use std::sync::Arc;
use tonic::Status;

/// So many routes are named in a caution; the rest is counted.
const ROUTES_NAMED: usize = 3;

/// The preview of one change. The caller adds which node answers.
pub(super) async fn reply(
    snapshot: Snapshot,
    raft: &RaftNode,
    change: Option<Change>,
    work: &LongWork,
    tables: &SelectedTables,
    ec2: Option<Arc<Ec2>>,
    channels: &Channels,
) -> Result<v1::PreviewReply, Status> {
    match change {
        Some(Change::HandOver(request)) => hand_over(&snapshot, &request.to),
        Some(Change::RevokeNode(name)) => {
            let revocation = member_change::preview_revocation(&snapshot, raft, &name)?;
            let mut reply = reply_of(&snapshot.state.policy, revocation.preview);
            reply.cautions.extend(revocation.caution);
            Ok(reply)
        }
        Some(Change::Operate(request)) if member_change::is_change(request.operation.as_ref()) => {
            member_change::preview(&snapshot, raft, request.operation)
        }
        Some(Change::Operate(request)) => {
            let terms = operation::terms(request.operation.as_ref());
            let operation = work.run(move || operation::read(request.operation)).await??;
            let operation = operation::fitted_to(operation, &snapshot.state);
            let operation = compat::for_rules(operation, snapshot.state.rules_version)?;
            operation::check_cluster_name(&operation, raft.cluster_name())?;
            operation::check_ids(&operation, terms.as_ref(), &snapshot.state, ec2.as_deref()).await?;
            if let Err(refusal) = operation::judged(&snapshot, operation.clone(), terms, channels) {
                return Ok(v1::PreviewReply { refusal: refusal.to_string(), ..v1::PreviewReply::default() });
            }
            let costs = match &operation {
                Operation::Drill { route } => {
                    arbiter_maintenance::drill::costs(&snapshot.state.policy, route)
                }
                _ => Vec::new(),
            };
            let (operation, of_tables) = tables.complete(operation, &snapshot.state).await;
            let (policy, asked) = (Arc::clone(&snapshot.state.policy), operation.clone());
            // With a thousand routes this takes as long as some tens of plans.
            let previewed =
                work.run(move || reply_of(&snapshot.state.policy, snapshot.preview(&request.by, operation)));
            let mut reply = previewed.await?;
            reply.cautions.extend(of_tables);
            reply.cautions.extend(costs.into_iter().filter(|_| reply.accepted));
            if let Some(ec2) = ec2.filter(|_| reply.accepted) {
                reply.cautions.extend(unmanaged_routes::caution(&ec2, &policy, &asked).await);
            }
            Ok(reply)
        }
        None => Err(Status::invalid_argument("no change, or one that this node's version does not support")),
    }
}

fn reply_of(policy: &Policy, preview: Preview) -> v1::PreviewReply {
    let step = |step: Step| v1::PreviewStep {
        subject: action_subject(&step.action),
        action: action_text(policy, &step.action),
        from: name(step.from),
        cause: step.cause.to_string(),
        reasons: step.reasons,
    };
    let refusal = match preview.answer {
        Applied::Refused(refusal) => refusal.to_string(),
        _ => String::new(),
    };
    let route = |(id, view): (arbiter_core::ids::RouteId, arbiter_core::plan::RouteView)| v1::PreviewRoute {
        id: id.0,
        committed: name(view.committed),
        desired: name(view.desired),
        why: view.why,
    };
    let held = preview.held.iter().map(|held| format!("no route moves now: {held}"));
    let cautions = held.chain(say_asymmetries(&preview.asymmetric)).collect();
    v1::PreviewReply {
        accepted: refusal.is_empty(),
        refusal,
        follows: preview.follows.into_iter().map(step).collect(),
        prevents: preview.prevents.into_iter().map(step).collect(),
        routes: preview.routes.into_iter().map(route).collect(),
        quiet: Some(preview.quiet),
        start_to_come: preview.start_to_come.map(|gateway| gateway.0).unwrap_or_default(),
        cautions,
        ..v1::PreviewReply::default()
    }
}

/// One caution for all routes that have the same paths and reason.
fn say_asymmetries(asymmetric: &[Asymmetry]) -> impl Iterator<Item = String> {
    let mut groups: BTreeMap<_, Vec<&str>> = BTreeMap::new();
    for Asymmetry { route, used, answers_take, why } in asymmetric {
        groups.entry((used, answers_take, why)).or_default().push(route.as_str());
    }

    groups.into_iter().map(|((used, answers_take, why), routes)| {
        let routes = name_list(routes.into_iter(), ROUTES_NAMED);
        format!(
            "{routes} would use {used}, and the site may go on replying through {answers_take}: {why}. A stateful firewall \
             drops such replies"
        )
    })
}

fn name(path: Option<PathId>) -> String {
    path.map(|path| path.0).unwrap_or_default()
}

fn hand_over(snapshot: &Snapshot, name: &str) -> Result<v1::PreviewReply, Status> {
    let node = node_of(&snapshot.state.policy, name)?;
    if snapshot.view.leader == Some(node.id) {
        let cautions = vec![format!("{name} is the leader already: this changes nothing")];
        return Ok(v1::PreviewReply { accepted: true, cautions, ..v1::PreviewReply::default() });
    }
    let refusal = match snapshot.view.voters.contains(&node.id) {
        true => String::new(),
        false => format!("{name} is not a voter"),
    };
    let accepted = refusal.is_empty();
    let cautions = if accepted { cautions(snapshot, node.id, name) } else { Vec::new() };
    Ok(v1::PreviewReply { accepted, refusal, cautions, ..v1::PreviewReply::default() })
}

/// Why the node may fail to become leader, or be a bad one.
fn cautions(snapshot: &Snapshot, node: NodeId, name: &str) -> Vec<String> {
    let mut cautions = Vec::new();
    if !snapshot.is_fresh(node) {
        cautions.push(format!("{name} sends no reports: the transfer will probably fail"));
    }
    let limit_ms = snapshot.state.policy.timing.observation_stale_after_ms();
    match snapshot.report_of(node).and_then(|(report, _)| report.describe_ok_age_ms) {
        Some(age_ms) if age_ms <= limit_ms => {}
        Some(age_ms) => cautions.push(format!("{name} last read EC2 {} ago", HumanMs(age_ms))),
        None => cautions.push(format!("{name} has never read EC2")),
    }
    if !snapshot.state.unsettled.is_empty() {
        cautions.push("some calls are unsettled: the new leader may have to wait for them".to_owned());
    }
    cautions
}
