//! `[[notify]]`.

use crate::keys::{Holds::*, Key, keys};
use crate::reader::Table;
use crate::writer::Page;
use arbiter_core::health::Severity;
use arbiter_core::policy::{Choice, Policy, Receiver, ReceiverKind};

keys! {
    /// A receiver of notifications: it gets one message when a problem has lasted for some seconds, and one when it is over.
    /// [notifications.md](notifications.md) has an example for each kind.
    "[[notify]]";
    /// The receiver's name. `arbiterctl notify test NAME` sends it a message.
    NAME = Key::new("name", Text, "on-call").required();
    /// How the receiver gets its messages.
    KIND = Key::word::<ReceiverKind>("kind");
    /// The lowest urgency of which the receiver is told.
    URGENCY = Key::word::<Severity>("urgency");
    /// Tell the receiver only of these routes, paths, gateways and nodes.
    SUBJECTS = Key::new("subjects", Texts, "[\"private-1\", \"tunnel-1\"]").or("all");
    /// The URL to which messages are posted. `{secret}` in it stands for the secret.
    URL = Key::new("url", Form("the URL of a webhook"), "https://example.org/alerts")
        .or("none; required for `webhook` and `pagerduty`");
    /// The name of the file with the secret. It is in the directory `notify` beside this file, on each node. Without such a file, the
    /// environment variable `ARBITER_NOTIFY_…` with this name in capitals counts. For Slack, Teams, Feishu, DingTalk and WeCom, the
    /// secret is the whole URL.
    SECRET = Key::new("secret", Text, "slack").or("none; required for all chats and for `pagerduty`");
    /// The JSON that is posted, instead of that of the kind. Fields such as `{text}` and `{urgency}` are replaced.
    TEMPLATE = Key::new("template", Text, "{ \"message\": \"{text}\" }").or("that of the kind");
    /// The ARN of the SNS topic. The nodes' role needs `sns:Publish` on it.
    TOPIC = Key::new("topic", Form("the ARN of an SNS topic"), "arn:aws-cn:sns:cn-north-1:111122223333:alerts")
        .or("none; required for `sns`");
    /// The program, and its arguments. It is in the directory `notify` beside this file, on each node, and gets the message as JSON on
    /// standard input.
    COMMAND = Key::new("command", Texts, "[\"page-somebody\"]").or("none; required for `command`");
}

pub(super) fn read(root: &mut Table<'_, '_>) -> Vec<Receiver> {
    let (section, mut receivers) = (section(), Vec::new());
    for (i, raw) in root.tables("notify").into_iter().enumerate() {
        let mut table = Table::open(root.context, raw, &section, &format!("receivers[{i}]"));
        let owned = |text: Option<&str>| text.map(str::to_owned);
        let texts = |texts: Option<Vec<&str>>| texts.into_iter().flatten().map(str::to_owned).collect();
        receivers.push(Receiver {
            name: table.name(NAME),
            kind: table.choice(KIND),
            urgency: table.choice(URGENCY),
            subjects: texts(table.texts(SUBJECTS)),
            url: owned(table.text(URL)),
            secret: owned(table.text(SECRET)),
            template: template(&mut table),
            topic: owned(table.text(TOPIC)),
            command: texts(table.texts(COMMAND)),
        });
    }
    receivers
}

fn template(table: &mut Table<'_, '_>) -> Option<String> {
    let text = table.text(TEMPLATE)?;
    if let Err(error) = serde_json::from_str::<serde_json::Value>(text) {
        let help = format!("for example `{} = '{}'`", TEMPLATE.name, TEMPLATE.example);
        table.error(TEMPLATE.field, format!("the template is not valid JSON: {error}"), help);
    }
    Some(text.to_owned())
}

pub(super) fn write(policy: &Policy, page: &mut Page) {
    for receiver in &policy.receivers {
        page.table("[[notify]]");
        page.text(NAME, &receiver.name);
        page.text(KIND, receiver.kind.word());
        page.text(URGENCY, receiver.urgency.word());
        if !receiver.subjects.is_empty() {
            page.texts(SUBJECTS, &receiver.subjects);
        }
        page.some(URL, receiver.url.as_ref());
        page.some(SECRET, receiver.secret.as_ref());
        page.some(TEMPLATE, receiver.template.as_ref());
        page.some(TOPIC, receiver.topic.as_ref());
        if !receiver.command.is_empty() {
            page.texts(COMMAND, &receiver.command);
        }
    }
}
