//! Every generated file, and that no name changes its structure.

#![expect(clippy::unwrap_used, reason = "what helps a test may panic as the test may")]

use arbiter_config::{LinkConfig, TunnelConfig, TunnelName, parse_links, parse_tunnels};
use arbiter_setup::tunnels::{
    End, Link, MARK, RenderedFile, Secret, Tunnel, render, render_link, render_routing,
};
use proptest::prelude::*;
use std::collections::BTreeMap;
use std::path::Path;

const EXAMPLE: &str = include_str!("../../../cluster.example.toml");
const TUNNEL: &str = include_str!("../../../tests/reference/tunnel-1.toml");
const SECOND: &str = include_str!("../../../tests/reference/tunnel-2.toml");

/// Generated files, by their paths.
type Files = BTreeMap<String, RenderedFile>;

/// The first tunnel of the reference case with a second network and a router behind NAT, and with other keys in addition.
fn tunnel(more: &str) -> Tunnel {
    let two_networks = TUNNEL.replace("\"10.10.0.0/16\"", "\"10.10.0.0/16\", \"10.20.0.0/16\"");
    let text = format!("{EXAMPLE}{two_networks}peer_private = \"10.10.1.100\"\n{more}");
    let (tunnels, _) =
        parse_tunnels(Path::new("cluster.toml"), &text).unwrap_or_else(|refused| panic!("{refused}"));
    let first: &TunnelConfig = &tunnels[0];
    first.into()
}

/// The first tunnel of the reference case, and this one.
fn both(second: &str) -> Vec<Tunnel> {
    let text = format!("{EXAMPLE}{TUNNEL}{second}");
    let (tunnels, _) =
        parse_tunnels(Path::new("cluster.toml"), &text).unwrap_or_else(|refused| panic!("{refused}"));
    tunnels.iter().map(Tunnel::from).collect()
}

/// The link of each gateway, if the second tunnel has no interface of its own.
fn links(more: &str) -> Files {
    let text = format!("{EXAMPLE}{TUNNEL}{SECOND}policy_based = true\nmtu = 1300\n{more}");
    let links = parse_links(Path::new("cluster.toml"), &text).unwrap_or_else(|refused| panic!("{refused}"));
    let of = |link: &LinkConfig| {
        let gateway = &link.gateway;
        let files = render_link(&Link::of(link, &links)).into_iter();
        files.map(move |file| (format!("{gateway}/{}", file.path), file)).collect::<Vec<_>>()
    };
    links.iter().flat_map(of).collect()
}

fn secret() -> Secret {
    Secret::parse("a-key-for-tests-only").unwrap()
}

fn rendered(tunnel: &Tunnel) -> Files {
    let of = |end: &End| {
        let folder = end.folder();
        let routing = render_routing(tunnel, std::slice::from_ref(tunnel), *end);
        render(tunnel, *end, &secret())
            .into_iter()
            .chain(routing)
            .map(move |file| (format!("{folder}/{}", file.path), file))
    };
    tunnel.ends().iter().flat_map(of).collect()
}

/// Compares all files with `tests/golden/CASE`.
#[track_caller]
fn check(case: &str, files: Files) {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(case);
    for (path, file) in files {
        let golden = folder.join(&path);
        // expectorate makes no directory for a new case.
        std::fs::create_dir_all(golden.parent().unwrap()).unwrap();
        expectorate::assert_contents(golden, &file.text);
    }
}

#[test]
fn a_tunnel_with_current_algorithms() {
    check("modern", rendered(&tunnel("")));
}

#[test]
fn a_tunnel_with_ikev1() {
    check("legacy", rendered(&tunnel("legacy = true\nif_id = 2")));
}

#[test]
fn a_tunnel_without_an_xfrm_interface() {
    check("policy-based", rendered(&tunnel("policy_based = true")));
}

/// With IKEv1, each pair of an address or network at one end and one at the other has its own child SA.
#[test]
fn a_tunnel_with_ikev1_and_without_an_xfrm_interface() {
    check("legacy-policy-based", rendered(&tunnel("policy_based = true\nlegacy = true")));
}

#[test]
fn a_tunnel_over_ipv6() {
    let mut tunnel = tunnel("");
    for (side, address) in [(&mut tunnel.gateway, "2001:db8:1::1"), (&mut tunnel.peer, "2001:db8:2::1")] {
        side.public = address.parse().unwrap();
        (side.private, side.id) = (None, address.parse().unwrap());
    }
    check("ipv6", rendered(&tunnel));
    assert!(render(&tunnel, End::Cisco, &secret()).is_empty());
}

/// A test of `arbiter-probe` gives this file to BIRD.
#[test]
fn a_router_with_both_tunnels_has_one_file_for_its_routing() {
    let all = both(&format!("{}if_id = 2", SECOND.replace("52.51.34.140", "52.50.130.77")));
    let files = render_routing(&all[0], &all, End::StrongSwan);
    assert_eq!(files, render_routing(&all[1], &all, End::StrongSwan));
    check("one-router", files.into_iter().take(1).map(|file| (file.path.clone(), file)).collect());
}

#[test]
fn the_second_router_prefers_other_subnets_than_the_first() {
    let all = both(SECOND);
    let bird = render_routing(&all[1], &all, End::StrongSwan).into_iter().take(1);
    let files = bird.chain(render(&all[1], End::Cisco, &secret()));
    check("second-router", files.map(|file| (file.path.clone(), file)).collect());
}

#[test]
fn a_router_with_bgp_a_password_and_a_neighbour() {
    let mut all =
        both(&format!("{SECOND}peer_neighbors = [\"10.10.1.1\"]\n[bgp]\nasn = 64512\npeer_asn = 65000"));
    let peering = all[1].bgp.as_mut().unwrap();
    (peering.password, peering.session.has_bfd) = (Some(secret()), true);
    assert!(all[0].lacks_neighbors(&all) && !all[1].lacks_neighbors(&all));

    let routing =
        [End::StrongSwan, End::Cisco].into_iter().flat_map(|end| render_routing(&all[1], &all, end));
    let files: Files =
        routing.chain(render(&all[1], End::Cisco, &secret())).map(|file| (file.path.clone(), file)).collect();
    for file in files.values() {
        assert_eq!(file.text.contains(secret().expose()), file.mode == 0o600, "{}", file.path);
    }
    check("bgp", files);
}

/// The text of `bgp.ios` for each of two routers that are neighbours.
fn cisco_routers_with_bgp() -> Vec<String> {
    let all = both(&format!(
        "peer_neighbors = [\"10.10.1.2\"]\n{SECOND}peer_neighbors = [\"10.10.1.1\"]\n[bgp]\nasn = 64512\npeer_asn = 65000"
    ));
    all.iter().flat_map(|tunnel| render_routing(tunnel, &all, End::Cisco)).map(|file| file.text).collect()
}

#[test]
fn a_cisco_router_sends_communities_to_each_neighbour() {
    for text in cisco_routers_with_bgp() {
        let neighbors: Vec<&str> = text.lines().filter_map(|line| line.strip_suffix(" activate")).collect();
        assert_eq!(neighbors.len(), 2);
        for neighbor in neighbors {
            assert!(text.contains(&format!("{neighbor} send-community\n")), "{text}");
        }
    }
}

/// On IOS, a route from the other router or from the gateway would displace it.
#[test]
fn nothing_competes_with_the_last_resort_of_a_subnet_on_cisco_routers() {
    let routers = cisco_routers_with_bgp();
    for (network, expected) in
        [("172.16.3.0", [true, false]), ("172.16.4.0", [false, true]), ("172.16.0.0", [true, true])]
    {
        let has_route = routers.iter().map(|text| text.contains(&format!("ip route {network} ")));
        assert_eq!(Vec::from_iter(has_route), expected, "{network}");
    }

    for text in &routers {
        assert!(text.contains("arbiter-gateway deny 10\n match metric 4290000000\n"), "{text}");
        assert!(!text.contains("  network 172.16."), "it would announce the route to Null0, too: {text}");
    }
}

#[test]
fn with_detours_each_gateway_has_a_link_to_the_other_one() {
    assert!(links("").is_empty());
    let files = links("[detour]\n");
    for script in files.values().filter(|file| file.path.ends_with("detour.sh")) {
        let at = |rule: &str| script.text.find(rule).unwrap_or_else(|| panic!("{rule}\n{}", script.text));
        assert!(at("rule 6") < at("rule 7"), "at no time can a packet from the link take a detour");
    }
    check("link", files);
}

#[test]
fn only_files_for_their_owner_contain_the_secret() {
    for more in ["", "legacy = true", "policy_based = true"] {
        let files = rendered(&tunnel(more));
        let with_secret = files.values().filter(|file| file.text.contains(secret().expose())).count();
        assert_eq!(with_secret, tunnel(more).ends().len(), "{more}");
        for (path, file) in files {
            let mode = if file.text.contains(secret().expose()) { 0o600 } else { 0o644 };
            assert_eq!(file.mode, mode, "{path}");
            assert!(file.text.lines().next().unwrap().contains(MARK), "{path}");
        }
    }
}

proptest! {
    /// The files for a name are those for another name, with the name replaced. The name itself is one word.
    #[test]
    fn no_name_changes_the_structure_of_a_file(path in "\\PC{0,20}(\n\\PC{0,9})?|[\"'{}#!\\\\$%\n\t .:=,;]{1,9}") {
        let mut tunnel = tunnel("");
        tunnel.name = TunnelName::of("UNUSED");
        let before = rendered(&tunnel);
        tunnel.name = TunnelName::of(&path);
        let name = tunnel.name.to_string();
        prop_assert!(!name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c)));
        let after = rendered(&tunnel);
        prop_assert_eq!(before.len(), after.len());
        for (path, file) in before {
            let (path, text) = (path.replace("UNUSED", &name), file.text.replace("UNUSED", &name));
            prop_assert_eq!(&after[&path].text, &text);
        }
    }
}

#[test]
fn a_shared_tunnel_has_two_gateways_that_do_not_open_it_and_one_peer() {
    let text = include_str!("../../../deploy/one-tunnel.example.toml");
    let (tunnels, _) = parse_tunnels(Path::new("cluster.toml"), text).unwrap();
    let files: Vec<_> = tunnels.iter().map(|it| rendered(&it.into())).collect();
    let peers: Vec<_> = files.iter().map(|it| it.contains_key("peer-strongswan/install.sh")).collect();
    assert_eq!(peers, [true, false]);
    let [(_, cisco)] = Vec::from_iter(files[0].iter().filter(|(path, _)| path.starts_with("peer-cisco")))[..]
    else {
        panic!("a file for BFD")
    };
    assert!(!cisco.text.contains("delay") && !cisco.text.contains(" track 1"), "{}", cisco.text);
    for (files, own) in files.iter().zip(["172.16.1.50", "172.16.2.50"]) {
        let connection = &files["gateway/etc/swanctl/conf.d/site.conf"].text;
        for line in [&format!("local_addrs = {own}"), "id = 54.223.192.238", "start_action = none"] {
            assert!(connection.contains(line), "{connection}");
        }
        assert!(
            files["gateway/etc/systemd/system/ipsec1.service"].text.contains(&format!("{own}/32 dev lo"))
        );
        assert!(!files["gateway/usr/local/lib/ipsec1-watch.sh"].text.contains("--initiate"));
    }
}
