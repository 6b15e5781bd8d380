//! Members that must not take part any more: the reason, and what the operator can do.

use crate::admission::Refused;
use crate::intervals::MEMBER_CHECK_EVERY;
use crate::node::Inner;
use crate::view::Standing;
use std::time::Duration;

/// This node was removed. All messages are blocked from now on.
pub(crate) fn exclude_removed(node: &Inner) {
    node.admission.exclude();
    let name = node.settings.name_of(node.settings.node);
    let reason = format!(
        "node {name} was removed from the cluster: stop `arbiterd` here. To use this host again, give it a new node id and \
         an empty data directory, and run `arbiterctl member add`"
    );
    node.set_standing(Standing::Refused { reason });
}

/// This node is a member, but must not take part until an operator decides. Reports the reason and the choices.
pub(crate) fn exclude(node: &Inner, why: &Refused) -> Duration {
    let name = node.settings.name_of(node.settings.node);
    let anew = format!(
        "stop `arbiterd` here, move the data directory away, start with an empty one, and run \
         `arbiterctl member replace {name}` on another node"
    );
    let reason = match why {
        Refused::Diverged { .. } => format!(
            "{why}. A majority follows that log, and the cluster goes on with it. To join it, {anew}. Before that, compare \
             `arbiterctl history --stale` on both nodes, and repeat the commands that only this one has"
        ),
        _ => format!("{why}. This node must not vote: {anew}"),
    };
    node.set_standing(Standing::Refused { reason });
    MEMBER_CHECK_EVERY
}
