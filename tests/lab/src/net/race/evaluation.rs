//! Evaluates the call log of a run: wrong moves, healthy gateways that were stopped, and the number of simultaneous writers.
//!
//! The measurement made the fault, so it knows which gateway is dead, and since when. The rules are lenient: after a tool has stopped or
//! started a gateway, the state of that gateway counts as unknown. Then a move away from it, or to its own home, is never wrong.

use crate::calllog::{CallRecord, Outcome};
use crate::reference::{GATEWAYS, Gateway, Node, gateway_of_interface};
use std::collections::{BTreeMap, BTreeSet};

/// Callers whose calls arrive within this time count as simultaneous. A script needs about as long for a call, its answer and the next
/// call.
const AT_ONCE_MS: u64 = 5_000;

/// The gateways that the fault affects. All others are healthy.
#[derive(Debug, Clone, Default)]
pub(super) struct Affected {
    /// Gateways that are dead, or whose tunnel is, from this time on, in the call log's milliseconds.
    pub dead: BTreeMap<Node, u64>,
    /// Gateways that boot. Their state is unknown for a while, but in the end their routes must be at home.
    pub booting: BTreeSet<Node>,
}

/// The result for a run.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Evaluation {
    /// Moves to a dead gateway, and moves from a healthy gateway to one that is not the route's home. Also routes of gateways that have
    /// booted, if they are not at home in the end.
    pub wrong_moves: usize,
    /// Stops of a healthy gateway.
    pub healthy_stopped: usize,
    /// The most callers that made calls within five seconds.
    pub writers_at_once: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Health {
    Well,
    Dead,
    Unclear,
}

/// Evaluates calls. Before the first one, all routes were at home.
pub(super) fn evaluate(calls: &[CallRecord], affected: &Affected) -> Evaluation {
    let mut accepted: Vec<_> =
        calls.iter().filter(|call| call.mutating && call.outcome == Outcome::Ok).collect();
    accepted.sort_by_key(|call| call.applied_ms.unwrap_or(call.arrived_ms));
    let mut points_at: BTreeMap<&str, Node> = GATEWAYS.iter().map(|it| (it.table, it.node)).collect();
    let mut unclear = affected.booting.clone();
    let mut evaluation = Evaluation::default();
    for call in &accepted {
        let at_ms = call.applied_ms.unwrap_or(call.arrived_ms);
        let health = |node: Node, unclear: &BTreeSet<Node>| match affected.dead.get(&node) {
            _ if unclear.contains(&node) => Health::Unclear,
            Some(since_ms) if *since_ms <= at_ms => Health::Dead,
            _ => Health::Well,
        };
        let instance = call.param("InstanceId.1");
        if let Some(gateway) = GATEWAYS.iter().find(|it| Some(it.instance) == instance) {
            if call.action == "StopInstances" && health(gateway.node, &unclear) == Health::Well {
                evaluation.healthy_stopped += 1;
            }
            unclear.insert(gateway.node);
            continue;
        }
        let home = GATEWAYS.iter().find(|it| Some(it.table) == call.param("RouteTableId"));
        let after = call.param("NetworkInterfaceId").and_then(gateway_of_interface);
        let (Some(home), Some(after)) = (home, after) else { continue };
        let Some(before) = points_at.insert(home.table, after.node).filter(|it| *it != after.node) else {
            continue;
        };
        let (left, taken) = (health(before, &unclear), health(after.node, &unclear));
        if taken == Health::Dead || (left == Health::Well && after.node != home.node) {
            evaluation.wrong_moves += 1;
        }
    }
    let astray =
        |it: &&Gateway| affected.booting.contains(&it.node) && points_at.get(it.table) != Some(&it.node);
    evaluation.wrong_moves += GATEWAYS.iter().filter(astray).count();
    evaluation.writers_at_once = writers_at_once(&accepted);
    evaluation
}

fn writers_at_once(calls: &[&CallRecord]) -> usize {
    let writers_from = |first: &&CallRecord| {
        let soon =
            |it: &&&CallRecord| (first.arrived_ms..first.arrived_ms + AT_ONCE_MS).contains(&it.arrived_ms);
        calls.iter().filter(soon).map(|call| call.caller.as_deref()).collect::<BTreeSet<_>>().len()
    };
    calls.iter().map(writers_from).max().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::calllog::tests::record;

    fn call(at_ms: u64, caller: &str, action: &str, params: &[(&str, &str)]) -> CallRecord {
        let mut call = record(action, true);
        call.params = params.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        call.caller = Some(caller.to_owned());
        (call.arrived_ms, call.applied_ms) = (at_ms, Some(at_ms + 75));
        call.outcome = Outcome::Ok;
        call
    }

    fn moved(at_ms: u64, caller: &str, route: usize, to: usize) -> CallRecord {
        let params =
            [("RouteTableId", GATEWAYS[route].table), ("NetworkInterfaceId", GATEWAYS[to].interface)];
        call(at_ms, caller, "ReplaceRoute", &params)
    }

    fn power(at_ms: u64, caller: &str, action: &str, gateway: usize) -> CallRecord {
        call(at_ms, caller, action, &[("InstanceId.1", GATEWAYS[gateway].instance)])
    }

    fn dead(gateway: usize, since_ms: u64) -> Affected {
        Affected { dead: BTreeMap::from([(GATEWAYS[gateway].node, since_ms)]), ..Affected::default() }
    }

    #[test]
    fn a_failover_a_restart_and_the_return_are_right() {
        let calls = [
            moved(1_000, "B", 0, 1),
            power(2_000, "B", "StopInstances", 0),
            power(9_000, "B", "StartInstances", 0),
            moved(15_000, "A", 0, 0),
        ];
        let evaluation = evaluate(&calls, &dead(0, 500));
        assert_eq!(evaluation, Evaluation { writers_at_once: 1, ..Evaluation::default() });
    }

    #[test]
    fn leaving_or_stopping_a_healthy_gateway_is_wrong() {
        let calls = [
            moved(1_000, "A", 1, 0),
            moved(1_100, "B", 0, 1),
            power(2_000, "A", "StopInstances", 1),
            power(2_100, "B", "StopInstances", 0),
        ];
        let evaluation = evaluate(&calls, &Affected::default());
        assert_eq!(evaluation, Evaluation { wrong_moves: 2, healthy_stopped: 2, writers_at_once: 2 });
    }

    #[test]
    fn a_move_to_a_dead_gateway_is_wrong_even_if_it_is_the_home() {
        let calls = [moved(1_000, "B", 0, 1), moved(2_000, "A", 0, 0)];
        assert_eq!(evaluate(&calls, &dead(0, 500)).wrong_moves, 1);
        // Here the gateway has been started before, so its state is unknown.
        let calls =
            [moved(1_000, "B", 0, 1), power(1_500, "B", "StartInstances", 0), moved(2_000, "A", 0, 0)];
        assert_eq!(evaluate(&calls, &dead(0, 500)).wrong_moves, 0);
    }

    #[test]
    fn for_gateways_that_boot_only_the_final_state_counts() {
        let affected = Affected { booting: Node::GATEWAYS.into(), ..Affected::default() };
        let mut calls = vec![moved(1_000, "A", 1, 0), moved(1_100, "B", 0, 1), moved(1_200, "A", 0, 0)];
        // A takeover from before the boot takes effect last.
        assert_eq!(evaluate(&calls, &affected).wrong_moves, 1);
        calls.push(moved(1_300, "B", 1, 1));
        assert_eq!(evaluate(&calls, &affected).wrong_moves, 0);
    }

    #[test]
    fn a_gateway_is_healthy_until_it_dies_and_a_call_without_a_change_is_no_move() {
        assert_eq!(evaluate(&[moved(1_000, "B", 0, 1)], &dead(0, 5_000)).wrong_moves, 1);
        assert_eq!(evaluate(&[moved(1_000, "A", 0, 0)], &dead(0, 500)).wrong_moves, 0);
        let refused = CallRecord { outcome: Outcome::Refused("x".to_owned()), ..moved(1_000, "A", 1, 0) };
        assert_eq!(evaluate(&[refused], &Affected::default()), Evaluation::default());
    }
}
