//! The TLS credentials of this node: they prove who it is, and check who the others are.

use crate::node_addresses::NodeAddresses;
use crate::tasks::Tasks;
use anyhow::Context;
use arbiter_access::ListFile;
use arbiter_config::{LocalConfig, TlsFiles};
use arbiter_core::access::AccessList;
use arbiter_core::health::Alarm;
use arbiter_core::ids::NodeId;
use arbiter_raft::network::Dial;
use arbiter_tls::expiry;
use arbiter_tls::{
    Bounds, Credentials, Dialer, Files, Holder, Incoming, Meant, Servers, SharedAccess, days_left, incoming,
    keep_fresh, wall_seconds,
};
use std::path::Path;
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

/// Where a node has its copy of the access list.
pub(crate) fn list_folder(local: &LocalConfig) -> &Path {
    local.tls.folder.as_deref().unwrap_or(&local.data_dir)
}

/// A node also starts without it: its log has the list, too.
pub(crate) fn stored_list(local: &LocalConfig) -> ListFile {
    if local.tls.files.is_none() {
        return ListFile::default();
    }
    ListFile::read(list_folder(local)).map(Option::unwrap_or_default).unwrap_or_else(|error| {
        tracing::warn!(error = %format!("{error:#}"), "the access list is taken from the log");
        ListFile::default()
    })
}

/// The credentials, if the node has any. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Trust {
    cluster: String,
    credentials: Option<Credentials>,
    access: SharedAccess,
    /// Its key was made by `arbiterd join`.
    has_joined: bool,
    /// Another cluster sees its certificate, and does not know this access list.
    meets_other_cluster: bool,
}

impl Trust {
    /// No credentials: all connections are without TLS.
    pub fn none(cluster: &str) -> Self {
        Self { cluster: cluster.to_owned(), ..Self::default() }
    }

    #[cfg(test)]
    pub fn by(credentials: Credentials) -> Self {
        Self { cluster: credentials.identity().cluster, credentials: Some(credentials), ..Self::default() }
    }

    /// Reads the certificates that the file names, and reloads them when they change: this needs a runtime.
    pub fn open(
        local: &LocalConfig,
        cluster: &str,
        list: &AccessList,
        tasks: &Tasks,
    ) -> anyhow::Result<Self> {
        let Some(TlsFiles { ca, certificate, key }) = local.tls.files.clone() else {
            must_be_alone(local)?;
            return Ok(Self::none(cluster));
        };
        let holder = Holder::Node { cluster: cluster.to_owned(), id: local.id };
        let credentials =
            Credentials::open(Files { ca, certificate, key }, holder, local.tls.followers.clone())
                .context("can't use the certificates")?;
        credentials.access().send_replace(Arc::new(list.clone()));
        credentials.log_warning();
        tasks.keep("certificates", credentials.clone(), keep_fresh);
        Ok(Self {
            cluster: cluster.to_owned(),
            access: credentials.access().clone(),
            credentials: Some(credentials),
            has_joined: local.tls.folder.is_some(),
            meets_other_cluster: local.follow.is_some() || !local.tls.followers.is_empty(),
        })
    }

    pub const fn credentials(&self) -> Option<&Credentials> {
        self.credentials.as_ref()
    }

    pub const fn access(&self) -> &SharedAccess {
        &self.access
    }

    pub const fn has_joined(&self) -> bool {
        self.has_joined
    }

    /// The same for connections to nodes whose certificates may have expired.
    pub fn accepting_expired(&self) -> Self {
        Self { credentials: self.credentials().map(|it| it.accepting(Servers::AlsoExpired)), ..self.clone() }
    }

    /// The credentials, if their end would cut this node off from anybody.
    pub fn expiring(&self) -> Option<&Credentials> {
        self.credentials().filter(|credentials| !credentials.is_listed() || self.meets_other_cluster)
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

    /// The days until the certificate expires. `None` if it does not.
    pub fn days_left(&self) -> Option<u64> {
        let not_after = self.expiring().map(Credentials::not_after)?;
        Some(days_left(not_after, wall_seconds()))
    }

    /// The alarms for this node's certificates at this moment.
    pub fn alarms(&self, node: &str) -> Vec<Alarm> {
        let of_dates =
            self.expiring().map(|credentials| expiry::alarms(credentials, node)).unwrap_or_default();
        let of_files = self.credentials().and_then(|credentials| expiry::refused_files(credentials, node));
        of_dates.into_iter().chain(of_files).collect()
    }

    /// Accepts connections, and checks their certificates.
    pub fn incoming(&self, listener: TcpListener, nodes: NodeAddresses) -> Incoming {
        let is_node = Arc::new(move |address| nodes.has(address));
        incoming(listener, self.credentials.clone(), Bounds::USUAL, is_node)
    }
}
