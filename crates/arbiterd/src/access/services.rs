//! The gRPC services `Join`, for holders of tokens, and `AccessPeer`, for other nodes.

use super::{Access, from_json, hash, to_json};
use arbiter_access::{configuration, proof, token_id};
use arbiter_core::access::{AccessChange, AccessList, AccessRefusal, Grantee, Invitation};
use arbiter_core::access_copy::Offer;
use arbiter_core::ids::{Fingerprint, InstanceId, NodeId, TokenId};
use arbiter_core::policy::Policy;
use arbiter_proto::v1;
use arbiter_proto::v1::access_peer_server::AccessPeer;
use arbiter_proto::v1::join_server::Join;
use arbiter_raft::network::CertifiedNode;
use arbiter_tls::Credentials;
use std::path::Path;
use tonic::{Request, Response, Status};

/// The longest request of a guest. Each has two hashes at most.
pub(crate) const GUEST_REQUEST_BYTES: usize = 1_024;

impl Access {
    fn invitation(&self, id: &TokenId) -> Result<(Invitation, &Credentials), Status> {
        let found = self.list().invitation(id).cloned().zip(self.trust.credentials());
        found.ok_or_else(|| Status::not_found(AccessRefusal::UnknownToken.to_string()))
    }

    /// A file with which this node can start.
    fn configuration_for(&self, node: NodeId) -> anyhow::Result<String> {
        let (mut policy, of_file) = (Policy::clone(&self.policy()), self.file.policy());
        for gateway in &mut policy.gateways {
            let follows_interface =
                of_file.gateways.iter().any(|it| it.interface == gateway.interface && !it.has_instance());
            if follows_interface {
                gateway.instance = InstanceId::default();
            }
        }

        let addresses = self.addresses();
        if let Some(absent) = policy.nodes.iter().find(|it| !addresses.contains_key(&it.id)) {
            anyhow::bail!(
                "{0} is in the policy, and has no address: run `arbiterctl member add {0}` first",
                absent.name
            );
        }

        let own = arbiter_config::read(self.file.path())?;
        let text = configuration::for_newcomer(&own, &policy, &addresses)?;
        let text = configuration::with_recorded_addresses(&text, &self.state())?;
        arbiter_config::parse(Path::new("cluster.toml"), &text, &policy.node_name(node))?;
        Ok(text)
    }
}

fn stored(offer: Offer<'_>) -> Result<v1::StoredAccess, Status> {
    let cluster_id = offer.cluster.map(ToString::to_string).unwrap_or_default();
    Ok(v1::StoredAccess { json: to_json(offer.list)?, cluster_id, was_in_log: offer.cluster.is_some() })
}

#[tonic::async_trait]
impl Join for Access {
    async fn prove(&self, request: Request<v1::ProveRequest>) -> Result<Response<v1::ProveReply>, Status> {
        let (invitation, credentials) = self.invitation(&TokenId(request.into_inner().token_id))?;
        let certificate = credentials.fingerprint();
        Ok(Response::new(v1::ProveReply {
            proof: proof(&invitation, &certificate),
            certificate: certificate.0,
        }))
    }

    async fn redeem(&self, request: Request<v1::RedeemRequest>) -> Result<Response<v1::RedeemReply>, Status> {
        let request = request.into_inner();
        let certificate = Fingerprint(hash("the fingerprint", request.certificate)?);
        let (invitation, credentials) = self.invitation(&token_id(&request.password))?;

        // Before the token is used up.
        let (by, configuration) = match &invitation.grantee {
            Grantee::Person { name, .. } => (name.clone(), Ok(String::new())),
            Grantee::Node(node) => (self.policy().node_name(*node), self.configuration_for(*node)),
        };
        let configuration = configuration
            .map_err(|error| Status::unavailable(format!("it can't make the configuration: {error:#}")))?;

        let list = if invitation.used_by.as_ref() == Some(&certificate) {
            self.list()
        } else {
            self.commit(AccessChange::Redeem { token: invitation.id, certificate }, &by).await?
        };

        // The secrets come with the log, and so only to the holder of the key.
        let access = match invitation.grantee {
            Grantee::Node(_) => {
                AccessList { nodes: list.nodes.clone(), people: list.people.clone(), ..AccessList::default() }
            }
            Grantee::Person { .. } => {
                AccessList { serial: list.serial, nodes: list.nodes.clone(), ..AccessList::default() }
            }
        };
        let access = stored(Offer { cluster: self.state().cluster_id.as_ref(), list: &access })?;
        let authorities = if self.trust.has_joined() { String::new() } else { credentials.authorities() };
        Ok(Response::new(v1::RedeemReply { access: Some(access), authorities, configuration }))
    }
}

#[tonic::async_trait]
impl AccessPeer for Access {
    async fn fetch(&self, _: Request<v1::FetchAccessRequest>) -> Result<Response<v1::StoredAccess>, Status> {
        // Under the lock, so that the flag and the list belong together.
        let file = self.stored.lock().await;
        let mut offer = stored(Offer::of(&self.state(), &self.list()))?;
        offer.was_in_log |= file.was_in_log;
        Ok(Response::new(offer))
    }

    async fn propose(
        &self,
        request: Request<v1::ProposeAccessRequest>,
    ) -> Result<Response<v1::StoredAccess>, Status> {
        // The old host of a node that is being replaced may still run.
        if let Some(CertifiedNode(node)) = request.extensions().get::<CertifiedNode>()
            && self.state().awaits_disk(*node)
        {
            let name = self.policy().node_name(*node);
            return Err(Status::unavailable(format!("{name} is being replaced; nothing was done")));
        }

        let request = request.into_inner();
        self.commit_as_leader(from_json(&request.change_json)?, &request.by).await?;
        stored(Offer::of(&self.state(), &self.list())).map(Response::new)
    }
}
