//! `cluster.example.toml` is valid for each of its nodes, causes no warning, and uses the defaults.

use crate::policies;
use arbiter_config::{Config, Key, LogFormat, Seed, load, sections};
use arbiter_core::command::Mode;
use arbiter_core::ids::NodeId;
use arbiter_core::policy::{ProbeKind, Timing};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

const EXAMPLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../cluster.example.toml");

fn loaded(node: &str) -> Config {
    let loaded = load(Path::new(EXAMPLE), node).unwrap_or_else(|refused| panic!("{refused}"));
    assert_eq!(loaded.warnings, []);
    loaded.config
}

#[test]
fn each_node_finds_itself_and_its_peers() {
    let addresses = [
        ("strongswan-1", "172.16.1.157:7400"),
        ("strongswan-2", "172.16.2.126:7400"),
        ("witness", "172.16.5.10:7400"),
    ];
    for (i, (name, address)) in addresses.into_iter().enumerate() {
        let local = loaded(name).local;
        assert_eq!((local.id, local.name.as_str()), (NodeId(i as u64 + 1), name));
        assert_eq!((local.address.as_str(), local.listen), (address, address.parse().unwrap()));
        assert_eq!(local.data_dir, PathBuf::from("/var/lib/route-arbiter"));
        let others = (1..).map(NodeId).zip(addresses.map(|(_, address)| address.to_owned()));
        assert_eq!(local.peers, others.filter(|(id, _)| *id != local.id).collect::<BTreeMap<_, _>>());
        assert_eq!((local.log.format, local.log.filter.as_str()), (LogFormat::Text, "info,openraft=off"));
        assert_eq!((local.ec2.endpoint, local.ec2.region), (None, None));
    }
}

#[test]
fn the_status_pages_of_other_nodes_are_known_if_this_host_can_reach_them() {
    let text = std::fs::read_to_string(EXAMPLE).unwrap();
    let mut https = ["172.16.1.157:7480", "0.0.0.0:7481", "127.0.0.1:7480"].into_iter();
    let with_http = |line: &str| match line.starts_with("address") {
        true => format!("http = \"{}\"\n{line}\n", https.next().unwrap()),
        false => format!("{line}\n"),
    };
    let text: String = text.lines().map(with_http).collect();
    let pages =
        |node| arbiter_config::parse(Path::new("/x/cluster.toml"), &text, node).unwrap().config.local.pages;
    let [one, two] = [("strongswan-1", "172.16.1.157:7480"), ("strongswan-2", "172.16.2.126:7481")]
        .map(|(name, place)| (name.to_owned(), place.to_owned()));
    assert_eq!(pages("witness"), [one.clone(), two.clone()].into());
    assert_eq!(pages("strongswan-1"), [two].into());
    assert_eq!(pages("strongswan-2"), [one].into());
}

#[test]
fn the_fast_profile_changes_only_keys_that_are_not_in_the_file() {
    let text = std::fs::read_to_string(EXAMPLE).unwrap();
    let fast = text.replace("# profile = \"fast\"", "profile = \"fast\"");
    // The example contains the normal defaults.
    let spelled = ["heartbeat_interval", "report_interval", "report_stale_after"];
    let left_out: String = fast
        .lines()
        .filter(|line| !spelled.iter().any(|key| line.starts_with(key)))
        .map(|line| format!("{line}\n"))
        .collect();
    let loaded =
        |text: &str| arbiter_config::parse(Path::new("cluster.toml"), text, "witness").unwrap().config;
    let config = loaded(&left_out);
    assert_eq!((config.raft.heartbeat_interval_ms, config.policy.timing.report_stale_after_ms), (100, 120));
    let numbers =
        |config: &Config, i: usize| (config.policy.probes[i].interval_ms, config.policy.probes[i].fall);
    assert_eq!((numbers(&config, 0), numbers(&config, 1)), ((20, 2), (20, 4)), "the first names its `fall`");
    assert_eq!(loaded(&fast).policy.timing, Timing::default());
}

#[test]
fn a_bfd_session_has_times_of_its_own_and_is_read_back() {
    let text = std::fs::read_to_string(EXAMPLE).unwrap();
    let read = |text: &str, more: &str| {
        let path = Path::new("cluster.toml");
        let bfd =
            "\n[[probe]]\nname = \"bfd\"\npath = \"tunnel-1\"\nkind = \"bfd\"\ntarget = \"169.254.100.1\"\n";
        let policy =
            arbiter_config::parse(path, &format!("{text}{bfd}{more}"), "witness").unwrap().config.policy;
        let (again, _) = arbiter_config::parse_policy(path, &arbiter_config::render_policy(&policy)).unwrap();
        assert_eq!(again, policy);
        let probe = policy.probes.last().unwrap();
        (probe.kind.clone(), probe.interval_ms, probe.fall)
    };
    assert_eq!(read(&text, ""), (ProbeKind::Bfd, 50, 5));
    assert_eq!(read(&text, "interval = \"300ms\"\nfall = 6\n"), (ProbeKind::Bfd, 300, 6));
    let fast = text.replace("# profile = \"fast\"", "profile = \"fast\"");
    assert_eq!(read(&fast, ""), (ProbeKind::Bfd, 50, 4));
}

/// One probe of the example has all numbers, and the others use the defaults. The result must be the same.
#[test]
fn it_is_the_reference_case() {
    assert_eq!(loaded("witness").policy, policies::reference());
}

/// A key as an example shows it.
#[derive(Debug)]
struct Shown {
    header: String,
    key: String,
    value: String,
    comment: String,
    /// Whether the line is only a comment.
    is_off: bool,
}

fn shown() -> Vec<Shown> {
    let site = include_str!("../../../../deploy/site.example.toml");
    let text = std::fs::read_to_string(EXAMPLE).expect("the example") + site + crate::addresses::ONE_TUNNEL;
    let (mut header, mut shown) = (String::new(), Vec::<Shown>::new());
    for line in text.lines() {
        let code = line.strip_prefix("# ").unwrap_or(line);
        let (code, comment) = code.split_once('#').unwrap_or((code, ""));
        if code.starts_with('[') {
            code.trim().clone_into(&mut header);
        } else if code.trim().is_empty() {
            // The comment of the line before goes on.
            shown.iter_mut().last().into_iter().for_each(|last| last.comment += comment);
        } else if let Some((key, value)) = code.split_once(" = ").filter(|(key, _)| !key.contains(' ')) {
            let [key, value, comment] = [key, value, comment].map(|text| text.trim().to_owned());
            shown.push(Shown { header: header.clone(), key, value, comment, is_off: line.starts_with('#') });
        }
    }
    shown
}

/// The default of a key, if it is a value and not a rule.
fn default(key: &Key) -> Option<String> {
    let default = key.default().split('`').nth(1)?.to_owned();
    toml::from_str::<toml::Table>(&format!("x = {default}")).is_ok().then_some(default)
}

#[test]
fn the_examples_explain_every_key_and_say_which_are_required() {
    let shown = shown();
    for section in sections() {
        for key in &section.keys {
            let place = format!("{} {}", section.header, key.name);
            let of_key = |it: &&Shown| it.header == section.header && it.key == key.name;
            let Some(first) = shown.iter().find(of_key) else { panic!("{place} is not explained") };
            if key.default() == "required" {
                assert!(first.comment.contains("Required."), "{place}: {first:?}");
            } else if first.comment.contains("Required") {
                assert!(key.default().contains("required"), "{place}: {first:?}");
            }
            if let Some(default) = default(key).filter(|_| !first.is_off) {
                assert_eq!(first.value, default, "{place}");
            }
        }
    }
}

#[test]
fn keys_with_a_default_can_be_left_out() {
    let text = std::fs::read_to_string(EXAMPLE).expect("the example");
    let (mut header, mut sparse) = ("", String::new());
    for line in text.lines() {
        let code = line.split('#').next().unwrap_or_default().trim();
        header = if code.starts_with('[') { code } else { header };
        let name = code.split(" = ").next().unwrap_or_default();
        let sections = sections();
        let keys =
            sections.iter().filter(|section| section.header == header).flat_map(|section| &section.keys);
        if !keys.into_iter().any(|key| key.name == name && default(key).is_some()) {
            sparse += &format!("{code}\n");
        }
    }
    assert!(!sparse.contains("interval") && sparse.contains("[timing]"), "{sparse}");
    let sparse = arbiter_config::parse(Path::new(EXAMPLE), &sparse, "strongswan-1")
        .unwrap_or_else(|it| panic!("{it}"));
    assert_eq!(sparse.config, loaded("strongswan-1"));
}

#[test]
fn the_mode_of_a_new_cluster_can_be_act_or_observe() {
    let text = std::fs::read_to_string(EXAMPLE).expect("the example");
    let with = |mode: &str| text.replace("mode = \"act\"", &format!("mode = \"{mode}\""));
    let read = |text: &str| arbiter_config::parse(Path::new(EXAMPLE), text, "witness");
    assert_eq!(read(&with("observe")).unwrap().config.seed, Seed { mode: Mode::Observe });
    let refused = read(&with("watch")).unwrap_err().to_string();
    assert!(refused.contains("mode") && refused.contains("observe"), "{refused}");
    let (policy, _) = arbiter_config::parse_policy(Path::new(EXAMPLE), &with("observe")).unwrap();
    assert_eq!(
        policy,
        policies::reference(),
        "it is no part of the policy: a later `policy apply` leaves it"
    );
}

#[test]
fn the_status_port_is_as_the_example_says() {
    assert_eq!(loaded("strongswan-1").local.http, None);
    let text = std::fs::read_to_string(EXAMPLE).expect("the example").replace("# http = ", "http = ");
    let on =
        arbiter_config::parse(Path::new(EXAMPLE), &text, "strongswan-1").unwrap_or_else(|it| panic!("{it}"));
    assert_eq!(on.config.local.http, Some("127.0.0.1:7480".parse().unwrap()));
}

#[test]
fn failback_can_be_switched_off() {
    let path = std::path::Path::new("cluster.toml");
    let read = |text: &str| arbiter_config::parse_policy(path, text).unwrap().0;
    let example = include_str!("../../../../cluster.example.toml");
    let manual = read(&example.replace("failback = true", "failback = false"));
    assert!(manual.manual_failback && !read(example).manual_failback);
    assert_eq!(read(&arbiter_config::with_policy(path, example, &manual).unwrap()), manual);
}

#[test]
fn a_ping_that_becomes_a_tcp_probe_slows_down_or_gets_a_warning() {
    let example = std::fs::read_to_string(EXAMPLE).unwrap();
    let tcp =
        example.replacen("kind = \"icmp\"", "kind = \"tcp\"", 1).replacen("# port = 22", "port = 22", 1);
    let tcp =
        tcp.replacen("\nsize =", "\n# size =", 1).replacen("\ndont_fragment =", "\n# dont_fragment =", 1);
    let read = |text: &str| {
        let (policy, warnings) = arbiter_config::parse_new_policy(Path::new(EXAMPLE), text).unwrap();
        let warnings: Vec<String> = warnings.into_iter().map(|warning| warning.message).collect();
        (policy.probes[0].interval_ms, policy.probes[1].interval_ms, warnings.concat())
    };

    assert_eq!(read(&tcp), (1_000, 100, String::new()));
    assert_eq!(read(&tcp.replace("# profile = \"fast\"", "profile = \"fast\"")).0, 1_000);
    let warning = "this makes 10 TCP handshakes a second with port 22, and 50 after a loss";
    assert_eq!(
        read(&tcp.replacen("# interval = \"100ms\"", "interval = \"100ms\"", 1)),
        (100, 100, warning.to_owned())
    );
}

#[test]
fn a_node_behind_a_route_of_the_policy_gets_a_warning() {
    let example = std::fs::read_to_string(EXAMPLE).unwrap();
    let warnings = |text: &str| arbiter_config::parse(Path::new(EXAMPLE), text, "witness").unwrap().warnings;

    let at_site = warnings(&example.replace("172.16.5.10:7400", "10.10.5.10:7400"));
    assert!(
        at_site.len() == 1 && at_site[0].to_string().contains("address = \"10.10.5.10:7400\""),
        "{at_site:?}"
    );
    assert_eq!(warnings(&example.replace("10.10.0.0/16", "172.16.0.0/12")), []);
}
