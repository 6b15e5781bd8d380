//! A host on which sockets of IPv6 take no IPv4 by default.

use crate::cluster::{Cluster, ONE, Plan};
use arbiter_isolation::in_namespaces_async;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_listens_on_all_addresses_takes_ipv4_too() {
    in_namespaces_async(async {
        let mut cluster = Cluster::prepare(&Plan::default()).await;
        let address = format!("address = \"{}\"", cluster.addresses.nodes[ONE.index()]);
        let command = cluster.changed(ONE, |text| {
            let listens = format!("{address}\nlisten = \"[::]:7400\"");
            text.replacen(&address, &listens, 1) + "\n[tls]\ninsecure_without_tls = true\n"
        });
        std::fs::write("/proc/sys/net/ipv6/bindv6only", "1").unwrap();
        cluster.start_by(ONE, command);
        cluster.until_logged(ONE, "started node=").await;
        std::net::TcpStream::connect("127.0.0.1:7400").expect("the node listens");
    })
    .await;
}
