//! The certificate for connections: from the flags, else from the environment.

use crate::cli::Global;
use crate::environment::Environment;
use crate::exit::Exit;
use crate::failure::Failure;
use arbiter_config::is_loopback;
use arbiter_tls::{Credentials, Files, Holder};

/// The operator's credentials. `None` if no files are given: connections then have no encryption and no authentication.
pub(crate) fn credentials(
    global: &Global,
    environment: &Environment,
) -> Result<Option<Credentials>, Failure> {
    let ca = global.ca.as_ref().or(environment.ca.as_ref());
    let certificate = global.certificate.as_ref().or(environment.certificate.as_ref());
    let key = global.key.as_ref().or(environment.key.as_ref());
    let (ca, certificate, key) = match (ca, certificate, key) {
        (None, None, None) => return Ok(None),
        (Some(ca), Some(certificate), Some(key)) => (ca.clone(), certificate.clone(), key.clone()),
        _ => {
            return Err(Failure::new(
                Exit::Usage,
                "TLS needs an authority, a certificate and its key, and one of them is missing",
            )
            .hint("give --ca, --certificate and --key, or ARBITER_CA, ARBITER_CERTIFICATE and ARBITER_KEY"));
        }
    };
    let opened = Credentials::open(Files { ca, certificate, key }, Holder::Person, Vec::new());
    opened.map(Some).map_err(|error| {
        Failure::new(Exit::Usage, format!("can't use these certificates: {error}"))
            .hint("`arbiterctl pki show FILE` shows the holder of a certificate")
    })
}

/// Without certificates, only loopback addresses are accepted, as between nodes. On a network, an attacker could answer in
/// place of a node, or change requests.
pub(crate) fn require_loopback(addresses: &[String]) -> Result<(), Failure> {
    let open: Vec<&str> =
        addresses.iter().filter(|address| !is_loopback(address)).map(String::as_str).collect();
    if open.is_empty() {
        return Ok(());
    }
    let what = format!(
        "without a certificate, arbiterctl connects only to loopback addresses, and not to {}",
        open.join(", ")
    );
    Err(Failure::new(Exit::Usage, what)
        .hint("give --ca, --certificate and --key, or ARBITER_CA, ARBITER_CERTIFICATE and ARBITER_KEY; `arbiterctl pki` creates them")
        .hint("if the nodes have no `[tls]` and you trust the whole network between: `--insecure-without-tls`"))
}
