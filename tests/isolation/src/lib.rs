//! Runs a test in a process of its own ([`this_test`]), or in namespaces of its own ([`in_namespaces`]). Or gives it a port of its
//! own ([`ReservedPort`]).
//!
//! Call these functions on the thread of the test. They find the test by the name of its thread.

mod namespaces;
mod port;
mod process;

pub use namespaces::{
    execute, in_namespaces, in_namespaces_async, in_namespaces_with, require_programs, require_root,
};
pub use port::ReservedPort;
pub use process::this_test;
