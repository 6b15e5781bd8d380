//! Raft for the cluster: openraft on a durable store, over gRPC.
//!
//! This crate replicates commands and does not interpret them. [`arbiter_core::state::ClusterState::apply`] defines
//! what a committed entry does. The control loop decides which node should lead. The rest of the program uses
//! [`RaftNode`]. Below it are:
//!
//! * [`store`], [`disk`], [`record`]: the disk, the one writer of it, and the format of the records;
//! * [`log_store`], [`machine`], [`types`]: openraft's storage on top of that;
//! * [`network`]: openraft's messages over gRPC, or over the network of a simulation;
//! * [`admission`], [`identity`], `formation`, `founding`: which disks take part, and how a cluster is formed;
//! * `rollback`, `divergence`: they detect a disk that was restored from a copy, and reject log entries that contradict
//!   committed ones;
//! * [`recovery`], `superseded`: how a surviving node becomes a new cluster after the majority is lost for good, and
//!   how the nodes that were left out learn of it.

mod access;
mod addresses;
pub mod admission;
mod backlog;
mod confirm;
pub mod disk;
mod disk_query;
mod divergence;
mod excluded;
mod formation;
mod founding;
pub mod handover;
pub mod identity;
mod intervals;
mod leaderless;
mod leadership;
pub mod log_store;
pub mod machine;
mod members;
pub mod network;
mod node;
mod older_peers;
pub mod planted;
mod propose;
mod raised_rules;
pub mod record;
pub mod recovery;
mod rollback;
pub mod runtime;
mod settings;
pub mod store;
mod superseded;
pub mod types;
mod view;

pub use addresses::Addresses;
pub use confirm::NotConfirmed;
pub use disk_query::ShownDisk;
pub use handover::HandoverError;
pub use members::MemberError;
pub use node::{OpenError, RaftNode};
pub use propose::{PROPOSAL_LIMIT_BYTES, ProposeError};
pub use settings::{Environment, LogBounds, MemberSettings, Settings, Timings};
pub use view::{RaftView, Role, Standing};
