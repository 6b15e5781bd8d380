//! Limits the size of answers. A read ends after three seconds, and in that time more data can arrive than a node has memory.

use aws_smithy_runtime_api::box_error::BoxError;
use aws_smithy_runtime_api::client::interceptors::Intercept;
use aws_smithy_runtime_api::client::interceptors::context::BeforeDeserializationInterceptorContextMut;
use aws_smithy_runtime_api::client::runtime_components::RuntimeComponents;
use aws_smithy_types::body::SdkBody;
use aws_smithy_types::config_bag::ConfigBag;
use http_body_util::Limited;

/// The largest accepted answer, in bytes. A page with a hundred route tables of a hundred routes has about 4 MiB.
const RESPONSE_BYTES_MAX: usize = 16 * 1024 * 1024;

/// Stops reading at the limit. A longer answer is not from EC2: a read fails, and the outcome of a mutation is unknown.
#[derive(Debug)]
pub(crate) struct ResponseLimit;

impl Intercept for ResponseLimit {
    fn name(&self) -> &'static str {
        "ResponseLimit"
    }

    fn modify_before_deserialization(
        &self,
        context: &mut BeforeDeserializationInterceptorContextMut<'_>,
        _: &RuntimeComponents,
        _: &mut ConfigBag,
    ) -> Result<(), BoxError> {
        let body = context.response_mut().body_mut();
        let answer = std::mem::replace(body, SdkBody::taken());
        *body = SdkBody::from_body_1_x(Limited::new(answer, RESPONSE_BYTES_MAX));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::provider::Ec2;
    use arbiter_control::provider::{Call, Mutation, Provider, ProviderErrorKind};
    use arbiter_core::command::Outcome;
    use arbiter_core::ids::{Epoch, IntentId, LogIndex};
    use std::collections::{BTreeMap, BTreeSet};

    fn answering(action: &str, bytes: usize) -> Ec2 {
        let mut body = format!("<{action}Response>").into_bytes();
        body.resize(bytes, b' ');
        body.extend(format!("</{action}Response>").into_bytes());
        Ec2::answering(BTreeMap::from([(action.to_owned(), (200, body))]))
    }

    #[tokio::test]
    async fn a_read_fails_if_the_answer_is_too_long() {
        let tables = BTreeSet::from(["rtb-1".to_owned()]);
        let look = async |bytes| {
            answering("DescribeRouteTables", bytes).route_tables(&tables).await.complete().map(drop)
        };
        look(RESPONSE_BYTES_MAX - 100).await.expect("a long one is read");
        let failure = look(RESPONSE_BYTES_MAX).await.expect_err("too long");
        assert_eq!(failure.kind, ProviderErrorKind::Unreachable);
        assert!(failure.message.contains("the answer is not from EC2: "), "{failure:?}");
        assert!(failure.message.contains("length limit exceeded"), "{failure:?}");
    }

    #[tokio::test]
    async fn a_mutation_with_a_too_long_answer_is_no_answer() {
        let call = Call {
            role: None,
            cluster: "5f3c".into(),
            intent: IntentId { epoch: Epoch(7), number: 1 },
            entry: LogIndex(9),
            mutation: Mutation::Start { instance: "i-1".into() },
        };
        let outcome = answering("StartInstances", RESPONSE_BYTES_MAX).mutate(&call, 5_000).await;
        assert!(
            matches!(&outcome, Outcome::NoAnswer { message } if message.contains("length limit")),
            "{outcome:?}"
        );
    }
}
