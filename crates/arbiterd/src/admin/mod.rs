//! The gRPC service `Admin` for operators. Any node answers, and forwards the request to the leader if that is needed.

mod author;
mod doctor;
mod drill;
pub(crate) mod events;
mod explain;
mod following;
pub(crate) mod forward;
mod handover;
mod long_work;
pub(crate) mod member_change;
mod members;
mod missing;
mod notify;
pub(crate) mod operation;
mod pauses;
mod prepared;
mod preview;
mod reads;
mod secrets;
pub(crate) mod status;

use crate::access::Access;
use crate::admin::author::SignedPreview;
use crate::admin::forward::Peers;
use crate::admin::long_work::LongWork;
use crate::admin::missing::LocalFeatures;
pub(crate) use crate::admin::operation::read as read_operation;
use crate::admin::operation::{NAME_LIMIT, Prepared};
use crate::notify::Notifications;
use crate::own_alarms::OwnAlarms;
use crate::preflight::Preflight;
use crate::rights::{author, author_name, from_person};
use arbiter_config::LocalConfig;
use arbiter_control::{AskError, Control, Snapshot};
use arbiter_core::command::{Applied, Operation};
use arbiter_core::ids::{LogIndex, NodeId};
use arbiter_proto::v1;
use arbiter_proto::v1::admin_server::Admin;
use arbiter_proto::v1::operate_request::Operation as Wire;
use arbiter_raft::{NotConfirmed, RaftNode, Standing};
use arbiter_web::day::Diary;
use std::sync::Arc;
use std::time::Duration;
use tonic::{Request, Response, Status};

/// How long a majority may take to confirm the leadership for a read: a few round trips.
const CONFIRM_TIMEOUT: Duration = Duration::from_millis(800);

/// How many snapshots to request until one includes the confirmed index. Normally the second one does.
const SNAPSHOTS_MAX: usize = 16;

pub(crate) struct AdminService {
    me: String,
    features: LocalFeatures,
    access: Arc<Access>,
    control: Control,
    raft: RaftNode,
    peers: Peers,
    own_alarms: OwnAlarms,
    examination: Arc<Preflight>,
    notifications: Arc<Notifications>,
    diary: Diary,
    /// Reads the policies that operators apply.
    changes: LongWork,
    previews: LongWork,
}

impl AdminService {
    /// It uses the same parts of the node as notifications do.
    pub fn new(
        local: &LocalConfig,
        access: Arc<Access>,
        examination: Arc<Preflight>,
        notifications: Arc<Notifications>,
        diary: Diary,
    ) -> Self {
        Self {
            me: local.name.clone(),
            features: LocalFeatures::of(local),
            access,
            control: notifications.control.clone(),
            raft: notifications.raft.clone(),
            peers: notifications.peers.clone(),
            own_alarms: notifications.own_alarms.clone(),
            examination,
            notifications,
            diary,
            changes: LongWork::new(),
            previews: LongWork::new(),
        }
    }

    /// The leader, if it is another node and this request may be forwarded to it.
    fn other_leader(&self, asking: &v1::Asking) -> Option<NodeId> {
        let view = self.raft.view();
        let view = view.borrow();
        if asking.stale || asking.forwarded || view.leads() || self.raft.is_left_behind() {
            return None;
        }
        view.leader.filter(|leader| *leader != view.id)
    }

    /// This node's view, and whether a majority has confirmed it.
    async fn snapshot(
        &self,
        asking: &v1::Asking,
        not_asked: Option<String>,
    ) -> Result<(Snapshot, v1::Answered), Status> {
        let confirmed = if asking.stale {
            Err("the node's own view was requested".to_owned())
        } else {
            self.raft.confirm_leadership(CONFIRM_TIMEOUT).await.map_err(|error| match error {
                NotConfirmed::NotLeader { leader: None } => self.no_leader().message().to_owned(),
                other => other.to_string(),
            })
        };
        let mut snapshot =
            self.snapshot_at_least(confirmed.as_ref().map_or(LogIndex(0), |index| *index)).await?;
        self.own_alarms.add_to(&mut snapshot);
        let because = self.not_joined().or(not_asked).or_else(|| confirmed.as_ref().err().cloned());
        let answered = v1::Answered {
            by: self.me.clone(),
            cluster: self.raft.cluster_name().to_owned(),
            linearizable: confirmed.is_ok(),
            stale_because: if confirmed.is_ok() { String::new() } else { because.unwrap_or_default() },
            wall_ms: snapshot.wall_ms.0,
            applied: snapshot.state.applied.index.0,
        };
        Ok((snapshot, answered))
    }

    /// A snapshot of the control loop that includes log entry `index`. The loop processes entries a moment after Raft has
    /// applied them.
    async fn snapshot_at_least(&self, index: LogIndex) -> Result<Snapshot, Status> {
        let mut snapshot = self.control.snapshot().await.map_err(unavailable)?;
        for _ in 0..SNAPSHOTS_MAX {
            if snapshot.state.applied.index >= index {
                return Ok(snapshot);
            }
            snapshot = self.control.snapshot().await.map_err(unavailable)?;
        }
        Err(Status::unavailable("the control loop has not processed the newest log entries yet"))
    }

    /// Fails, and changes nothing, unless a majority confirms this leader. Without this check a command could stay in the
    /// leader's log, neither committed nor refused.
    async fn require_majority(&self) -> Result<(), Status> {
        self.raft.confirm_leadership(CONFIRM_TIMEOUT).await.map(drop).map_err(|error| match error {
            NotConfirmed::NotLeader { .. } => self.no_leader(),
            NotConfirmed::NoQuorum(_) => Status::unavailable(format!("{error}; nothing was done")),
        })
    }

    /// Why this node is not a member yet; `None` if it is one.
    fn not_joined(&self) -> Option<String> {
        match &self.raft.view().borrow().standing {
            Standing::Member => None,
            Standing::Waiting { obstacle, .. } => Some(format!("the cluster is not formed yet: {obstacle}")),
            Standing::Founding { missing } if missing.is_empty() => {
                Some("the cluster is being formed".to_owned())
            }
            Standing::Founding { missing } => {
                Some(format!("the cluster is not formed yet. Missing: {missing}"))
            }
            Standing::Refused { reason } => Some(reason.clone()),
        }
    }

    /// The reply to an operation. `index` is the log index of the command, 0 if it is not in the log.
    fn operate_reply(&self, wall_ms: u64, known: u64, index: u64, applied: &Applied) -> v1::OperateReply {
        let refusal = match applied {
            Applied::Refused(refusal) => refusal.to_string(),
            _ => String::new(),
        };
        v1::OperateReply {
            answered: Some(v1::Answered {
                by: self.me.clone(),
                cluster: self.raft.cluster_name().to_owned(),
                linearizable: true,
                stale_because: String::new(),
                wall_ms,
                applied: known,
            }),
            index,
            accepted: refusal.is_empty(),
            refusal,
            ..v1::OperateReply::default()
        }
    }

    /// The error if there is no leader to ask.
    fn no_leader(&self) -> Status {
        let reason = self.not_joined().unwrap_or_else(|| {
            "no leader is known: a majority of the nodes must run and reach each other".to_owned()
        });
        Status::unavailable(reason)
    }
}

fn unavailable(error: AskError) -> Status {
    match error {
        AskError::Unknown(message) => Status::deadline_exceeded(message),
        AskError::Refused(message) => Status::failed_precondition(message),
        other => Status::unavailable(other.to_string()),
    }
}

fn is_confirmed(answered: Option<&v1::Answered>) -> bool {
    answered.is_some_and(|answered| answered.linearizable)
}

fn forwarded(asking: Option<v1::Asking>) -> Option<v1::Asking> {
    Some(v1::Asking { forwarded: true, ..asking.unwrap_or_default() })
}

#[tonic::async_trait]
impl Admin for AdminService {
    async fn status(&self, request: Request<v1::StatusRequest>) -> Result<Response<v1::StatusReply>, Status> {
        let request = from_person(request, |it| it.asking)?;
        let is_settled =
            |reply: &v1::StatusReply| is_confirmed(reply.answered.as_ref()) && !reply.leader.is_empty();
        self.across_election(request.asking, || self.read_status(request), is_settled).await
    }

    async fn history(
        &self,
        request: Request<v1::HistoryRequest>,
    ) -> Result<Response<v1::HistoryReply>, Status> {
        let request = from_person(request, |it| it.asking)?;
        let is_settled = |reply: &v1::HistoryReply| is_confirmed(reply.answered.as_ref());
        self.across_election(request.asking, || self.read_history(&request), is_settled).await
    }

    async fn explain(
        &self,
        request: Request<v1::ExplainRequest>,
    ) -> Result<Response<v1::ExplainReply>, Status> {
        let request = from_person(request, |it| it.asking)?;
        let is_settled = |reply: &v1::ExplainReply| is_confirmed(reply.answered.as_ref());
        self.across_election(request.asking, || self.read_explain(&request), is_settled).await
    }

    async fn operate(
        &self,
        request: Request<v1::OperateRequest>,
    ) -> Result<Response<v1::OperateReply>, Status> {
        let by = author(&request)?;
        let request = v1::OperateRequest { by, ..from_person(request, |it| it.asking)? };
        let asking = v1::Asking { stale: false, ..request.asking.unwrap_or_default() };
        if let Some(leader) = self.other_leader(&asking) {
            let mut client = match request.operation {
                Some(Wire::ApplyPolicy(_)) => self.peers.patient_client(leader)?,
                _ => self.peers.client(leader)?,
            };
            let message = v1::OperateRequest { asking: forwarded(request.asking), ..request };
            return client.operate(message).await.map_err(forward::write_error);
        }
        let (id, by) = (request.request_id, request.by);
        if id.is_empty() || id.len() > NAME_LIMIT {
            return Err(Status::invalid_argument(format!(
                "`request_id` is required, and must not be longer than {NAME_LIMIT} bytes"
            )));
        }
        self.check_author(&by)?;
        if member_change::is_change(request.operation.as_ref()) {
            self.require_majority().await?;
            return self.change_members(request.operation, by).await;
        }
        let Prepared { operation, terms, state, .. } = self.prepare(request.operation, &self.changes).await?;
        // A request that is repeated has been judged already.
        let is_judged = terms.is_some() || arbiter_maintenance::is_judged(&operation);
        let operation = if is_judged && !state.requests.contains(&id) {
            let snapshot = self.snapshot_at_least(state.applied.index).await?;
            let (wall_ms, known) = (snapshot.wall_ms.0, snapshot.state.applied.index.0);
            match operation::judged(&snapshot, operation, terms.clone(), &self.notifications.channels) {
                Ok(operation) => operation,
                Err(refusal) => {
                    return Ok(Response::new(self.operate_reply(
                        wall_ms,
                        known,
                        0,
                        &Applied::Refused(refusal),
                    )));
                }
            }
        } else {
            operation
        };
        // Of a repeated request, only the status knows.
        let on_trial = match &operation {
            Operation::EditPolicy(new) => !new.on_trial.is_empty(),
            _ => terms.is_some() && state.policy_edit.is_some(),
        };
        let (pauses, resumes) =
            (matches!(operation, Operation::Pause { .. }), matches!(operation, Operation::Resume));
        // Only for the texts of the reply: the result of the command does not depend on it.
        let ended = if resumes { self.control.snapshot().await.ok() } else { None };
        let answer = match self.control.operate(id, by, operation).await {
            Ok(answer) => answer,
            Err(AskError::NotLeader { .. }) => return Err(self.no_leader()),
            Err(other) => return Err(unavailable(other)),
        };
        let snapshot = self.control.snapshot().await.ok();
        if let Some(after) = &snapshot
            && terms.is_some()
        {
            self.access.delete_secrets(secrets::needless(&state, &after.state), &self.me).await;
        }
        let index = answer.entry.map_or(0, |entry| entry.index.0);
        let concerned = snapshot.as_ref().filter(|_| pauses).or(ended.as_ref());
        let pause = concerned.and_then(|snapshot| pauses::in_force(&snapshot.state));
        let (wall_ms, known) =
            snapshot.map_or((0, 0), |snapshot| (snapshot.wall_ms.0, snapshot.state.applied.index.0));
        let reply = self.operate_reply(wall_ms, known.max(index), index, &answer.applied);
        Ok(Response::new(v1::OperateReply {
            quiet: answer.quiet,
            start_to_come: answer.start_to_come.map(|gateway| gateway.0).unwrap_or_default(),
            pause,
            on_trial,
            ..reply
        }))
    }

    async fn preview(
        &self,
        request: Request<v1::PreviewRequest>,
    ) -> Result<Response<v1::PreviewReply>, Status> {
        let SignedPreview { request, caution } = SignedPreview::of(request)?;
        let mut reply = self.preview_on_leader(request).await?;
        reply.cautions.extend(caution);
        Ok(Response::new(reply))
    }

    async fn get_policy(
        &self,
        request: Request<v1::GetPolicyRequest>,
    ) -> Result<Response<v1::GetPolicyReply>, Status> {
        let request = from_person(request, |it| it.asking)?;
        let is_settled = |reply: &v1::GetPolicyReply| is_confirmed(reply.answered.as_ref());
        self.across_election(request.asking, || self.read_policy(request), is_settled).await
    }

    async fn availability(
        &self,
        request: Request<v1::AvailabilityRequest>,
    ) -> Result<Response<v1::AvailabilityReply>, Status> {
        let request = from_person(request, |it| it.asking)?;
        let is_settled = |reply: &v1::AvailabilityReply| is_confirmed(reply.answered.as_ref());
        self.across_election(request.asking, || self.read_availability(request), is_settled).await
    }

    async fn get_access(
        &self,
        request: Request<v1::GetAccessRequest>,
    ) -> Result<Response<v1::AccessReply>, Status> {
        from_person(request, |_| None)?;
        Ok(Response::new(self.access.reply()))
    }

    async fn change_access(
        &self,
        request: Request<v1::ChangeAccessRequest>,
    ) -> Result<Response<v1::AccessReply>, Status> {
        let by = author_name(&request, |it| &it.by);
        self.access.change(from_person(request, |_| None)?.change, by).await.map(Response::new)
    }

    async fn doctor(&self, request: Request<v1::DoctorRequest>) -> Result<Response<v1::DoctorReply>, Status> {
        self.examine(from_person(request, |it| it.asking)?).await.map(Response::new)
    }

    async fn test_notification(
        &self,
        request: Request<v1::TestNotificationRequest>,
    ) -> Result<Response<v1::TestNotificationReply>, Status> {
        let request = from_person(request, |it| it.asking)?;
        let asking = v1::Asking { stale: false, ..request.asking.unwrap_or_default() };
        if let Some(leader) = self.other_leader(&asking) {
            let message = v1::TestNotificationRequest { asking: forwarded(request.asking), ..request };
            let sent = self.peers.patient_client(leader)?.test_notification(message).await;
            return sent.map_err(forward::write_error);
        }
        let (snapshot, answered) = self.snapshot(&asking, None).await?;
        if snapshot.epoch.is_none() || !answered.linearizable {
            return Err(self.no_leader());
        }
        let reply = self.test_receiver(&snapshot, &request.receiver).await?;
        Ok(Response::new(v1::TestNotificationReply { answered: Some(answered), ..reply }))
    }

    async fn hand_over(
        &self,
        request: Request<v1::HandOverRequest>,
    ) -> Result<Response<v1::HandOverReply>, Status> {
        let by = author_name(&request, |it| &it.by);
        let request = v1::HandOverRequest { by, ..from_person(request, |it| it.asking)? };
        let asking = v1::Asking { stale: false, ..request.asking.unwrap_or_default() };
        if let Some(leader) = self.other_leader(&asking) {
            let message = v1::HandOverRequest { asking: forwarded(request.asking), ..request };
            return self.peers.client(leader)?.hand_over(message).await.map_err(forward::write_error);
        }
        self.require_majority().await?;
        self.check_author(&request.by)?;
        let snapshot = self.control.snapshot().await.map_err(unavailable)?;
        let policy = &snapshot.state.policy;
        let to = member_change::node_of(policy, &request.to)?;
        if to.id != snapshot.me || snapshot.view.leader != Some(snapshot.me) {
            self.transfer_leadership(&snapshot, to.id, request.by).await?;
        }
        let answered = v1::Answered {
            by: self.me.clone(),
            cluster: self.raft.cluster_name().to_owned(),
            linearizable: false,
            stale_because: "this node has just transferred the leadership".to_owned(),
            wall_ms: snapshot.wall_ms.0,
            applied: snapshot.state.applied.index.0,
        };
        Ok(Response::new(v1::HandOverReply { answered: Some(answered) }))
    }
}
