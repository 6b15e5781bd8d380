//! A receiver that is a program.

use rustix::fs::{Access, access};
use rustix::process::{Pid, Signal, kill_process_group};
use std::path::Path;
use std::process::Stdio;
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;

/// Ends a program and all that it has started, also if its attempt is given up.
struct Group(Option<Pid>);

impl Drop for Group {
    fn drop(&mut self) {
        // Mostly none of them is left.
        let _ = self.0.map(|group| kill_process_group(group, Signal::KILL));
    }
}

/// Whether this process may run the program.
pub(super) fn check(program: &Path) -> Result<(), String> {
    access(program, Access::EXEC_OK)
        .map_err(|error| format!("{} can't be started: {error}", program.display()))
}

/// Runs the program with the message on standard input. It gets no other environment than `PATH`: that of the node can have secrets. Its
/// output can have its own, so it is not read.
pub(super) async fn run(program: &Path, arguments: &[String], json: &str) -> Result<String, String> {
    let mut child = Command::new(program)
        .args(arguments)
        .env_clear()
        .env("PATH", std::env::var_os("PATH").unwrap_or_default())
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .process_group(0)
        .kill_on_drop(true)
        .spawn()
        .map_err(|error| format!("{} can't be started: {error}", program.display()))?;
    let _group = Group(child.id().and_then(|pid| Pid::from_raw(i32::try_from(pid).ok()?)));
    if let Some(mut input) = child.stdin.take() {
        // A program need not read the message.
        let _ = input.write_all(json.as_bytes()).await;
    }
    let status = child.wait().await.map_err(|error| error.to_string())?;
    if status.success() {
        Ok(status.to_string())
    } else {
        Err(format!("{status}; run it by hand to see its output"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt as _;

    #[tokio::test]
    async fn a_program_gets_the_message_and_its_arguments_as_they_are_and_its_output_is_not_shown() {
        let folder = tempfile::tempdir().unwrap();
        let (program, got) = (folder.path().join("pager"), folder.path().join("pager.got"));
        assert!(check(&program).unwrap_err().contains("pager can't be started"));
        std::fs::write(&program, "#!/bin/sh\n{ echo \"$1\"; cat; } >\"$0.got\"; echo s3cret >&2; exit $2\n")
            .unwrap();
        std::fs::set_permissions(&program, std::fs::Permissions::from_mode(0o700)).unwrap();
        assert_eq!(check(&program), Ok(()));
        let ends_with =
            async |code: &str| run(&program, &["$(id); a b", code].map(str::to_owned), "`id`").await;
        assert_eq!(ends_with("0").await.as_deref(), Ok("exit status: 0"));
        assert_eq!(std::fs::read_to_string(got).unwrap(), "$(id); a b\n`id`");
        assert_eq!(ends_with("3").await.unwrap_err(), "exit status: 3; run it by hand to see its output");
    }
}
