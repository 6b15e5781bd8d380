//! The JSON that is posted.

use crate::message::Message;
use arbiter_core::policy::{Receiver, ReceiverKind};
use serde_json::Value;

/// The template of a kind. Chats get the text in a form in which they look for no markup, so that nobody can mention people or hide a link
/// with the reason of a pause.
const fn ready(kind: ReceiverKind) -> &'static str {
    match kind {
        ReceiverKind::Slack => r#"{"text": "{text}", "mrkdwn": false}"#,
        ReceiverKind::Teams => {
            r#"{"type": "message", "attachments": [{"contentType": "application/vnd.microsoft.card.adaptive", "content": {
                "type": "AdaptiveCard", "version": "1.4", "body": [
                    {"type": "RichTextBlock", "inlines": [{"type": "TextRun", "text": "{title}", "weight": "Bolder"}]},
                    {"type": "RichTextBlock", "inlines": [{"type": "TextRun", "text": "{body}"}]}
                ]}}]}"#
        }
        ReceiverKind::Pagerduty => {
            r#"{"routing_key": "{secret}", "event_action": "{action}", "dedup_key": "{cluster}: {key}", "payload": {
                "summary": "{title}", "source": "{cluster}", "timestamp": "{timestamp}",
                "severity": "{urgency}", "component": "{subject}", "class": "{code}",
                "custom_details": {"detail": "{detail}", "effect": "{effect}", "next": "{advice}", "more": "{more}", "id": "{id}"}}}"#
        }
        ReceiverKind::Feishu => {
            r#"{"msg_type": "interactive", "card": {"header": {"title": {"tag": "plain_text", "content": "{title}"}},
                "elements": [{"tag": "div", "text": {"tag": "plain_text", "content": "{text}"}}]}}"#
        }
        ReceiverKind::Dingtalk | ReceiverKind::Wecom => {
            r#"{"msgtype": "text", "text": {"content": "{text}"}}"#
        }
        ReceiverKind::Webhook | ReceiverKind::Sns | ReceiverKind::Command => {
            r#"{"id": "{id}", "key": "{key}", "state": "{state}", "urgency": "{urgency}", "code": "{code}", "subject": "{subject}",
                "cluster": "{cluster}", "title": "{title}", "detail": "{detail}", "effect": "{effect}", "advice": "{advice}", "more": "{more}",
                "since": "{since}", "time": "{time}", "text": "{text}"}"#
        }
    }
}

/// The JSON for a receiver. `secret` is empty if there is none.
pub(super) fn render(receiver: &Receiver, message: &Message, secret: &str) -> Result<Value, String> {
    let template = receiver.template.as_deref().unwrap_or_else(|| ready(receiver.kind));
    let mut json: Value =
        serde_json::from_str(template).map_err(|error| format!("the template is not valid JSON: {error}"))?;
    fill(&mut json, &|name| Some(without_markup(receiver.kind, message.field(name)?)), secret);
    Ok(json)
}

/// Slack looks for links and mentions such as `<!channel>` in every text. WeCom looks for `<@name>`, and has no way to escape it.
fn without_markup(kind: ReceiverKind, text: String) -> String {
    match kind {
        ReceiverKind::Slack => text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;"),
        ReceiverKind::Wecom => text.replace("<@", "< @").replace("<a ", "< a "),
        _ => text,
    }
}

fn fill(json: &mut Value, field: &impl Fn(&str) -> Option<String>, secret: &str) {
    match json {
        Value::String(text) => {
            *text = filled(text, |name| if name == "secret" { Some(secret.to_owned()) } else { field(name) });
        }
        Value::Array(items) => items.iter_mut().for_each(|item| fill(item, field, secret)),
        Value::Object(fields) => fields.values_mut().for_each(|value| fill(value, field, secret)),
        _ => {}
    }
}

/// Replaces `{name}` once, from left to right. So a field that contains `{secret}` stays as it is.
pub(super) fn filled(template: &str, field: impl Fn(&str) -> Option<String>) -> String {
    let (mut text, mut rest) = (String::new(), template);
    while let Some((before, after)) = rest.split_once('{') {
        text.push_str(before);
        match after.split_once('}').and_then(|(name, after)| Some((field(name)?, after))) {
            Some((value, after)) => {
                text.push_str(&value);
                rest = after;
            }
            None => {
                text.push('{');
                rest = after;
            }
        }
    }
    text + rest
}

#[cfg(test)]
mod tests {
    use super::*;
    use arbiter_core::policy::Choice;

    fn receiver(kind: ReceiverKind) -> Receiver {
        arbiter_reference::receiver("r", kind)
    }

    /// What somebody could write as the reason of a pause.
    const REASON: &str =
        "\"}, {\"x\": <!channel> <@all> {secret} <at user_id=\"all\"> \\ [a](https://example.org) & 午";

    #[test]
    fn the_text_of_users_stays_text_in_every_format() {
        let message = Message { title: REASON.to_owned(), ..Message::default() };
        for (kind, word, _) in ReceiverKind::ALL {
            let json = render(&receiver(*kind), &message, "s3cret").unwrap();
            let mut texts = Vec::new();
            collect(&json, &mut texts);
            let expected = without_markup(*kind, REASON.to_owned());
            assert!(texts.iter().any(|text| text.starts_with(&expected)), "{word}: {json}");
            assert_eq!(
                json.to_string().contains("s3cret"),
                *kind == ReceiverKind::Pagerduty,
                "{word}: {json}"
            );
        }
        assert!(!without_markup(ReceiverKind::Slack, REASON.to_owned()).contains('<'));
        assert!(!without_markup(ReceiverKind::Wecom, REASON.to_owned()).contains("<@"));
    }

    fn collect(json: &Value, texts: &mut Vec<String>) {
        match json {
            Value::String(text) => texts.push(text.clone()),
            Value::Array(items) => items.iter().for_each(|item| collect(item, texts)),
            Value::Object(fields) => fields.values().for_each(|value| collect(value, texts)),
            _ => {}
        }
    }

    #[test]
    fn a_template_of_the_policy_replaces_that_of_the_kind() {
        let template = Some(r#"{"a": ["{urgency} {unknown} {", "{secret}"], "b": 1}"#.to_owned());
        let receiver = Receiver { template, ..receiver(ReceiverKind::Webhook) };
        let message = Message { is_critical: true, ..Message::default() };
        let made = render(&receiver, &message, "key").unwrap().to_string();
        assert_eq!(made, r#"{"a":["critical {unknown} {","key"],"b":1}"#);
    }

    #[test]
    fn pagerduty_gets_the_time_of_the_event() {
        let message = Message { time: arbiter_core::time::UnixMs(1_767_225_600_000), ..Message::default() };
        let made = render(&receiver(ReceiverKind::Pagerduty), &message, "key").unwrap();
        assert_eq!(made["payload"]["timestamp"], "2026-01-01T00:00:00Z");
    }
}
