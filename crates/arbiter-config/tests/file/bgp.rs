//! `[bgp]`.

#![expect(clippy::unwrap_used, reason = "what helps a test may panic as the test may")]

use arbiter_config::{Refused, parse_policy, render_policy, with_policy};
use arbiter_core::policy::Policy;
use std::path::Path;

const WITHOUT: &str = concat!(
    include_str!("../../../../cluster.example.toml"),
    include_str!("../../../../tests/reference/tunnel-1.toml"),
    include_str!("../../../../tests/reference/tunnel-2.toml")
);
const SECTION: &str = "\n[bgp]\nasn = 64512\npeer_asn = 65000\n";
const SESSION: &str =
    "\n[[probe]]\nname = \"bgp\"\nkind = \"bgp\"\ntarget = \"169.254.100.1\"\npath = \"tunnel-1\"\n";

fn read(text: &str) -> Result<Policy, Refused> {
    parse_policy(Path::new("cluster.toml"), text).map(|(policy, _)| policy)
}

fn with_bgp() -> Policy {
    read(&format!("{WITHOUT}{SECTION}")).unwrap()
}

#[test]
fn two_as_numbers_give_the_sessions_and_all_that_they_announce() {
    let policy = with_bgp();
    let routers = policy.paths.iter().map(|path| policy.bgp_session(&path.id).unwrap().target.to_string());
    assert_eq!(Vec::from_iter(routers), ["169.254.100.1", "169.254.200.1"]);
    assert_eq!(policy.bgp.as_ref().unwrap().networks[0].to_string(), "172.16.0.0/16");
    assert_eq!(policy.announced_subnets(&policy.routes[1])[0].to_string(), "172.16.4.0/24");
    assert_eq!(read(&render_policy(&policy)).unwrap(), policy);
}

#[test]
fn without_bgp_the_policy_has_no_subnets() {
    assert!(read(WITHOUT).unwrap().routes.iter().all(|route| route.subnets.is_empty()));
}

#[test]
fn the_file_of_a_host_gets_bgp_and_loses_it_and_keeps_its_subnets() {
    let path = Path::new("cluster.toml");
    let on = with_policy(path, WITHOUT, &with_bgp()).unwrap();
    for text in [on, format!("{WITHOUT}{SECTION}")] {
        let off = with_policy(path, &text, &read(WITHOUT).unwrap()).unwrap();
        assert_eq!(read(&format!("{off}{SECTION}")).unwrap(), with_bgp());
    }
}

#[test]
fn each_mistake_is_named() {
    for (more, message) in [
        (SECTION.replace("65000", "64512"), "the same AS number"),
        (SECTION.replace("65000", "23456"), "is reserved"),
        (format!("{SECTION}networks = [\"172.17.0.0/16\"]"), "is in none of the networks"),
        (format!("{SECTION}networks = [\"0.0.0.0/0\"]"), "no default route"),
        (format!("{SECTION}secret = \"../node.psk\""), "without a directory"),
        (SESSION.to_owned(), "there is no `[bgp]`"),
        (format!("{SECTION}{SESSION}"), "`tunnel-2` has no BGP session"),
        (format!("{SECTION}{SESSION}interface = \"ipsec1\""), "can't be bound"),
    ] {
        let said = read(&format!("{WITHOUT}{more}")).unwrap_err().to_string();
        assert!(said.contains(message), "{more}\n{said}");
    }
}
