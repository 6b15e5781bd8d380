//! BGP sessions that are lost, or were never established.

use super::preview::asks;
use super::trials::drain;
use crate::bgp_exchange::RouterSignal;
use crate::command::Operation;
use crate::evidence::{Evidence, Verdict};
use crate::fixture::{Cluster, LONG_MS, gateway, policy_with, speak_bgp};
use crate::health::Code;
use crate::return_path::Untold;
use crate::verdict::bgp::STAYS_LOST_MS;

fn with_bgp() -> Cluster {
    Cluster::formed(&policy_with(speak_bgp))
}

fn lost_for(cluster: &Cluster, for_ms: u64) -> Evidence {
    Evidence::healthy(&cluster.state.policy).says(2, "bgp-2", Verdict::Unknown, for_ms)
}

#[test]
fn a_drain_says_that_it_waits_for_the_session() {
    let mut cluster = with_bgp();
    cluster.told(Operation::Drain { gateway: gateway(1), reason: String::new() });

    let evidence = lost_for(&cluster, 1_000);
    assert_eq!(cluster.action_for(1, &evidence), None);
    assert!(cluster.plan(&evidence).why(1).contains("not tunnel-2: it has no BGP session"));
}

#[test]
fn a_failover_of_which_the_site_cannot_be_told_is_critical() {
    let mut cluster = with_bgp();
    assert!(!cluster.plan(&lost_for(&cluster, 60_000)).alarms(Code::SiteUntold));
    cluster.does(&lost_for(&cluster, 0).tunnel_down(1, 500));

    for (lost_ms, is_raised) in [(2_000, false), (6_000, true)] {
        let evidence = lost_for(&cluster, lost_ms).tunnel_down(1, 6_000).points_at(1, 2);
        assert_eq!(cluster.plan(&evidence).alarms(Code::SiteUntold), is_raised, "{lost_ms} ms");
    }
}

#[test]
fn a_failover_is_also_critical_if_no_session_was_ever_established() {
    let mut cluster = with_bgp();
    let cut = Evidence::healthy(&cluster.state.policy).never_had_bgp().tunnel_down(1, 6_000);
    cluster.does(&cut);

    assert!(cluster.plan(&cut.points_at(1, 2)).alarms(Code::SiteUntold));
}

#[test]
fn a_failover_is_also_critical_if_only_the_standby_never_had_its_session() {
    let mut cluster = with_bgp();
    let mut cut = lost_for(&cluster, LONG_MS).tunnel_down(1, 6_000);
    cut.node(2).probes.get_mut(&"bgp-2".into()).unwrap().unproven = true;
    cluster.does(&cut);

    assert!(cluster.plan(&cut.points_at(1, 2)).alarms(Code::SiteUntold));
}

#[test]
fn a_failover_is_also_critical_if_the_router_announces_nothing() {
    let mut cluster = with_bgp();
    let cut = Evidence::healthy(&cluster.state.policy).tunnel_down(1, 6_000);
    cluster.does(&cut);
    let moved = cut.points_at(1, 2);
    let without_policy = moved.clone().router_signals(2, RouterSignal::NoSiteRoutes);
    assert!(!cluster.plan(&without_policy).alarms(Code::SiteUntold), "probes may still show that it follows");

    cluster.after(STAYS_LOST_MS);
    assert!(cluster.plan(&without_policy).alarms(Code::SiteUntold));
    assert!(!cluster.plan(&moved).alarms(Code::SiteUntold));
}

#[test]
fn no_route_fails_back_to_a_router_in_graceful_shutdown() {
    let mut cluster = with_bgp();
    cluster.does(&Evidence::healthy(&cluster.state.policy).tunnel_down(1, 6_000));
    cluster.after(LONG_MS);

    let repaired = Evidence::healthy(&cluster.state.policy).points_at(1, 2);
    assert!(cluster.action_for(1, &repaired).is_some());
    assert_eq!(cluster.action_for(1, &repaired.router_signals(1, RouterSignal::GracefulShutdown)), None);
}

#[test]
fn a_dry_run_warns_if_the_site_has_no_session() {
    let cluster = with_bgp();
    let warnings = |evidence: Evidence| -> Vec<Untold> {
        asks(&cluster, &evidence, drain()).asymmetric.iter().map(|asymmetry| asymmetry.why).collect()
    };
    let healthy = Evidence::healthy(&cluster.state.policy);
    let both_lost = lost_for(&cluster, LONG_MS).says(1, "bgp-1", Verdict::Unknown, LONG_MS);

    assert_eq!(warnings(healthy.clone()), []);
    assert_eq!(warnings(healthy.never_had_bgp()), [Untold::NoBgpSession]);
    assert_eq!(warnings(both_lost), [Untold::NoBgpSession]);
}
