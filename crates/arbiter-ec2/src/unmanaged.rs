//! Finds the routes that point at a gateway although the policy does not name them. No regular read shows the other tables of a VPC.

use crate::provider::Ec2;
use arbiter_control::provider::ProviderError;
use arbiter_core::doctor::judge_unmanaged_routes;
use arbiter_core::health::Alarm;
use arbiter_core::policy::Policy;
use arbiter_core::route_table::Tables;
use aws_sdk_ec2::types::NetworkInterface;
use futures::future::BoxFuture;
use std::collections::BTreeSet;

impl Ec2 {
    /// One finding for each gateway that has such routes.
    ///
    /// # Errors
    /// EC2 refuses a read, or gives no complete answer.
    pub fn unmanaged_routes<'a>(
        &'a self,
        policy: &'a Policy,
    ) -> BoxFuture<'a, Result<Vec<Alarm>, ProviderError>> {
        Box::pin(async move {
            let mut findings = Vec::new();
            for (account, part) in self.parts(policy) {
                let tables = account.tables_beside_gateways(&part).await?;
                findings.extend(
                    part.gateways.iter().filter_map(|it| judge_unmanaged_routes(policy, it, &tables)),
                );
            }
            Ok(findings)
        })
    }

    async fn tables_beside_gateways(&self, policy: &Policy) -> Result<Tables, ProviderError> {
        let ids = policy.gateways.iter().map(|gateway| gateway.interface.clone()).collect();
        let interfaces = self.interfaces(&ids).await.complete()?;
        let vpcs: BTreeSet<&str> = interfaces.iter().filter_map(NetworkInterface::vpc_id).collect();

        let mut tables = Tables::new();
        for vpc in vpcs {
            tables.extend(self.tables_in(Some(vpc)).await?.into_iter().map(|table| (table.id, table.routes)));
        }
        Ok(tables)
    }
}
