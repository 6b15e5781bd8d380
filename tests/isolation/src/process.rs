//! Starts the running test again, in a new process.

use std::process::Command;

/// A command that runs only this test. The caller sets a variable, by which the test knows that it is the child.
///
/// The child does not get the AWS and proxy settings of the user who runs the tests.
pub fn this_test() -> Command {
    // `env` only starts the program.
    this_test_through(Command::new("env"))
}

/// The same, started by a program that takes a command as its last arguments.
pub(crate) fn this_test_through(mut command: Command) -> Command {
    command.arg(std::env::current_exe().expect("the test program has a path"));
    command.args(["--exact", &test_name(), "--nocapture"]);
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy().to_ascii_uppercase();
        if text.starts_with("AWS_") || text.ends_with("_PROXY") {
            command.env_remove(name);
        }
    }
    command
}

/// The name of the running test, with its modules.
pub(crate) fn test_name() -> String {
    std::thread::current().name().expect("the thread of a test has its name").to_owned()
}
