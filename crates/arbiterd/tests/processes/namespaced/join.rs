//! The exit code of `arbiterd join` as root, which also starts the node's unit.

use crate::cluster::ONE;
use crate::joining::{joined, until_all_vote};
use arbiter_isolation::{execute, in_namespaces_async};
use std::path::Path;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn join_fails_until_its_node_takes_part() {
    in_namespaces_async(async {
        for folder in ["/etc", "/var/lib"] {
            execute("mount", &["-t", "tmpfs", "tmpfs", folder]);
        }
        std::fs::create_dir("/etc/arbiter").unwrap();
        let (mut cluster, admin) = joined().await;
        until_all_vote(&mut cluster, &admin).await;
        cluster.kill(ONE).await;
        let token = admin.ctl("member invite strongswan-1").await.says(0, "arbiter1_");

        // The test starts the node in place of systemd, and later.
        let programs = cluster.newcomer("programs").home;
        for name in ["systemctl", "chown"] {
            std::os::unix::fs::symlink("/bin/true", programs.join(name)).unwrap();
        }
        let root = cluster.newcomer("root").with("PATH", programs.to_str().unwrap());
        root.paste("arbiterd join --files-only", &token).await.says(0, "has its key");

        root.paste("arbiterd join --timeout 1s", &token).await.says(1, "takes no part");
        cluster.start_node_with(ONE, Path::new("/etc/arbiter/cluster.toml"));
        root.paste("arbiterd join", &token).await.says(0, "is a member of test");
    })
    .await;
}
