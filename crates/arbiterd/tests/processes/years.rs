//! What happens to a node in years of running.

use crate::cluster::{ALL, Cluster, ONE, Plan, TWO, WITNESS, started_by};
use crate::status_port::asked;
use arbiter_lab::iam::{IamPolicy, Role};
use arbiter_lab::imds::Imds;
use rustix::fs::{CWD, FileType, Mode, OFlags};
use rustix::process::Signal;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_keys_of_a_new_role_are_used_long_before_the_old_ones_expire() {
    let mut cluster = Cluster::prepare(&Plan::default()).await;
    let metadata = Imds::start("cn-north-1", true).await.unwrap();
    metadata.set_role("old", ONE.access_key());
    for member in ALL {
        let mut command = cluster.command(member);
        command
            .env("AWS_EC2_METADATA_SERVICE_ENDPOINT", &metadata.url)
            .env_remove("AWS_EC2_METADATA_DISABLED");
        command.env_remove("AWS_ACCESS_KEY_ID").env_remove("AWS_SECRET_ACCESS_KEY");
        cluster.start_by(member, command);
    }
    cluster.until_well().await;

    metadata.set_role("new", TWO.access_key());
    let powerless = IamPolicy::of_nodes().unwrap().without("ec2:ReplaceRoute");
    cluster.ec2.roles().give(ONE.access_key(), Role::Only(powerless));
    cluster.fails_over().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_whose_log_nobody_reads_survive_sighup_and_fail_over() {
    let mut cluster = Cluster::prepare(&Plan::default()).await;
    let path = cluster.folder().join("pipe");
    rustix::fs::mknodat(CWD, &path, FileType::Fifo, Mode::RWXU, 0).unwrap();
    let pipe =
        rustix::fs::open(&path, OFlags::RDWR | OFlags::NONBLOCK | OFlags::CLOEXEC, Mode::empty()).unwrap();
    for member in ALL {
        let into_pipe = ["-c", "exec \"$@\" 2>\"$0\"", path.to_str().unwrap()];
        cluster.start_by(member, started_by("sh", &into_pipe, &cluster.command(member)));
    }
    cluster.until_well().await;

    while rustix::io::write(&pipe, b"\n").is_ok() {}
    ALL.into_iter().for_each(|member| cluster.signal(member, Signal::HUP));
    cluster.fails_over().await;

    let (mut log, mut part) = (String::new(), vec![0; 1 << 16]);
    let has_all = async |_: &mut Cluster| {
        let count = rustix::io::read(&pipe, &mut part[..]).ok()?;
        log += &String::from_utf8_lossy(&part[..count]);
        (log.matches("SIGHUP changes nothing").count() == ALL.len()).then_some(())
    };
    cluster.until("the lines that have waited", has_all).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_report_and_the_page_know_an_outage_after_a_restart_of_all_nodes() {
    let mut cluster = Cluster::start(&Plan { status_ports: true, ..Plan::default() }).await;
    let admin = cluster.admin("admin");
    admin.ctl("members").await.says(0, env!("CARGO_PKG_VERSION"));
    cluster.fails_over().await;
    cluster.tunnels[1].set_silent(true).await.unwrap();
    let first_outage = async |_: &mut Cluster| admin.json("report").await["outages"].get(0).cloned();
    let began = cluster.until("an outage", first_outage).await;

    for tunnel in &cluster.tunnels {
        tunnel.set_silent(false).await.unwrap();
    }
    let has_ended = async |cluster: &mut Cluster| {
        let history = cluster.history(WITNESS).await.ok()?;
        history.into_iter().find(|event| event.problem == "traffic" && event.kind == "problem-ended")
    };
    cluster.until("its end", has_ended).await;
    for member in ALL {
        cluster.kill(member).await;
    }
    ALL.into_iter().for_each(|member| cluster.start_node(member));
    cluster.until_well().await;

    let report = admin.json("report").await;
    assert_eq!(report["outages"][0]["wall_ms"], began["wall_ms"], "{report:#}");
    assert!(began["cause"].as_str().unwrap().contains("tunnel-2"), "{report:#}");
    assert!(report["failovers"][0]["cause"].as_str().unwrap().contains("tunnel-1"), "{report:#}");
    assert!(report["failovers"][0]["lasted_ms"].as_u64().is_some_and(|ms| ms > 0), "{report:#}");
    assert!(report["routes"][0]["available_ppm"].as_u64().unwrap() < 1_000_000, "{report:#}");

    let (_, page) = asked(&cluster, ONE, "/").await.unwrap();
    let lasted = arbiter_core::time::HumanMs(report["outages"][0]["lasted_ms"].as_u64().unwrap());
    let (_, availability) = page.split_once("Availability").unwrap();
    assert!(availability.contains(&lasted.to_string()) && !page.contains("no outage"), "{page}");
}
