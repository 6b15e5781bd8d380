//! The time and the output for a file with very many problems grow only with its length.

use super::problems::BASE;
use arbiter_config::{Refused, parse_policy};
use arbiter_core::policy::Level;
use std::path::Path;

fn refused(text: &str) -> Refused {
    parse_policy(Path::new("cluster.toml"), text).expect_err("it is nothing but problems")
}

#[test]
fn a_very_long_line_is_not_repeated_for_each_problem() {
    let text = format!("version = 1\nroute = [{}]\n", "{},".repeat(20_000));
    let refused = refused(&text);
    let words = refused.to_string();
    assert!(refused.problems.len() < 2_000 && words.len() < 1_000_000, "{} bytes of words", words.len());
    assert!(words.contains("there are 1000 or more errors"), "{}", &words[words.len() - 500..]);
    assert!(words.contains("20000 tables are too many"), "what was not read is said");
}

#[test]
fn a_file_with_too_many_errors_is_refused() {
    let warnings = refused("").problems.iter().filter(|it| it.level == Level::Warning).count();
    let keys: String = (0..5_000).map(|key| format!("unknown_{key} = 1\n")).collect();
    let refused = refused(&keys);
    let errors = refused.problems.iter().filter(|it| it.level == Level::Error).count();
    assert!(errors == 1_000 && warnings < 1_000, "{errors} errors");
}

#[test]
fn a_very_long_list_is_not_read_to_its_end() {
    let observers = "\"x\",".repeat(50_000);
    let text = format!("version = 1\n[[probe]]\nname = \"p\"\nobservers = [{observers}]\n");
    let refused = refused(&text);
    assert!(refused.to_string().contains("50000 entries are too many"), "{refused}");
}

/// While a text is parsed, each comment and each value takes much more memory than its own length.
#[test]
fn a_text_with_far_too_many_parts_is_refused_before_it_is_parsed() {
    for flood in ["#\n", "\n", "1,"] {
        let text = format!("version = 1\n{}", flood.repeat(2_000_000));
        let words = refused(&text).to_string();
        assert!(
            words.contains("than the largest possible cluster needs"),
            "{}",
            &words[..words.len().min(500)]
        );
    }
}

#[test]
fn a_policy_that_does_not_fit_into_the_log_is_refused() {
    // The names and the numbers are within their bounds.
    let name = |what: &str, i: usize| format!("{what}-{i:0width$}", width = 63 - what.len());
    let path = |i| {
        let name = name("line", i);
        let observers = r#"["gw-1", "gw-2", "witness"]"#;
        format!("[[path]]\nname = \"{name}\"\ntarget = \"tgw-{i:017x}\"\nobservers = {observers}\n")
    };
    let probe = |i| {
        let (path, name) = (name("line", i % 1_900), name("probe", i));
        let target = format!("target = \"169.254.7.7\"\nkind = \"tcp\"\nport = {}", i + 1);
        format!("[[probe]]\nname = \"{name}\"\npath = \"{path}\"\n{target}\n")
    };
    let route = |i: usize| {
        let paths: Vec<String> = (0..16).map(|k| name("line", (i + k) % 1_900)).collect();
        let (name, paths) = (name("route", i), paths.join("\", \""));
        let leads = format!("table = \"rtb-{i:017x}\"\ndestination = \"10.10.0.0/16\"");
        format!("[[route]]\nname = \"{name}\"\n{leads}\npaths = [\"{paths}\"]\n")
    };
    let more = (0..1_900).map(path).chain((0..1_990).map(route)).chain((0..4_990).map(probe));
    let refused = refused(&(BASE.to_owned() + &more.collect::<String>()));
    let errors: Vec<_> = refused.problems.iter().filter(|it| it.level == Level::Error).collect();
    let [error] = errors.as_slice() else { panic!("{refused}") };
    assert!(error.message.contains("too large for the log of the nodes"), "{error}");
}
