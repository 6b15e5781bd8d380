//! Simulates whole clusters in virtual time, with faults of all kinds (docs/safety.md). It needs no network, disk or AWS.

pub mod cluster;
pub mod program;
