//! The lab: simulated AWS and networks, so that tests and the demo run the real programs on one machine.
//!
//! Its core is an EC2-compatible HTTP endpoint with injectable faults and a log of every call, which the tests check. The lab links no AWS
//! code: a mistake in the AWS SDK must not be repeated in what tests it.

pub mod bound;
pub mod calllog;
pub mod demo;
pub mod endpoint;
pub mod fast;
pub mod faults;
pub mod flood;
mod folder;
pub mod history;
pub mod iam;
pub mod imds;
pub mod judge;
pub mod loopback;
pub mod net;
pub mod output;
mod people;
pub mod process;
pub mod process_facts;
pub mod programs;
pub mod reference;
pub mod signals;
pub mod status_port;
mod waiting;
pub mod world;
