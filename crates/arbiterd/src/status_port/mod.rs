//! Connects the status port (`arbiter_web`) with this node. The tests here give it the real answers of the `Admin` service.

mod audience;
#[cfg(test)]
pub(crate) mod canned;
#[cfg(test)]
mod clients;
#[cfg(test)]
mod situations;
#[cfg(test)]
mod tests;

pub(crate) use audience::Audience;

use crate::admin::AdminService;
use crate::port;
use crate::tasks::Tasks;
use crate::trust::Trust;
use arbiter_control::Snapshot;
use arbiter_core::state::ClusterState;
use arbiter_proto::v1;
use arbiter_web::day::{Diary, Today};
use arbiter_web::line::LineDays;
use arbiter_web::{Bounds, Source};
use async_trait::async_trait;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::sync::watch;

/// Opens the port, if it is configured.
///
/// # Errors
/// The node can't listen on the address.
pub(crate) async fn listen(on: Option<SocketAddr>) -> anyhow::Result<Option<std::net::TcpListener>> {
    let Some(on) = on else { return Ok(None) };
    let listener = port::listen(on, "http", "does another program use this port?").await?;
    tracing::info!(address = %listener.local_addr()?, "status page and metrics");
    Ok(Some(listener.into_std()?))
}

/// Serves requests until the node ends.
pub(crate) fn start(tasks: &Tasks, listener: std::net::TcpListener, source: NodeSource, lease_ms: u64) {
    let parts = (Arc::new(listener), Arc::new(source), tasks.stop());
    tasks.keep("status port", parts, move |(listener, source, stop)| async move {
        match listener.try_clone().and_then(TcpListener::from_std) {
            Ok(listener) => arbiter_web::serve(listener, Bounds::USUAL, source, lease_ms, stop).await,
            Err(error) => tracing::error!(%error, "can't use the socket of the status port"),
        }
    });
}

/// The source of a running node. The port has no login, so it gets only what is made from a state without operators' names and reasons.
pub(crate) struct NodeSource {
    pub admin: Arc<AdminService>,
    pub audience: Audience,
    pub state: watch::Receiver<Arc<ClusterState>>,
    pub trust: Trust,
    pub diary: Diary,
    pub other_pages: BTreeMap<String, String>,
}

#[async_trait]
impl Source for NodeSource {
    async fn snapshot(&self) -> Result<Snapshot, String> {
        self.admin.public_snapshot().await.map_err(|status| status.message().to_owned())
    }

    fn admits(&self, client: IpAddr) -> bool {
        self.audience.has(client, &self.state.borrow().policy)
    }

    fn certificate_days_left(&self) -> Option<u64> {
        self.trust.days_left()
    }

    fn line_days(&self) -> LineDays {
        self.diary.lines()
    }

    fn other_pages(&self) -> BTreeMap<String, String> {
        self.other_pages.clone()
    }

    async fn view(&self, stale: bool) -> Result<v1::PublicView, String> {
        self.admin.public_view(stale).await.map_err(|status| status.message().to_owned())
    }

    async fn today(&self) -> Result<Today, String> {
        Ok(self.diary.today(&self.snapshot().await?))
    }
}
