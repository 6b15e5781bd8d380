//! Other accounts. Each has a client of its own, with its own credentials and rate limits. So one that fails delays no call in another one.

use crate::assumed_role::AssumedRole;
use crate::provider::Ec2;
use arbiter_control::provider::{Observation, ProviderError, Scope};
use arbiter_core::policy::{Gateway, Policy, Role};
use std::borrow::Cow;
use std::ops::Deref;
use std::sync::{Arc, PoisonError};

/// The client of one account.
#[derive(Debug)]
pub enum Account<'a> {
    Own(&'a Ec2),
    Other(Arc<Ec2>),
}

impl Deref for Account<'_> {
    type Target = Ec2;

    fn deref(&self) -> &Ec2 {
        match self {
            Self::Own(ec2) => ec2,
            Self::Other(ec2) => ec2,
        }
    }
}

impl Ec2 {
    /// The client that uses this role, or the node's own credentials.
    pub fn account(&self, role: Option<&Role>) -> Account<'_> {
        let Some(role) = role else { return Account::Own(self) };
        let mut others = self.others.lock().unwrap_or_else(PoisonError::into_inner);
        let client = others.entry(role.clone()).or_insert_with(|| {
            let assumed = AssumedRole::new(role.clone(), self.config.clone());
            let (settings, endpoint) = (self.settings.clone(), self.endpoint.clone());
            let mut client =
                Self::with_credentials(&self.config, assumed.credentials.clone(), settings, endpoint);
            client.assumed = Some(assumed);
            Arc::new(client)
        });
        Account::Other(Arc::clone(client))
    }

    /// Each account with its own routes and gateways, the node's own account first.
    pub(crate) fn parts<'a>(&'a self, policy: &'a Policy) -> Vec<(Account<'a>, Cow<'a, Policy>)> {
        let roles = policy.roles();
        if roles.is_empty() {
            return vec![(Account::Own(self), Cow::Borrowed(policy))];
        }
        let part = |role: Option<&Role>| {
            let part = Policy {
                routes: policy.routes.iter().filter(|it| it.role.as_ref() == role).cloned().collect(),
                selections: policy
                    .selections
                    .iter()
                    .filter(|it| it.route.role.as_ref() == role)
                    .cloned()
                    .collect(),
                gateways: policy.gateways.iter().filter(|it| it.role.as_ref() == role).cloned().collect(),
                restartable_witnesses: if role.is_none() {
                    policy.restartable_witnesses.clone()
                } else {
                    Vec::new()
                },
                paths: policy.paths.clone(),
                timing: policy.timing.clone(),
                remediation: policy.remediation.clone(),
                ..Policy::default()
            };
            (self.account(role), Cow::Owned(part))
        };
        std::iter::once(None).chain(roles.into_iter().map(Some)).map(part).collect()
    }

    /// Reads all accounts at once.
    ///
    /// # Errors
    /// None of them has shown anything.
    pub(crate) async fn read_accounts(
        &self,
        policy: &Policy,
        scope: Scope,
    ) -> Result<Observation, ProviderError> {
        let roles = policy.roles();
        self.others.lock().unwrap_or_else(PoisonError::into_inner).retain(|role, _| roles.contains(role));
        let mut reads = Vec::new();
        for (account, part) in self.parts(policy) {
            // A read without a request must not count as an answer of EC2.
            if !part.routes.is_empty()
                || scope == Scope::All
                    && (!part.gateways.is_empty() || part.machines().any(Gateway::has_instance))
            {
                reads.push(async move { account.read_account(&part, scope).await });
            }
        }
        let reads = futures::future::join_all(reads).await;
        if let Some(Err(failure)) = reads.first().filter(|_| reads.iter().all(Result::is_err)) {
            return Err(failure.clone());
        }
        let mut all = Observation::default();
        for read in reads {
            let read = read
                .unwrap_or_else(|failure| Observation { failed: vec![failure], ..Observation::default() });
            all.routes.extend(read.routes);
            all.owner_tags.extend(read.owner_tags);
            all.instances.extend(read.instances);
            all.problems.extend(read.problems);
            all.failed.extend(read.failed);
        }
        Ok(all)
    }

    /// Errors of another account name its role.
    async fn read_account(&self, part: &Policy, scope: Scope) -> Result<Observation, ProviderError> {
        let read = self.read(part, scope, &self.memory);
        let Some(assumed) = &self.assumed else { return read.await.map(|(seen, _)| seen) };
        let named = |failure: ProviderError| ProviderError {
            operation: format!("{} ({})", failure.operation, assumed.role.arn),
            ..failure
        };
        assumed.credentials.get().await.map_err(named)?;
        let (mut seen, _) = read.await.map_err(named)?;
        // People must learn of a failed renewal while the old credentials still work.
        seen.failed = seen.failed.into_iter().chain(assumed.credentials.failure()).map(named).collect();
        Ok(seen)
    }
}
