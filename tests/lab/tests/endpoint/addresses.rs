//! Elastic IPs and secondary private addresses that move.

use crate::client::{NODE_1, call, code, control, soon, start};
use arbiter_lab::endpoint::EndpointHandle;
use arbiter_lab::faults::{Effect, Fault};
use arbiter_lab::iam::{IamPolicy, Role};
use arbiter_lab::world::{Act, ELASTIC_IP_1, INTERFACE_1, INTERFACE_2, Interface, What, World};

pub const FLOATING: &str = "eipalloc-0000000f";
const PUBLIC: &str = "203.0.113.7";
const PRIVATE: &str = "172.16.1.50";
/// In the subnet of the first interface.
const NEIGHBOUR: &str = "eni-0000000b";

pub fn world() -> World {
    let mut world = World::reference();
    world.allocate_address(FLOATING, PUBLIC);
    let neighbour = Interface {
        id: NEIGHBOUR.to_owned(),
        private_ip: "172.16.1.9".to_owned(),
        attached_to: None,
        elastic_ip: None,
        lent_ip: Some([203, 0, 113, 9].into()),
        ..world.interfaces[INTERFACE_1].clone()
    };
    world.interfaces.insert(NEIGHBOUR.to_owned(), neighbour);
    world
}

pub fn associate(interface: &str) -> String {
    format!("Action=AssociateAddress&AllocationId={FLOATING}&NetworkInterfaceId={interface}")
}

fn assign(interface: &str, ip: &str) -> String {
    format!("Action=AssignPrivateIpAddresses&NetworkInterfaceId={interface}&PrivateIpAddress.1={ip}")
}

fn reassign(interface: &str, ip: &str) -> String {
    assign(interface, ip) + "&AllowReassignment=true"
}

async fn expect(endpoint: &EndpointHandle, form: String, expected: &str) {
    assert_eq!(code(endpoint, NODE_1, &form).await, expected, "{form}");
}

async fn holder(endpoint: &EndpointHandle, public_ip: &str) -> String {
    let answer = call(endpoint.addr(), &format!("Action=DescribeAddresses&PublicIp.1={public_ip}")).await;
    assert_eq!(answer.elements("publicIp"), [public_ip]);
    answer.element("networkInterfaceId").unwrap_or("none").to_owned()
}

#[tokio::test]
async fn an_elastic_ip_moves_and_displaces_the_public_address_of_its_target() {
    let endpoint = start(|settings| settings.world = world()).await;
    expect(&endpoint, associate(INTERFACE_1) + "&DryRun=true", "DryRunOperation").await;
    assert_eq!(holder(&endpoint, PUBLIC).await, "none");
    for _ in 0..2 {
        expect(&endpoint, associate(INTERFACE_1) + "&AllowReassociation=false", "ok").await;
    }
    expect(&endpoint, associate(NEIGHBOUR) + "&AllowReassociation=false", "Resource.AlreadyAssociated").await;
    expect(&endpoint, associate(NEIGHBOUR), "ok").await;
    assert_eq!(holder(&endpoint, PUBLIC).await, NEIGHBOUR);
    assert_eq!(holder(&endpoint, ELASTIC_IP_1).await, "none");
    assert_eq!(endpoint.world().snapshot().interfaces[NEIGHBOUR].lent_ip, None);
    endpoint.faults().set(Fault::on("Describe*", Effect::Stale { age_ms: 120_000 })).unwrap();
    assert_eq!(holder(&endpoint, PUBLIC).await, "none");
}

#[tokio::test]
async fn a_private_address_moves_within_its_subnet_with_its_elastic_ip() {
    let endpoint = start(|settings| settings.world = world()).await;
    let three_more =
        "&PrivateIpAddress.2=172.16.1.51&PrivateIpAddress.3=172.16.1.52&PrivateIpAddress.4=172.16.1.53";
    for (form, expected) in [
        (assign(INTERFACE_1, PRIVATE), "ok"),
        (associate(INTERFACE_1) + "&PrivateIpAddress=" + PRIVATE, "ok"),
        (assign(NEIGHBOUR, PRIVATE), "InvalidParameterValue"),
        (reassign(INTERFACE_2, PRIVATE), "InvalidParameterValue"),
        (reassign(NEIGHBOUR, "172.16.1.157"), "InvalidParameterValue"),
        (reassign(NEIGHBOUR, "172.16.1.3"), "InvalidParameterValue"),
        (reassign(NEIGHBOUR, PRIVATE) + "&DryRun=true", "UnknownParameter"),
        (reassign(NEIGHBOUR, PRIVATE) + three_more, "PrivateIpAddressLimitExceeded"),
        (reassign(NEIGHBOUR, PRIVATE), "ok"),
    ] {
        expect(&endpoint, form, expected).await;
    }
    assert_eq!(holder(&endpoint, ELASTIC_IP_1).await, INTERFACE_1);
    let form = format!(
        "Action=DescribeNetworkInterfaces&Filter.1.Name=addresses.private-ip-address&Filter.1.Value.1={PRIVATE}"
    );
    let answer = call(endpoint.addr(), &form).await;
    assert_eq!(answer.elements("networkInterfaceId"), [NEIGHBOUR]);
    assert!(answer.body.contains(&format!("<primary>false</primary><association><publicIp>{PUBLIC}<")));
    let calls = endpoint.calls().mutations_since(0).calls;
    assert_eq!(calls[0].change().resource, "address 172.16.1.50");
    assert_eq!(calls[1].change().resource, "address eipalloc-0000000f");
}

#[test]
fn packets_follow_each_move_after_the_delay() {
    let mut world = world();
    world.associate_address(Act::by_hand(0), FLOATING, INTERFACE_1, None, true).unwrap();
    world.associate_address(Act::by_hand(10), FLOATING, INTERFACE_2, None, true).unwrap();
    for (now_ms, expected) in [(999, None), (1_009, Some(INTERFACE_1)), (1_010, Some(INTERFACE_2))] {
        world.advance(now_ms);
        assert_eq!(world.place_for_packets(FLOATING).map(|place| place.interface).as_deref(), expected);
    }
}

#[tokio::test]
async fn a_move_is_announced_at_once_and_again_when_packets_follow() {
    let endpoint = start(|_| ()).await;
    control(endpoint.addr(), "POST", "timings", r#"{"address_ms":30}"#).await;
    let mut changes = endpoint.changes();
    expect(&endpoint, assign(INTERFACE_1, PRIVATE), "ok").await;
    let moved = soon("the move", changes.recv()).await.unwrap();
    let (table, destination) = ("address".to_owned(), PRIVATE.to_owned());
    assert_eq!(moved.what, What::Route { table, destination, before: None, after: Some(INTERFACE_1.into()) });
    let followed = soon("the packets", changes.recv()).await.unwrap();
    assert_eq!(followed.what, What::Interface { interface: INTERFACE_1.to_owned() });
    assert_eq!(followed.at_ms, moved.at_ms + 30);
}

#[tokio::test]
async fn the_address_and_the_interface_both_need_the_tag() {
    let policy = r#"{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": ["ec2:*"], "Resource": "*",
        "Condition": {"StringEquals": {"aws:ResourceTag/k": "v"}}}]}"#;
    let endpoint = start(|settings| settings.world = world()).await;
    endpoint.roles().give(NODE_1, Role::Only(IamPolicy::parse(policy).unwrap()));
    let outcome = |allowed| if allowed { "ok" } else { "UnauthorizedOperation" };
    for (address, interface) in [(true, false), (false, true), (true, true)] {
        for (id, tagged) in [(FLOATING, address), (INTERFACE_1, interface)] {
            endpoint.world().edit(|world, _| world.set_tag(id, "k", tagged.then_some("v"))).unwrap();
        }
        expect(&endpoint, associate(INTERFACE_1), outcome(address && interface)).await;
        expect(&endpoint, reassign(INTERFACE_1, PRIVATE), outcome(interface)).await;
    }
}
