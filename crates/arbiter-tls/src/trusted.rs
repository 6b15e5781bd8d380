//! Which certificates this side accepts: those on the cluster's access list, and those for which a CA vouches.

use crate::identity::{Identity, Who};
use crate::refusal::{RefusalReason, Refused};
use crate::verify::{self, TlsSide};
use arbiter_core::access::{AccessList, Role};
use arbiter_core::ids::Fingerprint;
use arbiter_core::time::UnixMs;
use rustls::RootCertStore;
use rustls::pki_types::{CertificateDer, TrustAnchor, UnixTime};
use std::sync::Arc;
use tokio::sync::watch;

/// The newest access list that this process knows. Clones share it.
pub type SharedAccess = watch::Sender<Arc<AccessList>>;

/// Which servers a client accepts.
#[derive(Debug, Clone, Default)]
pub enum Servers {
    #[default]
    Trusted,
    /// Also nodes whose certificate from the cluster's own CA has expired. For a client that can't know whether they are listed.
    AlsoExpired,
    /// The one with this certificate.
    Only(Fingerprint),
    /// Any. The client must send nothing secret, and believe nothing that is not proved in another way.
    Unverified,
}

/// The certificate that the other side has shown.
#[derive(Debug, Clone)]
pub struct Shown {
    fingerprint: Fingerprint,
    valid_from: UnixMs,
}

impl Shown {
    pub(crate) fn of(certificate: &CertificateDer<'_>) -> Self {
        let valid_from = UnixMs(verify::not_before(certificate).saturating_mul(1_000));
        Self { fingerprint: verify::fingerprint(certificate), valid_from }
    }

    fn is_listed(&self, who: &Who, list: &AccessList) -> bool {
        match who {
            Who::Node(node) => list.nodes.get(node) == Some(&self.fingerprint),
            Who::Person { role, name } => {
                list.has_person(name, *role, &self.fingerprint) || self.was_listed(*role, name, list)
            }
            Who::Guest => false,
        }
    }

    /// Whether it was on the list before a recovery. Its holder gets through the handshake, to be told why every call is refused.
    fn was_listed(&self, role: Role, name: &str, list: &AccessList) -> bool {
        list.unconfirmed_person(name)
            .is_some_and(|person| person.role == role && person.certificate == self.fingerprint)
    }

    /// Whether this person's certificate is from before a recovery, and root has not confirmed it.
    pub fn is_unconfirmed(&self, role: Role, name: &str, list: &AccessList) -> bool {
        if list.has_person(name, role, &self.fingerprint) {
            return false;
        }
        self.was_listed(role, name, list) || list.has_unconfirmed_certificate(name, self.valid_from)
    }

    /// Whether its holder, who belongs to the list's cluster, was removed after it was made, and has not used a token for it since.
    pub fn is_revoked(&self, who: &Who, list: &AccessList) -> bool {
        let revoked = match who {
            Who::Person { name, .. } => list.revoked.get(name),
            Who::Node(node) => list.revoked_nodes.get(node),
            Who::Guest => None,
        };
        revoked.is_some_and(|at| self.valid_from <= *at) && !self.is_listed(who, list)
    }
}

#[derive(Debug)]
pub(crate) struct Trusted {
    pub roots: Arc<RootCertStore>,
    /// Those of them that `arbiterctl pki init` has made for this cluster.
    pub own_authorities: Vec<TrustAnchor<'static>>,
    /// This side's own certificate. Whoever has its key can read this side's files.
    pub own: Fingerprint,
    pub cluster: String,
    pub access: SharedAccess,
}

impl Trusted {
    pub fn client(&self, chain: &[CertificateDer<'_>], now: UnixTime) -> Result<Identity, Refused> {
        self.judge(chain, TlsSide::Client, now, |identity, _, list| {
            if identity.who == Who::Guest {
                let is_expected = list.expects_guests(UnixMs(now.as_secs().saturating_mul(1_000)));
                return Some(is_expected.then_some(()).ok_or(RefusalReason::NoToken));
            }
            None
        })
    }

    pub fn server(
        &self,
        chain: &[CertificateDer<'_>],
        servers: &Servers,
        now: UnixTime,
    ) -> Result<Identity, Refused> {
        self.judge(chain, TlsSide::Server, now, |_, shown, _| match servers {
            Servers::Trusted => None,
            Servers::AlsoExpired => self.has_expired(chain, now).then_some(Ok(())),
            Servers::Only(proved) => {
                Some((shown.fingerprint == *proved).then_some(()).ok_or(RefusalReason::NotProved))
            }
            Servers::Unverified => Some(Ok(())),
        })
    }

    /// `first` can decide before the list and the CAs are asked.
    fn judge(
        &self,
        chain: &[CertificateDer<'_>],
        side: TlsSide,
        now: UnixTime,
        first: impl Fn(&Identity, &Shown, &AccessList) -> Option<Result<(), RefusalReason>>,
    ) -> Result<Identity, Refused> {
        let certificate = chain.first().ok_or(Refused { claims: None, why: RefusalReason::NoIdentity })?;
        let by_authority = || verify::chain(&self.roots.roots, chain, side, now);
        let identity = verify::identity(certificate)
            .map_err(|why| Refused { claims: None, why: by_authority().err().unwrap_or(why) })?;

        let (shown, list) = (Shown::of(certificate), Arc::clone(&self.access.borrow()));
        // Root on a revoked node may still ask it why it takes no part.
        let is_other_of_cluster = identity.cluster == self.cluster && shown.fingerprint != self.own;
        if is_other_of_cluster && shown.is_revoked(&identity.who, &list) {
            return Err(Refused { claims: Some(identity), why: RefusalReason::Revoked });
        }

        let is_known = shown.fingerprint == self.own
            || identity.cluster == self.cluster && shown.is_listed(&identity.who, &list);
        let verdict =
            first(&identity, &shown, &list).unwrap_or_else(|| if is_known { Ok(()) } else { by_authority() });

        match verdict {
            Ok(()) => Ok(identity),
            Err(RefusalReason::OtherAuthority)
                if verify::is_self_signed(certificate) && !list.nodes.is_empty() =>
            {
                Err(Refused { claims: Some(identity), why: RefusalReason::NotListed })
            }
            Err(why) => Err(Refused { claims: Some(identity), why }),
        }
    }

    fn has_expired(&self, chain: &[CertificateDer<'_>], now: UnixTime) -> bool {
        chain.first().and_then(verify::not_after).is_some_and(|end| end < now.as_secs())
            && self.is_of_own_authority(chain)
    }

    /// Whether the cluster's own CA has issued a node's certificate, whatever the time is.
    pub fn is_of_own_authority(&self, chain: &[CertificateDer<'_>]) -> bool {
        let last_second = chain.first().and_then(verify::not_after).map(verify::at_second);
        last_second
            .is_some_and(|then| verify::chain(&self.own_authorities, chain, TlsSide::Server, then).is_ok())
    }
}
