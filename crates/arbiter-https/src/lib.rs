//! Connections to web servers, as this host makes them: through its proxy, by its DNS servers, and with its certificate authorities. The
//! EC2 client and notifications use the same.

mod authorities;
mod errors;
pub mod names;
mod post;
pub mod proxy;

pub use authorities::{authorities, client_tls};
pub use errors::error_chain;
pub use post::{Answer, connects, post};

/// An error of any type, as hyper's connectors have them.
pub type BoxError = Box<dyn std::error::Error + Send + Sync>;
