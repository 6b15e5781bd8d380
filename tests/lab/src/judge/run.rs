//! A history, sorted for the checks: requests with their answers, calls in their actual order, the events of each node, and the actual
//! state at any time.

use super::authors;
use crate::history::{Answer, Call, End, Event, GatewayFacts, Invoke, Line, Nemesis, Start, Truth};
use anyhow::Context;
use std::collections::BTreeMap;

/// A request with its answer. Without an answer, its outcome is unknown.
#[derive(Debug, Clone)]
pub struct Request {
    pub asked: Invoke,
    /// When the answer came.
    pub returned_ms: u64,
    pub answer: Answer,
}

/// A complete history.
#[derive(Debug, Clone)]
pub struct Run {
    pub start: Start,
    pub end: End,
    /// In the order in which they were sent.
    pub requests: Vec<Request>,
    /// In the order in which EC2 received them.
    pub calls: Vec<Call>,
    /// For each node, the events of each log entry.
    pub histories: BTreeMap<String, BTreeMap<u64, Vec<Event>>>,
    pub nemeses: Vec<Nemesis>,
    /// In the order of their times.
    pub truths: Vec<Truth>,
}

impl Run {
    /// Sorts the lines of a history.
    pub fn of(lines: Vec<Line>) -> anyhow::Result<Self> {
        let (mut start, mut end) = (None, None);
        let (mut calls, mut nemeses, mut truths) = (Vec::new(), Vec::new(), Vec::new());
        let mut requests: BTreeMap<u64, Request> = BTreeMap::new();
        let mut histories: BTreeMap<String, BTreeMap<u64, Vec<Event>>> = BTreeMap::new();
        for line in lines {
            match line {
                Line::Start(line) => start = Some(line),
                Line::End(line) => end = Some(line),
                Line::Call(call) => calls.push(call),
                Line::Nemesis(nemesis) => nemeses.push(nemesis),
                Line::Truth(truth) => truths.push(truth),
                Line::Invoke(asked) => {
                    let answer = Answer::Unknown { why: "the history has no answer".to_owned() };
                    requests.insert(asked.id, Request { asked, returned_ms: u64::MAX, answer });
                }
                Line::Return(returned) => {
                    let request = requests.get_mut(&returned.id);
                    let request = request.with_context(|| {
                        format!("there is an answer to the unknown request {}", returned.id)
                    })?;
                    (request.returned_ms, request.answer) = (returned.at_ms, returned.answer);
                }
                Line::Event(event) => {
                    let entries = histories.entry(event.node.clone()).or_default();
                    entries.entry(event.index).or_default().push(event);
                }
            }
        }
        calls.sort_by_key(|call| call.seq);
        let requests: Vec<_> = requests.into_values().collect();
        histories.values_mut().for_each(|log| authors::name_requests(log, &requests));
        Ok(Self {
            start: start.context("it has no `start` line")?,
            end: end.context("it has no `end` line")?,
            requests,
            calls,
            histories,
            nemeses,
            truths,
        })
    }

    /// Whether Route Arbiter managed the routes, and not another tool.
    pub fn is_ours(&self) -> bool {
        self.start.who.starts_with("ours")
    }

    /// The first gateway that matches.
    pub fn gateway(&self, matches: impl Fn(&GatewayFacts) -> bool) -> Option<&GatewayFacts> {
        self.start.gateways.iter().find(|gateway| matches(gateway))
    }

    /// All states in `from_ms..=to_ms`, including the one at the start.
    pub fn truths_within(&self, from_ms: u64, to_ms: u64) -> &[Truth] {
        let first = self.truths.partition_point(|truth| truth.at_ms <= from_ms).saturating_sub(1);
        let last = self.truths.partition_point(|truth| truth.at_ms <= to_ms);
        self.truths.get(first..last).unwrap_or_default()
    }

    /// The events of each entry, from the first node that reported it.
    pub fn history(&self) -> BTreeMap<u64, &[Event]> {
        let mut all: BTreeMap<u64, &[Event]> = BTreeMap::new();
        for (index, events) in self.histories.values().flatten() {
            all.entry(*index).or_insert(events);
        }
        all
    }

    /// Whether the cluster is paused after this entry, according to the log.
    pub fn paused_at(&self, index: u64) -> bool {
        let mut paused = false;
        for events in self.history().range(..=index).map(|(_, events)| *events) {
            for event in events {
                match event.event.as_str() {
                    "operated" if event.summary.starts_with("pause") => paused = true,
                    "operated" if event.summary == "resume" => paused = false,
                    "pause-expired" => paused = false,
                    _ => {}
                }
            }
        }
        paused
    }
}
