//! `max_loss` and `max_round_trip`.

use crate::notify::read;
use arbiter_config::{parse_policy, render_policy, with_policy};
use arbiter_core::policy::LineLimits;
use std::path::Path;

const EXAMPLE: &str = include_str!("../../../../cluster.example.toml");

/// The example with these keys in its first path.
fn with(keys: &str) -> String {
    EXAMPLE.replacen("\n[[path]]\n", &format!("\n[[path]]\n{keys}\n"), 1)
}

#[test]
fn limits_are_read_and_written_and_defaults_are_left_out() {
    let (file, usual) = (Path::new("cluster.toml"), read(EXAMPLE).unwrap());
    for (keys, max_loss_permille, max_round_trip_ms) in [
        ("", Some(60), None),
        ("max_loss = '6 %'\nmax_round_trip = 'off'", Some(60), None),
        ("max_loss = '2.5%'", Some(25), None),
        ("max_loss = '20.0%'", Some(200), None),
        ("max_loss = 'Off'\nmax_round_trip = '80ms'", None, Some(80)),
    ] {
        let limits = LineLimits { max_loss_permille, max_round_trip_ms };
        let (policy, warnings) = parse_policy(file, &with(keys)).unwrap();
        assert_eq!((policy.paths[0].limits, warnings), (limits, vec![]), "{keys}");
        let rendered = render_policy(&policy);
        assert_eq!(rendered.contains("\nmax_"), !limits.is_default(), "{keys}");
        assert_eq!(read(&rendered).unwrap(), policy);
        assert_eq!(read(&with_policy(file, EXAMPLE, &policy).unwrap()).unwrap(), policy);
        assert_eq!(read(&with_policy(file, &with(keys), &usual).unwrap()).unwrap(), usual);
    }
}

#[test]
fn what_people_type_instead_gets_a_correction() {
    for (keys, expected) in [
        ("max_loss = 6", r#"write `max_loss = "6%"`"#),
        ("max_loss = 0.06", r#"write `max_loss = "6%"`"#),
        ("max_loss = '6,5%'", r#"write `max_loss = "6.5%"`"#),
        ("max_loss = false", r#"write `max_loss = "off"`"#),
        ("max_loss = 'none'", r#"write `max_loss = "off"`"#),
        ("max_loss = '0%'", "path.max_loss: 0% is not between 1% and 20%"),
        ("max_loss = '100%'", r#"for no limit, write `"off"`"#),
        ("max_loss = '6.25%'", "at most one decimal"),
        ("max_loss = '-6%'", "is not a percentage"),
        ("max_loss = '99999999999%'", "is not a percentage"),
        ("max_round_trip = 80", r#"write `"80ms"`"#),
        ("max_round_trip = 0", r#"write `max_round_trip = "off"`"#),
        ("max_round_trip = '0ms'", "is not between 1ms and 1m"),
    ] {
        let refused = read(&with(keys)).unwrap_err();
        assert!(refused.contains(expected), "{keys}: {refused}");
    }
}
