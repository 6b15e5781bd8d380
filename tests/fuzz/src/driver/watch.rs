//! Starts the process of a target, and finds out how it ended.

use super::child::Done;
use super::{Budget, seeds};
use crate::Target;
use crate::mutator::input;
use anyhow::Context;
use serde::Serialize;
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};
use std::time::Duration;
use tokio::process::{Child, Command};

/// How often to check whether the process still makes progress.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// How many of the last lines of standard error are shown after a failure.
const LINES_SHOWN: usize = 12;

#[derive(Debug, Serialize)]
pub struct TargetReport {
    pub name: &'static str,
    /// Inputs without a failure.
    pub rounds: u64,
    /// How many of them were accepted. 0 after a failure.
    pub taken: u64,
    pub crash: Option<Crash>,
}

/// An input that caused a failure.
#[derive(Debug, Serialize)]
pub struct Crash {
    pub round: u64,
    /// What happened.
    pub why: String,
    /// The file that holds the input.
    pub input: PathBuf,
}

#[derive(Debug, Clone)]
pub struct Settings {
    /// This program.
    pub program: PathBuf,
    /// All inputs follow from it.
    pub seed: u64,
    /// The longest time for one input.
    pub patience: Duration,
    /// The directory for inputs that cause a failure.
    pub out: PathBuf,
}

/// Runs a target until its budget is used up or an input causes a failure.
pub async fn watch(
    target: &'static Target,
    budget: Budget,
    settings: &Settings,
) -> anyhow::Result<TargetReport> {
    let out = &settings.out;
    std::fs::create_dir_all(out).with_context(|| format!("can't create the directory {}", out.display()))?;
    // With the process id, so that two runs don't use the same file.
    let progress = out.join(format!("{}.{}.round", target.name, std::process::id()));
    let mut command = Command::new(&settings.program);
    // Only the message of a panic is shown, not its backtrace.
    command.env("RUST_BACKTRACE", "0");
    command.arg("child").arg(target.name).arg(&progress).args(["--seed", &settings.seed.to_string()]);
    match budget {
        Budget::Rounds(rounds) => command.args(["--rounds", &rounds.to_string()]),
        Budget::Time(time) => command.args(["--milliseconds", &time.as_millis().to_string()]),
    };
    let (ended, hangs) = wait_for(&mut command, &progress, settings.patience).await?;
    let round = round_of(&progress).unwrap_or(0);
    // It is needed only while the process runs.
    let _ = std::fs::remove_file(&progress);
    if ended.status.success() && !hangs {
        let done: Done = serde_json::from_slice(&ended.stdout)
            .with_context(|| format!("the process of target {} ended without a result", target.name))?;
        return Ok(TargetReport { name: target.name, rounds: done.rounds, taken: done.taken, crash: None });
    }
    let file = out.join(format!("{}-{}-{round}", target.name, settings.seed));
    let bytes = input(settings.seed, round, &seeds(target)?, target.shape, target.words);
    std::fs::write(&file, bytes).with_context(|| format!("can't write {}", file.display()))?;
    let why = if hangs {
        format!("it was killed because this input took more than {} s", settings.patience.as_secs())
    } else {
        format!("{}\n{}", ended.status, last_lines(&ended.stderr))
    };
    let crash = Some(Crash { round, why, input: file });
    Ok(TargetReport { name: target.name, rounds: round, taken: 0, crash })
}

/// Waits for the process, and kills it if it makes no progress. Returns whether it was killed.
async fn wait_for(
    command: &mut Command,
    progress: &Path,
    patience: Duration,
) -> anyhow::Result<(Output, bool)> {
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    let child: Child = command.spawn().context("can't start the target's process")?;
    let pid = child.id();
    let ended = child.wait_with_output();
    tokio::pin!(ended);
    let (mut last, mut still_for, mut hangs) = (None, Duration::ZERO, false);
    loop {
        tokio::select! {
            ended = &mut ended => return Ok((ended.context("can't wait for the target's process")?, hangs)),
            () = tokio::time::sleep(LOOK_EVERY) => {
                let round = round_of(progress);
                still_for = if round == last { still_for + LOOK_EVERY } else { Duration::ZERO };
                last = round;
                if still_for >= patience && !hangs {
                    hangs = true;
                    end(pid)?;
                }
            }
        }
    }
}

fn end(pid: Option<u32>) -> anyhow::Result<()> {
    let pid = pid.and_then(|pid| i32::try_from(pid).ok()).and_then(rustix::process::Pid::from_raw);
    let pid = pid.context("the target's process has no id")?;
    let killed = rustix::process::kill_process(pid, rustix::process::Signal::KILL);
    killed.context("can't kill the target's process")
}

fn round_of(progress: &Path) -> Option<u64> {
    let bytes = std::fs::read(progress).ok()?;
    Some(u64::from_le_bytes(bytes.try_into().ok()?))
}

fn last_lines(stderr: &[u8]) -> String {
    let text = String::from_utf8_lossy(stderr);
    let lines: Vec<&str> = text.lines().filter(|line| !line.trim().is_empty()).collect();
    lines[lines.len().saturating_sub(LINES_SHOWN)..].join("\n")
}
