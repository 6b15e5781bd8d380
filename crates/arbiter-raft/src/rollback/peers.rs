//! What a node remembers about its peers' disks.

use super::progress::Progress;
use crate::record::{self, meta_key};
use crate::store::{Batch, Store, StoreError};
use arbiter_core::ids::NodeId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::ControlFlow;

/// The prefix of the keys; the node id follows. Each peer has its own record, because all of them together might not
/// fit in one value.
const KEY: &str = "heard-";
const WHAT: &str = "what was heard of a peer's disk";

/// The maximum number of remembered nodes: several times the members of any cluster and those that they replaced. The
/// limit is needed because disks are not checked while a cluster is being formed, and a foreign node must not fill the
/// memory.
const MAX_PEERS: usize = 64;

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
struct PeerDisk {
    newest: Progress,
    /// The newest progress of the previous run. After a rollback the first message of a new run may replace the newest
    /// progress, so the rolled-back disk is also told this one.
    before: Option<Progress>,
    /// Not written yet.
    #[serde(skip)]
    is_unsaved: bool,
    /// The run is not written yet.
    #[serde(skip)]
    is_new_run: bool,
}

#[derive(Debug, Default)]
pub(super) struct PeerDisks(BTreeMap<NodeId, PeerDisk>);

impl PeerDisks {
    pub fn read(store: &dyn Store) -> Result<Self, StoreError> {
        let mut records = Vec::new();
        let (from, to) = (meta_key(KEY), meta_key("heard."));
        store.scan(&from, &to, &mut |key, value| {
            let node = key.strip_prefix(from.as_slice()).and_then(|node| std::str::from_utf8(node).ok());
            records.push((node.and_then(|node| node.parse().ok()).map(NodeId), value.to_vec()));
            ControlFlow::Continue(())
        })?;
        let known = records.into_iter().filter_map(|(node, value)| Some((node?, value)));
        known
            .map(|(node, value)| Ok((node, record::decode(WHAT, &value)?)))
            .collect::<Result<_, _>>()
            .map(Self)
    }

    /// What a node is told about its own disk.
    pub fn of(&self, node: NodeId) -> impl Iterator<Item = Progress> {
        self.0.get(&node).into_iter().flat_map(|heard| [Some(heard.newest), heard.before]).flatten()
    }

    /// Records the reported progress of a node's disk. Returns false if the disk had more data in an earlier run, or if
    /// this is a late message of that run.
    pub fn record_progress(&mut self, node: NodeId, said: Progress) -> bool {
        let Some(heard) = self.0.get_mut(&node) else {
            if self.0.len() < MAX_PEERS {
                let heard = PeerDisk { newest: said, before: None, is_unsaved: true, is_new_run: true };
                self.0.insert(node, heard);
            }
            return true;
        };
        let newest = heard.newest;
        if said.disk == newest.disk && said.run == newest.run {
            heard.is_unsaved |= said.written > newest.written;
            heard.newest.written = newest.written.max(said.written);
            return true;
        }
        if said.disk == newest.disk && said.began_at < newest.written {
            return false;
        }
        *heard = PeerDisk { newest: said, before: Some(newest), is_unsaved: true, is_new_run: true };
        true
    }

    /// Adds the changes to a batch. Returns whether they include a new run.
    pub fn put_changes(&mut self, batch: &mut Batch) -> Result<bool, StoreError> {
        let mut new_run = false;
        for (node, heard) in self.0.iter_mut().filter(|(_, heard)| heard.is_unsaved) {
            batch.put(meta_key(&format!("{KEY}{node}")), record::encode(WHAT, heard)?);
            new_run |= heard.is_new_run;
            (heard.is_unsaved, heard.is_new_run) = (false, false);
        }
        Ok(new_run)
    }
}
