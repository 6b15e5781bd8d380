//! `subnets` and `active_tunnel`: the order in which the routes and the site prefer the tunnels.

use arbiter_config::{Returned, parse_policy, parse_tunnels, with_policy};
use arbiter_core::policy::Policy;
use std::path::Path;

const CLUSTER: &str = concat!(
    include_str!("../../../../cluster.example.toml"),
    include_str!("../../../../tests/reference/tunnel-1.toml"),
    include_str!("../../../../tests/reference/tunnel-2.toml"),
);

const FIRST: &str = "subnets = [\"172.16.3.0/24\"]";
const SECOND: &str = "subnets = [\"172.16.4.0/24\"]";
const ACTIVE: (&str, &str) = ("# active_tunnel = \"tunnel-1\"", "active_tunnel = \"tunnel-2\"");

const DIRECT: &str = r#"
[[path]]
name = "direct"
target = "vgw-0a1b2c3d"
observers = ["strongswan-1", "strongswan-2", "witness"]
[[probe]]
name = "direct"
path = "direct"
target = "10.10.0.1"
"#;

const BRANCH: &str = r#"
[[site]]
name = "branch"
like = ["private-1", "private-2"]
destinations = ["10.20.0.0/16"]
targets = ["10.20.0.1"]
interface = "ipsec3"
"#;

#[track_caller]
fn changed(changes: &[(&str, &str)]) -> String {
    let mut text = CLUSTER.to_owned();
    for (from, to) in changes {
        assert!(text.contains(from), "the file has no `{from}`");
        text = text.replacen(from, to, 1);
    }
    text
}

fn policy(text: &str) -> Policy {
    parse_policy(Path::new("f"), text).unwrap_or_else(|refused| panic!("{refused}")).0
}

/// The paths of each route.
fn orders(text: &str) -> Vec<String> {
    let mut orders = Vec::new();
    for route in &policy(text).routes {
        orders.push(route.paths.iter().map(ToString::to_string).collect::<Vec<_>>().join(" "));
    }
    orders
}

/// The return routes of each tunnel as `NETWORK:RANK`, without that to its gateway.
fn returns(text: &str) -> Vec<String> {
    let (tunnels, _) = parse_tunnels(Path::new("f"), text).unwrap_or_else(|refused| panic!("{refused}"));
    let mut returns = Vec::new();
    for tunnel in tunnels {
        let routes = tunnel.returns.iter().filter(|route| route.kind != Returned::Gateway);
        returns.push(
            routes.map(|route| format!("{}:{}", route.network, route.rank)).collect::<Vec<_>>().join(" "),
        );
    }
    returns
}

/// The errors, or else the warnings.
fn said(text: &str) -> String {
    match parse_tunnels(Path::new("f"), text) {
        Ok((_, warnings)) => warnings.iter().map(ToString::to_string).collect(),
        Err(refused) => refused.to_string(),
    }
}

#[test]
fn each_subnet_returns_in_the_order_of_its_route_however_that_names_its_table() {
    let expected = [
        "172.16.3.0/24:0 172.16.4.0/24:1 172.16.0.0/16:0",
        "172.16.3.0/24:1 172.16.4.0/24:0 172.16.0.0/16:1",
    ];
    let table = "table = \"rtb-4b8f522f\"";
    for other in [table, "tables = [\"rtb-1\", \"rtb-2\"]", "vpc = \"vpc-1\"\ntable_tags = [\"Zone=b\"]"] {
        let text = changed(&[(table, other)]);
        assert_eq!(said(&text), "");
        assert_eq!(returns(&text), expected, "{other}");
    }
}

#[test]
fn the_policy_does_not_contain_the_subnets() {
    assert_eq!(policy(&changed(&[(FIRST, ""), (SECOND, "")])), policy(CLUSTER));
}

#[test]
fn the_rest_of_the_vpc_follows_the_route_without_subnets() {
    let text = changed(&[(SECOND, "")]);
    assert_eq!(said(&text), "");
    assert_eq!(returns(&text), ["172.16.3.0/24:0 172.16.0.0/16:1", "172.16.3.0/24:1 172.16.0.0/16:0"]);
}

#[test]
fn answers_that_would_take_another_tunnel_are_warned_of() {
    let same_table = (
        "table = \"rtb-4b8f522f\"\ndestination = \"10.10.0.0/16\"",
        "table = \"rtb-468f5222\"\ndestination = \"10.10.1.0/24\"",
    );
    for (changes, words) in [
        (
            &[(FIRST, ""), (SECOND, "")][..],
            "`private-2` prefers `tunnel-2`, but its replies would come back through `tunnel-1`",
        ),
        (&[same_table, (SECOND, "")], "`private-2` has its `paths` in another order"),
        (&[("172.16.4.0/24", "172.17.4.0/24")], "`172.17.4.0/24` is in none of the `networks`"),
    ] {
        let said = said(&changed(changes));
        assert!(said.contains("warning") && said.contains(words), "`{words}` in {said}");
    }
}

#[test]
fn wrong_values_are_refused_with_a_correction() {
    for (from, to, words) in [
        ("172.16.4.0/24", "subnet-0a1b2c3d", "`subnet-0a1b2c3d` is not an IPv4 network"),
        ("172.16.4.0/24", "172.16.4.1/24", "write `172.16.4.0/24`"),
        ("172.16.4.0/24", "172.16.4.1/32", "is a single address"),
        ("172.16.4.0/24", "172.16.0.0/20", "`172.16.3.0/24` overlaps the subnet `172.16.0.0/20`"),
        (SECOND, "subnets = []", "the list has 0 networks"),
        (ACTIVE.0, "active_tunnel = \"tunel-2\"", "write `tunnel-2`"),
    ] {
        let said = said(&changed(&[(from, to)]));
        assert!(said.contains(words) && said.ends_with("1 error"), "`{words}` in {said}");
    }
}

#[test]
fn one_active_tunnel_decides_both_directions_and_needs_no_subnets() {
    let text = changed(&[ACTIVE, (FIRST, ""), (SECOND, "")]);
    assert_eq!(said(&text), "");
    assert_eq!(orders(&text), ["tunnel-2 tunnel-1"; 2]);
    assert_eq!(returns(&text), ["172.16.0.0/16:1", "172.16.0.0/16:0"]);
    assert_eq!(orders(&(text + BRANCH))[2..], ["branch-strongswan-2 branch-strongswan-1"; 2]);
}

#[test]
fn a_line_without_a_gateway_keeps_its_place_and_its_answers() {
    let first = ("paths = [\"tunnel-1\", \"tunnel-2\"]", "paths = [\"direct\", \"tunnel-1\", \"tunnel-2\"]");
    let text = changed(&[ACTIVE, first]) + DIRECT;
    assert_eq!(orders(&text)[0], "direct tunnel-2 tunnel-1");
    assert!(said(&text).contains("would take the return traffic away from `direct`"), "{}", said(&text));
    assert_eq!(returns(&text)[0], "172.16.4.0/24:1 172.16.0.0/16:1");
}

#[test]
fn a_further_site_has_the_subnets_of_the_same_tables() {
    let tunnel = include_str!("../../../../tests/reference/tunnel-2.toml")
        .replace("\"tunnel-2\"", "\"branch-strongswan-2\"\nif_id = 3")
        .replace("169.254.200", "169.254.201")
        .replace("10.10.0.0", "10.20.0.0");
    let returns = returns(&format!("{CLUSTER}{BRANCH}{tunnel}"));
    assert!(returns[2].starts_with("172.16.3.0/24:1 172.16.4.0/24:0 "), "{returns:?}");
}

#[test]
fn a_new_policy_removes_the_active_tunnel_from_a_file_only_if_it_contradicts() {
    let text = changed(&[ACTIVE]);
    let mut slower = policy(&text);
    slower.timing.failback_after_ms *= 2;
    assert!(with_policy(Path::new("f"), &text, &slower).unwrap().contains(ACTIVE.1));

    let updated = with_policy(Path::new("f"), &text, &policy(CLUSTER)).unwrap();
    assert_eq!(policy(&updated), policy(CLUSTER));
    assert!(updated.contains(SECOND), "{updated}");
}

#[test]
fn with_three_gateways_each_subnet_has_the_whole_order_of_its_route() {
    let third = r#"
[[gateway]]
name = "third"
node = "witness"
zone = "cn-north-1c"
interface = "eni-0a1b2c3d"
[[path]]
name = "tunnel-3"
gateway = "third"
[[probe]]
name = "tunnel-3"
path = "tunnel-3"
target = "169.254.200.1"
[[probe]]
name = "third"
gateway = "third"
target = "172.16.5.10"
"#;
    let tunnel = include_str!("../../../../tests/reference/tunnel-2.toml")
        .replace("tunnel-2", "tunnel-3")
        .replace("52.51.34.140", "52.51.34.141");
    let text = changed(&[
        ("paths = [\"tunnel-1\", \"tunnel-2\"]", "paths = [\"tunnel-1\", \"tunnel-3\", \"tunnel-2\"]"),
        ("paths = [\"tunnel-2\", \"tunnel-1\"]", "paths = [\"tunnel-2\", \"tunnel-1\", \"tunnel-3\"]"),
    ]);

    let expected = [
        "172.16.3.0/24:0 172.16.4.0/24:1 172.16.0.0/16:0",
        "172.16.3.0/24:2 172.16.4.0/24:0 172.16.0.0/16:2",
        "172.16.3.0/24:1 172.16.4.0/24:2 172.16.0.0/16:1",
    ];
    assert_eq!(returns(&format!("{text}{third}{tunnel}")), expected);
}
