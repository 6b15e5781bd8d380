//! Compares the output of `arbiterctl status` and `arbiterctl explain private-1`, and the words of the status page, in each step with the
//! files in `golden/steps`.
//!
//! From this output alone, an operator must be able to see whether traffic flows, which node leads, what happened, why, and what to
//! do. So check every change of these files. `scripts/demo --bless tests/lab/golden/steps` writes them.

use super::outcome::Step;
use super::page;
use super::redact::redacted;
use crate::loopback::Addresses;
use crate::people::Person;
use crate::reference::{GATEWAY_1, Node};
use crate::waiting::LOOK_EVERY;
use anyhow::Context;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long the output may take until it is as expected. Alarms appear and disappear within seconds.
const TIMEOUT: Duration = Duration::from_secs(15);
/// With `--bless`, the output must be the same this many times in a row before it is written.
const STEADY_LOOKS: usize = 6;
/// The timeout of one command, which normally takes milliseconds.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(5);

/// The commands that run in every step.
const COMMANDS: [&[&str]; 2] = [&["status"], &["explain", GATEWAY_1.route]];

/// The expected output of a step. The step with the two scripts has none.
const fn expected(step: Step) -> Option<&'static str> {
    Some(match step {
        Step::Start => include_str!("../../golden/steps/start.txt"),
        Step::TunnelCut => include_str!("../../golden/steps/tunnel-cut.txt"),
        Step::TunnelHeal => include_str!("../../golden/steps/tunnel-heal.txt"),
        Step::GatewayDead => include_str!("../../golden/steps/gateway-dead.txt"),
        Step::GatewayRestart => include_str!("../../golden/steps/gateway-restart.txt"),
        Step::GatewayHome => include_str!("../../golden/steps/gateway-home.txt"),
        Step::LeaderKilled => include_str!("../../golden/steps/leader-killed.txt"),
        Step::LineCut => include_str!("../../golden/steps/line-cut.txt"),
        Step::LineCutOld => return None,
    })
}

/// Runs `arbiterctl` against the nodes of the demo.
#[derive(Debug)]
pub(super) struct GoldenOutput {
    admin: Person,
    /// The status page of strongswan-2, the only node that runs in all steps.
    page: SocketAddr,
    /// If set, the page of each step is saved in this directory.
    save_pages: Option<PathBuf>,
    /// If set, the output is written to this directory, and not compared.
    bless: Option<PathBuf>,
}

impl GoldenOutput {
    pub fn new(
        bin_dir: &Path,
        admin: Person,
        addresses: &Addresses,
        bless: Option<PathBuf>,
        save_pages: Option<PathBuf>,
    ) -> anyhow::Result<Self> {
        let program = bin_dir.join("arbiterctl");
        anyhow::ensure!(program.is_file(), "{} is not there; `scripts/demo` builds it", program.display());
        let page = addresses.status_port(Node::Two);
        Ok(Self { admin, page, save_pages, bless })
    }

    /// Runs the commands until their output is as expected.
    pub async fn check(&self, step: Step) -> anyhow::Result<()> {
        let known = expected(step).with_context(|| format!("{} has no expected output", step.name()))?;
        if let Some(folder) = &self.bless {
            let text = self.steady(step).await?;
            let path = folder.join(format!("{}.txt", step.name()));
            return std::fs::write(&path, text)
                .with_context(|| format!("{} can't be written", path.display()));
        }
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let text = self.output(step).await?;
            if text == known {
                return Ok(());
            }
            anyhow::ensure!(
                Instant::now() < deadline,
                "the output of arbiterctl differs from golden/steps/{}.txt (- expected, + actual):\n{}",
                step.name(),
                difference(known, &text)
            );
            sleep(LOOK_EVERY).await;
        }
    }

    /// The output, as soon as it has stayed the same for a while.
    async fn steady(&self, step: Step) -> anyhow::Result<String> {
        let deadline = Instant::now() + TIMEOUT;
        let (mut newest, mut looks) = (String::new(), 0);
        while looks < STEADY_LOOKS {
            anyhow::ensure!(Instant::now() < deadline, "the output of arbiterctl keeps changing:\n{newest}");
            let text = self.output(step).await?;
            looks = if text == newest { looks + 1 } else { 0 };
            newest = text;
            sleep(LOOK_EVERY).await;
        }
        Ok(newest)
    }

    /// The output and the exit codes of all commands, without the parts that differ from run to run.
    async fn output(&self, step: Step) -> anyhow::Result<String> {
        let mut output = String::new();
        for words in COMMANDS {
            let mut command = self.admin.command("arbiterctl");
            let asked = tokio::time::timeout(COMMAND_TIMEOUT, command.args(words).output());
            let name = words.join(" ");
            let said = asked
                .await
                .with_context(|| format!("arbiterctl {name} does not end within {COMMAND_TIMEOUT:?}"))?;
            let said = said.context("arbiterctl can't be run")?;
            let code = said.status.code().with_context(|| format!("arbiterctl {name} was killed"))?;
            let text = redacted(&String::from_utf8_lossy(&said.stdout));
            output += &format!("$ arbiterctl {name}      # exit code {code}\n\n{text}\n");
        }
        let html = page::fetch(self.page).await?;
        if let Some(folder) = &self.save_pages {
            let path = folder.join(format!("page-{}.html", step.name()));
            let saved = std::fs::create_dir_all(folder).and_then(|()| std::fs::write(&path, &html));
            saved.with_context(|| format!("{} can't be written", path.display()))?;
        }
        Ok(format!("{output}# the status page\n\n{}", redacted(&page::words(&html)?)))
    }
}

/// The lines that only one of the two texts has.
fn difference(known: &str, said: &str) -> String {
    let only = |mark: &str, a: &str, b: &str| {
        let there: Vec<_> = b.lines().collect();
        a.lines()
            .filter(|line| !there.contains(line))
            .map(|line| format!("{mark} {line}\n"))
            .collect::<String>()
    };
    format!("{}{}", only("-", known, said), only("+", said, known))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_output_of_each_step_answers_an_operators_questions() {
        let mut pages = 0;
        for step in Step::ALL {
            let Some(page) = expected(step) else { continue };
            pages += 1;
            let says = |word: &str| page.lines().any(|line| line.starts_with(word));
            for (question, word) in [
                ("does traffic flow", "TRAFFIC"),
                ("which node leads", "LEADER"),
                ("what happened", "BEFORE"),
                ("why", "WHY"),
                ("what comes next", "NEXT"),
                ("which node reports this", "VIEW"),
                ("what does the picture show", "PICTURE"),
            ] {
                assert!(says(word), "{}: {question}?\n{page}", step.name());
            }
            let problems = page.lines().filter(|line| is_problem(line)).count();
            let remedies = page.lines().filter(|line| line.starts_with("  do  ")).count();
            assert_eq!(problems, remedies, "{}: every problem says what to do\n{page}", step.name());
            let none = page.lines().filter(|line| *line == "PROBLEMS  none").count();
            assert!(
                problems + none >= COMMANDS.len(),
                "{}: each command shows the problems\n{page}",
                step.name()
            );
        }
        assert_eq!(pages, Step::ALL.len() - 1, "all steps except the one with the two scripts");
    }

    fn is_problem(line: &str) -> bool {
        ["CRITICAL  ", "WARNING  ", "INFO  "].iter().any(|urgency| line.starts_with(urgency))
    }

    #[test]
    fn what_differs_is_shown() {
        assert_eq!(difference("a\nb\n", "a\nc\n"), "- b\n+ c\n");
        assert_eq!(difference("a\n", "a\n"), "");
    }
}
