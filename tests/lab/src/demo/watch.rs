//! The status of the nodes: each node is asked for its own view several times a second, without the leader.

use crate::reference::Node;
use anyhow::Context;
use arbiter_proto::v1::admin_client::AdminClient;
use arbiter_proto::v1::operate_request::Operation;
use arbiter_proto::v1::{Asking, HandOverRequest, OperateRequest, StatusReply, StatusRequest};
use arbiter_tls::{Credentials, Dialer, Meant};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tonic::transport::{Channel, Endpoint};

/// The time between two requests to one node.
const ASK_EVERY: Duration = Duration::from_millis(100);
/// The timeout of a request. Then it is sent again.
const ASK_TIMEOUT: Duration = Duration::from_secs(1);
/// An older status does not count: a node that is asked ten times a second and does not answer is not running.
const VIEW_LASTS: Duration = Duration::from_millis(1_500);
/// A leadership transfer takes a lease and an election: about two seconds, and more on a busy machine.
const HAND_OVER_TIMEOUT: Duration = Duration::from_secs(10);

/// The status of one node, and when it was received.
#[derive(Debug, Clone)]
pub(crate) struct View {
    pub at: Instant,
    pub status: StatusReply,
}

/// Requests the status of all nodes until it is dropped.
#[derive(Debug)]
pub(crate) struct Watch<N = Node> {
    views: BTreeMap<N, watch::Receiver<Option<View>>>,
    listen: BTreeMap<N, SocketAddr>,
    clients: BTreeMap<N, watch::Sender<AdminClient<Channel>>>,
    _tasks: JoinSet<()>,
}

impl<N: Copy + Ord + Display> Watch<N> {
    /// Starts the requests. Nodes that do not run yet are asked until they answer.
    pub fn start(listen: &BTreeMap<N, SocketAddr>) -> anyhow::Result<Self> {
        Self::start_every(listen, ASK_EVERY)
    }

    /// The same, with another time between two requests to one node.
    pub fn start_every(listen: &BTreeMap<N, SocketAddr>, every: Duration) -> anyhow::Result<Self> {
        let (mut views, mut clients, mut tasks) = (BTreeMap::new(), BTreeMap::new(), JoinSet::new());
        for (node, at) in listen {
            let channel = endpoint(*at)?.connect_timeout(ASK_TIMEOUT).connect_lazy();
            let client = watch::Sender::new(AdminClient::new(channel));
            let (sender, receiver) = watch::channel(None);
            tasks.spawn(ask(client.subscribe(), sender, every));
            views.insert(*node, receiver);
            clients.insert(*node, client);
        }
        Ok(Self { views, listen: listen.clone(), clients, _tasks: tasks })
    }

    /// Sends all further requests with TLS, as this person of the cluster.
    pub fn ask_as(&self, credentials: &Credentials, cluster: &str) -> anyhow::Result<()> {
        for (node, client) in &self.clients {
            client.send_replace(self.client_as(*node, credentials, cluster)?);
        }
        Ok(())
    }

    /// A client for the requests of another person to a node.
    pub fn client_as(
        &self,
        node: N,
        credentials: &Credentials,
        cluster: &str,
    ) -> anyhow::Result<AdminClient<Channel>> {
        let address = self.listen.get(&node).with_context(|| format!("there is no node {node}"))?;
        let meant = Meant { cluster: cluster.to_owned(), node: None };
        let dialer = Dialer::new(endpoint(*address)?, ASK_TIMEOUT, Some(credentials), meant);
        Ok(AdminClient::new(dialer.connect_lazy()))
    }

    /// The statuses that are recent enough to count.
    pub fn views(&self) -> BTreeMap<N, View> {
        let young = |view: &View| view.at.elapsed() <= VIEW_LASTS;
        self.views
            .iter()
            .filter_map(|(node, view)| Some((*node, view.borrow().clone().filter(young)?)))
            .collect()
    }

    /// A client for other requests to a node.
    pub fn client(&self, node: N) -> Option<AdminClient<Channel>> {
        self.clients.get(&node).map(|client| client.borrow().clone())
    }

    /// Requests a leadership transfer from `leader` to `to`, as an operator does. The caller must check the result.
    pub async fn hand_over(&self, leader: N, to: N) -> Result<(), String> {
        let Some(mut client) = self.client(leader) else {
            return Err(format!("there is no node {leader}"));
        };
        let request = HandOverRequest {
            asking: Some(Asking::default()),
            to: to.to_string(),
            ..HandOverRequest::default()
        };
        match timeout(HAND_OVER_TIMEOUT, client.hand_over(request)).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(status)) => {
                Err(format!("{leader} has not transferred the leadership to {to}: {}", status.message()))
            }
            Err(_) => Err(format!("{leader} does not answer the request to transfer the leadership to {to}")),
        }
    }

    /// Requests an operation, as an operator does. The caller must check the result.
    pub async fn operate(&self, node: N, operation: Operation, request_id: String) -> Result<(), String> {
        let Some(mut client) = self.client(node) else { return Err(format!("there is no node {node}")) };
        let what = format!("{operation:?}");
        let request = OperateRequest {
            asking: Some(Asking::default()),
            request_id,
            by: "the lab".to_owned(),
            operation: Some(operation),
        };
        match timeout(ASK_TIMEOUT * 5, client.operate(request)).await {
            Ok(Ok(reply)) if reply.get_ref().refusal.is_empty() => Ok(()),
            Ok(Ok(reply)) => Err(format!("{what} was refused: {}", reply.into_inner().refusal)),
            Ok(Err(status)) => Err(format!("{what} failed: {}", status.message())),
            Err(_) => Err(format!("{node} does not answer the request {what}")),
        }
    }
}

fn endpoint(address: SocketAddr) -> anyhow::Result<Endpoint> {
    Ok(Endpoint::from_shared(format!("http://{address}"))?)
}

async fn ask(
    clients: watch::Receiver<AdminClient<Channel>>,
    sender: watch::Sender<Option<View>>,
    every: Duration,
) {
    loop {
        let mut client = clients.borrow().clone();
        let request = StatusRequest { asking: Some(Asking { stale: true, forwarded: false }) };
        if let Ok(Ok(reply)) = timeout(ASK_TIMEOUT, client.status(request)).await {
            sender.send_replace(Some(View { at: Instant::now(), status: reply.into_inner() }));
        }
        sleep(every).await;
    }
}
