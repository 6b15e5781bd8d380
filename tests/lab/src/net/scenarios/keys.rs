//! strongSwan renews the keys of a tunnel: by a rekey, which keeps the tunnel, and by a reauthentication, which removes it first.

use super::case_run::{CaseRun, gateways};
use crate::net::charon::CHILD;
use crate::net::faults::Zone;
use crate::net::topology::Host;
use anyhow::Context;
use arbiter_proto::v1::{Asking, DoctorRequest};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// A rekey may lose as many packets as one stream sends in this time.
const MAX_REKEY_LOSS: Duration = Duration::from_millis(200);

const CONNECTION: &str = "/etc/swanctl/conf.d/tunnel.conf";

/// The longest wait for the node's warning. It examines its host again only after some seconds.
const WARNING_TIMEOUT: Duration = Duration::from_secs(30);

/// How often the node is asked for the warning.
const ASK_EVERY: Duration = Duration::from_secs(1);

/// Renews the keys of the IKE SA and of the child SA while packets flow.
pub(super) async fn are_renewed(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    run.begin();
    for what in ["--child", "--ike"] {
        let output = swanctl(run, &["--rekey", what, CHILD]).await?;
        run.note(format!("swanctl --rekey {what} {CHILD}: {}", output.trim()));
        run.no_change(Duration::from_secs(3)).await?;
    }
    run.measure().await;
    let most = run.lab.settings.pace.packets_in(MAX_REKEY_LOSS);
    anyhow::ensure!(run.total_lost() <= most, "{} packets were lost", run.total_lost());
    run.check_calls(&[])
}

/// strongSwan authenticates the other end again, as its defaults let it do several times a day. `arbiterctl doctor` warns of it,
/// packets are lost, and the tunnel comes back by itself.
pub(super) async fn reauthentication_interrupts(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    run.begin();
    set_reauthentication(run, "4h").await?;
    let interrupted = interrupt(run).await;
    // Also after a failure: the next case uses the same gateway.
    set_reauthentication(run, "0").await?;
    interrupted?;
    anyhow::ensure!(run.total_lost() > 0, "the tunnel was not interrupted");
    run.check_writers()
}

async fn interrupt(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    let warning = warning(run).await?;
    run.note(warning);
    swanctl(run, &["--rekey", "--ike", CHILD, "--reauth"]).await?;
    run.until_healthy().await?;
    run.measure().await;
    Ok(())
}

async fn set_reauthentication(run: &CaseRun<'_>, time: &str) -> anyhow::Result<()> {
    let change = format!("s/reauth_time = .*/reauth_time = {time}/");
    run.lab.lock().await.machine(Host::Strongswan1)?.run(&["sed", "-i", &change, CONNECTION], "").await?;
    swanctl(run, &["--load-conns"]).await.map(drop)
}

async fn swanctl(run: &CaseRun<'_>, args: &[&str]) -> anyhow::Result<String> {
    let command = [&["swanctl"], args].concat();
    run.lab.lock().await.machine(Host::Strongswan1)?.run(&command, "").await
}

/// What the gateway's node says of its strongSwan.
async fn warning(run: &CaseRun<'_>) -> anyhow::Result<String> {
    let (gateway, _) = gateways(Zone::A);
    let mut client = run.lab.watch.client(gateway.node).context("the gateway has no node")?;
    let asking = Some(Asking { stale: true, forwarded: true });
    let deadline = Instant::now() + WARNING_TIMEOUT;
    loop {
        let reply = client.doctor(DoctorRequest { asking, own: true }).await?.into_inner();
        let mut found = reply.findings.into_iter().filter_map(|finding| finding.alarm);
        if let Some(warning) = found.find(|alarm| alarm.code == "reauthentication") {
            return Ok(format!("{}: {}", warning.code, warning.detail));
        }
        anyhow::ensure!(Instant::now() < deadline, "`arbiterctl doctor` does not warn of reauthentication");
        sleep(ASK_EVERY).await;
    }
}
