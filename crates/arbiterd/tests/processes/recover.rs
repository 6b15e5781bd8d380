//! The majority of the nodes is lost for good: `arbiterd recover`, and the time after it.

use crate::cluster::{ALL, Cluster, Node, ONE, Plan, TWO, WITNESS, has_alarm};
use crate::lives::as_root;
use arbiter_core::bad_days::bad_day;
use arbiter_core::policy::Timing;
use arbiter_lab::faults::{Effect, Fault, Silence};
use arbiter_lab::world::{INSTANCE_1, INSTANCE_2, InstanceState};
use arbiter_proto::v1;
use arbiter_proto::v1::operate_request::Operation;
use arbiter_tls::Files;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;
use tokio::process::Command;

/// The phrase while the gateway's instance still runs.
const RUNS: &str = "recover test without strongswan-2 (running) and witness (not in EC2)";
/// The phrase once EC2 shows it stopped.
const STOPPED: &str = "recover test without witness (not in EC2)";

/// Runs `arbiterd recover` on a node's data directory. Returns its exit code and its output.
async fn recover(cluster: &Cluster, member: Node, args: &[&str]) -> (Option<i32>, String) {
    run_recover(cluster.command(member), args).await
}

/// Recovers the node that this command starts, with the phrase that a dry run shows.
pub async fn recover_by(command: impl Fn() -> Command) {
    let (_, shown) = run_recover(command(), &["--dry-run"]).await;
    let phrase = shown.lines().map(str::trim).find(|line| line.starts_with("recover ")).expect(&shown);
    let (code, said) = run_recover(command(), &["--confirm", phrase]).await;
    assert_eq!(code, Some(0), "{said}");
}

async fn run_recover(mut command: Command, args: &[&str]) -> (Option<i32>, String) {
    command.arg("recover").args(args).stdout(Stdio::piped()).stderr(Stdio::piped());
    let output = tokio::time::timeout(crate::cluster::PATIENCE, command.output()).await.unwrap().unwrap();
    let said = [output.stdout, output.stderr].concat();
    (output.status.code(), String::from_utf8(said).unwrap())
}

/// Waits until the survivor may change something. The lost nodes may have had any policy, so it waits for the longest settling time.
async fn waits_for_the_lost_side(cluster: &mut Cluster) {
    let longest = Duration::from_millis(Timing::longest_takeover_wait_ms());
    let over = async |cluster: &mut Cluster| {
        let status = cluster.status(ONE, true).await.ok()?;
        let waits = status.alarms.iter().any(|alarm| alarm.code == "new-cluster");
        (status.voters == 1 && !waits).then_some(())
    };
    cluster.until_within(longest + crate::cluster::PATIENCE, "the wait is over", over).await;
}

/// All files below a directory, with their content.
fn contents(folder: &Path) -> Vec<(String, Vec<u8>)> {
    let mut all = Vec::new();
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_string_lossy().into_owned();
        if path.is_dir() {
            all.extend(contents(&path).into_iter().map(|(below, bytes)| (format!("{name}/{below}"), bytes)));
        } else {
            all.push((name, std::fs::read(&path).unwrap()));
        }
    }
    all.sort();
    all
}

fn says(said: &str, words: &[&str]) {
    for word in words {
        assert!(said.contains(word), "`{word}` in: {said}");
    }
}

/// Repeats an operation until it is accepted: a learner needs time to join and to catch up.
async fn retry_until_accepted(cluster: &mut Cluster, what: &str, operation: Operation) {
    cluster
        .until(what, async |cluster| {
            let reply = cluster.operate(ONE, operation.clone()).await.ok()?;
            (reply.accepted || reply.refusal.contains("already")).then_some(())
        })
        .await;
}

pub async fn add(cluster: &mut Cluster, member: Node) {
    let node = member.name().to_owned();
    let id = member.number();
    let address = cluster.addresses.nodes[member.index()].to_string();
    retry_until_accepted(cluster, "it is added", Operation::AddMember(v1::AddMember { node, id, address }))
        .await;
}

pub async fn promote(cluster: &mut Cluster, member: Node) {
    let promote = Operation::PromoteMember(v1::PromoteMember { node: member.to_string() });
    retry_until_accepted(cluster, "it votes", promote).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_survivor_continues_alone_refuses_old_disks_and_accepts_new_nodes() {
    bad_day("majority-lost-for-good");
    let mut cluster = Cluster::start(&Plan::default()).await;
    let (code, said) = recover(&cluster, ONE, &["--confirm", RUNS]).await;
    assert_eq!(code, Some(1), "{said}");
    says(&said, &["is in use by another process"]);

    let old = cluster.status(ONE, true).await.unwrap().cluster_id;
    cluster.kill(TWO).await;
    cluster.kill(WITNESS).await;
    cluster.kill(ONE).await;
    let before = contents(&cluster.data_dir(ONE));

    // A dry run, then without confirmation, then with a wrong one.
    let (code, said) = recover(&cluster, ONE, &["--dry-run"]).await;
    assert_eq!(code, Some(0), "{said}");
    says(
        &said,
        &[&old, INSTANCE_2, "is running", "nothing answers", "UNSETTLED no call", "NEW cluster", RUNS],
    );
    let state = |state| {
        cluster.ec2.world().edit(|world, act| world.set_instance_state(act, INSTANCE_2, state)).unwrap()
    };
    state(InstanceState::Stopped);
    let (_, said) = recover(&cluster, ONE, &["--dry-run"]).await;
    says(&said, &["is stopped", STOPPED]);
    state(InstanceState::Running);
    for args in [&[] as &[&str], &["--confirm", STOPPED]] {
        let (code, said) = recover(&cluster, ONE, args).await;
        assert_eq!(code, Some(3), "{said}");
        says(&said, &[RUNS, "Nothing was changed"]);
    }
    assert!(contents(&cluster.data_dir(ONE)) == before, "not one byte was changed");

    let (code, said) = recover(&cluster, ONE, &["--confirm", RUNS, "--by", "anna"]).await;
    assert_eq!(code, Some(0), "{said}");
    says(&said, &["RECOVERED as the cluster", "before-recovery-"]);
    let (code, said) = recover(&cluster, ONE, &["--confirm", RUNS]).await;
    assert_eq!(code, Some(1), "{said}");
    says(&said, &["only voter", "nothing to recover"]);

    // The node works as a new cluster.
    let calls = cluster.mutations().len();
    cluster.start_node(ONE);
    let status = cluster.until_status(ONE, "it leads alone", |status| status.voters == 1).await;
    assert_ne!(status.cluster_id, old);
    cluster
        .until_status(ONE, "it says that it waits", |status| status.held.contains("a recovered cluster"))
        .await;
    waits_for_the_lost_side(&mut cluster).await;
    cluster.tunnels[0].set_silent(true).await.unwrap();
    cluster.until_on(ONE, "private-1", "tunnel-2").await;
    let history = cluster.history(ONE).await.unwrap();
    let recovered = history.iter().find(|event| event.kind == "recovered").unwrap();
    assert_eq!(recovered.actor, "anna");
    says(&recovered.summary, &[&old, &status.cluster_id, "without strongswan-2, witness"]);

    // The lost nodes return with their old disks. They are a majority of the old cluster.
    cluster.start_node(TWO);
    cluster.start_node(WITNESS);
    for returned in [TWO, WITNESS] {
        cluster.until_logged(returned, &format!("was recovered without node {returned}")).await;
        // The node answers itself: it must not forward the request to its old leader.
        let error = cluster.operate(returned, Operation::Resume(v1::ResumeCluster {})).await.unwrap_err();
        says(error.message(), &[&format!("was recovered without node {returned}")]);
    }
    cluster.tunnels[0].set_silent(false).await.unwrap();
    cluster.until_on(ONE, "private-1", "tunnel-1").await;
    let by_lost_nodes =
        |call: &&arbiter_lab::calllog::CallRecord| call.caller.as_deref() != Some(ONE.access_key());
    let later = cluster.mutations().split_off(calls);
    assert!(later.len() >= 2 && !later.iter().any(|call| by_lost_nodes(&call)), "{later:?}");

    // The nodes return with their old names and ids, and with empty folders.
    for member in [TWO, WITNESS] {
        cluster.kill(member).await;
        std::fs::remove_dir_all(cluster.data_dir(member)).unwrap();
        add(&mut cluster, member).await;
        cluster.start_node(member);
        promote(&mut cluster, member).await;
    }
    let well = cluster.until_well().await;
    assert_eq!((well.voters, &well.cluster_id), (3, &status.cluster_id));
    assert!(!has_alarm(&well, "quorum-at-risk", "test"));
    cluster.kill(ONE).await;
    cluster.until_status(TWO, "the new ones decide without it", |status| status.voters_heard == 2).await;
    cluster.start_node(ONE);
    cluster.until_well().await;
    assert!(ALL.iter().all(|member| !cluster.log(*member).contains("panicked")));
    cluster.check_safety().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_unsettled_call_of_the_lost_leader_is_waited_out() {
    let mut cluster = Cluster::start(&Plan::default()).await;
    let lost = Effect::LoseRequest { silence: Silence::Hang };
    let fault = cluster.ec2.faults().set(Fault::on("ReplaceRoute", lost)).unwrap();
    cluster.tunnels[0].set_silent(true).await.unwrap();
    let doubt = cluster
        .until("a call under way, and the survivor knows", async |cluster| {
            cluster.status(ONE, true).await.ok()?.unsettled.pop()
        })
        .await;
    for member in [WITNESS, ONE, TWO] {
        cluster.kill(member).await;
    }
    assert!(cluster.ec2.faults().remove(fault));
    let (code, said) = recover(&cluster, ONE, &["--confirm", RUNS]).await;
    assert_eq!(code, Some(0), "{said}");
    says(&said, &[&format!("UNSETTLED {} on route private-1", doubt.id), "its outcome is not known"]);

    let (began_ms, calls) = (cluster.ec2.now_ms(), cluster.mutations().len());
    cluster.start_node(ONE);
    waits_for_the_lost_side(&mut cluster).await;
    cluster.until_on(ONE, "private-1", "tunnel-2").await;
    let first = cluster.mutations().split_off(calls).remove(0);
    let waited_ms = first.arrived_ms - began_ms;
    assert!(waited_ms >= Timing::longest_takeover_wait_ms(), "{waited_ms} ms after its start");
    let settled = cluster
        .until("the doubt is over", async |cluster| {
            let history = cluster.history(ONE).await.ok()?;
            history.into_iter().find(|event| event.kind == "settled" && event.intent == doubt.id)
        })
        .await;
    assert_ne!(settled.epoch, 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_phrase_is_needed_if_ec2_shows_all_others_stopped_and_certificates_stay_valid() {
    let mut cluster = Cluster::start(&Plan { tls: true, ..Plan::default() }).await;
    let old = cluster.status(WITNESS, true).await.unwrap().cluster_id;
    for member in ALL {
        cluster.kill(member).await;
    }
    let stopped = InstanceState::Stopped;
    for instance in [INSTANCE_1, INSTANCE_2] {
        let (code, said) = recover(&cluster, WITNESS, &[]).await;
        assert_eq!(code, Some(3), "{instance} still runs: {said}");
        cluster.ec2.world().edit(|world, act| world.set_instance_state(act, instance, stopped)).unwrap();
    }
    let (code, said) = recover(&cluster, WITNESS, &[]).await;
    assert_eq!(code, Some(0), "{said}");
    says(&said, &["RECOVERED as the cluster"]);
    // The certificates have the cluster's name, so they stay valid. That of the operator counts when root has confirmed it.
    cluster.start_node(WITNESS);
    let is_refused = async |cluster: &mut Cluster| {
        cluster.status(WITNESS, true).await.err().filter(|error| error.message().contains("access confirm"))
    };
    let refusal = cluster.until("a refusal", is_refused).await;
    let (_, advice) = refusal.message().split_once("`sudo arbiterctl ").unwrap();
    let pki = cluster.pki.as_ref().unwrap();
    let own = pki.node(WITNESS);
    let files =
        Files { ca: pki.authority.authority().certificate, certificate: own.certificate, key: own.key };
    as_root(&cluster, WITNESS, files, advice.trim_end_matches('`')).await.says(0, "confirmed");

    let status = cluster.until_status(WITNESS, "it leads alone", |status| status.voters == 1).await;
    assert_ne!(status.cluster_id, old);
    cluster.accepted(WITNESS, Operation::Resume(v1::ResumeCluster {})).await;
    // The certificate of a lost node is still valid, but its disk is refused.
    cluster.start_node(TWO);
    cluster.until_logged(TWO, "was recovered without node strongswan-2").await;
    let status = cluster.until_status(WITNESS, "it still leads", |_| true).await;
    assert_eq!((status.voters, status.leader.as_str()), (1, WITNESS.name()));
}
