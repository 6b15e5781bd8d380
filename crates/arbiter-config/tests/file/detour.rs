//! `[detour]`.

use arbiter_core::ids::NodeId;
use std::path::Path;

fn read(more: &str) -> Result<arbiter_config::Loaded, String> {
    let example = include_str!("../../../../cluster.example.toml");
    let read = arbiter_config::parse(Path::new("cluster.toml"), &format!("{example}{more}"), "strongswan-2");
    read.map_err(|refused| refused.to_string())
}

#[test]
fn each_gateway_has_the_address_with_the_number_of_its_node() {
    assert_eq!(
        read("").expect("the example").config.local.detour,
        None,
        "without the section nothing changes"
    );
    for (more, address) in [
        ("[detour]\n", [169, 254, 74, 2]),
        ("[detour]\nnetwork = \"192.168.7.0/29\"\n", [192, 168, 7, 2]),
        ("[detour]\nnetwork = \"192.168.7.9/29\"\n", [192, 168, 7, 10]),
    ] {
        let detour = read(more).unwrap_or_else(|refused| panic!("{refused}")).config.local.detour;
        assert_eq!(detour.and_then(|detour| detour.address(NodeId(2))), Some(address.into()), "{more}");
    }
}

#[test]
fn a_network_that_is_wrong_or_too_small_is_refused() {
    for (network, expected) in [
        ("169.254.74.1", "is not an IPv4 network"),
        ("2001:db8::/64", "is not an IPv4 network"),
        ("169.254.74.0/32", "has no address for node 2"),
    ] {
        let refused = read(&format!("[detour]\nnetwork = \"{network}\"\n")).expect_err(network);
        assert!(refused.contains(expected) && refused.contains("detour.network"), "{refused}");
    }
}

#[test]
fn a_network_that_is_in_use_gets_a_warning() {
    let warnings = |network| {
        let loaded = read(&format!("[detour]\nnetwork = \"{network}\"\n"))
            .unwrap_or_else(|refused| panic!("{refused}"));
        format!("{:?}", loaded.warnings)
    };
    for used in ["169.254.100.0/24", "10.10.5.0/24", "172.16.1.0/24"] {
        assert!(warnings(used).contains("is also used by"), "{used}");
    }
    assert!(!warnings("169.254.74.0/24").contains("is also used by"));
}
