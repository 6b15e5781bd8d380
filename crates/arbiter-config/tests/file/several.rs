//! One `[[route]]` for several tables and destinations.

use super::problems::{BASE, check};
use arbiter_config::{parse, parse_policy};
use std::path::Path;

/// Names, tables and destinations of the routes, after one change of the base.
fn routes(from: &str, to: &str) -> Vec<[String; 3]> {
    assert!(BASE.contains(from), "the base has no `{from}`");
    let text = BASE.replacen(from, to, 1);
    let (policy, _) = parse_policy(Path::new("f"), &text).unwrap_or_else(|refused| panic!("{refused}"));
    policy
        .routes
        .iter()
        .map(|route| [route.id.as_str(), route.table(), route.destination()].map(str::to_owned))
        .collect()
}

#[test]
fn each_pair_of_table_and_destination_gets_its_own_route_and_name() {
    let written = routes(
        "table = \"rtb-1\"\ndestination = \"10.10.0.0/16\"",
        "tables = [\"rtb-1\", \"rtb-3\"]\ndestinations = [\"10.10.0.0/16\", \"10.20.0.0/255.255.0.0\", \"2001:db8::/32\"]",
    );
    let expected = [
        ["private-1-rtb-1-10.10.0.0-16", "rtb-1", "10.10.0.0/16"],
        ["private-1-rtb-1-10.20.0.0-255.255.0.0", "rtb-1", "10.20.0.0/16"],
        ["private-1-rtb-1-2001-db8---32", "rtb-1", "2001:db8::/32"],
        ["private-1-rtb-3-10.10.0.0-16", "rtb-3", "10.10.0.0/16"],
    ];
    assert_eq!(written[..4], expected.map(|route| route.map(str::to_owned)));
    assert_eq!(written.len(), 6, "{written:?}");

    let one = routes("destination = \"10.10.0.0/16\"", "destinations = [\"10.10.0.0/16\"]");
    assert_eq!(one[0][0], "private-1-10.10.0.0-16", "a second destination will not rename the first");
}

#[test]
fn an_error_in_a_list_is_reported_once_with_its_position() {
    check(
        "table = \"rtb-1\"\ndestination = \"10.10.0.0/16\"",
        "tables = [\"rtb-1\", \"rtb-3\"]\ndestinations = [\"10.10.0.0/16\", \"10.20.0.1/16\"]",
        r#"
f:42:33: error: route.destinations: `10.20.0.1/16` has bits set beyond its prefix
    42 | destinations = ["10.10.0.0/16", "10.20.0.1/16"]
       |                                 ^^^^^^^^^^^^^^
  help: write `10.20.0.0/16`

1 error
"#,
    );
    check(
        "destination = \"10.10.0.0/16\"",
        "destinations = []",
        r#"
f:42:16: error: route.destinations: the list is empty
    42 | destinations = []
       |                ^^
  help: write `destinations = ["10.10.0.0/16"]`

1 error
"#,
    );
    check(
        "destination = \"10.10.0.0/16\"",
        "destination = \"10.10.0.0/16\"\ndestinations = [\"10.20.0.0/16\"]",
        r#"
f:43:16: error: route.destinations: a route has `destination` or `destinations`, not both
    43 | destinations = ["10.20.0.0/16"]
       |                ^^^^^^^^^^^^^^^^
  help: put all values into `destinations`

1 error
"#,
    );
    for written in ["[\"10.10.0.0/16\", \"10.20.0.0/16\"]", "\"10.10.0.0/16, 10.20.0.0/16\""] {
        let marks = "^".repeat(written.len());
        let expected = format!(
            "f:42:15: error: route.destination: `destination` takes only one value
    42 | destination = {written}
       |               {marks}
  help: write `destinations = [\"10.10.0.0/16\", \"10.20.0.0/16\"]`

1 error"
        );
        check("destination = \"10.10.0.0/16\"", &format!("destination = {written}"), &expected);
    }
}

#[test]
fn lists_that_would_make_a_million_routes_are_refused_at_once() {
    let list = |name: &str, item: &dyn Fn(usize) -> String| {
        format!(
            "{name} = [{}]",
            (0..1_000).map(|i| format!("\"{}\"", item(i))).collect::<Vec<_>>().join(", ")
        )
    };
    let tables = list("tables", &|i| format!("rtb-{i:x}"));
    let destinations = list("destinations", &|i| format!("10.{}.{}.0/24", i / 250, i % 250));
    let text = BASE.replacen(
        "table = \"rtb-1\"\ndestination = \"10.10.0.0/16\"",
        &format!("{tables}\n{destinations}"),
        1,
    );
    let refused = parse(Path::new("f"), &text, "witness").expect_err("core takes some thousand");
    assert!(refused.to_string().contains("too many") || refused.to_string().contains("at most"), "{refused}");
}
