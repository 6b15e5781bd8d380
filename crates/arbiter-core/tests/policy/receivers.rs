//! Receivers of notifications.

use crate::after;
use arbiter_core::policy::{Problem, Receiver, ReceiverKind, region_of_topic};

fn receiver(kind: ReceiverKind) -> Receiver {
    arbiter_reference::receiver("on-call", kind)
}

fn some(text: &str) -> Option<String> {
    Some(text.to_owned())
}

#[test]
fn each_kind_has_the_keys_that_it_needs() {
    let command = ["page-somebody", "--now"].map(str::to_owned).to_vec();
    let good = [
        Receiver {
            url: some("https://example.org/a?key={secret}"),
            secret: some("a"),
            ..receiver(ReceiverKind::Webhook)
        },
        Receiver { secret: some("slack"), template: some("{}"), ..receiver(ReceiverKind::Slack) },
        Receiver { topic: some("arn:aws:sns:eu-west-1:111122223333:a.fifo"), ..receiver(ReceiverKind::Sns) },
        Receiver { command, ..receiver(ReceiverKind::Command) },
    ];
    for receiver in good {
        after(|policy| policy.receivers.push(receiver), &[]);
    }
    after(
        |policy| policy.receivers = vec![receiver(ReceiverKind::Sns), receiver(ReceiverKind::Teams)],
        &[
            "error: receivers[1].name: two receivers are named `on-call` (name this one `on-call-2`, for example)",
            "error: receivers[0].topic: `topic` is missing (add the ARN of the topic)",
            "error: receivers[1].secret: `secret` is missing (add for example `secret = \"chat\"`, and write the URL into this file)",
        ],
    );
}

#[test]
fn secrets_and_programs_are_only_in_their_folder() {
    let secret_url = Receiver {
        url: some("https://example.org/T0/B0"),
        secret: some("a"),
        ..receiver(ReceiverKind::Slack)
    };
    after(
        |policy| policy.receivers.push(secret_url),
        &[
            "error: receivers[0].url: a receiver of this kind has no `url` (the URL is secret: write it into the file that `secret` names)",
        ],
    );
    let password =
        Receiver { url: some("https://anna:secret@example.org/"), ..receiver(ReceiverKind::Webhook) };
    after(
        |policy| policy.receivers.push(password),
        &[
            "error: receivers[0].url: this is not the URL of a webhook (for example `https://example.org/alerts`; a password belongs into the file that `secret` names)",
        ],
    );
    let other = Receiver { secret: some("../node.key"), ..receiver(ReceiverKind::Slack) };
    after(
        |policy| policy.receivers.push(other),
        &[
            "error: receivers[0].secret: the secret name `../node.key` must be at most 64 letters, digits, `.`, `_` and `-` (write `..-node.key`)",
        ],
    );
    let shell = Receiver { command: vec!["/bin/sh".to_owned()], ..receiver(ReceiverKind::Command) };
    after(
        |policy| policy.receivers.push(shell),
        &[
            "error: receivers[0].command: the program name `/bin/sh` must be at most 64 letters, digits, `.`, `_` and `-` (write `bin-sh`)",
        ],
    );
}

#[test]
fn topics_of_every_partition_have_a_region() {
    for (arn, region) in [
        ("arn:aws:sns:eu-west-1:111122223333:alerts", Some("eu-west-1")),
        ("arn:aws-cn:sns:cn-north-1:111122223333:alerts", Some("cn-north-1")),
        ("arn:aws-us-gov:sns:us-gov-west-1:111122223333:alerts.fifo", Some("us-gov-west-1")),
        ("arn:aws:sqs:eu-west-1:111122223333:alerts", None),
        ("arn:aws:sns:eu-west-1:111122223333:alerts:0f1e", None),
        ("alerts", None),
    ] {
        assert_eq!(region_of_topic(arn), region, "{arn}");
    }
}

#[test]
fn a_subject_must_exist_and_may_be_the_name_of_several_routes() {
    let mut policy = crate::policies::reference();
    let route = &mut policy.routes[0];
    route.id = format!("offices-{}-{}", route.table(), route.destination().replace('/', "-")).as_str().into();
    let subjects = ["offices", "tunel-1", "witness"].map(str::to_owned).to_vec();
    policy.receivers.push(Receiver { subjects, secret: some("a"), ..receiver(ReceiverKind::Slack) });
    let said = "receivers[0].subjects: `tunel-1` is no route, path, gateway or node, so nothing is told about it (write `tunnel-1`)";
    let of_subjects = |all: Vec<Problem>| {
        all.iter().map(ToString::to_string).filter(|it| it.contains("subjects")).collect::<Vec<_>>()
    };
    assert_eq!(of_subjects(policy.problems_if_new()), [format!("error: {said}")]);
    assert_eq!(
        of_subjects(policy.problems()),
        [format!("warning: {said}")],
        "a node of an upgraded cluster still starts"
    );
}
