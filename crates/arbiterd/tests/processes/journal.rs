//! Each line has its priority in the journal, and each event is there once.

use crate::cluster::{Cluster, ONE, PATIENCE, Plan, Process, TWO, arbiterd};
use arbiter_proto::v1;
use arbiter_proto::v1::operate_request::Operation;
use rustix::process::Signal;
use std::os::linux::fs::MetadataExt;
use std::path::Path;
use tokio::process::Command;

/// Lets the process believe that systemd has connected its standard error to the journal.
fn into_journal(command: &mut Command, file: &Path) {
    std::fs::write(file, "").unwrap();
    let data = std::fs::metadata(file).unwrap();
    command.env("JOURNAL_STREAM", format!("{}:{}", data.st_dev(), data.st_ino()));
}

/// Runs a command that ends with an error, and returns what the journal gets.
async fn failed(command: &mut Command, file: &Path) -> String {
    into_journal(command, file);
    let mut process = Process::start(command, file).unwrap();
    assert!(!process.end(PATIENCE).await.unwrap().success());
    std::fs::read_to_string(file).unwrap()
}

/// Whether each line has this priority.
fn all(text: &str, priority: &str) -> bool {
    !text.is_empty() && text.lines().all(|line| line.starts_with(priority))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn errors_are_errors_in_the_journal_from_the_first_line_on() {
    let cluster = Cluster::prepare(&Plan::default()).await;
    let file = cluster.folder().join("journal");
    // Before the log has started: a wrong option, and a file with several errors.
    let text = failed(arbiterd(cluster.folder()).arg("--nod"), &file).await;
    assert!(all(&text, "<3>") && text.contains("--nod"), "{text}");
    let mut wrong = cluster.changed(ONE, |text| text.replace("drift_grace = \"2s\"", "drift_grace = 2"));
    let text = failed(&mut wrong, &file).await;
    assert!(all(&text, "<3>") && text.lines().count() > 3, "{text}");
    // Afterwards.
    let taken = tokio::net::TcpListener::bind(cluster.addresses.nodes[ONE.index()]).await.unwrap();
    for format in ["text", "json"] {
        let mut command = cluster.command(ONE);
        let text = failed(command.args(["--log-format", format]), &file).await;
        let last = text.lines().last().unwrap();
        assert!(last.starts_with("<3>") && last.contains("running already"), "{text}");
    }
    drop(taken);
    // On a terminal and in a file there is no prefix.
    let mut command = cluster.command(ONE);
    into_journal(&mut command, &file);
    let other = cluster.folder().join("other");
    let mut process = Process::start(&mut command, &other).unwrap();
    let deadline = tokio::time::Instant::now() + PATIENCE;
    while !std::fs::read_to_string(&other).unwrap().contains(" started ") {
        assert!(tokio::time::Instant::now() < deadline);
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
    }
    process.signal(Signal::TERM).unwrap();
    process.end(PATIENCE).await.unwrap();
    assert!(!std::fs::read_to_string(&other).unwrap().contains("<6>"));
}

/// The log indexes of the events in a node's log.
fn events(log: &str) -> Vec<u64> {
    let events = log.lines().filter(|line| line.contains(" event=\""));
    events.filter_map(|line| line.rsplit_once(" index=\"")?.1.trim_end_matches('"').parse().ok()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_event_is_in_the_log_once_also_one_that_the_node_has_missed() {
    let mut cluster = Cluster::start(&Plan::default()).await;
    let switchover = |path: &str| {
        Operation::Switchover(v1::Switchover {
            route: "private-1".to_owned(),
            path: path.to_owned(),
            reason: String::new(),
        })
    };
    cluster.accepted(ONE, switchover("tunnel-2")).await;
    cluster.until_on(TWO, "private-1", "tunnel-2").await;
    cluster.signal(TWO, Signal::TERM);
    cluster.ended(TWO).await;
    cluster.accepted(ONE, switchover("tunnel-1")).await;
    cluster.until_on(ONE, "private-1", "tunnel-1").await;
    cluster.start_node(TWO);
    let all: Vec<u64> = cluster.history(ONE).await.unwrap().iter().map(|event| event.index).collect();
    assert!(all.len() > 5, "{all:?}");
    let wait = async |cluster: &mut Cluster| {
        let mut logged = events(&cluster.log(TWO));
        logged.sort_unstable();
        (logged.last() >= all.last()).then_some(logged)
    };
    let logged = cluster.until("the newest event in the log", wait).await;
    assert_eq!(logged[..all.len()], all, "{}", cluster.log(TWO));
}
