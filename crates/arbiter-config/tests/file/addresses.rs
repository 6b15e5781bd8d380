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
