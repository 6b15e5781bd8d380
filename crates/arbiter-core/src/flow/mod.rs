//! What the outputs say about the traffic of each route: the status, the page, the metrics and the messages. It joins the route's place
//! with the verdict and the [assessment](crate::assessment) of that path.
//!
//! ```text
//!  reads, and the cluster's own calls ─► where the route points (`place`) ─┐
//!  the assessment of that path ────────► its state, and its words (`way`) ─┴─► probes of routes (`whole_way`) ─► since when (`Watch`)
//! ```

mod dates;
mod flight;
mod place;
mod round_trip;
mod say;
#[cfg(test)]
mod tests;
mod traffic;
mod watch;
mod way;
mod whole_way;

pub use say::{
    Seen, alarms, asymmetric_routing, evidence, instead, sentence, stopped_alarm, ways_back_broken,
};
pub use traffic::{Flow, FlowInputs, Flows, Interruption, Traffic, WayBack};
pub use watch::Watch;
