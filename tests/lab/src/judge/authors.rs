//! Finds the request behind each command in the log.
//!
//! With TLS, the log names the person, and the checks need the request. A request `operator-1-17` is by the person `operator-1`.

use super::run::Request;
use crate::history::{Answer, Asked, Event};
use std::collections::{BTreeMap, BTreeSet};

/// Replaces the person in each command of this node's log by the name of its request.
pub(super) fn name_requests(log: &mut BTreeMap<u64, Vec<Event>>, requests: &[Request]) {
    let mut explained = BTreeSet::new();
    for event in log.values_mut().flatten() {
        if let Some(request) = request_of(event, requests, &explained) {
            explained.insert(request.asked.id);
            event.actor.clone_from(&request.asked.by);
        }
    }
}

/// A command that takes a reason has the name of its request there. For the others, the answers decide.
fn request_of<'a>(event: &Event, requests: &'a [Request], explained: &BTreeSet<u64>) -> Option<&'a Request> {
    let fitting: Vec<_> = requests.iter().filter(|request| fits(request, event)).collect();

    let accepted = fitting
        .iter()
        .find(|request| matches!(request.answer, Answer::Accepted { index, .. } if index == event.index));
    let unanswered = fitting.iter().find(|request| {
        matches!(request.answer, Answer::Unknown { .. }) && !explained.contains(&request.asked.id)
    });

    // If neither exists, a request was refused or is in the log twice, and the checks report that one.
    accepted.or(unanswered).or(fitting.last()).copied()
}

fn fits(request: &Request, event: &Event) -> bool {
    let by = &request.asked.by;
    if by.rsplit_once('-').is_none_or(|(person, _)| person != event.actor) {
        return false;
    }

    let is = |summary: &str, subject: &str| event.summary == summary && event.subject == subject;
    match &request.asked.what {
        Asked::Read => false,
        Asked::Pause | Asked::Switchover { .. } | Asked::Pin { .. } | Asked::Drain { .. } => {
            event.event == "operated" && event.summary.ends_with(&format!(": {by}"))
        }
        Asked::Resume => is("resume", ""),
        Asked::Unpin { route } => is("unpin", route),
        Asked::Undrain { gateway } => is("end the drain", gateway),
        Asked::Readmit { node } => event.event == "readmitted" && event.subject == *node,
    }
}
