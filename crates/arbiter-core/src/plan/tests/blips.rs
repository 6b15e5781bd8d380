use crate::command::Cause;
use crate::evidence::{Evidence, Verdict};
use crate::fixture::{Cluster, a_route, gateway, policy_with, route, tunnel};
use crate::health::Code;
use crate::rules::proves;

/// So many routes use the first tunnel.
fn with_routes(count: u64) -> Cluster {
    Cluster::formed(&policy_with(|policy| policy.routes = (1..=count).map(|n| a_route(n, &[1, 2])).collect()))
}

fn cut(cluster: &Cluster, for_ms: u64) -> Evidence {
    Evidence::healthy(&cluster.state.policy).tunnel_down(1, for_ms)
}

fn detoured(cluster: &Cluster, mut evidence: Evidence) -> Evidence {
    let destination = cluster.state.policy.route(&route(1)).unwrap().network().unwrap();
    evidence.node(1).detours.insert(destination, gateway(2));
    evidence
}

#[test]
fn many_routes_sit_out_a_blip_on_a_detour() {
    proves("choose.blip-on-detour");
    let cluster = with_routes(11);
    let plan = cluster.plan(&detoured(&cluster, cut(&cluster, 1_999)));
    assert_eq!(plan.actions, []);
    assert!(!plan.alarms(Code::NoBetterPath));
}

#[test]
fn no_route_waits_without_a_detour_or_when_waiting_gains_nothing() {
    let (few, many) = (with_routes(10), with_routes(11));
    for (what, cluster, evidence) in [
        ("the fault lasts", &many, detoured(&many, cut(&many, 2_000))),
        ("there is no detour", &many, cut(&many, 0)),
        ("the gateway is dead", &many, detoured(&many, cut(&many, 0).dead(1, 500))),
        ("all move at once", &few, detoured(&few, cut(&few, 0))),
    ] {
        assert_eq!(cluster.action_for(1, &evidence), Some((tunnel(2), Cause::Failover)), "{what}");
    }

    let in_vain = detoured(&many, cut(&many, 0).tunnel(2, Verdict::Down, 0));
    assert!(many.plan(&in_vain).alarms(Code::NoBetterPath));
}
