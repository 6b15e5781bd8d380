//! How a node or a person gets into a cluster. `docs/adr/0012-the-cluster-lists-its-certificates.md` has the design.
//!
//! ```text
//!  Token ─► IdentityFolder: a new key ─► redeem ─► Welcome ─┬─► a node: its configuration
//!                                                           └─► a person: a context of arbiterctl
//! ```
//!
//! The rules of the access list are in [`arbiter_core::access`], and `arbiterd` serves the calls.

pub mod configuration;
pub mod context;
mod folder;
mod list_file;
pub mod prompt;
mod redeem;
mod token;

pub use folder::IdentityFolder;
pub use list_file::ListFile;
pub use redeem::{RedeemError, Welcome, is_known_to_cluster, proved_certificate, redeem};
pub use token::{BadToken, Founding, Token, VALID_MS_MAX, proof, token_id, wall_clock};
