//! Three processes form a cluster, elect a leader, and correct two wrong routes.

use crate::calllog::CallRecord;
use crate::demo::outcome::Step;
use crate::demo::runner::Runner;
use crate::demo::snapshot::Snapshot;
use crate::reference::{GATEWAY_1, GATEWAY_2, Node};

pub(super) async fn run(runner: &Runner<'_>) -> anyhow::Result<()> {
    runner.say("Both routes are wrong: each points at the gateway of the other zone.");
    runner.env.join_nodes().await?;
    runner.say("Each node has joined by a token from `arbiterd init`. All connections use TLS.");
    let formed = runner.until("the cluster has formed and has a leader", true, |snapshot| {
        let (leader, status) = snapshot.leader_status()?;
        Ok((leader, status.cluster_id.clone(), status.epoch))
    });
    let (leader, cluster, epoch) = formed.await?;
    runner.say(&format!(
        "The cluster has formed, and {leader} is its leader (cluster {cluster}, epoch {epoch})."
    ));
    runner.say("It waits 6.1 s before its first EC2 call: until then, a call of an earlier cluster could still take effect.");
    runner.until("each route points at the gateway of its own zone", true, Snapshot::check_healthy).await?;

    let calls = runner.env.look(runner.last_checked())?.mutations;
    let mut changes: Vec<_> = calls.iter().map(CallRecord::change).collect();
    // Both calls may be sent at once, in either order.
    changes.sort();
    let mut expected = [GATEWAY_1.route_to(GATEWAY_1), GATEWAY_2.route_to(GATEWAY_2)];
    expected.sort();
    anyhow::ensure!(
        changes == expected,
        "expected one call for each of the two wrong routes; EC2's log has: {changes:?}"
    );
    runner.check_accepted(&calls)?;
    // The witness carries no traffic. So no leader is lost when a gateway dies.
    runner.until_healthy_under(Node::Witness).await?;
    runner.env.golden.check(Step::Start).await
}
