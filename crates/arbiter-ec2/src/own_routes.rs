//! The routes that gateways and nodes need for their own traffic. No call takes such a route away, even if the policy lists it.
//!
//! Finding the tables of their subnets takes more requests. These are made only if a route could be such a route, which no route to a site is.

use crate::describe::{PAGE_SIZE, filter};
use crate::provider::Ec2;
use crate::rate_limit::Api;
use crate::route_guards::{Candidate, OwnRoutes, OwnTable, OwnTables};
use crate::vpc::VpcTable;
use arbiter_control::provider::{Call, Mutation, Observation, ProviderError};
use arbiter_core::command::Outcome;
use arbiter_core::policy::{Gateway, Policy, Role, Route};
use aws_sdk_ec2::types::NetworkInterface;
use futures::future::{BoxFuture, join_all};
use std::collections::BTreeSet;
use std::sync::{MutexGuard, PoisonError};
use std::time::Duration;

/// How long a look-up counts. People seldom give a subnet another table.
const LOOK_UP_EVERY_MS: u64 = 60_000;

/// A failed look-up is repeated after the default `reconcile_interval`, so that it does not delay each of the reads after a failover.
const RETRY_AFTER_MS: u64 = 10_000;

/// How long the name of a node may take to resolve: a third of the time of a read.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(1);

/// The code of a call that was refused here.
const REFUSED: &str = "OwnTraffic";

impl Ec2 {
    fn own_routes(&self) -> MutexGuard<'_, OwnRoutes> {
        // Each field is replaced as a whole, so a panic elsewhere can't leave them in a harmful state.
        self.own_routes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Notes which routes of a read must stay as they are. The planner must not get the read before this has ended.
    pub(crate) async fn guard_own_routes(&self, policy: &Policy, seen: &Observation) {
        let candidates: Vec<_> =
            policy.routes.iter().filter_map(|it| Candidate::of(policy, it, seen)).collect();
        let off_path = candidates.iter().filter(|it| !it.is_on_path);
        let off_path: BTreeSet<String> = off_path.map(|it| it.route.table().to_owned()).collect();
        let is_due = {
            let own = self.own_routes();
            own.due.is_none_or(|due| self.now() >= due) || !off_path.is_subset(&own.asked_for)
        };
        if is_due && !candidates.is_empty() {
            self.look_up_own_tables(policy, off_path).await;
        }
        let key = |route: &Route| (route.table().to_owned(), route.destination().to_owned());
        let mut own = self.own_routes();
        let mut guards = std::mem::take(&mut own.guards);
        // A route that this read lacks keeps its guard.
        let unread = policy.routes.iter().filter(|route| !seen.routes.contains_key(&route.id));
        let kept = unread.filter_map(|route| guards.remove_entry(&key(route)));
        let new =
            candidates.iter().filter_map(|it| Some((key(it.route), it.guard(policy, own.tables.as_ref())?)));
        own.guards = kept.chain(new).collect();
    }

    async fn look_up_own_tables(&self, policy: &Policy, asked_for: BTreeSet<String>) {
        let timeout = Duration::from_millis(self.settings.describe_timeout_ms);
        let found = match tokio::time::timeout(timeout, self.own_tables(policy)).await {
            Ok(found) => found.map_err(|error| error.to_string()),
            Err(late) => Err(late.to_string()),
        };
        let mut own = self.own_routes();
        own.asked_for = asked_for;
        own.due = Some(self.now().plus_ms(if found.is_ok() { LOOK_UP_EVERY_MS } else { RETRY_AFTER_MS }));
        match found {
            Ok(tables) => own.tables = Some(tables),
            Err(error) => tracing::warn!(error, "can't find the route tables of the nodes' own subnets"),
        }
    }

    /// The outcome of a call that would take such a route away.
    pub(crate) fn refusal_for_own_route(&self, call: &Call) -> Option<Outcome> {
        let Mutation::SetRoute { table, destination, target, .. } = &call.mutation else { return None };
        let own = self.own_routes();
        let guard = own.guards.get(&(table.clone(), destination.clone()))?;
        let refused = || Outcome::Failed { code: REFUSED.to_owned(), message: guard.why.clone() };
        (!guard.allowed.contains(target)).then(refused)
    }

    /// The route tables that the subnets of the gateways and nodes use.
    ///
    /// # Errors
    /// EC2 refuses a read, or gives no complete answer.
    pub fn own_tables<'a>(&'a self, policy: &'a Policy) -> BoxFuture<'a, Result<OwnTables, ProviderError>> {
        Box::pin(async move {
            let mut roles: BTreeSet<Option<&Role>> =
                policy.gateways.iter().map(|it| it.role.as_ref()).collect();
            roles.insert(None);
            let mut all = OwnTables::new();
            for of_account in join_all(roles.into_iter().map(|role| self.own_tables_of(policy, role))).await {
                for (id, table) in of_account? {
                    add(&mut all, id, table);
                }
            }
            Ok(all)
        })
    }

    /// The same for the gateways of one account. The other nodes are in the account of their own credentials.
    async fn own_tables_of(&self, policy: &Policy, role: Option<&Role>) -> Result<OwnTables, ProviderError> {
        let account = self.account(role);
        let gateways: Vec<&Gateway> = policy.gateways.iter().filter(|it| it.role.as_ref() == role).collect();
        let ids: BTreeSet<String> = gateways.iter().map(|gateway| gateway.interface.clone()).collect();
        let of_nodes =
            async { if role.is_none() { self.interfaces_of_nodes().await } else { Ok(Vec::new()) } };
        let (named, of_nodes) = tokio::join!(account.interfaces(&ids), of_nodes);
        let mut interfaces = named.complete()?;
        interfaces.extend(of_nodes?);
        interfaces.retain(sends_own_traffic);
        let is_of_gateway = |interface: &NetworkInterface| {
            let instance = interface.attachment().and_then(|it| it.instance_id());
            interface.network_interface_id().is_some_and(|id| ids.contains(id))
                || gateways.iter().any(|gateway| Some(gateway.instance.as_str()) == instance)
        };
        let mut own = OwnTables::new();
        for vpc in interfaces.iter().filter_map(NetworkInterface::vpc_id).collect::<BTreeSet<_>>() {
            let tables = account.tables_in(Some(vpc)).await?;
            for interface in interfaces.iter().filter(|it| it.vpc_id() == Some(vpc)) {
                if let Some(table) = interface.subnet_id().and_then(|subnet| table_of(&tables, subnet)) {
                    let found =
                        OwnTable { has_gateway: is_of_gateway(interface), routes: table.routes.clone() };
                    add(&mut own, table.id.clone(), found);
                }
            }
        }
        Ok(own)
    }

    /// The interfaces that have the addresses of the nodes. A node outside of EC2 has none.
    async fn interfaces_of_nodes(&self) -> Result<Vec<NetworkInterface>, ProviderError> {
        let resolved = join_all(self.settings.node_hosts.iter().map(|host| self.addresses_of(host))).await;
        let addresses = resolved.concat();
        if addresses.is_empty() {
            return Ok(Vec::new());
        }
        let filter = filter("addresses.private-ip-address", &addresses);
        let pages = self.pages(Api::DescribeNetworkInterfaces, |token| async {
            let page = self.client.describe_network_interfaces().filters(filter.clone());
            let page = page.max_results(PAGE_SIZE).set_next_token(token).send().await?;
            Ok((page.network_interfaces.unwrap_or_default(), page.next_token))
        });
        pages.await
    }

    /// The addresses by which EC2 can find a host. The name of a node that is gone must not fail the look-up of the others.
    async fn addresses_of(&self, host: &str) -> Vec<String> {
        let found = tokio::time::timeout(RESOLVE_TIMEOUT, self.endpoint.names.addresses(host)).await;
        let addresses = found.unwrap_or_else(|late| Err(late.to_string())).unwrap_or_else(|error| {
            tracing::debug!(host, error, "can't find the subnet of a node");
            Vec::new()
        });
        addresses.iter().filter(|it| it.is_ipv4() && !it.is_loopback()).map(ToString::to_string).collect()
    }
}

fn add(tables: &mut OwnTables, id: String, table: OwnTable) {
    let has_gateway = table.has_gateway;
    tables.entry(id).or_insert(table).has_gateway |= has_gateway;
}

/// A host with several interfaces sends its own packets through the first one, or through one with a public address.
fn sends_own_traffic(interface: &NetworkInterface) -> bool {
    let index = interface.attachment().and_then(|attachment| attachment.device_index());
    index.is_none_or(|index| index == 0) || interface.association().is_some()
}

/// A subnet that no table lists uses the main table of its VPC.
fn table_of<'a>(tables: &'a [VpcTable], subnet: &str) -> Option<&'a VpcTable> {
    let listed = tables.iter().find(|table| table.subnets.iter().any(|it| it == subnet));
    listed.or_else(|| tables.iter().find(|table| table.is_main))
}
