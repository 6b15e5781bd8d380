use super::*;
use arbiter_core::bad_days::bad_day;
use arbiter_core::ids::LogIndex;
use arbiter_core::state::Member;
use arbiter_proto::v1::DiskProgress;

pub fn identity(cluster: Option<&str>) -> Identity {
    Identity {
        cluster_name: "blue".to_owned(),
        node: NodeId(1),
        incarnation: Incarnation(11),
        cluster: cluster.map(ClusterId::from),
        founders: BTreeMap::from([(NodeId(1), Incarnation(11)), (NodeId(2), Incarnation(22))]),
        founder: None,
        admitted_at: 0,
        admitted_by: None,
        succeeded_by: None,
    }
}

fn header(sender: u64, incarnation: u64) -> PeerHeader {
    let (cluster_id, cluster_name) = ("c".to_owned(), "blue".to_owned());
    let (progress, remembered) = (None, Vec::new());
    PeerHeader {
        version: PROTOCOL,
        cluster_id,
        sender,
        target: 1,
        incarnation,
        admitted_at: 0,
        cluster_name,
        progress,
        remembered,
    }
}

pub fn admission(identity: Identity, state: ClusterState) -> AdmissionControl {
    let disk_history = DiskHistory::of_new_disk(identity.incarnation);
    AdmissionControl::new(identity, watch::channel(Arc::new(state)).1, Arc::new(disk_history))
}

fn formed(applied: u64, members: &[(u64, u64)]) -> ClusterState {
    let mut state = ClusterState { cluster_id: Some("c".into()), ..ClusterState::default() };
    state.applied.index = LogIndex(applied);
    for (node, incarnation) in members {
        let member = Member::with(Incarnation(*incarnation));
        state.members.insert(NodeId(*node), member);
    }
    state
}

#[test]
fn s7_a_disk_without_a_cluster_blocks_all_messages() {
    let admission = admission(identity(None), ClusterState::default());
    assert_eq!(admission.check_peer(Some(&header(2, 22))), Err(Refused::NotAdmitted));
    assert_eq!(admission.cluster(), Err(Refused::NotAdmitted));
}

#[test]
fn messages_for_another_node_cluster_or_version_are_refused() {
    let admission = admission(identity(Some("c")), ClusterState::default());
    assert_eq!(admission.check_peer(Some(&header(2, 22))), Ok(NodeId(2)));
    assert_eq!(admission.check_peer(None), Err(Refused::NoHeader));
    let later = PeerHeader { version: 2, ..header(2, 22) };
    assert_eq!(admission.check_peer(Some(&later)), Err(Refused::Version { sender: NodeId(2), found: 2 }));
    let astray = PeerHeader { target: 3, ..header(2, 22) };
    assert!(matches!(admission.check_peer(Some(&astray)), Err(Refused::OtherTarget { .. })));
    let foreign = PeerHeader { cluster_id: "d".to_owned(), ..header(2, 22) };
    assert!(matches!(admission.check_peer(Some(&foreign)), Err(Refused::OtherCluster { .. })));
}

#[test]
fn another_cluster_name_is_refused_even_before_a_cluster_exists() {
    bad_day("peer-of-another-cluster");
    for cluster in [None, Some("c")] {
        let admission = admission(identity(cluster), ClusterState::default());
        let green = PeerHeader { cluster_name: "green".to_owned(), ..header(2, 22) };
        let refused = admission.check_header(Some(&green)).unwrap_err().to_string();
        for word in ["node 2", "`green`", "`blue`", "`cluster.name`"] {
            assert!(refused.contains(word), "`{word}` in: {refused}");
        }
        let endless = PeerHeader { cluster_name: "ü".repeat(1_000_000), ..header(2, 22) };
        assert!(admission.check_header(Some(&endless)).unwrap_err().to_string().len() < 600);
    }
}

#[test]
fn the_same_refusal_is_logged_only_at_intervals() {
    let said = LoggedRefusals::default();
    assert!(said.should_log("refused", "why"));
    assert!(!said.should_log("refused", "why"));
    assert!(said.should_log("refused", "why else") && said.should_log("refused by a peer", "why"));
    for number in 0..10 * LOGGED_MAX {
        assert!(said.should_log("refused", &number.to_string()));
    }
    assert!(said.lock().len() <= LOGGED_MAX, "the number of remembered refusals is bounded");
}

#[test]
fn s7_before_the_cluster_is_formed_only_founding_disks_are_accepted() {
    let admission = admission(identity(Some("c")), ClusterState::default());
    assert!(admission.check_peer(Some(&header(2, 22))).is_ok());
    assert!(matches!(admission.check_peer(Some(&header(2, 23))), Err(Refused::OtherDisk { .. })));
    assert!(matches!(admission.check_peer(Some(&header(3, 33))), Err(Refused::OtherDisk { .. })));
}

#[test]
fn s7_a_disk_other_than_the_recorded_one_is_refused() {
    let judge = admission(identity(Some("c")), formed(20, &[(1, 11), (2, 29)]));
    assert!(judge.check_peer(Some(&header(2, 29))).is_ok());
    assert!(matches!(judge.check_peer(Some(&header(2, 22))), Err(Refused::OtherDisk { .. })));
    assert!(matches!(judge.check_peer(Some(&header(3, 33))), Err(Refused::OtherDisk { .. })));
    // Entry 21 admitted this disk, and this node has not applied it yet.
    let newer = PeerHeader { admitted_at: 21, ..header(2, 30) };
    assert!(judge.check_peer(Some(&newer)).is_ok());
    let known = PeerHeader { admitted_at: 20, ..header(2, 30) };
    assert!(matches!(judge.check_peer(Some(&known)), Err(Refused::OtherDisk { .. })));
}

#[test]
fn s7_a_peer_whose_disk_was_rolled_back_is_refused() {
    let admission = admission(identity(Some("c")), formed(20, &[(1, 11), (2, 22)]));
    let said = |run, began_at, written| PeerHeader {
        progress: Some(DiskProgress { incarnation: 22, run, began_at, written }),
        ..header(2, 22)
    };
    assert!(admission.check_peer(Some(&said(1, 0, 9))).is_ok());
    assert_eq!(admission.check_peer(Some(&said(2, 7, 8))), Err(Refused::Behind { sender: NodeId(2) }));
    assert!(
        admission.check_header(Some(&said(2, 7, 8))).is_ok(),
        "the node gets an answer with the remembered progress"
    );
    let remembered: Vec<_> = said(1, 0, 9).progress.into_iter().collect();
    assert_eq!(admission.header_to(NodeId(2)).remembered, remembered);
    assert!(admission.check_peer(Some(&said(3, 9, 10))).is_ok(), "a restart is accepted");
}

#[test]
fn s7_a_rolled_back_disk_is_excluded() {
    let remembered = vec![DiskProgress { incarnation: 11, run: 5, began_at: 30, written: 40 }];
    let admission = admission(identity(Some("c")), formed(20, &[(1, 11), (2, 22)]));
    let foreign = PeerHeader { cluster_id: "d".to_owned(), remembered: remembered.clone(), ..header(2, 22) };
    let stranger = PeerHeader { remembered: remembered.clone(), ..header(2, 29) };
    for no_peer in [foreign, stranger] {
        admission.check_header(Some(&no_peer)).unwrap();
        assert!(admission.may_call().is_ok(), "only peers of this cluster can report a rollback");
    }
    let restored = Refused::Restored { node: NodeId(1), peer: NodeId(2) };
    let reminded = PeerHeader { remembered, ..header(2, 22) };
    admission.check_header(Some(&reminded)).unwrap();
    assert_eq!(admission.check_peer(Some(&reminded)), Err(restored.clone()));
    assert_eq!(admission.check_peer(Some(&header(3, 33))), Err(restored.clone()));
    assert!(admission.is_excluded());
    assert_eq!(admission.may_call(), Err(restored));
}
