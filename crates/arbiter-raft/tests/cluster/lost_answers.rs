//! A snapshot replaces the log of an isolated leader, with its pending proposals. The callers must still get an answer,
//! and the permits must be released.

use crate::harness::{Cluster, DEADLINE, others, remember};
use arbiter_core::ids::NodeId;
use arbiter_raft::{LogBounds, MemberError, ProposeError};
use futures::future::join_all;
use std::time::Duration;

/// More than the maximum number of pending proposals.
const MANY: u64 = 160;

/// Three nodes with short logs, and their leader.
async fn formed() -> (Cluster, u64) {
    let mut cluster = Cluster::new(3);
    cluster.bounds = LogBounds { snapshot_every: 20, keep: 5 };
    let leader = cluster.form().await;
    cluster.elections(false);
    (cluster, leader)
}

/// The other nodes elect a leader and commit so many entries that their logs no longer overlap with the old leader's
/// log. Then the old leader is connected again.
async fn replace_log_of(cluster: &Cluster, old: u64) -> u64 {
    cluster.links.isolate(old, &[1, 2, 3]);
    cluster.links.lose_entries_with(None);
    let others = others(old);
    for id in &others {
        cluster.node(*id).elections(true);
    }
    let leads = |cluster: &Cluster| others.iter().copied().find(|id| cluster.view(*id).leads());
    cluster.until("another one leads", |cluster| leads(cluster).is_some()).await;
    cluster.elections(false);
    let next = leads(cluster).unwrap();
    let end = cluster.view(old).last_log.0 + cluster.bounds.keep;
    let mut numbers = 1_000..;
    while cluster.view(next).snapshot.0 <= end {
        let batch = numbers.by_ref().take(50).map(|number| cluster.remember(next, number));
        assert!(join_all(batch).await.iter().all(Result::is_ok));
    }
    cluster.links.heal();
    cluster.until("it has the snapshot", |cluster| cluster.view(old).snapshot.0 > end).await;
    next
}

async fn lead_again(cluster: &Cluster, old: u64, next: u64) {
    let lag = |cluster: &Cluster| cluster.view(next).lag.get(&NodeId(old)).copied().flatten();
    cluster.until("it has caught up", |cluster| lag(cluster) == Some(0)).await;
    cluster.node(next).handover_to(NodeId(old)).await.unwrap();
    cluster.until("it leads again", |cluster| cluster.leader() == Some(old)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn proposals_that_raft_never_answers_do_not_stay_pending() {
    let (cluster, old) = formed().await;
    cluster.links.lose_entries_with(Some("Normal"));
    let (node, before) = (cluster.node(old).clone(), cluster.view(old).last_log);
    let patient = tokio::spawn(async move { node.propose(remember(1), DEADLINE * 10).await });
    cluster.until("its proposal is pending", |cluster| cluster.view(old).last_log > before).await;
    let brief = |number| cluster.node(old).propose(remember(number), Duration::from_millis(300));
    let answers = join_all((2..MANY).map(brief)).await;
    let unknown = answers.iter().filter(|answer| matches!(answer, Err(ProposeError::Unknown(_)))).count();
    assert!(unknown >= 100, "{unknown} were proposed");
    assert!(
        answers.contains(&Err(ProposeError::Busy)),
        "all of them stay pending, because each may still be committed"
    );

    let next = replace_log_of(&cluster, old).await;
    let told =
        tokio::time::timeout(DEADLINE, patient).await.expect("a waiting caller gets an answer").unwrap();
    assert!(matches!(told, Err(ProposeError::Unknown(_))), "{told:?}");

    lead_again(&cluster, old, next).await;
    let answers = join_all((100_000..100_100).map(|number| cluster.remember(old, number))).await;
    let refused: Vec<_> = answers.iter().filter(|answer| answer.is_err()).collect();
    assert!(refused.is_empty(), "{refused:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_membership_change_that_raft_never_answers_does_not_block_the_next_one() {
    let (cluster, old) = formed().await;
    // The record of the learner is committed, but not Raft's own membership entry.
    cluster.links.lose_entries_with(Some("Membership"));
    let (node, before) = (cluster.node(old).clone(), cluster.view(old).last_log.0);
    let changing = tokio::spawn(async move { node.add_learner(NodeId(8), "127.0.0.1:1", "ops").await });
    cluster.until("both are in the log", |cluster| cluster.view(old).last_log.0 >= before + 2).await;
    let error = cluster.node(old).add_learner(NodeId(9), "127.0.0.1:1", "ops").await.unwrap_err();
    assert_eq!(error, MemberError::UnderWay);

    let next = replace_log_of(&cluster, old).await;
    let told = changing.await.unwrap();
    assert!(matches!(told, Err(MemberError::Doubt(_))), "{told:?}");
    lead_again(&cluster, old, next).await;
    cluster.node(old).add_learner(NodeId(9), "127.0.0.1:1", "ops").await.unwrap();
}
