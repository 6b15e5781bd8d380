//! The second gateway has lost its BGP session.

use crate::command::Operation;
use crate::evidence::{Evidence, Verdict};
use crate::fixture::{Cluster, gateway, policy_with, probe, tunnel};
use crate::health::Code;
use crate::policy::{Bgp, Probe, ProbeKind, Subject};

fn with_bgp() -> Cluster {
    Cluster::formed(&policy_with(|policy| {
        let networks = vec!["172.16.0.0/16".to_owned().try_into().unwrap()];
        policy.bgp = Some(Bgp { asn: 64_512, peer_asn: 65_000, networks, secret: None });
        for n in [1, 2] {
            let ping =
                probe(&format!("bgp-{n}"), Subject::Path(tunnel(n)), &[n], &format!("169.254.{n}00.1"));
            policy.probes.push(Probe { kind: ProbeKind::Bgp { peer_asn: None }, ..ping });
        }
    }))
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
    assert!(cluster.plan(&evidence).why(1).contains("tunnel-2 has no BGP session"));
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
fn a_session_that_was_never_established_leaves_the_site_untold_only_if_the_site_speaks_bgp() {
    let mut cluster = with_bgp();
    cluster.does(&lost_for(&cluster, 0).tunnel_down(1, 500));
    let mut evidence = lost_for(&cluster, 60_000).tunnel_down(1, 6_000).points_at(1, 2);

    evidence.node(2).probes.get_mut(&"bgp-2".into()).unwrap().unproven = true;
    assert!(cluster.plan(&evidence).alarms(Code::SiteUntold));

    evidence.node(1).probes.get_mut(&"bgp-1".into()).unwrap().unproven = true;
    assert!(!cluster.plan(&evidence).alarms(Code::SiteUntold));
}
