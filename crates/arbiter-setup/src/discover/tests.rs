//! From prepared answers of EC2 to a file that the reader of the configuration accepts.

use super::bgp::{self, AsNumbers};
use super::file::{cluster_toml, other_clusters, summary};
use super::found::{Found, describe};
use super::gateways::{choose, vpc_of};
use super::scripts::Script;
use super::wanted::{Wanted, WantedWitness};
use arbiter_config::{Loaded, Refused, parse};
use arbiter_core::command::Mode;
use arbiter_core::destination::Destination;
use arbiter_core::evidence::InstanceState;
use arbiter_core::policy::Target;
use arbiter_core::route_table::{Source, TableRoute};
use arbiter_ec2::{VpcElasticIp, VpcInstance, VpcInterface, VpcSubnet, VpcTable};
use std::path::Path;

const DATA_CENTRE: &str = "10.10.0.0/16";

/// What EC2 shows.
#[derive(Clone)]
struct Seen {
    tables: Vec<VpcTable>,
    interfaces: Vec<VpcInterface>,
    instances: Vec<VpcInstance>,
}

fn to(destination: &str) -> Destination {
    Destination::parse(destination).unwrap()
}

fn route(destination: &str, target: &str) -> TableRoute {
    let target = Target::of_id(target);
    TableRoute { destination: to(destination), target, source: Source::Static, blackhole: false }
}

impl Seen {
    /// The reference case: two gateways in two zones, and a witness in a third one.
    fn reference() -> Self {
        let mut seen = Self { tables: vec![], interfaces: vec![], instances: vec![] };
        seen.host("strongswan-1", "a1", "zone-a", "172.16.1.157").host(
            "strongswan-2",
            "a2",
            "zone-b",
            "172.16.2.126",
        );
        seen.host("witness", "a3", "zone-c", "172.16.5.10");
        seen.interfaces[2].source_dest_check = true;
        seen.interfaces[2].elastic_ips.clear();
        seen.table("private-1", "b1", &[(DATA_CENTRE, "eni-a1")]).table(
            "private-2",
            "b2",
            &[(DATA_CENTRE, "eni-a2")],
        );
        seen
    }

    /// An instance that looks like a gateway: `i-ID` with the interface `eni-ID`.
    fn host(&mut self, name: &str, id: &str, zone: &str, address: &str) -> &mut Self {
        let address = address.parse().unwrap();
        self.interfaces.push(VpcInterface {
            id: format!("eni-{id}"),
            instance: format!("i-{id}"),
            zone: zone.to_owned(),
            address,
            source_dest_check: false,
            is_temporary: true,
            secondary: vec![],
            elastic_ips: vec![VpcElasticIp {
                id: format!("eipalloc-{id}"),
                public: String::new(),
                private: address,
            }],
        });
        self.instances.push(VpcInstance {
            id: format!("i-{id}"),
            name: (!name.is_empty()).then(|| name.to_owned()),
            zone: zone.to_owned(),
            address,
            state: InstanceState::Running,
            keeps_address: true,
            is_temporary: false,
        });
        self
    }

    fn table(&mut self, name: &str, id: &str, routes: &[(&str, &str)]) -> &mut Self {
        self.tables.push(VpcTable {
            id: format!("rtb-{id}"),
            vpc: "vpc-1".to_owned(),
            name: (!name.is_empty()).then(|| name.to_owned()),
            routes: routes.iter().map(|(destination, target)| route(destination, target)).collect(),
            subnets: Vec::new(),
            cluster: None,
            is_main: false,
        });
        self
    }

    fn found(&self, wanted: &Wanted) -> anyhow::Result<Found> {
        let vpc = vpc_of(&self.tables, wanted)?;
        let tables: Vec<_> = self.tables.iter().filter(|table| table.vpc == vpc).cloned().collect();
        let chosen = choose(&tables, &self.interfaces, wanted)?;
        Ok(describe(&tables, &self.interfaces, &self.instances, chosen, wanted))
    }

    fn error(&self, wanted: &Wanted) -> String {
        self.found(wanted).expect_err("not clear").to_string()
    }
}

fn only(destinations: &[&str]) -> Wanted {
    Wanted { destinations: destinations.iter().map(|it| to(it)).collect(), ..Wanted::default() }
}

fn scripts(texts: &[&str]) -> Wanted {
    let read = |(i, text): (usize, &&str)| Script::read(&format!("{}.sh", i + 1), text).unwrap();
    Wanted { scripts: texts.iter().enumerate().map(read).collect(), ..Wanted::default() }
}

fn load(text: &str) -> Result<Loaded, Refused> {
    let node = text.split("name = \"").nth(2).unwrap().split('"').next().unwrap();
    parse(Path::new("cluster.toml"), text, node)
}

/// The lines with errors.
fn wrong_lines(text: &str) -> Vec<String> {
    let refused = load(text).expect_err("something is missing");
    refused.problems.iter().map(|it| it.position.as_ref().unwrap().text.clone()).collect()
}

/// The text with an address in each place that EC2 does not know, and with a zone.
fn filled(text: &str) -> String {
    let text = text.replace("zone = \"?\"", "zone = \"zone-c\"");
    let lines = text.lines().enumerate().map(|(i, line)| match line.split_once(" = \"the ") {
        Some((key, rest)) if rest.contains(':') => format!("{key} = \"172.16.9.{i}:7400\"\n"),
        Some((key, _)) => format!("{key} = \"169.254.0.{i}\"\n"),
        None if line.starts_with("targets = ") => "targets = [\"192.0.2.1\", \"198.51.100.1\"]\n".to_owned(),
        None => format!("{line}\n"),
    });
    lines.collect()
}

/// Each route as `NAME TABLE DESTINATION PATHS`, after the missing values are filled in. There must be no warning.
fn routes_of(found: &Found) -> Vec<String> {
    let text = filled(&cluster_toml(found));
    let loaded = load(&text).unwrap_or_else(|refused| panic!("{refused}\n{text}"));
    assert!(loaded.warnings.is_empty(), "{:?}\n{text}", loaded.warnings);
    assert_eq!(loaded.config.seed.mode, Mode::Observe);
    let routes = loaded.config.policy.routes.iter().map(|route| {
        let paths: Vec<&str> = route.paths.iter().map(|path| path.as_str()).collect();
        format!("{} {} {} {}", route.id, route.table(), route.destination(), paths.join(","))
    });
    routes.collect()
}

#[test]
fn only_the_far_ends_of_the_tunnels_are_missing() {
    let found = Seen::reference().found(&Wanted::default()).unwrap();
    assert_eq!(found.assumed, [""; 0]);
    let text = cluster_toml(&found);
    let missing = ["target = \"the far end of tunnel-1\"", "target = \"the far end of tunnel-2\""];
    assert_eq!(wrong_lines(&text), missing, "{text}");
    let refused = load(&text).unwrap_err().to_string();
    assert!(refused.contains("help: for example `target = \"169.254.100.1\"`"), "{refused}");
    let expected = [
        "private-1 rtb-b1 10.10.0.0/16 tunnel-1,tunnel-2",
        "private-2 rtb-b2 10.10.0.0/16 tunnel-2,tunnel-1",
    ];
    assert_eq!(routes_of(&found), expected);
    let policy = load(&filled(&text)).unwrap().config.policy;
    let gateways: Vec<_> = policy
        .gateways
        .iter()
        .map(|it| (it.id.as_str(), it.instance.as_str(), it.interface.as_str()))
        .collect();
    assert_eq!(gateways, [("strongswan-1", "i-a1", "eni-a1"), ("strongswan-2", "i-a2", "eni-a2")]);
    assert!(policy.remediation.enabled);
    let said = summary(&found, Some(Path::new("x.toml")));
    assert!(
        said.contains("missing: the target of probe tunnel-1") && said.ends_with("arbiterd check x.toml\n"),
        "{said}"
    );
}

#[test]
fn routes_with_different_homes_say_how_to_get_their_subnets() {
    let mut seen = Seen::reference();
    seen.tables[1].subnets = vec!["subnet-1".to_owned(), "subnet-2".to_owned()];
    let found = seen.found(&Wanted::default()).unwrap();
    let text = cluster_toml(&found);
    assert!(text.contains("--subnet-ids subnet-1 subnet-2\n"), "{text}");
    assert_eq!(routes_of(&found).len(), 2);

    seen.tables.remove(0);
    let gateways = ["i-a1".to_owned(), "i-a2".to_owned()].into();
    let text = cluster_toml(&seen.found(&Wanted { gateways, ..Wanted::default() }).unwrap());
    assert!(!text.contains("subnet-1"), "{text}");
}

#[test]
fn a_place_for_the_witness_is_one_more_missing_line() {
    let mut seen = Seen::reference();
    seen.instances[2].state = InstanceState::Stopped;
    let found = seen.found(&Wanted::default()).unwrap();
    let lines = wrong_lines(&cluster_toml(&found));
    assert_eq!(lines[0], "address = \"the address of witness:7400\"");
    assert_eq!(lines.len(), 3, "{lines:?}");
    assert_eq!(found.witness.as_ref().unwrap().zone.as_deref(), Some("zone-c"));
    assert_eq!(routes_of(&found).len(), 2);
    // Without a third zone, too.
    seen.interfaces.truncate(2);
    seen.instances.truncate(2);
    let found = seen.found(&Wanted::default()).unwrap();
    assert_eq!(
        wrong_lines(&cluster_toml(&found))[..2],
        ["zone = \"?\"", "address = \"the address of witness:7400\""]
    );
    assert_eq!(routes_of(&found).len(), 2);
}

#[test]
fn another_host_in_a_third_zone_can_be_the_witness() {
    let mut seen = Seen::reference();
    seen.instances[2].name = Some("web 1".to_owned());
    seen.host("app", "c1", "zone-c", "172.16.5.11").host("db", "c2", "zone-c", "172.16.5.12");
    seen.instances[3].is_temporary = true;
    let found = seen.found(&Wanted::default()).unwrap();
    assert_eq!(found.witness.as_ref().unwrap().name, "db");
    assert_eq!(
        found.assumed,
        ["db (i-c2) is the witness, because it runs in a third zone. Others there: web 1"]
    );
    seen.instances[2].name = Some("VPN-Witness".to_owned());
    let found = seen.found(&Wanted::default()).unwrap();
    assert_eq!((found.witness.unwrap().name, found.assumed.len()), ("VPN-Witness".to_owned(), 0));
}

const SCRIPT_1: &str = "VPN_ID=i-a2\nVPN_RT_ID=rtb-b2\nRemote_IP=169.254.100.1\nMy_RT_ID=rtb-b1\n";
const SCRIPT_2: &str = "VPN_ID=i-a1\nVPN_RT_ID=rtb-b1\nRemote_IP=169.254.200.1\nMy_RT_ID=rtb-b2\n";

#[test]
fn two_scripts_give_a_complete_file() {
    let mut seen = Seen::reference();
    let expected = routes_of(&seen.found(&Wanted::default()).unwrap());
    for moved in [false, true] {
        if moved {
            // The script of the first gateway has taken over the route of the second one.
            seen.tables[1].routes = vec![route(DATA_CENTRE, "eni-a1")];
        }
        let found = seen.found(&scripts(&[SCRIPT_1, SCRIPT_2])).unwrap();
        assert_eq!(routes_of(&found), expected);
        assert_eq!(found.assumed, [""; 0]);
        let text = cluster_toml(&found);
        let policy = load(&text).unwrap_or_else(|refused| panic!("{refused}\n{text}")).config.policy;
        assert!(!policy.remediation.enabled, "the scripts restart the gateways");
        let (pings, of_kernels): (Vec<_>, Vec<_>) =
            policy.probes.iter().partition(|it| it.kind.sends_packets());
        assert_eq!(of_kernels.len(), 2);
        let targets: Vec<String> = pings.iter().map(|probe| probe.target.to_string()).collect();
        assert_eq!(targets, ["169.254.100.1", "172.16.1.157", "169.254.200.1", "172.16.2.126"]);
    }
}

#[test]
fn one_script_is_enough_and_unknown_ids_are_named() {
    let seen = Seen::reference();
    let found = seen.found(&scripts(&[SCRIPT_1])).unwrap();
    assert_eq!(wrong_lines(&cluster_toml(&found)), ["target = \"the far end of tunnel-2\""]);
    // An address can stand for the id of the other gateway.
    let by_address = SCRIPT_1.replace("VPN_ID=i-a2", "VPN_IP=172.16.2.126");
    assert_eq!(seen.found(&scripts(&[&by_address])).unwrap(), found);

    let mut more = seen.clone();
    more.table("private-3", "b3", &[(DATA_CENTRE, "eni-a1")]);
    let found = more.found(&scripts(&[SCRIPT_1])).unwrap();
    assert_eq!(found.routes.len(), 2);
    assert!(found.assumed[0].starts_with("rtb-b3 is left out, although"), "{:?}", found.assumed);

    let old = SCRIPT_1.replace("i-a2", "i-dead").replace("rtb-b2", "rtb-dead");
    let said = seen.found(&scripts(&[&old, SCRIPT_2])).unwrap().assumed.join("\n");
    for id in ["rtb-dead of 1.sh", "i-dead of 1.sh"] {
        assert!(said.contains(&format!("the VPC does not have {id}")), "{said}");
    }
    let said = seen.error(&scripts(&["VPN_ID=i-dead\nVPN_RT_ID=rtb-dead\n"]));
    assert!(said.contains("EC2 does not know rtb-dead: check the region"), "{said}");
}

#[test]
fn nat_instances_are_left_out_unless_they_are_named() {
    let mut seen = Seen::reference();
    seen.host("nat-1", "d1", "zone-a", "172.16.1.5").host("nat-2", "d2", "zone-b", "172.16.2.5");
    seen.tables[0].routes.push(route("0.0.0.0/0", "eni-d1"));
    seen.tables[1].routes.push(route("0.0.0.0/0", "eni-d2"));
    let found = seen.found(&Wanted::default()).unwrap();
    assert!(routes_of(&found).iter().all(|route| route.contains(DATA_CENTRE)));
    let [said] = found.assumed.as_slice() else { panic!("{:?}", found.assumed) };
    assert!(said.starts_with("the default route in rtb-b1, rtb-b2 is left out"), "{said}");

    let expected = [
        "private-1 rtb-b1 0.0.0.0/0 internet-1,internet-2",
        "private-2 rtb-b2 0.0.0.0/0 internet-2,internet-1",
    ];
    let monitor = "NAT_ID=i-d2\nNAT_RT_ID=rtb-b2\nMy_RT_ID=rtb-b1\nNAT_IP=`x`\n";
    for wanted in [only(&["0.0.0.0/0"]), scripts(&[monitor])] {
        let found = seen.found(&wanted).unwrap();
        assert_eq!((routes_of(&found), found.assumed.len()), (expected.map(str::to_owned).to_vec(), 0));
        assert_eq!(found.gateways[0].name, "nat-1");

        let policy = load(&filled(&cluster_toml(&found))).unwrap().config.policy;
        let ping = &policy.probes[0];
        assert!(policy.manual_failback);
        assert_eq!(ping.targets().count(), 2);
        assert_eq!(ping.interval_ms * u64::from(ping.fall), 5_000);
    }
}

#[test]
fn without_a_gateway_the_error_says_what_was_looked_for() {
    let mut seen = Seen::reference();
    let said = seen.error(&only(&["10.99.0.0/16"]));
    assert!(
        said.contains("no route to 10.99.0.0/16 points to an interface of an instance (2 route tables"),
        "{said}"
    );
    assert!(said.contains("exist for 10.10.0.0/16"), "{said}");
    seen.interfaces.clear();
    let said = seen.error(&Wanted::default());
    assert!(said.contains("the routes point to eni-a1, eni-a2, which no instance has"), "{said}");
    seen.tables.iter_mut().for_each(|table| table.routes[0].target = Target::of_id("vgw-1"));
    let said = seen.error(&Wanted::default());
    assert_eq!(
        said,
        "no gateway found: no route points to an interface of an instance (2 route tables were read)"
    );
    seen.tables.clear();
    let said = seen.error(&Wanted { vpc: Some("vpc-2".to_owned()), ..Wanted::default() });
    assert!(said.contains("no route table of vpc-2") && said.contains("AWS_REGION"), "{said}");
}

#[test]
fn of_several_vpcs_one_must_be_named() {
    let mut seen = Seen::reference();
    seen.table("", "e1", &[("10.20.0.0/16", "eni-e1")]);
    seen.tables[2].vpc = "vpc-2".to_owned();
    let said = seen.error(&Wanted::default());
    assert!(said.contains("--vpc vpc-1    # 10.10.0.0/16\n  --vpc vpc-2    # 10.20.0.0/16"), "{said}");
    assert_eq!(seen.found(&only(&[DATA_CENTRE])).unwrap().vpc, "vpc-1");
}

#[test]
fn the_second_gateway_is_found_if_all_routes_point_to_the_first() {
    let mut seen = Seen::reference();
    seen.tables[1].routes = vec![route(DATA_CENTRE, "eni-a1")];
    let found = seen.found(&Wanted::default()).unwrap();
    assert!(found.assumed[0].starts_with("i-a2 is the second gateway:"), "{:?}", found.assumed);
    let expected = [
        "private-1 rtb-b1 10.10.0.0/16 tunnel-1,tunnel-2",
        "private-2 rtb-b2 10.10.0.0/16 tunnel-1,tunnel-2",
    ];
    assert_eq!(routes_of(&found), expected);

    seen.host("bastion", "f1", "zone-b", "172.16.2.9");
    let said = seen.error(&Wanted::default());
    assert!(said.contains("one of i-a2, i-f1: name the second gateway with `--gateway"), "{said}");
    let named = |id: &str| Wanted { gateways: [id.to_owned()].into(), ..Wanted::default() };
    assert_eq!(routes_of(&seen.found(&named("i-a2")).unwrap()), expected);
    assert!(seen.error(&named("i-dead")).contains("no instance i-dead"));
    seen.interfaces.iter_mut().for_each(|it| it.source_dest_check = true);
    assert!(seen.error(&Wanted::default()).contains("only one gateway found, i-a1"));
    let found = seen.found(&named("i-a2")).unwrap();
    assert!(
        found.assumed[0].contains("--network-interface-id eni-a1 --no-source-dest-check"),
        "{:?}",
        found.assumed
    );
}

#[test]
fn other_instances_with_routes_are_left_out() {
    let mut seen = Seen::reference();
    for (node, pods) in [("d1", "10.200.1.0/24"), ("d2", "10.200.2.0/24")] {
        seen.host("node", node, "zone-a", "172.16.1.8");
        let interface = format!("eni-{node}");
        seen.tables.iter_mut().for_each(|table| table.routes.push(route(pods, &interface)));
    }
    let found = seen.found(&Wanted::default()).unwrap();
    assert_eq!(routes_of(&found).len(), 2);
    assert!(
        found.assumed[0].starts_with("routes to 10.200.1.0/24, 10.200.2.0/24 are left out"),
        "{:?}",
        found.assumed
    );
    // Without a pair that serves the same destination, nothing tells gateways from others.
    seen.tables.iter_mut().for_each(|table| table.routes.retain(|it| it.destination != to(DATA_CENTRE)));
    let said = seen.error(&Wanted::default());
    assert!(
        said.contains("not clear") && said.contains("\n  i-d1 to 10.200.1.0/24\n  i-d2 to 10.200.2.0/24"),
        "{said}"
    );
    let many: Vec<String> = (0..10).map(|i| format!("eni-c{i}")).collect();
    for (i, interface) in many.iter().enumerate() {
        seen.host("", &format!("c{i}"), "zone-a", "172.16.1.9").table(
            "",
            &format!("c{i}"),
            &[("10.0.0.0/8", interface)],
        );
    }
    assert!(seen.error(&Wanted::default()).contains("at most 9 gateways"));
}

#[test]
fn the_witness_gets_its_interface_if_that_outlives_the_instance() {
    let mut seen = Seen::reference();
    let line = format!("interface = \"{}\"", seen.interfaces[2].id);
    for is_temporary in [false, true] {
        seen.interfaces[2].is_temporary = is_temporary;
        assert_eq!(cluster_toml(&seen.found(&Wanted::default()).unwrap()).contains(&line), !is_temporary);
    }
}

#[test]
fn three_gateways_need_no_witness() {
    let mut seen = Seen::reference();
    seen.host("strongswan-3", "a4", "zone-c", "172.16.3.7").table(
        "private-3",
        "b3",
        &[(DATA_CENTRE, "eni-a4")],
    );
    let found = seen.found(&Wanted::default()).unwrap();
    assert_eq!((found.gateways.len(), &found.witness), (3, &None));
    assert_eq!(routes_of(&found)[2], "private-3 rtb-b3 10.10.0.0/16 tunnel-3,tunnel-1,tunnel-2");
}

#[test]
fn all_kinds_of_destinations_and_names_are_valid() {
    let mut seen = Seen::reference();
    let long = "x".repeat(80);
    let others = ["2001:db8:1111:2222:3333:4444:5555:6666/128", "pl-0a1b2c3d"];
    for (table, gateway) in seen.tables.iter_mut().zip(["eni-a1", "eni-a2"]) {
        table.routes.extend(others.map(|destination| route(destination, gateway)));
        table.name = Some(format!("{long} net"));
    }
    seen.instances[0].name = Some("VPN \"eu\"\n[[node]] 网关".to_owned());
    seen.instances[1].name = Some("网关".to_owned());
    seen.instances[2].name = Some("网关\n[[node]]\\".to_owned());
    seen.table("", "b3", &[(DATA_CENTRE, "eni-a1")]);
    let found = seen.found(&Wanted::default()).unwrap();
    let names: Vec<&str> = found.gateways.iter().map(|it| it.name.as_str()).collect();
    assert_eq!(names, ["VPN-eu-node", "gateway"]);
    let routes = routes_of(&found);
    assert_eq!(routes.len(), 7, "{routes:?}");
    assert!(routes.iter().any(|route| route.starts_with("rtb-b3 rtb-b3 10.10.0.0/16 ")), "{routes:?}");
}

#[test]
fn a_gateway_with_an_ipv6_address_only_is_reached_there() {
    let mut seen = Seen::reference();
    seen.interfaces[0].address = "2001:db8::7".parse().unwrap();
    let text = filled(&cluster_toml(&seen.found(&Wanted::default()).unwrap()));
    assert_eq!(load(&text).unwrap().config.local.address, "[2001:db8::7]:7400");
}

#[test]
fn a_gateway_with_two_interfaces_keeps_the_one_that_most_routes_use() {
    let mut seen = Seen::reference();
    // The second one sorts first, and has one route.
    let second = VpcInterface { id: "eni-0".to_owned(), ..seen.interfaces[0].clone() };
    seen.interfaces.push(second);
    seen.table("private-3", "b3", &[(DATA_CENTRE, "eni-a1")]).table(
        "private-4",
        "b4",
        &[(DATA_CENTRE, "eni-0")],
    );
    let found = seen.found(&Wanted::default()).unwrap();
    assert_eq!(found.gateways[0].interface, "eni-a1");
    let expected = [
        "private-1 rtb-b1 10.10.0.0/16 tunnel-1,tunnel-2",
        "private-2 rtb-b2 10.10.0.0/16 tunnel-2,tunnel-1",
        "private-3 rtb-b3 10.10.0.0/16 tunnel-1,tunnel-2",
        "private-4 rtb-b4 10.10.0.0/16 tunnel-1,tunnel-2",
    ];
    assert_eq!(routes_of(&found), expected);
    let [said] = found.assumed.as_slice() else { panic!("{:?}", found.assumed) };
    assert!(said.contains("rtb-b4 points to eni-0, another interface of strongswan-1"), "{said}");
}

/// Both gateways have a secondary address. This one has an Elastic IP on it, and both routes.
fn with_shared_address(holder: usize) -> Seen {
    let mut seen = Seen::reference();
    seen.tables[1 - holder].routes = vec![route(DATA_CENTRE, &format!("eni-a{}", holder + 1))];
    for (interface, address) in seen.interfaces.iter_mut().zip(["172.16.1.50", "172.16.2.50"]) {
        interface.secondary = vec![address.parse().unwrap()];
    }

    let private = seen.interfaces[holder].secondary[0];
    let shared = VpcElasticIp { id: "eipalloc-f".into(), public: "203.0.113.7".into(), private };
    seen.interfaces[holder].elastic_ips.push(shared);
    seen
}

#[test]
fn a_shared_address_is_suggested_and_written_if_it_is_named() {
    let seen = with_shared_address(1);
    let file = |named| {
        let mut found = seen.found(&Wanted::default())?;
        super::address::add(&mut found, &seen.interfaces, named).map(|()| cluster_toml(&found))
    };
    assert!(file(None).unwrap().contains("`--address eipalloc-f`"));
    assert!(file(Some("203.0.113.8")).unwrap_err().to_string().contains("neither eni-a1 nor eni-a2"));
    assert!(file(Some("172.16.2.50")).unwrap().contains("private_ip = \"172.16.2.50\""));

    let text = file(Some("203.0.113.7")).unwrap();
    assert!(wrong_lines(&text).iter().any(|line| line.starts_with("connection")), "{text}");
    let policy = load(&filled(&text.replace("the name of the connection", "site"))).unwrap().config.policy;
    let address = policy.moves_with(&policy.routes[2]).unwrap();
    assert_eq!((address.destination(), address.paths[0].as_str()), ("eipalloc-f", "tunnel-2"));
    assert_eq!(address.arrives_at(&"tunnel-1".into()).map(Into::into), Some(seen.interfaces[0].secondary[0]));
}

#[test]
fn a_firewall_within_the_vpc_is_no_gateway_unless_its_routes_are_named() {
    let mut seen = Seen::reference();
    seen.host("firewall-1", "d1", "zone-a", "172.16.1.5").host("firewall-2", "d2", "zone-b", "172.16.2.5");
    seen.tables[1].routes = vec![route(DATA_CENTRE, "eni-a1")];
    for (to, source) in [("172.16.0.0/16", Source::Local), ("172.16.7.0/24", Source::Static)] {
        for (table, firewall) in seen.tables.iter_mut().zip(["eni-d1", "eni-d2"]) {
            table.routes.push(TableRoute { source, ..route(to, firewall) });
        }
        assert_eq!(seen.found(&Wanted::default()).unwrap().gateways[1].name, "strongswan-2", "{to}");
        assert_eq!(seen.found(&only(&[to])).unwrap().gateways[1].name, "firewall-2", "{to}");
    }
}

#[test]
fn a_gateway_whose_instance_has_ended_needs_a_new_one() {
    let mut seen = Seen::reference();
    seen.instances[1].state = InstanceState::ShuttingDown;
    let said = seen.found(&Wanted::default()).unwrap().assumed.concat();
    assert!(said.starts_with("strongswan-2: instance i-a2 is being terminated"), "{said}");
    seen.interfaces.remove(1);
    let error = seen.error(&Wanted::default());
    let beside_another = seen.host("spare", "f1", "zone-b", "172.16.2.9").found(&Wanted::default()).unwrap();
    for said in [error, beside_another.assumed.concat()] {
        assert!(
            said.contains("eni-a2, which no instance has. If the instance is terminated, launch"),
            "{said}"
        );
    }
}

#[test]
fn an_interface_that_outlives_its_instance_is_followed_and_another_one_is_warned_of() {
    let mut seen = Seen::reference();
    assert!(!summary(&seen.found(&Wanted::default()).unwrap(), None).contains("not-replaceable"));
    seen.instances.iter_mut().for_each(|it| it.is_temporary = true);
    seen.interfaces[1..].iter_mut().for_each(|it| it.is_temporary = false);
    let found = seen.found(&Wanted::default()).unwrap();
    for said in [cluster_toml(&found), summary(&found, None)] {
        assert_eq!(said.matches("warning[").count(), 1, "{said}");
        assert!(
            said.contains("[not-replaceable]: strongswan-1") && said.contains("group of size 1"),
            "{said}"
        );
    }
    let policy = load(&filled(&cluster_toml(&found))).unwrap().config.policy;
    assert!(policy.gateways[0].has_instance() && !policy.gateways[1].has_instance());
    assert!(found.witness.unwrap().address.is_some(), "it keeps its interface, too");
}

#[test]
fn with_two_as_numbers_each_route_announces_the_subnets_of_its_table() {
    let mut seen = Seen::reference();
    seen.tables[0].routes.push(TableRoute { source: Source::Local, ..route("172.16.0.0/16", "local") });
    seen.tables[0].subnets.push("subnet-3".to_owned());
    seen.tables[1].is_main = true;
    let subnets = [3, 4].map(|n| VpcSubnet {
        id: format!("subnet-{n}"),
        zone: String::new(),
        network: format!("172.16.{n}.0/24").parse().unwrap(),
    });

    let mut found = seen.found(&Wanted::default()).unwrap();
    found
        .gateways
        .iter_mut()
        .zip(1..)
        .for_each(|(gateway, n)| gateway.far_end = Some([169, 254, n, 1].into()));
    bgp::add(&mut found, AsNumbers { gateways: 64_512, routers: 65_000 }, &seen.tables).unwrap();
    super::subnets::add(&mut found, &seen.tables, &subnets);

    let policy = load(&cluster_toml(&found)).unwrap().config.policy;
    let announced = policy.routes.iter().map(|route| policy.announced_subnets(route));
    assert_eq!(Vec::from_iter(announced), [[to("172.16.3.0/24")], [to("172.16.4.0/24")]]);
}

#[test]
fn a_new_cluster_restarts_its_witness_unless_that_was_guessed_or_a_stop_would_harm_it() {
    let of_init = Wanted { witness: WantedWitness::Called, ..only(&[]) };
    let mut seen = Seen::reference();
    let file = cluster_toml(&seen.found(&of_init).unwrap());
    assert!(file.contains("instance = \"i-a3\"\nremediate = true\n"), "{file}");
    assert!(file.contains("gateway = \"witness\"\ntarget = \"172.16.5.10\""), "{file}");
    assert!(!cluster_toml(&seen.found(&only(&[])).unwrap()).contains("remediate = true"));

    seen.instances[2].keeps_address = false;
    assert!(!cluster_toml(&seen.found(&of_init).unwrap()).contains("remediate = true"));

    seen.instances.pop();
    assert!(cluster_toml(&seen.found(&of_init).unwrap()).contains("remediate = true"), "aws.sh launches it");
}

#[test]
fn the_tag_of_a_cluster_on_a_table_with_these_routes_is_noticed() {
    let mut seen = Seen::reference();
    seen.table("other", "b3", &[]).tables[2].cluster = Some("nat".to_owned());
    assert_eq!(other_clusters(&seen.found(&only(&[])).unwrap()), "");

    seen.tables[0].cluster = Some("vpn".to_owned());
    assert!(other_clusters(&seen.found(&only(&[])).unwrap()).contains("route-arbiter=vpn. A second cluster"));
}

/// What `init` writes for the reference case, if `change` stands for its options.
fn written_by_init(mut seen: Seen, change: impl FnOnce(&mut Found, &Seen)) -> String {
    seen.tables[0].routes.push(TableRoute { source: Source::Local, ..route("172.16.0.0/16", "local") });
    seen.tables.iter_mut().zip(3..).for_each(|(table, n)| table.subnets.push(format!("subnet-{n}")));
    let subnets = [3, 4].map(|n| VpcSubnet {
        id: format!("subnet-{n}"),
        zone: String::new(),
        network: format!("172.16.{n}.0/24").parse().unwrap(),
    });

    let mut found = seen.found(&Wanted { witness: WantedWitness::Called, ..Wanted::default() }).unwrap();
    for (gateway, third) in found.gateways.iter_mut().zip([100, 200]) {
        gateway.far_end = Some([169, 254, third, 1].into());
    }
    change(&mut found, &seen);
    if found.site_hosts.is_some() {
        super::subnets::add(&mut found, &seen.tables, &subnets);
    }

    let folder = tempfile::tempdir().unwrap();
    let init = crate::init::Init {
        out: folder.path().into(),
        admin: String::new(),
        contexts: "".into(),
        tokens_valid_ms: 0,
    };
    std::fs::read_to_string(init.write_configuration(&cluster_toml(&found), "vpn", true).unwrap()).unwrap()
}

fn assert_on_scoreboard(name: &str, text: &str) {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/sim/installations");
    expectorate::assert_contents(folder.join(format!("{name}.toml")), text);
}

#[test]
fn the_scoreboard_has_the_files_of_init() {
    for (name, hosts) in [("init", vec![]), ("init-host", vec![[10, 10, 3, 10].into()])] {
        let plain = written_by_init(Seen::reference(), |found, _| found.site_hosts = Some(hosts.clone()));
        assert_on_scoreboard(name, &plain);

        let with_bgp = written_by_init(Seen::reference(), |found, seen| {
            bgp::add(found, AsNumbers { gateways: 64_512, routers: 65_000 }, &seen.tables).unwrap();
            found.site_hosts = Some(hosts);
        });
        assert_on_scoreboard(&format!("{name}-bgp"), &with_bgp);
    }
}

#[test]
fn the_scoreboard_has_the_files_of_init_for_a_shared_address() {
    for (name, hosts) in [("init-address", vec![]), ("init-host-address", vec![[10, 10, 3, 10].into()])] {
        let text = written_by_init(with_shared_address(0), |found, seen| {
            super::address::add(found, &seen.interfaces, Some("eipalloc-f")).unwrap();
            let far_ends = vec!["169.254.100.1".parse().unwrap()];
            let supplied =
                super::Supplied { far_ends, internet_hosts: vec![], connection: Some("site".to_owned()) };
            supplied.add_to(found).unwrap();
            found.site_hosts = Some(hosts);
        });
        assert_on_scoreboard(name, &text);
    }
}
