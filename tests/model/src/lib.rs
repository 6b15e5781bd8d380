//! The model checker for the safety argument of docs/internals/proof.md. It explores every interleaving of steps in small clusters.
//!
//! There are three nodes, whose logs may have uncommitted ends. Any two nodes can elect a leader. Processes restart in the same term or
//! stand still, and hosts are stopped. Calls can be slow, lost, or late. Operators send commands. Stops and starts can rest on old reports.
//!
//! The real `apply` of `arbiter-core` computes the state from a log, with all guards and `check`. Only Raft and the process that makes
//! calls are modelled ([`moves`]). A modelled leader tries every action, with and without sufficient evidence, in each epoch that it knows.
//! Only `apply` stops it.
//!
//! Time runs in ticks. τ, p and r are one tick each, and W comes from the real state ([`bounds`], [`facts`]). All clocks have the same
//! rate, except those of stopped hosts. Different rates are covered by the quarter that W adds (`Timing::takeover_wait_ms`).
//!
//! A search is complete within its bounds. Each clause of the rules ([`clause`]) can be left out. The search must then find a shortest
//! sequence of steps that violates a guarantee ([`invariants`]). A clause that is enforced in several places is left out in all of them.
//!
//! All this takes for granted that Raft keeps what is committed. [`disks`] checks that for a node whose instance is replaced.
//! [`lives`] checks it across recoveries and changes of members. [`permission`] checks that two jobs never take two nodes away.
//!
//! # Why fewer states are explored, and nothing is missed
//!
//! *Entries that `apply` refuses are not appended.* A refused entry changes the state only by using up an intent's number. It also makes
//! the log longer, so that nodes with shorter logs can't be elected. Without the entry, they can.
//!
//! *States in which nodes 1 and 2 are exchanged count as one.* Node 0 leads first, and no evidence depends on the leader. So both states
//! have the same next steps, with the two numbers exchanged. This is checked: `Ledger::append` creates each log together with its exchanged
//! copy, and compares both states. `fingerprint.rs` gives both the same hash.
//!
//! *What can have no further effect is forgotten* (`World::forget`). Two states that differ only there have the same next steps and violate
//! the same guarantees. This follows from what the steps and the checks read:
//! - The route table is read only by a process that settles by reading back, which is the habit of one clause.
//! - A call that has taken effect is read only by the process that waits for its answer.
//! - The newest call to a target matters only while an older call to another target may be sent or take effect. Only the process that has
//!   the older intent pending can send it.
//! - After the last election, a node that does not lead never will. Its log and its vote decide nothing. Of its intents, only those matter
//!   that it may still send. A leader of an older term reaches no majority, because two of three nodes are in the newest term.
//! - How long the newest leader has known intents of its own epoch matters only to a later epoch.
//!
//! A habit may read more. What it reads is kept.
//!
//! *Only a hash of each state is kept.* It has 128 bits. Of 10⁸ states, two have the same hash with a probability below 10⁻²².
//!
//! The steps of a counterexample are repeated from the first state. So they belong to one sequence, and don't switch between exchanged
//! copies.

pub mod bounds;
mod catalogue;
pub mod clause;
mod command;
pub mod disks;
pub mod entry;
pub mod facts;
mod fingerprint;
pub mod invariants;
pub mod ledger;
pub mod lives;
pub mod moves;
pub mod permission;
mod reference;
pub mod report;
pub mod search;
mod short_list;
pub mod small;
pub mod sound;
pub mod step;
pub mod world;
