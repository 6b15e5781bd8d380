//! Assumed roles, and resources of several accounts and VPCs.

use crate::addresses::{self, FLOATING, associate};
use crate::client::{Answer, NODE_1, call, call_as, code, control, receive, send, start};
use crate::mutate::replace;
use arbiter_lab::endpoint::EndpointHandle;
use arbiter_lab::faults::{Effect, Fault};
use arbiter_lab::iam::{IamPolicy, Role, Trust};
use arbiter_lab::world::{INSTANCE_1, INTERFACE_1, INTERFACE_2, TABLE_1, TABLE_2, World};

const NETWORK: &str = "222222222222";
const ROLE: &str = "arn:aws-cn:iam::222222222222:role/routes";
const TABLES: &str = "Action=DescribeRouteTables";

/// The first table and the floating address belong to the network account.
async fn two_accounts(trust: Trust) -> EndpointHandle {
    start(|settings| {
        settings.world = addresses::world();
        settings.world.set_owner(TABLE_1, NETWORK);
        settings.world.set_owner(FLOATING, NETWORK);
        settings.roles.offer(ROLE, Role::Everything, trust);
    })
    .await
}

async fn assume(endpoint: &EndpointHandle, more: &str) -> Answer {
    let form = format!("Action=AssumeRole&Version=2011-06-15&RoleArn={ROLE}&RoleSessionName=node{more}");
    receive(send(endpoint.addr(), Some(NODE_1), &form).await).await.expect("an answer")
}

async fn key(endpoint: &EndpointHandle) -> String {
    assume(endpoint, "").await.element("AccessKeyId").expect("credentials").to_owned()
}

fn edit(endpoint: &EndpointHandle, edit: impl FnOnce(&mut World)) {
    let edited = endpoint.world().edit(|world, _| {
        edit(world);
        Ok(())
    });
    edited.expect("nothing refuses it");
}

#[tokio::test]
async fn a_role_needs_the_external_id_a_valid_duration_and_the_callers_permission() {
    let endpoint = two_accounts(Trust { external_id: Some("x1".to_owned()), ..Trust::default() }).await;
    endpoint.faults().set(Fault::on("AssumeRole", Effect::Throttle).times(1)).unwrap();
    for (more, expected) in [
        ("&ExternalId=x1", "Throttling"),
        ("", "AccessDenied"),
        ("&ExternalId=x2", "AccessDenied"),
        ("&ExternalId=x1&DurationSeconds=899", "ValidationError"),
        ("&ExternalId=x1&DurationSeconds=3601", "ValidationError"),
    ] {
        let answer = assume(&endpoint, more).await;
        assert!(answer.body.starts_with("<ErrorResponse"));
        assert_eq!(answer.element("Code"), Some(expected), "{more}");
    }
    for (arn, status) in [(ROLE, 200), ("arn:aws-cn:iam::222222222222:role/other", 403)] {
        let statement =
            format!(r#"{{"Effect": "Allow", "Action": ["sts:AssumeRole"], "Resource": ["{arn}"]}}"#);
        let policy = format!(r#"{{"Version": "2012-10-17", "Statement": [{statement}]}}"#);
        endpoint.roles().give(NODE_1, Role::Only(IamPolicy::parse(&policy).unwrap()));
        assert_eq!(assume(&endpoint, "&ExternalId=x1").await.status, status);
    }
}

#[tokio::test]
async fn expired_credentials_are_refused_and_the_log_names_the_node() {
    let endpoint = two_accounts(Trust { lifetime_ms: Some(0), ..Trust::default() }).await;
    assert_eq!(code(&endpoint, &key(&endpoint).await, &replace(INTERFACE_2)).await, "RequestExpired");
    let calls = endpoint.calls().mutations_since(0).calls;
    assert_eq!((calls[0].caller.as_deref(), calls[0].role.as_deref()), (Some(NODE_1), Some(ROLE)));
}

#[tokio::test]
async fn credentials_outlast_the_trust_but_fail_while_their_account_refuses() {
    let endpoint = two_accounts(Trust::default()).await;
    let key = key(&endpoint).await;
    for (trusted, refuses, sts, ec2) in
        [(false, false, 403, "ok"), (true, true, 403, "UnauthorizedOperation"), (true, false, 200, "ok")]
    {
        let addr = endpoint.addr();
        control(addr, "POST", "trust", &format!(r#"{{"role":"{ROLE}","trusted":{trusted}}}"#)).await;
        control(addr, "POST", &format!("accounts/{NETWORK}"), &format!(r#"{{"refuses":{refuses}}}"#)).await;
        assert_eq!(assume(&endpoint, "").await.status, sts);
        assert_eq!(code(&endpoint, &key, TABLES).await, ec2);
        assert_eq!(code(&endpoint, NODE_1, TABLES).await, "ok");
    }
}

#[tokio::test]
async fn only_the_owner_changes_a_resource_and_a_participant_reads_tables_without_tags() {
    let endpoint = two_accounts(Trust::default()).await;
    let owner = &*key(&endpoint).await;
    let table = format!("{TABLES}&RouteTableId.1={TABLE_1}");
    for (caller, form, expected) in [
        (NODE_1, table.clone(), "InvalidRouteTableID.NotFound"),
        (NODE_1, replace(INTERFACE_2), "InvalidRouteTableID.NotFound"),
        (NODE_1, associate(INTERFACE_1), "InvalidAllocationID.NotFound"),
        (owner, associate(INTERFACE_1), "InvalidNetworkInterfaceID.NotFound"),
        (owner, format!("Action=DescribeInstances&InstanceId.1={INSTANCE_1}"), "InvalidInstanceID.NotFound"),
        (owner, format!("Action=StopInstances&InstanceId.1={INSTANCE_1}"), "InvalidInstanceID.NotFound"),
        (owner, replace(INTERFACE_2), "ok"),
    ] {
        assert_eq!(code(&endpoint, caller, &form).await, expected, "{form}");
    }
    let World { vpc, account, .. } = World::reference();
    edit(&endpoint, |world| world.share_vpc(&vpc, &account));
    for (caller, tag) in [(NODE_1, None), (owner, Some("Name"))] {
        let answer = call_as(endpoint.addr(), caller, &table).await;
        assert_eq!((answer.element("ownerId"), answer.element("key")), (Some(NETWORK), tag));
    }
    assert_eq!(code(&endpoint, NODE_1, &replace(INTERFACE_1)).await, "UnauthorizedOperation");
}

#[tokio::test]
async fn a_target_must_be_in_the_vpc_of_its_table() {
    let endpoint = start(|settings| settings.world.set_vpc(INTERFACE_2, "vpc-0000000b")).await;
    assert_eq!(code(&endpoint, NODE_1, &replace(INTERFACE_2)).await, "InvalidParameterValue");
    edit(&endpoint, |world| world.set_vpc(TABLE_1, "vpc-0000000b"));
    assert_eq!(code(&endpoint, NODE_1, &replace(INTERFACE_2)).await, "ok");
}

#[tokio::test]
async fn filters_find_tables_that_are_added_and_tagged_later() {
    let endpoint = start(|settings| settings.world.set_vpc(TABLE_1, "vpc-0000000b")).await;
    let (new, vpc) = ("rtb-0000000c", World::reference().vpc);
    let form = format!(
        "{TABLES}&Filter.1.Name=vpc-id&Filter.1.Value.1={vpc}&Filter.2.Name=tag:Name&Filter.2.Value.1=private-*"
    );
    edit(&endpoint, |world| drop(world.tables.remove(TABLE_2)));
    edit(&endpoint, |world| drop(world.tables.insert(new.to_owned(), world.new_table(new, "new", None))));
    assert_eq!(call(endpoint.addr(), &form).await.element("routeTableSet"), Some(""));
    endpoint.world().edit(|world, _| world.set_tag(new, "Name", Some("private-3"))).unwrap();
    assert_eq!(call(endpoint.addr(), &form).await.elements("routeTableId"), [new]);
}
