//! The steps that a change and its preview share, so that the leader answers both alike.

use super::long_work::LongWork;
use super::operation::{self, NAME_LIMIT, Prepared};
use super::{AdminService, unavailable};
use arbiter_core::command::Operation;
use arbiter_core::policy::Gateway;
use arbiter_proto::v1::operate_request::Operation as Wire;
use std::sync::Arc;
use tonic::Status;

impl AdminService {
    /// Refuses an author whose name does not fit into the log, or who has lost access.
    pub(super) fn check_author(&self, by: &str) -> Result<(), Status> {
        if by.len() > NAME_LIMIT {
            return Err(Status::invalid_argument(format!("`by` must not be longer than {NAME_LIMIT} bytes")));
        }
        self.access.require_not_revoked(by)
    }

    /// For all operations but changes of the membership. `work` reads a policy.
    pub(super) async fn prepare(&self, asked: Option<Wire>, work: &LongWork) -> Result<Prepared, Status> {
        let terms = operation::terms(asked.as_ref());
        let operation = match asked {
            policy @ Some(Wire::ApplyPolicy(_)) => work.run(|| operation::read(policy)).await??,
            other => operation::read(other)?,
        };
        self.require_majority().await?;

        let state = Arc::clone(&self.raft.state().borrow());
        let operation = operation::fitted_to(operation, &state);
        operation::check_cluster_name(&operation, self.raft.cluster_name())?;
        let (operation, cautions) = self.own_alarms.tables.complete(operation, &state).await;

        self.check_replacement(&operation).await?;
        operation::check_ids(&operation, terms.as_ref(), &state, self.examination.ec2().as_deref()).await?;
        Ok(Prepared { operation, terms, cautions, state })
    }

    /// Refuses to replace a gateway by an instance or interface that EC2 does not have: a typo would cost the gateway its routes.
    async fn check_replacement(&self, operation: &Operation) -> Result<(), Status> {
        let Operation::ReplaceGateway { gateway, instance, interface } = operation else { return Ok(()) };
        let snapshot = self.control.snapshot().await.map_err(unavailable)?;
        // If the policy does not have the gateway, `apply` refuses the operation with a better message.
        let Some(present) = snapshot.state.policy.gateway(gateway) else { return Ok(()) };
        let (instance, interface) = (instance.clone(), interface.clone());
        let lacking = self.examination.lacks(&Gateway { instance, interface, ..present.clone() }).await;
        lacking
            .map_or(Ok(()), |what| Err(Status::failed_precondition(format!("{what}; nothing was changed"))))
    }
}
