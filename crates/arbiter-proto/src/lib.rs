//! The gRPC messages, generated from `proto/`, their conversion to the types of `arbiter-core`, and their words for people.

pub mod availability;
pub mod delta;
pub mod json;
pub mod lists;
pub mod problems;
pub mod report;
pub mod story;
pub mod traffic;
pub mod words;

/// The paths of all calls of all services. A test can use it to check that no call is forgotten.
pub const CALLS: &[&str] = include!(concat!(env!("OUT_DIR"), "/calls.rs"));

/// Version 1 of the protocol, generated from the `.proto` files, which also contain its documentation.
#[expect(
    clippy::allow_attributes,
    clippy::allow_attributes_without_reason,
    reason = "generated code allows lints in its own way"
)]
pub mod v1 {
    tonic::include_proto!("arbiter.v1");
}
