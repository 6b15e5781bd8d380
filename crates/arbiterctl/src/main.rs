//! The program `arbiterctl`: environment variables and the terminal. Everything else is in the library.

mod tty;

use arbiter_access::context::usual_file;
use arbiterctl::cli::{self, Cli};
use arbiterctl::{Environment, Terminal};
use clap::Parser;
use clap::error::{ContextKind, ContextValue};
use std::io::{IsTerminal, Write};
use std::path::PathBuf;
use std::process::ExitCode;

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let cli = match Cli::try_parse() {
        Ok(cli) => cli,
        Err(error) => return show_usage(error),
    };
    let variable = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
    let path = |name: &str| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    let environment = Environment {
        endpoint: variable("ARBITER_ENDPOINT"),
        ca: path("ARBITER_CA"),
        certificate: path("ARBITER_CERTIFICATE"),
        key: path("ARBITER_KEY"),
        own_node: None,
        contexts: usual_file(),
        user: variable("SUDO_USER").or_else(|| variable("USER")).or_else(|| variable("LOGNAME")),
        host: std::fs::read_to_string("/proc/sys/kernel/hostname").ok(),
        editor: variable("VISUAL").or_else(|| variable("EDITOR")),
    };
    let home = path("HOME").unwrap_or_else(|| PathBuf::from("/"));
    let context = cli.global.context.clone().or_else(|| variable("ARBITER_CONTEXT"));
    let environment = environment.with_context(&usual_file(), context.as_deref(), &home);
    let colours = variable("NO_COLOR").is_none() && variable("TERM").is_none_or(|term| term != "dumb");
    let (stdin, mut stdout, mut stderr) = (std::io::stdin(), std::io::stdout(), std::io::stderr());
    let asks = stdin.is_terminal() && stderr.is_terminal();
    let tty = (stdout.is_terminal() && stdin.is_terminal()).then_some(tty::Controlling);
    let mut terminal = Terminal {
        tty: tty.as_ref().map(|tty| tty as &dyn arbiterctl::Tty),
        redraws: stdout.is_terminal(),
        colour: colours && stdout.is_terminal(),
        colour_err: colours && stderr.is_terminal(),
        out: &mut stdout,
        err: &mut stderr,
        answers: asks.then(|| Box::new(stdin.lock()) as Box<dyn std::io::BufRead>),
    };
    let exit = match environment {
        Ok(environment) => arbiterctl::run(&cli, &environment.with_own_node(), &mut terminal).await,
        Err(failure) => arbiterctl::fail(&cli, &mut terminal, &failure),
    };
    ExitCode::from(exit.code())
}

/// Prints the help, or what is wrong with the command line and what was probably meant.
fn show_usage(mut error: clap::Error) -> ExitCode {
    let inner = match error.get(ContextKind::InvalidSubcommand) {
        Some(ContextValue::String(name)) => cli::inner_commands(name),
        _ => Vec::new(),
    };
    let mut hints = Vec::new();
    if !inner.is_empty() {
        // For `restart`, clap would suggest `restore`.
        error.remove(ContextKind::SuggestedSubcommand);
        hints.push(inner.iter().map(|command| format!("`{command}`")).collect::<Vec<_>>().join(" or "));
    }
    if let Some(ContextValue::String(name)) = error.get(ContextKind::InvalidSubcommand)
        && matches!(name.as_str(), "init" | "join")
    {
        hints.insert(0, format!("`arbiterd {name}` for a new cluster"));
    }
    // A closed pipe is not an error: `arbiterctl --help | head`.
    drop(error.print());
    for hint in hints {
        drop(writeln!(std::io::stderr(), "hint: write {hint}"));
    }
    ExitCode::from(u8::try_from(error.exit_code()).unwrap_or(2))
}
