//! The connections between one node and the others, through relays that can be cut. Data waits meanwhile, as with TCP
//! retransmissions, and arrives after the repair.

use super::{ALL, Cluster, Member};
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

/// Connections of one node.
pub struct Links {
    connected: watch::Sender<bool>,
}

impl Links {
    /// The connections from and to a node.
    pub async fn around(alone: Member, cluster: &Cluster) -> Self {
        Self::between(cluster, |from, to| from == alone || to == alone).await
    }

    /// Only the connections that other nodes open to a node.
    pub async fn towards(deaf: Member, cluster: &Cluster) -> Self {
        Self::between(cluster, |_, to| to == deaf).await
    }

    /// Starts a relay for each of these connections, and writes each node a file with the addresses of the relays.
    async fn between(cluster: &Cluster, is_relayed: impl Fn(Member, Member) -> bool) -> Self {
        let connected = watch::Sender::new(true);
        let shared = std::fs::read_to_string(cluster.folder().join("cluster.toml")).unwrap();
        for member in ALL {
            let mut own = shared.clone();
            for other in ALL {
                if other != member && is_relayed(member, other) {
                    let node = cluster.addresses.nodes[other.index()];
                    let relay = relay(node, connected.subscribe()).await;
                    own = own.replace(&format!("\"{node}\""), &format!("\"{relay}\""));
                }
            }
            std::fs::write(cluster.folder().join(format!("{member}.toml")), own).unwrap();
        }
        Self { connected }
    }

    pub fn cut(&self) {
        self.connected.send_replace(false);
    }

    pub fn heal(&self) {
        self.connected.send_replace(true);
    }
}

/// Forwards connections to `node`, and returns the address of the relay. It ends with the test.
async fn relay(node: SocketAddr, connected: watch::Receiver<bool>) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((near, _)) = listener.accept().await {
            let mut connected = connected.clone();
            tokio::spawn(async move {
                // If the node is down, the relay closes the connection.
                if connected.wait_for(|connected| *connected).await.is_ok()
                    && let Ok(far) = TcpStream::connect(node).await
                {
                    let ((from_near, to_near), (from_far, to_far)) = (near.into_split(), far.into_split());
                    tokio::spawn(forward(from_near, to_far, connected.clone()));
                    forward(from_far, to_near, connected).await;
                }
            });
        }
    });
    address
}

/// Forwards one direction of a connection until one end closes it.
async fn forward(mut from: OwnedReadHalf, mut to: OwnedWriteHalf, mut connected: watch::Receiver<bool>) {
    let mut bytes = vec![0; 16 * 1024];
    while let Ok(length @ 1..) = from.read(&mut bytes).await
        && connected.wait_for(|connected| *connected).await.is_ok()
        && to.write_all(&bytes[..length]).await.is_ok()
    {}
}
