//! Output on a terminal: questions, colour and redrawing.

use crate::fake::{Fake, Play, Say};
use crate::{dry_run, scenes};
use arbiter_proto::v1::{GetPolicyReply, HandOverReply, OperateReply, PreviewReply, StatusReply};
use arbiterctl::cli::Cli;
use arbiterctl::exit::Exit;
use arbiterctl::{Environment, Size, Terminal, Tty};
use clap::Parser;
use std::path::Path;
use tonic::Status;

/// A terminal of the usual size.
struct Usual;

impl Tty for Usual {
    fn size(&self) -> Size {
        Size { columns: 80, lines: 24 }
    }

    fn take(&self) -> std::io::Result<tokio::sync::mpsc::Receiver<u8>> {
        Err(std::io::ErrorKind::Unsupported.into())
    }

    fn give_back(&self) {}
}

/// Runs a command on a terminal with colour, with this answer to its question.
fn answered(fake: &Fake, words: &[&str], answer: &str) -> (Exit, String, String) {
    on(None, fake, words, answer)
}

fn on(tty: Option<&dyn Tty>, fake: &Fake, words: &[&str], answer: &str) -> (Exit, String, String) {
    let line = [&["arbiterctl", "--endpoint", fake.address.as_str()], words].concat();
    let (cli, environment) = (Cli::try_parse_from(line).unwrap(), Environment::default());
    let (mut out, mut err) = (Vec::new(), Vec::new());
    let mut terminal = Terminal {
        out: &mut out,
        err: &mut err,
        answers: Some(Box::new(answer.as_bytes())),
        redraws: true,
        tty,
        colour: tty.is_none(),
        colour_err: true,
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let exit = runtime.block_on(arbiterctl::run(&cli, &environment, &mut terminal));
    drop(terminal);
    (exit, String::from_utf8(out).unwrap(), String::from_utf8(err).unwrap())
}

/// A node that accepts every change, with this answer to the question what would follow.
fn accepting(status: StatusReply, preview: Say<PreviewReply>) -> Fake {
    Fake::start(Play {
        status: vec![Say::This(status)],
        preview: vec![preview],
        operate: vec![Say::This(OperateReply { index: 432, accepted: true, ..OperateReply::default() })],
        ..Play::default()
    })
}

fn unknown_call() -> Say<PreviewReply> {
    Say::Error(Status::unimplemented("this node does not know the call Preview"))
}

const DRAIN: [&str; 4] = ["drain", "strongswan-1", "--reason", "new kernel"];
const QUESTION: &str = "drain strongswan-1 (new kernel) until `arbiterctl undrain strongswan-1`? [y/N] ";

#[test]
fn the_question_is_below_the_leaders_preview() {
    let fake = accepting(scenes::healthy(), Say::This(dry_run::moves()));
    let (exit, _, err) = answered(&fake, &DRAIN, "y\n");
    let (before, after) = err.split_once(QUESTION).unwrap();
    assert!(before.contains("private-1: tunnel-1 → tunnel-2 (eni-2d75e606) (drain): strongswan-1"), "{err}");
    assert_eq!((exit, after), (Exit::Ok, ""));
    // Two reads and the change. With `--yes`, the preview is read only for its cautions.
    fake.asked(|asked| assert_eq!((asked.status.len(), asked.preview.len(), asked.operate.len()), (1, 1, 1)));
    assert_eq!(answered(&fake, &[&DRAIN[..], &["--yes"]].concat(), "").0, Exit::Ok);
    fake.asked(|asked| assert_eq!((asked.status.len(), asked.preview.len(), asked.operate.len()), (2, 2, 2)));
}

#[test]
fn without_a_preview_the_question_is_the_change_alone() {
    for preview in [unknown_call(), Say::Error(Status::unavailable("no leader is known")), Say::Nothing] {
        let fake = accepting(scenes::healthy(), preview);
        let (exit, _, err) = answered(&fake, &[&DRAIN[..], &["--timeout", "1s"]].concat(), "y\n");
        assert_eq!((exit, err.as_str()), (Exit::Ok, QUESTION));
    }
}

#[test]
fn a_command_that_the_leader_would_refuse_is_not_confirmed() {
    let refusal = "route private-1 would lose tunnel-1, which is Up".to_owned();
    let fake = accepting(
        scenes::healthy(),
        Say::This(PreviewReply { answered: scenes::linearizable(), refusal, ..PreviewReply::default() }),
    );
    let (exit, _, err) = answered(&fake, &DRAIN, "y\n");
    assert_eq!(exit, Exit::Failed);
    assert!(err.contains("was refused: route private-1 would lose") && !err.contains("[y/N]"), "{err}");
    fake.asked(|asked| assert!(asked.operate.is_empty()));
}

#[test]
fn only_y_and_yes_confirm() {
    let answers =
        [("y\n", true), ("Yes\n", true), ("n\n", false), ("\n", false), ("", false), ("yesterday\n", false)];
    for (answer, yes) in answers {
        let fake = accepting(scenes::healthy(), unknown_call());
        let (exit, _, err) = answered(&fake, &["switchover", "private-1", "tunnel-2"], answer);
        assert_eq!(exit, if yes { Exit::Ok } else { Exit::Failed }, "{answer:?}");
        assert!(
            err.starts_with("move private-1 (10.10.0.0/16 in rtb-468f5222) from tunnel-1 to tunnel-2"),
            "{err}"
        );
        assert_eq!(fake.asked(|asked| asked.operate.len()), usize::from(yes), "{answer:?}");
    }
}

/// Without a terminal these commands do not ask: the other tests run them without `--yes`.
#[test]
fn commands_that_run_in_scripts_without_yes_ask_on_a_terminal_too() {
    let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../cluster.example.toml");
    let text = std::fs::read_to_string(&example).unwrap();
    let edited = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&edited, text.replacen("failback_after = \"30s\"", "failback_after = \"40s\"", 1))
        .unwrap();
    let toml = arbiter_config::render_policy(&arbiter_config::parse_policy(&example, &text).unwrap().0);
    let play = Play {
        operate: vec![Say::This(OperateReply { index: 432, accepted: true, ..OperateReply::default() })],
        hand_over: vec![Say::This(HandOverReply::default())],
        get_policy: vec![Say::This(GetPolicyReply {
            answered: scenes::linearizable(),
            version: 4,
            toml,
            ..GetPolicyReply::default()
        })],
        ..Play::default()
    };
    let commands: [&[&str]; 4] = [
        &["pause", "--reason", "new routers"],
        &["resume"],
        &["handover", "strongswan-2"],
        &["policy", "apply", edited.path().to_str().unwrap(), "--version", "5"],
    ];
    for words in commands {
        for (flags, answer, asks, sent) in
            [(&[][..], "n\n", true, 0), (&[][..], "y\n", true, 1), (&["--yes"][..], "", false, 1)]
        {
            let fake = Fake::start(play.clone());
            let (exit, _, err) = answered(&fake, &[words, flags].concat(), answer);
            assert_eq!(exit, if sent == 1 { Exit::Ok } else { Exit::Failed }, "{words:?}: {err}");
            assert_eq!(err.contains("? [y/N]"), asks, "{words:?}: {err}");
            let differs = err.contains("[timing]  failback_after: \"30s\" → \"40s\"");
            assert_eq!(differs, asks && words[0] == "policy", "{words:?}: {err}");
            assert_eq!(fake.asked(|asked| asked.operate.len() + asked.hand_over.len()), sent, "{words:?}");
        }
    }
}

#[test]
fn control_characters_in_a_question_are_escaped() {
    let fake = accepting(scenes::paused(), unknown_call());
    let (_, _, err) = answered(&fake, &["unpin", "private-1"], "n\n");
    let (question, _) = err.split_once("? [y/N]").unwrap();
    assert!(!question.contains('\x1b'), "{question:?}");
    let (_, _, err) = answered(&fake, &["switchover", "private-1", "tunnel-2"], "n\n");
    let (question, _) = err.split_once("? [y/N]").unwrap();
    assert!(question.contains("upgrade\\u{1b}[2J of router-1"), "{question:?}");
}

#[test]
fn pages_fit_a_terminal_with_80_columns() {
    for status in [scenes::healthy(), scenes::remediating(), scenes::no_quorum(), scenes::both_down()] {
        let fake = Fake::start(Play {
            explain: vec![Say::This(scenes::explain(&status, 2))],
            history: vec![Say::This(scenes::history())],
            status: vec![Say::This(status)],
            ..Play::default()
        });
        for view in [&["status"][..], &["history"], &["probes"], &["members"], &["explain", "private-2"]] {
            let (_, out, _) = on(Some(&Usual), &fake, view, "");
            // Commands are copied, so they are never broken.
            let too_long = |line: &&str| line.chars().count() > 80 && !line.contains("aws ec2");
            assert_eq!(out.lines().find(too_long), None, "{view:?}\n{out}");
            let (_, wide, _) = on(Some(&Usual), &fake, &[view, &["-o", "wide"]].concat(), "");
            assert!(wide.lines().any(|line| line.chars().count() > 80), "{view:?}\n{wide}");
        }
    }
}

#[test]
fn colour_does_not_change_the_text() {
    let fake = Fake::start(Play { status: vec![Say::This(scenes::both_down())], ..Play::default() });
    let (_, out, _) = answered(&fake, &["status"], "");
    assert!(out.contains("\x1b[1;31mSTOPPED\x1b[0m"), "{out:?}");
    let mut plain = String::new();
    for (k, piece) in out.split("\x1b[").enumerate() {
        plain.push_str(if k == 0 { piece } else { piece.split_once('m').unwrap().1 });
    }
    crate::golden::check("both-down/status.txt", &plain);
}

#[test]
fn a_watch_replaces_the_previous_page() {
    let fake = Fake::start(Play {
        status: vec![Say::This(scenes::both_down()), Say::This(scenes::healthy())],
        ..Play::default()
    });
    // The command ends when its output is closed.
    let line = ["arbiterctl", "--endpoint", &fake.address, "status", "--watch", "200ms"];
    let (cli, environment) = (Cli::try_parse_from(line).unwrap(), Environment::default());
    let (mut out, mut err) = (Two::default(), Vec::new());
    let mut terminal = Terminal {
        out: &mut out,
        err: &mut err,
        answers: None,
        redraws: true,
        tty: None,
        colour: false,
        colour_err: false,
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    assert_eq!(runtime.block_on(arbiterctl::run(&cli, &environment, &mut terminal)), Exit::Ok);
    drop(terminal);
    let screens: Vec<&str> = out.text.split("\x1b[H\x1b[2J").collect();
    assert_eq!(screens.len(), 3, "{screens:?}");
    assert_eq!(screens[0], "");
    assert!(screens[1].contains("STOPPED") && screens[2].contains("TRAFFIC    OK"), "{screens:?}");
}

/// An output that is closed after two pages.
#[derive(Default)]
struct Two {
    text: String,
    writes: usize,
}

impl std::io::Write for Two {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        if self.writes == 2 {
            return Err(std::io::ErrorKind::BrokenPipe.into());
        }
        self.writes += 1;
        self.text.push_str(std::str::from_utf8(bytes).unwrap());
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}
