//! `[[tunnel]]`: its defaults, and the messages for wrong values.

use arbiter_config::{TunnelConfig, parse, parse_policy, parse_tunnels};
use std::path::Path;

const BASE: &str = include_str!("file/problems/base.toml");

const TUNNEL: &str = include_str!("../../../tests/reference/tunnel-1.toml");

fn read(text: &str) -> Result<(Vec<TunnelConfig>, Vec<String>), String> {
    let read = parse_tunnels(Path::new("/etc/arbiter/f"), &format!("{BASE}{text}"));
    let (tunnels, warnings) = read.map_err(|refused| refused.to_string())?;
    Ok((tunnels, warnings.iter().map(ToString::to_string).collect()))
}

/// The message about a tunnel after one change.
#[track_caller]
fn said(from: &str, to: &str) -> String {
    assert!(TUNNEL.contains(from), "the tunnel has no `{from}`");
    match read(&TUNNEL.replacen(from, to, 1)) {
        Ok((_, warnings)) => warnings.concat(),
        Err(refused) => refused,
    }
}

#[test]
fn most_keys_have_a_default() {
    let (tunnels, warnings) = read(TUNNEL).unwrap();
    assert_eq!(warnings, [""; 0]);
    let tunnel = &tunnels[0];
    assert_eq!(
        (tunnel.id.to_string(), tunnel.peer_id.to_string()),
        ("54.223.192.238".into(), "52.50.130.77".into())
    );
    assert_eq!(tunnel.private, Some("10.0.1.1".parse().unwrap()), "the address of the gateway's node");
    assert_eq!((tunnel.if_id, tunnel.mtu, tunnel.legacy, tunnel.policy_based), (1, 1_400, false, false));
    assert_eq!(tunnel.secret, Path::new("/etc/arbiter/tunnel-1.psk"));
}

/// A Cisco router with IKEv1 can't send another identity than its own address.
#[test]
fn behind_nat_a_peer_with_ikev1_names_its_private_address() {
    let id = |more: &str| {
        read(&format!("{TUNNEL}peer_private = \"10.10.1.100\"\n{more}")).unwrap().0[0].peer_id.to_string()
    };
    assert_eq!(id(""), "52.50.130.77");
    assert_eq!(id("legacy = true"), "10.10.1.100");
}

#[test]
fn nodes_check_the_section_and_the_policy_does_not_contain_it() {
    let (with, without) = (format!("{BASE}{TUNNEL}"), BASE);
    let policy = |text: &str| parse_policy(Path::new("f"), text).unwrap();
    assert_eq!(policy(&with), policy(without));
    let node = |text: &str| parse(Path::new("f"), text, "witness").unwrap().config;
    assert_eq!(node(&with), node(without));
    let wrong = with.replace("peer = \"52", "peer = \"x52");
    assert!(
        parse(Path::new("f"), &wrong, "witness").is_err() && parse_policy(Path::new("f"), &wrong).is_err()
    );
}

#[test]
fn a_message_has_the_place_and_a_correction() {
    let expected = "\
/etc/arbiter/f:76:34: error: tunnel.peer_networks: `172.16.4.0/24` overlaps `172.16.0.0/16`, which is on the gateway's side
    76 | peer_networks = [\"10.10.0.0/16\", \"172.16.4.0/24\"]
       |                                  ^^^^^^^^^^^^^^^
  help: each address belongs to one side: list smaller networks

1 error";
    assert_eq!(said("\"10.10.0.0/16\"", "\"10.10.0.0/16\", \"172.16.4.0/24\""), expected);
}

#[test]
fn wrong_values_are_refused_with_a_correction() {
    for (from, to, words) in [
        ("\"tunnel-1\"", "\"tunnel-9\"", &["unknown path `tunnel-9`", "write `tunnel-"][..]),
        ("public = \"54.223.192.238\"\n", "", &["`public` is missing", "add `public = "]),
        ("54.223.192.238", "54.223.192", &["`54.223.192` is not an IP address"]),
        ("54.223.192.238", "52.50.130.77", &["both ends have the public address"]),
        ("52.50.130.77", "2001:db8::1", &["different IP versions"]),
        ("peer = ", "id = \"52.50.130.77\"\npeer = ", &["both ends identify themselves as `52.50.130.77`"]),
        ("peer = ", "id = \"a b\"\npeer = ", &["`a b` is not an IP address or a host name"]),
        ("peer = ", "private = \"::1\"\npeer = ", &["tunnel.private", "different IP versions"]),
        ("100.2/30", "100.2", &["`169.254.100.2` is not an IPv4 address with a prefix length"]),
        ("100.2/30", "100.2/32", &["has no room for both ends"]),
        ("100.2/30", "100.3/30", &["is not the address of a host"]),
        ("100.2/30", "169.253/30", &["EC2's own services"]),
        ("\"169.254.100.1\"", "\"169.254.200.1\"", &["can't be the other end", "write `169.254.100.1`"]),
        ("\"169.254.100.1\"", "\"169.254.100.2\"", &["can't be the other end", "write `169.254.100.1`"]),
        ("\"169.254.100.1\"", "\"169.254.100.3\"", &["can't be the other end", "write `169.254.100.1`"]),
        ("[\"172.16.0.0/16\"]", "[]", &["the list has 0 networks", "write 1 to 100"]),
        ("172.16.0.0/16", "172.16.3.0/16", &["bits set beyond its prefix", "write `172.16.0.0/16`"]),
        ("172.16.0.0/16", "2001:db8::/32", &["`2001:db8::/32` is not an IPv4 network"]),
        ("\"172.16.0.0/16\"", "1", &["expected a list of strings", "1 error"]),
        ("10.10.0.0/16", "52.0.0.0/8", &["contains `52.50.130.77`, the public address of the same end"]),
        ("172.16.0.0/16", "54.0.0.0/8", &["contains `54.223.192.238`, the public address of the same end"]),
        ("10.10.0.0/16", "10.20.0.0/16", &["warning: ", "no network contains `10.10.0.0/16`", "add it"]),
        ("secret = \"tunnel-1.psk\"", "secret = \"\"", &["the path of the file is empty"]),
        ("secret = \"tunnel-1.psk\"", "", &["`secret` is missing", "1 error"]),
        ("peer = ", "if_id = 0\npeer = ", &["0 is not between 1 and 1000", "the nearest allowed value is 1"]),
        ("peer = ", "mtu = 100\npeer = ", &["100 is not between 576 and 9001"]),
        ("peer = ", "mtu = \"a\"\npeer = ", &["expected an integer", "1 error"]),
        ("peer = ", "legacy = 1\npeer = ", &["expected `true` or `false`"]),
        ("peer = ", "color = 1\npeer = ", &["unknown key `color`"]),
    ] {
        let said = said(from, to);
        for word in words {
            assert!(said.contains(word), "{from:?} → {to:?}: `{word}` in\n{said}");
        }
    }
}

#[test]
fn a_copied_section_means_the_same_or_its_wrong_characters_are_named() {
    let copied = TUNNEL.replace("\"tunnel-1\"", "\"\u{a0}tunnel-1\u{200b}\"");
    assert_eq!(read(&copied).unwrap(), read(TUNNEL).unwrap());
    let quoted = said("\"tunnel-1\"", "“tunnel-1”");
    assert!(
        quoted.contains("`“` is not an ASCII character (U+201C)") && quoted.contains("1 error"),
        "{quoted}"
    );
}

/// The second tunnel of the reference case, after some changes.
#[track_caller]
fn second(changes: &[(&str, &str)]) -> String {
    let mut second = include_str!("../../../tests/reference/tunnel-2.toml").to_owned();
    for (from, to) in changes {
        assert!(second.contains(from), "the tunnel has no `{from}`");
        second = second.replacen(from, to, 1);
    }
    read(&format!("{TUNNEL}{second}")).err().unwrap_or_default()
}

#[test]
fn tunnels_with_a_common_end_must_differ() {
    assert_eq!(second(&[]), "", "different gateways and peers");
    let same_peer = ("52.51.34.140", "52.50.130.77");
    let refused = second(&[same_peer]);
    assert!(refused.contains("the same `if_id`") && refused.contains("write `if_id = 2`"), "{refused}");
    assert_eq!(second(&[same_peer, ("secret", "if_id = 2\nsecret")]), "");
    let same_subnet = [("169.254.200.2", "169.254.100.2"), ("169.254.200.1", "169.254.100.1")];
    assert_eq!(second(&same_subnet), "");
    let refused = second(&[same_peer, ("secret", "if_id = 2\nsecret"), same_subnet[0], same_subnet[1]]);
    assert!(refused.contains("have the same subnet") && refused.contains("1 error"), "{refused}");
    let refused = second(&[("tunnel-2", "tunnel-1")]);
    assert!(refused.contains("the path `tunnel-1` has two tunnels"), "{refused}");
    assert!(refused.contains("the same gateway reaches `10.10.0.0/16`"), "{refused}");
}

#[test]
fn tunnels_of_one_route_have_the_same_networks_or_answers_get_lost() {
    let second = include_str!("../../../tests/reference/tunnel-2.toml");
    let warnings = |first: &str, second: &str| read(&format!("{first}{second}")).unwrap().1.concat();
    assert_eq!(warnings(TUNNEL, second), "");
    let smaller = |tunnel: &str| tunnel.replace("172.16.0.0/16", "172.16.4.0/24");
    for (said, path) in
        [(warnings(TUNNEL, &smaller(second)), "tunnel-2"), (warnings(&smaller(TUNNEL), second), "tunnel-1")]
    {
        let expected = format!("no return path to `172.16.0.0/16` through the tunnel of `{path}`");
        assert!(said.contains(&expected), "{said}");
    }
}

#[test]
fn two_paths_can_not_have_tunnels_with_the_same_name() {
    let text = format!("{BASE}{TUNNEL}{}", TUNNEL.replace("tunnel-1", "tunnel.1"));
    let more = "\n[[path]]\nname = \"tunnel.1\"\ngateway = \"gw-2\"\n";
    let refused = parse_tunnels(Path::new("f"), &format!("{text}{more}")).unwrap_err().to_string();
    assert!(refused.contains("would both be named `tunnel-1`"), "{refused}");
}

#[test]
fn too_many_tunnels_are_refused() {
    let refused = read(&TUNNEL.repeat(91)).unwrap_err();
    assert!(refused.contains("91 tunnels are too many"), "{refused}");
}

/// The section in the example is a comment. It names every key, with its default.
#[test]
fn the_example_is_valid_and_its_defaults_are_correct() {
    let example = include_str!("../../../cluster.example.toml");
    let (before, rest) = example.split_once("# [[tunnel]]\n").unwrap();
    let (section, after) = rest.split_once("\n\n").unwrap();
    let lines =
        section.lines().filter_map(|line| line.strip_prefix("# ")).filter(|line| line.contains(" = "));
    let (needed, optional): (Vec<_>, Vec<_>) = lines.partition(|line| line.contains("Required."));
    assert_eq!((needed.len(), optional.len()), (8, 9));
    let read = |lines: &[&str]| {
        let text = format!("{before}[[tunnel]]\n{}\n{after}", lines.join("\n"));
        let read = parse_tunnels(Path::new("f"), &text);
        let (tunnels, warnings) = read.unwrap_or_else(|refused| panic!("{refused}"));
        assert_eq!(warnings, []);
        tunnels
    };
    let whole = read(&[needed.clone(), optional].concat());
    let mut sparse = read(&needed);
    assert_eq!(sparse[0].peer_private, None);
    // This peer is behind NAT.
    sparse[0].peer_private = whole[0].peer_private;
    assert!(sparse[0].peer_neighbors.is_empty());
    sparse[0].peer_neighbors.clone_from(&whole[0].peer_neighbors);
    assert_eq!(sparse, whole);
}
