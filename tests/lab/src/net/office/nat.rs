//! NAT instances whose probes are ignored, while their users' packets all pass.

use super::observed::{Observed, Tally};
use crate::net::lab::Lab;
use crate::net::scenarios::{Case, CaseRun};
use crate::net::shared_address::NAT_TARGETS;
use crate::net::topology::Host;
use crate::net::traffic::{self, ANSWER_LIMIT};
use futures::future::try_join_all;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const CONNECTIONS: usize = 10;

/// Both hosts ignore the pings for this long.
const BLIP: Duration = Duration::from_secs(1);

/// Then one of them does, for longer than the probe needs to be `Down`.
const ONE_IS_SILENT: Duration = Duration::from_secs(10);

/// Before, between and after these.
const PAUSE: Duration = Duration::from_secs(3);

pub(super) async fn measure(lab: &Lab, say: &(dyn Fn(&str) + Sync)) -> anyhow::Result<Observed> {
    CaseRun::new(lab, Case::NatInstances, true, say).until_settled().await?;
    let mark = lab.endpoint.calls().last_seq();
    let end = Instant::now() + BLIP + ONE_IS_SILENT + 3 * PAUSE;

    let connections =
        (0..CONNECTIONS).map(|_| traffic::open_connection(&lab.pids, Host::Private1, Host::Internet, end));
    let faults = async {
        ignore_pings(lab, &NAT_TARGETS, BLIP).await?;
        ignore_pings(lab, &NAT_TARGETS[..1], ONE_IS_SILENT).await
    };
    let (silences, ()) = tokio::try_join!(try_join_all(connections), faults)?;

    let failed = silences.iter().filter(|silence| **silence > ANSWER_LIMIT).count();
    Ok(Observed::Nat {
        moves: lab.look(mark)?.mutations.len(),
        connections: Tally { all: CONNECTIONS, failed },
    })
}

async fn ignore_pings(lab: &Lab, targets: &[&str], how_long: Duration) -> anyhow::Result<()> {
    let rules = format!(
        "table ip deaf {{\nchain input {{\ntype filter hook input priority filter\n\
         ip daddr {{ {} }} icmp type echo-request counter drop\n}}\n}}\n",
        targets.join(", ")
    );
    sleep(PAUSE).await;
    lab.lock().await.machine(Host::Internet)?.nft(&rules).await?;
    sleep(how_long).await;

    let mut inner = lab.lock().await;
    let internet = inner.machine(Host::Internet)?;
    let listed = internet.run(&["nft", "list", "table", "ip", "deaf"], "").await?;
    internet.nft("delete table ip deaf\n").await?;
    anyhow::ensure!(!listed.contains("counter packets 0 "), "no ping was sent to {targets:?}");
    Ok(())
}
