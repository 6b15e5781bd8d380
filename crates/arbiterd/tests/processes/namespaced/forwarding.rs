//! A gateway whose host does not forward packets. No probe of the configuration looks for it.

use crate::cluster::{Cluster, ONE, Plan};
use arbiter_isolation::in_namespaces_async;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_gateway_that_does_not_forward_packets_says_so_when_it_starts() {
    in_namespaces_async(async {
        let mut cluster = Cluster::prepare(&Plan::default()).await;
        // A node that listens only on loopback gets no packets from other hosts, so it does not check this.
        let address = format!("address = \"{}\"", cluster.addresses.nodes[ONE.index()]);
        let command = cluster.changed(ONE, |text| {
            let listens = format!("{address}\nlisten = \"0.0.0.0:7400\"");
            text.replacen(&address, &listens, 1) + "\n[tls]\ninsecure_without_tls = true\n"
        });
        std::fs::write("/proc/sys/net/ipv4/ip_forward", "0").unwrap();
        cluster.start_by(ONE, command);
        cluster.until_logged(ONE, "net.ipv4.ip_forward is 0").await;
    })
    .await;
}
