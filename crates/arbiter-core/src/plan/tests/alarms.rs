//! Alarms that don't depend on a planned action.

use super::{away, reference};
use crate::command::Operation;
use crate::evidence::Verdict::Down;
use crate::evidence::{Evidence, InstanceState};
use crate::fixture::{Cluster, eni, gateway, policy, route, tunnel};
use crate::health::{Alarm, Code, Severity};
use crate::plan::Plan;
use crate::policy::Linux;
use std::sync::Arc;

/// The alarms with this code: subject and detail.
fn raised(plan: &Plan, code: Code) -> Vec<(&str, &str)> {
    let of_code = plan.alarms.iter().filter(|alarm| alarm.code == code);
    of_code.map(|Alarm { subject, detail, .. }| (subject.as_str(), detail.as_str())).collect()
}

#[test]
fn an_alarm_warns_before_the_next_loss_costs_the_majority() {
    let (cluster, healthy) = reference();
    let plan = |evidence: Evidence| cluster.plan(&evidence);
    let well = plan(healthy.clone());
    assert!(!well.alarms(Code::NodeSilent) && !well.alarms(Code::QuorumAtRisk), "{well:#?}");
    for one_less in [healthy.clone().silent(3, 301), healthy.clone().never_heard(3)] {
        let plan = plan(one_less);
        assert_eq!(raised(&plan, Code::NodeSilent), [("witness", "zone cn-north-1c")]);
        assert_eq!(raised(&plan, Code::QuorumAtRisk), [("vpn", "2 of 3 voters are reachable, 2 are needed")]);
    }
    let without_quorum = plan(healthy.never_heard(2).never_heard(3));
    assert!(!without_quorum.alarms(Code::QuorumAtRisk), "it is not at risk, but lost");
}

#[test]
fn alarms_show_blackholes_and_more_specific_routes() {
    let (cluster, mut evidence) = reference();
    let facts = evidence.routes.get_mut(&route(1)).unwrap();
    facts.blackhole = true;
    facts.shadowed_by = Some("10.10.4.0/24 via vgw-1".to_owned());
    let target = eni(1);
    let plan = cluster.plan(&evidence.unread(2));
    let black = format!("10.10.0.0/16 → {target}");
    assert_eq!(raised(&plan, Code::Blackhole), [("private-1", black.as_str())]);
    assert_eq!(raised(&plan, Code::Shadowed), [("private-1", "10.10.4.0/24 via vgw-1")]);
    assert_eq!(raised(&plan, Code::RouteUnread), [("private-2", "rtb-00000002 10.10.0.0/16")]);
}

#[test]
fn alarms_show_why_a_gateway_can_not_forward() {
    let (cluster, mut evidence) = reference();
    evidence.host(1).source_dest_check = true;
    evidence.host(2).interface_attached = false;
    let plan = cluster.plan(&evidence);
    let (first, second) = (eni(1).to_string(), eni(2).to_string());
    assert_eq!(raised(&plan, Code::SourceDestCheck), [("strongswan-1", first.as_str())]);
    assert_eq!(raised(&plan, Code::InterfaceDetached), [("strongswan-2", second.as_str())]);
}

#[test]
fn a_cut_connection_differs_from_a_dead_gateway() {
    let (cluster, healthy) = reference();
    let well = cluster.plan(&healthy);
    assert!(!well.alarms(Code::ObserversDisagree), "{well:#?}");
    // Each gateway sees the other one dead, although both are alive.
    let cut = healthy.clone().says(2, "gateway-1", Down, 5_000).says(1, "gateway-2", Down, 5_000);
    let plan = cluster.plan(&cut);
    assert!(plan.actions.is_empty() && !plan.alarms(Code::GatewayDown), "{plan:#?}");
    let told = raised(&plan, Code::ObserversDisagree);
    assert_eq!(
        told.iter().map(|(subject, _)| *subject).collect::<Vec<_>>(),
        ["strongswan-1", "strongswan-2"]
    );
    let says = "strongswan-2 says Down for 5.0s; strongswan-1 itself reports";
    assert!(told[0].1.starts_with(says), "{told:?}");
    // If the gateway is Down, this is no contradiction. Old reports don't count.
    let dead = cluster.plan(&healthy.clone().dead(1, 5_000));
    assert!(dead.alarms(Code::GatewayDown) && !dead.alarms(Code::ObserversDisagree), "{dead:#?}");
    let old = cluster.plan(&healthy.says(2, "gateway-1", Down, 5_000).silent(2, 301));
    assert!(!old.alarms(Code::ObserversDisagree), "{old:#?}");
}

#[test]
fn only_a_gateway_in_ec2_is_said_to_be_restarted() {
    let (mut cluster, healthy) = reference();
    cluster.does(&healthy.clone().dead(1, 1_000));
    let dead = healthy.dead(1, 5_000).points_at(1, 2);
    let remedy = |cluster: &Cluster| {
        let alarms = cluster.plan(&dead).alarms;
        let down = alarms.iter().find(|alarm| alarm.code == Code::GatewayDown).expect("it is dead");
        down.remedy().into_owned()
    };
    assert_eq!(remedy(&cluster), Code::GatewayDown.remedy().replace("GATEWAY", "strongswan-1"));
    Arc::make_mut(&mut cluster.state.policy).linux = Some(Linux::default());
    assert!(remedy(&cluster).contains("gateways on premises are not restarted"), "{}", remedy(&cluster));
}

#[test]
fn a_new_cluster_that_waits_says_so() {
    let policy = policy();
    let mut cluster = Cluster::new(&policy);
    let healthy = Evidence::healthy(&policy);
    assert_eq!(raised(&cluster.plan(&healthy), Code::NewCluster).len(), 1);
    cluster.after(policy.timing.takeover_wait_ms() + 1);
    assert!(!cluster.plan(&healthy).alarms(Code::NewCluster));
}

#[test]
fn a_pause_that_keeps_a_route_on_a_dead_path_is_critical() {
    let (mut cluster, healthy) = reference();
    cluster.told(Operation::Pause { reason: "new routers".into(), for_ms: None });
    assert!(!cluster.plan(&healthy).alarms(Code::HeldByPause));
    let plan = cluster.plan(&healthy.clone().tunnel_down(1, 500));
    let held = [("private-1", "it would move to tunnel-2 (failover); paused: new routers")];
    assert_eq!(raised(&plan, Code::HeldByPause), held);
    assert_eq!(Code::HeldByPause.urgency(), Severity::Critical);
    let nowhere = healthy.tunnel_down(1, 500).tunnel_down(2, 500);
    assert!(!cluster.plan(&nowhere).alarms(Code::HeldByPause), "the pause keeps it from nothing");
}

#[test]
fn a_drain_without_an_end_raises_an_alarm_after_an_hour() {
    let (mut cluster, healthy) = reference();
    let (gateway, reason) = (gateway(1), "a new kernel".to_owned());
    cluster.told(Operation::Drain { gateway: gateway.clone(), reason: reason.clone() });
    cluster.after(3_599_999);
    assert!(!cluster.plan(&healthy).alarms(Code::DrainLasts));
    cluster.after(1);
    assert_eq!(
        raised(&cluster.plan(&healthy), Code::DrainLasts),
        [("strongswan-1", "for 1h00m: a new kernel")]
    );
    cluster.told(Operation::DrainFor { gateway, reason, for_ms: 100_000_000 });
    cluster.after(4_000_000);
    assert!(!cluster.plan(&healthy).alarms(Code::DrainLasts));
}

#[test]
fn a_route_that_people_keep_from_home_says_what_brings_it_there() {
    let remedy = |operations: Vec<Operation>| {
        let (mut cluster, evidence) = away();
        operations.into_iter().for_each(|operation| cluster.told(operation));
        let plan = cluster.plan(&evidence);
        let alarm = plan.alarms.iter().find(|alarm| alarm.code == Code::AwayFromHome).cloned();
        alarm.expect("it is away").remedy().into_owned()
    };
    assert_eq!(remedy(vec![]), Code::AwayFromHome.remedy().replace("ROUTE", "private-1"));
    let pin = Operation::Pin { route: route(1), path: tunnel(2), reason: String::new() };
    assert!(remedy(vec![pin]).contains("`arbiterctl unpin private-1`"));
    let switchover = Operation::Switchover { route: route(1), path: tunnel(2), reason: String::new() };
    assert!(remedy(vec![switchover]).contains("`arbiterctl switchover private-1 tunnel-1`"));
    let drain = Operation::Drain { gateway: gateway(1), reason: "upgrade".into() };
    assert!(remedy(vec![drain]).contains("`arbiterctl undrain strongswan-1`"));
}

#[test]
fn a_terminated_instance_is_called_so_and_not_detached() {
    let (cluster, healthy) = reference();
    for state in [InstanceState::ShuttingDown, InstanceState::Terminated, InstanceState::Absent] {
        for evidence in [healthy.clone(), healthy.clone().dead(1, 5_000)] {
            let mut evidence = evidence.instance(1, state, 1_000);
            evidence.host(1).interface_attached = false;
            let plan = cluster.plan(&evidence);
            assert!(
                plan.alarms(Code::InstanceTerminated) && !plan.alarms(Code::InterfaceDetached),
                "{state}"
            );
            assert!(raised(&plan, Code::PathDown)[0].1.contains("terminated"), "{plan:#?}");
            let advising = [Code::InstanceTerminated, Code::GatewayDown, Code::RemediationHeld];
            for alarm in plan.alarms.iter().filter(|it| advising.contains(&it.code)) {
                assert!(
                    alarm.detail.contains("terminated") && alarm.remedy().starts_with("launch a new"),
                    "{alarm}"
                );
            }
        }
    }
    let just_launched = healthy.instance(1, InstanceState::Absent, 1_000);
    assert!(!cluster.plan(&just_launched).alarms(Code::InstanceTerminated));
}
