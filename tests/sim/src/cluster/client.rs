//! A node's connection to the simulated EC2: the client's behaviour, and the faults of the network.

use super::accounts::{Bucket, Trouble};
use super::cloud::{Cloud, RefusedReads};
use super::planted::{Port, port};
use arbiter_control::provider::{
    Call, CallKind, Mutation, Observation, Provider, ProviderError, ProviderErrorKind, Scope,
};
use arbiter_core::command::{NotSentCause, Outcome};
use arbiter_core::ids::{InstanceId, NodeId};
use arbiter_core::ownership::{TagWrite, WriteResult};
use arbiter_core::policy::{Policy, Role};
use arbiter_simulated_ec2::described_call;
use async_trait::async_trait;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// How long the kernel resends data that the client has written and not discarded. In reality this takes many minutes. No connection is cut
/// for longer here.
const KERNEL_RESENDS_MS: u64 = 900_000;

const KERNEL_RESENDS_EVERY: Duration = Duration::from_millis(50);

const TAG_WRITE_TAKES: Duration = Duration::from_millis(150);

impl Cloud {
    pub fn handle(&self, node: NodeId, boot: u64) -> Arc<dyn Provider> {
        Arc::new(Handle { node, boot, cloud: self.clone(), buckets: Arc::default() })
    }
}

#[derive(Clone)]
struct Handle {
    node: NodeId,
    boot: u64,
    cloud: Cloud,
    /// The client's own rate limit for moves, in each account.
    buckets: Arc<Mutex<BTreeMap<Option<Role>, Bucket>>>,
}

impl Handle {
    fn bucket<T>(&self, role: Option<&Role>, f: impl FnOnce(&mut Bucket) -> T) -> T {
        f(self.buckets.lock().unwrap_or_else(PoisonError::into_inner).entry(role.cloned()).or_default())
    }

    fn trouble(&self, role: Option<&Role>) -> Option<Trouble> {
        self.cloud.with(|inner| inner.outage.as_ref()?.of(self.node, role))
    }

    /// Takes out of a read what belongs to an account that does not work. As with the real client, the read ends with its slowest part.
    async fn without_outage(
        &self,
        policy: &Policy,
        mut seen: Observation,
    ) -> Result<Observation, ProviderError> {
        let roles = policy.routes.iter().map(|route| route.role.as_ref()).chain([None]);
        let Some(trouble) = roles.clone().find_map(|role| self.trouble(role)) else { return Ok(seen) };
        if trouble == Trouble::Silent {
            tokio::time::sleep(Duration::from_millis(policy.timing.call_timeout_ms)).await;
        }
        if roles.clone().all(|role| self.trouble(role).is_some()) {
            return Err(trouble.of_read());
        }
        for route in policy.routes.iter().filter(|route| self.trouble(route.role.as_ref()).is_some()) {
            seen.routes.remove(&route.id);
            seen.owner_tags.remove(route.table());
        }
        if self.trouble(None).is_some() {
            seen.instances.clear();
        }
        seen.failed.push(trouble.of_read());
        Ok(seen)
    }

    fn unreachable(&self, operation: &str) -> ProviderError {
        self.cloud.trace.landed("ec2-cut");
        let (operation, code) = (operation.to_owned(), "Timeout".to_owned());
        let message = format!("node {} does not reach EC2", self.node);
        ProviderError { kind: ProviderErrorKind::Unreachable, operation, code, message }
    }

    async fn refused(&self, operation: &str) -> Outcome {
        self.cloud.trace.landed("ec2-refused");
        tokio::time::sleep(Duration::from_millis(20)).await;
        let message = format!("not authorized to perform: ec2:{operation}");
        Outcome::Failed { code: "UnauthorizedOperation".to_owned(), message }
    }

    /// The request was written, but the connection is cut. The kernel resends it until the client gives up and discards it.
    fn leave_to_kernel(&self, number: usize, call: &Call, timeout_ms: u64) {
        let (me, call) = (self.clone(), call.clone());
        let patience_ms = if port(Port::LateBytes) { KERNEL_RESENDS_MS } else { timeout_ms };
        tokio::spawn(async move {
            let until = Instant::now() + Duration::from_millis(patience_ms);
            while me.is_cut() {
                tokio::time::sleep(KERNEL_RESENDS_EVERY).await;
                if Instant::now() >= until {
                    return;
                }
            }
            me.cloud.trace.landed("ec2-kept-bytes");
            let arrived_ms = me.cloud.trace.now_ms();
            me.cloud.trace.with(|record| {
                // Nobody but the client has caused an effect of bytes that EC2 gets so late.
                if let Some(called) = record.calls.get_mut(number)
                    && arrived_ms > called.answers_for_until_ms
                {
                    called.answers_for_until_ms = u64::MAX;
                }
            });
            me.cloud.lands(number, &call, 1);
        });
    }

    fn is_cut(&self) -> bool {
        self.cloud.with(|inner| inner.unreachable_from.contains(&self.node))
    }
}

/// The answer of one action of EC2 while others work.
fn unavailable(operation: &str) -> ProviderError {
    let (operation, code) = (operation.to_owned(), "Unavailable".to_owned());
    let message = "The service is unavailable. Please try again shortly.".to_owned();
    ProviderError { kind: ProviderErrorKind::Failing, operation, code, message }
}

#[async_trait]
impl Provider for Handle {
    async fn observe(&self, policy: &Policy, _scope: Scope) -> Result<Observation, ProviderError> {
        if self.is_cut() {
            tokio::time::sleep(Duration::from_millis(policy.timing.call_timeout_ms)).await;
            return Err(self.unreachable("DescribeRouteTables"));
        }
        let wait_ms = self.cloud.with(|inner| inner.random.between(30, 90));
        tokio::time::sleep(Duration::from_millis(wait_ms)).await;
        let (mut seen, stale) = self.cloud.shows(policy);
        let refused = self.cloud.with(|inner| inner.refused_reads);
        if refused != RefusedReads::default() {
            self.cloud.trace.landed("ec2-reads-refused");
        }
        if refused.routes {
            seen.routes.clear();
            seen.owner_tags.clear();
            seen.failed.push(unavailable("DescribeRouteTables"));
        } else if !stale {
            self.cloud.with(|inner| inner.unread_edits.clear());
        }
        if refused.instances {
            seen.instances.clear();
            seen.failed.push(unavailable("DescribeInstances"));
        }
        if let Some(gateway) = refused.zone_of.and_then(|node| policy.gateway_of_node(node)) {
            seen.instances.remove(&gateway.id);
            seen.failed.push(unavailable("DescribeInstances"));
        }
        if refused.routes && refused.instances {
            return Err(unavailable("DescribeRouteTables"));
        }
        if stale {
            self.cloud.trace.landed("ec2-stale");
        }
        self.without_outage(policy, seen).await
    }

    async fn mutate(&self, call: &Call, timeout_ms: u64) -> Outcome {
        if is_move(call) && !self.bucket(call.role.as_ref(), Bucket::take) {
            return Outcome::not_sent(NotSentCause::RateLimited, "no token is left");
        }
        let first = self.send(call, timeout_ms);
        if port(Port::TimeoutIsFailure) {
            // This ends at the same moment as the control loop's own timeout. The loop looks at the outcome first.
            let answered = tokio::time::timeout(Duration::from_millis(timeout_ms), first).await;
            let failed = |_| Outcome::Failed { code: "Timeout".to_owned(), message: String::new() };
            return answered.unwrap_or_else(failed);
        }
        if !port(Port::Retries) {
            return first.await;
        }
        let patience = Duration::from_millis(timeout_ms / 3);
        match tokio::time::timeout(patience, first).await {
            Ok(outcome @ Outcome::Done) => outcome,
            _ => self.send(call, timeout_ms).await,
        }
    }

    async fn write_owner_tag(&self, write: &TagWrite) -> WriteResult {
        if self.is_cut() || self.trouble(write.role.as_ref()).is_some() {
            return std::future::pending().await;
        }
        tokio::time::sleep(TAG_WRITE_TAKES).await;
        self.cloud.write_owner_tag(self.node, write)
    }

    async fn dry_run_restart(&self, _: &InstanceId, _: Option<&Role>) -> Result<(), String> {
        if self.is_cut() {
            return std::future::pending().await;
        }
        let denied = self.cloud.with(|inner| inner.denied);
        let says = |refused: bool, action: &str| {
            let refused = refused && !denied.unforeseen && !port(Port::BlindRehearsal);
            if refused { Err(format!("{action}: UnauthorizedOperation")) } else { Ok(()) }
        };
        says(denied.stops, "ec2:StopInstances")?;
        says(denied.starts, "ec2:StartInstances")
    }

    fn allowance(&self, kind: CallKind, role: Option<&Role>, _within_ms: u64) -> u32 {
        if kind == CallKind::Route { self.bucket(role, Bucket::tokens) } else { 1 }
    }
}

const fn is_move(call: &Call) -> bool {
    matches!(call.mutation, Mutation::SetRoute { .. } | Mutation::SetAddress { .. })
}

impl Handle {
    /// Sends one request.
    async fn send(&self, call: &Call, timeout_ms: u64) -> Outcome {
        let (cloud, role) = (&self.cloud, call.role.as_ref());
        if let Some(trouble) = self.trouble(role) {
            cloud.trace.say(format!("node {} can't call {}: {trouble:?}", self.node, call.intent));
            return trouble.of_call().await;
        }
        let call_faults = cloud.with(|inner| inner.call_faults);
        let sent_ms = cloud.trace.now_ms();
        cloud.trace.say(format!("node {} calls {}: {:?}", self.node, call.intent, call.mutation));
        let number = cloud.trace.with(|record| {
            record.calls.push(described_call(self.node, self.boot, call, sent_ms, timeout_ms));
            record.calls.len() - 1
        });
        cloud.sent.notify(self.node);
        let chance = |permille| cloud.with(|inner| inner.random.chance(permille));
        if self.is_cut() {
            self.leave_to_kernel(number, call, timeout_ms);
            return std::future::pending().await;
        }
        if chance(call_faults.request_lost) {
            cloud.trace.landed("ec2-request-lost");
            return std::future::pending().await;
        }
        // The calls of an earlier leader count at EC2, and not in this client.
        let too_many =
            is_move(call) && !cloud.with(|inner| inner.buckets.entry(role.cloned()).or_default().take());
        if too_many {
            self.bucket(role, Bucket::empty);
        }
        if chance(call_faults.throttled) || too_many {
            cloud.trace.landed("ec2-throttle");
            tokio::time::sleep(Duration::from_millis(20)).await;
            let code = "RequestLimitExceeded".to_owned();
            return Outcome::Failed { code, message: "Request limit exceeded.".to_owned() };
        }
        let (denied, routes_denied_to) = cloud.with(|inner| (inner.denied, inner.routes_denied_to));
        match call.mutation {
            Mutation::SetRoute { .. } | Mutation::SetAddress { .. }
                if routes_denied_to == Some(self.node) =>
            {
                return self.refused("ReplaceRoute").await;
            }
            Mutation::Stop { .. } if denied.stops => return self.refused("StopInstances").await,
            Mutation::Start { .. } if denied.starts => return self.refused("StartInstances").await,
            _ => {}
        }
        self.carried_out(number, call, timeout_ms).await
    }

    /// EC2 has accepted the request. It takes effect and is answered, each sooner or later.
    async fn carried_out(&self, number: usize, call: &Call, timeout_ms: u64) -> Outcome {
        let cloud = &self.cloud;
        let call_faults = cloud.with(|inner| inner.call_faults);
        let chance = |permille| cloud.with(|inner| inner.random.chance(permille));
        let between = |low, high| cloud.with(|inner| inner.random.between(low, high));
        if chance(call_faults.late) {
            cloud.trace.landed("ec2-late");
            cloud.lands(number, call, timeout_ms + between(200, 8_000));
            return std::future::pending().await;
        }
        if chance(call_faults.last_moment) {
            cloud.trace.landed("ec2-last-moment");
            cloud.lands(number, call, timeout_ms - between(2, 20));
            return std::future::pending().await;
        }
        let slow = chance(call_faults.slow);
        let takes_ms = if slow { between(timeout_ms * 3 / 4, timeout_ms - 50) } else { between(60, 250) };
        let lands_ms = between(1, takes_ms - 1);
        cloud.lands(number, call, lands_ms);
        if slow {
            cloud.trace.landed("ec2-slow");
        }
        if chance(call_faults.reply_lost) {
            cloud.trace.landed("ec2-reply-lost");
            return std::future::pending().await;
        }
        if chance(call_faults.doubled) {
            cloud.trace.landed("ec2-doubled");
            cloud.lands(number, call, between(lands_ms, takes_ms - 1));
        }
        tokio::time::sleep(Duration::from_millis(takes_ms)).await;
        Outcome::Done
    }
}
