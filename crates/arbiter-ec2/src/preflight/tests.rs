use super::*;
use crate::rate_limit::Api;
use arbiter_control::provider::Provider;
use arbiter_core::ids::NodeId;
use arbiter_core::policy::{DriftAction, Path, Resource};

fn policy() -> Policy {
    let gateway = Gateway {
        id: "strongswan-1".into(),
        node: NodeId(1),
        zone: "a".to_owned(),
        instance: "i-1".into(),
        interface: "eni-1".to_owned(),
        remediate: true,
        role: None,
    };
    let path = Path {
        id: "tunnel-1".into(),
        gateway: Some("strongswan-1".into()),
        target: Target::Interface("eni-1".to_owned()),
        observers: Vec::new(),
        follows: None,
        limits: Default::default(),
    };
    let route = Route {
        id: "private-1".into(),
        resource: Resource::in_vpc("rtb-1", "10.10.0.0/16"),
        paths: vec!["tunnel-1".into()],
        drift: DriftAction::Repair,
        importance: 100,
        ..Route::default()
    };
    Policy { gateways: vec![gateway], paths: vec![path], routes: vec![route].into(), ..Policy::default() }
}

fn sound() -> Observation {
    let route = RouteSeen { target: Some(Target::Interface("eni-1".to_owned())), ..RouteSeen::default() };
    let instance = InstanceSeen::sound(InstanceState::Running);
    Observation {
        routes: [("private-1".into(), route)].into(),
        instances: [("strongswan-1".into(), instance)].into(),
        ..Observation::default()
    }
}

fn codes(policy: &Policy, seen: &Observation) -> Vec<Code> {
    check(policy, seen).into_iter().map(|finding| finding.code).collect()
}

fn with(change: impl FnOnce(&mut RouteSeen, &mut InstanceSeen)) -> Vec<Code> {
    let mut seen = sound();
    let route = seen.routes.values_mut().next().unwrap();
    change(route, seen.instances.values_mut().next().unwrap());
    codes(&policy(), &seen)
}

#[test]
fn correct_resources_cause_no_findings() {
    assert_eq!(codes(&policy(), &sound()), []);
}

#[test]
fn each_problem_has_its_own_code() {
    assert_eq!(with(|route, _| route.target = None), [Code::RouteMissing]);
    assert_eq!(with(|route, _| route.target = Some(Target::Other("nat-1".into()))), [Code::Drift]);
    assert_eq!(with(|route, _| route.shadowed_by = Some("10.10.4.0/24 via vgw-1".into())), [Code::Shadowed]);
    assert_eq!(with(|_, it| it.state = InstanceState::Absent), [Code::ProviderLacks]);
    assert_eq!(with(|_, it| it.interface_attached = false), [Code::InterfaceDetached]);
    assert_eq!(with(|_, it| it.source_dest_check = true), [Code::SourceDestCheck]);
    assert_eq!(with(|_, it| it.impaired = true), [Code::InstanceImpaired]);
    assert_eq!(with(|_, it| it.unstoppable = Some("its root volume".into())), [Code::NotStoppable]);
    assert_eq!(with(|_, it| it.keeps_address = false), [Code::NoElasticIp]);
    assert_eq!(with(|_, it| it.auto_scaling_group = Some("fleet".into())), [Code::AutoScalingMember]);
}

#[test]
fn a_gateway_that_is_not_to_be_remediated_needs_no_elastic_ip() {
    let mut seen = sound();
    seen.instances.values_mut().next().unwrap().keeps_address = false;
    let mut policy = policy();
    policy.gateways[0].remediate = false;
    assert_eq!(codes(&policy, &seen), []);
}

#[test]
fn the_remedy_of_a_missing_route_is_a_complete_command() {
    let mut seen = sound();
    seen.routes.values_mut().next().unwrap().target = None;
    let findings = check(&policy(), &seen);
    assert!(findings[0].remedy().ends_with(
        "aws ec2 create-route --route-table-id rtb-1 --destination-cidr-block 10.10.0.0/16 --network-interface-id eni-1"
    ));
    assert_eq!((findings[0].subject.as_str(), findings[0].code), ("private-1", Code::RouteMissing));
}

#[tokio::test]
async fn a_wrong_clock_is_named_and_no_permission_is_missing() {
    let body = "<Response><Errors><Error><Code>RequestExpired</Code><Message>Request has expired.</Message></Error></Errors></Response>";
    let refused = |action: &str| (action.to_owned(), (400_u16, body.as_bytes().to_vec()));
    let actions = Api::ALL.iter().filter(|api| **api != Api::StartInstances);
    let ec2 = Ec2::answering(actions.map(|api| refused(api.name())).collect());
    let alarm = read_failed(&ec2.observe(&policy(), Scope::All).await.unwrap_err());
    assert_eq!((alarm.code, alarm.subject.as_str()), (Code::ProviderDenied, "DescribeRouteTables"));
    assert!(alarm.remedy().starts_with("correct this node's clock"), "{alarm}");
    // A gateway is not stopped while it is not known whether it could be started again.
    let why = ec2.try_restart(&"i-1".into()).await.unwrap_err();
    assert!(why.contains("StopInstances") && why.contains("the clock of this host is wrong"), "{why}");
}

#[test]
fn only_a_refused_stop_or_start_means_that_an_instance_can_not_be_stopped() {
    let failure = ProviderError {
        kind: ProviderErrorKind::Rejected,
        operation: "of the test".to_owned(),
        code: "UnsupportedOperation".to_owned(),
        message: "This operation is not supported.".to_owned(),
    };
    let refused = dry_run::DryRun::Refused(failure);
    for (api, code) in [
        (Api::ReplaceRoute, Code::PermissionUnclear),
        (Api::StopInstances, Code::NotStoppable),
        (Api::StartInstances, Code::NotStoppable),
    ] {
        let alarm = dry_run::evaluate(api, "it", &refused).unwrap();
        assert_eq!(alarm.code, code, "{api}");
    }
}

#[test]
fn that_command_has_the_option_for_each_kind_of_target() {
    let mut seen = sound();
    seen.routes.values_mut().next().unwrap().target = None;
    for (id, option) in [
        ("eni-9", "--network-interface-id"),
        ("igw-9", "--gateway-id"),
        ("vgw-9", "--gateway-id"),
        ("tgw-9", "--transit-gateway-id"),
        ("nat-9", "--nat-gateway-id"),
        ("pcx-9", "--vpc-peering-connection-id"),
        ("vpce-9", "--vpc-endpoint-id"),
    ] {
        let mut policy = policy();
        policy.paths[0].target = Target::of_id(id);
        let remedy = check(&policy, &seen)[0].remedy().into_owned();
        assert!(remedy.ends_with(&format!(" {option} {id}")), "{remedy}");
    }
}

#[test]
fn the_text_of_a_denial_is_the_same_for_every_node_and_call() {
    let said = |user: &str, encoded: &str| {
        dry_run::normalize_denial(&format!(
            "You are not authorized to perform this operation. User: {user} is not authorized to perform: \
             ec2:StopInstances on resource: i-1 because no identity-based policy allows the ec2:StopInstances action{encoded}"
        ))
    };
    let expected = "You are not authorized to perform this operation. Not allowed: ec2:StopInstances on resource: i-1 \
                    because no identity-based policy allows the ec2:StopInstances action";
    assert_eq!(said("arn:aws:sts::123456789012:assumed-role/vpn/i-1", ""), expected);
    let encoded = ". Encoded authorization failure message: Zm9v";
    assert_eq!(said("arn:aws:sts::123456789012:assumed-role/vpn/i-2", encoded), format!("{expected}."));
    for other in ["You are not authorized to perform this operation.", "", " User: x"] {
        assert_eq!(dry_run::normalize_denial(other), other);
    }
}
