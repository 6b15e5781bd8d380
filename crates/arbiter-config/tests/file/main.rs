//! `cluster.toml`: the example, the messages for wrong files, and writing and reading policies.

mod accounts;
mod addresses;
mod bgp;
mod bounds;
mod detour;
mod encodings;
mod example;
mod line_limits;
mod notify;
mod problems;
mod released;
mod render;
mod replacements;
mod several;
mod site;
mod sites;
mod unapplied;
mod way_back;

/// The reference case and random valid policies, from the tests of `arbiter-core`.
#[path = "../../../arbiter-core/tests/policy/policies.rs"]
mod policies;
