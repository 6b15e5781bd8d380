//! The address that two gateways share. EC2 does not show whether an address is meant to move, so the user must name it.

use super::found::{Found, SharedAddress};
use anyhow::{Context, bail};
use arbiter_core::policy::AddressId;
use arbiter_ec2::VpcInterface;

/// Adds the named address to the description. Without one, a note says if an Elastic IP seems to move today.
///
/// # Errors
/// There are not two gateways, or neither has the address.
pub(super) fn add(found: &mut Found, interfaces: &[VpcInterface], named: Option<&str>) -> anyhow::Result<()> {
    let own: Vec<_> = found
        .gateways
        .iter()
        .filter_map(|gateway| interfaces.iter().find(|it| it.id == gateway.interface))
        .collect();
    let Some(named) = named else {
        found.assumed.extend(suggestion(found, &own));
        return Ok(());
    };
    let [first, second] = own.as_slice() else {
        bail!(
            "an address moves between two gateways, and {} were found: name the destinations with `--destination`",
            own.len()
        );
    };
    let named = named.to_ascii_lowercase();
    let address = held(0, first, second, &named).or_else(|| held(1, second, first, &named));
    let address = address.with_context(|| {
        format!("neither {} nor {} has an Elastic IP or a secondary address `{named}`: give it to one of them first", first.id, second.id)
    })?;
    found.routes.iter_mut().for_each(|route| route.home = address.home);
    // Both gateways have the same peer.
    let far_end = found.gateways.iter().find_map(|gateway| gateway.far_end);
    found.gateways.iter_mut().for_each(|gateway| gateway.far_end = far_end);
    found.address = Some(address);
    Ok(())
}

fn held(home: usize, holder: &VpcInterface, other: &VpcInterface, named: &str) -> Option<SharedAddress> {
    let Some(elastic) = holder.elastic_ips.iter().find(|it| it.id == named || it.public == named) else {
        let private =
            named.parse().ok().filter(|it| holder.secondary.contains(&std::net::IpAddr::V4(*it)))?;
        return Some(SharedAddress {
            id: AddressId::Private(private),
            home,
            associate_with: None,
            connection: None,
        });
    };
    let free = other.secondary.iter().find(|it| other.elastic_ips.iter().all(|taken| taken.private != **it));
    let associate_with = (elastic.private != holder.address).then_some((elastic.private, free.copied()));
    Some(SharedAddress { id: AddressId::Elastic(elastic.id.clone()), home, associate_with, connection: None })
}

/// All routes point to one of two gateways, and this one has an Elastic IP more than the other one.
fn suggestion(found: &Found, own: &[&VpcInterface]) -> Option<String> {
    let home = found.routes.first().filter(|_| own.len() == 2)?.home;
    let (active, other) = (own.get(home)?, own.get(1 - home)?);
    let more = active.elastic_ips.get(other.elastic_ips.len())?;
    let note = format!(
        "each gateway has its own address. If {} should move between them: `--address {}`",
        more.public, more.id
    );
    found.routes.iter().all(|route| route.home == home).then_some(note)
}
