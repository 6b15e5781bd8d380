//! Finds the facts that nodes of earlier releases send only within a sentence.
//!
//! The words in this file are a format, and must never change. No other code reads a sentence.

use crate::v1::{self, OperationKind};

impl v1::StatusReply {
    pub(crate) fn add_missing_facts(&mut self) {
        if self.blocker.is_none() && !self.held.is_empty() {
            let (why, remedy) = self.held.rsplit_once(". ").unwrap_or((&self.held, ""));
            self.blocker = Some(v1::Blocker { why: why.to_owned(), remedy: remedy.to_owned() });
        }

        for call in self.unsettled.iter_mut().filter(|call| call.route.is_none()) {
            call.route = call.resource.strip_prefix("route ").map(str::to_owned);
        }
    }
}

impl v1::HistoryReply {
    /// Adds the fields that a node has not sent.
    #[must_use]
    pub fn completed(mut self) -> Self {
        for event in
            self.events.iter_mut().filter(|event| event.kind == "operated" && event.operation.is_none())
        {
            event.set_operation(operation_in(&event.summary));
        }
        self
    }
}

fn operation_in(summary: &str) -> OperationKind {
    match summary {
        "withdraw the restart" => OperationKind::CancelRestart,
        _ if summary.starts_with("replace ") => OperationKind::ReplaceGateway,
        _ => OperationKind::Other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_summary_counts_only_if_the_node_has_not_named_the_operation() {
        let event = |operation: Option<OperationKind>| v1::Event {
            kind: "operated".to_owned(),
            summary: "replace i-1 by i-2".to_owned(),
            operation: operation.map(Into::into),
            ..v1::Event::default()
        };
        let events = vec![event(None), event(Some(OperationKind::Other))];

        let history = v1::HistoryReply { events, ..v1::HistoryReply::default() }.completed();
        let found: Vec<_> = history.events.iter().map(v1::Event::operation).collect();
        assert_eq!(found, [OperationKind::ReplaceGateway, OperationKind::Other]);
    }
}
