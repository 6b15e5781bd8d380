//! The reference topology in network namespaces, with real strongSwan, real `arbiterd` and real packets.
//!
//! Each host of the reference topology is a network namespace ([`topology`]). Gateways and on-premises routers run charon ([`charon`]).
//! The VPC's router follows the route tables of the EC2 endpoint ([`vpc`]). Stopping or starting an instance stops or starts its host
//! ([`lab`]). [`faults`] have names, and a packet stream measures the outages ([`meter`]). [`scenarios`] check whether the cluster behaves
//! as documented. Partition tests ([`partition`]) inject many faults while operators work, and record what happens.
//! An ordinary [`day`] has lines with a rate and a queue ([`line`](mod@line)), routers with the rendered files ([`ospf`]), and users' [`traffic`].
//! The same lab measures planned moves and partial faults under the traffic of an [`office`].
//! In an [`installation`], the cluster is the one that the quick start sets up.
//!
//! ```text
//!  up, run ──► sandbox (namespaces of its own) ──► serve ──► lab ──► machines ── links ── charon, nat, vpc, site
//!  status, fault, heal ──► control (a socket) ────────────────┤
//!  shell ──► sandbox ──► a host's namespaces                  └──► endpoint, watch, meter ◄── scenarios
//! ```

mod accounts;
mod asymmetry;
mod bgp;
mod charon;
mod cli;
mod cluster;
mod control;
mod day;
mod day_cli;
mod detour;
mod exec;
mod faults;
mod holders;
mod injection;
mod installation;
mod joining;
mod lab;
mod line;
mod links;
mod machine;
mod meter;
mod nat;
mod office;
mod ospf;
mod partition;
mod partition_cli;
mod partition_test;
mod peers;
mod private_line;
mod race;
mod race_cli;
mod rendered;
mod rest;
mod routers;
mod sandbox;
mod scenarios;
mod serve;
mod shared_address;
mod site;
mod site_cluster;
mod small_disk;
mod status;
mod topology;
mod traffic;
mod vpc;
mod wall_clock;

pub use cli::NetArgs;
pub use day::{Column, Connections, Measured, Notice, OfSubnet, Row, Severity};
pub use office::{BadDrain, Case, Ending, Observed, Outage, Tally};
pub use rest::CostAtRest;
