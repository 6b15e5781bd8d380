//! The EC2 client. [`Ec2`] implements the control loop's [`Provider`](arbiter_control::provider::Provider).
//!
//! EC2 offers no fencing: `ReplaceRoute` has neither a condition nor a client token. So each mutation is one request,
//! sent once and given up at its timeout, and its outcome is never better than what is known ([`failure`]). A read is many
//! requests, and each can fail for itself ([`observe`], [`describe`]).
//!
//! Region, credentials and endpoint come from the standard AWS environment ([`connect`]). The code contains no region,
//! partition or host name.

mod accounts;
mod addresses;
mod assumed_role;
mod canned;
mod changed_ids;
mod clock;
mod connect;
mod credentials;
mod describe;
mod endpoint;
mod facts;
mod failure;
pub mod iam;
mod inventory;
mod memory;
mod mutate;
mod notices;
mod observe;
mod own_routes;
mod owner_tag;
mod preflight;
mod provider;
pub mod rate_limit;
mod response_limit;
mod route_guards;
mod security_group;
mod settings;
#[cfg(test)]
mod slow_names;
pub mod sns;
mod sockets;
mod subnets;
mod tagging;
mod unmanaged;
mod vpc;

pub use accounts::Account;
pub use canned::Answers;
pub use connect::StartError;
pub use notices::Notices;
pub use provider::{Ec2, WarmUpError};
pub use route_guards::OwnTable;
pub use settings::Settings;
pub use vpc::{VpcElasticIp, VpcInstance, VpcInterface, VpcSubnet, VpcTable};
