//! The command that starts an `arbiterd`, and what it says when it ends.

use super::PATIENCE;
use arbiter_lab::programs::isolate;
use std::path::Path;
use std::process::Stdio;
use tokio::process::Command;

/// `arbiterd` with an environment of its own.
pub fn arbiterd(folder: &Path) -> Command {
    isolated(Path::new(env!("CARGO_BIN_EXE_arbiterd")), folder)
}

/// The same for any build of it.
pub(super) fn isolated(program: &Path, folder: &Path) -> Command {
    let mut command = Command::new(program);
    isolate(&mut command, folder);
    // A test can put its own `systemctl` there.
    command.env("PATH", folder.join("bin")).stdin(Stdio::null()).kill_on_drop(true);
    command
}

/// The same command, started through another program that replaces itself with it (`setpriv`). Environment and pid
/// stay the same.
pub fn started_by(program: &str, args: &[&str], command: &Command) -> Command {
    let command = command.as_std();
    let mut outer = Command::new(program);
    outer.args(args).args(["env", "-i"]);
    for (name, value) in command.get_envs().filter_map(|(name, value)| Some((name, value?))) {
        let mut pair = name.to_owned();
        pair.push("=");
        pair.push(value);
        outer.arg(pair);
    }
    outer.arg(command.get_program()).args(command.get_args()).stdin(Stdio::null()).kill_on_drop(true);
    outer
}

/// Runs a process that ends by itself. Returns its exit code and its output.
pub async fn output(mut command: Command) -> (Option<i32>, String) {
    let output = tokio::time::timeout(PATIENCE, command.output()).await.expect("it ends").unwrap();
    assert!(output.stdout.is_empty(), "{output:?}");
    (output.status.code(), String::from_utf8(output.stderr).unwrap())
}

/// The error with which a process ended: its last log line, without time and level.
pub fn last_error(text: &str) -> &str {
    let last = text.lines().last().and_then(|line| line.split_once(" ERROR arbiterd: "));
    last.unwrap_or_else(|| panic!("it does not say why it ends: {text}")).1
}
