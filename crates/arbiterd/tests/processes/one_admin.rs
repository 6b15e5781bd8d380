//! With TLS, the cluster knows a person by the name in their certificate, whatever their login is called.

use crate::cluster::{ONE, TWO, WITNESS};
use crate::joining::{joined, new_colleague, until_all_vote};
use arbiter_proto::v1::StatusReply;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_holder_of_a_lock_extends_and_returns_it_and_nobody_else_does() {
    let (mut cluster, admin) = joined().await;
    until_all_vote(&mut cluster, &admin).await;
    let colleague = new_colleague(&cluster, &admin, "on-call").await.with("USER", "admin");
    let admin = admin.with("USER", "ubuntu");

    for gateway in [ONE, TWO] {
        let lock = format!("may-go {gateway} --reason patches --yes --wait");
        admin.ctl(&lock).await.says(0, "may go now");
        admin.ctl(&lock).await.says(0, "may go now");

        colleague.ctl(&format!("may-go {gateway} --done --dry-run")).await.says(1, "admin");
        admin.ctl(&format!("may-go {gateway} --done --dry-run")).await.says(0, "DRY RUN");
        admin.ctl(&format!("may-go {gateway} --done --yes --wait")).await.says(0, "the cluster is whole");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_dry_run_names_what_would_refuse_the_command() {
    let (mut cluster, admin) = joined().await;
    let colleague = new_colleague(&cluster, &admin, "on-call").await;

    colleague.ctl("mode observe --dry-run").await.says(0, "needs the role `admin`");
    colleague.ctl("mode observe --yes").await.says(1, "needs the role `admin`");

    cluster.until_led_by(TWO, WITNESS).await;
    cluster.kill(ONE).await;
    let is_missed = |status: &StatusReply| status.members[ONE.index()].stores == Some(false);
    cluster.until_status(WITNESS, "the leader misses the dead node", is_missed).await;
    for how in ["--dry-run", "--yes"] {
        admin.ctl(&format!("handover {ONE} {how}")).await.says(1, "does not answer the leader");
    }
}
