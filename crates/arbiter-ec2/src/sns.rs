//! Publishes messages to SNS topics. They are rare, so each has a client of its own, and nothing is kept for the next one.

use crate::connect;
use crate::endpoint::ApiEndpoint;
use crate::settings::Settings;
use arbiter_https::error_chain;
use arbiter_https::names::Names;
use arbiter_https::proxy::Proxy;
use aws_sdk_sns::error::ProvideErrorMetadata;
use futures::future::BoxFuture;
use std::time::Duration;

/// The longest id of a group that SNS accepts.
const GROUP_CHARS_MAX: usize = 128;

/// The longest subject that SNS accepts.
const SUBJECT_CHARS_MAX: usize = 99;

/// The time for TCP, a proxy and TLS together.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// A message for an SNS topic.
#[derive(Debug, Clone)]
pub struct Publication {
    /// The ARN of the topic, in any partition.
    pub topic: String,
    /// The region of the topic.
    pub region: String,
    pub subject: String,
    pub text: String,
    /// A message that is repeated has the same id. A FIFO topic delivers it once.
    pub id: String,
    /// A FIFO topic keeps the order of messages with the same group.
    pub group: String,
}

/// Publishes a message with the credentials of the AWS environment. Returns its id in SNS.
///
/// # Errors
/// SNS refuses it, or gives no answer in time.
pub fn publish(publication: Publication) -> BoxFuture<'static, Result<String, String>> {
    Box::pin(async move {
        let Publication { topic, region, subject, text, id, group } = publication;
        let connect_timeout_ms = u64::try_from(CONNECT_TIMEOUT.as_millis()).unwrap_or(u64::MAX);
        // Twice as long for the whole call.
        let describe_timeout_ms = connect_timeout_ms.saturating_mul(2);
        let settings =
            Settings { region: Some(region), connect_timeout_ms, describe_timeout_ms, ..Settings::default() };
        let endpoint = ApiEndpoint::new(Proxy::from_environment(), Names::default());
        let config = connect::load(&settings, None, &endpoint).await.map_err(|error| error.to_string())?;
        let is_fifo = topic.ends_with(".fifo");
        let call = aws_sdk_sns::Client::new(&config)
            .publish()
            .topic_arn(topic)
            .subject(plain_subject(&subject))
            .message(text)
            .set_message_group_id(is_fifo.then(|| plain_group(&group)))
            .set_message_deduplication_id(is_fifo.then_some(id));
        match call.send().await {
            Ok(answer) => Ok(answer.message_id().unwrap_or_default().to_owned()),
            Err(error) => Err(match (error.code(), error.message()) {
                (Some(code), Some(message)) => format!("{code}: {message}"),
                _ => error_chain(&error),
            }),
        }
    })
}

/// SNS accepts only ASCII in a subject, in one line.
fn plain_subject(text: &str) -> String {
    let plain = text.chars().map(|c| if c == ' ' || c.is_ascii_graphic() { c } else { '?' });
    plain.take(SUBJECT_CHARS_MAX).collect()
}

/// The id of a group has only letters, digits and punctuation of ASCII, and no blank.
fn plain_group(text: &str) -> String {
    text.chars().map(|c| if c.is_ascii_graphic() { c } else { '_' }).take(GROUP_CHARS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sns_accepts_every_name_of_a_cluster_as_a_group() {
        assert_eq!(plain_group("my vpn 午"), "my_vpn__");
        assert_eq!(plain_group(&"a".repeat(500)).len(), GROUP_CHARS_MAX);
    }

    #[test]
    fn sns_accepts_every_subject() {
        assert_eq!(plain_subject("[vpn] a\npath – is Down"), "[vpn] a?path ? is Down");
        assert_eq!(plain_subject(&"é".repeat(500)).len(), SUBJECT_CHARS_MAX);
    }
}
