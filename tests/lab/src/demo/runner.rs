//! What all steps need: waiting for a state, checking the call log, and printing.

use super::environment::Environment;
use super::screen::Screen;
use super::snapshot::{Snapshot, Unmet};
use crate::calllog::{CallRecord, Outcome};
use crate::judge;
use crate::reference::Node;
use crate::waiting::{self, WaitLimits};
use arbiter_guarantees::Change;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;

/// How long an expected result may take. This is generous, because the wait ends with the result, and the machine may be busy.
const TIMEOUT: Duration = Duration::from_secs(60);
/// How long to wait for a result without its fault: several times as long as the result normally takes.
const TIMEOUT_WITHOUT_FAULT: Duration = Duration::from_secs(8);
/// How often to print what the step waits for.
const REPORT_EVERY: Duration = Duration::from_secs(5);
/// A leadership transfer without effect is requested again after this time.
const ASK_AGAIN: Duration = Duration::from_secs(8);

/// Whether other calls may follow the expected ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FurtherCalls {
    /// Any further call is an error.
    Forbidden,
    /// The next step checks further calls.
    ForNextStep,
}

/// Runs the steps of a demo.
#[derive(Debug)]
pub(super) struct Runner<'a> {
    pub env: &'a Environment,
    pub screen: &'a Screen,
    /// The number of the last checked call. The next step continues behind it, so every call is checked.
    last_checked: AtomicU64,
}

impl<'a> Runner<'a> {
    pub const fn new(env: &'a Environment, screen: &'a Screen) -> Self {
        Self { env, screen, last_checked: AtomicU64::new(0) }
    }

    /// Prints a line about the current step.
    pub fn say(&self, text: &str) {
        self.screen.say(&format!("    {text}"));
    }

    /// The number of the last checked call.
    pub fn last_checked(&self) -> u64 {
        self.last_checked.load(Ordering::Relaxed)
    }

    /// After a failed step: the next step does not check the calls that this one left in the log.
    pub fn skip_calls(&self) {
        self.last_checked.store(self.env.endpoint.calls().last_seq(), Ordering::Relaxed);
    }

    /// Waits for a result of the fault, or of time alone.
    pub async fn until<T>(
        &self,
        what: &str,
        fault: bool,
        seen: impl FnMut(&Snapshot) -> Result<T, Unmet>,
    ) -> anyhow::Result<T> {
        let limit = if fault { TIMEOUT } else { TIMEOUT_WITHOUT_FAULT };
        self.until_within(what, limit, seen).await
    }

    /// Repeats `seen` until it succeeds. After the timeout, fails with the last thing that was missing.
    async fn until_within<T>(
        &self,
        what: &str,
        limit: Duration,
        mut seen: impl FnMut(&Snapshot) -> Result<T, Unmet>,
    ) -> anyhow::Result<T> {
        let limit = WaitLimits { longest: limit, report_every: REPORT_EVERY };
        let look = || Ok(seen(&self.env.look(self.last_checked())?));
        waiting::until(what, limit, |text| self.say(text), look, async || self.env.launcher.check()).await
    }

    /// Verifies for a while that a condition stays true.
    pub async fn hold(
        &self,
        how_long: Duration,
        mut holds: impl FnMut(&Snapshot) -> Result<(), String>,
    ) -> anyhow::Result<()> {
        let look = || Ok(holds(&self.env.look(self.last_checked())?));
        waiting::hold(how_long, look, async || self.env.launcher.check()).await
    }

    /// Waits until everything is healthy and `leader` is the leader.
    pub async fn until_healthy_under(&self, leader: Node) -> anyhow::Result<()> {
        self.until_under(
            leader,
            "everything is healthy and every route is on its home path",
            Snapshot::check_healthy,
        )
        .await
    }

    /// Waits until `seen` names this leader. Requests leadership transfers as an operator does.
    pub async fn until_under(
        &self,
        leader: Node,
        what: &str,
        seen: fn(&Snapshot) -> Result<Node, Unmet>,
    ) -> anyhow::Result<()> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let leads = self.until(what, true, seen).await?;
            if leads == leader {
                return Ok(());
            }
            anyhow::ensure!(
                Instant::now() < deadline,
                "{leads} is still the leader; the leadership can't be transferred to {leader}"
            );
            self.say(&format!("The leadership is transferred from {leads} to {leader}."));
            if let Err(error) = self.env.watch.hand_over(leads, leader).await {
                self.say(&error);
            }
            // The answer does not matter, only the result. A third node may have been elected meanwhile.
            let settled = self.until_within("another node is the leader", ASK_AGAIN, |snapshot| {
                let leads_now = seen(snapshot)?;
                if leads_now == leads { Err(format!("{leads} is still the leader").into()) } else { Ok(()) }
            });
            if let Err(error) = settled.await {
                self.say(&format!("{error:#}"));
            }
        }
    }

    /// Checks the calls since the last check: EC2 must have received and accepted exactly these calls, in this order. Since the start
    /// of the demo, only one leader at a time may have made calls.
    pub fn check_calls(&self, expected: &[Change], rest: FurtherCalls) -> anyhow::Result<Vec<CallRecord>> {
        let mut calls = self.env.look(self.last_checked())?.mutations;
        if rest == FurtherCalls::ForNextStep {
            calls.truncate(expected.len());
        }
        judge::ensure_changes(&calls, expected)?;
        self.check_accepted(&calls)?;
        Ok(calls)
    }

    /// Checks that each of these calls was accepted, and that only one leader at a time has made calls since the start of the demo.
    pub fn check_accepted(&self, calls: &[CallRecord]) -> anyhow::Result<()> {
        for call in calls {
            self.say(&format!("EC2 call: {}", call.line().trim_start()));
            anyhow::ensure!(call.outcome == Outcome::Ok, "EC2 did not accept this call: {}", call.line());
        }
        judge::ensure_one_writer(&self.env.look(0)?.mutations)?;
        if let Some(last) = calls.last() {
            self.last_checked.store(last.seq, Ordering::Relaxed);
        }
        Ok(())
    }
}
