//! A simulated EC2 with routes and instances, a log of calls, and faults.

use arbiter_control::provider::{
    Call, CallKind, InstanceSeen, Observation, Provider, ProviderError, ProviderErrorKind, Scope,
};
use arbiter_core::command::{NotSentCause, Outcome};
use arbiter_core::evidence::InstanceState;
use arbiter_core::ids::{InstanceId, NodeId};
use arbiter_core::ownership::{TagWrite, WriteResult};
use arbiter_core::policy::{Policy, Role, Target};
use arbiter_simulated_ec2::{Ec2, Transition};
use async_trait::async_trait;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::Instant;

/// The time that a call takes.
pub const CALL_MS: u64 = 150;

/// The time that a read of everything takes.
pub const LOOK_MS: u64 = 60;

/// How long the client's own rate limit pauses after EC2 has throttled a call.
const PAUSE: Duration = Duration::from_millis(500);

/// What happens to a call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CallFate {
    /// It takes effect after half of the time, and is acknowledged.
    Done { after_ms: u64 },
    /// It takes effect after this time, or never. There is no answer.
    NoAnswer { applies_after_ms: Option<u64> },
    /// It is acknowledged, but changes nothing.
    NoEffect,
    /// EC2 refuses it.
    Refused,
    /// EC2 refuses it, because the caller has no permission.
    Denied,
    /// EC2 refuses it, because there were too many calls.
    Throttled,
    /// The client's code panics.
    Panics,
}

/// A call that has reached EC2.
#[derive(Debug, Clone)]
pub struct Called {
    pub at: Instant,
    pub by: NodeId,
    pub call: Call,
    pub timeout_ms: u64,
    /// When it took effect.
    pub landed: Vec<Instant>,
}

type Decide = Box<dyn FnMut(NodeId, &Call) -> Option<CallFate> + Send>;

/// EC2's rate limit, when other users of the account make calls too.
struct Bucket {
    per_second: u32,
    left: u32,
    since: Instant,
    paused_until: Instant,
}

struct Inner {
    ec2: Ec2,
    calls: Vec<Called>,
    reads: Vec<(Instant, NodeId)>,
    decide: Option<Decide>,
    stale_ms: u64,
    refuses: BTreeMap<NodeId, ProviderErrorKind>,
    /// The error of dry runs of a restart. `None` if they succeed.
    restart_refused: Option<String>,
    dry_runs_panic: bool,
    allowance: u32,
    bucket: Option<Bucket>,
}

#[derive(Clone)]
pub struct Cloud(Arc<Mutex<Inner>>);

impl Cloud {
    pub fn new(policy: &Policy) -> Self {
        Self(Arc::new(Mutex::new(Inner {
            ec2: Ec2::new(policy),
            calls: Vec::new(),
            reads: Vec::new(),
            decide: None,
            stale_ms: 0,
            refuses: BTreeMap::new(),
            restart_refused: None,
            dry_runs_panic: false,
            allowance: 50,
            bucket: None,
        })))
    }

    fn with<T>(&self, f: impl FnOnce(&mut Inner) -> T) -> T {
        f(&mut self.0.lock().expect("no test panics while holding it"))
    }

    /// Decides what happens to each call from now on. With `None`, it succeeds.
    pub fn decide(&self, decide: impl FnMut(NodeId, &Call) -> Option<CallFate> + Send + 'static) {
        self.with(|inner| inner.decide = Some(Box::new(decide)));
    }

    /// Lets dry runs of a restart fail with this error.
    pub fn refuse_restarts(&self, why: Option<&str>) {
        self.with(|inner| inner.restart_refused = why.map(str::to_owned));
    }

    /// Lets dry runs of a restart panic.
    pub fn panic_in_dry_runs(&self, panics: bool) {
        self.with(|inner| inner.dry_runs_panic = panics);
    }

    pub fn reset_fates(&self) {
        self.with(|inner| inner.decide = None);
    }

    pub fn calls(&self) -> Vec<Called> {
        self.with(|inner| inner.calls.clone())
    }

    pub fn reads_of(&self, node: NodeId) -> Vec<Instant> {
        self.with(|inner| inner.reads.iter().filter(|(_, by)| *by == node).map(|(at, _)| *at).collect())
    }

    /// The target of a route.
    pub fn target(&self, policy: &Policy, route: &str) -> String {
        let route = policy.route(&route.into()).expect("known");
        self.with(|inner| inner.ec2.target(route).map(ToString::to_string).unwrap_or_default())
    }

    /// Somebody else changes a route.
    pub fn set_target(&self, table: &str, destination: &str, target: &str) {
        let target = Target::Interface(target.to_owned());
        self.with(|inner| inner.ec2.set_target(table, destination, target));
    }

    pub fn instance(&self, id: &str) -> InstanceState {
        self.with(|inner| inner.ec2.state(&id.into()))
    }

    /// Changes what reads return for an instance.
    pub fn edit_instance(&self, id: &str, edit: impl FnOnce(&mut InstanceSeen)) {
        self.with(|inner| edit(inner.ec2.instances.get_mut(&id.into()).expect("known")));
    }

    /// Stops of this instance hang from now on, until one comes by force.
    pub fn hang_stops(&self, id: &str) {
        self.with(|inner| inner.ec2.hanging.insert(id.into()));
    }

    /// Reads return the state from this long ago.
    pub fn stale(&self, ms: u64) {
        self.with(|inner| inner.stale_ms = ms);
    }

    /// Reads by this node fail.
    pub fn refuse(&self, node: NodeId, kind: Option<ProviderErrorKind>) {
        self.with(|inner| match kind {
            Some(kind) => inner.refuses.insert(node, kind),
            None => inner.refuses.remove(&node),
        });
    }

    /// EC2 accepts only this many calls a second, and throttles the others. After a throttled call, the client's own rate limit pauses, and
    /// then allows as many calls as before.
    pub fn throttle(&self, per_second: u32) {
        let now = Instant::now();
        let bucket = Bucket { per_second, left: per_second, since: now, paused_until: now };
        self.with(|inner| inner.bucket = Some(bucket));
    }

    /// Sets how many calls the client's own rate limit allows.
    pub fn allow(&self, calls: u32) {
        self.with(|inner| inner.allowance = calls);
    }

    pub fn handle(&self, node: NodeId) -> Arc<dyn Provider> {
        Arc::new(Handle { node, cloud: self.clone() })
    }

    fn take_effect(&self, number: usize, call: &Call) {
        let next = self.with(|inner| {
            inner.calls[number].landed.push(Instant::now());
            inner.ec2.carry_out(&call.mutation)
        });
        let Some(Transition { instance, from, to, after }) = next else { return };
        let cloud = self.clone();
        tokio::spawn(async move {
            tokio::time::sleep(after).await;
            cloud.with(|inner| inner.ec2.moves(&instance, from, to));
        });
    }
}

impl Inner {
    /// The client's own rate limit allows no call, because EC2 has throttled one recently.
    fn is_paused(&self) -> bool {
        self.bucket.as_ref().is_some_and(|bucket| Instant::now() < bucket.paused_until)
    }

    /// Starts the pause after a throttled call. Further ones during the pause don't extend it.
    fn pause(&mut self) {
        let paused = self.is_paused();
        if let Some(bucket) = self.bucket.as_mut().filter(|_| !paused) {
            bucket.paused_until = Instant::now() + PAUSE;
        }
    }

    /// Uses up a token. Returns true if there is none.
    fn is_over_its_rate(&mut self) -> bool {
        let Some(bucket) = &mut self.bucket else { return false };
        let now = Instant::now();
        if now - bucket.since >= Duration::from_secs(1) {
            (bucket.since, bucket.left) = (now, bucket.per_second);
        }
        if let Some(left) = bucket.left.checked_sub(1) {
            bucket.left = left;
            return false;
        }
        true
    }
}

struct Handle {
    node: NodeId,
    cloud: Cloud,
}

#[async_trait]
impl Provider for Handle {
    async fn observe(&self, policy: &Policy, _scope: Scope) -> Result<Observation, ProviderError> {
        self.cloud.with(|inner| inner.reads.push((Instant::now(), self.node)));
        tokio::time::sleep(Duration::from_millis(LOOK_MS)).await;
        self.cloud.with(|inner| {
            if let Some(kind) = inner.refuses.get(&self.node) {
                let (operation, code) = ("DescribeRouteTables".to_owned(), format!("{kind:?}"));
                return Err(ProviderError { kind: *kind, operation, code, message: "told to".to_owned() });
            }
            Ok(inner.ec2.observe(policy, inner.stale_ms).0)
        })
    }

    async fn write_owner_tag(&self, write: &TagWrite) -> WriteResult {
        tokio::time::sleep(Duration::from_millis(CALL_MS)).await;
        self.cloud.with(|inner| inner.ec2.write_owner_tag(write))
    }

    async fn dry_run_restart(&self, _instance: &InstanceId, _: Option<&Role>) -> Result<(), String> {
        let (panics, refused) =
            self.cloud.with(|inner| (inner.dry_runs_panic, inner.restart_refused.clone()));
        assert!(!panics, "told to");
        refused.map_or(Ok(()), Err)
    }

    async fn mutate(&self, call: &Call, timeout_ms: u64) -> Outcome {
        if self.cloud.with(|inner| inner.is_paused()) {
            return Outcome::not_sent(NotSentCause::Provider, "the pace allows none");
        }
        let (number, fate) = self.cloud.with(|inner| {
            let (at, by, landed) = (Instant::now(), self.node, Vec::new());
            inner.calls.push(Called { at, by, call: call.clone(), timeout_ms, landed });
            let fate = inner.decide.as_mut().and_then(|decide| decide(self.node, call));
            (inner.calls.len() - 1, fate)
        });
        let later = |ms: u64| {
            // The call takes effect even if the process that made it has ended.
            let (cloud, call) = (self.cloud.clone(), call.clone());
            tokio::spawn(async move {
                tokio::time::sleep(Duration::from_millis(ms)).await;
                cloud.take_effect(number, &call);
            });
        };
        let usual = if self.cloud.with(Inner::is_over_its_rate) {
            CallFate::Throttled
        } else {
            CallFate::Done { after_ms: CALL_MS }
        };
        match fate.unwrap_or(usual) {
            CallFate::Done { after_ms } => {
                later(after_ms / 2);
                tokio::time::sleep(Duration::from_millis(after_ms)).await;
                Outcome::Done
            }
            CallFate::NoAnswer { applies_after_ms } => {
                applies_after_ms.map(later);
                std::future::pending().await
            }
            CallFate::NoEffect => {
                tokio::time::sleep(Duration::from_millis(CALL_MS)).await;
                Outcome::Done
            }
            CallFate::Refused => {
                tokio::time::sleep(Duration::from_millis(20)).await;
                Outcome::Failed { code: "IncorrectState".to_owned(), message: "told to".to_owned() }
            }
            CallFate::Denied => {
                tokio::time::sleep(Duration::from_millis(20)).await;
                Outcome::Failed { code: "UnauthorizedOperation".to_owned(), message: "told to".to_owned() }
            }
            CallFate::Throttled => {
                tokio::time::sleep(Duration::from_millis(20)).await;
                self.cloud.with(Inner::pause);
                let message = "Request limit exceeded.".to_owned();
                Outcome::Failed { code: "RequestLimitExceeded".to_owned(), message }
            }
            CallFate::Panics => panic!("told to"),
        }
    }

    fn allowance(&self, kind: CallKind, role: Option<&Role>, _within_ms: u64) -> u32 {
        self.cloud.with(|inner| match kind {
            // Other accounts never have a token here.
            CallKind::Route if inner.is_paused() || role.is_some() => 0,
            CallKind::Route => inner.allowance,
            CallKind::Stop | CallKind::Start => 5,
        })
    }
}
