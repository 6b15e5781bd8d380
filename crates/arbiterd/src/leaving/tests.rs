use super::*;
use arbiter_core::command::{Applied, Cause, Command, EntryId, Mode, Proposal, Stamp};
use arbiter_core::ids::{ClusterId, Epoch, Incarnation, LogIndex, Term};
use arbiter_core::plan::PlannedAction;
use arbiter_core::time::UnixMs;
use std::path::Path;

/// The reference case after its first wait. The log has `private-1` on this path, and `private-2` at home on the other gateway.
fn state(private_1: &str, mode: Mode) -> ClusterState {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../../cluster.example.toml");
    let policy =
        arbiter_config::load(Path::new(file), "witness").expect("the example is valid").config.policy;
    let mut state = ClusterState::default();
    let mut index = 0;
    let mut apply = |command| {
        index += 1;
        let entry = EntryId { index: LogIndex(index), term: Term(1), node: NodeId(3) };
        assert_eq!(state.apply(entry, &Proposal { wall_ms: UnixMs(index), command }), Applied::Accepted);
    };
    apply(Command::Form {
        cluster_id: ClusterId::from("c-1"),
        members: policy.nodes.iter().map(|node| (node.id, Incarnation(node.id.0))).collect(),
        policy: Box::new(policy),
        mode,
    });
    apply(Command::BeginEpoch { node: NodeId(3) });
    let stamp = Stamp { epoch: Epoch(2), elapsed_ms: 60_000 };
    apply(Command::Tick { stamp });
    for (route, path) in [("private-1", private_1), ("private-2", "tunnel-2")] {
        let (route, path) = (RouteId::from(route), PathId::from(path));
        apply(Command::Adopt { stamp, route, path, reason: "it is seen there".to_owned() });
    }
    state
}

/// A plan that moves `private-1` to this path.
fn plan_to(state: &ClusterState, path: &str) -> Plan {
    let path = PathId::from(path);
    let after = state.policy.path(&path).expect("it is in the example").target.clone();
    let action = Action::SetRoute { route: "private-1".into(), before: None, path, after, key: None };
    let planned = PlannedAction { action, cause: Cause::Failover, reasons: vec![], importance: 1 };
    Plan { actions: vec![planned], ..Plan::default() }
}

/// The groups of the routes when `strongswan-1` ends: to come, made, and none.
fn groups(state: &ClusterState, plan: &Plan, inputs: &PlanInputs) -> [String; 3] {
    let Moves { to_come, made, none } = Moves::off(&"strongswan-1".into(), state, plan, inputs);
    [to_come, made, none].map(|routes| routes.iter().map(RouteId::as_str).collect::<Vec<_>>().join(", "))
}

#[test]
fn a_node_waits_for_routes_that_move_and_not_for_those_that_stay() {
    let here = state("tunnel-1", Mode::Act);
    let now = PlanInputs { now: here.log_now(), ..PlanInputs::default() };
    assert_eq!(groups(&here, &plan_to(&here, "tunnel-2"), &now), ["private-1", "private-2", ""]);
    // Nothing is planned: no other path is better.
    assert_eq!(groups(&here, &Plan::default(), &now), ["", "private-2", "private-1"]);
    // A leader has proposed the change, so it is not planned again.
    let resource = here.policy.route(&"private-1".into()).expect("it is in the example").resource();
    let proposed = PlanInputs { in_flight: [resource].into(), ..now.clone() };
    assert_eq!(groups(&here, &Plan::default(), &proposed), ["private-1", "private-2", ""]);
    // In observe mode a plan is only advice.
    let observes = state("tunnel-1", Mode::Observe);
    assert_eq!(groups(&observes, &plan_to(&observes, "tunnel-2"), &now), ["", "private-2", "private-1"]);

    let moved = state("tunnel-2", Mode::Act);
    assert_eq!(groups(&moved, &Plan::default(), &now), ["", "private-1, private-2", ""]);
    // The last call has failed and is repeated.
    assert_eq!(groups(&moved, &plan_to(&moved, "tunnel-2"), &now), ["private-1", "private-2", ""]);
}
