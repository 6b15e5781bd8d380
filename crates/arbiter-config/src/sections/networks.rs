//! Keys whose value is a list of IPv4 networks.

use crate::keys::Key;
use crate::reader::Table;
use arbiter_core::destination::Destination;
use ipnet::Ipv4Net;

/// At least one network, and at most `most`. `None` if the key is missing, or if one of them is wrong.
pub(super) fn read(table: &mut Table<'_, '_>, key: Key, most: usize) -> Option<Vec<Ipv4Net>> {
    let texts = table.texts(key)?;
    let example = key.example;
    if texts.is_empty() || texts.len() > most {
        let message = format!("the list has {} networks", texts.len());
        table.error(key.field, message, format!("write 1 to {most} networks, for example {example}"));
        return None;
    }
    let network = |(i, text): (usize, &&str)| {
        let (message, help) = match text.parse::<Ipv4Net>() {
            Ok(network) if network == network.trunc() => return Some(network),
            Ok(network) => {
                let message = format!("`{text}` has bits set beyond its prefix");
                (message, format!("write `{}`", network.trunc()))
            }
            Err(_) => (
                format!("`{text}` is not an IPv4 network"),
                format!("for example `{} = {example}`", key.name),
            ),
        };
        table.error(&format!("{}[{i}]", key.field), message, help);
        None
    };
    let read: Vec<_> = texts.iter().enumerate().map(network).collect();
    read.into_iter().collect()
}

pub(super) fn destinations(networks: impl IntoIterator<Item = Ipv4Net>) -> Vec<Destination> {
    networks.into_iter().map(Destination::from).collect()
}

/// Whether the two have an address in common.
pub(super) fn overlap(one: Ipv4Net, other: Ipv4Net) -> bool {
    one.contains(&other) || other.contains(&one)
}
