//! Commands that run until Ctrl-C, `completions` and `man`.

use super::values::{duration_ms, name_or_id};
use clap::Args;
use clap_complete::Shell;
use std::path::PathBuf;
use std::time::Duration;

/// A quorum confirms each answer, so a shorter interval would only load the cluster.
const WATCH_LEAST_MS: u64 = 200;

#[derive(Debug, Clone, Copy, Args)]
pub struct WatchArgs {
    /// Repeat the command until Ctrl-C, every 2s unless you give an interval. --timeout applies to each request
    #[arg(long, value_name = "INTERVAL", num_args = 0..=1, default_missing_value = "2s", value_parser = interval)]
    pub watch: Option<Duration>,
}

#[derive(Debug, Clone, Copy, Args)]
pub struct ScreenArgs {
    /// Update the screen at least this often. Changes are shown at once
    #[arg(long, value_name = "INTERVAL", default_value = "2s", value_parser = interval)]
    pub interval: Duration,
}

#[derive(Debug, Args)]
pub struct EventsArgs {
    /// Continue with new events until Ctrl-C
    #[arg(short, long)]
    pub follow: bool,
    /// Begin with this many past events, the newest ones. At most 1000
    #[arg(short = 'n', long, value_name = "N", default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub limit: u32,
    /// Print only events of this route, gateway or node
    #[arg(long, value_name = "NAME", value_parser = name_or_id)]
    pub subject: Option<String>,
}

#[derive(Debug, Args)]
pub struct CompletionsArgs {
    /// The shell
    pub shell: Shell,
}

#[derive(Debug, Args)]
pub struct NamesArgs {
    /// The words before it, without the name of the program
    #[arg(last = true, value_name = "WORD")]
    pub words: Vec<String>,
}

#[derive(Debug, Args)]
pub struct ManArgs {
    /// Write the pages of all commands to this directory. Default: print the page arbiterctl(1)
    #[arg(long, value_name = "DIR")]
    pub dir: Option<PathBuf>,
}

fn interval(text: &str) -> Result<Duration, String> {
    match duration_ms(text)? {
        ms if ms < WATCH_LEAST_MS => Err(format!("it must be at least {WATCH_LEAST_MS}ms")),
        ms => Ok(Duration::from_millis(ms)),
    }
}
