//! `[[address]]`, and the tunnel that its gateways share.

use crate::notify::read;
use std::path::Path;

pub const ONE_TUNNEL: &str = include_str!("../../../../deploy/one-tunnel.example.toml");

#[test]
fn the_example_is_valid_and_is_read_back() {
    let loaded = arbiter_config::parse(Path::new("cluster.toml"), ONE_TUNNEL, "witness")
        .unwrap_or_else(|it| panic!("{it}"));
    assert!(loaded.warnings.is_empty(), "{:?}", loaded.warnings);
    let policy = loaded.config.policy;
    let led_by: Vec<_> =
        policy.routes.iter().map(|route| policy.moves_with(route).map(|it| it.id.as_str())).collect();
    assert_eq!(led_by, [None, Some("public"), Some("public")]);
    assert_eq!(read(&arbiter_config::render_policy(&policy)), Ok(policy));
}

#[test]
fn mistakes_are_found_with_their_keys() {
    let elastic = "elastic_ip = \"eipalloc-0a1b2c3d\"";
    for (right, wrong, expected) in [
        (elastic, "", "`elastic_ip` is missing"),
        (elastic, "elastic_ip = \"54.223.192.238\"", "address.elastic_ip: write the allocation id"),
        (elastic, "elastic_ip = \"eipassoc-1\"", "address.elastic_ip: address `public` is neither"),
        (
            elastic,
            "private_ip = \"172.16.1.50\"",
            "address.private_ip: a private address can't leave its subnet",
        ),
        ("# private_ip", "private_ip", "not both"),
        (
            ", \"172.16.2.50\"]",
            "]",
            "address.associate_with: `associate_with` is for an Elastic IP, and has one",
        ),
        (
            "[\"tunnel-1\", \"tunnel-2\"]  ",
            "[\"tunnel-1\"]",
            "address.paths: address `public` needs two paths",
        ),
        (
            "[\"tunnel-1\", \"tunnel-2\"]\n",
            "[\"tunnel-2\", \"tunnel-1\"]\n",
            "moves with the address `public`",
        ),
        ("connection = \"site\"", "", "tunnel.path: nothing opens this tunnel"),
        ("connection = \"site\"", "connection = \"a {\"", "address.connection: the name of the connection"),
        ("retry_after = \"30s\"", "retry_after = \"5s\"", "address.retry_after"),
    ] {
        let refused = read(&ONE_TUNNEL.replace(right, wrong)).unwrap_err();
        assert!(refused.contains(expected), "{refused}");
    }
}

#[test]
fn two_elastic_ips_on_one_private_address_are_refused_unless_a_node_starts_with_them() {
    let secondary = r#"associate_with = ["172.16.1.50", "172.16.2.50"]"#;
    let (same, reversed) = (r#"["tunnel-1", "tunnel-2"]"#, r#"["tunnel-2", "tunnel-1"]"#);
    let other = r#"["other-1", "other-2"]"#;
    for (first, paths, second, place) in [
        ("", same, "", Some("the primary private address")),
        ("", other, "", Some("the primary private address")),
        (
            "",
            same,
            r#"associate_with = ["172.16.1.157", "172.16.2.51"]"#,
            Some("the primary private address"),
        ),
        (secondary, same, secondary, Some("172.16.1.50")),
        (secondary, other, r#"associate_with = ["172.16.1.51", "172.16.2.50"]"#, Some("172.16.2.50")),
        (secondary, reversed, r#"associate_with = ["172.16.2.50", "172.16.1.51"]"#, Some("172.16.2.50")),
        (secondary, same, "", None),
        (secondary, other, r#"associate_with = ["172.16.1.51", "172.16.2.51"]"#, None),
    ] {
        let mut text = ONE_TUNNEL.replace(secondary, first);
        text += &format!(
            "[[address]]\nname = \"b\"\nelastic_ip = \"eipalloc-0000000b\"\npaths = {paths}\n{second}\n"
        );
        for n in [1, 2].into_iter().filter(|_| paths == other) {
            text += &format!("[[path]]\nname = \"other-{n}\"\ngateway = \"strongswan-{n}\"\n");
            text +=
                &format!("[[probe]]\nname = \"other-{n}\"\npath = \"other-{n}\"\ntarget = \"192.0.2.1\"\n");
        }
        let file = Path::new("cluster.toml");
        let refused = arbiter_config::parse_new_policy(file, &text).err().map(|it| it.to_string());
        let Some(place) = place else {
            assert_eq!(refused, None);
            continue;
        };
        let expected = format!("`public` and `b` would displace each other from {place} of `eni-");
        assert!(refused.as_ref().is_some_and(|it| it.contains(&expected)), "{paths} {second}: {refused:?}");
        // The other order of the paths is an error of its own.
        if paths != reversed {
            let loaded = arbiter_config::parse(file, &text, "witness").unwrap_or_else(|it| panic!("{it}"));
            assert!(loaded.warnings.iter().any(|it| it.message.contains(&expected)), "{:?}", loaded.warnings);
        }
    }
}

#[test]
fn calls_get_more_time_with_an_address_and_a_policy_with_less_stays_valid() {
    let (file, mut policy) = (Path::new("cluster.toml"), read(ONE_TUNNEL).unwrap());
    assert_eq!(policy.timing.call_timeout_ms, 5_000);
    policy.timing.call_timeout_ms = 2_000;
    let written = arbiter_config::with_policy(file, ONE_TUNNEL, &policy).unwrap();
    for text in [written, arbiter_config::render_policy(&policy)] {
        let (again, warnings) = arbiter_config::parse_policy(file, &text).unwrap();
        assert_eq!(again, policy);
        assert!(warnings.iter().any(|it| it.message.contains("too short for an address")), "{warnings:?}");
    }
}

#[test]
fn a_tunnel_must_have_time_to_open_after_a_slow_call() {
    let text = ONE_TUNNEL.replace("opens_within = \"10s\"", "opens_within = \"5s\"");
    let (_, warnings) = arbiter_config::parse_policy(Path::new("cluster.toml"), &text).unwrap();
    assert!(warnings.iter().any(|it| it.message.contains("leaves the tunnel no time")), "{warnings:?}");
}
