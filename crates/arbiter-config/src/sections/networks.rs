//! Keys whose value is a list of IPv4 networks.

use crate::config::Ipv4Net;
use crate::keys::Key;
use crate::reader::Table;
use arbiter_core::destination::Destination;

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
            Ok(network) if network == network.network() => return Some(network),
            Ok(network) => {
                let message = format!("`{text}` has bits set beyond its prefix");
                (message, format!("write `{}`", network.network()))
            }
            Err(()) => (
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
    networks
        .into_iter()
        .filter_map(|network| Destination::of_ipv4((network.address, network.prefix_len())))
        .collect()
}
