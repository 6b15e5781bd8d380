//! Sends requests to the nodes, as `arbiterctl` does.

use super::{ALL, Cluster, LOOK_EVERY, Node, PATIENCE, Person, WITNESS, node_named};
use arbiter_proto::v1;
use arbiter_proto::v1::operate_request::Operation;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::time::Instant;
use tonic::{Code, Status};

/// Repeats a request until a majority has confirmed the answer; after the time limit, returns the last one. A busy machine can cause
/// an election at any time, and then no node knows a leader for a moment. A node may also refuse a request because of its rate limit.
///
/// An operation must have the same request id each time, so that one whose outcome is unknown takes effect only once.
pub async fn confirmed<T>(
    ask: impl AsyncFn() -> Result<T, Status>,
    answered: impl Fn(&T) -> Option<&v1::Answered>,
) -> Result<T, Status> {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let answer = ask().await;
        let is_final = match &answer {
            Ok(reply) => answered(reply).is_some_and(|answered| answered.linearizable),
            Err(error) => {
                !matches!(error.code(), Code::Unavailable | Code::DeadlineExceeded | Code::ResourceExhausted)
            }
        };
        if is_final || Instant::now() >= deadline {
            return answer;
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// A request id that no other operation has.
fn new_request_id() -> String {
    static REQUESTS: AtomicU64 = AtomicU64::new(0);
    format!("request-{}", REQUESTS.fetch_add(1, Ordering::Relaxed))
}

fn reading(stale: bool) -> Option<v1::Asking> {
    Some(v1::Asking { stale, forwarded: false })
}

impl Cluster {
    fn client(&self, member: Node) -> v1::admin_client::AdminClient<tonic::transport::Channel> {
        self.clients[&member].clone()
    }

    pub async fn status(&self, member: Node, stale: bool) -> Result<v1::StatusReply, Status> {
        let request = v1::StatusRequest { asking: reading(stale) };
        Ok(self.client(member).status(request).await?.into_inner())
    }

    /// The status that a majority has confirmed.
    pub async fn confirmed_status(&self, member: Node) -> v1::StatusReply {
        let ask = async || self.status(member, false).await;
        confirmed(ask, |reply| reply.answered.as_ref()).await.unwrap()
    }

    /// The newest 1,000 events that a majority has.
    pub async fn history(&self, member: Node) -> Result<Vec<v1::Event>, Status> {
        let ask = async || self.send_history(member, false).await;
        Ok(confirmed(ask, |reply| reply.answered.as_ref()).await?.events)
    }

    /// The same, as this node has them. A follower gets an entry a moment after the leader has answered.
    pub async fn own_history(&self, member: Node) -> Result<Vec<v1::Event>, Status> {
        Ok(self.send_history(member, true).await?.events)
    }

    async fn send_history(&self, member: Node, stale: bool) -> Result<v1::HistoryReply, Status> {
        let asking = reading(stale);
        let request = v1::HistoryRequest { asking, limit: 1_000, ..v1::HistoryRequest::default() };
        Ok(self.client(member).history(request).await?.into_inner())
    }

    pub async fn explain(&self, member: Node, route: &str) -> Result<v1::ExplainReply, Status> {
        let request = v1::ExplainRequest { asking: reading(false), route: route.to_owned() };
        let ask = async || Ok(self.client(member).explain(request.clone()).await?.into_inner());
        confirmed(ask, |reply| reply.answered.as_ref()).await
    }

    /// The same, whether or not a majority confirms it.
    pub async fn explain_as_is(&self, member: Node, route: &str) -> Result<v1::ExplainReply, Status> {
        let request = v1::ExplainRequest { asking: reading(false), route: route.to_owned() };
        Ok(self.client(member).explain(request).await?.into_inner())
    }

    pub async fn doctor(&self, member: Node, stale: bool) -> Result<v1::DoctorReply, Status> {
        let request = v1::DoctorRequest { asking: reading(stale), own: false };
        let ask = async || Ok(self.client(member).doctor(request).await?.into_inner());
        if stale { ask().await } else { confirmed(ask, |reply| reply.answered.as_ref()).await }
    }

    pub async fn policy(&self, member: Node) -> (u64, String) {
        let request = v1::GetPolicyRequest { asking: reading(false), ..Default::default() };
        let ask = async || Ok(self.client(member).get_policy(request).await?.into_inner());
        let reply = confirmed(ask, |reply| reply.answered.as_ref()).await.unwrap();
        assert!(reply.answered.unwrap().linearizable);
        (reply.version, reply.toml)
    }

    pub async fn hand_over(&self, member: Node, to: &str) -> Result<(), Status> {
        let request =
            v1::HandOverRequest { asking: reading(false), to: to.to_owned(), by: "anna".to_owned() };
        self.client(member).hand_over(request).await.map(drop)
    }

    /// Transfers the leadership to a node, and returns the status once its epoch has begun. On a busy machine the transfer can
    /// fail, or the new leader loses the leadership before that: then it tries again.
    pub async fn until_led_by(&mut self, asked: Node, to: Node) -> v1::StatusReply {
        let before = self.until_status(asked, "a leader", |status| !status.leader.is_empty()).await;
        if before.leader == to.name() {
            return before;
        }
        self.until(&format!("{to} leads, with a new epoch"), async |cluster| {
            let status = cluster.status(asked, false).await.ok()?;
            if status.leader != to.name() {
                // The next status shows whether it worked.
                let _ = cluster.hand_over(asked, to.name()).await;
                return None;
            }
            (status.epoch > before.epoch).then_some(status)
        })
        .await
    }

    /// Sends an operation once. Without a leader, the answer is an error.
    pub async fn operate(&self, member: Node, operation: Operation) -> Result<v1::OperateReply, Status> {
        self.send(member, &new_request_id(), Some(operation)).await
    }

    /// Sends an operation until a leader has accepted or refused it.
    pub async fn decided(&self, member: Node, operation: Operation) -> Result<v1::OperateReply, Status> {
        self.decided_as(member, &new_request_id(), Some(operation)).await
    }

    /// The same with a request id of the test.
    pub async fn decided_as(
        &self,
        member: Node,
        request_id: &str,
        operation: Option<Operation>,
    ) -> Result<v1::OperateReply, Status> {
        let ask = async || self.send(member, request_id, operation.clone()).await;
        confirmed(ask, |reply| reply.answered.as_ref()).await
    }

    async fn send(
        &self,
        member: Node,
        request_id: &str,
        operation: Option<Operation>,
    ) -> Result<v1::OperateReply, Status> {
        let request = v1::OperateRequest {
            asking: reading(false),
            request_id: request_id.to_owned(),
            by: "anna".to_owned(),
            operation,
        };
        Ok(self.client(member).operate(request).await?.into_inner())
    }

    /// The preview of an operation.
    pub async fn preview(&self, member: Node, operation: Operation) -> Result<v1::PreviewReply, Status> {
        let operation = v1::OperateRequest { operation: Some(operation), ..v1::OperateRequest::default() };
        self.preview_change(member, v1::preview_request::Change::Operate(operation)).await
    }

    pub async fn preview_change(
        &self,
        member: Node,
        change: v1::preview_request::Change,
    ) -> Result<v1::PreviewReply, Status> {
        let request = v1::PreviewRequest { asking: reading(false), change: Some(change) };
        let ask = async || Ok(self.client(member).preview(request.clone()).await?.into_inner());
        confirmed(ask, |reply| reply.answered.as_ref()).await
    }

    /// Sends an operation until a leader has decided, and fails unless it is accepted.
    pub async fn accepted(&self, member: Node, operation: Operation) -> v1::OperateReply {
        let answer = self.decided(member, operation.clone()).await;
        let reply = answer.unwrap_or_else(|error| panic!("{operation:?}: {error}"));
        assert!(reply.accepted && reply.refusal.is_empty(), "{operation:?}: {reply:?}");
        reply
    }

    /// Waits until `member` returns a linearizable status for which `wanted` is true.
    pub async fn until_status(
        &mut self,
        member: Node,
        what: &str,
        wanted: impl Fn(&v1::StatusReply) -> bool,
    ) -> v1::StatusReply {
        let mut newest = None;
        let seen = self.until(what, async |cluster| {
            let status = cluster.status(member, false).await;
            let seen =
                status.as_ref().ok().filter(|status| is_linearizable(status) && wanted(status)).cloned();
            newest = Some(status);
            seen
        });
        // If it fails, print the last status before the logs.
        let seen = std::panic::AssertUnwindSafe(seen);
        match futures::FutureExt::catch_unwind(seen).await {
            Ok(seen) => seen,
            Err(panic) => {
                eprintln!("--- the newest answer of {member}: {newest:#?}");
                std::panic::resume_unwind(panic)
            }
        }
    }

    /// Waits until the history has an event `advised`, in observe mode.
    pub async fn until_advised(&mut self) -> v1::Event {
        self.until("advice in the history", async |cluster| {
            let history = cluster.history(WITNESS).await.ok()?;
            history.into_iter().find(|event| event.kind == "advised")
        })
        .await
    }

    /// Admits the new disk of a node, and waits until it has the log.
    pub async fn replace_disk(&mut self, admin: &Person, member: Node) {
        let line = format!("member replace {member} --yes");
        self.until("the command is accepted", async |_| {
            admin.ctl(&line).await.code.filter(|code| *code == 0)
        })
        .await;
        let has_log = |it: &v1::MemberStatus| it.disk == "recorded" && it.applied > 0 && it.fresh;
        self.until_status(ALL[0], "all disks", |status| status.members.iter().all(has_log)).await;
    }

    /// Cuts the first tunnel, and waits until its route has left it.
    pub async fn fails_over(&mut self) {
        self.tunnels[0].set_silent(true).await.unwrap();
        self.until_on(ALL[1], "private-1", "tunnel-2").await;
    }

    /// Waits until all three nodes are heard.
    pub async fn until_all_heard(&mut self, member: Node) {
        self.until_status(member, "all nodes heard", |status| status.voters_heard == 3).await;
    }

    /// Waits until all three nodes send reports, all routes are at home and right, and nothing is left to do.
    pub async fn until_well(&mut self) -> v1::StatusReply {
        let at_home = |route: &v1::RouteStatus| route.right && route.committed == route.home;
        self.until_status(ALL[0], "all nodes, all routes at home", |status| {
            let waits = |alarm: &v1::Alarm| alarm.code == "new-cluster";
            status.voters_heard == 3
                && status.members.iter().all(|member| member.follows == status.leader)
                && status.routes.len() == 2
                && status.routes.iter().all(at_home)
                && status.unsettled.is_empty()
                && !status.alarms.iter().any(waits)
        })
        .await
    }

    /// Waits until a route is committed to and observed on a path.
    pub async fn until_on(&mut self, member: Node, route: &str, path: &str) -> v1::StatusReply {
        self.until_status(member, &format!("{route} on {path}"), |status| {
            let route = route_of(status, route);
            route.committed == path && route.observed == path && status.unsettled.is_empty()
        })
        .await
    }

    /// The leader, confirmed by a majority.
    pub async fn leader(&mut self) -> Node {
        let mut leader = None;
        while leader.is_none() {
            let asked = ALL.into_iter().find(|member| self.launcher.pid(*member).is_some()).unwrap();
            let status = self.until_status(asked, "a leader", |status| !status.leader.is_empty()).await;
            leader = Some(node_named(&status.leader));
        }
        leader.unwrap()
    }
}

pub fn is_linearizable(status: &v1::StatusReply) -> bool {
    status.answered.as_ref().is_some_and(|answered| answered.linearizable)
}

pub fn route_of<'a>(status: &'a v1::StatusReply, route: &str) -> &'a v1::RouteStatus {
    status.routes.iter().find(|row| row.id == route).unwrap_or_else(|| panic!("no route {route}: {status:?}"))
}

pub fn has_alarm(status: &v1::StatusReply, code: &str, subject: &str) -> bool {
    status.alarms.iter().any(|alarm| alarm.code == code && alarm.subject == subject)
}
