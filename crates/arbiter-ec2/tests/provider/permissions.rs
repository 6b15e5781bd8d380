//! The generated IAM policy, with an endpoint that enforces it. With the full policy every call works. Without one
//! action exactly this action is refused, and the preflight names it.

use crate::calls::*;
use crate::fixture::Endpoint;
use crate::lab::Lab;
use crate::suite;
use arbiter_control::provider::{Provider, ProviderErrorKind, Scope};
use arbiter_core::command::Outcome;
use arbiter_core::health::{Alarm, Code};
use arbiter_ec2::iam::{Extent, Extras, policy_document};
use arbiter_ec2::rate_limit::Api;
use arbiter_isolation::ReservedPort;
use arbiter_lab::faults::{Effect, Silence};
use arbiter_lab::iam::{IamPolicy, Role};
use arbiter_lab::world::{INSTANCE_1, INTERFACE_1, INTERFACE_2, TABLE_1, TABLE_2};

async fn lab_without(missing: Option<Api>) -> Lab {
    let whole = IamPolicy::of_nodes().unwrap();
    let policy = match missing {
        Some(api) => whole.without(&format!("ec2:{api}")),
        None => whole,
    };
    Lab::start_with(Role::Only(policy)).await
}

/// All actions that a node needs.
fn needed() -> impl Iterator<Item = Api> {
    let for_addresses = [Api::DescribeAddresses, Api::AssociateAddress, Api::AssignPrivateIpAddresses];
    Api::ALL.into_iter().filter(move |api| !api.is_optional() && !for_addresses.contains(api))
}

fn not_permitted(findings: &[Alarm]) -> Vec<&Alarm> {
    findings.iter().filter(|finding| finding.code == Code::NotPermitted).collect()
}

#[tokio::test]
async fn the_full_policy_permits_every_call_and_without_one_action_only_that_one_fails() {
    for missing in needed().map(Some).chain([None]) {
        let lab = lab_without(missing).await;
        let ec2 = connect(settings(&lab.fixture().url)).await;
        let policy = suite::policy(lab.fixture());

        let failed = ec2.observe(&policy, Scope::All).await.unwrap().failed;
        let blind: Vec<_> = failed.iter().map(|it| (it.kind, it.operation.as_str())).collect();
        let describe = missing.filter(|api| api.name().starts_with("Describe"));
        let expected = describe.map(|api| (ProviderErrorKind::Denied, api.name()));
        assert_eq!(blind, expected.into_iter().collect::<Vec<_>>(), "without {missing:?}: {failed:?}");

        // The endpoint's record of refused calls matches what the caller was told.
        for (api, call) in [
            (Api::ReplaceRoute, set_route(1, TABLE_1, ON_PREMISES, interface(INTERFACE_2))),
            (Api::ReplaceRoute, set_route(2, TABLE_1, ON_PREMISES, interface(INTERFACE_1))),
            (Api::StopInstances, stop(3, INSTANCE_1, true)),
        ] {
            let outcome = mutate(&ec2, call).await;
            if missing == Some(api) {
                let (code, words) = refused(outcome);
                assert_eq!(code, "UnauthorizedOperation");
                assert!(words.contains(&format!("ec2:{api} on resource: ")), "{words}");
            } else {
                assert_eq!(outcome, Outcome::Done, "without {missing:?}: {api}");
            }
        }
        let restart = async || match mutate(&ec2, start(4, INSTANCE_1)).await {
            // It is still stopping.
            Outcome::Failed { code, .. } if code == "IncorrectInstanceState" => None,
            other => Some(other),
        };
        let started = eventually("the instance can be started, or may not", restart).await;
        if missing == Some(Api::StartInstances) {
            assert_eq!(refused(started).0, "UnauthorizedOperation");
        } else {
            assert_eq!(started, Outcome::Done, "without {missing:?}");
        }
        let said = lab.roles().uses().refused;
        assert_eq!(said, missing.iter().map(|api| api.name().to_owned()).collect());
    }
}

#[tokio::test]
async fn the_preflight_names_the_missing_action() {
    for missing in needed() {
        let lab = lab_without(Some(missing)).await;
        let ec2 = connect(settings(&lab.fixture().url)).await;
        let findings = ec2.preflight(&suite::policy(lab.fixture())).await;
        let said = not_permitted(&findings);
        assert!(!said.is_empty(), "without {missing}: {findings:?}");
        for finding in said {
            assert_eq!(finding.subject, missing.name(), "{finding:?}");
            assert!(finding.remedy().contains(&format!("allow ec2:{missing}")), "{finding:?}");
            assert!(finding.detail.contains("UnauthorizedOperation"), "{finding:?}");
        }
    }
}

#[tokio::test]
async fn the_preflight_names_tables_and_instances_without_the_tag() {
    let lab = lab_without(None).await;
    let ec2 = connect(settings(&lab.fixture().url)).await;
    let policy = suite::policy(lab.fixture());
    assert_eq!(not_permitted(&ec2.preflight(&policy).await), [] as [&Alarm; 0]);
    lab.untag(&[TABLE_2, INSTANCE_1]);
    let findings = ec2.preflight(&policy).await;
    let said: Vec<_> = not_permitted(&findings);
    let subjects: Vec<_> = said.iter().map(|finding| finding.subject.as_str()).collect();
    assert_eq!(subjects, ["ReplaceRoute", "StopInstances", "StartInstances"]);
    assert!(said[0].detail.starts_with(&format!("on {TABLE_2}: ")), "{:?}", said[0]);
    for finding in &said[1..] {
        assert!(finding.detail.contains(&format!("on resource: {INSTANCE_1} ")), "{finding:?}");
    }
}

#[tokio::test]
async fn the_dry_run_of_a_restart_names_the_denied_action_and_stops_nothing() {
    for missing in [Some(Api::StopInstances), Some(Api::StartInstances), None] {
        let lab = lab_without(missing).await;
        let ec2 = connect(settings(&lab.fixture().url)).await;
        let said = ec2.dry_run_restart(&INSTANCE_1.into(), None).await;
        match missing {
            None => assert_eq!(said, Ok(())),
            Some(api) => {
                let refused = said.unwrap_err();
                let expected = format!("{api} on {INSTANCE_1}: UnauthorizedOperation: ");
                assert!(refused.starts_with(&expected) && !refused.contains("; "), "{refused}");
            }
        }
        assert_eq!(lab.mutations(), 0);
    }
}

#[tokio::test]
async fn a_dry_run_that_says_nothing_about_permissions_is_no_refusal() {
    let refuse = Effect::Refuse { code: "InternalError".to_owned(), status: 500 };
    for effect in [Effect::Throttle, Effect::LoseRequest { silence: Silence::Close }, refuse] {
        let lab = lab_without(None).await;
        let ec2 = connect(settings(&lab.fixture().url)).await;
        lab.fault("StartInstances", effect.clone());
        assert_eq!(ec2.dry_run_restart(&INSTANCE_1.into(), None).await, Ok(()), "{effect:?}");
    }
    let closed = ReservedPort::new().unwrap();
    let nobody = connect(settings(&format!("http://{}", closed.address()))).await;
    assert_eq!(nobody.dry_run_restart(&INSTANCE_1.into(), None).await, Ok(()));
}

#[tokio::test]
async fn the_read_only_policy_permits_reads_and_no_changes() {
    let observe = IamPolicy::parse(&policy_document(Extent::Observe, Extras::default()).unwrap()).unwrap();
    let lab = Lab::start_with(Role::Only(observe)).await;
    let ec2 = connect(settings(&lab.fixture().url)).await;
    let seen = ec2.observe(&suite::policy(lab.fixture()), Scope::All).await.unwrap();
    assert_eq!(seen.problems, []);
    let calls = [
        set_route(1, TABLE_1, ON_PREMISES, interface(INTERFACE_2)),
        stop(2, INSTANCE_1, false),
        start(3, INSTANCE_1),
    ];
    for call in calls {
        assert_eq!(refused(mutate(&ec2, call).await).0, "UnauthorizedOperation");
    }
}
