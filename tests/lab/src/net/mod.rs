//! The reference topology in network namespaces, with real strongSwan, real `arbiterd` and real packets.
//!
//! Each host of the reference topology is a network namespace ([`topology`]). Gateways and on-premises routers run charon ([`charon`]).
//! The VPC's router follows the route tables of the EC2 endpoint ([`vpc`]). Stopping or starting an instance stops or starts its host
//! ([`lab`]). [`faults`] have names, and a packet stream measures the outages ([`meter`]). [`scenarios`] check whether the cluster behaves
//! as documented. Partition tests ([`partition`]) inject many faults while operators work, and record what happens.
//!
//! ```text
//!  up, run ──► sandbox (namespaces of its own) ──► serve ──► lab ──► machines ── links ── charon, nat, vpc, site
//!  status, fault, heal ──► control (a socket) ────────────────┤
//!  shell ──► sandbox ──► a host's namespaces                  └──► endpoint, watch, meter ◄── scenarios
//! ```

mod accounts;
mod asymmetry;
mod charon;
mod cli;
mod cluster;
mod control;
mod detour;
mod exec;
mod faults;
mod holders;
mod lab;
mod links;
mod machine;
mod meter;
mod nat;
mod partition;
mod partition_cli;
mod partition_test;
mod peers;
mod private_line;
mod race;
mod race_cli;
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
mod vpc;
mod wall_clock;

pub use cli::NetArgs;
pub use rest::CostAtRest;
