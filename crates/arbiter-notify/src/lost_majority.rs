//! What a node without a leader knows of the cause, and of the way to restore traffic.

use arbiter_control::Snapshot;
use arbiter_core::health::{Alarm, Code};

/// The commands of one message have at most so many bytes: four usual ones. The remedy after them must fit into the advice, too.
const COMMANDS_BYTES_MAX: usize = 560;

/// The alarm that best explains why the other nodes are unreachable.
pub(crate) fn cause(snapshot: &Snapshot) -> Option<&Alarm> {
    let alarms = &snapshot.alarms;
    let silent = alarms.iter().filter(|alarm| alarm.code == Code::NodeSilent);

    // A silent node has a remedy of its own if its error is known, such as a refused certificate.
    let explained = silent.clone().filter(|alarm| alarm.remedy.is_some());
    let expired = alarms.iter().filter(|alarm| alarm.code == Code::CertificateOver);
    explained.chain(expired).chain(silent).next()
}

/// Whether a command can restore the traffic of some route.
pub(crate) fn has_commands(snapshot: &Snapshot) -> bool {
    snapshot.state.policy.routes.iter().any(|route| snapshot.by_hand(route).is_some())
}

/// A remedy, after the commands that restore traffic. The most important routes come first, and no command is cut off.
pub(crate) fn with_commands(snapshot: &Snapshot, remedy: &str) -> String {
    let mut routes: Vec<_> = snapshot.state.policy.routes.iter().collect();
    routes.sort_by_key(|route| route.importance);

    let mut commands = String::new();
    for command in routes.into_iter().filter_map(|route| snapshot.by_hand(route)) {
        if commands.len() + command.len() > COMMANDS_BYTES_MAX {
            commands += " and the others that `arbiterctl status --stale` shows";
            break;
        }
        commands += &format!(" `{command}`");
    }

    if commands.is_empty() {
        return remedy.to_owned();
    }
    format!("unless the other nodes still have a leader, restore traffic with{commands}. Then {remedy}")
}
