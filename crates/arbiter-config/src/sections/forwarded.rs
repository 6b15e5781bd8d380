//! `[forwarded_probes]`.

use super::probes;
use crate::keys::{Holds::*, Key, keys};
use crate::reader::Table;
use crate::writer::Page;
use arbiter_core::policy::{ForwardedProbes, Policy};
use std::net::IpAddr;

keys! {
    /// Lets each gateway send [forwarded probes](forwarded-probes.md) to the site, from the fourth address of each route's `subnets`.
    /// Without this section it does not. Not with `[linux]`.
    "[forwarded_probes]";
    /// IPv4 hosts at the sites that answer pings from the VPC. One reply is enough for a destination.
    HOSTS = Key::new("hosts", Texts, "[\"10.10.3.10\"]").or("only the far end of each tunnel");
}

pub(super) fn read(root: &mut Table<'_, '_>) -> Option<ForwardedProbes> {
    let raw = root.table("forwarded_probes");
    raw.table?;
    let mut table = Table::open(root.context, raw, &section(), "forwarded_probes");

    let mut hosts = Vec::new();
    for address in probes::addresses(&mut table, HOSTS) {
        match address {
            IpAddr::V4(host) => hosts.push(host),
            IpAddr::V6(host) => table.error(
                HOSTS.field,
                format!("`{host}` is no IPv4 address"),
                "write the host's IPv4 address",
            ),
        }
    }
    Some(ForwardedProbes { hosts })
}

pub(super) fn write(policy: &Policy, page: &mut Page) {
    let Some(settings) = &policy.forwarded_probes else { return };
    page.table("[forwarded_probes]");
    if !settings.hosts.is_empty() {
        page.texts(HOSTS, &settings.hosts);
    }
}
