//! `CreateTags`: its effect, its limits and its permissions.

use crate::client::{NODE_1, call, code, start};
use arbiter_lab::endpoint::EndpointHandle;
use arbiter_lab::iam::{IamPolicy, Roles};
use arbiter_lab::world::{INSTANCE_1, TABLE_1, TABLE_2};

const ONE_KEY: &str = r#"{"Version": "2012-10-17", "Statement": [{
    "Effect": "Allow", "Action": ["ec2:CreateTags"], "Resource": "arn:*:ec2:*:*:route-table/*",
    "Condition": {
        "StringEquals": {"aws:ResourceTag/route-arbiter": "vpn"},
        "ForAllValues:StringEquals": {"aws:TagKeys": ["owner"]},
        "Null": {"aws:TagKeys": "false"}
    }
}]}"#;

fn create(resource: &str, key: &str, value: &str) -> String {
    format!("Action=CreateTags&ResourceId.1={resource}&Tag.1.Key={key}&Tag.1.Value={value}")
}

fn owner(endpoint: &EndpointHandle, table: &str) -> Option<String> {
    endpoint.world().snapshot().tables[table].tags.get("owner").cloned()
}

#[tokio::test]
async fn a_tag_is_overwritten_and_described_and_is_no_change_of_a_route() {
    let endpoint = start(|_| {}).await;
    for value in ["first", "second"] {
        assert_eq!(code(&endpoint, NODE_1, &create(TABLE_1, "owner", value)).await, "ok");
    }
    let dry_run = create(TABLE_1, "owner", "third") + "&DryRun=true";
    assert_eq!(code(&endpoint, NODE_1, &dry_run).await, "DryRunOperation");

    let described =
        call(endpoint.addr(), &format!("Action=DescribeRouteTables&RouteTableId.1={TABLE_1}")).await;
    assert_eq!(described.elements("value"), ["private-1", "second", "vpn"]);
    assert_eq!(endpoint.calls().mutations_since(0).calls, []);
    assert_eq!(endpoint.calls().tag_writes_since(0).calls.len(), 2);
}

#[tokio::test]
async fn a_table_takes_fifty_tags_of_limited_length() {
    let endpoint = start(|settings| settings.throttling = false).await;
    for (key, value, expected) in [
        ("owner", "é".repeat(256), "ok"),
        ("owner", "x".repeat(257), "InvalidParameterValue"),
        (&"k".repeat(129), String::new(), "InvalidParameterValue"),
        ("aws:owner", String::new(), "InvalidParameterValue"),
    ] {
        assert_eq!(code(&endpoint, NODE_1, &create(TABLE_1, key, &value)).await, expected, "{key}={value}");
    }

    for number in 3..50 {
        assert_eq!(code(&endpoint, NODE_1, &create(TABLE_1, &number.to_string(), "")).await, "ok");
    }
    assert_eq!(code(&endpoint, NODE_1, &create(TABLE_1, "owner", "a key that exists")).await, "ok");

    let before = endpoint.world().snapshot().tables;
    let both = format!("{}&ResourceId.2={TABLE_1}", create(TABLE_2, "one-more", ""));
    assert_eq!(code(&endpoint, NODE_1, &both).await, "TagLimitExceeded");
    assert_eq!(endpoint.world().snapshot().tables, before);
}

#[tokio::test]
async fn a_policy_can_allow_one_key_on_tagged_tables() {
    let policy = IamPolicy::parse(ONE_KEY).expect("it is supported");
    let endpoint = start(|settings| settings.roles = Roles::of_callers([NODE_1], &policy)).await;
    endpoint.world().edit(|world, _| world.set_tag(TABLE_2, "route-arbiter", None)).expect("it exists");

    for form in [
        create(TABLE_1, "route-arbiter", "other"),
        create(TABLE_1, "owner", "x") + "&Tag.2.Key=Name&Tag.2.Value=x",
        create(TABLE_2, "owner", "x"),
        create(INSTANCE_1, "owner", "x"),
        format!("Action=CreateTags&ResourceId.1={TABLE_1}"),
    ] {
        for form in [format!("{form}&DryRun=true"), form] {
            assert_eq!(code(&endpoint, NODE_1, &form).await, "UnauthorizedOperation", "{form}");
        }
    }
    assert_eq!(owner(&endpoint, TABLE_1), None);

    assert_eq!(code(&endpoint, NODE_1, &create(TABLE_1, "owner", "x")).await, "ok");
    assert_eq!(owner(&endpoint, TABLE_1).as_deref(), Some("x"));
}
