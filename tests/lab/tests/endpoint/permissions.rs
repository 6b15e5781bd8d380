//! The permissions of callers with an IAM policy.

use crate::client::{Answer, NODE_1, NODE_2, call, call_as, soon, start};
use crate::mutate::{replace, target};
use arbiter_lab::calllog::Outcome;
use arbiter_lab::endpoint::EndpointHandle;
use arbiter_lab::faults::{Effect, Fault};
use arbiter_lab::iam::{IamPolicy, Role, Roles};
use arbiter_lab::world::{
    INSTANCE_1, INSTANCE_2, INTERFACE_1, INTERFACE_2, InstanceState, StateReason, TABLE_1,
};

/// Starts an endpoint. Its first node has the permissions of this policy, and nobody else has any.
async fn start_for_node(policy: IamPolicy) -> EndpointHandle {
    let roles = Roles::new(Role::Nothing);
    roles.give(NODE_1, Role::Only(policy));
    start(|settings| {
        settings.roles = roles;
        settings.throttling = false;
    })
    .await
}

fn of_nodes() -> IamPolicy {
    IamPolicy::of_nodes().expect("it is understood")
}

/// One call for each action in the nodes' policy.
fn calls() -> [(&'static str, String); 11] {
    [
        ("ec2:DescribeRouteTables", "Action=DescribeRouteTables".to_owned()),
        ("ec2:DescribeInstances", "Action=DescribeInstances".to_owned()),
        ("ec2:DescribeInstanceStatus", "Action=DescribeInstanceStatus".to_owned()),
        ("ec2:DescribeNetworkInterfaces", "Action=DescribeNetworkInterfaces".to_owned()),
        ("ec2:DescribeVolumes", "Action=DescribeVolumes".to_owned()),
        (
            "ec2:DescribeInstanceAttribute",
            format!("Action=DescribeInstanceAttribute&InstanceId={INSTANCE_1}&Attribute=disableApiStop"),
        ),
        ("ec2:DescribeSpotInstanceRequests", "Action=DescribeSpotInstanceRequests".to_owned()),
        ("ec2:ReplaceRoute", replace(INTERFACE_1)),
        ("ec2:StopInstances", format!("Action=StopInstances&InstanceId.1={INSTANCE_1}")),
        ("ec2:StartInstances", format!("Action=StartInstances&InstanceId.1={INSTANCE_2}")),
        ("ec2:CreateTags", format!("Action=CreateTags&ResourceId.1={TABLE_1}&Tag.1.Key=route-arbiter-owner")),
    ]
}

fn is_refused(answer: &Answer) -> bool {
    let refused = answer.element("Code") == Some("UnauthorizedOperation");
    assert_eq!(refused, answer.status == 403, "{answer:?}");
    refused
}

#[tokio::test]
async fn without_one_action_the_endpoint_denies_only_that_one() {
    let taken_out = calls().map(|(action, _)| action);
    assert_eq!(of_nodes().actions(), taken_out.map(str::to_owned).into(), "every action is tried");
    for missing in taken_out.into_iter().map(Some).chain([None]) {
        let policy = missing.map_or_else(of_nodes, |action| of_nodes().without(action));
        let endpoint = start_for_node(policy).await;
        for (action, form) in calls() {
            for form in [format!("{form}&DryRun=true"), form] {
                let answer = call(endpoint.addr(), &form).await;
                let words = format!("without {missing:?}, {form}: {}", answer.body);
                assert_eq!(is_refused(&answer), Some(action) == missing, "{words}");
                if Some(action) == missing {
                    assert!(answer.body.contains(&format!("to perform: {action} on resource: ")), "{words}");
                } else {
                    let expected = if form.contains("DryRun") { 412 } else { 200 };
                    assert_eq!(answer.status, expected, "{words}");
                }
            }
        }
        let refused: Vec<_> = endpoint.roles().uses().refused.into_iter().collect();
        let expected: Vec<_> =
            missing.map(|action| action.trim_start_matches("ec2:").to_owned()).into_iter().collect();
        assert_eq!(refused, expected);
        assert_eq!(endpoint.roles().uses().used.len(), calls().len() - expected.len());
    }
}

#[tokio::test]
async fn resources_without_the_tag_can_not_be_changed() {
    let endpoint = start_for_node(of_nodes()).await;
    let untag = |id: &'static str| {
        let edited = endpoint.world().edit(|world, _| {
            if let Some(row) = world.tables.get_mut(id) {
                row.tags.remove("route-arbiter");
            }
            if let Some(row) = world.instances.get_mut(id) {
                row.tags.insert("route-arbiter".to_owned(), "another-cluster".to_owned());
            }
            Ok(())
        });
        edited.expect("nothing to refuse");
    };
    assert_eq!(call(endpoint.addr(), &replace(INTERFACE_2)).await.status, 200);
    untag(TABLE_1);
    untag(INSTANCE_2);
    let before = endpoint.world().snapshot();
    for (form, resource) in [
        (replace(INTERFACE_1), TABLE_1),
        // The target of a route needs no tag.
        (format!("{}&InstanceId={INSTANCE_1}", replace(INTERFACE_1)), TABLE_1),
        (format!("Action=StopInstances&InstanceId.1={INSTANCE_2}"), INSTANCE_2),
        (format!("Action=StopInstances&InstanceId.1={INSTANCE_1}&InstanceId.2={INSTANCE_2}"), INSTANCE_2),
        (format!("Action=StartInstances&InstanceId.1={INSTANCE_2}"), INSTANCE_2),
        (format!("Action=DescribeInstanceAttribute&InstanceId={INSTANCE_2}&Attribute=userData"), INSTANCE_2),
        // A resource that doesn't exist has no tag, and neither has a call without an id.
        ("Action=StartInstances&InstanceId.1=i-12345678".to_owned(), "i-12345678"),
        ("Action=StopInstances".to_owned(), "*"),
    ] {
        for form in [format!("{form}&DryRun=true"), form] {
            let answer = call(endpoint.addr(), &form).await;
            assert!(is_refused(&answer), "{form}: {}", answer.body);
            assert!(answer.body.contains(&format!("on resource: {resource} ")), "{form}: {}", answer.body);
        }
    }
    assert_eq!(endpoint.world().snapshot(), before);
    let form = format!("Action=StopInstances&InstanceId.1={INSTANCE_1}");
    assert_eq!(call(endpoint.addr(), &form).await.status, 200, "this one has the tag");
}

#[tokio::test]
async fn nodes_have_no_unnecessary_permissions() {
    let endpoint = start_for_node(of_nodes()).await;
    let before = endpoint.world().snapshot();
    let on_table = format!(
        "RouteTableId={TABLE_1}&DestinationCidrBlock=10.99.0.0%2F16&NetworkInterfaceId={INTERFACE_1}"
    );
    for form in [
        format!("Action=CreateRoute&{on_table}"),
        format!(
            "Action=ModifyNetworkInterfaceAttribute&NetworkInterfaceId={INTERFACE_1}&SourceDestCheck.Value=true"
        ),
        "Action=DescribeAddresses".to_owned(),
    ] {
        assert!(is_refused(&call(endpoint.addr(), &form).await), "{form}");
    }
    assert_eq!(endpoint.world().snapshot(), before);
}

#[tokio::test]
async fn an_unknown_key_may_do_nothing_and_an_administrator_everything() {
    let endpoint = start_for_node(of_nodes()).await;
    for (_, form) in calls() {
        assert!(is_refused(&call_as(endpoint.addr(), NODE_2, &form).await), "{form}");
    }
    endpoint.roles().give(NODE_2, Role::Everything);
    let create = format!(
        "Action=CreateRoute&RouteTableId={TABLE_1}&DestinationCidrBlock=10.99.0.0%2F16&NetworkInterfaceId={INTERFACE_1}"
    );
    assert_eq!(call_as(endpoint.addr(), NODE_2, &create).await.status, 200);
    assert!(is_refused(&call(endpoint.addr(), &create).await), "the other caller is still denied");
}

#[tokio::test]
async fn permissions_are_checked_first() {
    let endpoint = start_for_node(of_nodes().without("ec2:ReplaceRoute")).await;
    // The check comes before injected faults and before the validation of parameters.
    endpoint.faults().set(Fault::on("*", Effect::Throttle)).expect("within bounds");
    endpoint.faults().set(Fault::on("*", Effect::ApplyLate { delay_ms: 0 })).expect("within bounds");
    for form in [replace(INTERFACE_2), "Action=ReplaceRoute&Nonsense=1".to_owned()] {
        assert!(is_refused(&call(endpoint.addr(), &form).await), "{form}");
    }
    assert_eq!(target(&endpoint), INTERFACE_1);
    // As in EC2, an unknown action gets its own error.
    endpoint.faults().clear();
    let unknown = call(endpoint.addr(), "Action=MakeCoffee").await;
    assert_eq!(unknown.element("Code"), Some("InvalidAction"));
    let log = endpoint.calls().since(0).calls;
    assert!(log.iter().all(|call| call.changed.is_empty() && call.applied_ms.is_none()), "{log:?}");
    assert_eq!(log[0].outcome, Outcome::Refused("UnauthorizedOperation".to_owned()));
}

#[tokio::test]
async fn a_start_without_the_key_of_the_volume_falls_back_to_stopped_and_no_dry_run_shows_it() {
    let endpoint = start_for_node(of_nodes()).await;
    let prepared = endpoint.world().edit(|world, act| {
        world.timings.boot_ms = 10;
        world.set_volume_key(INSTANCE_1, Some("arn:aws-cn:kms:cn-north-1:123456789012:key/4f5e6d7c"))?;
        world.set_instance_state(act, INSTANCE_1, InstanceState::Stopped)
    });
    prepared.expect("it exists");
    let form = format!("Action=StartInstances&InstanceId.1={INSTANCE_1}");
    let ends = async |state: InstanceState| {
        assert_eq!(call(endpoint.addr(), &format!("{form}&DryRun=true")).await.status, 412);
        assert_eq!(call(endpoint.addr(), &form).await.status, 200);
        let ended = async || {
            while endpoint.world().look(|world| world.instances[INSTANCE_1].state) != state {
                tokio::time::sleep(std::time::Duration::from_millis(5)).await;
            }
        };
        soon("the start ends", ended()).await;
        endpoint.world().look(|world| world.instances[INSTANCE_1].reason)
    };
    assert_eq!(ends(InstanceState::Stopped).await, Some(StateReason::FailedStart));
    endpoint.roles().give(NODE_1, Role::Only(of_nodes().with_keys()));
    assert_eq!(ends(InstanceState::Running).await, None);
}
