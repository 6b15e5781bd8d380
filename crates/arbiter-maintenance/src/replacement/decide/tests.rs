use super::*;
use InstanceState::{Pending, Running, ShuttingDown, Stopped, Terminated};
use arbiter_core::policy::Gateway;
use arbiter_core::rules::proves;
use arbiter_core::state::{Host, Member, RULES_VERSION};
use arbiter_reference::{eni, instance, without_probes};
use std::sync::Arc;

const NODE: NodeId = NodeId(1);
const DISK: Incarnation = Incarnation(7);

/// The disk is on the instance with this number.
fn recorded(on: u64, terminated: &[u64]) -> ClusterState {
    let terminated = terminated.iter().copied().map(instance).collect();
    let host = Some(Host { instance: instance(on), interface: eni(1).to_string(), terminated });
    let members = [(NODE, Member { host, ..Member::with(DISK) })].into();
    ClusterState {
        rules_version: RULES_VERSION,
        policy: Arc::new(without_probes()),
        members,
        ..ClusterState::default()
    }
}

/// The first instance has the interface.
fn look(states: &[(u64, InstanceState)], disk: ShownDisk) -> Look {
    Look {
        interface: eni(1).to_string(),
        attached: states.first().map(|(number, _)| instance(*number)),
        states: states.iter().map(|(number, state)| (instance(*number), *state)).collect(),
        disk: Some(disk),
    }
}

#[test]
fn only_the_word_terminated_ends_an_instance() {
    proves("replace.terminated-only");
    let state = recorded(1, &[]);
    for old in [None, Some(Running), Some(Stopped), Some(ShuttingDown)] {
        let states: Vec<_> = [(5, Running)].into_iter().chain(old.map(|it| (1, it))).collect();
        let look = look(&states, ShownDisk::Empty);
        assert_eq!(host(&state, NODE, &look), None, "{old:?}");
        assert!(successor(&state, NODE, &look).unwrap_err().contains("as terminated"), "{old:?}");
        assert_eq!(gateway(&state, NODE, &look, false), None, "{old:?}");
    }
    let look = look(&[(5, Running), (1, Terminated)], ShownDisk::Empty);
    let fact = HostFact::Terminated(instance(1));
    assert_eq!(host(&state, NODE, &look), Some(Record::Host { node: NODE, disk: DISK, fact }));
    assert!(gateway(&state, NODE, &look, false).is_some());
}

#[test]
fn only_an_empty_disk_on_a_running_instance_succeeds() {
    let state = recorded(1, &[1]);
    let of = |states: &[_], disk| successor(&state, NODE, &look(states, disk));
    assert_eq!(of(&[(5, Running)], ShownDisk::Empty), Ok(Some((DISK, instance(5)))));
    assert!(of(&[], ShownDisk::Empty).is_err() && of(&[(5, Pending)], ShownDisk::Empty).is_err());
    for old in [ShownDisk::Member(Incarnation(6)), ShownDisk::Excluded] {
        assert!(of(&[(5, Running)], old).unwrap_err().contains("an old one, or a copy"));
    }
}

#[test]
fn a_volume_that_outlives_its_instance_stays_the_recorded_disk() {
    let (state, look) = (recorded(1, &[1]), look(&[(5, Running)], ShownDisk::Member(DISK)));
    assert_eq!(successor(&state, NODE, &look), Ok(None));
    let fact = HostFact::RunsOn { instance: instance(5), interface: eni(1).to_string() };
    assert_eq!(host(&state, NODE, &look), Some(Record::Host { node: NODE, disk: DISK, fact }));
}

#[test]
fn neither_an_old_answer_nor_an_old_file_brings_a_terminated_instance_back() {
    proves("replace.old-answers");
    let mut state = recorded(5, &[1]);
    state.policy = Arc::new(with_successors(without_probes(), &state));
    assert_eq!(state.policy.gateways[0].instance, instance(5));
    let look = look(&[(1, Running)], ShownDisk::Member(DISK));
    assert_eq!((host(&state, NODE, &look), gateway(&state, NODE, &look, true)), (None, None));
}

#[test]
fn a_gateway_leaves_an_instance_that_ec2_has_forgotten_for_the_one_with_its_disk() {
    let next = look(&[(5, Running)], ShownDisk::Member(DISK));
    assert!(gateway(&recorded(5, &[9]), NODE, &next, false).is_some());
    assert_eq!(gateway(&recorded(9, &[9]), NODE, &next, false), None, "it is not admitted yet");

    let beside = look(&[(5, Running), (1, Running)], ShownDisk::Member(DISK));
    assert_eq!(gateway(&recorded(5, &[9]), NODE, &beside, false), None);
}

#[test]
fn a_witness_gets_only_an_instance_on_which_its_node_answers() {
    let node = NodeId(3);
    let mut state = recorded(1, &[]);
    state.members.insert(node, Member::with(DISK));
    let answers = look(&[(5, Running)], ShownDisk::Member(DISK));
    assert_eq!(witness(&state, node, &answers), None, "nobody has offered it");

    let policy = Arc::make_mut(&mut state.policy);
    policy.restartable_witnesses.push(Gateway::of_witness(&policy.nodes[2], InstanceId::default()));
    assert!(witness(&state, node, &answers).is_some());
    assert_eq!(witness(&state, node, &Look { disk: None, ..answers }), None);
}
