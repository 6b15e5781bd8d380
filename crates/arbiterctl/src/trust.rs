//! The certificate for connections: from the flags, else from the environment.

use crate::cli::Global;
use crate::environment::Environment;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::known_nodes::KnownNodes;
use arbiter_access::IdentityFolder;
use arbiter_config::is_loopback;
use arbiter_tls::{Credentials, Files, Holder, SECONDS_PER_DAY, Servers, Who, days, wall_seconds};

/// People are warned for this long before their certificate expires, or for the last third of its life if that is less.
const WARN_BEFORE: u64 = 30 * SECONDS_PER_DAY;

/// The operator's credentials. `None` if no files are given: connections then have no encryption and no authentication.
pub(crate) fn credentials(
    global: &Global,
    environment: &Environment,
) -> Result<Option<Credentials>, Failure> {
    let ca = global.ca.as_ref().or(environment.ca.as_ref());
    let certificate = global.certificate.as_ref().or(environment.certificate.as_ref());
    let key = global.key.as_ref().or(environment.key.as_ref());
    let (files, holder) = match (ca.cloned(), certificate.cloned(), key.cloned()) {
        (None, None, None) => match &environment.own_node {
            Some(own) => own.clone(),
            None => return Ok(None),
        },
        (Some(ca), Some(certificate), Some(key)) => (Files { ca, certificate, key }, Holder::Person),
        _ => {
            return Err(Failure::new(
                Exit::Usage,
                "TLS needs a CA, a certificate and its key, and one of them is missing",
            )
            .hint("give --ca, --certificate and --key, or ARBITER_CA, ARBITER_CERTIFICATE and ARBITER_KEY"));
        }
    };
    let opened = Credentials::open(files, holder, Vec::new());
    opened.map(|own| Some(own.accepting(Servers::AlsoExpired))).map_err(|error| {
        Failure::new(Exit::Usage, format!("can't use these certificates: {error}"))
            .hint("`arbiterctl pki show FILE` shows the holder of a certificate")
    })
}

/// `None` unless the operator's certificate was made for a token.
pub(crate) fn known_nodes(
    global: &Global,
    environment: &Environment,
    own: &Credentials,
) -> Option<KnownNodes> {
    let certificate = global.certificate.as_ref().or(environment.certificate.as_ref())?;
    Some(KnownNodes { folder: IdentityFolder::of_certificate(certificate)?, credentials: own.clone() })
}

pub(crate) fn expiry_warning(own: &Credentials) -> Option<String> {
    let Who::Person { role, name } = own.identity().who else { return None };
    let left = own.not_after().checked_sub(wall_seconds())?;
    let lifetime = own.not_after().saturating_sub(own.not_before());

    let (role, time) = (role.name(), days(left));
    (left < WARN_BEFORE.min(lifetime / 3)).then(|| {
        format!(
            "warning: your certificate expires in {time}. Have it renewed, or ask an admin for access without an end: \
             `arbiterctl access grant {name} --role {role}`"
        )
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
        .hint("on the host of a node, use `sudo`; elsewhere, `arbiterctl access accept` takes a token from an admin")
        .hint("give --ca, --certificate and --key, or ARBITER_CA, ARBITER_CERTIFICATE and ARBITER_KEY; `arbiterctl pki` creates them")
        .hint("if the nodes have no `[tls]` and you trust the whole network between: `--insecure-without-tls`"))
}
