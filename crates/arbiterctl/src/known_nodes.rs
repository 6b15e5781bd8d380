//! The certificates of the nodes, for a person who has used a token. No CA vouches for them, so they are kept beside the key.

use crate::client::{Admin, Client, Kind, STATUS_WITHIN};
use crate::failure::Failure;
use arbiter_access::{IdentityFolder, ListFile, Token, proved_certificate, redeem};
use arbiter_core::access::AccessList;
use arbiter_core::ids::{Fingerprint, NodeId};
use arbiter_proto::v1::{AccessReply, GetAccessRequest};
use arbiter_tls::{Credentials, Servers};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

#[derive(Clone)]
pub(crate) struct KnownNodes {
    pub folder: IdentityFolder,
    pub credentials: Credentials,
}

/// What unknown nodes say, after they have proved themselves by this person's token.
///
/// A former host of the cluster can give that proof, too. So a list is fully trusted only if most endpoints agree on it.
pub(crate) struct ProvedList {
    pub list: AccessList,
    /// The endpoints that name these nodes.
    pub addresses: Vec<String>,
}

impl KnownNodes {
    /// Lets the credentials accept these nodes. After `arbiterd init` none is known, and one of `addresses` must prove itself.
    pub async fn load(&self, addresses: &[String]) -> Result<(), Failure> {
        let list = match ListFile::read(self.folder.path()).map_err(Failure::of)? {
            Some(file) => file.list,
            None => self.first_contact(addresses).await?,
        };
        self.accept(list);
        Ok(())
    }

    /// Lets the credentials accept these nodes, until the command ends.
    pub fn accept(&self, list: AccessList) {
        self.credentials.access().send_replace(Arc::new(list));
    }

    async fn first_contact(&self, addresses: &[String]) -> Result<AccessList, Failure> {
        let mut token = self.folder.kept_token().map_err(Failure::of)?;
        token.nodes = addresses.to_vec();

        let welcome =
            redeem(&token, &self.credentials.fingerprint(), Some(&self.credentials), Duration::ZERO, |_| {})
                .await;
        let welcome = welcome.map_err(|error| {
            Failure::of(format!("the cluster {} has never answered this host: {error}", token.cluster))
                .hint("run `sudo arbiterd join` on the nodes first. This host must reach their addresses")
        })?;
        self.folder.store(&welcome, false).map_err(Failure::of)?;
        Ok(welcome.access)
    }

    /// The newer list on which most endpoints agree. `None` if none proves itself.
    pub async fn ask_for_proof(&self, addresses: &[String]) -> Result<Option<ProvedList>, Failure> {
        if !self.folder.has_kept_token() {
            return Ok(None);
        }
        let token = self.folder.kept_token().map_err(Failure::of)?;

        let mut proved: Vec<ProvedList> = Vec::new();
        for address in addresses {
            let Some(list) = self.proved_list(&token, address).await else { continue };
            match proved.iter_mut().find(|same| same.list.nodes == list.nodes) {
                Some(same) => {
                    same.list.serial = same.list.serial.min(list.serial);
                    same.addresses.push(address.clone());
                }
                None => proved.push(ProvedList { list, addresses: vec![address.clone()] }),
            }
        }
        Ok(proved.into_iter().max_by_key(|proved| (proved.addresses.len(), proved.list.serial)))
    }

    async fn proved_list(&self, token: &Token, address: &str) -> Option<AccessList> {
        let certificate = proved_certificate(token, address, &self.credentials).await?;
        let credentials = self.credentials.accepting(Servers::Only(certificate));

        let mut client = Client::new(vec![address.to_owned()], Some(credentials));
        let send = async |admin: &mut Admin, request| admin.get_access(request).await;
        let reply = client.call(Kind::Read, Instant::now() + STATUS_WITHIN, GetAccessRequest {}, send).await;
        self.newer_list(reply.ok()?)
    }

    /// Stores the nodes that a verified one has named, if its list is newer.
    pub fn update(&self, reply: AccessReply) -> Result<(), Failure> {
        self.newer_list(reply).map_or(Ok(()), |list| self.store(list))
    }

    pub fn store(&self, list: AccessList) -> Result<(), Failure> {
        ListFile { list, ..ListFile::default() }.write(self.folder.path()).map_err(Failure::of)
    }

    fn newer_list(&self, reply: AccessReply) -> Option<AccessList> {
        if reply.serial <= self.credentials.access().borrow().serial {
            return None;
        }

        let listed = reply.nodes.into_iter().filter(|node| !node.certificate.is_empty());
        let nodes = listed.map(|node| (NodeId(node.id), Fingerprint(node.certificate))).collect();
        Some(AccessList { serial: reply.serial, nodes, ..AccessList::default() })
    }
}
