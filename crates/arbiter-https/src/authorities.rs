//! Whom this host trusts.

use crate::errors::error_chain;
use rustls::{ClientConfig, RootCertStore};
use std::sync::Arc;

/// The certificate authorities of this host. Without any (a bare container) endpoints without TLS must still work.
pub fn authorities() -> RootCertStore {
    let mut authorities = RootCertStore::empty();
    authorities.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    if authorities.is_empty() {
        tracing::warn!(
            "this host has no certificate authorities, so no https endpoint can be reached: install ca-certificates"
        );
    }
    authorities
}

pub fn client_tls(authorities: &RootCertStore) -> Result<ClientConfig, String> {
    #[expect(
        deprecated,
        reason = "ring has no post-quantum key exchange, and the provider that has one needs cmake"
    )]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let config = config.map_err(|err| error_chain(&err))?;
    Ok(config.with_root_certificates(authorities.clone()).with_no_client_auth())
}
