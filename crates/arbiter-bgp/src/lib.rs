//! BGP to the site: the gateways tell its routers through which tunnel to answer each subnet.
//!
//! BIRD speaks the protocol, under a unit of its own. So the sessions and the announcements outlast the node.
//!
//! ```text
//!  log, reports ──► announcement ──► bird.conf ──► BIRD ◄── TCP ──► router
//!  probe of kind `bgp` ◄── status ◄── control socket ◄─┘
//! ```
//!
//! `announcement`, `preference` and `status` decide, without I/O. The simulation runs them and the [`Task`] with a [`Speaker`] of its own.

mod announcement;
mod bird;
mod preference;
mod speaker;
mod status;
mod task;

pub use bird::Bird;
pub use speaker::{Configuration, Failure, Received, Session, SessionState, SiteNetworks, Speaker};
pub use task::Task;
