use super::{away, reference};
use crate::command::Operation;
use crate::evidence::{Evidence, Verdict};
use crate::fixture::{Cluster, line, route, tunnel};
use crate::plan::is_at_rest;

fn rests(cluster: &Cluster, evidence: &Evidence) -> bool {
    is_at_rest(&cluster.situation(evidence), &cluster.plan(evidence))
}

#[test]
fn a_plan_is_at_rest_only_if_no_wait_can_end_in_a_move() {
    let (cluster, healthy) = reference();
    assert!(rests(&cluster, &healthy));
    for (what, evidence) in [
        ("a silent node", healthy.clone().mute(1, 500)),
        ("a probe that has only just begun", healthy.clone().tunnel(1, Verdict::Unknown, 0)),
        ("drift", healthy.clone().points_to(1, Some(crate::fixture::eni(2)), 0)),
        ("a degraded link", healthy.clone().measures(1, 1, line(&[(36, 10)]))),
    ] {
        assert!(!rests(&cluster, &evidence), "{what}");
    }
    let (mut cluster, evidence) = away();
    let repaired = evidence.tunnel(1, Verdict::Up, 0);
    assert!(!rests(&cluster, &repaired), "the way home");
    cluster.told(Operation::Pin { route: route(1), path: tunnel(2), reason: String::new() });
    assert!(rests(&cluster, &repaired));
}
