//! Whether the users' traffic passes a path. The planner, trials, BFD, detours, `may-go` and all outputs read the result from the path's
//! [`Judgement`](crate::verdict::Judgement). Only [`crate::check`] evaluates the evidence a second time.
//!
//! ```text
//!  forwarded probes ─────┬─► passes, unmeasured or fails ─► failover, refusal, rollback
//!  pings over the link ──┘
//!  a route's own probe ────► suspicion ─► a failover on trial
//!  connection attempts ────► refutation of a lost probe, warning, rollback
//!  detours, sessions, lines ► what a packet meets in each direction ─► outputs
//! ```

mod assess;
mod comparison;
mod connections;
pub(crate) mod directions;
mod forwarded_probes;
mod link_pings;
mod refutation;
mod replies;
mod result;
mod route_probes;
mod silent_node;
mod silent_site;
mod whole_path;

pub(crate) use assess::assess;
pub(crate) use result::FIRST_RESULTS_MS;
pub use result::{
    Answered, Assessment, Assessments, Asymmetry, Connections, Failure, Fault, Gap, Place, Proof, Replies,
    Silence, Source, Suspicion,
};
