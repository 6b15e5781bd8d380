//! `[[notify]]`.

use arbiter_core::health::Severity;
use arbiter_core::policy::{Policy, ReceiverKind};
use std::path::Path;

pub const EXAMPLE: &str = include_str!("../../../../cluster.example.toml");

pub fn read(text: &str) -> Result<Policy, String> {
    let read = arbiter_config::parse_policy(Path::new("cluster.toml"), text);
    read.map(|(policy, _)| policy).map_err(|refused| refused.to_string())
}

/// The example with its receivers turned on.
#[test]
fn the_receivers_of_the_example_are_valid_and_are_read_back() {
    let (before, rest) = EXAMPLE.split_once("# [[notify]]").expect("the example has receivers");
    let (receivers, after) = rest.split_once("# --- Detours").expect("the next section");
    let receivers = format!("# [[notify]]{receivers}").replace("# [[", "[[").replace("\n# ", "\n");
    let policy = read(&format!("{before}{receivers}# {after}")).unwrap_or_else(|refused| panic!("{refused}"));
    let kinds: Vec<_> = policy.receivers.iter().map(|receiver| receiver.kind).collect();
    assert_eq!(kinds, [ReceiverKind::Slack, ReceiverKind::Webhook, ReceiverKind::Sns, ReceiverKind::Command]);
    assert_eq!(policy.receivers[0].urgency, Severity::Warning);
    assert_eq!(read(&arbiter_config::render_policy(&policy)).as_ref(), Ok(&policy));
}

#[test]
fn mistakes_are_found_with_their_lines() {
    let with =
        |receiver: &str| read(&format!("{EXAMPLE}\n[[notify]]\nname = \"a\"\n{receiver}\n")).unwrap_err();
    for (receiver, expected) in [
        (
            "url = \"https://example.org/\"\ntemplate = \"{text}\"",
            "notify.template: the template is not valid JSON",
        ),
        ("kind = \"slak\"\nsecret = \"a\"", "notify.kind: unknown kind `slak`"),
        ("kind = \"slack\"", "notify.secret: `secret` is missing"),
        ("url = \"https://example.org/\"\nurgency = \"info\"", "notify.urgency: unknown urgency `info`"),
    ] {
        let refused = with(receiver);
        assert!(refused.contains(expected), "{refused}");
    }
}
