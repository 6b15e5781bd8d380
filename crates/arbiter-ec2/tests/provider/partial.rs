//! Reads of which EC2 answers only a part.

use crate::calls::*;
use crate::fixture::Endpoint as _;
use crate::lab::Lab;
use crate::suite;
use arbiter_control::provider::{Observation, Provider, ProviderErrorKind, Scope};
use arbiter_core::evidence::InstanceState;
use arbiter_core::health::Code;
use arbiter_core::policy::Policy;
use arbiter_ec2::{Ec2, Settings};
use arbiter_lab::faults::{Effect, Silence};
use arbiter_lab::iam::{IamPolicy, Role};
use arbiter_lab::world::{INSTANCE_1, INSTANCE_2};

const DESCRIBES: [&str; 4] =
    ["DescribeRouteTables", "DescribeInstances", "DescribeInstanceStatus", "DescribeNetworkInterfaces"];

fn unavailable() -> Effect {
    Effect::Refuse { code: "Unavailable".to_owned(), status: 503 }
}

/// The gateways of the lab with their zones.
fn in_zones(lab: &Lab) -> Policy {
    let mut policy = suite::policy(lab.fixture());
    for (gateway, zone) in policy.gateways.iter_mut().zip(["cn-north-1a", "cn-north-1b"]) {
        gateway.zone = zone.to_owned();
    }
    policy
}

async fn read(ec2: &Ec2, policy: &Policy) -> Observation {
    ec2.observe(policy, Scope::All).await.unwrap()
}

#[tokio::test]
async fn each_describe_fails_for_itself_and_is_named() {
    let lab = Lab::start().await;
    let policy = in_zones(&lab);
    let hangs = Effect::LoseRequest { silence: Silence::Hang };
    let ec2 = connect(Settings { describe_timeout_ms: 1_000, ..settings(&lab.fixture().url) }).await;
    let whole = read(&ec2, &policy).await;
    assert_eq!((whole.routes.len(), whole.instances.len(), whole.failed.len()), (2, 2, 0));
    for effect in [unavailable(), Effect::Deny, hangs] {
        for action in DESCRIBES {
            lab.fault(action, effect.clone());
            let part = read(&ec2, &policy).await;
            let [failed] = part.failed.as_slice() else { panic!("{action}: {:?}", part.failed) };
            assert_eq!(failed.operation, action);
            assert!(failed.message.contains("meanwhile"), "{failed}");
            let expected = if effect == Effect::Deny { Code::ProviderDenied } else { Code::ProviderFailing };
            assert_eq!(failed.kind.code_of_part(), expected, "{failed}");
            let routes = if action == DESCRIBES[0] { 0 } else { 2 };
            assert_eq!((part.routes.len(), part.problems.len()), (routes, 0), "{action}");
            assert_eq!(part.instances, whole.instances, "the rest is known without {action}");
            lab.repair();
        }
    }
}

#[tokio::test]
async fn the_state_of_an_instance_is_known_while_one_of_two_describes_fails() {
    let lab = Lab::start().await;
    let (policy, ec2) = (in_zones(&lab), connect(settings(&lab.fixture().url)).await);
    lab.fault("DescribeInstances", unavailable());
    let state = |seen: Observation| seen.instances[&"strongswan-1".into()].state;
    assert_eq!(state(read(&ec2, &policy).await), InstanceState::Running);
    let doubt = ec2.dry_run_restart(&INSTANCE_1.into(), None).await.unwrap_err();
    assert!(doubt.contains("DescribeInstances") && doubt.contains("Auto Scaling"), "{doubt}");
    assert_eq!(mutate(&ec2, stop(1, INSTANCE_1, true)).await, arbiter_core::command::Outcome::Done);
    eventually("it to be stopped", async || {
        (state(read(&ec2, &policy).await) == InstanceState::Stopped).then_some(())
    })
    .await;
    lab.fault("DescribeInstanceStatus", unavailable());
    let neither = read(&ec2, &policy).await;
    assert!(neither.instances.is_empty(), "its older state stays, with its age");
    assert_eq!(neither.failed.len(), 2);
    lab.repair();
    read(&ec2, &policy).await;
    // One answer is enough for all later restarts.
    lab.fault("DescribeInstances", unavailable());
    read(&ec2, &policy).await;
    assert_eq!(ec2.dry_run_restart(&INSTANCE_1.into(), None).await, Ok(()));
}

#[tokio::test]
async fn a_disrupted_zone_spoils_only_its_own_answers() {
    let lab = Lab::start().await;
    let (policy, ec2) = (in_zones(&lab), connect(settings(&lab.fixture().url)).await);
    lab.fault("Describe*", Effect::DisruptZone { zone: "cn-north-1a".to_owned() });
    let seen = read(&ec2, &policy).await;
    assert_eq!(seen.routes.len(), 2, "route tables belong to no zone");
    let gateways: Vec<_> = seen.instances.keys().map(ToString::to_string).collect();
    assert_eq!(gateways, ["strongswan-2"]);
    assert_eq!(seen.failed.len(), 3, "{:?}", seen.failed);
    for failed in &seen.failed {
        assert_eq!(failed.kind, ProviderErrorKind::Failing);
        assert!(failed.message.contains("(zone cn-north-1a); meanwhile"), "{failed}");
    }
    // An id that EC2 does not know spoils nothing either, also during the disruption.
    let mut wrong = policy.clone();
    wrong.gateways.push(gateway("lost", "i-0badbadbadbadbad0", "eni-0badbadb"));
    wrong.gateways[2].zone = "cn-north-1b".to_owned();
    wrong.routes.push(route("lost", "rtb-0badbadb", ON_PREMISES, &["tunnel-1"]));
    let seen = read(&ec2, &wrong).await;
    assert_eq!((seen.routes.len(), seen.instances.len(), seen.problems.len()), (2, 2, 2), "{seen:?}");
    assert_eq!(seen.instances[&"lost".into()].state, InstanceState::Absent);
}

#[tokio::test]
async fn an_error_of_ec2_is_not_blamed_on_the_policy() {
    let lab = Lab::start().await;
    let (policy, ec2) = (in_zones(&lab), connect(settings(&lab.fixture().url)).await);
    lab.fault("Describe*", unavailable());
    let error = ec2.observe(&policy, Scope::All).await.unwrap_err();
    assert_eq!((error.kind.code(), error.kind.is_answer()), (Code::ProviderFailing, true));
    let findings = ec2.preflight(&policy).await;
    assert!(findings.iter().all(|it| it.code == Code::ProviderFailing), "{findings:?}");
    lab.repair();
    // One lost answer beside a refusal does not mean that EC2 can't be reached.
    lab.fault("DescribeRouteTables", Effect::LoseRequest { silence: Silence::Close });
    lab.fault("Describe*", unavailable());
    let error = ec2.observe(&policy, Scope::All).await.unwrap_err();
    assert_eq!(error.kind, ProviderErrorKind::Failing, "{error}");
}

#[tokio::test]
async fn an_instance_initializes_until_its_checks_have_ended() {
    let lab = Lab::start().await;
    let (policy, ec2) = (in_zones(&lab), connect(settings(&lab.fixture().url)).await);
    lab.edit(|world, _| {
        world.timings.checks_ms = 1_500;
        Ok(())
    });
    let now = async || read(&ec2, &policy).await.instances.remove(&"strongswan-1".into()).unwrap();
    for call in [stop(1, INSTANCE_1, true), start(2, INSTANCE_1)] {
        let to = if matches!(call.mutation, arbiter_control::provider::Mutation::Start { .. }) {
            InstanceState::Running
        } else {
            InstanceState::Stopped
        };
        mutate(&ec2, call).await;
        eventually("the change", async || (now().await.state == to).then_some(())).await;
    }
    assert!(now().await.initializing);
    eventually("the checks to end", async || (!now().await.initializing).then_some(())).await;
}

#[tokio::test]
async fn an_examination_says_that_a_volume_has_a_key() {
    let lab = Lab::start().await;
    let (mut policy, ec2) = (in_zones(&lab), connect(settings(&lab.fixture().url)).await);
    policy.remediation.enabled = true;
    let key = "arn:aws-cn:kms:cn-north-1:123456789012:key/4f5e6d7c";
    lab.edit(|world, _| world.set_volume_key(INSTANCE_2, Some(key)));
    let findings = ec2.preflight(&policy).await;
    let [finding] = findings.as_slice() else { panic!("{findings:?}") };
    assert_eq!((finding.code, finding.subject.as_str()), (Code::VolumeKey, "strongswan-2"));
    assert!(finding.detail.ends_with(key), "{finding}");
    assert!(finding.remedy().contains("`kms:CreateGrant`"), "{finding}");
    assert!(finding.remedy().contains("`kms:GrantIsForAWSResource`"), "{finding}");
    // A role of an older version may not ask for volumes, and that is no problem.
    let older = IamPolicy::of_nodes().unwrap().without("ec2:DescribeVolumes");
    lab.roles().give(ACCESS_KEY, Role::Only(older));
    assert_eq!(ec2.preflight(&policy).await, []);
}
