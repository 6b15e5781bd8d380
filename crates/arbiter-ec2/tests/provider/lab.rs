//! The suite with the lab's endpoint, and tests that only the lab allows: tags in the call log, faults, timing.

use crate::calls::*;
use crate::fixture::{Endpoint, Fixture, GatewayIds, IPV6, MANY};
use crate::{raw, suite};
use arbiter_control::provider::{CallKind, Provider, ProviderErrorKind, Scope};
use arbiter_core::command::{NotSent, Outcome};
use arbiter_core::evidence::{InstanceState, SCHEDULED_STOP};
use arbiter_core::health::Code;
use arbiter_core::rules::proves;
use arbiter_core::tag::CallTag;
use arbiter_lab::endpoint::{EndpointHandle, EndpointSettings};
use arbiter_lab::faults::{Effect, Fault};
use arbiter_lab::iam::{IamPolicy, Role, Roles};
use arbiter_lab::world::{
    self, Act, BootBehaviour, Cause, Destination, EventCode, Instance, Interface, Refusal, SpotType, TAG,
    World,
};
use async_trait::async_trait;
use std::net::Ipv4Addr;

const VPN_GATEWAY: &str = "vgw-0123abcd";
const TRANSIT_GATEWAY: &str = "tgw-0123456789abcdef0";
const PREFIX_LIST: &str = "pl-0123abcd";
const GROUPED_INSTANCE: &str = "i-0c3e5d7c9f2a4b6d8";
const GROUPED_INTERFACE: &str = "eni-3e86f717";

pub struct Lab {
    endpoint: EndpointHandle,
    fixture: Fixture,
}

fn build(world: &mut World) -> Vec<String> {
    let act = Act { now_ms: 0, cause: Cause::Hand };
    world.gateways.extend([VPN_GATEWAY.to_owned(), TRANSIT_GATEWAY.to_owned()]);
    for destination in [IPV6, PREFIX_LIST] {
        let destination = Destination::parse(destination).unwrap();
        let target = world::Target::Interface(world::INTERFACE_1.to_owned());
        world.set_route(act, world::TABLE_1, &destination, Some(target)).unwrap();
    }
    let instance =
        Instance::running(GROUPED_INSTANCE, "cn-north-1a", "subnet-0a1b2c3d4e5f60718", "172.16.1.200");
    world.instances.insert(GROUPED_INSTANCE.to_owned(), instance);
    world.set_auto_scaling_group(GROUPED_INSTANCE, Some("fleet")).unwrap();
    let grouped = world.instances.get_mut(GROUPED_INSTANCE).unwrap();
    grouped.tags.insert(TAG.0.to_owned(), TAG.1.to_owned());
    let interface = Interface {
        id: GROUPED_INTERFACE.to_owned(),
        attached_to: Some(GROUPED_INSTANCE.to_owned()),
        ..world.interfaces[world::INTERFACE_1].clone()
    };
    world.interfaces.insert(interface.id.clone(), interface);
    let ids = (0..MANY).map(|index| format!("rtb-{index:08x}"));
    ids.inspect(|id| {
        let table = world.new_table(id, "many", None);
        world.tables.insert(id.clone(), table);
    })
    .collect()
}

impl Lab {
    /// An endpoint where the tests have exactly the permissions of the nodes' role.
    pub async fn start() -> Self {
        Self::start_with(Role::Only(IamPolicy::of_nodes().unwrap())).await
    }

    pub async fn start_with(role: Role) -> Self {
        let mut world = World::reference();
        world.timings.stop_ms = 50;
        world.timings.force_stop_ms = 50;
        world.timings.boot_ms = 50;
        let many_tables = build(&mut world);
        let roles = Roles::new(Role::Nothing);
        roles.give(ACCESS_KEY, role);
        let settings = EndpointSettings { world, roles, ..EndpointSettings::default() };
        let endpoint = arbiter_lab::endpoint::Endpoint::start(settings).await.unwrap();
        let ids = |instance: &str, interface: &str| GatewayIds {
            instance: instance.to_owned(),
            interface: interface.to_owned(),
        };
        let fixture = Fixture {
            url: endpoint.url(),
            tables: [world::TABLE_1.to_owned(), world::TABLE_2.to_owned()],
            gateways: [
                ids(world::INSTANCE_1, world::INTERFACE_1),
                ids(world::INSTANCE_2, world::INTERFACE_2),
            ],
            grouped: ids(GROUPED_INSTANCE, GROUPED_INTERFACE),
            vpn_gateway: VPN_GATEWAY.to_owned(),
            transit_gateway: TRANSIT_GATEWAY.to_owned(),
            prefix_list: PREFIX_LIST.to_owned(),
            many_tables,
        };
        Self { endpoint, fixture }
    }

    pub fn roles(&self) -> Roles {
        self.endpoint.roles()
    }

    /// Removes the tag that permits changes from tables or instances.
    pub fn untag(&self, ids: &[&str]) {
        let untagged = self.endpoint.world().edit(|world, _| {
            let tables = world.tables.iter_mut().map(|(id, row)| (id, &mut row.tags));
            let instances = world.instances.iter_mut().map(|(id, row)| (id, &mut row.tags));
            for (_, tags) in tables.chain(instances).filter(|(id, _)| ids.contains(&id.as_str())) {
                tags.remove(TAG.0);
            }
            Ok(())
        });
        untagged.unwrap();
    }

    /// Changes the account without a call.
    pub fn edit(&self, edit: impl FnOnce(&mut World, Act) -> Result<(), Refusal>) {
        self.endpoint.world().edit(edit).unwrap();
    }

    pub fn fault(&self, action: &str, effect: Effect) {
        self.endpoint.faults().set(Fault::on(action, effect)).unwrap();
    }

    /// A fault of the calls that name this id.
    pub fn fault_about(&self, id: &str, effect: Effect) {
        let mut fault = Fault::on("*", effect);
        fault.scope.names = Some(id.to_owned());
        self.endpoint.faults().set(fault).unwrap();
    }

    /// Removes all faults.
    pub fn repair(&self) {
        self.endpoint.faults().clear();
    }

    pub fn mutations(&self) -> usize {
        self.endpoint.calls().mutations_since(0).calls.len()
    }
}

#[async_trait]
impl Endpoint for Lab {
    fn fixture(&self) -> &Fixture {
        &self.fixture
    }

    async fn set_source_dest_check(&self, interface: &str, on: bool) {
        self.endpoint.world().edit(|world, act| world.set_source_dest_check(act, interface, on)).unwrap();
    }

    async fn take_elastic_ip(&self, interface: &str) {
        self.endpoint.world().edit(|world, act| world.set_elastic_ip(act, interface, None)).unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_provider_suite_passes_against_the_lab() {
    // The suite also uses ids that do not exist. They have no tag, so the nodes' role would be refused before EC2 looks
    // for them.
    let lab = Lab::start_with(Role::Everything).await;
    suite::run(&lab).await;
    // The suite has used up the few tokens of `StartInstances`. This part tests the answers, not the rate.
    lab.endpoint.faults().set_throttling(false);
    raw::compare_with_expected(lab.fixture(), raw::Implementation::Lab).await;
}

#[tokio::test]
async fn a_public_address_that_a_stop_would_change_is_reported() {
    let lab = Lab::start().await;
    let ec2 = connect(settings(&lab.fixture.url)).await;
    let address = Ipv4Addr::new(203, 0, 113, 7);
    lab.endpoint.world().edit(|world, act| world.lend_ip(act, world::INTERFACE_2, address)).unwrap();
    let found = ec2.preflight(&suite::policy(&lab.fixture)).await;
    let found: Vec<_> = found.iter().map(|alarm| (alarm.code, alarm.subject.as_str())).collect();
    assert_eq!(found, [(Code::NoElasticIp, "strongswan-2")]);
}

#[tokio::test]
async fn only_mutations_have_a_tag() {
    proves("tag.cluster-epoch-intent");
    let lab = Lab::start().await;
    let ec2 = connect(settings(&lab.fixture.url)).await;
    ec2.observe(&suite::policy(&lab.fixture), Scope::All).await.unwrap();
    let target = interface(world::INTERFACE_2);
    assert_eq!(mutate(&ec2, set_route(3, world::TABLE_1, ON_PREMISES, target)).await, Outcome::Done);
    assert_eq!(mutate(&ec2, stop(4, world::INSTANCE_1, true)).await, Outcome::Done);
    ec2.preflight(&suite::policy(&lab.fixture)).await;
    let calls = lab.endpoint.calls().since(0).calls;
    for call in &calls {
        let tag = CallTag::find_in(&call.user_agent).map(|tag| tag.to_string());
        let expected = match (call.action.as_str(), call.mutating) {
            ("ReplaceRoute", true) => Some("arbiter/lab#17.3"),
            ("StopInstances", true) => Some("arbiter/lab#17.4"),
            _ => None,
        };
        assert_eq!(tag.as_deref(), expected, "{} by {}", call.action, call.user_agent);
        assert!(call.user_agent.contains("app/route-arbiter"), "{}", call.user_agent);
        // The lab's checker reads the tag as well.
        assert_eq!(call.tag.is_some(), expected.is_some(), "{:?}", call.tag);
    }
    assert_eq!(lab.mutations(), 2, "dry runs are no mutations");
}

#[tokio::test]
async fn force_and_a_stop_without_the_operating_system_are_sent_only_when_requested() {
    let lab = Lab::start().await;
    let ec2 = connect(settings(&lab.fixture.url)).await;
    for (number, force, skip_os_shutdown) in [(1, false, false), (2, false, true), (3, true, false)] {
        let call = stop_with(number, world::INSTANCE_1, force, skip_os_shutdown);
        assert_eq!(mutate(&ec2, call).await, Outcome::Done);
    }
    let calls = lab.endpoint.calls().mutations_since(0).calls;
    let sent: Vec<_> = calls.iter().map(|call| (call.param("Force"), call.param("SkipOsShutdown"))).collect();
    assert_eq!(sent, [(Some("false"), None), (Some("false"), Some("true")), (Some("true"), None)]);
}

/// A lab where EC2 knows this of the first gateway's instance.
async fn lab_where(edit: impl FnOnce(&mut World, Act) -> Result<(), Refusal>) -> Lab {
    let lab = Lab::start().await;
    lab.endpoint.world().edit(edit).unwrap();
    lab
}

#[tokio::test]
async fn an_instance_that_can_not_be_stopped_is_recognised_without_a_stop() {
    let protected = lab_where(|world, _| world.set_stop_protection(world::INSTANCE_1, true)).await;
    let one_time = lab_where(|world, _| world.set_spot(world::INSTANCE_1, Some(SpotType::OneTime))).await;
    let stored = lab_where(|world, _| world.set_instance_store(world::INSTANCE_1, true)).await;
    for (lab, word) in [(protected, "disableApiStop"), (one_time, "one-time"), (stored, "instance store")] {
        let ec2 = connect(settings(&lab.fixture.url)).await;
        let found = ec2.preflight(&suite::policy(&lab.fixture)).await;
        let [alarm] = found.as_slice() else { panic!("{word}: {found:?}") };
        assert_eq!((alarm.code, alarm.subject.as_str()), (Code::NotStoppable, "strongswan-1"), "{alarm}");
        assert!(alarm.detail.contains(word), "{alarm}");
        // The planner gets both.
        let seen = ec2.observe(&suite::policy(&lab.fixture), Scope::All).await.unwrap();
        let refused = ec2.dry_run_restart(&world::INSTANCE_1.into(), None).await.err();
        let refused = refused.or_else(|| seen.instances[&"strongswan-1".into()].unstoppable.clone()).unwrap();
        assert!(refused.contains(word), "{refused}");
        assert_eq!(lab.mutations(), 0);
    }
}

#[tokio::test]
async fn the_event_that_aws_has_scheduled_is_read_and_the_stop_that_it_brings() {
    let lab = lab_where(|world, act| {
        world.schedule(act, world::INSTANCE_1, Some((EventCode::InstanceStop, 3_600_000)))
    })
    .await;
    let ec2 = connect(settings(&lab.fixture.url)).await;
    let policy = suite::policy(&lab.fixture);
    let seen = ec2.observe(&policy, Scope::All).await.unwrap();
    let event = seen.instances[&"strongswan-1".into()].event.as_ref().unwrap();
    let in_an_hour = lab.endpoint.world().snapshot().started_wall_ms + 3_600_000;
    let about_then = event.not_before.is_some_and(|at| at.0.abs_diff(in_an_hour) < 60_000);
    assert!(event.code == "instance-stop" && about_then, "{event:?}");
    assert_eq!(seen.instances[&"strongswan-2".into()].event, None);

    let at_once = Some((EventCode::InstanceStop, 0));
    lab.endpoint.world().edit(|world, act| world.schedule(act, world::INSTANCE_1, at_once)).unwrap();
    let reason = eventually("the instance to be stopped", async || {
        let mut seen = ec2.observe(&policy, Scope::All).await.unwrap();
        let seen = seen.instances.remove(&"strongswan-1".into()).unwrap();
        (seen.state == InstanceState::Stopped).then_some(seen.state_reason)
    })
    .await;
    assert_eq!(reason.unwrap().code, SCHEDULED_STOP);
}

#[tokio::test]
async fn a_start_without_capacity_is_refused_and_its_dry_run_is_not() {
    let lab = lab_where(|world, act| {
        world.set_instance_state(act, world::INSTANCE_1, world::InstanceState::Stopped)?;
        world.set_boot_behaviour(world::INSTANCE_1, BootBehaviour::NoCapacity)
    })
    .await;
    let ec2 = connect(settings(&lab.fixture.url)).await;
    assert_eq!(ec2.dry_run_restart(&world::INSTANCE_1.into(), None).await, Ok(()));
    let (code, _) = refused(mutate(&ec2, start(1, world::INSTANCE_1)).await);
    assert_eq!(code, "InsufficientInstanceCapacity");
}

#[tokio::test]
async fn the_route_of_a_stopped_gateway_is_a_black_hole_and_a_failed_check_an_impairment() {
    let lab = Lab::start().await;
    let ec2 = connect(settings(&lab.fixture.url)).await;
    let policy = suite::policy(&lab.fixture);
    lab.endpoint.world().edit(|world, _| world.set_impaired(world::INSTANCE_2, Some(true), None)).unwrap();
    assert_eq!(mutate(&ec2, stop(1, world::INSTANCE_1, false)).await, Outcome::Done);
    eventually("the route to be a black hole", async || {
        let seen = ec2.observe(&policy, Scope::All).await.unwrap();
        assert!(!seen.routes[&"private-2".into()].blackhole);
        assert!(seen.instances[&"strongswan-2".into()].impaired);
        seen.routes[&"private-1".into()].blackhole.then_some(())
    })
    .await;
}

#[tokio::test]
async fn a_mutation_with_a_lost_answer_is_no_answer_although_it_took_effect() {
    let lab = Lab::start().await;
    let ec2 = connect(settings(&lab.fixture.url)).await;
    lab.fault("ReplaceRoute", Effect::LoseReply { silence: arbiter_lab::faults::Silence::Close });
    let target = interface(world::INTERFACE_2);
    let outcome = mutate(&ec2, set_route(1, world::TABLE_1, ON_PREMISES, target.clone())).await;
    assert!(matches!(outcome, Outcome::NoAnswer { .. }), "{outcome}");
    let seen = ec2.observe(&suite::policy(&lab.fixture), Scope::Routes).await.unwrap();
    assert_eq!(seen.routes[&"private-1".into()].target, Some(target));
    assert_eq!(lab.mutations(), 1);
}

#[tokio::test]
async fn a_throttled_mutation_fails_and_the_next_one_is_not_sent_at_once() {
    let lab = Lab::start().await;
    let ec2 = connect(settings(&lab.fixture.url)).await;
    assert_eq!(ec2.allowance(CallKind::Route, None, 250), 50);
    lab.fault("ReplaceRoute", Effect::Throttle);
    let call = set_route(1, world::TABLE_1, ON_PREMISES, interface(world::INTERFACE_2));
    assert_eq!(refused(mutate(&ec2, call.clone()).await).0, "RequestLimitExceeded");
    assert_eq!(ec2.allowance(CallKind::Route, None, 250), 0);
    assert_eq!(ec2.allowance(CallKind::Stop, None, 250), 50, "each action has its own bucket");
    let outcome = mutate(&ec2, call).await;
    assert!(
        matches!(&outcome, Outcome::NotSent(NotSent { reason, .. }) if reason.contains("rate limit")),
        "{outcome}"
    );
    assert_eq!(lab.mutations(), 1, "what the pace holds back is not sent");
}

#[tokio::test]
async fn the_rate_limiter_never_exceeds_the_limit_of_ec2() {
    let lab = Lab::start().await;
    let ec2 = connect(settings(&lab.fixture.url)).await;
    let allowed = ec2.allowance(CallKind::Route, None, 250);
    let calls = (0..u64::from(allowed)).map(|number| {
        let target = interface(if number % 2 == 0 { world::INTERFACE_1 } else { world::INTERFACE_2 });
        mutate(&ec2, set_route(number, world::TABLE_1, ON_PREMISES, target))
    });
    let outcomes = futures::future::join_all(calls).await;
    assert!(outcomes.iter().all(|outcome| *outcome == Outcome::Done), "{outcomes:?}");
    assert_eq!(lab.mutations(), 50);
}

#[tokio::test]
async fn the_preflight_and_a_read_name_a_denied_action() {
    let lab = Lab::start().await;
    let ec2 = connect(settings(&lab.fixture.url)).await;
    let policy = suite::policy(&lab.fixture);
    lab.fault("StartInstances", Effect::Deny);
    let findings = ec2.preflight(&policy).await;
    let denied: Vec<_> = findings.iter().map(|it| (it.code, it.subject.as_str())).collect();
    assert_eq!(denied, [(Code::NotPermitted, "StartInstances")]);
    assert!(findings[0].remedy().contains("ec2:StartInstances"), "{}", findings[0]);
    lab.fault("DescribeInstanceStatus", Effect::Deny);
    let failed = ec2.observe(&policy, Scope::All).await.unwrap().failed;
    let failed: Vec<_> = failed.iter().map(|it| (it.kind, it.operation.as_str())).collect();
    assert_eq!(failed, [(ProviderErrorKind::Denied, "DescribeInstanceStatus")]);
    let findings = ec2.preflight(&policy).await;
    let denied: Vec<_> = findings.iter().map(|it| (it.code, it.subject.as_str())).collect();
    let both = ["DescribeInstanceStatus", "StartInstances"];
    assert_eq!(denied, both.map(|action| (Code::NotPermitted, action)));
}

#[tokio::test]
async fn a_permission_that_could_not_be_tested_is_not_reported_as_missing() {
    let lab = Lab::start().await;
    let ec2 = connect(settings(&lab.fixture.url)).await;
    let policy = suite::policy(&lab.fixture);
    lab.fault("StopInstances", Effect::Throttle);
    let findings = ec2.preflight(&policy).await;
    let unclear: Vec<_> = findings.iter().map(|it| (it.code, it.subject.as_str())).collect();
    assert_eq!(unclear, [(Code::PermissionUnclear, "StopInstances")], "{findings:?}");
    assert!(findings[0].detail.contains("RequestLimitExceeded"), "{}", findings[0]);
}

#[tokio::test]
async fn an_api_behind_a_managed_route_is_reported_even_if_it_does_not_answer() {
    // An address that is reserved for documentation, so there is no answer.
    let ec2 = connect(settings("http://192.0.2.1:9")).await;
    let policy = policy_of([route("private-1", "rtb-1", "192.0.2.0/24", &[])]);
    let findings = ec2.preflight(&policy).await;
    let found: Vec<_> = findings.iter().map(|it| (it.code, it.subject.as_str())).collect();
    assert_eq!(
        found,
        [(Code::ProviderUnreachable, "DescribeRouteTables"), (Code::ApiPath, "192.0.2.1")],
        "{findings:?}"
    );
}

#[tokio::test]
async fn an_examination_calls_a_terminated_instance_so() {
    for state in [world::InstanceState::ShuttingDown, world::InstanceState::Terminated] {
        let lab = lab_where(|world, act| world.set_instance_state(act, world::INSTANCE_1, state)).await;
        let found = connect(settings(&lab.fixture.url)).await.preflight(&suite::policy(&lab.fixture)).await;
        let [alarm] = found.as_slice() else { panic!("{found:?}") };
        assert!(alarm.code == Code::InstanceTerminated && alarm.detail.ends_with("terminated"), "{alarm}");
    }
}

#[tokio::test]
async fn what_a_role_may_not_read_is_unknown_and_prevents_no_stop() {
    let lab = lab_where(|world, _| world.set_spot(world::INSTANCE_1, Some(SpotType::Persistent))).await;
    let policy = suite::policy(&lab.fixture);
    assert_eq!(connect(settings(&lab.fixture.url)).await.preflight(&policy).await, []);
    lab.endpoint.faults().set_throttling(false);
    for (action, gateways) in [("ec2:DescribeInstanceAttribute", 2), ("ec2:DescribeSpotInstanceRequests", 1)]
    {
        lab.roles().give(ACCESS_KEY, Role::Only(IamPolicy::of_nodes().unwrap().without(action)));
        let ec2 = connect(settings(&lab.fixture.url)).await;
        let found = ec2.preflight(&policy).await;
        assert_eq!(found.len(), gateways, "{found:?}");
        assert!(
            found.iter().all(|it| it.code == Code::StopUnknown && it.detail.contains(action)),
            "{found:?}"
        );
        assert_eq!(ec2.dry_run_restart(&world::INSTANCE_1.into(), None).await, Ok(()));
    }
}

#[tokio::test]
async fn a_gateway_that_ec2_may_end_needs_an_interface_that_outlives_it() {
    let lab = Lab::start().await;
    let (ec2, mut policy) = (connect(settings(&lab.fixture.url)).await, suite::policy(&lab.fixture));
    policy.gateways.iter_mut().for_each(|gateway| gateway.remediate = false);
    let (group, spot) = (Some("fleet"), Some(SpotType::OneTime));
    for (group, spot, is_deleted, warns) in [
        (group, None, true, true),
        (None, spot, true, true),
        (group, spot, false, false),
        (None, None, true, false),
    ] {
        lab.edit(|world, _| {
            world.set_auto_scaling_group(world::INSTANCE_1, group)?;
            world.set_spot(world::INSTANCE_1, spot)?;
            world.set_delete_on_termination(world::INTERFACE_1, is_deleted)
        });
        let codes: Vec<_> = ec2.preflight(&policy).await.iter().map(|it| it.code).collect();
        assert_eq!(codes, warns.then_some(Code::NotReplaceable).as_slice(), "{group:?} {spot:?}");
    }
}
