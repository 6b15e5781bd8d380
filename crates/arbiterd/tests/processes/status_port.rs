//! The status ports of real processes: health checks, metrics and the page.

use crate::cluster::{ALL, Cluster, Node, ONE, PATIENCE, Plan, TWO, WITNESS};
use crate::joining::{joined_with, new_colleague};
use arbiter_core::rules::proves;
use arbiter_pki::Validity;

/// The status code and the body of one answer. `None` if nothing listens there.
pub async fn asked(cluster: &Cluster, member: Node, path: &str) -> Option<(u16, String)> {
    let ask = arbiter_lab::status_port::get(cluster.addresses.status_port(member), path);
    tokio::time::timeout(PATIENCE, ask).await.expect("an answer, or none").ok()
}

async fn is(cluster: &Cluster, member: Node, path: &str) -> bool {
    asked(cluster, member, path).await.is_some_and(|(status, _)| status == 200)
}

/// The nodes that answer 200 on `/leader`.
async fn leaders(cluster: &Cluster) -> Vec<Node> {
    let mut leaders = Vec::new();
    for member in ALL {
        if is(cluster, member, "/leader").await {
            leaders.push(member);
        }
    }
    leaders
}

/// The value of one metric of a node.
async fn metric(cluster: &Cluster, member: Node, sample: &str) -> Option<f64> {
    let (_, text) = asked(cluster, member, "/metrics").await?;
    let line =
        text.lines().find(|line| line.strip_prefix(sample).is_some_and(|rest| rest.starts_with(' ')))?;
    line.rsplit(' ').next()?.parse().ok()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_node_leads_all_are_ready_and_a_failover_is_counted() {
    let mut cluster = Cluster::start(&Plan { status_ports: true, ..Plan::default() }).await;
    let leader = cluster.until("one leader", async |c| leaders(c).await.first().copied()).await;
    let status = cluster.confirmed_status(leader).await;
    assert_eq!(status.leader, leader.name());
    for member in ALL {
        for path in ["/live", "/ready"] {
            let seen = cluster.until(path, async |c| is(c, member, path).await.then_some(())).await;
            assert_eq!(seen, (), "{member} {path}");
        }
        let (_, page) = asked(&cluster, member, "/").await.expect("a page");
        assert!(page.contains("2 of 2 routes right") && !page.contains("STALE"), "{page}");
    }
    let moved = "arbiter_calls_total{action=\"set-route\",outcome=\"done\"}";
    let before = metric(&cluster, leader, moved).await.expect("it is counted from the start");
    cluster.tunnels[ONE.index()].set_silent(true).await.unwrap();
    cluster.until_on(TWO, "private-1", "tunnel-2").await;
    cluster
        .until("the move is counted", async |c| {
            let down = metric(c, leader, "arbiter_path_verdict{path=\"tunnel-1\",verdict=\"down\"}").await?;
            let moves = metric(c, leader, moved).await?;
            let stages = metric(c, leader, "arbiter_failover_stage_seconds_count{stage=\"done\"}").await?;
            ((down, moves, stages) == (1.0, before + 1.0, 1.0)).then_some(())
        })
        .await;
    cluster.check_safety().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_a_majority_no_node_leads_or_is_ready_but_it_is_alive() {
    let mut cluster = Cluster::start(&Plan { status_ports: true, ..Plan::default() }).await;
    cluster.kill(TWO).await;
    cluster.kill(WITNESS).await;
    cluster
        .until("neither leader nor ready", async |c| {
            (!is(c, ONE, "/leader").await && !is(c, ONE, "/ready").await).then_some(())
        })
        .await;
    assert!(is(&cluster, ONE, "/live").await);
    cluster
        .until("a page that says so", async |c| {
            asked(c, ONE, "/").await?.1.contains("NO QUORUM").then_some(())
        })
        .await;
    assert_eq!(metric(&cluster, ONE, "arbiter_leader").await, Some(0.0));
    cluster.start_node(TWO);
    cluster.until("a leader again", async |c| (leaders(c).await.len() == 1).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_days_until_a_certificate_expires_are_a_metric() {
    let mut cluster = Cluster::prepare(&Plan { tls: true, status_ports: true, ..Plan::default() }).await;
    let renew = |cluster: &Cluster, days| {
        let own = "arbiter://test/node/1".parse().unwrap();
        cluster.pki.as_ref().unwrap().authority.renew(&own, Validity::days(days)).unwrap();
    };
    renew(&cluster, 30);
    cluster.start_node(ONE);
    let days = async |cluster: &mut Cluster| metric(cluster, ONE, "arbiter_certificate_days_left").await;
    let left = cluster.until("the days left", days).await;
    // The first day has already begun.
    assert!([29.0, 30.0].contains(&left), "{left}");
    // The node logs a warning, and then uses the renewed certificate.
    cluster.until_logged(ONE, "this node's certificate expires soon: renew it").await;
    renew(&cluster, 59);
    let renewed = async |cluster: &mut Cluster| days(cluster).await.filter(|left| *left > 50.0);
    cluster.until("the days of the new one", renewed).await;
}

/// The names and reasons of the test below all have this word.
const PRIVATE: &str = "hush";

async fn check_anonymous(cluster: &Cluster, after: &str) {
    for member in ALL {
        for path in ["/", "/metrics", "/live", "/ready", "/leader"] {
            let (_, text) = asked(cluster, member, path).await.expect("an answer");
            assert!(!text.contains(PRIVATE), "{path} of {member} after `{after}`: {text}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn names_and_reasons_of_operators_need_a_login() {
    proves("access.anonymous-status-port");
    let (mut cluster, admin) = joined_with(&Plan { status_ports: true, ..Plan::default() }).await;
    let colleague = new_colleague(&cluster, &admin, "hush-name").await;

    // Each with a text of the page that shows its effect.
    let steps = [
        ("pin private-1 tunnel-1 --reason hush-pin --yes", "pinned to tunnel-1"),
        ("may-go witness --reason hush-lock --owner hush-job --wait --yes", "may go for"),
        ("may-go witness --done --owner hush-job --yes", "end the permission to go"),
        ("drain strongswan-2 --reason hush-drain --wait --yes", "leaving tunnel-2"),
        ("pause --reason hush-pause", "by an operator: reason not shown"),
    ];
    for (line, effect) in steps {
        colleague.ctl(line).await.says(0, "");
        for member in ALL {
            let shows = async |cluster: &mut Cluster| {
                asked(cluster, member, "/").await?.1.contains(effect).then_some(())
            };
            cluster.until(effect, shows).await;
        }
        check_anonymous(&cluster, line).await;
    }

    // The texts of alarms, and their records in the history.
    cluster.tunnels[ONE.index()].set_silent(true).await.unwrap();
    let is_recorded = async |cluster: &mut Cluster| {
        let events = cluster.history(ONE).await.ok()?;
        events
            .into_iter()
            .find(|event| event.kind == "problem-began" && event.reasons.concat().contains(PRIVATE))
    };
    let recorded = cluster.until("a problem that quotes the pause", is_recorded).await;
    let shows = async |cluster: &mut Cluster| {
        asked(cluster, ONE, "/").await?.1.contains(&recorded.summary).then_some(())
    };
    cluster.until("the problem on the page", shows).await;
    check_anonymous(&cluster, "a problem").await;

    assert!(admin.ctl("status").await.out.contains("hush-pause (by hush-name"));
}
