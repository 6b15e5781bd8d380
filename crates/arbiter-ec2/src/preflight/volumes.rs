//! Finds gateways whose volumes have a key. Whoever starts such an instance must be allowed to use it, unless it is the
//! default key of AWS. No dry run tests this, so an operator must know it before the gateway is stopped.

use crate::describe::{PAGE_SIZE, filter};
use crate::provider::Ec2;
use crate::rate_limit::Api;
use arbiter_core::health::{Alarm, Code};
use arbiter_core::policy::Policy;
use aws_sdk_ec2::types::Volume;

/// The most instances in one filter.
const INSTANCES_MAX: usize = 200;

impl Ec2 {
    /// One finding for each gateway that may be restarted and has such a volume. If EC2 does not answer, or the role may
    /// not ask, there is none: nothing else needs this answer.
    pub(super) async fn check_volumes(&self, policy: &Policy) -> Vec<Alarm> {
        let restarted = policy.machines().filter(|it| it.remediate && it.has_instance());
        let restarted: Vec<_> = restarted.filter(|_| policy.remediation.enabled).collect();
        let ids: Vec<_> = restarted.iter().take(INSTANCES_MAX).map(|it| it.instance.0.clone()).collect();
        if ids.is_empty() {
            return Vec::new();
        }
        let of_gateways = filter("attachment.instance-id", &ids);
        let pages = self.pages(Api::DescribeVolumes, |token| async {
            let page = self.client.describe_volumes().filters(of_gateways.clone()).max_results(PAGE_SIZE);
            let page = page.set_next_token(token).send().await?;
            Ok((page.volumes.unwrap_or_default(), page.next_token))
        });
        let volumes = pages.await.unwrap_or_default();
        let found = restarted.into_iter().filter_map(|gateway| {
            let of_it = |volume: &&Volume| {
                volume.attachments().iter().any(|it| it.instance_id() == Some(gateway.instance.as_str()))
            };
            let encrypted = volumes.iter().filter(of_it).find(|volume| volume.encrypted() == Some(true))?;
            let volume = encrypted.volume_id().unwrap_or_default();
            let key = encrypted.kms_key_id().unwrap_or("a key that EC2 does not name");
            let detail = format!("instance {}, volume {volume}: {key}", gateway.instance);
            Some(Alarm::new(Code::VolumeKey, &gateway.id, detail))
        });
        found.collect()
    }
}
