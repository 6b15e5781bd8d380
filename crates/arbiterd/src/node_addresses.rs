//! The IP addresses of the cluster's nodes. A connection from one of them may use the places that are reserved for nodes
//! before the TLS handshake says who it is. Without TLS the address is all that is ever known.

use crate::tasks::Tasks;
use arbiter_raft::RaftView;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;
use tokio::sync::watch;

/// How often host names are looked up. IP addresses need no lookup.
const LOOK_UP_EVERY: Duration = Duration::from_secs(10);

/// The time limit for one lookup.
const LOOK_UP_TIMEOUT: Duration = Duration::from_secs(5);

/// The known addresses of all nodes. Clones share what is looked up.
#[derive(Clone)]
pub(crate) struct NodeAddresses {
    fixed: BTreeSet<IpAddr>,
    looked_up: Arc<RwLock<BTreeMap<String, BTreeSet<IpAddr>>>>,
    /// Raft's members: the IP addresses for each configured address.
    members: Arc<RwLock<BTreeMap<String, BTreeSet<IpAddr>>>>,
}

impl NodeAddresses {
    /// Takes addresses `host:port`. Starts a task that looks up the host names among them, so it needs a runtime.
    pub fn at<'a>(addresses: impl Iterator<Item = &'a str>, tasks: &Tasks) -> Self {
        let (mut fixed, mut names) = (BTreeSet::new(), Vec::new());
        // Connections from this host itself normally have these addresses.
        fixed.extend([IpAddr::from(Ipv4Addr::LOCALHOST), IpAddr::from(Ipv6Addr::LOCALHOST)]);
        for address in addresses {
            match address.parse::<SocketAddr>() {
                Ok(address) => drop(fixed.insert(address.ip().to_canonical())),
                Err(_) => names.push(address.to_owned()),
            }
        }
        let addresses = Self { fixed, looked_up: Arc::default(), members: Arc::default() };
        if !names.is_empty() {
            tasks.keep("names of peers", (addresses.clone(), names), |(it, names)| it.keep_looking_up(names));
        }
        addresses
    }

    pub fn has(&self, address: IpAddr) -> bool {
        let looked_up = self.looked_up.read().unwrap_or_else(PoisonError::into_inner);
        let members = self.members.read().unwrap_or_else(PoisonError::into_inner);
        let mut found = looked_up.values().chain(members.values());
        self.fixed.contains(&address) || found.any(|found| found.contains(&address))
    }

    /// Also follows Raft's membership from now on. Ends with Raft.
    pub async fn follow(self, mut view: watch::Receiver<RaftView>) {
        loop {
            let addresses = view.borrow().addresses.clone();
            let known = self.members.read().unwrap_or_else(PoisonError::into_inner).clone();
            let mut members = BTreeMap::new();
            for address in addresses.values() {
                let before = known.get(address).cloned().unwrap_or_default();
                let found = look_up(address).await;
                // Keep the last result while the lookup fails.
                members.insert(address.clone(), if found.is_empty() { before } else { found });
            }
            *self.members.write().unwrap_or_else(PoisonError::into_inner) = members;
            // Look up again after a while: the addresses of a name can change.
            let changed = view.wait_for(|view| view.addresses != addresses);
            if tokio::time::timeout(LOOK_UP_EVERY, changed).await.is_ok_and(|changed| changed.is_err()) {
                return;
            }
        }
    }

    async fn keep_looking_up(self, names: Vec<String>) {
        loop {
            for name in &names {
                let asked = tokio::time::timeout(LOOK_UP_TIMEOUT, tokio::net::lookup_host(name)).await;
                // Keep the last result while the lookup fails.
                if let Ok(Ok(found)) = asked {
                    let found = found.map(|found| found.ip().to_canonical()).collect();
                    let mut looked_up = self.looked_up.write().unwrap_or_else(PoisonError::into_inner);
                    looked_up.insert(name.clone(), found);
                }
            }
            tokio::time::sleep(LOOK_UP_EVERY).await;
        }
    }
}

/// The IP addresses of `host:port`; empty if the lookup fails.
async fn look_up(address: &str) -> BTreeSet<IpAddr> {
    let asked = tokio::time::timeout(LOOK_UP_TIMEOUT, tokio::net::lookup_host(address)).await;
    let found = asked.ok().and_then(Result::ok).into_iter().flatten();
    found.map(|found| found.ip().to_canonical()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = false)]
    async fn nodes_are_known_by_their_addresses_and_names() {
        let addresses = NodeAddresses::at(
            ["10.0.0.1:7400", "[fd00::1]:7400", "localhost:7400"].into_iter(),
            &Tasks::default(),
        );
        let has = |address: &str| addresses.has(address.parse().unwrap());
        assert!(has("10.0.0.1") && has("fd00::1") && has("127.0.0.1") && has("::1"));
        assert!(!has("10.0.0.2") && !has("127.0.0.2"));
        let deadline = tokio::time::Instant::now() + Duration::from_secs(20);
        while addresses.looked_up.read().unwrap().is_empty() {
            assert!(tokio::time::Instant::now() < deadline, "the name is never looked up");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
}
