//! A cluster from `arbiterd init` and `arbiterd join`, and people who come and go by tokens.

use crate::cluster::{ALL, Cluster, Node, ONE, Person, Plan, Ran, TWO, WITNESS};
use arbiter_access::ListFile;
use arbiter_proto::v1::StatusReply;
use arbiter_tls::{Credentials, Files, Holder};
use serde_json::Value;
use std::path::PathBuf;
use std::sync::Arc;

const ACCEPT: &str = "arbiterctl --timeout 60s access accept";

pub async fn init(cluster: &Cluster, name: &str) -> Person {
    let admin = cluster.newcomer(name);
    admin.run("arbiterd init --from ../../cluster.toml").await.says(0, "arbiterd join");
    admin
}

pub fn token(admin: &Person, member: Node) -> String {
    std::fs::read_to_string(admin.home.join(format!("tokens/{member}.token"))).unwrap()
}

pub async fn join(host: &Person, token: &str) -> Ran {
    host.paste("arbiterd --config cluster.toml join --files-only --folder identity", token).await
}

pub fn start(cluster: &mut Cluster, member: Node, host: &str) {
    cluster.start_node_with(member, &cluster.newcomer(host).home.join("cluster.toml"));
}

/// The test asks with the files of this person's context.
pub fn ask_as(cluster: &mut Cluster, person: &Person) {
    let contexts = std::fs::read_to_string(person.home.join(".config/arbiterctl.toml")).unwrap();
    let file = |key: &str| -> PathBuf {
        let line = contexts.lines().find(|line| line.starts_with(&format!("{key} = "))).unwrap();
        person.home.join(".config").join(line.split('"').nth(1).unwrap())
    };
    let files = Files { ca: file("ca"), certificate: file("certificate"), key: file("key") };
    let known = ListFile::read(files.key.parent().unwrap()).unwrap().unwrap();

    let credentials = Credentials::open(files, Holder::Person, Vec::new()).unwrap();
    credentials.access().send_replace(Arc::new(known.list));
    cluster.ask_as(&credentials);
}

pub async fn until_all_heard(cluster: &mut Cluster, admin: &Person) {
    cluster
        .until("three voters", async |_| (admin.json("status").await["quorum"]["heard"] == 3).then_some(()))
        .await;
    ask_as(cluster, admin);
}

/// Waits until the leader has two followers with its whole log.
pub async fn until_all_vote(cluster: &mut Cluster, admin: &Person) {
    until_followers(cluster, admin, 2).await;
    until_all_heard(cluster, admin).await;
}

pub async fn until_followers(cluster: &mut Cluster, admin: &Person, count: usize) {
    let follows = |member: &&Value| {
        member["role"] == "follower"
            && member["disk"] == "recorded"
            && member["stores"] == true
            && member["lag"] == 0
    };
    let have_come = async |_: &mut Cluster| {
        let status = admin.json("status").await;
        (status["members"].as_array()?.iter().filter(follows).count() == count).then_some(())
    };
    cluster.until("the followers have the whole log", have_come).await;
}

pub async fn joined() -> (Cluster, Person) {
    joined_with(&Plan::default()).await
}

pub async fn joined_with(plan: &Plan) -> (Cluster, Person) {
    let mut cluster = Cluster::prepare(plan).await;
    let admin = init(&cluster, "admin").await;
    for member in [WITNESS, ONE, TWO] {
        join(&cluster.newcomer(member.name()), &token(&admin, member)).await.says(0, "has its key");
        start(&mut cluster, member, member.name());
    }

    until_all_heard(&mut cluster, &admin).await;
    cluster.until_well().await;
    (cluster, admin)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_join_by_tokens_and_each_token_that_does_not_fit_is_refused() {
    let (mut cluster, admin) = joined().await;
    let foreign = token(&init(&cluster, "stranger").await, ONE);
    let expired = admin.ctl("member invite strongswan-2 --valid-for 1ms").await.says(0, "arbiter1_");
    let of_person = admin.ctl("access grant on-call").await.says(0, "arbiter1_");
    let used = token(&admin, ONE);

    let cases = [
        (used.as_str(), "used already"),
        (&token(&admin, WITNESS), "used already"),
        (&expired, "expired"),
        (&foreign, "another cluster"),
        (&of_person, "access accept"),
        (&used[..used.len() - 9], "copy"),
    ];
    for (number, (token, why)) in cases.into_iter().enumerate() {
        let host = cluster.newcomer(&format!("host-{number}"));
        join(&host, token).await.says(1, why);
        assert!(!host.home.join("cluster.toml").exists());
    }

    join(&cluster.newcomer(ONE.name()), &used).await.says(0, "this host has used the token already");
    cluster.fails_over().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_removed_colleague_is_refused_on_open_connections_and_after_a_restart() {
    let (mut cluster, admin) = joined().await;
    let token = admin.ctl("access grant on-call --role operator").await.says(0, "arbiter1_");
    let colleague = cluster.newcomer("on-call");
    colleague.paste(ACCEPT, &token).await.says(0, "has the role `operator`");
    cluster.newcomer("second").paste(ACCEPT, &token).await.says(1, "used already");
    ask_as(&mut cluster, &colleague);
    for member in ALL {
        cluster.until_all_heard(member).await;
    }
    colleague.ctl("access grant friend").await.says(1, "admin");

    let leader = cluster.leader().await;
    admin.ctl("access revoke on-call").await.says(0, "no access any more");
    assert!(cluster.status(leader, true).await.is_err(), "the very next request");
    for member in ALL {
        cluster.until("a refusal", async |cluster| cluster.status(member, true).await.err()).await;
    }

    for member in ALL {
        cluster.kill(member).await;
    }
    ALL.into_iter().for_each(|member| start(&mut cluster, member, member.name()));
    until_all_heard(&mut cluster, &admin).await;
    colleague.run("arbiterctl status").await.says(1, "revoked");
    colleague.paste(ACCEPT, &token).await.says(1, "revoked");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_token_replaces_key_and_disk_in_one_step_and_waits_for_a_majority_without_them() {
    let (mut cluster, admin) = joined().await;
    cluster.kill(ONE).await;
    cluster.until_led_by(TWO, WITNESS).await;
    let is_missed = |status: &StatusReply| status.members[ONE.index()].stores == Some(false);
    cluster.until_status(WITNESS, "the leader misses the dead node", is_missed).await;

    let token = admin.ctl("member invite strongswan-2").await.says(0, "ends the key and the disk");
    let before = admin.json("access list").await["serial"].clone();
    let new_host = cluster.newcomer("new-host");
    let impatient = "arbiterd --config cluster.toml join --files-only --folder identity --timeout 1s";
    new_host.paste(impatient, &token).await.says(1, "would lose its majority");
    admin.ctl("access revoke strongswan-2 --yes").await.says(1, "would lose its majority");
    assert_eq!(admin.json("access list").await["serial"], before, "a refused command has changed nothing");

    start(&mut cluster, ONE, ONE.name());
    join(&new_host, &token).await.says(0, "has its key");
    cluster.kill(TWO).await;
    start(&mut cluster, TWO, "new-host");
    until_all_vote(&mut cluster, &admin).await;
    cluster.until_well().await;

    cluster.kill(WITNESS).await;
    cluster.fails_over().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_that_have_exchanged_their_certificates_need_no_token() {
    let mut cluster = Cluster::prepare(&Plan::default()).await;
    let admin = cluster.admin("admin");
    let holders = ["node/1", "node/2", "node/3", "admin/aws"];
    for who in holders {
        admin.ctl(&format!("pki self-sign {who} --cluster test --folder {who}")).await.says(0, "own.crt");
    }
    admin.ctl("pki self-sign node/1 --cluster test --folder node/1").await.says(1, "exists already");

    let all = holders.map(|who| format!("{who}/own.crt")).join(" ");
    admin
        .ctl(&format!("pki trust --folder node/1 {all} node/2/own.crt"))
        .await
        .says(1, "one certificate for each");
    for who in holders {
        admin.ctl(&format!("pki trust --folder {who} {all}")).await.says(0, "first access list");
    }
    let text = std::fs::read_to_string(cluster.folder().join("cluster.toml")).unwrap();
    for member in ALL {
        let own = format!("{text}\n[tls]\nfolder = \"home/admin/node/{}\"\n", member.number());
        std::fs::write(cluster.folder().join(format!("{member}.toml")), own).unwrap();
        cluster.start_node(member);
    }

    let as_aws = "--ca admin/aws/ca.crt --certificate admin/aws/own.crt --key admin/aws/own.key";
    let granted = async |_: &mut Cluster| {
        Some(admin.ctl(&format!("{as_aws} access grant admin")).await).filter(|it| it.code == Some(0))
    };
    let token = cluster.until("a token", granted).await.out;
    let admin = cluster.newcomer("admin");
    admin.paste(ACCEPT, &token).await.says(0, "has the role");
    until_all_heard(&mut cluster, &admin).await;
}

pub async fn new_colleague(cluster: &Cluster, admin: &Person, name: &str) -> Person {
    let token = admin.ctl(&format!("access grant {name} --role operator")).await.says(0, "arbiter1_");
    let colleague = cluster.newcomer(name);
    colleague.paste(ACCEPT, &token).await.says(0, "has the role");
    colleague
}

async fn replace_host(cluster: &mut Cluster, admin: &Person, member: Node) {
    let host = format!("new-{member}");
    cluster.until_led_by(member, WITNESS).await;
    cluster.kill(member).await;

    let token = admin.ctl(&format!("member invite {member}")).await.says(0, "arbiter1_");
    join(&cluster.newcomer(&host), &token).await.says(0, "has its key");
    start(cluster, member, &host);

    until_all_vote(cluster, admin).await;
    cluster.until_well().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_colleague_who_knows_no_living_node_is_not_locked_out() {
    let (mut cluster, admin) = joined().await;
    let colleague = new_colleague(&cluster, &admin, "on-call").await;
    let latecomer = new_colleague(&cluster, &admin, "latecomer").await;
    let upgraded = new_colleague(&cluster, &admin, "upgraded").await;

    replace_host(&mut cluster, &admin, ONE).await;
    replace_host(&mut cluster, &admin, TWO).await;
    cluster.until_led_by(WITNESS, ONE).await;
    cluster.kill(WITNESS).await;

    colleague.ctl("pause --reason test").await.says(0, "have proved themselves");
    assert_eq!(colleague.ctl("resume").await.err, "", "the new keys are stored");

    // An earlier version has kept no token.
    for folder in std::fs::read_dir(upgraded.home.join(".config/arbiterctl")).unwrap() {
        std::fs::remove_file(folder.unwrap().path().join("token")).unwrap();
    }
    upgraded.ctl("routes").await.says(1, "their hosts were replaced");
    new_colleague(&cluster, &admin, "upgraded").await.ctl("routes").await.says(0, "private-1");

    // One endpoint of three could be a former host.
    cluster.kill(TWO).await;
    latecomer.ctl_once("routes").await.says(4, "private-1");
    latecomer.ctl("pause --reason test").await.says(1, "no majority of the endpoints");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_gateways_know_each_other_as_soon_as_the_founder_hears_them() {
    let mut cluster = Cluster::prepare(&Plan::default()).await;
    let admin = init(&cluster, "admin").await;
    join(&cluster.newcomer(WITNESS.name()), &token(&admin, WITNESS)).await.says(0, "has its key");
    start(&mut cluster, WITNESS, WITNESS.name());
    // The founder takes both tokens alone, so the first gateway's file lacks the key of the second.
    for member in [ONE, TWO] {
        join(&cluster.newcomer(member.name()), &token(&admin, member)).await.says(0, "has its key");
    }
    admin.ctl("access list --stale").await;
    ask_as(&mut cluster, &admin);

    for member in [ONE, TWO] {
        start(&mut cluster, member, member.name());
    }
    cluster.until_all_heard(WITNESS).await;
    cluster.kill(WITNESS).await;

    cluster.until_status(ONE, "the gateways are a majority", |status| status.voters_heard == 2).await;
    let history = cluster.history(ONE).await.unwrap();
    assert!(
        history.iter().all(|event| !event.summary.contains("a node's file")),
        "the first entry has the list"
    );
}
