use super::*;

const EXAMPLE: &str = include_str!("../../../../cluster.example.toml");

/// Tables in braces, dotted keys, a table with two routes, and no line end at the end.
const SHORT: &str = r#"version = 1
cluster = {name = "vpn", mode = "observe", profile = "fast"}
timing.freeze_moves = 7 # for tests
notify = []
node = [
  {id = 1, name = "a", zone = "a", address = "127.0.0.1:7400"}, # the first
  {id = 2, name = "b", zone = "b", address = "127.0.0.2:7400"},
  {id = 3, name = "c", zone = "c", address = "127.0.0.3:7400"},
]
gateway = [
  {name = "a", node = "a", zone = "a", interface = "eni-00000001"},
  {name = "b", node = "b", zone = "b", interface = "eni-00000002"}
]
path = [{name = "one", gateway = "a"}, {name = "two", gateway = "b"}]
probe = [
  {name = "one", path = "one", target = "169.254.100.1"},
  {name = "two", path = "two", target = "169.254.200.1"},
  {name = "a", gateway = "a", target = "172.16.1.1"},
  {name = "b", gateway = "b", target = "172.16.2.1"}
]

# Büro
[[route]]
name = "office"
tables = ["rtb-00000001", "rtb-00000002"]
destination = "10.10.0.0/16"
paths = ["one", "two"]"#;

fn policy_of(text: &str) -> Policy {
    parse_policy(Path::new("cluster.toml"), text).unwrap_or_else(|refused| panic!("{refused}")).0
}

fn updated(text: &str, change: impl Fn(&mut Policy)) -> Result<String, String> {
    let mut policy = policy_of(text);
    change(&mut policy);
    with_policy(Path::new("cluster.toml"), text, &policy)
}

#[test]
fn only_the_values_that_differ_are_changed() {
    for (text, old, new) in [
        (EXAMPLE, "failback_after = \"30s\"", "failback_after = \"45s\""),
        (EXAMPLE, "target = \"169.254.200.1\"\n", "target = \"169.254.200.5\"\nrise = 5\n"),
        (SHORT, "# for tests\n", "# for tests\ntiming.drift_repairs = 5\n"),
        (SHORT, "\"169.254.100.1\"}", "\"169.254.100.1\", rise = 5}"),
        (SHORT, "[\"one\", \"two\"]", "[\"two\", \"one\"]"),
    ] {
        let expected = text.replacen(old, new, 1);
        assert_ne!(expected, text);
        let found = updated(text, |policy| *policy = policy_of(&expected)).unwrap();
        assert_eq!(found.trim_end(), expected.trim_end());
    }
}

#[test]
fn tables_are_added_removed_and_reordered_in_every_form() {
    let changes: [fn(&mut Policy); 9] = [
        |policy| policy.routes.reverse(),
        |policy| policy.nodes.reverse(),
        |policy| policy.routes.truncate(1),
        |policy| policy.routes.iter_mut().for_each(|route| route.importance = 7),
        |policy| policy.routes[0].set_table("rtb-00000009"),
        |policy| policy.probes[3].id.0.push('x'),
        |policy| policy.probes.iter_mut().for_each(|probe| probe.id.0.push('x')),
        |policy| policy.remediation.attempts = 2,
        |policy| {
            let receiver = "[[notify]]\nname = \"a\"\nkind = \"command\"\ncommand = ['tell', '\"] [tls] #']";
            policy.receivers = policy_of(&format!("{}{receiver}", render_policy(policy))).receivers;
        },
    ];
    for text in [SHORT, &SHORT.replace('\n', "\r\n"), EXAMPLE] {
        let first = policy_of(text);
        for (number, change) in changes.iter().enumerate() {
            let mut wanted = first.clone();
            change(&mut wanted);
            let there = updated(text, change).unwrap_or_else(|why| panic!("{number}: {why}"));
            assert_eq!(policy_of(&there), wanted, "{number}");
            let back = updated(&there, |policy| *policy = first.clone()).unwrap();
            assert_eq!(policy_of(&back), first, "{number}");
            for comment in ["# Büro", "# the first", "# The route's name.", "# The witness"] {
                assert_eq!(back.contains(comment), text.contains(comment), "{number}: {back}");
            }
        }
    }
}

#[test]
fn line_ends_and_a_byte_order_mark_stay() {
    let of_windows = |text: &str| format!("\u{feff}{}", text.replace('\n', "\r\n"));
    let change = |policy: &mut Policy| policy.probes[3].id.0.push('x');
    assert_eq!(
        updated(&of_windows(EXAMPLE), change).unwrap(),
        of_windows(&updated(EXAMPLE, change).unwrap())
    );
}

#[test]
fn a_comment_goes_with_its_table_or_line_and_a_heading_stays() {
    let [a, b] = ["a", "b"].map(|name| format!("[[t]]\nname = \"{name}\"\n"));
    let (key, last) = ("x = 1 # About x,\n      # continued.\n", "x = 1\n");
    let (first, second) = (format!("# About a.\n{a}# y = 2\n{key}"), format!("# About b.\n{b}"));
    let file = |tables: &str| format!("version = 1\n\n# Heading\n\n{tables}\n# End\n");
    for (wanted, expected) in [
        (format!("{b}{a}{last}"), format!("{second}\n{first}")),
        (b.clone(), second.clone()),
        (format!("{a}{b}"), format!("{}\n{second}", first.replace(key, ""))),
        (format!("{a}{last}z = 3\n{b}"), format!("{first}z = 3\n\n{second}")),
    ] {
        let found = changed(&file(&format!("{first}\n{second}")), &format!("{a}{last}{b}"), &wanted);
        assert_eq!(found.unwrap(), file(&expected));
    }
}

#[test]
fn an_inner_table_moves_with_its_node() {
    let address = "address = \"172.16.5.10:7400\"\n";
    let with_reach = format!("{address}[node.reach]\nstrongswan-1 = \"172.16.9.9:7400\"\n");
    let found = updated(&EXAMPLE.replace(address, &with_reach), |policy| policy.nodes.reverse());
    assert!(found.unwrap().contains(&with_reach));
}

#[test]
fn an_instance_that_the_leader_has_found_is_not_written() {
    assert_eq!(updated(SHORT, |policy| policy.gateways[0].instance = "i-00000001".into()).unwrap(), SHORT);
}

#[test]
fn a_policy_does_not_decide_whether_a_node_starts_or_what_it_may_do() {
    let why = |change: fn(&mut Policy)| updated(SHORT, change).unwrap_err();
    assert!(why(|policy| policy.cluster.push('x')).contains("another cluster"));
    assert!(why(|policy| policy.nodes[2].name.push('x')).contains("other nodes"));
    assert!(why(|policy| policy.linux = Some(Default::default())).contains("[linux]"));
    assert!(why(|policy| policy.routes[0].follows = Some("far".into())).contains("would have errors"));
}
