//! TLS: certificates, the identities in them, and connections that both sides have verified.
//!
//! ```text
//!  files ─► Material ─► Credentials ─┬─► incoming: connections with a known caller
//!               ▲ read again         └─► Line: a connection to a certain node
//! ```
//!
//! TLS 1.3 only, by rustls with ring. DNS names are not used. A URI in the certificate names its holder and the
//! holder's cluster (see [`Identity`]). The URI contains the cluster's name and not its random id, because certificates
//! exist before the id does. Raft checks the id in each message.
//!
//! Sessions are never resumed, because a resumed session would outlive the certificate of the first one. A connection
//! ends when its certificate is no longer accepted.

mod caller;
mod certificate_recheck;
mod client;
mod connection_limits;
mod credentials;
mod dialer;
pub mod expiry;
mod hangup;
mod identity;
mod incoming;
mod inspect;
mod material;
mod pace;
mod peer;
mod quota;
mod refusal;
mod trusted;
mod validity;
mod verifiers;
mod verify;

pub use arbiter_core::access::Role;
pub use caller::{Caller, Connection};
pub use client::Client;
pub use connection_limits::{Bounds, IsNodeAddress};
pub use credentials::{Credentials, Holder, keep_fresh};
pub use dialer::{Dialer, RefusedByPeer};
pub use hangup::Hangup;
pub use identity::{Identity, NotAnIdentity, Who, authority_uri};
pub use incoming::{Incoming, incoming};
pub use inspect::{Seen, certificate, certificates};
pub use material::{Files, LoadError, Problem};
pub use pace::{Pace, Rate};
pub use peer::Meant;
pub use quota::{Full, Quota, QuotaGuard};
pub use refusal::{RefusalReason, Refused};
pub use trusted::{Servers, SharedAccess, Shown};
pub use validity::{SECONDS_PER_DAY, days, days_left, wall_seconds};
