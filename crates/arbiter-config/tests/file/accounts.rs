//! Roles in other accounts, further interfaces, and tables by their tags.

use crate::notify::{EXAMPLE, read};
use std::collections::BTreeSet;

fn with_route(keys: &str) -> String {
    format!(
        "{EXAMPLE}\n[[route]]\nname = \"apps\"\ndestination = \"10.10.0.0/16\"\npaths = [\"tunnel-1\", \"tunnel-2\"]\n{keys}\n"
    )
}

const BY_TAGS: &str = "vpc = \"vpc-1\"\ntable_tags = [\"Name = private-*\"]";

#[test]
fn each_of_them_is_read_back() {
    let roles = EXAMPLE.replace("# role = \"arn", "role = \"arn").replace("# external_id", "external_id");
    for text in [roles, EXAMPLE.replace("# interface = \"eni", "interface = \"eni"), with_route(BY_TAGS)] {
        let policy = read(&text).unwrap_or_else(|refused| panic!("{refused}"));
        assert_eq!(read(&arbiter_config::render_policy(&policy)), Ok(policy));
    }
}

#[test]
fn found_tables_are_in_no_file_and_outlive_a_new_policy_for_the_same_destination() {
    let file = read(&with_route(BY_TAGS)).unwrap();
    // The first one has a route of its own.
    let in_force = file.clone().with_tables(|_| ["rtb-468f5222", "rtb-9"].map(String::from).into());
    assert_eq!(in_force.errors(), []);
    assert_eq!(in_force.tables_of(&"apps".into()), BTreeSet::from(["rtb-9".to_owned()]));
    assert_eq!(read(&arbiter_config::render_policy(&in_force)).as_ref(), Ok(&file));
    assert_eq!(file.completed_by(&in_force), in_force);
    let other = read(&with_route(&BY_TAGS.replace("private", "public"))).unwrap();
    assert_eq!(other.completed_by(&in_force).routes, in_force.routes);
    let elsewhere = read(&with_route(BY_TAGS).replace("10.10.0.0/16", "10.0.0.0/8")).unwrap();
    assert_eq!(elsewhere.clone().completed_by(&in_force), elsewhere);
}

#[test]
fn mistakes_are_found_with_their_keys() {
    for (keys, expected) in [
        ("table = \"rtb-1\"\nrole = \"admin\"", "route.role: this is not the ARN of an IAM role"),
        ("table = \"rtb-1\"\nexternal_id = \"vpn\"", "`role` is missing"),
        ("table_tags = [\"Name=a\"]", "`vpc` is missing"),
        ("vpc = \"vpc-1\"\ntable_tags = []", "route.table_tags: these tags can't select"),
        ("vpc = \"vpc-1\"\ntable_tags = [\"Tier\"]", "write `Tier=*`"),
        (&format!("{BY_TAGS}\ntable = \"rtb-1\""), "name the tables in one way"),
        (&format!("{BY_TAGS}\nrole = \"admin\""), "route.role: this is not the ARN of an IAM role"),
    ] {
        let refused = read(&with_route(keys)).unwrap_err();
        assert!(refused.contains(expected), "{refused}");
    }
}
