//! `arbiter-lab`: the lab from the command line.

use anyhow::Context;
use arbiter_lab::bound::{BoundArgs, become_bound};
use arbiter_lab::demo::DemoArgs;
use arbiter_lab::endpoint::{Endpoint, EndpointSettings};
use arbiter_lab::iam::{IamPolicy, Role, Roles};
use arbiter_lab::judge::{self, JudgeArgs};
use arbiter_lab::net::NetArgs;
use arbiter_lab::output::print;
use clap::{Args, Parser, Subcommand};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use tokio::signal::unix::{SignalKind, signal};

/// Simulates a VPC, to try Route Arbiter without an AWS account.
#[derive(Debug, Parser)]
#[command(version)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Serve a simulated EC2 API with the reference case, until SIGINT or SIGTERM.
    Endpoint(EndpointArgs),
    /// Run the demo: three nodes on loopback, and the faults that they handle. `scripts/demo` builds everything and runs this
    /// command.
    Demo(DemoArgs),
    /// Run the reference topology in network namespaces. `scripts/lab` installs and builds everything and runs these commands.
    Net(NetArgs),
    /// Check kept histories of partition tests again
    ///
    /// The exit code is 0 only if there is no violation, and every kind of fault had an effect.
    Judge(JudgeArgs),
    /// Become another program, which is killed when its parent ends. Used for the lab's own processes.
    #[command(hide = true)]
    Bound(BoundArgs),
}

#[derive(Debug, Args)]
struct EndpointArgs {
    /// The address to listen on; port 0 selects a free port. The control paths below /_lab/ need no authentication. So use a
    /// loopback address, or a network namespace
    #[arg(long, default_value = "127.0.0.1:0")]
    listen: SocketAddr,
    /// Append each call to this file, as a line of JSON
    #[arg(long)]
    log: Option<PathBuf>,
    /// Don't limit the rate of calls as EC2 does
    #[arg(long)]
    no_throttling: bool,
    /// Allow only what this IAM policy allows: a JSON document, for example the output of `arbiterd iam-policy`
    #[arg(long, value_name = "FILE")]
    iam_policy: Option<PathBuf>,
}

#[tokio::main]
async fn main() -> anyhow::Result<ExitCode> {
    let command = Cli::parse().command;
    // The demo and the lab print their own output. So only warnings and errors are logged.
    let level = if matches!(command, Command::Demo(_) | Command::Net(_)) { "warn" } else { "info" };
    tracing_subscriber::fmt()
        .with_writer(std::io::stderr)
        .with_env_filter(
            tracing_subscriber::EnvFilter::try_from_default_env().unwrap_or_else(|_| level.into()),
        )
        .init();
    match command {
        Command::Endpoint(args) => serve_endpoint(args).await.map(|()| ExitCode::SUCCESS),
        Command::Demo(args) => args.run().await,
        Command::Net(args) => args.run().await,
        Command::Judge(args) => judge::run(&args),
        Command::Bound(args) => become_bound(&args).map(|never| match never {}),
    }
}

fn read_policy(path: &Path) -> anyhow::Result<IamPolicy> {
    let text = std::fs::read_to_string(path).with_context(|| format!("{} can't be read", path.display()))?;
    IamPolicy::parse(&text).with_context(|| path.display().to_string())
}

async fn serve_endpoint(args: EndpointArgs) -> anyhow::Result<()> {
    let mut interrupt = signal(SignalKind::interrupt()).context("SIGINT can't be caught")?;
    let mut terminate = signal(SignalKind::terminate()).context("SIGTERM can't be caught")?;
    let roles = match &args.iam_policy {
        Some(path) => Roles::new(Role::Only(read_policy(path)?)),
        None => Roles::default(),
    };
    let settings = EndpointSettings {
        roles,
        listen: args.listen,
        log_file: args.log,
        throttling: !args.no_throttling,
        ..EndpointSettings::default()
    };
    let endpoint = Endpoint::start(settings).await?;
    print(&format!("listening on {}", endpoint.url()))?;
    tokio::select! {
        _ = interrupt.recv() => {}
        _ = terminate.recv() => {}
    }
    endpoint.shutdown().await;
    Ok(())
}
