//! The suite with moto, an EC2 API that is not part of this project.

use crate::calls::{ON_PREMISES, REGION, eventually};
use crate::fixture::{Endpoint, Fixture, GatewayIds, IPV6, MANY, VPC};
use crate::{raw, suite};
use async_trait::async_trait;
use std::net::TcpListener;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use tokio::net::TcpStream;

/// moto's server. It ends when this is dropped.
pub struct Moto {
    server: Child,
    fixture: Fixture,
}

impl Drop for Moto {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.server.kill();
        let _ = self.server.wait();
    }
}

/// The server program: `MOTO_SERVER`, or the one that `scripts/internal/python-venv moto` installs. The test is never skipped, because
/// without moto only the lab's own endpoint would be tested.
fn program() -> PathBuf {
    if let Some(path) = std::env::var_os("MOTO_SERVER") {
        return path.into();
    }
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../../scripts/internal/python-venv");
    let made = Command::new(script).arg("moto").stderr(Stdio::inherit()).output();
    let made = made.unwrap_or_else(|err| panic!("{script} can't be run: {err}"));
    assert!(
        made.status.success(),
        "moto is missing: run `scripts/internal/python-venv moto` and do what it says (it needs python3 with venv, and the package index once), or set MOTO_SERVER to a moto_server program"
    );
    PathBuf::from(String::from_utf8(made.stdout).unwrap().trim()).join("bin/moto_server")
}

impl Moto {
    pub async fn start() -> Self {
        // Another program may take the free port first. Then the server ends at once, and the next attempt uses another port.
        let program = tokio::task::spawn_blocking(program).await.unwrap();
        for _ in 0..5 {
            let port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
            let mut server = Command::new(&program)
                .args(["-H", "127.0.0.1", "-p", &port.to_string()])
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .spawn()
                .unwrap_or_else(|err| panic!("{} can't be started: {err}", program.display()));
            let up = eventually("moto to answer", async || {
                if server.try_wait().unwrap().is_some() {
                    return Some(false);
                }
                TcpStream::connect(("127.0.0.1", port)).await.is_ok().then_some(true)
            });
            if up.await {
                let url = format!("http://127.0.0.1:{port}");
                let fixture = build(url).await;
                return Self { server, fixture };
            }
        }
        panic!(
            "moto_server ended at once, five times; run {} -p 5000 and read what it says",
            program.display()
        );
    }
}

/// Changes something in moto, and returns the answer. The program's own client has only the actions that the program calls.
async fn change(url: &str, request: &str) -> String {
    let (status, answer) = raw::post(url, &request.replace('/', "%2F")).await;
    assert_eq!(status, 200, "{request}: {answer}");
    answer
}

/// Makes such a change, and returns the id that the answer has in this element.
async fn create(url: &str, request: &str, id: &str) -> String {
    let answer = change(url, request).await;
    raw::element(&answer, id).unwrap_or_else(|| panic!("{request}: no {id} in {answer}"))
}

async fn build(url: String) -> Fixture {
    let vpc = create(&url, &format!("Action=CreateVpc&CidrBlock={VPC}"), "vpcId").await;
    let gateways = [
        instance(&url, &vpc, "172.16.1.0/24", "a", "").await,
        instance(&url, &vpc, "172.16.2.0/24", "b", "").await,
    ];
    let group = "&TagSpecification.1.ResourceType=instance&TagSpecification.1.Tag.1.Key=aws:autoscaling:groupName\
                 &TagSpecification.1.Tag.1.Value=fleet";
    let grouped = instance(&url, &vpc, "172.16.5.0/24", "a", group).await;
    let vpn_gateway = create(&url, "Action=CreateVpnGateway&Type=ipsec.1", "vpnGatewayId").await;
    let transit_gateway = create(&url, "Action=CreateTransitGateway", "transitGatewayId").await;
    let prefix_list = "Action=CreateManagedPrefixList&PrefixListName=site&MaxEntries=1&AddressFamily=IPv4";
    let prefix_list = create(&url, prefix_list, "prefixListId").await;
    let tables = [table(&url, &vpc).await, table(&url, &vpc).await];
    let route = async |action: &str, table: &str, more: String| {
        change(&url, &format!("Action={action}&RouteTableId={table}&{more}")).await;
    };
    for (table, gateway) in tables.iter().zip(&gateways) {
        let via = format!("DestinationCidrBlock={ON_PREMISES}&NetworkInterfaceId={}", gateway.interface);
        route("CreateRoute", table, via).await;
    }
    let interface = format!("NetworkInterfaceId={}", gateways[0].interface);
    route("CreateRoute", &tables[0], format!("DestinationIpv6CidrBlock={IPV6}&{interface}")).await;
    // moto loses the prefix list of a route that is created with an interface, but not when the route is replaced.
    let listed = format!("DestinationPrefixListId={prefix_list}");
    route("CreateRoute", &tables[0], format!("{listed}&GatewayId={vpn_gateway}")).await;
    route("ReplaceRoute", &tables[0], format!("{listed}&{interface}")).await;
    let mut many_tables = Vec::new();
    for _ in 0..MANY {
        many_tables.push(table(&url, &vpc).await);
    }
    Fixture { url, tables, gateways, grouped, vpn_gateway, transit_gateway, prefix_list, many_tables }
}

async fn table(url: &str, vpc: &str) -> String {
    create(url, &format!("Action=CreateRouteTable&VpcId={vpc}"), "routeTableId").await
}

/// Creates a running instance with one interface that forwards packets and has an Elastic IP.
async fn instance(url: &str, vpc: &str, cidr: &str, zone: &str, more: &str) -> GatewayIds {
    let subnet = format!("Action=CreateSubnet&VpcId={vpc}&CidrBlock={cidr}&AvailabilityZone={REGION}{zone}");
    let subnet = create(url, &subnet, "subnetId").await;
    let interface = format!("Action=CreateNetworkInterface&SubnetId={subnet}");
    let interface = create(url, &interface, "networkInterfaceId").await;
    let run = format!(
        "Action=RunInstances&ImageId=ami-12c6146b&MinCount=1&MaxCount=1&NetworkInterface.1.DeviceIndex=0\
         &NetworkInterface.1.NetworkInterfaceId={interface}{more}"
    );
    let instance = create(url, &run, "instanceId").await;
    set_source_dest_check(url, &interface, false).await;
    let address = create(url, "Action=AllocateAddress&Domain=vpc", "allocationId").await;
    let associate = format!("Action=AssociateAddress&NetworkInterfaceId={interface}&AllocationId={address}");
    create(url, &associate, "associationId").await;
    GatewayIds { instance, interface }
}

async fn set_source_dest_check(url: &str, interface: &str, on: bool) {
    let modify = format!(
        "Action=ModifyNetworkInterfaceAttribute&NetworkInterfaceId={interface}&SourceDestCheck.Value={on}"
    );
    change(url, &modify).await;
}

#[async_trait]
impl Endpoint for Moto {
    fn fixture(&self) -> &Fixture {
        &self.fixture
    }

    async fn set_source_dest_check(&self, interface: &str, on: bool) {
        set_source_dest_check(&self.fixture.url, interface, on).await;
    }

    async fn take_elastic_ip(&self, interface: &str) {
        let url = &self.fixture.url;
        let shown = format!("Action=DescribeNetworkInterfaces&NetworkInterfaceId.1={interface}");
        let association = create(url, &shown, "associationId").await;
        change(url, &format!("Action=DisassociateAddress&AssociationId={association}")).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_provider_suite_passes_against_moto() {
    let moto = Moto::start().await;
    suite::run(&moto).await;
    raw::compare_with_expected(moto.fixture(), raw::Implementation::Moto).await;
}
