//! Follows the instances behind the nodes' network interfaces, and admits the disk of one that has replaced a terminated one.
//!
//! ```text
//!  the recorded disk answers ──► its instance is recorded
//!  EC2 shows that instance as terminated ──► that is recorded
//!  another instance runs on the interface, and an empty disk answers ──► the old disk is excluded; Raft admits the new one
//! ```
//!
//! `decide` has the rules, `schedule` the times, and `task` asks and writes. docs/adr/0010-a-terminated-instance-gives-up-its-disk.md says
//! why it is safe.

mod decide;
mod schedule;
mod task;

pub use decide::with_successors;
pub use task::{Instances, Obstacles, Task};
