//! The resources that a call affects, for the checks of permissions and owners.

use super::request::Request;
use crate::iam::Resource;
use crate::world::{IdKind, Refusal, World};
use std::collections::BTreeMap;

/// The resources that IAM checks. For a route, only its table is affected, and not its target. For an address, the interface that
/// loses it is not affected.
fn ids(request: &Request) -> Vec<(IdKind, &String)> {
    let param = |kind, name: &str| request.params.get(name).map(|id| (kind, id)).into_iter();
    let interface = param(IdKind::Interface, "NetworkInterfaceId");
    match request.action() {
        "ReplaceRoute" | "CreateRoute" => param(IdKind::RouteTable, "RouteTableId").collect(),
        "StopInstances" | "StartInstances" => {
            let instances = request.params.iter().filter(|(name, _)| name.starts_with("InstanceId."));
            instances.map(|(_, id)| (IdKind::Instance, id)).collect()
        }
        "CreateTags" => {
            let resources = request.params.iter().filter(|(name, _)| name.starts_with("ResourceId."));
            resources.map(|(_, id)| (IdKind::RouteTable, id)).collect()
        }
        "DescribeInstanceAttribute" => param(IdKind::Instance, "InstanceId").collect(),
        "ModifyNetworkInterfaceAttribute" | "AssignPrivateIpAddresses" => interface.collect(),
        "AssociateAddress" => param(IdKind::Allocation, "AllocationId").chain(interface).collect(),
        _ => Vec::new(),
    }
}

/// The resources in the parameters, with their tags. Calls without an id affect `*`, which has no tags.
pub(super) fn resources(request: &Request, world: &World) -> Vec<Resource> {
    let ids = ids(request);
    let keys = request.params.iter().filter(|(name, _)| name.starts_with("Tag.") && name.ends_with(".Key"));
    let new_keys: Vec<_> = keys.map(|(_, key)| key.clone()).collect();
    if ids.is_empty() {
        return vec![Resource { id: "*".to_owned(), tags: BTreeMap::new(), new_keys }];
    }
    let account = request.account(world);
    ids.into_iter()
        .map(|(_, id)| Resource {
            id: id.clone(),
            tags: world.tags(id, account).clone(),
            new_keys: new_keys.clone(),
        })
        .collect()
}

/// Refuses a call that changes something in another account than the caller's.
pub(super) fn check_owners(request: &Request, world: &World) -> Result<(), Refusal> {
    ids(request).into_iter().try_for_each(|(kind, id)| world.check_owner(kind, id, request.account(world)))
}
