//! The certificates of the nodes, for a person who has used a token. No authority vouches for them, so they are kept beside the key.

use crate::failure::Failure;
use arbiter_access::{IdentityFolder, ListFile, redeem};
use arbiter_core::access::AccessList;
use arbiter_core::ids::{Fingerprint, NodeId};
use arbiter_proto::v1::AccessReply;
use arbiter_tls::Credentials;
use std::sync::Arc;
use std::time::Duration;

pub(crate) struct KnownNodes {
    pub folder: IdentityFolder,
    pub credentials: Credentials,
}

impl KnownNodes {
    /// Lets the credentials accept these nodes. After `arbiterd init` none is known, and one of `addresses` must prove itself.
    pub async fn load(&self, addresses: &[String]) -> Result<(), Failure> {
        let list = match ListFile::read(self.folder.path()).map_err(Failure::of)? {
            Some(file) => file.list,
            None => self.first_contact(addresses).await?,
        };
        self.credentials.access().send_replace(Arc::new(list));
        Ok(())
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

    /// Stores the nodes that a verified one has named, if its list is newer.
    pub fn update(&self, reply: AccessReply) -> Result<(), Failure> {
        if reply.serial <= self.credentials.access().borrow().serial {
            return Ok(());
        }

        let listed = reply.nodes.into_iter().filter(|node| !node.certificate.is_empty());
        let nodes = listed.map(|node| (NodeId(node.id), Fingerprint(node.certificate))).collect();
        let list = AccessList { serial: reply.serial, nodes, ..AccessList::default() };
        ListFile { is_founding: false, list }.write(self.folder.path()).map_err(Failure::of)
    }
}
