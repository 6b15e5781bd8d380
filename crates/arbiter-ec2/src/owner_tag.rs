//! Reads and writes the tag in which clusters claim the routes of a table.

use crate::failure::read_error;
use crate::preflight::normalize_denial;
use crate::provider::Ec2;
use crate::rate_limit::Api;
use arbiter_control::provider::{ProviderError, ProviderErrorKind};
use arbiter_core::ownership::{OWNER_TAG, OwnerTags, TagWrite, WriteResult};
use aws_sdk_ec2::config::Builder as Override;
use aws_sdk_ec2::operation::create_tags::builders::CreateTagsFluentBuilder;
use aws_sdk_ec2::types::{RouteTable, Tag};
use aws_smithy_types::retry::RetryConfig;

pub(crate) fn owner_tags(tables: &[RouteTable]) -> OwnerTags {
    let mut tags = OwnerTags::new();
    for table in tables {
        let Some(id) = table.route_table_id() else { continue };
        let value = table.tags().iter().find(|tag| tag.key() == Some(OWNER_TAG)).and_then(Tag::value);
        tags.insert(id.to_owned(), value.unwrap_or_default().to_owned());
    }
    tags
}

impl Ec2 {
    pub(crate) fn owner_tag_request(&self, table: &str, value: &str) -> CreateTagsFluentBuilder {
        self.client.create_tags().resources(table).tags(Tag::builder().key(OWNER_TAG).value(value).build())
    }

    /// The SDK does not repeat the call, because a late one would overwrite what another cluster has written meanwhile.
    pub(crate) async fn send_owner_tag(&self, write: &TagWrite) -> WriteResult {
        let api = Api::CreateTags;
        if self.take(api).is_err() {
            return WriteResult::Failed;
        }

        let once = Override::new().retry_config(RetryConfig::disabled());
        let request = self.owner_tag_request(&write.table, &write.value).customize().config_override(once);
        let Err(error) = request.send().await else {
            self.accepted(api);
            return WriteResult::Written;
        };

        let ProviderError { kind, code, message, .. } = read_error(api, &error);
        if kind == ProviderErrorKind::Throttled {
            self.throttled(api);
        }
        if matches!(kind, ProviderErrorKind::Denied | ProviderErrorKind::Rejected) {
            return WriteResult::Refused(format!("{code}: {}", normalize_denial(&message)));
        }
        tracing::warn!(table = write.table, code, message, "the claim was not written; it is tried again");
        WriteResult::Failed
    }
}
