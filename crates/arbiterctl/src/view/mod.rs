//! Makes the documents that are no replies of nodes. All documents are messages: `arbiter_proto::json` writes them as JSON, and
//! `render` as text.

mod backup;
mod explain;
mod live;

pub use backup::{agree, backup, overrides};
pub use explain::{explained_gateway, explained_path, explained_route};
pub use live::{fingerprint, paths, watch};

use arbiter_proto::v1::{Answered, Members, Probes, Routes, StatusReply};

/// The version of the JSON. It increases when a field changes its meaning or is removed.
pub const VERSION: u32 = 1;

/// Which node answered. An answer that does not say it counts as stale.
pub fn who(answered: &Option<Answered>) -> &Answered {
    static NOBODY: Answered = Answered {
        by: String::new(),
        linearizable: false,
        stale_because: String::new(),
        wall_ms: 0,
        applied: 0,
        cluster: String::new(),
    };
    answered.as_ref().unwrap_or(&NOBODY)
}

pub fn routes(status: StatusReply) -> Routes {
    Routes { answered: status.answered, routes: status.routes }
}

pub fn members(status: StatusReply) -> Members {
    Members { answered: status.answered, members: status.members }
}

pub fn probes(status: StatusReply) -> Probes {
    Probes { answered: status.answered, probes: status.probes }
}

/// In a reply, an empty text means that there is none.
fn non_empty(text: &str) -> Option<String> {
    Some(text.to_owned()).filter(|text| !text.is_empty())
}
