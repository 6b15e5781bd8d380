//! `policy`: each test uses the example file with a small change.

use crate::fake::{Fake, Play, Say};
use crate::run::{Ran, against, bare, command, ran};
use crate::{golden, scenes};
use arbiter_proto::v1::operate_request::Operation;
use arbiter_proto::v1::{
    Answered, Event, GetPolicyReply, OperateReply, OperationKind, PreviewReply, PreviewStep,
};
use std::path::Path;
use tempfile::TempDir;
use tonic::Status;

fn example() -> String {
    std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../cluster.example.toml")).unwrap()
}

/// The active policy is version 4, the same as the example.
fn fake() -> Fake {
    let (policy, _) = arbiter_config::parse_policy(Path::new("example"), &example()).unwrap();
    let toml = arbiter_config::render_policy(&policy);
    let mut history = scenes::history();
    let operated = |index, subject: &str, summary: &str| Event {
        index,
        epoch: 17,
        wall_ms: scenes::NOW - 90_000,
        kind: "operated".into(),
        subject: subject.into(),
        summary: summary.into(),
        actor: "bob@bastion".into(),
        operation: summary.starts_with("replace ").then_some(OperationKind::ReplaceGateway.into()),
        ..Event::default()
    };
    let replaced = "replace with instance i-0abc, interface eni-0def: policy version 3";
    history.events.push(operated(417, "strongswan-1", replaced));
    history.events.push(operated(418, "strongswan-1", "drain: replace the disk"));
    history.events.push(Event {
        index: 420,
        epoch: 17,
        wall_ms: scenes::NOW - 60_000,
        kind: "policy-applied".into(),
        summary: "policy version 4".into(),
        actor: "anna@bastion".into(),
        ..Event::default()
    });
    let applied = OperateReply {
        answered: scenes::linearizable(),
        index: 432,
        accepted: true,
        ..OperateReply::default()
    };
    Fake::start(Play {
        get_policy: vec![Say::This(GetPolicyReply {
            answered: scenes::linearizable(),
            version: 4,
            toml,
            ..Default::default()
        })],
        operate: vec![Say::This(applied)],
        history: vec![Say::This(history)],
        preview: vec![Say::This(PreviewReply {
            answered: scenes::linearizable(),
            accepted: true,
            follows: vec![PreviewStep {
                subject: "private-1".into(),
                action: "private-1: tunnel-1 → tunnel-2 (eni-2d75e606)".into(),
                from: "tunnel-1".into(),
                cause: "failback".into(),
                reasons: vec!["tunnel-2 is preferred, and Up for longer than 30.0s".into()],
            }],
            ..PreviewReply::default()
        })],
        ..Play::default()
    })
}

/// A directory with a `new.toml`.
fn folder(text: &str) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("new.toml"), text).unwrap();
    folder
}

fn edited() -> String {
    let text =
        example().replacen("paths = [\"tunnel-1\", \"tunnel-2\"]", "paths = [\"tunnel-2\", \"tunnel-1\"]", 1);
    assert_ne!(text, example());
    text.replacen("name = \"vpn\"", "name = \"vpn-2\"", 1)
}

fn with(fake: &Fake, text: &str, words: &[&str]) -> Ran {
    let folder = folder(text);
    let mut command = command(words);
    let output = command.env("ARBITER_ENDPOINT", &fake.address).current_dir(&folder).output().unwrap();
    ran(&output, &[&fake.address])
}

fn both(name: &str, mut run: impl FnMut(&str) -> Ran) -> i32 {
    let mut code = 0;
    for (output, extension) in [("table", "txt"), ("json", "json")] {
        let ran = run(output);
        code = ran.code;
        golden::check(&format!("policy/{name}.{extension}"), &ran.transcript());
    }
    code
}

#[test]
fn the_output_of_show_is_a_file_without_differences() {
    let fake = fake();
    assert_eq!(both("show", |output| against(&[&fake], &["policy", "show", "-o", output])), 0);
    let shown = against(&[&fake], &["policy", "show"]).out;
    let code = both("diff-same", |output| with(&fake, &shown, &["policy", "diff", "new.toml", "-o", output]));
    assert_eq!(code, 0);
}

#[test]
fn a_diff_lists_each_key_and_ends_with_1() {
    let fake = fake();
    let code = both("diff", |output| with(&fake, &edited(), &["policy", "diff", "new.toml", "-o", output]));
    assert_eq!(code, 1);
}

#[test]
fn a_failed_diff_never_ends_with_1() {
    let folder = folder(&edited());
    let file = folder.path().join("new.toml").display().to_string();
    let unreachable = bare(&["policy", "diff", &file, "--endpoint", "127.0.0.1:1"]);
    assert_eq!(unreachable.code, 2, "{unreachable:?}");
    let none = Fake::start(Play {
        get_policy: vec![Say::Error(Status::unavailable("no leader"))],
        ..Play::default()
    });
    assert_eq!(against(&[&none], &["policy", "diff", &file]).code, 4);
    assert_eq!(against(&[&none], &["policy", "diff", "nowhere.toml"]).code, 2);
}

#[test]
fn a_cluster_that_is_not_formed_has_no_policy() {
    let answered = Answered { stale_because: "the cluster is not formed yet".into(), ..Answered::default() };
    let reply = GetPolicyReply { answered: Some(answered), ..GetPolicyReply::default() };
    let fake = Fake::start(Play { get_policy: vec![Say::This(reply)], ..Play::default() });
    let ran = with(&fake, &example(), &["policy", "apply", "new.toml", "--version", "1"]);
    assert_eq!(ran.code, 4, "{ran:?}");
    assert!(ran.err.contains("the cluster is not formed yet"), "{ran:?}");
}

const APPLY: [&str; 5] = ["policy", "apply", "new.toml", "--version", "5"];

#[test]
fn apply_sends_the_next_version_and_lists_the_changes() {
    let fake = fake();
    let code = both("apply", |output| with(&fake, &edited(), &[&APPLY[..], &["-o", output]].concat()));
    assert_eq!(code, 0);
    fake.asked(|asked| match &asked.operate[0].operation {
        Some(Operation::ApplyPolicy(apply)) => assert_eq!((apply.version, &apply.toml), (5, &edited())),
        other => panic!("{other:?}"),
    });
}

#[test]
fn a_dry_run_and_an_equal_policy_send_nothing() {
    let fake = fake();
    let code = both("dry-run", |output| {
        with(&fake, &edited(), &[&APPLY[..], &["--dry-run", "-o", output]].concat())
    });
    assert_eq!(code, 0);
    for version in ["4", "5"] {
        let ran = with(&fake, &example(), &["policy", "apply", "new.toml", "--version", version]);
        assert_eq!(ran.code, 0, "{ran:?}");
        assert!(ran.out.contains("is the same as policy version 4"), "{ran:?}");
    }
    // A preview is requested only if there are differences.
    fake.asked(|asked| assert!(asked.operate.is_empty() && asked.preview.len() == 2));
}

#[test]
fn any_version_but_the_next_is_refused_before_it_is_sent() {
    let fake = fake();
    for version in ["1", "4", "6"] {
        let words = ["policy", "apply", "new.toml", "--version", version];
        assert_eq!(with(&fake, &edited(), &words).code, 1);
        assert_eq!(with(&fake, &edited(), &[&words[..], &["--dry-run"]].concat()).code, 1);
    }
    let ran = with(&fake, &edited(), &["policy", "apply", "new.toml", "--version", "4"]);
    golden::check("policy/apply-not-next.txt", &ran.transcript());
    fake.asked(|asked| assert!(asked.operate.is_empty()));
}

#[test]
fn all_errors_of_a_file_are_listed_before_any_node_is_asked() {
    let fake = fake();
    let wrong =
        edited().replacen("gateway = \"strongswan-1\"", "gateway = \"strongswan-9\"", 1) + "\n[timin]\n";
    for command in [&APPLY[..], &["policy", "diff", "new.toml"]] {
        let ran = with(&fake, &wrong, command);
        assert_eq!(ran.code, 2, "{ran:?}");
        golden::check("policy/wrong-file.txt", &ran.transcript());
    }
    fake.asked(|asked| assert!(asked.get_policy.is_empty() && asked.operate.is_empty()));
}

#[test]
fn a_policy_that_was_copied_means_the_same_or_its_wrong_characters_are_named() {
    let fake = fake();
    let diff = |text: &str| with(&fake, text, &["policy", "diff", "new.toml"]);
    let meant = diff(&edited());
    let spaces = edited().replace("\"tunnel-1\"", "\"\u{a0}tunnel-1\u{200b}\"");
    assert_ne!(spaces, edited());
    let ran = diff(&format!("\u{feff}{}", spaces.replace('\n', "\r\n")));
    assert_eq!((ran.code, ran.out), (1, meant.out), "{}", ran.err);

    let quoted = diff(&edited().replacen("\"vpn-2\"", "“vpn-2”", 1));
    assert_eq!(quoted.code, 2, "{quoted:?}");
    for part in ["`“` is not an ASCII character (U+201C)", "type this line again"] {
        assert!(quoted.err.contains(part), "{part}: {quoted:?}");
    }
}

#[test]
fn history_lists_the_versions_that_were_applied_or_made_by_a_replacement() {
    let fake = fake();
    let all = against(&[&fake], &["policy", "history"]).out;
    assert!(all.contains("eni-0def: policy version 3") && !all.contains("drain"), "{all}");
    assert_eq!(both("history", |output| against(&[&fake], &["policy", "history", "-o", output])), 0);
    let newest = against(&[&fake], &["policy", "history", "--limit", "1"]).out;
    assert!(newest.contains("policy version 4") && !newest.contains("formed"), "{newest}");
}

#[test]
fn write_takes_only_the_policy_from_a_file_and_follows_no_link_to_it() {
    use std::os::unix::fs::{PermissionsExt, symlink};
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).display().to_string();
    let read = |name| std::fs::read_to_string(path(name)).unwrap();
    let write = |name| crate::run::bare(&["policy", "write", &path(name), "--into", &path("cluster.toml")]);
    let old = include_str!("../../../../cluster.example.toml");
    let new = old.replace("freeze_moves = 4", "freeze_moves = 5");
    std::fs::write(path("cluster.toml"), old).unwrap();
    std::fs::set_permissions(path("cluster.toml"), PermissionsExt::from_mode(0o640)).unwrap();
    std::fs::write(path("new"), new.replace("ca.crt", "other.crt").replace(":7400", ":7500")).unwrap();
    symlink(path("new"), path("link")).unwrap();
    assert_eq!((write("link").code, read("cluster.toml").as_str()), (2, old));
    for words in ["has the policy now", "nothing was changed"] {
        let ran = write("new");
        assert!(ran.code == 0 && ran.out.contains(words), "{ran:?}");
        assert_eq!([read("cluster.toml"), read("cluster.toml.previous")], [&new, old]);
    }
    assert_eq!(std::fs::metadata(path("cluster.toml")).unwrap().permissions().mode() & 0o777, 0o640);
}

#[test]
fn no_number_of_writes_loses_an_unapplied_edit() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).display().to_string();
    let read = |name| std::fs::read_to_string(path(name)).unwrap();
    let with_moves = |moves: u32| example().replace("freeze_moves = 4", &format!("freeze_moves = {moves}"));
    let write = |moves: u32, flags: &[&str]| {
        std::fs::write(path("new"), with_moves(moves)).unwrap();
        let ran =
            bare(&[&["policy", "write", &path("new"), "--into", &path("cluster.toml")], flags].concat());
        assert_eq!(ran.code, 0, "{ran:?}");
        ran.out
    };
    let route = "\n[[route]]\nname = 'new'\ntable = 'rtb-0000000a'\ndestination = '10.10.0.0/16'\npaths = ['tunnel-1']\n";
    std::fs::write(path("cluster.toml"), with_moves(99) + route).unwrap();

    for moves in [5, 6, 7] {
        assert!(write(moves, &[]).contains("[[route]] new"));
        assert_eq!(read("cluster.toml"), with_moves(moves) + route);
    }
    assert_eq!(read("cluster.toml.kept-1"), with_moves(99) + route, "the policy has overruled this value");

    write(7, &["--replace"]);
    assert!(!read("cluster.toml").contains(route));
    assert_eq!(read("cluster.toml.kept-2"), with_moves(7) + route);
}
