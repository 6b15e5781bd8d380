use super::Progress::{Initialized, Led, Recorded};
use super::*;
use crate::settings::{LogBounds, MemberSettings, Timings};
use arbiter_core::command::Mode;
use arbiter_core::ids::{ClusterId, GatewayId, Incarnation, InstanceId};
use arbiter_core::policy::{Gateway, Policy};
use arbiter_proto::v1::{LastEntry, PeerHeader};

/// Three nodes: `node-1` and `node-2` on gateways, and the witness `node-3`. The file lists this node first.
fn settings(node: u64) -> Settings {
    let mut members: Vec<MemberSettings> = (1..=3)
        .map(|id| MemberSettings { id: NodeId(id), name: format!("node-{id}"), address: format!("h{id}:1") })
        .collect();
    members.sort_by_key(|member| member.id != NodeId(node));
    let gateway = |id| Gateway {
        id: GatewayId(format!("node-{id}")),
        node: NodeId(id),
        zone: String::new(),
        instance: InstanceId::from("i-1"),
        interface: String::new(),
        remediate: true,
        role: None,
    };
    let seed_policy = Policy { gateways: vec![gateway(1), gateway(2)], ..Policy::default() };
    Settings {
        node: NodeId(node),
        cluster_name: "test".to_owned(),
        data_dir: "d".into(),
        members,
        seed_policy,
        seed_mode: Mode::Act,
        may_found: true,
        timings: Timings::default(),
        bounds: LogBounds::default(),
        elections: false,
    }
}

/// The answer of a new disk. `names`: the node that it lets found the cluster.
fn new_disk(names: u64) -> Result<FormationReply, String> {
    let header = Some(PeerHeader::default());
    Ok(FormationReply {
        header,
        state: FormationState::Empty.into(),
        founder: names,
        ..FormationReply::default()
    })
}

/// The answer of a node that belongs to a cluster, which has been led or not.
fn member(cluster: &str, led: bool) -> Result<FormationReply, String> {
    let header = Some(PeerHeader { cluster_id: cluster.to_owned(), ..PeerHeader::default() });
    let last = Some(LastEntry { term: led.into(), ..LastEntry::default() });
    Ok(FormationReply { header, state: FormationState::Formed.into(), last, ..FormationReply::default() })
}

fn silent() -> Result<FormationReply, String> {
    Err(String::new())
}

fn answers<const N: usize>(of: [(u64, Result<FormationReply, String>); N]) -> Answers {
    of.into_iter().map(|(node, answer)| (NodeId(node), answer)).collect()
}

/// The node that founds the cluster, and what this node says until then.
fn seen(settings: &Settings, answers: &Answers) -> (Option<u64>, String) {
    let disks = NewDisks::among(settings, Incarnation(9), answers);
    (disks.founder(settings.majority()).map(|node| node.0), wait_for(settings, answers, &disks))
}

#[test]
fn the_witness_founds_the_cluster_whatever_the_order_of_the_files() {
    for node in 1..=3 {
        let settings = settings(node);
        let others = (1..=3).filter(|other| *other != node);
        let answers = others.map(|other| (NodeId(other), new_disk(3))).collect();
        assert_eq!(seen(&settings, &answers).0, Some(3));
    }
}

#[test]
fn who_is_missing_is_named_with_the_address_and_the_reason() {
    let alone = answers([(2, silent()), (3, Err("its clock is wrong".to_owned()))]);
    let expected = "1 of 2 required nodes are present. Missing: node-2 (h2:1), node-3 (h3:1: its clock is wrong). Start `arbiterd` \
                    there, or read in its log why it does not answer";
    assert_eq!(seen(&settings(1), &alone), (None, expected.to_owned()));
    let (founder, said) = seen(&settings(1), &answers([(2, new_disk(3)), (3, silent())]));
    assert_eq!(founder, Some(3));
    assert!(said.contains("but not the one that forms the cluster: node-3 (h3:1)"), "{said}");
}

#[test]
fn files_that_differ_let_no_node_found_a_second_cluster() {
    let (founder, said) = seen(&settings(3), &answers([(1, new_disk(1)), (2, new_disk(2))]));
    assert!(founder.is_none() && said.contains("Install the same `cluster.toml`"), "{founder:?} {said}");
    // One file that differs does not prevent it.
    assert_eq!(seen(&settings(3), &answers([(1, new_disk(1)), (2, new_disk(3))])).0, Some(3));
}

fn founding(of: &Answers, progress: Progress) -> Standing {
    let identity = Identity {
        cluster_name: "test".to_owned(),
        node: NodeId(1),
        incarnation: Incarnation(0),
        cluster: Some(ClusterId::from("own")),
        founders: (1..=3).map(|node| (NodeId(node), Incarnation(0))).collect(),
        founder: Some(NodeId(3)),
        admitted_at: 0,
        admitted_by: None,
        succeeded_by: None,
    };
    of_founding(&settings(1), &identity, identity.founder, progress, of)
}

#[test]
fn a_founding_that_stalls_says_whom_it_needs() {
    let waits = |of: &Answers, progress| match founding(of, progress) {
        Standing::Founding { missing } => missing,
        other => panic!("{other:?}"),
    };
    assert_eq!(waits(&answers([(2, silent()), (3, member("own", false))]), Recorded), "");
    let without_founder = answers([(2, member("own", false)), (3, silent())]);
    assert!(waits(&without_founder, Recorded).starts_with("node-3 (h3:1)"));
    assert_eq!(waits(&without_founder, Initialized), "", "the others can elect a leader");
    assert!(
        waits(&answers([(2, silent()), (3, silent())]), Initialized)
            .starts_with("node-2 (h2:1), node-3 (h3:1)")
    );
}

#[test]
fn a_founding_that_can_t_succeed_says_the_way_out() {
    let refused = |of: &Answers, progress| match founding(of, progress) {
        Standing::Refused { reason } => reason,
        other => panic!("{other:?}"),
    };
    let each_alone = refused(&answers([(2, member("a", false)), (3, member("b", false))]), Recorded);
    assert!(
        each_alone.contains("node-2, node-3 founded another cluster. Stop `arbiterd` on all nodes"),
        "{each_alone}"
    );
    // The others have formed a cluster.
    let left = refused(&answers([(2, member("a", true)), (3, member("a", true))]), Recorded);
    assert!(left.contains("belong to the cluster a") && left.contains("stop `arbiterd` here"), "{left}");
    // The founder has a new data directory.
    let renewed = Ok(FormationReply {
        header: Some(PeerHeader { incarnation: 7, ..PeerHeader::default() }),
        state: FormationState::Empty.into(),
        ..FormationReply::default()
    });
    let renewed = refused(&answers([(2, member("own", false)), (3, renewed)]), Recorded);
    assert!(renewed.contains("node-3 began again with another data directory"), "{renewed}");
    // This disk may belong to a cluster in which the others have been replaced since.
    assert!(matches!(founding(&answers([(2, silent()), (3, new_disk(3))]), Led), Standing::Founding { .. }));
}
