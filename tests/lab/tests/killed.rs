//! A killed demo leaves no running processes.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Stdio;
use tokio::process::Command;
use tokio::time::{Duration, Instant, sleep};

/// The timeout of a wait, long enough for a busy machine.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The time between two checks of a condition.
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// A script in place of `arbiterd`. Only its `init` is real. As a node, it writes its pid to a file, and then runs longer than any test.
const FAKE_NODE: &str = r#"#!/bin/sh
case " $* " in
    *" init "*) exec "$0.real" "$@" ;;
    *" join "*) exit 0 ;;
esac
echo $$ >"$0.$$.tmp" && mv "$0.$$.tmp" "$0.$$.pid" && exec sleep 600
"#;

async fn until<T>(what: &str, mut holds: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        if let Some(seen) = holds() {
            return seen;
        }
        assert!(Instant::now() < deadline, "not within {TIMEOUT:?}: {what}");
        sleep(LOOK_EVERY).await;
    }
}

/// The pids of the scripts.
fn pids(folder: &Path) -> Vec<u32> {
    let files = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let pids = files.filter(|path| path.extension().is_some_and(|it| it == "pid"));
    pids.map(|path| std::fs::read_to_string(path).unwrap().trim().parse().unwrap()).collect()
}

/// Whether a process runs. A zombie does not.
fn runs(pid: u32) -> bool {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    let state = stat.rsplit(") ").next().and_then(|rest| rest.chars().next());
    state.is_some_and(|state| state != 'Z' && state != 'X')
}

#[tokio::test]
async fn killing_the_demo_ends_its_nodes() {
    let folder = tempfile::tempdir().unwrap();
    let program = folder.path().join("arbiterd");
    std::fs::write(&program, FAKE_NODE).unwrap();
    std::fs::set_permissions(&program, PermissionsExt::from_mode(0o755)).unwrap();
    let real = Path::new(env!("CARGO_BIN_EXE_arbiter-lab")).with_file_name("arbiterd");
    std::os::unix::fs::symlink(real, folder.path().join("arbiterd.real")).unwrap();
    // The demo runs it only after the cluster has formed, which never happens here.
    std::fs::write(folder.path().join("arbiterctl"), "").unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_arbiter-lab"));
    command.args(["demo", "--bin-dir"]).arg(folder.path()).env("TMPDIR", folder.path());
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).kill_on_drop(true);
    let mut demo = command.spawn().unwrap();
    let nodes = until("three nodes run", || {
        let pids = pids(folder.path());
        (pids.len() == 3).then_some(pids)
    })
    .await;
    assert!(nodes.iter().all(|pid| runs(*pid)), "{nodes:?}");
    demo.kill().await.unwrap();
    until("the nodes have ended", || nodes.iter().all(|pid| !runs(*pid)).then_some(())).await;
}
