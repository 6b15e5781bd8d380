//! Tests that send ICMP or BFD, or change settings of the host. Each runs in namespaces of its own.

mod bfd;
mod connections;
mod flows;
mod forwarded;
mod host;
mod icmp;
mod load;
mod permission;
mod ways;
