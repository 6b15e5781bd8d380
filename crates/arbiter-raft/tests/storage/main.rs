//! Tests what a node stores: that it survives crashes, power cuts and damage, and that the formats of released versions stay readable.
//!
//! A program must read what a released version has written, and refuse what a later version writes. The fixtures are real data folders
//! (`tests/fixtures/stores/VERSION/KIND.folder`), each with its content at the time when it was written (`KIND.golden.json`), and Raft
//! messages (`tests/fixtures/wire/VERSION`). They are written once for each version and never changed:
//!
//! ```sh
//! WRITE_FORMAT_FIXTURES=1 cargo test --locked --workspace --test storage
//! ```
//!
//! All of this is one program, because each program that uses openraft takes half a minute to compile.

#![expect(clippy::unwrap_used, reason = "a helper that fails fails its test")]

mod contents;
mod damaged;
mod folder;
mod newer;
mod node;
mod power_cut;
mod recorded;
mod script;
mod sigkill;
mod stores;
mod suite;
mod variants;
mod wire;
mod world;
