//! `DescribeVolumes`. Each instance has one volume, unless its root volume is in the instance store.

use super::select::{Form, Query};
use crate::endpoint::args::Args;
use crate::endpoint::filter::Facts;
use crate::endpoint::xml::Xml;
use crate::world::{IdKind, Instance, Refusal, World};

const FILTERS: [&str; 4] = ["volume-id", "attachment.instance-id", "availability-zone", "encrypted"];

pub(super) fn read(args: &mut Args) -> Result<Query, Refusal> {
    let form = Form {
        kind: IdKind::Volume,
        ids: "VolumeId",
        filters: &FILTERS,
        most: 1_000,
        ids_exclude_pages: Some("volumeSet"),
    };
    Query::read(args, &form)
}

fn facts<'a>(id: &str, instance: &'a Instance) -> Facts<'a> {
    Facts::new(&instance.tags)
        .with("volume-id", id)
        .with("attachment.instance-id", &instance.id)
        .with("availability-zone", &instance.zone)
        .with("encrypted", instance.volume_key.is_some().to_string())
}

pub(super) fn show(query: &Query, world: &World, account: &str) -> Result<Xml, Refusal> {
    let volumes = world.instances.values().filter(|instance| !instance.instance_store);
    let volumes: Vec<_> = volumes.map(|instance| (instance.volume_id(), instance)).collect();
    let all = volumes.iter().map(|(id, instance)| (id.as_str(), (id, *instance)));
    let (page, token) = query.select(world, account, all, |(id, instance)| facts(id, instance))?;
    let mut xml = Xml::default();
    xml.list("volumeSet", page, |xml, (id, instance)| {
        xml.leaf("volumeId", id).leaf("availabilityZone", &instance.zone).leaf("status", "in-use");
        xml.flag("encrypted", instance.volume_key.is_some())
            .leaf_if("kmsKeyId", instance.volume_key.as_ref());
        xml.list("attachmentSet", [instance], |xml, instance| {
            xml.leaf("volumeId", id).leaf("instanceId", &instance.id).leaf("status", "attached");
        });
    });
    xml.leaf_if("nextToken", token);
    Ok(xml)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_property_has_a_filter() {
        let world = World::reference();
        for instance in world.instances.values() {
            assert!(facts("vol-1", instance).names().all(|name| FILTERS.contains(&name)));
        }
    }
}
