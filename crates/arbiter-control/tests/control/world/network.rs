//! The network between the nodes. It delivers reports after a moment, unless the connection is cut.

use arbiter_control::Control;
use arbiter_control::transport::Transport;
use arbiter_core::ids::NodeId;
use arbiter_core::report::ReportBatch;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::Instant;

/// The delay within a region.
const LINE_MS: u64 = 2;

#[derive(Default)]
struct Inner {
    controls: BTreeMap<NodeId, Control>,
    cut: BTreeSet<(NodeId, NodeId)>,
    sent: Vec<(Instant, NodeId, NodeId)>,
}

#[derive(Clone, Default)]
pub struct Network(Arc<Mutex<Inner>>);

impl Network {
    fn with<T>(&self, f: impl FnOnce(&mut Inner) -> T) -> T {
        f(&mut self.0.lock().expect("no test panics while holding it"))
    }

    pub fn register(&self, node: NodeId, control: Control) {
        self.with(|inner| inner.controls.insert(node, control));
    }

    pub fn forget(&self, node: NodeId) {
        self.with(|inner| inner.controls.remove(&node));
    }

    pub fn control(&self, node: NodeId) -> Control {
        self.with(|inner| inner.controls[&node].clone())
    }

    /// Cuts both directions of a connection.
    pub fn cut(&self, a: NodeId, b: NodeId) {
        self.with(|inner| inner.cut.extend([(a, b), (b, a)]));
    }

    pub fn mend(&self, a: NodeId, b: NodeId) {
        self.with(|inner| inner.cut.retain(|line| *line != (a, b) && *line != (b, a)));
    }

    /// When `from` has sent reports to `to`.
    pub fn sent(&self, from: NodeId, to: NodeId) -> Vec<Instant> {
        self.with(|inner| {
            inner.sent.iter().filter(|(_, f, t)| (*f, *t) == (from, to)).map(|(at, ..)| *at).collect()
        })
    }

    pub fn handle(&self, node: NodeId) -> Arc<dyn Transport> {
        Arc::new(Handle { node, network: self.clone() })
    }
}

struct Handle {
    node: NodeId,
    network: Network,
}

impl Transport for Handle {
    fn offer(&self, to: NodeId, batch: ReportBatch) {
        let (from, network) = (self.node, self.network.clone());
        network.with(|inner| inner.sent.push((Instant::now(), from, to)));
        tokio::spawn(async move {
            tokio::time::sleep(Duration::from_millis(LINE_MS)).await;
            let control = network.with(|inner| {
                if inner.cut.contains(&(from, to)) { None } else { inner.controls.get(&to).cloned() }
            });
            control.map(|control| control.deliver(batch));
        });
    }
}
