//! Notifications of real nodes, which the lab's endpoint receives.

use crate::backup::arbiterctl;
use crate::cluster::{ALL, Cluster, Plan, WITNESS, has_alarm};
use arbiter_lab::endpoint::{Received, Rejection};
use arbiter_proto::v1;
use arbiterctl::exit::Exit;
use std::collections::BTreeSet;

/// The problem of a gateway whose tunnel fails.
const TUNNEL_1: &str = "gateway strongswan-1";

const TOPIC: &str = "arn:aws-cn:sns:cn-north-1:111122223333:alerts";

/// A cluster with these receivers, whose nodes don't run yet.
pub async fn prepare(receivers: impl Fn(&str) -> String) -> Cluster {
    let cluster = Cluster::prepare(&Plan::default()).await;
    let file = cluster.folder().join("cluster.toml");
    let text = std::fs::read_to_string(&file).unwrap() + &receivers(&cluster.ec2.url());
    std::fs::write(&file, text).unwrap();
    cluster
}

pub async fn start(receivers: impl Fn(&str) -> String) -> Cluster {
    let mut cluster = prepare(receivers).await;
    for member in ALL {
        cluster.start_node(member);
    }
    cluster.until_well().await;
    cluster
}

/// The ids of the messages. One that is repeated has the same id.
fn ids(received: &[Received]) -> BTreeSet<String> {
    received.iter().map(|message| message.text("id").to_owned()).collect()
}

/// On a busy machine, other problems come and go, such as a node without CPU time. They are left out.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_record_is_one_message_also_if_the_leader_dies_in_between() {
    let mut cluster =
        start(|url| format!("\n[[notify]]\nname = \"chat\"\nurl = \"{url}/inbox/chat\"\n")).await;
    let inbox = cluster.ec2.inbox();
    let newest = || inbox.to("chat").into_iter().rfind(|message| message.text("key") == TUNNEL_1);
    let is_told = |state| newest().filter(|message| message.text("state") == state);
    cluster.tunnels[0].set_silent(true).await.unwrap();
    let first = cluster.until("a message", async |_| is_told("problem")).await;
    assert!(first.text("text").starts_with("[test] ") && !first.text("effect").is_empty(), "{first:?}");
    let leader = cluster.leader().await;
    cluster.kill(leader).await;
    cluster.tunnels[0].set_silent(false).await.unwrap();
    cluster.start_node(leader);
    cluster.until("an all-clear from the next leader", async |_| is_told("over")).await;

    cluster
        .until("one message for each record", async |cluster| {
            let cluster_id = cluster.status(leader, false).await.ok()?.cluster_id;
            let events = cluster.history(leader).await.ok()?;
            let records: Vec<_> = events.iter().filter(|event| event.problem == TUNNEL_1).collect();
            // A problem is not recorded again before it is over, unless it gets worse.
            let states: Vec<_> =
                records.iter().map(|event| (&event.kind, event.summary.split(':').next())).collect();
            assert!(states.windows(2).all(|pair| pair[0] != pair[1]), "{states:?}");
            let mut received = inbox.to("chat");
            received.retain(|message| message.text("key") == TUNNEL_1);
            let received = ids(&received);
            let is_received = |event: &v1::Event| {
                let of_entry = format!("{cluster_id}-{}-", event.index);
                received.iter().any(|id| id.starts_with(&of_entry))
            };
            (received.len() == records.len() && records.iter().all(|event| is_received(event))).then_some(())
        })
        .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_receiver_that_fails_delays_no_other_and_is_an_alarm() {
    let mut cluster = start(|url| {
        format!(
            "\n[[notify]]\nname = \"chat\"\nkind = \"slack\"\nsecret = \"chat\"\n\
             \n[[notify]]\nname = \"mail\"\nkind = \"sns\"\ntopic = \"{TOPIC}\"\n\
             \n[[notify]]\nname = \"pager\"\nurl = \"{url}/inbox/pager\"\nurgency = \"critical\"\n"
        )
    })
    .await;
    let inbox = cluster.ec2.inbox();
    // The nodes don't have the secret yet.
    let (exit, said) = arbiterctl(&cluster, &["notify", "test", "chat"]).await;
    assert!(exit == Exit::Failed && said.contains("the secret is missing on this node"), "{said}");
    cluster.tunnels[0].set_silent(true).await.unwrap();
    cluster.until("a message of SNS", async |_| (!inbox.to(TOPIC).is_empty()).then_some(())).await;
    let mail = &inbox.to(TOPIC)[0];
    assert!(mail.text("Subject").starts_with("[test] warning: "), "{mail:?}");
    cluster.until_status(WITNESS, "an alarm", |status| has_alarm(status, "notify-fails", "chat")).await;

    let url = format!("{}/inbox/s3cret", cluster.ec2.url());
    std::fs::create_dir_all(cluster.folder().join("notify")).unwrap();
    std::fs::write(cluster.folder().join("notify/chat"), url).unwrap();
    // The answer repeats the secret part of the URL.
    inbox.set_rejection(Some(Rejection { to: "s3cret".to_owned(), containing: String::new(), status: 404 }));
    let (_, refused) = arbiterctl(&cluster, &["notify", "test", "chat"]).await;
    let says_404 = |status: &v1::StatusReply| status.alarms.iter().any(|it| it.detail.contains("status 404"));
    let status = format!("{:?}", cluster.until_status(WITNESS, "the answer in the alarm", says_404).await);
    inbox.set_rejection(None);
    let (exit, said) = arbiterctl(&cluster, &["notify", "test", "chat"]).await;
    assert!(
        exit == Exit::Ok && said.contains("witness has sent a test message to `chat`: status 200"),
        "{said}"
    );
    cluster
        .until("the message that has waited", async |_| (inbox.to("s3cret").len() > ALL.len()).then_some(()))
        .await;
    cluster.until_status(WITNESS, "no alarm", |status| !has_alarm(status, "notify-fails", "chat")).await;
    assert!(inbox.to("pager").iter().all(|message| message.text("urgency") == "critical"));

    let (_, policy) = cluster.policy(WITNESS).await;
    let logs: String = ALL.map(|member| cluster.log(member)).concat();
    let backup = cluster.folder().join("backup.json").display().to_string();
    arbiterctl(&cluster, &["backup", &backup]).await;
    for text in [refused, status, policy, logs, std::fs::read_to_string(backup).unwrap()] {
        assert!(!text.contains("s3cret"), "{text}");
    }
}
