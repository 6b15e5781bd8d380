//! Receivers of notifications.

use super::super::{Policy, Receiver, ReceiverKind};
use super::findings::{Findings, SUGGESTIONS_MAX};
use super::names::{named, typeable};
use super::suggestion;
use std::collections::BTreeSet;

/// The leader has a task for each, and the state says how far each one is.
const RECEIVERS_MAX: usize = 20;

pub(super) fn check(policy: &Policy, findings: &mut Findings) {
    let count = policy.receivers.len();
    if count > RECEIVERS_MAX {
        let message = format!("{count} receivers of notifications are too many");
        return findings.error("receivers", message, format!("at most {RECEIVERS_MAX}"));
    }
    named(findings, "receivers", "name", "receiver", policy.receivers.iter().map(|it| it.name.as_str()));
    for (i, receiver) in policy.receivers.iter().enumerate() {
        let mut wrong = |field: &str, message: String, help: &str| {
            findings.error(format!("receivers[{i}].{field}"), message, help);
        };
        for (field, message, help) in wrong_keys(receiver) {
            wrong(field, message, help);
        }
        // The message does not repeat it: it could contain a password.
        if receiver.url.as_ref().is_some_and(|url| !is_url(url)) {
            let help = "for example `https://example.org/alerts`; a password belongs into the file that `secret` names";
            wrong("url", "this is not the URL of a webhook".to_owned(), help);
        }
        if let Some(topic) = receiver.topic.as_ref().filter(|topic| region_of_topic(topic).is_none()) {
            let help = "for example `arn:aws-cn:sns:cn-north-1:111122223333:alerts`";
            wrong("topic", format!("`{topic}` is not the ARN of an SNS topic"), help);
        }
        // Both are files in a directory that only root fills. So nobody can read another file or run another program by a new policy.
        if let Some(secret) = &receiver.secret {
            typeable(findings, &format!("receivers[{i}].secret"), "secret", secret);
        }
        if let Some(program) = receiver.command.first() {
            typeable(findings, &format!("receivers[{i}].command"), "program", program);
        }
    }
    subjects(policy, findings);
}

/// A receiver that asks for a wrong name would never hear anything.
fn subjects(policy: &Policy, findings: &mut Findings) {
    if policy.receivers.iter().all(|receiver| receiver.subjects.is_empty()) {
        return;
    }
    let routes = policy.routes.iter().chain(policy.selections.iter().map(|selection| &selection.route));
    let known: BTreeSet<&str> = (routes.flat_map(|route| route.names()))
        .chain(policy.paths.iter().map(|path| path.id.as_str()))
        .chain(policy.gateways.iter().map(|gateway| gateway.id.as_str()))
        .chain(policy.nodes.iter().map(|node| node.name.as_str()))
        .collect();
    // A file does not list the tables that tags select.
    let is_selected = |name: &str| {
        let has_it = |id: &str| name.strip_prefix(id).is_some_and(|table| table.starts_with("-rtb-"));
        policy.selections.iter().any(|selection| has_it(selection.route.id.as_str()))
    };
    for (i, receiver) in policy.receivers.iter().enumerate() {
        let wrong =
            receiver.subjects.iter().filter(|name| !known.contains(name.as_str()) && !is_selected(name));
        for name in wrong.take(SUGGESTIONS_MAX) {
            let message = format!("`{name}` is no route, path, gateway or node, so nothing is told about it");
            findings.error_if_new(
                format!("receivers[{i}].subjects"),
                message,
                suggestion(name, known.iter().copied()),
            );
        }
    }
}

/// The keys that the kind of receiver needs and are missing, and those that it can't have.
fn wrong_keys(receiver: &Receiver) -> Vec<(&'static str, String, &'static str)> {
    let Receiver { kind, url, secret, template, topic, command, .. } = receiver;
    let mut wrong = Vec::new();
    let mut needs = |key, is_there: bool, help| {
        if !is_there {
            wrong.push((key, format!("`{key}` is missing"), help));
        }
    };
    match kind {
        ReceiverKind::Webhook => needs("url", url.is_some(), "add `url = \"https://example.org/alerts\"`"),
        ReceiverKind::Pagerduty => {
            needs("url", url.is_some(), "add the URL of PagerDuty's Events API v2 for your region");
            needs(
                "secret",
                secret.is_some(),
                "add `secret = \"pagerduty\"`, and write the integration key into this file",
            );
        }
        ReceiverKind::Sns => {
            needs("topic", topic.is_some(), "add the ARN of the topic");
        }
        ReceiverKind::Command => needs("command", !command.is_empty(), "add `command = [\"page-somebody\"]`"),
        _ => needs(
            "secret",
            secret.is_some(),
            "add for example `secret = \"chat\"`, and write the URL into this file",
        ),
    }
    let mut forbids = |key, is_there: bool, help| {
        if is_there {
            wrong.push((key, format!("a receiver of this kind has no `{key}`"), help));
        }
    };
    forbids("url", url.is_some() && !kind.is_web(), "leave it out");
    forbids(
        "url",
        url.is_some() && kind.has_secret_url(),
        "the URL is secret: write it into the file that `secret` names",
    );
    forbids("secret", secret.is_some() && !kind.is_web(), "leave it out");
    forbids("template", template.is_some() && !kind.is_web(), "leave it out");
    forbids(
        "topic",
        topic.is_some() && *kind != ReceiverKind::Sns,
        "leave it out, or write `kind = \"sns\"`",
    );
    forbids(
        "command",
        !command.is_empty() && *kind != ReceiverKind::Command,
        "leave it out, or write `kind = \"command\"`",
    );
    wrong
}

/// Whether it is a URL without a password, which would be in the log.
fn is_url(url: &str) -> bool {
    let rest = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://"));
    rest.is_some_and(|rest| {
        let host = rest.split(['/', '?']).next().unwrap_or_default();
        !host.is_empty()
            && !host.contains('@')
            && url.is_ascii()
            && !url.contains(|c: char| c.is_whitespace() || c.is_control())
    })
}

/// The region in the ARN of a topic. `None` if it is not the ARN of a topic.
pub fn region_of_topic(arn: &str) -> Option<&str> {
    let parts: Vec<&str> = arn.split(':').collect();
    match parts.as_slice() {
        ["arn", partition, "sns", region, account, name] => {
            let is_plain = |text: &&&str| {
                !text.is_empty()
                    && text.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'))
            };
            [partition, region, account, name].iter().all(is_plain).then_some(*region)
        }
        _ => None,
    }
}
