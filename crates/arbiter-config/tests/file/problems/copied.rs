//! Files that were copied from a web page, a document, a chat or a spreadsheet.

use super::{BASE, check};
use arbiter_config::{parse, parse_policy};
use std::path::Path;

/// Quotes, dashes, spaces, invisible and fullwidth characters.
const CHARACTERS: &str =
    "“a” „b“ ‘c’ «d» – — − \u{a0}\u{202f}\u{3000} \u{200b}\u{2060}\u{feff}\u{ad} １：［，。";

/// The complete output for a file.
fn said(text: &str) -> String {
    parse_policy(Path::new("f"), text).expect_err("the file has errors").to_string()
}

#[test]
fn outside_of_strings_the_wrong_character_is_named_with_its_place() {
    for (from, to, place, why) in [
        (
            "name = \"vpn\"",
            "name = “vpn” # the “main” one",
            "f:3:8",
            "`“` is not an ASCII character (U+201C)",
        ),
        ("name = \"vpn\"", "name = \"vpn”", "f:3:12", "`”` is not an ASCII character (U+201D)"),
        ("name = \"vpn\"", "name =\u{a0}\"vpn\"", "f:3:7", "the invisible character U+00A0"),
        ("id = 2", "id ＝ 2", "f:12:4", "`＝` is not an ASCII character (U+FF1D)"),
        ("id = 2", "id = 2\u{200b}", "f:12:7", "the invisible character U+200B"),
    ] {
        let refused = said(&BASE.replacen(from, to, 1));
        assert!(refused.starts_with(place) && refused.contains(why), "{to}: {refused}");
    }
}

#[test]
fn comments_and_free_text_can_have_any_character() {
    let meant = parse_policy(Path::new("f"), BASE).unwrap();
    let commented: String =
        BASE.lines().map(|line| format!("{line} # {CHARACTERS}\n# {CHARACTERS}\n")).collect();
    assert_eq!(parse_policy(Path::new("f"), &commented).unwrap(), meant);
    let name = format!("name = \"Büro {} x\"", &CHARACTERS[..20]);
    let (policy, warnings) =
        parse_policy(Path::new("f"), &BASE.replacen("name = \"vpn\"", &name, 1)).unwrap();
    assert!(policy.cluster.contains("“a”") && warnings.is_empty(), "{warnings:?}");
}

#[test]
fn spaces_and_invisible_characters_around_a_value_do_not_count() {
    let meant = parse(Path::new("f"), BASE, "witness").unwrap().config;
    for (before, after) in
        [("", "\u{a0}"), ("\u{200b}", "\u{202f}"), (" ", "\\t\u{feff}"), ("\u{3000}", "\u{2060}")]
    {
        let copied: String = BASE
            .lines()
            .map(|line| match line.split_once(" = \"") {
                // The name of the cluster can be any text.
                Some((key, value)) if !value.starts_with("vpn") => {
                    format!("{key} = \"{before}{}{after}\"\n", value.trim_end_matches('"'))
                }
                _ => line.replace("\"tunnel-1\"", &format!("\"{before}tunnel-1{after}\"")) + "\n",
            })
            .collect();
        assert_ne!(copied, BASE);
        let read =
            parse(Path::new("f"), &copied, "witness\u{a0}").unwrap_or_else(|refused| panic!("{refused}"));
        assert_eq!((read.config, read.warnings), (meant.clone(), vec![]));
    }
}

#[test]
fn inside_of_a_value_the_character_is_named() {
    check(
        r#"paths = ["tunnel-1", "tunnel-2"]"#,
        r#"paths = ["tunnel-1", "tunnel–2"]"#,
        r#"
f:43:29: error: route.paths: unknown path `tunnel–2`: `–` is not an ASCII character (U+2013)
    43 | paths = ["tunnel-1", "tunnel–2"]
       |                             ^
  help: write `tunnel-2`

1 error
"#,
    );
    for (from, to, code) in [
        ("\"10.0.2.1:7400\"", "\"10.0.2.1：7400\"", "U+FF1A"),
        ("\"10.10.0.0/16\"", "\"10.10.0.0/１6\"", "U+FF11"),
        ("\"10.10.0.0/16\"", "\"10.10.0.0\u{a0}/16\"", "U+00A0"),
        ("\"100ms\"\n[timing]", "\"100\u{200b}ms\"\n[timing]", "U+200B"),
        ("\"eni-1\"", "\"eni−1\"", "U+2212"),
    ] {
        assert!(BASE.contains(from), "{from}");
        let refused = parse(Path::new("f"), &BASE.replacen(from, to, 1), "witness").unwrap_err().to_string();
        assert!(refused.contains(code) && refused.contains("ASCII"), "{to}: {refused}");
    }
}

#[test]
fn a_letter_of_another_alphabet_is_named() {
    let text = BASE.replacen("\"tunnel-1\", ", "\"tunn\u{435}l-1\", ", 1);
    let refused = said(&text);
    let why = "f:43:15: error: route.paths: unknown path `tunn\u{435}l-1`: `\u{435}` is not an ASCII character (U+0435)";
    assert!(refused.starts_with(why) && refused.contains("help: write `tunnel-1`"), "{refused}");
}

#[test]
fn a_value_of_any_form_gets_a_warning() {
    check(
        r#"name = "vpn""#,
        "name = \"vpn\u{a0}\"",
        "
f:3:8: warning: cluster.name: `vpn<U+00A0>` is used as it is written, with its spaces or invisible characters
     3 | name = \"vpn\u{a0}\"
       |        ^^^^^^
  help: if that is not meant, type it again
",
    );
}

#[test]
fn a_text_that_is_no_configuration_is_refused_at_its_first_wrong_line() {
    for (text, why) in [
        (format!("```toml\n{BASE}```\n"), "f:1:"),
        (BASE.replacen("id = 2", "<<<<<<< HEAD\nid = 2\n=======\nid = 4\n>>>>>>> b", 1), "f:12:"),
        ("<!DOCTYPE html>\n<html>".to_owned(), "f:1:"),
        (BASE.replace('\n', "\r"), "carriage return"),
        ("\u{feff}\r\n".to_owned(), "f: error: the file is empty"),
        (format!("# Ours\n{BASE}").replace('\n', "\u{2028}"), "f: error: the file has only comments"),
    ] {
        let refused = said(&text);
        assert!(refused.contains(why), "{refused}");
    }
}
