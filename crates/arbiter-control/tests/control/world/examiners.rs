//! Simulated examinations of nodes: their results, their duration, and a record of them.

use arbiter_control::examiner::PreflightCheck;
use arbiter_core::health::Alarm;
use arbiter_core::ids::NodeId;
use arbiter_core::policy::Policy;
use async_trait::async_trait;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::Instant;

/// The time that the preflight check of one node takes.
pub const EXAMINATION_MS: u64 = 1_000;

/// The result of a node's examination.
#[derive(Debug, Clone)]
pub enum PreflightAnswer {
    Finds(Vec<Alarm>),
    Fails(&'static str),
    NeverEnds,
    Panics,
}

#[derive(Debug, Clone, Copy)]
pub struct PreflightRun {
    pub at: Instant,
    pub by: NodeId,
    pub of: NodeId,
}

#[derive(Default)]
struct Inner {
    scripts: BTreeMap<NodeId, PreflightAnswer>,
    runs: Vec<PreflightRun>,
}

#[derive(Clone, Default)]
pub struct PreflightChecks(Arc<Mutex<Inner>>);

impl PreflightChecks {
    fn with<T>(&self, f: impl FnOnce(&mut Inner) -> T) -> T {
        f(&mut self.0.lock().expect("no test panics while holding it"))
    }

    /// Sets the result from now on. Without this, a node finds nothing.
    pub fn set(&self, node: NodeId, examination: PreflightAnswer) {
        self.with(|inner| inner.scripts.insert(node, examination));
    }

    pub fn runs(&self) -> Vec<PreflightRun> {
        self.with(|inner| inner.runs.clone())
    }

    pub fn handle(&self, node: NodeId) -> Arc<dyn PreflightCheck> {
        Arc::new(Handle { by: node, examiners: self.clone() })
    }
}

struct Handle {
    by: NodeId,
    examiners: PreflightChecks,
}

#[async_trait]
impl PreflightCheck for Handle {
    async fn examine(&self, node: NodeId, _: &Policy) -> Result<Vec<Alarm>, String> {
        let script = self.examiners.with(|inner| {
            inner.runs.push(PreflightRun { at: Instant::now(), by: self.by, of: node });
            inner.scripts.get(&node).cloned()
        });
        tokio::time::sleep(Duration::from_millis(EXAMINATION_MS)).await;
        match script.unwrap_or(PreflightAnswer::Finds(Vec::new())) {
            PreflightAnswer::Finds(alarms) => Ok(alarms),
            PreflightAnswer::Fails(why) => Err(why.to_owned()),
            PreflightAnswer::NeverEnds => std::future::pending().await,
            PreflightAnswer::Panics => panic!("told to"),
        }
    }
}
