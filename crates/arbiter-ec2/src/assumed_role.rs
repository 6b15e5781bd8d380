//! The credentials of a role in another account.

use crate::credentials::{RenewedCredentials, SESSION};
use arbiter_control::provider::{ProviderError, ProviderErrorKind};
use arbiter_core::command::is_denial;
use arbiter_core::policy::Role;
use arbiter_https::error_chain;
use aws_config::SdkConfig;
use aws_config::sts::AssumeRoleProvider;
use aws_credential_types::Credentials;
use aws_credential_types::provider::ProvideCredentials;
use aws_credential_types::provider::error::CredentialsError;
use futures::FutureExt as _;

/// The name of the sessions in CloudTrail.
const SESSION_NAME: &str = "route-arbiter";

#[derive(Debug, Clone)]
pub(crate) struct AssumedRole {
    pub role: Role,
    pub credentials: RenewedCredentials,
}

impl AssumedRole {
    /// `config` has the node's own credentials.
    pub fn new(role: Role, config: SdkConfig) -> Self {
        let (assumed, of_node) = (role.clone(), config.clone());
        let fetch = move || assume(assumed.clone(), of_node.clone()).boxed();
        Self { role, credentials: RenewedCredentials::new(fetch, config) }
    }
}

/// The configuration limits its time like that of a read.
async fn assume(role: Role, config: SdkConfig) -> Result<Credentials, ProviderError> {
    let mut sts = AssumeRoleProvider::builder(&role.arn)
        .configure(&config)
        .session_name(SESSION_NAME)
        .session_length(SESSION);
    if let Some(id) = &role.external_id {
        sts = sts.external_id(id);
    }
    sts.build().await.provide_credentials().await.map_err(|error| refusal(&error))
}

/// The message of a denial names the caller and the request. It is left out, so that the same problem on all nodes is one finding.
fn refusal(error: &CredentialsError) -> ProviderError {
    let said = error_chain(error);
    let (kind, code, message) =
        match said.split(|c: char| !c.is_ascii_alphabetic()).find(|word| is_denial(word)) {
            Some(code) => {
                (ProviderErrorKind::Denied, code, "STS does not let this node assume the role".to_owned())
            }
            None => {
                (ProviderErrorKind::Unreachable, "NoCredentials", format!("STS gives no credentials: {said}"))
            }
        };
    ProviderError { kind, operation: Role::ASSUME.to_owned(), code: code.to_owned(), message }
}
