//! Three nodes in one process, over real gRPC on loopback and real folders.

#![expect(clippy::unwrap_used, reason = "a helper that fails fails its test")]

mod forming;
#[cfg(test)]
mod found_alone;
mod handover;
mod harness;
mod leaderless;
mod leading;
mod lost_answers;
mod members;
mod recovery;
mod restored;
mod slow_link;
mod upgraded;
mod wiped;
