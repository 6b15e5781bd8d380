//! `[[site]]`, and the probes that go with several sites.

use arbiter_config::{parse_policy, render_policy};
use arbiter_core::ids::NodeId;
use arbiter_core::policy::Policy;
use std::path::Path;

const EXAMPLE: &str = include_str!("../../../../cluster.example.toml");

const BRANCH: &str = r#"
[[site]]
name = "branch"
like = ["private-1", "private-2"]
destinations = ["10.20.0.0/16"]
targets = ["10.20.0.1", "10.20.0.2"]
interface = "wg0"
"#;

fn read(more: &str) -> Result<Policy, String> {
    let path = Path::new("cluster.toml");
    let (policy, warnings) = parse_policy(path, &format!("{EXAMPLE}{more}")).map_err(|it| it.to_string())?;
    assert_eq!(warnings, []);
    assert_eq!(parse_policy(path, &render_policy(&policy)).map_err(|it| it.to_string())?.0, policy);
    Ok(policy)
}

#[test]
fn a_site_has_paths_and_probes_of_its_own_and_the_tables_of_other_routes() {
    let policy = read(BRANCH).unwrap();
    let of_site = policy.routes.iter().filter(|route| route.names().any(|name| name == "branch"));
    let homes: Vec<_> = of_site.map(|it| (it.table(), it.paths[0].as_str())).collect();
    assert_eq!(homes, [("rtb-468f5222", "branch-strongswan-1"), ("rtb-4b8f522f", "branch-strongswan-2")]);
    let probe = policy.probes.last().unwrap();
    assert_eq!((&probe.observers[..], probe.targets().count()), (&[NodeId(2)][..], 2));
}

#[test]
fn a_mistake_in_a_site_is_shown_in_its_line() {
    for (right, wrong, says) in [
        ("\"private-2\"", "\"privat-2\"", "private-2"),
        ("10.20.0.0/16", "10.20.0.0/33", "destinations = "),
        ("10.20.0.2", "router", "not an IP address"),
        ("\"10.20.0.1\", \"10.20.0.2\"", "", "the list is empty"),
        ("wg0", "a/b", "interface = "),
        ("10.20.0.0/16", "10.10.0.0/16", "site"),
    ] {
        let refused = read(&BRANCH.replace(right, wrong)).unwrap_err();
        assert!(refused.contains(says), "{wrong}: {refused}");
    }
}

#[test]
fn a_probe_of_a_route_is_sent_by_the_witness() {
    let policy =
        read("\n[[probe]]\nname = \"whole-way\"\nroute = \"private-1\"\ntarget = \"10.10.3.10\"\n").unwrap();
    assert_eq!(policy.probes.last().unwrap().observers, [NodeId(3)]);
}

#[test]
fn the_table_of_a_transit_gateway_gets_advice() {
    let refused =
        parse_policy(Path::new("cluster.toml"), &EXAMPLE.replace("rtb-468f5222", "tgw-rtb-0a1b2c3d"))
            .unwrap_err();
    assert!(refused.to_string().contains("attached to the transit gateway"), "{refused}");
}

#[test]
fn a_probe_that_the_gateway_answers_itself_is_warned_of() {
    let probe = |keys| format!("\n[[probe]]\nname = \"own\"\npath = \"tunnel-1\"\n{keys}\n");
    for more in [
        probe("target = \"172.16.1.157\""),
        probe("target = \"169.254.9.2\"\nsource = \"169.254.9.2\""),
        BRANCH.replace("10.20.0.2", "172.16.1.157"),
    ] {
        let (_, warnings) = parse_policy(Path::new("cluster.toml"), &format!("{EXAMPLE}{more}")).unwrap();
        assert!(format!("{warnings:?}").contains("an address of the node that sends the probe"), "{more}");
    }
}

#[test]
fn a_further_probe_of_a_sites_path_is_sent_by_its_gateway() {
    let probe = "[[probe]]\nname = \"more\"\npath = \"branch-strongswan-2\"\ntarget = \"169.254.9.1\"\n";
    let policy = read(&format!("{BRANCH}{probe}")).unwrap();
    assert_eq!(policy.probes.iter().find(|it| it.id.as_str() == "more").unwrap().observers, [NodeId(2)]);
}

#[test]
fn a_site_has_limits_of_its_own() {
    let near = EXAMPLE.replace("\n[[path]]\n", "\n[[path]]\nmax_round_trip = '20ms'\n");
    let policy = crate::notify::read(&format!("{near}{BRANCH}max_loss = '10%'")).unwrap();
    let limits = policy.paths.last().unwrap().limits;
    assert_eq!((limits.max_loss_permille, limits.max_round_trip_ms), (Some(100), None));
    let refused = read(&format!("{BRANCH}max_loss = '50%'")).unwrap_err();
    assert_eq!(refused.matches("site.max_loss: 50% is not between").count(), 1, "{refused}");
}
