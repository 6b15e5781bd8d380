//! Gives a test its own network and its own mounts, and the rights of root over them.
//!
//! A process with several threads can't enter a user namespace. So the test starts itself again through `unshare`.
//!
//! A test fails if the machine lacks what it needs. Users leave such tests out by their names, so the names are checked here.

use crate::process::{test_name, this_test_through};
use std::io::{BufRead, BufReader};
use std::process::Command;
use std::sync::{Mutex, PoisonError};

/// Set in the process that has the namespaces.
const INSIDE: &str = "ARBITER_TEST_IN_NAMESPACES";

/// In the name of each test that needs namespaces.
const NAMESPACED: &str = "namespaced::";

/// In the name of each test for which the root of a user namespace is not enough.
const AS_ROOT: &str = "::as_root_";

/// A test program can't limit the load of tests in other processes. So under `cargo test`, these run one after the other.
static TURN: Mutex<()> = Mutex::new(());

/// Runs the body of a test in new namespaces. Their only network interface is loopback, which is up.
pub fn in_namespaces(body: impl FnOnce()) {
    in_namespaces_with(&[], body);
}

/// [`in_namespaces`], with more variables in the environment.
pub fn in_namespaces_with(environment: &[(&str, &str)], body: impl FnOnce()) {
    if is_inside() { body() } else { run_inside(environment) }
}

/// [`in_namespaces`] for an asynchronous test.
pub async fn in_namespaces_async(body: impl Future<Output = ()>) {
    if is_inside() { body.await } else { run_inside(&[]) }
}

/// Runs a program in the namespaces, and returns what it prints. It must succeed.
#[track_caller]
pub fn execute(program: &str, args: &[&str]) -> String {
    assert!(is_inside(), "`{program}` could change this machine: call it inside of `in_namespaces`");
    require_programs(&[program]);
    let output = Command::new(program).args(args).output().expect("an installed program starts");
    let said = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success(), "{program} {args:?}: {said}{}", String::from_utf8_lossy(&output.stderr));
    said
}

/// Fails the test unless these programs are installed. Each is a name or an absolute path.
#[track_caller]
pub fn require_programs(programs: &[&str]) {
    for program in programs {
        assert!(
            std::env::split_paths(&search_path()).any(|folder| folder.join(program).is_file()),
            "`{program}` is missing: `scripts/lab packages --routers` installs it.\n{}",
            how_to_skip("--without-lab", NAMESPACED)
        );
    }
}

/// Fails the test unless the root of this machine runs it. Call it before [`in_namespaces`].
#[track_caller]
pub fn require_root() {
    assert!(test_name().contains(AS_ROOT), "the name of a test that needs root must contain `{AS_ROOT}`");
    assert!(refusal(&[]).is_none(), "this test needs root.\n{}", how_to_skip("--without-root", AS_ROOT));
}

fn how_to_skip(option: &str, name: &str) -> String {
    format!("To skip such tests: `scripts/test {option}`, or `cargo test -- --skip {name}`")
}

fn is_inside() -> bool {
    std::env::var_os(INSIDE).is_some()
}

/// `ip` and `nft` are in folders that only root has in its PATH.
fn search_path() -> String {
    std::env::var("PATH").unwrap_or_default() + ":/usr/sbin:/sbin"
}

/// A command that runs its further arguments in new namespaces.
fn unshare(options: &[&str]) -> Command {
    let mut command = Command::new("unshare");
    command.args(options).args(["--net", "--mount", "sh", "-c", "ip link set lo up && exec \"$@\"", "sh"]);
    command.env("PATH", search_path()).env(INSIDE, "1");
    command
}

/// Why this machine makes no namespaces with these options.
fn refusal(options: &[&str]) -> Option<String> {
    require_programs(&["unshare", "ip"]);
    let output = unshare(options).arg("true").output().expect("`unshare` starts");
    (!output.status.success()).then(|| String::from_utf8_lossy(&output.stderr).into_owned())
}

/// Root needs no user namespace, and some machines forbid them.
fn permitted_options() -> &'static [&'static str] {
    const AS_USER: &[&str] = &["--user", "--map-root-user"];
    if refusal(&[]).is_none() {
        return &[];
    }
    if let Some(why) = refusal(AS_USER) {
        panic!("this test needs root or user namespaces: {why}{}", how_to_skip("--without-lab", NAMESPACED));
    }
    AS_USER
}

/// Runs this test again in new namespaces, where it must pass.
fn run_inside(environment: &[(&str, &str)]) {
    assert!(
        test_name().contains(NAMESPACED),
        "a test that needs namespaces must be in a module `namespaced`"
    );
    // A failed test leaves nothing behind that could harm the next one.
    let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    let (output, input) = std::io::pipe().expect("a pipe can be made");
    let mut child = this_test_through(unshare(permitted_options()))
        .env("AWS_EC2_METADATA_DISABLED", "true")
        .envs(environment.iter().copied())
        .stdout(input.try_clone().expect("a pipe can be shared"))
        .stderr(input)
        .spawn()
        .expect("`unshare` starts");
    // A test program also succeeds if no test has the name.
    let mut has_passed = false;
    // Line by line, so that a test that hangs has shown its output.
    for line in BufReader::new(output).split(b'\n') {
        let line = line.expect("the pipe can be read");
        has_passed |= line.starts_with(b"test result: ok. 1 passed");
        eprintln!("| {}", String::from_utf8_lossy(&line));
    }
    let status = child.wait().expect("the child can be waited for");
    assert!(status.success() && has_passed, "the test did not pass in its namespaces ({status})");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[should_panic(expected = "must be in a module `namespaced`")]
    fn a_test_that_users_could_not_skip_is_refused() {
        in_namespaces(|| ());
    }

    #[test]
    #[should_panic(expected = "could change this machine")]
    fn no_program_is_executed_outside() {
        execute("true", &[]);
    }

    #[test]
    #[should_panic(expected = "`no-such-router` is missing")]
    fn a_missing_program_fails_the_test() {
        require_programs(&["sh", "/bin/sh", "no-such-router"]);
    }

    mod namespaced {
        use super::*;

        #[test]
        fn the_body_has_its_environment_and_only_loopback() {
            in_namespaces_with(&[("COLOUR", "green")], || {
                assert_eq!(std::env::var("COLOUR").unwrap(), "green");
                let links = execute("ip", &["-brief", "link", "show", "up"]);
                assert!(links.starts_with("lo ") && links.lines().count() == 1, "{links}");
            });
        }

        #[test]
        #[should_panic(expected = "did not pass in its namespaces")]
        fn a_failure_of_the_body_fails_the_test() {
            in_namespaces(|| panic!("planted"));
        }
    }
}
