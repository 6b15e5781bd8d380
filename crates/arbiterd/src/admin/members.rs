//! Changes of the cluster's membership. They go directly to Raft, not through the control loop, because they must work even
//! if the loop gets no reports from a majority.

use super::member_change::{Change, read};
use super::{AdminService, unavailable};
use arbiter_control::Snapshot;
use arbiter_core::command::{Applied, EntryId, MemberStep, Refusal};
use arbiter_proto::v1;
use arbiter_proto::v1::operate_request::Operation as Wire;
use arbiter_raft::MemberError;
use tonic::{Response, Status};

impl AdminService {
    pub(super) async fn change_members(
        &self,
        operation: Option<Wire>,
        by: String,
    ) -> Result<Response<v1::OperateReply>, Status> {
        let snapshot = self.control.snapshot().await.map_err(unavailable)?;
        let (at, applied) = match read(&snapshot, &self.raft, operation)? {
            Ok(change) => self.change(&snapshot, change, &by).await?,
            Err(refusal) => (EntryId::default(), Applied::Refused(Refusal::Other(refusal))),
        };
        Ok(Response::new(self.operate_reply(snapshot.wall_ms.0, at.index.0, at.index.0, &applied)))
    }

    async fn change(
        &self,
        snapshot: &Snapshot,
        change: Change,
        by: &str,
    ) -> Result<(EntryId, Applied), Status> {
        let changed = match change {
            Change::Readmit(node, None) => self.raft.replace_disk(node, by).await,
            Change::Readmit(node, Some(address)) => self.raft.replace_at(node, address, by).await,
            Change::Step(node, MemberStep::Add, address) => self.raft.add_learner(node, &address, by).await,
            Change::Step(node, MemberStep::Promote, _) => self.raft.promote(node, by).await,
            Change::Step(node, MemberStep::Remove | MemberStep::Removed, _) => {
                self.raft.remove(node, by).await
            }
        };
        let name = |node| snapshot.state.policy.node_name(node);
        match changed {
            Ok(at) => Ok((at, Applied::Accepted)),
            Err(MemberError::NotLeader { .. }) => Err(self.no_leader()),
            Err(error @ (MemberError::NoQuorum(_) | MemberError::HandingOver)) => {
                Err(Status::unavailable(error.words(&name)))
            }
            Err(error @ MemberError::Doubt(_)) => Err(Status::deadline_exceeded(error.words(&name))),
            Err(error) => Ok((EntryId::default(), Applied::Refused(Refusal::Other(error.words(&name))))),
        }
    }
}
