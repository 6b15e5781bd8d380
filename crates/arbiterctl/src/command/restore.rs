//! `restore FILE`: restores the policy and the overrides from a backup, step by step.

use super::undoing::{self, Since};
use super::{backup_file, policy_file, preview};
use crate::cli::RestoreArgs;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::session::{Session, refused, request_id};
use crate::view::{self, who};
use arbiter_core::policy::Policy;
use arbiter_core::time::{HumanMs, Utc};
use arbiter_proto::v1::operate_request::Operation;
use arbiter_proto::v1::{
    self, Backup, Change, GetPolicyReply, PolicyEdit, RestoreStep, Restored, RouteOverride,
};
use std::path::Path;

struct Step {
    does: String,
    operation: Operation,
}

pub(crate) async fn run(args: &RestoreArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let name = "restore";
    let (file, mut backup) = (args.file.display().to_string(), backup_file::read(&args.file)?);
    let policy_of = |toml: &str| policy_file::File::of(format!("the policy in {file}"), toml.to_owned());
    let mut policy_file = policy_of(&backup.toml)?;
    let now = view::backup(&session.status(name).await?);
    if now.cluster != backup.cluster && !args.other_cluster {
        let what = format!("{file} is a backup of `{}`, and this is `{}`", backup.cluster, now.cluster);
        return Err(Failure::new(Exit::Failed, what + "; nothing was changed").hint(
            "`--other-cluster` restores it anyway, with the routes, route tables and gateways of the backup",
        ));
    }
    if now.cluster != backup.cluster {
        backup.toml = with_name(backup.toml, &now.cluster);
        policy_file = policy_of(&backup.toml)?;
    }

    let active = policy_file::in_force(name, session).await?;
    let kept = keep_later_changes(&mut policy_file.policy, &backup, &active, session).await?;
    if !kept.is_empty() {
        backup.toml = arbiter_config::render_policy(&policy_file.policy);
    }
    let last_edit = active.edit.clone();
    let difference = policy_file.against(active)?;
    show_cautions(last_edit, &difference.changes, session);

    let applied = (!difference.same).then(|| difference.policy_version.saturating_add(1));
    let steps = steps(&backup, &now, applied);
    check_policy(name, &steps, session).await?;

    let mut view = Restored {
        answered: now.answered.clone(),
        file: file.clone(),
        taken_wall_ms: who(&backup.answered).wall_ms,
        steps: steps.iter().map(|step| RestoreStep { does: step.does.clone(), index: None }).collect(),
        changes: difference.changes,
        stays: [kept, stays(&backup, &now)].concat(),
        dry_run: args.dry_run,
    };
    if args.dry_run || steps.is_empty() {
        session.show(&view)?;
        return Ok(Exit::Ok);
    }
    if applied.is_some() {
        session.require_admin(name)?;
    }
    if !args.yes {
        let all: Vec<&str> = steps.iter().map(|step| step.does.as_str()).collect();
        let taken = Utc(who(&backup.answered).wall_ms);
        session.confirm(&format!("restore {} from {file} of {taken}: {}", now.cluster, all.join("; ")))?;
    }
    let (count, mut done) = (steps.len(), Vec::new());
    for (number, (step, shown)) in steps.into_iter().zip(&mut view.steps).enumerate() {
        // Each step gets the full time limit, because there can be an election between two steps.
        session.reset_deadline();
        let sent = match request_id() {
            Ok(id) => session.operate(name, &id, step.operation).await,
            Err(failure) => Err(failure),
        };
        let reply = sent.map_err(|failure| {
            let place = format!("step {} of {count} ({})", number + 1, step.does);
            stopped(failure, &place, &done, &file)
        })?;
        done.push(step.does);
        shown.index = Some(reply.index);
        view.answered = reply.answered;
    }
    session.show(&view)?;
    Ok(Exit::Ok)
}

/// Gives the backup's policy the receivers and the instances that have come since. Returns them in words.
async fn keep_later_changes(
    policy: &mut Policy,
    backup: &Backup,
    active: &GetPolicyReply,
    session: &mut Session<'_, '_>,
) -> Result<Vec<String>, Failure> {
    let since = Since::WallMs(who(&backup.answered).wall_ms);
    let mut kept = undoing::keep_replacements("restore", policy, since, active, session).await?;
    kept.extend(undoing::keep_receivers(policy, &policy_file::parsed(active)?));
    Ok(kept)
}

/// Before the question. The result lists all changes, also in JSON.
fn show_cautions(last_edit: Option<PolicyEdit>, changes: &[Change], session: &mut Session<'_, '_>) {
    let undone = last_edit.and_then(|edit| undoing::may_undo(&edit, changes));
    for caution in undone.into_iter().chain(undoing::cautions(changes)) {
        session.progress(&format!("caution: {caution}"));
    }
}

/// Asks the leader before the first step. Otherwise a refused policy would leave the cluster paused, and a dry run would not show it.
async fn check_policy(
    name: &'static str,
    steps: &[Step],
    session: &mut Session<'_, '_>,
) -> Result<(), Failure> {
    let Some(step) = steps.iter().find(|step| matches!(step.operation, Operation::ApplyPolicy(_))) else {
        return Ok(());
    };

    let change = preview::change(step.operation.clone(), session);
    match preview::ask(name, name, String::new(), change, session).await {
        Ok(view) if !view.accepted => Err(refused(name, &view.refusal)),
        // Without a preview, the step itself reports what is wrong.
        Ok(_) | Err(_) => Ok(()),
    }
}

/// The policy with the name of this cluster: its certificates and data directories have it, too.
fn with_name(toml: String, cluster: &str) -> String {
    match arbiter_config::parse_policy(Path::new("backup"), &toml) {
        Ok((policy, _)) => arbiter_config::render_policy(&Policy { cluster: cluster.to_owned(), ..policy }),
        // It was read before.
        Err(_) => toml,
    }
}

/// The failure of a step. It says what the steps before it have changed.
fn stopped(failure: Failure, place: &str, done: &[String], file: &str) -> Failure {
    if done.is_empty() {
        let hint = format!("`arbiterctl restore {file}` tries it again");
        return Failure { what: format!("{place}: {}", failure.what), ..failure }.hint(hint);
    }
    // What failed says that nothing was changed, and means this step.
    let why = failure.what.replace("nothing was changed", "this step changed nothing");
    let what = format!("{place}: {why}; the steps before it ARE done: {}", done.join("; "));
    let hint = format!("`arbiterctl restore {file}` continues with the rest");
    Failure { what, hints: vec![hint], ..failure }
}

/// The steps for what is not in force yet. Observe mode and the pause come first: the new policy can have other paths for
/// the routes, and they should not move twice.
fn steps(backup: &Backup, now: &Backup, policy_version: Option<u64>) -> Vec<Step> {
    let mut steps = Vec::new();
    let mut step = |does: String, operation| steps.push(Step { does, operation });
    if backup.mode == "observe" && now.mode != "observe" {
        step("set the mode to observe".to_owned(), Operation::SetMode(v1::SetMode { observe: true }));
    }
    if let (Some(pause), None) = (&backup.pause, &now.pause)
        && let Some(left) = left(pause.left_ms, backup, now)
    {
        let until =
            left.map_or_else(|| "until `arbiterctl resume`".to_owned(), |ms| format!("for {}", HumanMs(ms)));
        let operation = v1::PauseCluster { reason: pause.reason.clone(), for_ms: left };
        step(format!("pause {until}: {}", pause.reason), Operation::Pause(operation));
    }
    if let Some(version) = policy_version {
        let does =
            format!("policy version {version}, as version {} was in the backup", backup.policy_version);
        step(
            does,
            Operation::ApplyPolicy(v1::ApplyPolicy {
                version,
                toml: backup.toml.clone(),
                force: true,
                ..Default::default()
            }),
        );
    }
    for drain in &backup.drains {
        let (gateway, reason) = (drain.gateway.clone(), drain.reason.clone());
        let does = format!("drain {gateway} ({reason})");
        match left(drain.left_ms, backup, now).filter(|_| now.drains.iter().all(|it| it.gateway != gateway)) {
            Some(Some(for_ms)) => step(
                format!("{does} for {}", HumanMs(for_ms)),
                Operation::DrainFor(v1::DrainFor { gateway, reason, for_ms }),
            ),
            Some(None) => step(does, Operation::Drain(v1::Drain { gateway, reason })),
            None => {}
        }
    }
    for RouteOverride { route, path, reason } in missing(&backup.pins, &now.pins) {
        let operation = v1::Pin { route: route.clone(), path: path.clone(), reason: reason.clone() };
        step(format!("pin {route} to {path}"), Operation::Pin(operation));
    }
    for RouteOverride { route, path, reason } in missing(&backup.switchovers, &now.switchovers) {
        let operation = v1::Switchover { route: route.clone(), path: path.clone(), reason: reason.clone() };
        step(format!("move {route} to {path}"), Operation::Switchover(operation));
    }
    steps
}

fn missing<'a>(
    wanted: &'a [RouteOverride],
    there: &'a [RouteOverride],
) -> impl Iterator<Item = &'a RouteOverride> {
    wanted.iter().filter(|it| !there.iter().any(|other| other.route == it.route && other.path == it.path))
}

/// The rest of a pause or a drain: `Some(None)` without an end, `None` if its time is over.
fn left(left_ms: Option<u64>, backup: &Backup, now: &Backup) -> Option<Option<u64>> {
    let Some(left) = left_ms else { return Some(None) };
    let since = who(&now.answered).wall_ms.saturating_sub(who(&backup.answered).wall_ms);
    left.checked_sub(since).filter(|left| *left > 0).map(Some)
}

/// What is in force but not in the backup. A restore does not undo later decisions of operators.
fn stays(backup: &Backup, now: &Backup) -> Vec<String> {
    let mut stays = Vec::new();
    if let (Some(pause), None) = (&now.pause, &backup.pause) {
        stays.push(format!("the pause ({}); `arbiterctl resume` ends it", pause.reason));
    }
    if now.mode == "observe" && backup.mode != "observe" {
        stays.push("observe mode; `arbiterctl mode act` ends it".to_owned());
    }
    let undrained = |gateway: &str| backup.drains.iter().all(|drain| drain.gateway != gateway);
    for drain in now.drains.iter().filter(|drain| undrained(&drain.gateway)) {
        stays.push(format!("the drain of {}; `arbiterctl undrain {}` ends it", drain.gateway, drain.gateway));
    }
    let free = |list: &[RouteOverride], route: &str| list.iter().all(|it| it.route != route);
    for RouteOverride { route, path, .. } in now.pins.iter().filter(|it| free(&backup.pins, &it.route)) {
        stays.push(format!("the pin of {route} to {path}; `arbiterctl unpin {route}` ends it"));
    }
    for moved in now.switchovers.iter().filter(|it| free(&backup.switchovers, &it.route)) {
        stays.push(format!("the switchover of {} to {}", moved.route, moved.path));
    }
    stays
}
