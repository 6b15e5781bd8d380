//! Addresses and further interfaces, with the real SDK and the generated IAM policy.

use crate::calls::*;
use arbiter_control::provider::{Mutation, Provider, Scope};
use arbiter_core::command::Outcome;
use arbiter_core::health::Code;
use arbiter_core::policy::{Address, Policy, Resource, Route, Target};
use arbiter_ec2::Ec2;
use arbiter_lab::endpoint::{Endpoint, EndpointHandle, EndpointSettings};
use arbiter_lab::iam::{IamPolicy, Roles};
use arbiter_lab::world::{ELASTIC_IP_2, INSTANCE_1, INTERFACE_1, INTERFACE_2, TAG};

const ELASTIC: &str = "eipalloc-0000000f";
const SECONDARY: [&str; 2] = ["172.16.1.50", "172.16.1.51"];

/// Both gateways are in one subnet, each with a secondary address. Nobody has the Elastic IP.
async fn lab() -> (EndpointHandle, Ec2) {
    let allowed = IamPolicy::parse(include_str!("../../../../deploy/iam-policy-addresses.json")).unwrap();
    let roles = Roles::of_callers([ACCESS_KEY], &allowed);
    let lab = Endpoint::start(EndpointSettings { roles, ..EndpointSettings::default() }).await.unwrap();
    let prepared = lab.world().edit(|world, act| {
        let subnet = world.interfaces[INTERFACE_1].subnet.clone();
        let second = world.interfaces.get_mut(INTERFACE_2).unwrap();
        (second.subnet, second.private_ip) = (subnet, "172.16.1.9".to_owned());
        world.allocate_address(ELASTIC, "203.0.113.7");
        world.assign_private_ips(act, INTERFACE_1, &[SECONDARY[0]], false)?;
        world.assign_private_ips(act, INTERFACE_2, &[SECONDARY[1]], false)?;
        [ELASTIC, INTERFACE_1, INTERFACE_2]
            .into_iter()
            .try_for_each(|id| world.set_tag(id, TAG.0, Some(TAG.1)))
    });
    prepared.unwrap();
    let ec2 = connect(settings(&lab.url())).await;
    (lab, ec2)
}

fn policy(id: &str, associate_with: &[&str]) -> Policy {
    let associate_with = associate_with.iter().map(|it| it.parse().unwrap()).collect();
    let resource =
        Resource::Address { id: id.to_owned(), settings: Address { associate_with, ..Address::default() } };
    Policy {
        paths: vec![
            path("one", Some("a"), interface(INTERFACE_1)),
            path("two", Some("b"), interface(INTERFACE_2)),
        ],
        routes: vec![Route { resource, ..route("shared", "", "", &["one", "two"]) }].into(),
        ..Policy::default()
    }
}

async fn holder(ec2: &Ec2, policy: &Policy) -> Target {
    ec2.observe(policy, Scope::Routes).await.unwrap().routes.pop_first().unwrap().1.target.unwrap()
}

async fn moves(ec2: &Ec2, policy: &Policy, to: usize) {
    let (route, path) = (&policy.routes[0], &policy.paths[to]);
    let (address, arrives_at) = (route.address_id().unwrap(), route.arrives_at(&path.id));
    let mutation = Mutation::SetAddress { address, target: path.target.clone(), arrives_at };
    assert_eq!(mutate(ec2, call(1, mutation)).await, Outcome::Done);
    assert_eq!(holder(ec2, policy).await, path.target);
}

async fn findings(ec2: &Ec2, policy: &Policy, code: Code) -> String {
    let found = ec2.preflight(policy).await.into_iter().filter(|finding| finding.code == code);
    found.map(|finding| finding.detail).collect()
}

#[tokio::test]
async fn one_call_takes_an_address_from_one_interface_and_gives_it_to_the_other() {
    for policy in [policy(ELASTIC, &SECONDARY), policy("172.16.1.60", &[])] {
        let (lab, ec2) = lab().await;
        assert_eq!(holder(&ec2, &policy).await, Target::nowhere());
        // A call is repeated if its answer was lost.
        for to in [0, 1, 1] {
            moves(&ec2, &policy, to).await;
        }
        assert_eq!(lab.calls().mutations_since(0).calls.len(), 3);
        assert_eq!(ec2.preflight(&policy).await, []);
        assert_eq!(holder(&ec2, &policy).await, interface(INTERFACE_2));
    }
}

#[tokio::test]
async fn an_examination_finds_what_would_keep_an_address_from_the_standby() {
    let (lab, ec2) = lab().await;
    let right = policy(ELASTIC, &SECONDARY);
    moves(&ec2, &right, 0).await;
    let replaces = findings(&ec2, &policy(ELASTIC, &[]), Code::AddressUnready).await;
    assert!(replaces.contains(&format!("would lose its public address {ELASTIC_IP_2}")), "{replaces}");
    let wrong = policy(ELASTIC, &["172.16.1.157", "172.16.1.52"]);
    assert!(findings(&ec2, &wrong, Code::AddressUnready).await.contains("no private address 172.16.1.52"));
    assert_eq!(holder(&ec2, &wrong).await.to_string(), format!("172.16.1.50 of {INTERFACE_1}"));
    assert!(
        findings(&ec2, &policy("eipalloc-0000000e", &[]), Code::ProviderLacks)
            .await
            .contains("eipalloc-0000000e")
    );
    lab.world().edit(|world, _| world.set_tag(INTERFACE_2, TAG.0, None)).unwrap();
    assert!(findings(&ec2, &right, Code::NotPermitted).await.contains(INTERFACE_2));
}

#[tokio::test]
async fn an_examination_finds_a_further_interface_that_belongs_to_another_instance() {
    let (_lab, ec2) = lab().await;
    let policy = Policy {
        gateways: vec![gateway("a", INSTANCE_1, INTERFACE_1)],
        paths: vec![path("shop", Some("a"), interface(INTERFACE_2))],
        ..Policy::default()
    };
    assert_eq!(findings(&ec2, &policy, Code::InterfaceDetached).await, INTERFACE_2);
}
