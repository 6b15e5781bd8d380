//! Words and lists that are written as in other formats.

use super::BASE;
use arbiter_config::parse;
use std::path::Path;

/// The only error of the base after one change, without its position: the message and the help.
#[track_caller]
fn said(from: &str, to: &str) -> (String, String) {
    assert!(BASE.contains(from), "the base has no `{from}`");
    let refused = parse(Path::new("f"), &BASE.replacen(from, to, 1), "witness").expect_err(to);
    let [problem] = refused.problems.as_slice() else { panic!("{to}: {refused}") };
    (problem.message.clone(), problem.help.clone().unwrap_or_default())
}

#[test]
fn a_flag_in_other_words_gets_the_right_one() {
    let gateway = "node = \"gw-1\"\n";
    for (written, meant) in [
        ("yes", "true"),
        ("no", "false"),
        ("True", "true"),
        ("FALSE", "false"),
        ("on", "true"),
        ("off # not yet", "false"),
        ("\"yes\"", "true"),
        ("\"No\"", "false"),
        ("\"OFF\"", "false"),
        ("0", "false"),
        ("1", "true"),
    ] {
        let (message, help) = said(gateway, &format!("{gateway}remediate = {written}\n"));
        assert_eq!(help, format!("write `remediate = {meant}`"), "{written}: {message}");
    }
    let (message, help) = said(gateway, &format!("{gateway}remediate = \"never\"\n"));
    assert!(help.contains("`remediate = true` or `remediate = false`"), "{message} {help}");
}

#[test]
fn a_list_in_one_string_gets_its_items_back() {
    let list = r#"paths = ["tunnel-1", "tunnel-2"]"#;
    for written in [
        "\"tunnel-1, tunnel-2\"",
        "\"tunnel-1,tunnel-2\"",
        "\"tunnel-1 tunnel-2\"",
        "\"tunnel-1; tunnel-2\"",
        "[\"tunnel-1, tunnel-2\"]",
        "tunnel-1, tunnel-2",
        "[tunnel-1, tunnel-2]",
        "\"tunnel-1\", \"tunnel-2\"",
    ] {
        let (message, help) = said(list, &format!("paths = {written}"));
        assert_eq!(help, format!("write `{list}`"), "{written}: {message}");
    }
    assert_eq!(said(list, "paths = \"tunnel-1\"").1, "write `paths = [\"tunnel-1\"]`");
}

#[test]
fn a_text_without_quotes_gets_them() {
    for (from, to, meant) in [
        ("name = \"vpn\"", "name = vpn", "name = \"vpn\""),
        ("interval = \"100ms\"", "interval = 100ms", "interval = \"100ms\""),
        ("address = \"10.0.3.1:7400\"", "address = 10.0.3.1:7400", "address = \"10.0.3.1:7400\""),
        ("destination = \"10.10.0.0/16\"", "destination = 10.10.0.0/16", "destination = \"10.10.0.0/16\""),
    ] {
        let (message, help) = said(from, to);
        assert_eq!(help, format!("write `{meant}`"), "{message}");
    }
}

#[test]
fn an_address_that_can_t_exist_is_refused() {
    let address = r#"address = "10.0.3.1:7400""#;
    let long = format!("{}:7400", "a".repeat(64));
    for wrong in [
        "a b:7400",
        "10.0.3.300:7400",
        "10.0.3:7400",
        "-witness:7400",
        "witness-.internal:7400",
        "witness..internal:7400",
        "224.0.0.1:7400",
        "255.255.255.255:7400",
        "[ff02::1]:7400",
        "[fe80::1]:7400",
        &long,
    ] {
        let (message, _) = said(address, &format!("address = \"{wrong}\"\nlisten = \"10.0.3.1:7400\""));
        assert!(message.contains("is not a host and a port"), "{message}");
    }
}

#[test]
fn a_listening_address_works_as_written_or_is_refused() {
    let address = "address = \"10.0.3.1:7400\"\n";
    for key in ["listen", "http"] {
        for wrong in ["10.0.3.1:0", "224.0.0.1:7401", "[fe80::1]:7401", "255.255.255.255:7401"] {
            let (message, _) = said(address, &format!("{address}{key} = \"{wrong}\"\n"));
            assert!(message.contains("nobody can reach"), "{key} {message}");
        }
        for right in ["0.0.0.0:7401", "[::]:7401", "127.0.0.1:7401", "[fe80::1%2]:7401"] {
            let text = BASE.replacen(address, &format!("{address}{key} = \"{right}\"\n"), 1);
            parse(Path::new("f"), &text, "witness").unwrap_or_else(|refused| panic!("{refused}"));
        }
    }
}

#[test]
fn a_tilde_is_no_home_folder() {
    let address = "address = \"10.0.3.1:7400\"\n";
    for written in ["~/arbiter", "~", "~anna/arbiter", "$HOME/arbiter", "${HOME}/arbiter"] {
        let (message, help) = said(address, &format!("{address}data_dir = \"{written}\"\n"));
        assert!(message.contains("only a shell") && help.contains("whole path"), "{message} {help}");
    }
    let tls = "[tls]\nca = \"~/ca.crt\"\ncertificate = \"/node.crt\"\nkey = \"/node.key\"\n[log]";
    assert!(said("[log]", tls).0.contains("only a shell"));
    // A node that has used such a directory goes on.
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir_all(folder.path().join("~/arbiter")).unwrap();
    let text = BASE.replacen(address, &format!("{address}data_dir = \"~/arbiter\"\n"), 1);
    let loaded =
        parse(&folder.path().join("f"), &text, "witness").unwrap_or_else(|refused| panic!("{refused}"));
    assert_eq!(loaded.config.local.data_dir, folder.path().join("~/arbiter"));
    assert!(loaded.warnings[0].message.contains("only a shell"), "{:?}", loaded.warnings);
}
