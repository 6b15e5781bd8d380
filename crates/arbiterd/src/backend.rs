//! Where the routes of the cluster are: in EC2's route tables, or in the kernels of hosts on premises.

use crate::admin::forward::Peers;
use crate::hosts::{HandService, OtherHosts};
use crate::tasks::Tasks;
use crate::{selected_tables, unmanaged_routes};
use anyhow::Context;
use arbiter_config::LocalConfig;
use arbiter_control::provider::{Provider, ProviderError};
use arbiter_core::evidence::InstanceState;
use arbiter_core::health::{Alarm, Code};
use arbiter_core::ids::{InstanceId, NodeId};
use arbiter_core::policy::{Gateway, Policy, Role};
use arbiter_core::state::ClusterState;
use arbiter_ec2::Ec2;
use arbiter_linux::{Fence, HostRoutes, Linux, Netlink, may_set_routes, reconcile};
use arbiter_maintenance::replacement::Instances;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use tokio::sync::watch;

/// The backend that holds the routes.
pub(crate) enum Backend {
    /// EC2's route tables.
    Ec2(Arc<Ec2>),
    /// Kernel routes. The value sets those of this host.
    Linux(Arc<HostRoutes>),
}

impl Backend {
    /// Opens the backend that the policy needs.
    pub async fn open(local: &LocalConfig, policy: &Policy) -> anyhow::Result<Self> {
        if policy.linux.is_none() {
            return Ok(Self::Ec2(Arc::new(connect_ec2(local).await?)));
        }
        let folder = &local.data_dir;
        std::fs::create_dir_all(folder)
            .with_context(|| format!("can't create the data directory {}", folder.display()))?;
        let fence = Fence::open(folder)?;
        Ok(Self::Linux(Arc::new(HostRoutes::new(local.id, Arc::new(Netlink), fence))))
    }

    pub fn ec2(&self) -> Option<Arc<Ec2>> {
        match self {
            Self::Ec2(ec2) => Some(Arc::clone(ec2)),
            Self::Linux(_) => None,
        }
    }

    /// The provider for the control loop. On premises it also starts the task that keeps this host's kernel routes.
    pub fn provider(
        &self,
        me: NodeId,
        peers: &Peers,
        state: &watch::Receiver<Arc<ClusterState>>,
        tasks: &Tasks,
    ) -> Arc<dyn Provider> {
        match self {
            Self::Ec2(ec2) => Arc::clone(ec2) as _,
            Self::Linux(hand) => {
                tasks.keep("kernel routes", (Arc::clone(hand), state.clone()), |(hand, state)| {
                    reconcile(hand, state)
                });
                let others = Arc::new(OtherHosts(peers.clone()));
                Arc::new(Linux::new(me, Arc::clone(hand), others, state.clone()))
            }
        }
    }

    /// The gRPC service through which the leader reads and sets this host's kernel routes. `None` with EC2.
    pub fn service(&self, state: watch::Receiver<Arc<ClusterState>>) -> Option<HandService> {
        match self {
            Self::Ec2(_) => None,
            Self::Linux(hand) => Some(HandService::new(Arc::clone(hand), state)),
        }
    }

    /// Which part of a gateway EC2 does not have: its instance or its interface.
    pub async fn lacks(&self, gateway: &Gateway) -> Option<String> {
        match self {
            Self::Ec2(ec2) => ec2.lacks(gateway).await,
            Self::Linux(_) => None,
        }
    }

    /// What would prevent this node from changing routes or restarting gateways.
    pub async fn preflight(&self, me: NodeId, policy: &Policy) -> Vec<Alarm> {
        match self {
            Self::Ec2(ec2) => {
                let (found, of_tables, unmanaged) = tokio::join!(
                    ec2.preflight(policy),
                    selected_tables::examine(ec2, policy),
                    unmanaged_routes::examine(ec2, policy)
                );
                [found, of_tables, unmanaged].concat()
            }
            Self::Linux(hand) => {
                let refused = may_set_routes().err().filter(|_| hand.local_routes(policy).next().is_some());
                let remedy = "give arbiterd CAP_NET_ADMIN on this host; then `arbiterctl doctor`";
                let alarm =
                    |why| Alarm::new(Code::NotPermitted, policy.node_name(me), why).with_remedy(remedy);
                refused.map(alarm).into_iter().collect()
            }
        }
    }
}

#[tonic::async_trait]
impl Instances for Backend {
    async fn attached(
        &self,
        interface: &str,
        role: Option<&Role>,
    ) -> Result<Option<InstanceId>, ProviderError> {
        let Self::Ec2(ec2) = self else { return Ok(None) };
        Ok(ec2.account(role).attached_instances(&[interface.to_owned()].into()).await?.remove(interface))
    }

    async fn at_address(&self, address: IpAddr, beside: &str) -> Result<Option<InstanceId>, ProviderError> {
        let Self::Ec2(ec2) = self else { return Ok(None) };
        ec2.instance_at(address, beside).await
    }

    async fn states(
        &self,
        ids: &BTreeSet<InstanceId>,
        role: Option<&Role>,
    ) -> Result<BTreeMap<InstanceId, InstanceState>, ProviderError> {
        let Self::Ec2(ec2) = self else { return Ok(BTreeMap::new()) };
        ec2.account(role).instance_states(ids).await
    }
}

/// The EC2 client, as the node's file and the environment configure it. Makes no call yet.
pub(crate) async fn ec2_of(local: &LocalConfig) -> anyhow::Result<Ec2> {
    let addresses = local.peers.values().chain([&local.address]);
    let hosts = addresses.filter_map(|address| address.rsplit_once(':'));
    let settings = arbiter_ec2::Settings {
        node_hosts: hosts.map(|(host, _)| host.trim_matches(['[', ']']).to_owned()).collect(),
        endpoint_url: local.ec2.endpoint.clone(),
        region: local.ec2.region.clone(),
        ..arbiter_ec2::Settings::default()
    };
    Ok(Ec2::connect(settings).await?)
}

async fn connect_ec2(local: &LocalConfig) -> anyhow::Result<Ec2> {
    let ec2 = ec2_of(local).await?;
    tracing::info!(region = ec2.region(), "EC2");
    // Get the credentials before they are needed. Without them the node still probes, votes and decides.
    if let Err(error) = ec2.warm_up().await {
        tracing::error!(%error, "EC2 can't be used yet");
    }
    Ok(ec2)
}

/// Removes all kernel routes that Route Arbiter has set on this host, and returns them. The node must not run.
///
/// # Errors
/// The node runs and would set them again, or the kernel refuses.
pub async fn withdraw_routes(local: &LocalConfig) -> anyhow::Result<Vec<String>> {
    let listener = crate::port::bind_now(local.listen);
    let _port = listener.with_context(|| {
        let address = local.listen;
        format!("{address} is in use: arbiterd still runs here and would set the routes again. Stop it first")
    })?;
    may_set_routes().map_err(|why| anyhow::anyhow!("{why}; or run this as root"))?;
    let gone = arbiter_linux::withdraw(&Netlink).await?;
    Ok(gone.iter().map(ToString::to_string).collect())
}
