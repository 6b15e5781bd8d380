//! What a web server's answer means. Its text never leaves this file: servers repeat the URL or the request in it, and so the secret.

use crate::host::Failure;
use arbiter_core::policy::ReceiverKind;
use arbiter_core::time::UnixMs;
use arbiter_https::Answer;
use serde_json::Value;
use std::time::UNIX_EPOCH;

/// The errors that Slack documents for incoming webhooks. An answer that is exactly one of them contains nothing else.
const SLACK_ERRORS: &[&str] = &[
    "action_prohibited",
    "channel_is_archived",
    "channel_not_found",
    "invalid_payload",
    "invalid_token",
    "no_service",
    "no_team",
    "no_text",
    "team_disabled",
];

/// The codes of the chats have at most six digits. A longer number may be something else.
const CODE_MAX: u64 = 999_999;

/// How the receiver has accepted the message. Some chats say 200 to everything, and have their own codes.
pub(super) fn accepted(kind: ReceiverKind, answer: &Answer, now: UnixMs) -> Result<String, Failure> {
    let has_codes = matches!(kind, ReceiverKind::Feishu | ReceiverKind::Dingtalk | ReceiverKind::Wecom);
    let json: Value = serde_json::from_str(&answer.body).unwrap_or_default();
    let code = ["errcode", "code", "StatusCode"].iter().find_map(|name| json.get(name)?.as_i64());
    let status = format!("status {}", answer.status);
    if (200..300).contains(&answer.status) && (!has_codes || code == Some(0)) {
        return Ok(status);
    }
    let why = match (code, SLACK_ERRORS.iter().find(|known| **known == answer.body.trim())) {
        (_, Some(error)) => format!("{status}, {error}"),
        (Some(code), _) if has_codes && code.unsigned_abs() <= CODE_MAX => {
            format!("{status}, error code {code}")
        }
        _ if answer.status == 200 => format!("{status}, but not the answer of this chat"),
        _ => status,
    };
    let retry_after_ms = answer.retry_after.as_deref().and_then(|header| wait_ms(header.trim(), now));
    Err(Failure { why, is_refusal: matches!(answer.status, 400 | 413 | 422), retry_after_ms })
}

/// `Retry-After` has seconds or a date.
fn wait_ms(header: &str, now: UnixMs) -> Option<u64> {
    if let Ok(seconds) = header.parse::<u64>() {
        return Some(seconds.saturating_mul(1_000));
    }
    let until = httpdate::parse_http_date(header).ok()?.duration_since(UNIX_EPOCH).ok()?;
    Some(UnixMs(until.as_secs().saturating_mul(1_000)).since_ms(now))
}

#[cfg(test)]
mod tests {
    use super::*;
    use ReceiverKind::{Dingtalk, Feishu, Pagerduty, Slack, Webhook, Wecom};

    #[test]
    fn only_the_status_and_known_codes_of_an_answer_are_shown() {
        for (kind, status, body, said) in [
            (Slack, 200, "ok", Ok("status 200")),
            (Slack, 403, "invalid_token", Err("status 403, invalid_token")),
            (Webhook, 404, "Cannot POST /hooks/TOKEN", Err("status 404")),
            (Webhook, 200, "posted to /hooks/TOKEN", Ok("status 200")),
            (Pagerduty, 202, r#"{"status":"success"}"#, Ok("status 202")),
            (Feishu, 200, r#"{"StatusCode":0,"StatusMessage":"success"}"#, Ok("status 200")),
            (Feishu, 200, r#"{"code":19024,"msg":"TOKEN"}"#, Err("status 200, error code 19024")),
            (Dingtalk, 200, r#"{"errcode":0,"errmsg":"ok"}"#, Ok("status 200")),
            (Dingtalk, 200, r#"{"errcode":310000,"errmsg":"TOKEN"}"#, Err("status 200, error code 310000")),
            (Wecom, 200, "a proxy's page", Err("status 200, but not the answer of this chat")),
        ] {
            let answer = Answer { status, body: body.to_owned(), retry_after: None };
            let found = accepted(kind, &answer, UnixMs(0)).map_err(|failure| failure.why);
            assert_eq!(found.as_deref().map_err(String::as_str), said, "{body}");
        }
    }

    #[test]
    fn the_wait_is_read_as_seconds_and_as_a_date() {
        let headers = ["30", "Thu, 01 Jan 1970 00:02:00 GMT", "soon"];
        assert_eq!(headers.map(|it| wait_ms(it, UnixMs(0))), [Some(30_000), Some(120_000), None]);
    }
}
