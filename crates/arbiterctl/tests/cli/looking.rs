//! Commands that run until Ctrl-C, and completions.

use crate::fake::{Fake, Play, Say};
use crate::run::{against, bare, command};
use crate::{golden, scenes};
use arbiter_proto::v1::{Answered, Event, HistoryReply};
use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::sync::mpsc;
use std::time::Duration;
use tonic::Status;

/// Longer than any of these tests takes on a busy machine.
const LONGEST: Duration = Duration::from_secs(60);

/// A running command. It is killed after [`LONGEST`], so that a test fails if the expected output does not come.
struct Running {
    child: Child,
    out: BufReader<ChildStdout>,
    /// Dropping this cancels the kill.
    _end: mpsc::Sender<()>,
}

impl Running {
    fn start(fake: &Fake, words: &[&str]) -> Self {
        let mut child = command(words)
            .env("ARBITER_ENDPOINT", &fake.address)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let out = BufReader::new(child.stdout.take().unwrap());
        let (end, ended) = mpsc::channel();
        let pid = child.id().to_string();
        std::thread::spawn(move || {
            if ended.recv_timeout(LONGEST) == Err(mpsc::RecvTimeoutError::Timeout) {
                drop(Command::new("kill").args(["-KILL", &pid]).status());
            }
        });
        Self { child, out, _end: end }
    }

    /// Reads the output until a line contains these words.
    fn until(&mut self, words: &str) -> String {
        let mut text = String::new();
        loop {
            let from = text.len();
            assert_ne!(self.out.read_line(&mut text).unwrap(), 0, "it ended without `{words}`: {text}");
            if text[from..].contains(words) {
                return text;
            }
        }
    }

    /// Sends the signal of Ctrl-C, and returns the exit code and the errors.
    fn interrupt(mut self) -> (i32, String) {
        let pid = self.child.id().to_string();
        assert!(Command::new("kill").args(["-INT", &pid]).status().unwrap().success());
        let mut err = String::new();
        self.child.stderr.take().unwrap().read_to_string(&mut err).unwrap();
        (self.child.wait().unwrap().code().unwrap(), err)
    }
}

fn later(index: u64, summary: &str) -> Say<HistoryReply> {
    let event = Event {
        index,
        epoch: 17,
        wall_ms: scenes::NOW,
        kind: "operated".into(),
        summary: summary.into(),
        actor: "anna@bastion".into(),
        ..Event::default()
    };
    Say::This(HistoryReply { answered: scenes::linearizable(), events: vec![event] })
}

#[test]
fn events_are_one_line_each() {
    let fake = Fake::start(Play { history: vec![Say::This(scenes::history())], ..Play::default() });
    for (output, extension) in [("table", "txt"), ("json", "jsonl")] {
        let ran = against(&[&fake], &["events", "--subject", "private-1", "-o", output]);
        golden::check(&format!("events/events.{extension}"), &ran.transcript());
    }
    let ran = against(&[&fake], &["events", "-o", "json"]);
    for line in ran.out.lines() {
        let document: serde_json::Value = serde_json::from_str(line).unwrap();
        assert_eq!((&document["version"], &document["kind"]), (&1.into(), &"event".into()));
        assert!(document["event"]["kind"].is_string(), "{line}");
    }
    fake.asked(|asked| {
        let request = &asked.history[0];
        assert_eq!((request.limit, request.after, request.subject.as_str()), (20, 0, "private-1"));
    });
}

#[test]
fn events_without_a_majority_say_that_newer_ones_may_be_missing() {
    let answered = scenes::linearizable().map(|answered| Answered {
        linearizable: false,
        stale_because: "no leader is known".into(),
        ..answered
    });
    let history = Say::This(HistoryReply { answered, ..scenes::history() });
    // During a leadership transfer, no majority confirms an answer for a moment.
    let transfer = vec![history.clone(), Say::This(scenes::history())];
    let ran = against(&[&Fake::start(Play { history: transfer, ..Play::default() })], &["events"]);
    assert_eq!((ran.code, ran.err.as_str()), (0, ""));
    let fake = Fake::start(Play { history: vec![history], ..Play::default() });
    let ran = against(&[&fake], &["events"]);
    assert_eq!(ran.code, 4);
    assert!(
        ran.err.contains("newer events may be missing") && ran.err.contains("no leader is known"),
        "{}",
        ran.err
    );
}

#[test]
fn the_history_can_be_that_of_a_subject_and_of_the_last_time() {
    let mut history = scenes::history();
    for summary in ["first move", "second move", "third move"] {
        let wall_ms = arbiter_tls::wall_seconds() * 1_000;
        history.events.push(Event { wall_ms, summary: summary.into(), ..history.events[3].clone() });
    }
    let fake = Fake::start(Play { history: vec![Say::This(history)], ..Play::default() });
    let ran = against(&[&fake], &["history", "private-1", "--since", "7d", "-n", "2"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    let shown = ["formed", "first move", "second move", "third move"].map(|word| ran.out.contains(word));
    assert_eq!(shown, [false, false, true, true], "{ran:?}");
    fake.asked(|asked| {
        let request = &asked.history[0];
        assert_eq!((request.limit, request.subject.as_str()), (1_000, "private-1"));
    });
}

#[test]
fn new_events_are_printed_until_ctrl_c_also_after_an_outage() {
    let nobody = Say::Error(Status::unavailable("no leader is known"));
    let history = vec![
        Say::This(scenes::history()),
        later(70, "pause: one"),
        nobody.clone(),
        nobody,
        later(71, "pause: two"),
        Say::This(HistoryReply { answered: scenes::linearizable(), events: vec![] }),
    ];
    let fake = Fake::start(Play { history, ..Play::default() });
    let mut running = Running::start(&fake, &["events", "--follow", "--limit", "5"]);
    let text = running.until("pause: two");
    assert_eq!(text.matches("pause: one").count(), 1, "{text}");
    let (code, err) = running.interrupt();
    assert_eq!(code, 0, "{err}");
    assert_eq!(err.matches("there is no leader").count(), 1, "a silence is said once: {err}");
    fake.asked(|asked| {
        let after: Vec<u64> = asked.history.iter().map(|request| request.after).take(5).collect();
        assert_eq!(after, [0, 63, 70, 70, 70]);
        assert_eq!((asked.history[0].limit, asked.history[1].limit), (5, 1_000));
    });
}

#[test]
fn a_watch_survives_an_outage_and_ends_with_the_last_exit_code() {
    let status = vec![
        Say::This(scenes::healthy()),
        Say::Error(Status::unavailable("no leader is known")),
        Say::This(scenes::both_down()),
    ];
    let fake = Fake::start(Play { status, ..Play::default() });
    let mut running = Running::start(&fake, &["status", "--watch", "200ms"]);
    let text = running.until("STOPPED");
    assert!(text.contains("TRAFFIC    OK") && !text.contains('\x1b'), "no terminal, no escapes: {text:?}");
    let (code, err) = running.interrupt();
    assert_eq!(code, 3, "{err}");
    assert!(err.contains("no leader is known"), "{err}");
}

#[test]
fn a_watch_of_routes_or_probes_ends_when_its_output_is_closed() {
    let fake = Fake::start(Play { status: vec![Say::This(scenes::healthy())], ..Play::default() });
    for view in ["routes", "probes"] {
        let mut running = Running::start(&fake, &[view, "--watch=200ms"]);
        running.until("VIEW");
        running.until("VIEW");
        drop(running.out);
        assert_eq!(running.child.wait().unwrap().code(), Some(0));
    }
    assert_eq!(bare(&["routes", "--watch=10ms"]).code, 2);
}

#[test]
fn bash_completes_the_names_of_the_cluster() {
    let fake = Fake::start(Play { status: vec![Say::This(scenes::healthy())], ..Play::default() });
    let program = std::path::Path::new(env!("CARGO_BIN_EXE_arbiterctl"));
    let offered = |words: &str, word: &str| {
        let script = format!(
            "PATH={}:$PATH; source <(arbiterctl completions bash); COMP_WORDS=(arbiterctl {words} '{word}')
            COMP_CWORD=$((${{#COMP_WORDS[@]}} - 1)); _arbiterctl_names arbiterctl '{word}' x; echo \"${{COMPREPLY[*]}}\"",
            program.parent().unwrap().display()
        );
        let output = Command::new("bash")
            .args(["-c", &script])
            .env("ARBITER_ENDPOINT", &fake.address)
            .output()
            .unwrap();
        assert!(output.stderr.is_empty(), "{output:?}");
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    };
    assert_eq!(offered("switchover", ""), "private-1 private-2");
    assert_eq!(offered("--timeout 5s switchover --wait private-1", ""), "tunnel-1 tunnel-2");
    assert_eq!(offered("gateway restart", "strongswan-2"), "strongswan-2");
    assert_eq!(offered("handover", "w"), "witness");
    assert_eq!(offered("explain", "strong"), "strongswan-1 strongswan-2");
    assert!(offered("switchover", "--w").contains("--wait"));
}

#[test]
fn completions_know_every_command_and_need_no_node() {
    for shell in ["bash", "zsh", "fish", "elvish", "powershell"] {
        let ran = bare(&["completions", shell, "--endpoint", "127.0.0.1:1"]);
        assert_eq!((ran.code, ran.err.as_str()), (0, ""));
        for word in ["switchover", "undrain", "promote", "dry-run"] {
            assert!(ran.out.contains(word), "{shell} lacks {word}");
        }
        if shell == "bash" {
            let mut check = Command::new("bash").arg("-n").stdin(Stdio::piped()).spawn().unwrap();
            check.stdin.take().unwrap().write_all(ran.out.as_bytes()).unwrap();
            assert!(check.wait().unwrap().success());
        }
    }
    assert_eq!(bare(&["completions", "csh"]).code, 2);
}
