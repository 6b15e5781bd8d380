//! Setting a host's kernel routes, with a fake kernel and with the real one.

#![expect(clippy::unwrap_used, reason = "what helps a test may panic as the test may")]

mod fake;
mod host_routes;
mod namespaced;
mod provider;
mod reconcile;
mod site;
