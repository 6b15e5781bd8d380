//! BFD sessions through real tunnels. While a tunnel works, its session must not end.

use super::case_run::CaseRun;
use crate::net::machine::Service;
use crate::net::routers;
use crate::net::topology::{Host, SIDES};
use crate::reference::Node;
use anyhow::Context;
use arbiter_proto::v1::Verdict;
use rustix::process::Signal;
use std::time::Duration;
use tokio::time::Instant;

const RESTARTS: usize = 20;
/// Some 1,200 packets of each session.
const LOSSY_FOR: Duration = Duration::from_secs(60);
/// How long a node may take to end: it transfers the leadership first.
const END_MAX: Duration = Duration::from_secs(10);
/// BIRD calculates the time of day from two clocks for each answer, so it varies by some milliseconds. A new session would be seconds younger.
const SAME_MOMENT_S: f64 = 0.1;

/// Both tunnels lose packets, and no session ends.
pub(super) async fn sessions_survive_loss(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    let before = sessions(run).await?;
    run.inject_fault().await?;
    run.no_change(LOSSY_FOR).await?;
    run.measure().await;
    anyhow::ensure!(run.total_lost() > 0, "no packet was lost");
    let after = same_sessions(run, &before).await?;
    run.note(format!("the sessions of the routers go on:\n{after}"));
    run.repair().await?;
    run.check_calls(&[])
}

/// The node of a gateway restarts again and again, and no session ends.
pub(super) async fn sessions_survive_restarts(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    let before = sessions(run).await?;
    run.begin();
    for _ in 0..RESTARTS {
        let mut inner = run.lab.lock().await;
        let node = inner.machine(Host::Strongswan1)?.release(Service::Arbiterd);
        let mut node = node.context("the gateway has no node")?;
        node.signal(Signal::TERM)?;
        node.end(END_MAX).await?;
        run.lab.start_services(&mut inner, Host::Strongswan1).await?;
        drop(inner);
        let started = Instant::now();
        run.until("the node sees its BFD session again", |_, snapshot| {
            let view = snapshot.views.get(&Node::One).filter(|view| view.at > started);
            let mut probes = view.ok_or("it does not answer")?.status.probes.iter();
            let is_up = probes.any(|probe| probe.id == "bfd-1" && probe.state() == Verdict::Up);
            if is_up { Ok(()) } else { Err("its probe is not Up".into()) }
        })
        .await?;
    }
    let after = same_sessions(run, &before).await?;
    run.note(format!("{RESTARTS} restarts of the node, and the sessions of the routers go on:\n{after}"));
    run.until_healthy().await?;
    run.measure_no_loss().await?;
    run.check_calls(&[])
}

/// The sessions of both routers, each with its state and the time since when it has it.
async fn sessions(run: &CaseRun<'_>) -> anyhow::Result<String> {
    let mut inner = run.lab.lock().await;
    let mut all = Vec::new();
    for side in &SIDES {
        let session = routers::session(inner.machine(side.router)?, side).await?;
        anyhow::ensure!(session.contains(" Up "), "{} has no session: {session}", side.router);
        all.push(format!("{}: {session}", side.router));
    }
    Ok(all.join("\n"))
}

/// The sessions now. Fails if one has ended since `before`.
async fn same_sessions(run: &CaseRun<'_>, before: &str) -> anyhow::Result<String> {
    let after = sessions(run).await?;
    anyhow::ensure!(are_same(before, &after), "a session has ended. Before:\n{before}\nAfter:\n{after}");
    Ok(after)
}

fn are_same(before: &str, after: &str) -> bool {
    before.lines().zip(after.lines()).all(|(before, after)| {
        up_since_s(before).zip(up_since_s(after)).is_some_and(|(a, b)| (a - b).abs() < SAME_MOMENT_S)
    })
}

/// The second of the day at which the session of this line came up.
fn up_since_s(line: &str) -> Option<f64> {
    let time = line.split_whitespace().skip_while(|word| *word != "Up").nth(1)?;
    time.split(':').try_fold(0.0, |sum, part| Some(sum * 60.0 + part.parse::<f64>().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_millisecond_is_no_new_session_and_a_second_is_one() {
        let line = |since| format!("router-1: 169.254.100.2 ipsec0 Up {since} 0.050 0.250");
        assert!(are_same(&line("19:27:59.999"), &line("19:28:00.000")));
        assert!(!are_same(&line("19:27:59.999"), &line("19:28:00.999")));
        assert!(!are_same(&line("yesterday"), &line("yesterday")));
    }
}
