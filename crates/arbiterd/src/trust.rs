//! The TLS credentials of this node: they prove who it is, and check who the others are.

use crate::node_addresses::NodeAddresses;
use crate::tasks::Tasks;
use anyhow::Context;
use arbiter_config::{LocalConfig, TlsFiles};
use arbiter_core::health::Alarm;
use arbiter_core::ids::NodeId;
use arbiter_raft::network::Dial;
use arbiter_tls::expiry;
use arbiter_tls::{
    Bounds, Credentials, Dialer, Files, Holder, Incoming, Meant, days_left, incoming, keep_fresh,
    wall_seconds,
};
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tonic::transport::Endpoint;

/// Without certificates only loopback addresses are allowed, unless the file has `insecure_without_tls`.
pub(crate) fn must_be_alone(local: &LocalConfig) -> anyhow::Result<()> {
    let open = local.open_addresses().join(", ");
    if open.is_empty() {
        return Ok(());
    }
    if local.tls.insecure_without_tls {
        tracing::warn!(
            addresses = open,
            "insecure_without_tls: everybody who can reach this node can control it"
        );
        return Ok(());
    }
    anyhow::bail!(
        "without certificates a node accepts only loopback addresses, but the file has others: {open}. \
         Set `ca`, `certificate` and `key` in `[tls]` (`arbiterctl pki` creates them). If nobody else can \
         reach this node, you can set `insecure_without_tls = true` there instead"
    )
}

/// The credentials, if the node has any. Clones share them.
#[derive(Clone)]
pub(crate) struct Trust {
    cluster: String,
    credentials: Option<Credentials>,
}

impl Trust {
    /// No credentials: all connections are without TLS.
    pub fn none(cluster: &str) -> Self {
        Self { cluster: cluster.to_owned(), credentials: None }
    }

    #[cfg(test)]
    pub fn by(credentials: Credentials) -> Self {
        Self { cluster: credentials.identity().cluster, credentials: Some(credentials) }
    }

    /// Reads the certificates that the file names, and reloads them when they change: this needs a runtime.
    pub fn open(local: &LocalConfig, cluster: &str, tasks: &Tasks) -> anyhow::Result<Self> {
        let Some(TlsFiles { ca, certificate, key }) = local.tls.files.clone() else {
            must_be_alone(local)?;
            return Ok(Self::none(cluster));
        };
        let holder = Holder::Node { cluster: cluster.to_owned(), id: local.id };
        let credentials =
            Credentials::open(Files { ca, certificate, key }, holder, local.tls.followers.clone())
                .context("can't use the certificates")?;
        credentials.log_warning();
        tasks.keep("certificates", credentials.clone(), keep_fresh);
        Ok(Self { cluster: cluster.to_owned(), credentials: Some(credentials) })
    }

    /// The connection to one node of this cluster.
    pub fn line(&self, endpoint: Endpoint, patience: Duration, node: NodeId) -> Dialer {
        let meant = Meant { cluster: self.cluster.clone(), node: Some(node) };
        Dialer::new(endpoint, patience, self.credentials.as_ref(), meant)
    }

    /// The connection to any node of another cluster.
    pub fn line_to_cluster(&self, endpoint: Endpoint, patience: Duration, cluster: &str) -> Dialer {
        let meant = Meant { cluster: cluster.to_owned(), node: None };
        Dialer::new(endpoint, patience, self.credentials.as_ref(), meant)
    }

    /// Opens connections for Raft.
    pub fn dial(&self) -> Dial {
        let trust = self.clone();
        Arc::new(move |node, endpoint, patience| trust.line(endpoint, patience, node).connect_lazy())
    }

    /// The days until the certificate expires.
    pub fn days_left(&self) -> Option<u64> {
        let not_after = self.credentials.as_ref().map(Credentials::not_after)?;
        Some(days_left(not_after, wall_seconds()))
    }

    /// The alarms for this node's certificates at this moment.
    pub fn alarms(&self, node: &str) -> Vec<Alarm> {
        self.credentials.as_ref().map(|credentials| expiry::alarms(credentials, node)).unwrap_or_default()
    }

    /// Accepts connections, and checks their certificates.
    pub fn incoming(&self, listener: TcpListener, nodes: NodeAddresses) -> Incoming {
        let is_node = Arc::new(move |address| nodes.has(address));
        incoming(listener, self.credentials.clone(), Bounds::USUAL, is_node)
    }
}
