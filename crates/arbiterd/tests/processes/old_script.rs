//! The old failover script still runs on the host of a node.

use crate::cluster::{Cluster, ONE};
use crate::joining::joined;
use std::process::Stdio;
use tokio::process::Command;

/// No other test has this table. Their nodes see the script's process too.
const TABLE: &str = "rtb-05c21b70";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn doctor_and_mode_act_name_a_script_with_any_name() {
    let (mut cluster, admin) = joined().await;
    let route = format!(
        "[[route]]\nname = 'old'\ntable = '{TABLE}'\ndestination = '10.10.0.0/16'\npaths = ['tunnel-1']\n"
    );
    std::fs::write(admin.home.join("more.toml"), cluster.policy(ONE).await.1 + &route).unwrap();
    admin.ctl("policy apply more.toml --version 2 --force --wait").await.says(0, "policy version 2");
    admin.ctl("mode observe --yes").await.says(0, "committed");

    let text = format!("take_over() {{ aws ec2 replace-route --route-table-id {TABLE}; }}\nread -r line\n");
    std::fs::write(admin.home.join("keepalive"), text).unwrap();
    let mut shell = Command::new("sh");
    let mut script = shell.arg(admin.home.join("keepalive")).stdin(Stdio::piped()).spawn().unwrap();
    let named = format!("/keepalive is process {}", script.id().unwrap());
    let is_named_by = async |line: &str| admin.json(line).await.to_string().contains(&named);

    cluster.until("the finding", async |_: &mut Cluster| is_named_by("doctor").await.then_some(())).await;
    assert!(is_named_by("mode act --dry-run").await);

    script.kill().await.unwrap();
    cluster.until("its end", async |_: &mut Cluster| (!is_named_by("doctor").await).then_some(())).await;
}
