//! The live screen: the status and the newest moves.

use super::{non_empty, who};
use arbiter_proto::v1::{Event, HistoryReply, Move, PathStatus, StatusReply, Watch};

pub fn watch(status: StatusReply, history: &HistoryReply) -> Watch {
    let moves = history.events.iter().filter_map(|event| to_move(event, history)).collect();
    Watch { status: Some(status), moves, trouble: None }
}

/// All paths, each once, in the order in which routes name them, with the number of routes that are committed to each.
pub fn paths(status: &StatusReply) -> Vec<(&PathStatus, usize)> {
    let mut paths: Vec<(&PathStatus, usize)> = Vec::new();
    for route in &status.routes {
        for path in &route.paths {
            let carries = usize::from(route.committed == path.id);
            match paths.iter_mut().find(|(known, _)| known.id == path.id) {
                Some((_, routes)) => *routes += carries,
                None => paths.push((path, carries)),
            }
        }
    }
    paths
}

/// Changes when the view changes. Ages and durations are left out.
pub fn fingerprint(view: &Watch) -> String {
    let status = view.status.clone().unwrap_or_default();
    let mut words = vec![
        format!("{:?} {} {} {:?}", status.traffic, status.leader, status.epoch, status.voting),
        format!("{} {} {:?}", who(&status.answered).linearizable, status.mode, view.trouble),
        format!("{:?}", status.pause.as_ref().map(|pause| (&pause.reason, &pause.by))),
    ];
    for route in &status.routes {
        words.push(format!("{} {} {} {}", route.id, route.right, route.committed, route.observed));
    }
    words.extend(
        paths(&status).iter().map(|(path, _)| format!("{} {} {}", path.id, path.verdict, path.grade)),
    );
    for gateway in &status.gateways {
        let waits = gateway.restart.as_ref().map(|asked| &asked.waits_for);
        let (state, drained) = (&gateway.state, &gateway.drained);
        words.push(format!("{} {} {state} {drained} {waits:?}", gateway.id, gateway.verdict));
        words.push(gateway.remediating.to_string());
    }
    words.extend(status.unsettled.iter().map(|doubt| doubt.id.clone()));
    words.extend(status.alarms.iter().map(|alarm| format!("{} {}", alarm.code, alarm.subject)));
    words.extend(view.moves.iter().map(|one| format!("{} {:?}", one.index, one.outcome)));
    words.join("\n")
}

/// A move with its outcome, or a command of an operator. `None` for all other events.
fn to_move(event: &Event, history: &HistoryReply) -> Option<Move> {
    let ends = |other: &&Event| {
        let same = !other.intent.is_empty() && other.intent == event.intent;
        same && matches!(other.kind.as_str(), "ended" | "settled")
    };
    let ended = || history.events.iter().rfind(ends);
    let (cause, by, outcome) = match event.kind.as_str() {
        "intended" => {
            let outcome = ended().map(|end| non_empty(&end.outcome).unwrap_or_else(|| "settled".to_owned()));
            (non_empty(&event.cause), None, outcome)
        }
        "operated" | "mode-set" | "policy-applied" | "readmitted" | "handover" => {
            (None, non_empty(&event.actor), None)
        }
        _ => return None,
    };
    let (index, wall_ms, summary) = (event.index, event.wall_ms, event.summary.clone());
    Some(Move { index, wall_ms, summary, cause, by, outcome })
}
