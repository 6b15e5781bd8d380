//! `admit_replacements`, and the `interface`, `instance` and `remediate` of a witness.

use arbiter_config::{parse_policy, render_policy, with_policy};
use arbiter_core::ids::NodeId;
use arbiter_core::policy::Policy;
use std::path::Path;

const EXAMPLE: &str = include_str!("../../../../cluster.example.toml");

fn read(text: &str) -> Result<Policy, String> {
    parse_policy(Path::new("cluster.toml"), text)
        .map(|(policy, _)| policy)
        .map_err(|refused| refused.to_string())
}

#[test]
fn both_keys_are_read_shown_and_written_into_a_file() {
    let text = EXAMPLE
        .replace("# interface = ", "interface = ")
        .replace("admit_replacements = true", "admit_replacements = false");
    let (policy, usual) = (read(&text).unwrap(), read(EXAMPLE).unwrap());
    assert!(usual.replacements.admit && !policy.replacements.admit);
    assert_eq!(policy.interface_of(NodeId(3)).unwrap(), "eni-5a0c91e4");
    assert_eq!(read(&render_policy(&policy)).unwrap(), policy);
    for (text, wanted) in [(EXAMPLE, policy), (&text, usual)] {
        assert_eq!(read(&with_policy(Path::new("cluster.toml"), text, &wanted).unwrap()).unwrap(), wanted);
    }
}

#[test]
fn an_interface_that_is_not_the_nodes_own_is_refused() {
    for (address, interface, expected) in [
        ("172.16.5.10", "i-0f1e2d3c4b5a69788", "network interface"),
        ("172.16.5.10", "eni-23fbd87a", "node `strongswan-1` has interface"),
        ("172.16.2.126", "eni-5a0c91e4", "the interface of its gateway"),
    ] {
        let line = format!("address = \"{address}:7400\"\n");
        let refused =
            read(&EXAMPLE.replace(&line, &format!("{line}interface = \"{interface}\"\n"))).unwrap_err();
        assert!(
            refused.contains(expected) && refused.contains(&format!("interface = \"{interface}\"")),
            "{refused}"
        );
    }
}

const PROBE: &str = "\n[[probe]]\nname = \"witness\"\ngateway = \"witness\"\ntarget = \"172.16.5.10\"\n";

fn with_witness(keys: &str) -> String {
    let line = "address = \"172.16.5.10:7400\"\n";
    EXAMPLE.replace(line, &format!("{line}{keys}\n"))
}

#[test]
fn a_witness_is_restartable_only_if_the_file_says_so() {
    for keys in ["interface = \"eni-5a0c91e4\"", "instance = \"i-0c3\"\nremediate = false"] {
        assert_eq!(read(&with_witness(keys)).unwrap().restartable_witnesses, []);
    }

    for keys in ["instance = \"i-0c3\"", "remediate = true"] {
        let text = with_witness(keys) + PROBE;
        let policy = read(&text).unwrap();
        assert!(policy.restartable_witness(NodeId(3)).is_some());
        assert_eq!(read(&render_policy(&policy)).unwrap(), policy);
        for (text, wanted) in [(EXAMPLE, policy), (&text, read(EXAMPLE).unwrap())] {
            assert_eq!(
                read(&with_policy(Path::new("cluster.toml"), text, &wanted).unwrap()).unwrap(),
                wanted
            );
        }
    }
}

#[test]
fn a_restartable_witness_needs_a_probe_and_its_own_instance() {
    for (text, expected) in [
        (with_witness("remediate = true"), "add a `[[probe]]` with `gateway = \"witness\"`"),
        (with_witness("remediate = false") + PROBE, "remove the probe"),
        (with_witness("instance = \"i-0f1e2d3c4b5a69788\"") + PROBE, "already has instance"),
        (with_witness("instance = \"eni-1\"") + PROBE, "an instance"),
    ] {
        let refused = read(&text).unwrap_err();
        assert!(refused.contains(expected), "{refused}");
    }
}
