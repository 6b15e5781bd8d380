//! Reads: `Describe` calls for the ids in the policy. ([`crate::inventory`] reads whole VPCs.)
//!
//! Each request names its ids. While a zone of the region is disrupted, EC2 fails all requests that name none, and a filter
//! names none. One unknown id in a list fails the request, too. Then it is repeated without the ids that the error names.

use crate::failure::read_error;
use crate::provider::Ec2;
use crate::rate_limit::Api;
use arbiter_control::provider::{ProviderError, ProviderErrorKind};
use arbiter_core::command::is_throttling;
use aws_sdk_ec2::error::{ProvideErrorMetadata, SdkError};
use aws_sdk_ec2::types::{Address, Filter, Instance, InstanceStatus, NetworkInterface, RouteTable};
use aws_smithy_runtime_api::client::orchestrator::HttpResponse;
use std::collections::BTreeSet;
use std::error::Error;
use std::time::Duration;

/// The most ids in one request. `DescribeInstanceStatus` accepts no more, and a hundred route tables of a hundred routes
/// are 4 MiB.
const IDS_MAX: usize = 100;

/// How often a request is repeated without unknown ids. EC2 may name only one of them at a time, and all repetitions must
/// end within one read. After that a filter is used: it returns what exists, but fails while a zone is disrupted.
const REPETITIONS_MAX: usize = 5;

/// The page size without ids: the most that `DescribeRouteTables` accepts.
pub(crate) const PAGE_SIZE: i32 = 100;

/// The most pages for one request. A hundred ids fill one page, and EC2 may return some nearly empty ones. More pages mean
/// a faulty endpoint whose page tokens repeat.
const PAGES_MAX: usize = 50;

/// What a request asks for.
#[derive(Debug, Clone)]
struct Wanted {
    /// `None` only if EC2 does not say which ids are unknown.
    ids: Option<Vec<String>>,
    /// The same ids. EC2 has a larger token bucket for requests with a filter.
    filter: Filter,
    /// EC2 refuses a page size together with ids.
    page_size: Option<i32>,
}

/// The answers to several requests of one kind. One that fails does not spoil the others.
#[derive(Debug)]
pub(crate) struct Answers<T> {
    pub items: Vec<T>,
    /// How many requests were made, without repetitions.
    pub requests: usize,
    /// The ids whose request failed.
    pub unread: BTreeSet<String>,
    pub failures: Vec<ProviderError>,
}

impl<T> Answers<T> {
    /// All items, or the first error.
    pub fn complete(self) -> Result<Vec<T>, ProviderError> {
        match self.failures.into_iter().next() {
            Some(failure) => Err(failure),
            None => Ok(self.items),
        }
    }
}

type Page<T, E> = Result<(Vec<T>, Option<String>), SdkError<E, HttpResponse>>;

impl Ec2 {
    pub(crate) async fn route_tables(&self, ids: &BTreeSet<String>) -> Answers<RouteTable> {
        self.by_id(Api::DescribeRouteTables, "route-table-id", ids, |wanted, token| async move {
            let page = self.client.describe_route_tables().set_route_table_ids(wanted.ids);
            let page = page.filters(wanted.filter).set_max_results(wanted.page_size);
            let page = page.set_next_token(token).send().await?;
            Ok((page.route_tables.unwrap_or_default(), page.next_token))
        })
        .await
    }

    pub(crate) async fn instances(&self, ids: &BTreeSet<String>) -> Answers<Instance> {
        self.by_id(Api::DescribeInstances, "instance-id", ids, |wanted, token| async move {
            let page = self.client.describe_instances().set_instance_ids(wanted.ids);
            let page = page.filters(wanted.filter).set_max_results(wanted.page_size);
            let page = page.set_next_token(token).send().await?;
            let reservations = page.reservations.unwrap_or_default();
            let instances = reservations.into_iter().flat_map(|r| r.instances.unwrap_or_default());
            Ok((instances.collect(), page.next_token))
        })
        .await
    }

    pub(crate) async fn interfaces(&self, ids: &BTreeSet<String>) -> Answers<NetworkInterface> {
        self.by_id(Api::DescribeNetworkInterfaces, "network-interface-id", ids, |wanted, token| async move {
            let page = self.client.describe_network_interfaces().set_network_interface_ids(wanted.ids);
            let page = page.filters(wanted.filter).set_max_results(wanted.page_size);
            let page = page.set_next_token(token).send().await?;
            Ok((page.network_interfaces.unwrap_or_default(), page.next_token))
        })
        .await
    }

    /// Elastic IPs, by their allocation ids. This call has no pages.
    pub(crate) async fn elastic_ips(&self, ids: &BTreeSet<String>) -> Answers<Address> {
        self.by_id(Api::DescribeAddresses, "allocation-id", ids, |wanted, _| async move {
            let all = self.client.describe_addresses().set_allocation_ids(wanted.ids).filters(wanted.filter);
            Ok((all.send().await?.addresses.unwrap_or_default(), None))
        })
        .await
    }

    /// The states and status checks. EC2 has no filter by instance id here. So if it does not say which ids are unknown,
    /// this asks for all instances and keeps those that are wanted.
    pub(crate) async fn statuses(&self, ids: &BTreeSet<String>) -> Answers<InstanceStatus> {
        let mut answers = self
            .by_id(Api::DescribeInstanceStatus, "", ids, |wanted, token| async move {
                let page = self.client.describe_instance_status().set_instance_ids(wanted.ids);
                let page = page.set_max_results(wanted.page_size).include_all_instances(true);
                let page = page.set_next_token(token).send().await?;
                Ok((page.instance_statuses.unwrap_or_default(), page.next_token))
            })
            .await;
        answers.items.retain(|status| status.instance_id().is_some_and(|id| ids.contains(id)));
        answers
    }

    /// Reads what has these ids. All requests are sent at once, so that one without an answer does not delay the others.
    async fn by_id<T, E, F>(
        &self,
        api: Api,
        filter_name: &str,
        ids: &BTreeSet<String>,
        page: impl Fn(Wanted, Option<String>) -> F,
    ) -> Answers<T>
    where
        E: ProvideErrorMetadata + Error + 'static,
        F: Future<Output = Page<T, E>>,
    {
        let ids: Vec<_> = ids.iter().cloned().collect();
        let requests = ids.chunks(IDS_MAX).map(|ids| self.known_of(api, filter_name, ids.to_vec(), &page));
        let answered = futures::future::join_all(requests).await;
        let requests = answered.len();
        let mut answers =
            Answers { items: Vec::new(), requests, unread: BTreeSet::new(), failures: Vec::new() };
        for (ids, answer) in ids.chunks(IDS_MAX).zip(answered) {
            match answer {
                Ok(items) => answers.items.extend(items),
                Err(failure) => {
                    answers.unread.extend(ids.iter().cloned());
                    answers.failures.push(failure);
                }
            }
        }
        answers
    }

    /// Reads those of these ids that EC2 knows.
    async fn known_of<T, E, F>(
        &self,
        api: Api,
        filter_name: &str,
        mut ids: Vec<String>,
        page: &impl Fn(Wanted, Option<String>) -> F,
    ) -> Result<Vec<T>, ProviderError>
    where
        E: ProvideErrorMetadata + Error + 'static,
        F: Future<Output = Page<T, E>>,
    {
        for _ in 0..=REPETITIONS_MAX {
            if ids.is_empty() {
                return Ok(Vec::new());
            }
            let wanted =
                Wanted { ids: Some(ids.clone()), filter: filter(filter_name, &ids), page_size: None };
            match self.pages(api, |token| page(wanted.clone(), token)).await {
                Err(failure) if is_about_an_id(&failure) => {
                    let before = ids.len();
                    ids.retain(|id| !names(&failure.message, id));
                    if ids.len() == before {
                        break;
                    }
                }
                other => return other,
            }
        }
        let wanted = Wanted { ids: None, filter: filter(filter_name, &ids), page_size: Some(PAGE_SIZE) };
        self.pages(api, |token| page(wanted.clone(), token)).await
    }

    /// Reads all pages of one `Describe` call within its timeout.
    pub(crate) async fn pages<T, E, F>(
        &self,
        api: Api,
        page: impl Fn(Option<String>) -> F,
    ) -> Result<Vec<T>, ProviderError>
    where
        E: ProvideErrorMetadata + Error + 'static,
        F: Future<Output = Page<T, E>>,
    {
        let (all, is_complete) = self.first_pages(api, PAGES_MAX, page).await?;
        if is_complete {
            return Ok(all);
        }
        let message = format!("more than {PAGES_MAX} pages: the endpoint's page tokens have no end");
        Err(ours(api, ProviderErrorKind::Rejected, "EndlessPages", message))
    }

    /// The same with at most `most` pages. Also returns whether these are all.
    pub(crate) async fn first_pages<T, E, F>(
        &self,
        api: Api,
        most: usize,
        page: impl Fn(Option<String>) -> F,
    ) -> Result<(Vec<T>, bool), ProviderError>
    where
        E: ProvideErrorMetadata + Error + 'static,
        F: Future<Output = Page<T, E>>,
    {
        let timeout_ms = self.settings.describe_timeout_ms;
        let first = async {
            let (mut all, mut token) = (Vec::new(), None);
            for _ in 0..most {
                let (items, next) = self.page_with_retry(api, &page, token).await?;
                all.extend(items);
                token = next.filter(|token| !token.is_empty());
                if token.is_none() {
                    return Ok((all, true));
                }
            }
            Ok::<_, ProviderError>((all, false))
        };
        tokio::time::timeout(Duration::from_millis(timeout_ms), first).await.unwrap_or_else(|_| {
            let message = format!("no complete answer within {timeout_ms} ms");
            Err(self.endpoint.add_to_error(ours(api, ProviderErrorKind::Unreachable, "Timeout", message)))
        })
    }

    /// Reads one page. A connection that was closed while idle fails only when it is used, so a lost connection is
    /// tried once more. Errors from EC2 are not repeated, and after a timeout no time is left.
    async fn page_with_retry<T, E, F>(
        &self,
        api: Api,
        page: &impl Fn(Option<String>) -> F,
        token: Option<String>,
    ) -> Result<(Vec<T>, Option<String>), ProviderError>
    where
        E: ProvideErrorMetadata + Error + 'static,
        F: Future<Output = Page<T, E>>,
    {
        self.take_token(api)?;
        let mut answer = page(token.clone()).await;
        if matches!(answer, Err(SdkError::DispatchFailure(_))) {
            self.take_token(api)?;
            answer = page(token).await;
        }
        answer.inspect(|_| self.accepted(api)).map_err(|err| {
            let failure = self.endpoint.add_to_error(read_error(api, &err));
            if is_throttling(&failure.code) {
                self.throttled(api);
            }
            failure
        })
    }

    fn take_token(&self, api: Api) -> Result<(), ProviderError> {
        self.take(api).map_err(|limited| {
            let message =
                format!("not sent: the EC2 rate limit allows the next call in {} ms", limited.wait_ms);
            ours(api, ProviderErrorKind::Throttled, "Paced", message)
        })
    }
}

/// Whether EC2 refuses the request because of an id: it is unknown, or has a wrong form.
fn is_about_an_id(failure: &ProviderError) -> bool {
    failure.kind == ProviderErrorKind::Rejected
        && failure.code.starts_with("Invalid")
        && (failure.code.ends_with(".NotFound") || failure.code.ends_with(".Malformed"))
}

/// Whether a message has this id as a word, as in `The instance IDs 'i-1, i-2' do not exist`.
fn names(message: &str, id: &str) -> bool {
    message.split(|c: char| !c.is_ascii_alphanumeric() && c != '-').any(|word| word == id)
}

fn ours(api: Api, kind: ProviderErrorKind, code: &str, message: String) -> ProviderError {
    ProviderError { kind, operation: api.name().to_owned(), code: code.to_owned(), message }
}

pub(crate) fn filter(name: &str, values: &[String]) -> Filter {
    Filter::builder().name(name).set_values(Some(values.to_vec())).build()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_names_whole_ids() {
        let said = "The instance IDs 'i-12, i-3' do not exist";
        assert!(names(said, "i-12") && names(said, "i-3"));
        assert!(!names(said, "i-1") && !names(said, "IDs 'i-12"));
        assert!(names("Invalid id: \"foo\" (expecting \"i-...\")", "foo"));
    }
}
