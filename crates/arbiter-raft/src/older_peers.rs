//! Keeps this node out of a cluster in which a build from before the last release still runs.
//!
//! A leader of this version raises the rules of such a cluster without asking, and the older nodes would stop at that entry.

use crate::node::Inner;
use crate::view::Standing;
use arbiter_core::ids::NodeId;
use arbiter_core::state::LAST_RELEASED_RULES;
use arbiter_core::words::name_list;
use arbiter_proto::v1::FormationReply;

/// All nodes of the largest cluster.
const NAMED: usize = 9;

/// The status of this node, if one of the replies is from such a build.
pub(crate) fn refusal<'a>(
    node: &Inner,
    replies: impl Iterator<Item = (NodeId, &'a FormationReply)>,
) -> Option<Standing> {
    let older: Vec<String> = replies
        .filter(|(_, reply)| reply.rules_supported < LAST_RELEASED_RULES)
        .map(|(peer, _)| node.settings.name_of(peer))
        .collect();
    if older.is_empty() {
        return None;
    }

    let names = name_list(older.iter().map(String::as_str), NAMED);
    let reason = format!(
        "a build from before 0.3.0 runs on {names}, and can't share a cluster with this one: stop `arbiterd` on all nodes, install this \
         version, and start them. Traffic flows meanwhile"
    );
    Some(Standing::Refused { reason })
}
