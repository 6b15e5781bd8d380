//! The status port, for operators, load balancers and Prometheus. A node serves it if its configuration has an `http` address.
//!
//! | path | answer |
//! |---|---|
//! | `/` | a page for people: the story, the picture of the network, and the content of `arbiterctl status` |
//! | `/live` | 200 if the control loop responds within a second |
//! | `/ready` | 200 if the node has joined, knows a leader, and its control loop responds |
//! | `/leader` | 200 if the node leads, and a majority has just acknowledged it |
//! | `/metrics` | metrics for Prometheus |
//!
//! The port is read-only, and shows no secrets and no names or reasons of operators. However many clients ask, the control loop
//! gets at most four requests per second from here, and [`Bounds`] limits the connections.

mod cache;
pub mod day;
mod exposition;
pub mod health;
mod limited;
pub mod line;
pub mod metrics;
pub mod page;
mod port;
mod source;

pub use limited::Bounds;
pub use port::serve;
pub use source::{PageData, Source};
