//! `notify add|remove|test`.

use super::action::unknown;
use super::policy_apply::NextPolicy;
use super::policy_file::{File, in_force, parsed};
use super::{access, preview};
use crate::cli::{NotifyCommand, PolicyChangeArgs, ReceiverArgs};
use crate::client::{Admin, Kind};
use crate::exit::Exit;
use crate::failure::Failure;
use crate::session::{Session, refused};
use crate::view::who;
use arbiter_core::health::Severity;
use arbiter_core::policy::{Choice, Policy, Receiver, ReceiverKind};
use arbiter_proto::v1::change_access_request::Change;
use arbiter_proto::v1::{GetPolicyReply, GetPolicyRequest, SetSecret, TestNotificationRequest, Written};
use std::collections::BTreeSet;
use std::path::Path;

const ADD: &str = "notify add";
const REMOVE: &str = "notify remove";

pub(crate) async fn run(command: &NotifyCommand, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let written = match command {
        NotifyCommand::Add(args) => add(args, session).await?,
        NotifyCommand::Remove { receiver } => remove(receiver, session).await?,
        NotifyCommand::Test { receiver } => test(receiver, session).await?,
    };
    session.show(&written)?;
    Ok(Exit::Ok)
}

async fn add(args: &ReceiverArgs, session: &mut Session<'_, '_>) -> Result<Written, Failure> {
    session.require_admin(ADD)?;
    let request = GetPolicyRequest { asking: session.asking(), with_previous: true };
    let send = async |admin: &mut Admin, request| admin.get_policy(request).await;
    let active: GetPolicyReply = session.read(ADD, request, send).await?;

    let mut policy = parsed(&active)?;
    let kept_secrets = kept_secrets(&policy, &active);
    let receiver = put_receiver(&mut policy, args)?;
    let next = next_policy(ADD, &policy, active)?;

    match &receiver.secret {
        Some(name) if kept_secrets.contains(name) => replace_secret(name, args.kind, &next, session).await?,
        Some(name) => add_secret(name, args.kind, &next, session).await?,
        None => commit(&next, session).await?,
    }
    until_known_to_nodes(session).await?;

    let name = &receiver.name;
    let tested = test(name, session).await.map_err(|failure| Failure {
        what: format!("the receiver `{name}` now has these values, in place of any earlier ones, but its test has failed: {}", failure.what),
        hints: vec![format!(
            "run the command again with the right values, or `arbiterctl notify remove {name}`"
        )],
        ..failure
    })?;
    let says = [vec![format!("the receiver `{name}` is added")], tested.says].concat();
    Ok(Written { command: ADD.to_owned(), says, ..tested })
}

/// The secrets of the policy in force, and of the one to which a rollback returns.
fn kept_secrets(policy: &Policy, active: &GetPolicyReply) -> BTreeSet<String> {
    let toml = active.previous_toml.as_deref().unwrap_or_default();
    let previous = arbiter_config::parse_policy(Path::new("the previous policy"), toml);

    let receivers = previous.iter().flat_map(|(previous, _)| &previous.receivers).chain(&policy.receivers);
    receivers.filter_map(|receiver| receiver.secret.clone()).collect()
}

/// Nobody can read the old secret to put it back. So the leader is asked first whether it accepts the policy.
async fn replace_secret(
    name: &str,
    kind: ReceiverKind,
    next: &NextPolicy,
    session: &mut Session<'_, '_>,
) -> Result<(), Failure> {
    let secret = ask_for_secret(kind, session)?;
    if !next.diff.same {
        let change = preview::change(next.operation(false), session);
        let view = preview::ask(ADD, ADD, String::new(), change, session).await?;
        // If the leader lacks the secret, there is none to lose.
        if !view.accepted && !view.lacks_secret {
            return Err(refused(ADD, &view.refusal));
        }
    }

    set_secret(name, Some(secret), session).await?;
    commit(next, session).await.map_err(|failure| Failure {
        what: format!("the secret `{name}` is replaced, but the other values are not: {}", failure.what),
        hints: vec!["run the command again".to_owned()],
        ..failure
    })
}

/// The leader accepts no receiver without its secret. So that comes first, and goes again if the receiver is refused.
async fn add_secret(
    name: &str,
    kind: ReceiverKind,
    next: &NextPolicy,
    session: &mut Session<'_, '_>,
) -> Result<(), Failure> {
    let secret = ask_for_secret(kind, session)?;
    set_secret(name, Some(secret), session).await?;

    let Err(failure) = commit(next, session).await else { return Ok(()) };
    if failure.exit != Exit::Failed {
        return Err(failure);
    }
    session.reset_deadline();
    match set_secret(name, None, session).await {
        Ok(()) => Err(failure),
        Err(_) => Err(failure.hint(format!("the nodes keep the secret `{name}`, which no receiver uses"))),
    }
}

async fn set_secret(
    name: &str,
    secret: Option<String>,
    session: &mut Session<'_, '_>,
) -> Result<(), Failure> {
    let change = Change::SetSecret(SetSecret { name: name.to_owned(), secret });
    access::change(ADD, change, session).await.map(drop)
}

async fn commit(next: &NextPolicy, session: &mut Session<'_, '_>) -> Result<(), Failure> {
    if !next.diff.same {
        next.commit(PolicyChangeArgs::default(), session).await?;
    }
    Ok(())
}

/// Adds the receiver, or changes in an existing one what the flags name.
fn put_receiver(policy: &mut Policy, args: &ReceiverArgs) -> Result<Receiver, Failure> {
    let name = args.name.clone().unwrap_or_else(|| args.kind.word().to_owned());
    let place = policy.receivers.iter().position(|it| it.name == name).unwrap_or_else(|| {
        policy.receivers.push(Receiver {
            name: name.clone(),
            kind: args.kind,
            urgency: Severity::Warning,
            subjects: Vec::new(),
            url: None,
            secret: None,
            template: None,
            topic: None,
            command: Vec::new(),
        });
        policy.receivers.len() - 1
    });

    let receiver = &mut policy.receivers[place];
    if receiver.kind != args.kind {
        let what = format!(
            "the receiver `{name}` exists, with the kind `{}`; nothing was changed",
            receiver.kind.word()
        );
        return Err(Failure::of(what).hint("choose another name with `--name`"));
    }
    receiver.urgency = args.urgency.unwrap_or(receiver.urgency);
    receiver.url = args.url.clone().or(receiver.url.take());
    receiver.topic = args.topic.clone().or(receiver.topic.take());
    if let Some(program) = &args.program {
        receiver.command = vec![program.clone()];
    }

    let is_in_url = receiver.url.as_ref().is_some_and(|url| url.contains("{secret}"));
    if args.kind.has_secret_url() || args.kind == ReceiverKind::Pagerduty || is_in_url {
        receiver.secret.get_or_insert(name);
    }
    match missing_flag(receiver) {
        Some(flag) => Err(Failure::new(
            Exit::Usage,
            format!("the kind `{}` needs `{flag}`; nothing was changed", args.kind.word()),
        )),
        None => Ok(receiver.clone()),
    }
}

const fn missing_flag(receiver: &Receiver) -> Option<&'static str> {
    match receiver.kind {
        ReceiverKind::Webhook | ReceiverKind::Pagerduty if receiver.url.is_none() => Some("--url"),
        ReceiverKind::Sns if receiver.topic.is_none() => Some("--topic"),
        ReceiverKind::Command if receiver.command.is_empty() => Some("--program"),
        _ => None,
    }
}

fn ask_for_secret(kind: ReceiverKind, session: &mut Session<'_, '_>) -> Result<String, Failure> {
    if !kind.has_secret_url() {
        return session.read_secret("the secret");
    }

    let url = session.read_secret("the URL of the webhook")?;
    if !url.starts_with("https://") && !url.starts_with("http://") {
        return Err(Failure::of("this is no URL: it must begin with https://; nothing was changed"));
    }
    Ok(url)
}

fn next_policy(
    command: &'static str,
    policy: &Policy,
    active: GetPolicyReply,
) -> Result<NextPolicy, Failure> {
    let file = File::of(command.to_owned(), arbiter_config::render_policy(policy))?;
    let diff = file.against(active)?;
    Ok(NextPolicy { command, toml: file.text, origin: String::new(), diff })
}

/// Waits until the nodes that are heard have all that is committed now. If the time runs out, the test names the one that lags.
async fn until_known_to_nodes(session: &mut Session<'_, '_>) -> Result<(), Failure> {
    let mut status = session.status(ADD).await?;
    let index = who(&status.answered).applied;
    while status.members.iter().any(|member| member.fresh && member.applied < index)
        && session.next_poll().await
    {
        status = session.status(ADD).await?;
    }
    session.reset_deadline();
    Ok(())
}

async fn remove(name: &str, session: &mut Session<'_, '_>) -> Result<Written, Failure> {
    let active = in_force(REMOVE, session).await?;
    let mut policy = parsed(&active)?;
    let Some(place) = policy.receivers.iter().position(|it| it.name == name) else {
        return Err(unknown("receiver", name, policy.receivers.iter().map(|it| it.name.as_str())));
    };
    policy.receivers.remove(place);

    session.confirm_on_terminal(&format!("remove the receiver `{name}`"))?;
    next_policy(REMOVE, &policy, active)?.commit(PolicyChangeArgs::default(), session).await
}

async fn test(receiver: &str, session: &mut Session<'_, '_>) -> Result<Written, Failure> {
    let request = TestNotificationRequest { asking: session.asking(), receiver: receiver.to_owned() };
    // Never sent twice: people would get two messages.
    let send = async |admin: &mut Admin, request| admin.test_notification(request).await;
    let reply = session.call(&format!("notify test {receiver}"), Kind::Write, request, send).await?;

    Ok(Written {
        answered: reply.answered,
        command: "notify test".to_owned(),
        says: reply.nodes,
        ..Written::default()
    })
}
