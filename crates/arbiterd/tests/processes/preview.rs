//! Previews of changes. The leader answers them, and nothing is written.

use crate::cluster::{ALL, Cluster, FaultyHost, HostFault, ONE, Plan, TWO, WITNESS, is_linearizable};
use arbiter_proto::v1;
use arbiter_proto::v1::admin_client::AdminClient;
use arbiter_proto::v1::operate_request::Operation;
use arbiter_proto::v1::preview_request::Change;
use futures::future::join_all;
use std::time::Duration;
use tokio::time::{Instant, sleep};
use tonic::Code;

/// The leader answers within this time, whatever it has to read for others. A busy test machine can stop any process for a second.
const SOON: Duration = Duration::from_secs(3);

/// The most memory that the leader may ever have used, in KiB. A node of the tests needs 50 MiB without this.
const MEMORY_MAX_KIB: u64 = 400 * 1024;

fn drain(gateway: &str) -> Operation {
    Operation::Drain(v1::Drain { gateway: gateway.to_owned(), reason: "new kernel".to_owned() })
}

fn hand_over(to: &str) -> Change {
    Change::HandOver(v1::HandOverRequest { to: to.to_owned(), ..v1::HandOverRequest::default() })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_preview_shows_the_effects_and_changes_nothing() {
    let mut cluster = Cluster::start(&Plan::default()).await;
    let before = cluster.until_well().await;
    for member in ALL {
        let said = cluster.preview(member, drain(ONE.name())).await.unwrap();
        assert!(said.accepted && said.answered.as_ref().unwrap().by == WITNESS.name(), "{said:?}");
        let steps: Vec<_> =
            said.follows.iter().map(|step| (&*step.subject, &*step.from, &*step.cause)).collect();
        assert_eq!(steps, [("private-1", "tunnel-1", "drain")]);
    }
    let reason = "it leaks".to_owned();
    let restart = v1::RestartGateway { gateway: TWO.name().to_owned(), reason, force: false };
    let said = cluster.preview(ONE, Operation::RestartGateway(restart)).await.unwrap();
    let actions: Vec<&str> = said.follows.iter().map(|step| step.cause.as_str()).collect();
    assert_eq!(actions, ["drain", "operator-restart"], "{said:?}");
    let said = cluster.preview(ONE, drain("strongswan-9")).await.unwrap();
    assert!(!said.accepted && said.refusal.contains("strongswan-9"), "{said:?}");

    let (version, toml) = cluster.policy(ONE).await;
    let apply = |version| {
        Operation::ApplyPolicy(v1::ApplyPolicy { version, toml: toml.clone(), ..Default::default() })
    };
    assert!(cluster.preview(ONE, apply(version + 1)).await.unwrap().accepted);
    assert!(cluster.preview(ONE, apply(version)).await.unwrap().refusal.contains("is not the next one"));
    let wrong = Operation::ApplyPolicy(v1::ApplyPolicy {
        version: version + 1,
        toml: "version = 9".to_owned(),
        ..Default::default()
    });
    assert_eq!(cluster.preview(ONE, wrong).await.unwrap_err().code(), Code::InvalidArgument);

    let said = cluster.preview_change(ONE, hand_over(TWO.name())).await.unwrap();
    assert!(said.accepted && said.cautions.is_empty(), "{said:?}");
    let said = cluster.preview_change(ONE, hand_over(WITNESS.name())).await.unwrap();
    assert!(said.cautions[0].contains("is the leader already"), "{said:?}");
    let nobody = cluster.preview_change(ONE, hand_over("nobody")).await.unwrap_err();
    assert_eq!(nobody.code(), Code::NotFound);
    let readmit = Operation::Readmit(v1::Readmit { node: ONE.name().to_owned() });
    let said = cluster.preview(TWO, readmit).await.unwrap();
    assert!(said.accepted && said.cautions[0].contains("is excluded"), "{said:?}");

    let history = cluster.history(WITNESS).await.unwrap();
    assert!(
        !history.iter().any(|event| event.kind == "operated" || event.kind == "readmitted"),
        "{history:?}"
    );
    let after = cluster.until_well().await;
    assert_eq!((before.leader, before.policy_version), (after.leader, after.policy_version));
    assert_eq!(cluster.mutations(), []);
    assert!(after.members.iter().all(|member| member.applied > 0), "{:?}", after.members);
}

fn apply(version: u64, toml: String) -> Operation {
    Operation::ApplyPolicy(v1::ApplyPolicy { version, toml, ..Default::default() })
}

/// The policy with two thousand more routes, which have sixteen paths each.
fn largest(toml: &str) -> String {
    let more = 3..=16;
    let path = |n: i32| {
        format!(
            "[[path]]\nname = \"tunnel-{n}\"\ntarget = \"vgw-{n:08}\"\nobservers = [\"witness\"]\n\
             [[probe]]\nname = \"far-{n}\"\npath = \"tunnel-{n}\"\ntarget = \"127.0.0.1\"\nkind = \"tcp\"\nport = 9\n"
        )
    };
    let paths: String = more.map(path).collect();
    let all: Vec<String> = (1..=16).map(|n| format!("\"tunnel-{n}\"")).collect();
    let all = all.join(", ");
    let route = |n: i32| {
        format!(
            "[[route]]\nname = \"more-{n}\"\ntable = \"rtb-{n:08}\"\ndestination = \"10.10.0.0/16\"\npaths = [{all}]\n"
        )
    };
    format!("{toml}\n{paths}{}", (0..1_998).map(route).collect::<String>())
}

/// The peak of a process's memory.
fn memory_kib(pid: rustix::process::Pid) -> u64 {
    let status =
        std::fs::read_to_string(format!("/proc/{}/status", pid.as_raw_nonzero())).unwrap_or_default();
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    peak.and_then(|peak| peak.trim().trim_end_matches(" kB").parse().ok()).expect("the kernel says it")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_largest_policy_has_a_preview_from_a_follower() {
    let mut cluster = Cluster::start(&Plan::default()).await;
    let (version, toml) = cluster.policy(ONE).await;
    let before = cluster.until_well().await;
    let began = Instant::now();
    let said = cluster.preview(ONE, apply(version + 1, largest(&toml))).await.unwrap();
    assert!(said.accepted, "{}", said.refusal);
    eprintln!("the preview of the largest policy took {:?}", began.elapsed());
    let after = cluster.until_well().await;
    assert_eq!((before.leader, before.term), (after.leader, after.term));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_with_strange_and_large_policies_cost_the_leader_neither_its_office_nor_its_memory() {
    let mut cluster = Cluster::start(&Plan::default()).await;
    let before = cluster.until_well().await;
    let (version, toml) = cluster.policy(ONE).await;
    let unknown: String = (0..85_000).map(|key| format!("unknown_{key} = 1\n")).collect();
    let comments = format!("{toml}\n{}", "#\n".repeat(4_000_000));
    let strange = [&unknown, &unknown, &comments, &comments, &comments, &comments];
    let previews = join_all(strange.map(|text| cluster.preview(WITNESS, apply(version + 1, text.clone()))));
    let applied = join_all(
        [&unknown, &comments].map(|text| cluster.operate(WITNESS, apply(version + 1, text.clone()))),
    );
    // Another client, because requests on one connection wait for each other.
    let address = cluster.addresses.nodes[WITNESS.index()];
    let mut other = AdminClient::connect(format!("http://{address}")).await.unwrap();
    let mut slowest = Duration::ZERO;
    let looks = async {
        loop {
            let asked = Instant::now();
            let status = other.status(v1::StatusRequest::default()).await.unwrap().into_inner();
            slowest = slowest.max(asked.elapsed());
            assert!(is_linearizable(&status), "{:?}", status.answered);
            assert_eq!((&status.leader, status.term), (&before.leader, before.term));
            sleep(Duration::from_millis(250)).await;
        }
    };
    let answers = tokio::select! {
        (previews, applied) = async { tokio::join!(previews, applied) } => {
            (previews.into_iter().map(|it| it.unwrap_err()).collect::<Vec<_>>(), applied)
        }
        never = looks => never,
    };
    for error in answers.0.iter().chain(answers.1.iter().map(|it| it.as_ref().unwrap_err())) {
        let causes: &[&str] = match error.code() {
            Code::InvalidArgument => &["unknown_0", "more lines, values and comments than"],
            Code::ResourceExhausted => &["busy", "already handles a large request"],
            _ => &[],
        };
        assert!(causes.iter().any(|cause| error.message().contains(cause)), "{error}");
    }
    let memory = memory_kib(cluster.pid(WITNESS));
    eprintln!("the slowest status took {slowest:?}, and the leader used up to {memory} KiB");
    assert!(slowest < SOON && memory < MEMORY_MAX_KIB, "{slowest:?}, {memory} KiB");
    let after = cluster.until_well().await;
    assert_eq!((before.leader, before.term, before.epoch), (after.leader, after.term, after.epoch));
}

mod namespaced {
    use super::*;
    use arbiter_isolation::in_namespaces_async;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_follower_waits_for_a_busy_leader_that_reads_a_policy() {
        in_namespaces_async(async {
            let cluster = Cluster::start(&Plan::default()).await;
            let (version, toml) = cluster.policy(ONE).await;
            // Longer than a follower waits for other commands.
            let busy = HostFault::Busy(Duration::from_secs(9));
            let fault = FaultyHost::of(cluster.pid(WITNESS), busy).await;
            let change = apply(version + 1, toml);
            let (previewed, _) =
                tokio::join!(cluster.preview(ONE, change.clone()), cluster.accepted(TWO, change));
            previewed.unwrap();
            fault.heal().await;
            assert_eq!(cluster.policy(ONE).await.0, version + 1);
        })
        .await;
    }
}
