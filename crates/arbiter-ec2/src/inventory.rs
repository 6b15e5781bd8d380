//! Searches VPCs, mostly for `arbiterd discover`. The control loop reads only what the policy names ([`crate::describe`]).

use crate::describe::{PAGE_SIZE, filter};
use crate::facts::{
    attached_instance, has_other_temporary_address, is_deleted_with_instance, is_spot, state_of, table_routes,
};
use crate::iam::TAG;
use crate::provider::Ec2;
use crate::rate_limit::Api;
use crate::vpc::{VpcElasticIp, VpcInstance, VpcInterface, VpcTable};
use arbiter_control::provider::ProviderError;
use arbiter_core::ids::InstanceId;
use arbiter_core::policy::Selection;
use aws_sdk_ec2::types::{
    Filter, Instance, NetworkInterface, RouteTable, RouteTableAssociationStateCode as AssociationState, Tag,
};
use futures::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// The page size for interfaces. With fifty pages, a VPC may have 25,000 of them. A page of interfaces with many
/// addresses each still has less than half of the bytes that are accepted.
const INTERFACES_PER_PAGE: i32 = 500;

/// How many pages of running instances are read: a thousand instances are enough to suggest a witness.
const RUNNING_PAGES_MAX: usize = 10;

/// How the names of the tags begin that EC2 Auto Scaling sets.
const AUTO_SCALING_TAGS: &str = "aws:autoscaling:";

impl Ec2 {
    /// The route tables of a VPC, or all that this account has in the region.
    ///
    /// # Errors
    /// EC2 refuses the read, or gives no complete answer.
    pub fn tables_in<'a>(
        &'a self,
        vpc: Option<&'a str>,
    ) -> BoxFuture<'a, Result<Vec<VpcTable>, ProviderError>> {
        self.tables_with(vpc.map(|vpc| vec![filter("vpc-id", &[vpc.to_owned()])]))
    }

    /// The route tables that a selection has now.
    ///
    /// # Errors
    /// As [`Ec2::tables_in`].
    pub async fn selected_tables(&self, selection: &Selection) -> Result<Vec<VpcTable>, ProviderError> {
        let tags = selection.filter.tags.iter().map(|(key, value)| (format!("tag:{key}"), value));
        let all = tags.chain([("vpc-id".to_owned(), &selection.filter.vpc)]);
        let filters = all.map(|(name, value)| filter(&name, std::slice::from_ref(value))).collect();
        self.account(selection.route.role.as_ref()).tables_with(Some(filters)).await
    }

    /// Those of these ids that belong to no route table.
    ///
    /// # Errors
    /// As [`Ec2::tables_in`].
    pub fn unknown_tables(
        &self,
        mut ids: BTreeSet<String>,
    ) -> BoxFuture<'_, Result<BTreeSet<String>, ProviderError>> {
        Box::pin(async move {
            let known = self.route_tables(&ids).await.complete()?;
            ids.retain(|id| known.iter().all(|table| table.route_table_id() != Some(id)));
            Ok(ids)
        })
    }

    fn tables_with(
        &self,
        filters: Option<Vec<Filter>>,
    ) -> BoxFuture<'_, Result<Vec<VpcTable>, ProviderError>> {
        Box::pin(async move {
            let pages = self.pages(Api::DescribeRouteTables, |token| async {
                let page = self.client.describe_route_tables().set_filters(filters.clone());
                let page = page.max_results(PAGE_SIZE).set_next_token(token).send().await?;
                Ok((page.route_tables.unwrap_or_default(), page.next_token))
            });
            Ok(pages.await?.iter().filter_map(table).collect())
        })
    }

    /// The interfaces of a VPC that are attached to instances.
    ///
    /// # Errors
    /// As [`Ec2::tables_in`].
    pub fn interfaces_in<'a>(
        &'a self,
        vpc: &'a str,
    ) -> BoxFuture<'a, Result<Vec<VpcInterface>, ProviderError>> {
        Box::pin(async move {
            let filter = filter("vpc-id", &[vpc.to_owned()]);
            let pages = self.pages(Api::DescribeNetworkInterfaces, |token| async {
                let page = self.client.describe_network_interfaces().filters(filter.clone());
                let page = page.max_results(INTERFACES_PER_PAGE).set_next_token(token).send().await?;
                Ok((page.network_interfaces.unwrap_or_default(), page.next_token))
            });
            Ok(pages.await?.iter().filter_map(interface).collect())
        })
    }

    /// The instance that has this private address, in the VPC of the interface `beside`. Other VPCs may use the same address.
    ///
    /// # Errors
    /// As [`Ec2::tables_in`].
    pub fn instance_at<'a>(
        &'a self,
        address: IpAddr,
        beside: &'a str,
    ) -> BoxFuture<'a, Result<Option<InstanceId>, ProviderError>> {
        Box::pin(async move {
            let known = self.interfaces(&[beside.to_owned()].into()).await.complete()?;
            let Some(vpc) = known.first().and_then(NetworkInterface::vpc_id) else { return Ok(None) };

            let interfaces = self.interfaces_at(address, vpc).await?;
            Ok(interfaces.iter().find_map(attached_instance).map(InstanceId::from))
        })
    }

    /// The interface that has this private address, if there is one.
    pub(crate) async fn interfaces_at(
        &self,
        address: IpAddr,
        vpc: &str,
    ) -> Result<Vec<NetworkInterface>, ProviderError> {
        let filters =
            [filter("vpc-id", &[vpc.to_owned()]), filter("private-ip-address", &[address.to_string()])];
        let pages = self.pages(Api::DescribeNetworkInterfaces, |token| async {
            let page = self.client.describe_network_interfaces().set_filters(Some(filters.to_vec()));
            let page = page.max_results(PAGE_SIZE).set_next_token(token).send().await?;
            Ok((page.network_interfaces.unwrap_or_default(), page.next_token))
        });
        pages.await
    }

    /// The instances with these ids, and others that run in the VPC: all of them, or the first thousand.
    ///
    /// # Errors
    /// As [`Ec2::tables_in`].
    pub fn instances_in<'a>(
        &'a self,
        vpc: &'a str,
        ids: &'a BTreeSet<String>,
    ) -> BoxFuture<'a, Result<Vec<VpcInstance>, ProviderError>> {
        Box::pin(async move {
            let filters =
                [filter("vpc-id", &[vpc.to_owned()]), filter("instance-state-name", &["running".to_owned()])];
            let running = self.first_pages(Api::DescribeInstances, RUNNING_PAGES_MAX, |token| async {
                let page = self.client.describe_instances().set_filters(Some(filters.to_vec()));
                let page = page.max_results(PAGE_SIZE).set_next_token(token).send().await?;
                let reservations = page.reservations.unwrap_or_default();
                let instances = reservations.into_iter().flat_map(|r| r.instances.unwrap_or_default());
                Ok((instances.collect(), page.next_token))
            });
            let (running, _): (Vec<Instance>, bool) = running.await?;
            let named = self.instances(ids).await.complete()?;
            let all = running.iter().chain(&named).filter_map(instance);
            let by_id: BTreeMap<String, VpcInstance> = all.map(|it| (it.id.clone(), it)).collect();
            Ok(by_id.into_values().collect())
        })
    }
}

fn table(table: &RouteTable) -> Option<VpcTable> {
    // EC2 shows an association for a while after it has ended.
    let associations = table.associations().iter().filter(|it| {
        let state = it.association_state().and_then(|state| state.state());
        !matches!(state, Some(AssociationState::Disassociated | AssociationState::Failed))
    });
    Some(VpcTable {
        id: table.route_table_id()?.to_owned(),
        vpc: table.vpc_id()?.to_owned(),
        name: tag(table.tags(), "Name"),
        cluster: tag(table.tags(), TAG),
        routes: table_routes(table),
        subnets: associations.clone().filter_map(|it| it.subnet_id()).map(str::to_owned).collect(),
        is_main: associations.clone().any(|it| it.main() == Some(true)),
    })
}

/// `None` for an interface without an instance, such as that of a load balancer.
fn interface(interface: &NetworkInterface) -> Option<VpcInterface> {
    let v6 = interface.ipv6_addresses().first().and_then(|it| it.ipv6_address());
    let address = interface.private_ip_address().or(v6)?.parse().ok()?;
    let private = interface
        .private_ip_addresses()
        .iter()
        .filter_map(|it| Some((it.private_ip_address()?.parse().ok()?, it.association())));
    let secondary = private.filter(|(it, _)| *it != address);
    let elastic_ips = [(address, interface.association())].into_iter().chain(secondary.clone()).filter_map(
        |(private, it)| {
            let id = it?.allocation_id().filter(|id| !id.is_empty())?.to_owned();
            Some(VpcElasticIp { id, public: it?.public_ip().unwrap_or_default().to_owned(), private })
        },
    );
    Some(VpcInterface {
        id: interface.network_interface_id()?.to_owned(),
        instance: interface.attachment()?.instance_id()?.to_owned(),
        zone: interface.availability_zone()?.to_owned(),
        address,
        // EC2's default.
        source_dest_check: interface.source_dest_check().unwrap_or(true),
        is_temporary: is_deleted_with_instance(interface),
        secondary: secondary.map(|(it, _)| it).collect(),
        elastic_ips: elastic_ips.collect(),
    })
}

/// `None` for an instance without an address: it is terminated.
fn instance(instance: &Instance) -> Option<VpcInstance> {
    let of_group = |tag: &Tag| tag.key().is_some_and(|key| key.starts_with(AUTO_SCALING_TAGS));
    Some(VpcInstance {
        id: instance.instance_id()?.to_owned(),
        name: tag(instance.tags(), "Name"),
        zone: instance.placement()?.availability_zone()?.to_owned(),
        address: instance.private_ip_address().or(instance.ipv6_address())?.parse().ok()?,
        state: state_of(instance),
        keeps_address: !has_other_temporary_address(instance, ""),
        is_temporary: is_spot(instance) || instance.tags().iter().any(of_group),
    })
}

fn tag(tags: &[Tag], key: &str) -> Option<String> {
    let value = tags.iter().find(|tag| tag.key() == Some(key))?.value()?;
    Some(value.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use arbiter_core::evidence::InstanceState;
    use arbiter_core::policy::Target;

    fn answering(action: &str, inside: &str) -> Ec2 {
        let answer = format!("<{action}Response>{inside}</{action}Response>");
        Ec2::answering(BTreeMap::from([(action.to_owned(), (200, answer.into_bytes()))]))
    }

    #[tokio::test]
    async fn a_table_has_its_vpc_its_name_and_its_routes() {
        let ec2 = answering(
            "DescribeRouteTables",
            "<routeTableSet><item><routeTableId>rtb-1</routeTableId><vpcId>vpc-1</vpcId>\
             <routeSet><item><destinationCidrBlock>10.10.0.0/16</destinationCidrBlock>\
             <instanceId>i-1</instanceId><networkInterfaceId>eni-1</networkInterfaceId></item></routeSet>\
             <tagSet><item><key>Name</key><value>private 1</value></item></tagSet></item></routeTableSet>",
        );
        let tables = ec2.tables_in(Some("vpc-1")).await.expect("an answer");
        let [table] = tables.as_slice() else { panic!("one table: {tables:?}") };
        assert_eq!((&*table.id, &*table.vpc, table.name.as_deref()), ("rtb-1", "vpc-1", Some("private 1")));
        assert_eq!(table.routes[0].target, Target::Interface("eni-1".to_owned()));
    }

    #[tokio::test]
    async fn only_interfaces_of_instances_are_read() {
        let of = |id: &str, more: &str| {
            format!(
                "<item><networkInterfaceId>{id}</networkInterfaceId><availabilityZone>a</availabilityZone>{more}</item>"
            )
        };
        let attached = "<attachment><instanceId>i-1</instanceId></attachment>";
        let gateway = format!(
            "{attached}<privateIpAddress>10.0.0.1</privateIpAddress><sourceDestCheck>false</sourceDestCheck>\
             <association><publicIp>192.0.2.1</publicIp><allocationId>eipalloc-1</allocationId></association>"
        );
        let v6 = format!(
            "{attached}<ipv6AddressesSet><item><ipv6Address>2001:db8::1</ipv6Address></item></ipv6AddressesSet>"
        );
        let balancer = "<privateIpAddress>10.0.0.2</privateIpAddress>";
        let items = of("eni-1", &gateway) + &of("eni-2", &v6) + &of("eni-3", balancer);
        let ec2 = answering(
            "DescribeNetworkInterfaces",
            &format!("<networkInterfaceSet>{items}</networkInterfaceSet>"),
        );
        let read = ec2.interfaces_in("vpc-1").await.expect("an answer");
        let seen: Vec<_> = read
            .iter()
            .map(|it| (&*it.id, it.address.to_string(), it.source_dest_check, !it.elastic_ips.is_empty()))
            .collect();
        let expected =
            [("eni-1", "10.0.0.1".to_owned(), false, true), ("eni-2", "2001:db8::1".to_owned(), true, false)];
        assert_eq!(seen, expected);
    }

    #[tokio::test]
    async fn an_instance_that_is_read_twice_is_returned_once() {
        let of = |id: &str, more: &str| {
            format!(
                "<item><instancesSet><item><instanceId>{id}</instanceId>\
                 <placement><availabilityZone>a</availabilityZone></placement>\
                 <privateIpAddress>10.0.0.1</privateIpAddress>\
                 <instanceState><name>running</name></instanceState>{more}</item></instancesSet></item>"
            )
        };
        let group = "<tagSet><item><key>aws:autoscaling:groupName</key><value>web</value></item></tagSet>";
        let items =
            of("i-1", "") + &of("i-2", group) + &of("i-3", "<instanceLifecycle>spot</instanceLifecycle>");
        let ec2 = answering("DescribeInstances", &format!("<reservationSet>{items}</reservationSet>"));
        let read = ec2.instances_in("vpc-1", &BTreeSet::from(["i-1".to_owned()])).await.expect("an answer");
        let seen: Vec<_> =
            read.iter().map(|it| (&*it.id, it.state == InstanceState::Running, it.is_temporary)).collect();
        assert_eq!(seen, [("i-1", true, false), ("i-2", true, true), ("i-3", true, true)]);
    }
}
