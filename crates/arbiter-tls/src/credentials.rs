//! This side's certificate and the CAs that it trusts. Changed files are used without a restart.

use crate::identity::{Identity, Who};
use crate::material::{FileContents, Files, LoadError, Material, Problem};
use crate::peer::{Meant, Peer};
use crate::refusal::Refused;
use crate::trusted::{Servers, SharedAccess, Trusted};
use crate::validity::{days, days_left, wall_seconds};
use crate::verifiers::{ClientVerifier, ServerVerifier};
use crate::verify::{self, provider};
use arbiter_core::ids::{Fingerprint, NodeId};
use rustls::client::Resumption;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::NoServerSessionStorage;
use rustls::sign::SingleCertAndKey;
use rustls::version::TLS13;
use rustls::{ClientConfig, ServerConfig};
use std::fmt;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

/// How often the files are read. The cost of three small files can't be measured.
const RELOAD_EVERY: Duration = Duration::from_secs(2);

/// The node warns when its certificate expires in fewer days than this.
const ENDS_SOON_DAYS: u64 = 30;

/// HTTP/2, the protocol of gRPC.
const PROTOCOL: &[u8] = b"h2";

/// The holder that a certificate must have.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Holder {
    Node {
        cluster: String,
        id: NodeId,
    },
    /// Any node of the cluster.
    AnyNode {
        cluster: String,
    },
    /// A person of any cluster. The certificate names the cluster.
    Person,
    /// Somebody who has only a token yet.
    Guest,
}

/// This side's certificate and the CAs that it trusts. Clones share them.
#[derive(Clone)]
pub struct Credentials {
    inner: Arc<Inner>,
    servers: Servers,
}

struct Inner {
    files: Files,
    holder: Holder,
    followers: Vec<String>,
    access: SharedAccess,
    current: RwLock<Arc<Current>>,
    /// Why the newest files are not used.
    refused: RwLock<Option<String>>,
}

/// The content of the files at one time.
struct Current {
    bytes: FileContents,
    material: Material,
    client_verifier: Arc<ClientVerifier>,
    server: Arc<ServerConfig>,
}

impl fmt::Debug for Credentials {
    /// Without the key, so that no log contains it.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials").field("files", &self.inner.files).finish_non_exhaustive()
    }
}

impl Credentials {
    /// Reads the files. `followers`: other clusters whose nodes may follow this one.
    ///
    /// # Errors
    /// All problems with the files.
    pub fn open(files: Files, holder: Holder, followers: Vec<String>) -> Result<Self, LoadError> {
        let bytes = FileContents::read(&files)?;
        Self::with_contents(files, bytes, holder, followers)
    }

    /// The credentials of a guest, from a certificate and its key in PEM.
    ///
    /// # Errors
    /// They are not those of a guest.
    pub fn of_guest(certificate: &str, key: &str) -> Result<Self, LoadError> {
        Self::with_contents(
            Files::default(),
            FileContents::self_signed(certificate, key),
            Holder::Guest,
            Vec::new(),
        )
    }

    fn with_contents(
        files: Files,
        bytes: FileContents,
        holder: Holder,
        followers: Vec<String>,
    ) -> Result<Self, LoadError> {
        let access = SharedAccess::default();
        let current = current(&files, bytes, &holder, &followers, &access)?;
        Ok(Self {
            servers: Servers::Trusted,
            inner: Arc::new(Inner {
                files,
                holder,
                followers,
                access,
                current: RwLock::new(Arc::new(current)),
                refused: RwLock::default(),
            }),
        })
    }

    fn current(&self) -> Arc<Current> {
        // The value is replaced in one step, so a panic elsewhere can't leave it half changed.
        Arc::clone(&self.inner.current.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// The same credentials for a client that accepts other servers.
    #[must_use]
    pub fn accepting(&self, servers: Servers) -> Self {
        Self { servers, ..self.clone() }
    }

    /// The access list by which connections are verified. It is empty at first.
    pub fn access(&self) -> &SharedAccess {
        &self.inner.access
    }

    /// That of this side's certificate.
    pub fn fingerprint(&self) -> Fingerprint {
        self.trusted().own.clone()
    }

    /// Whether this side is a node whose certificate the cluster accepts whatever the date is.
    pub fn is_listed(&self) -> bool {
        let Who::Node(node) = self.identity().who else { return false };
        self.access().borrow().nodes.get(&node) == Some(&self.fingerprint())
    }

    /// Whether `arbiterctl pki` has issued this node's certificate.
    pub fn is_of_own_authority(&self) -> bool {
        self.trusted().is_of_own_authority(&self.current().material.own.cert)
    }

    /// The trusted authorities in PEM.
    pub fn authorities(&self) -> String {
        self.current().bytes.authorities(&self.inner.files)
    }

    /// When the certificate becomes valid, in seconds since 1970.
    pub fn not_before(&self) -> u64 {
        self.current().material.own.cert.first().map_or(0, verify::not_before)
    }

    /// The identity in this side's certificate.
    pub fn identity(&self) -> Identity {
        self.current().material.identity.clone()
    }

    /// When the certificate expires, in seconds since 1970.
    pub fn not_after(&self) -> u64 {
        self.current().material.not_after
    }

    /// When each trusted authority expires, in the order of the file.
    pub fn authorities_end(&self) -> Vec<u64> {
        self.current().material.authorities_end.clone()
    }

    /// When the last trusted authority expires that vouches for this side's certificate, in seconds since 1970. `None`
    /// if none does, for example because the certificate has expired.
    pub fn issuer_end(&self) -> Option<u64> {
        self.current().material.issuer_end
    }

    /// Why the others will refuse this side's certificate, if they will: it has expired, or is not valid yet.
    pub fn warning(&self) -> Option<String> {
        self.current().material.warning.as_ref().filter(|_| !self.is_listed()).map(ToString::to_string)
    }

    /// Why the files can't be used since they have changed, if they can't. After a restart there would be no certificate.
    pub fn refused_files(&self) -> Option<String> {
        self.inner.refused.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The configuration for incoming connections.
    pub(crate) fn server(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.current().server)
    }

    /// The configuration for outgoing connections.
    pub(crate) fn client(&self, meant: Meant) -> Result<ClientConfig, rustls::Error> {
        let current = self.current();
        let called = self.server_verifier(meant);
        let own = SingleCertAndKey::from(Arc::clone(&current.material.own));
        let mut client = ClientConfig::builder_with_provider(Arc::new(provider()))
            .with_protocol_versions(&[&TLS13])?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(called))
            .with_client_cert_resolver(Arc::new(own));
        client.alpn_protocols = vec![PROTOCOL.to_vec()];
        client.resumption = Resumption::disabled();
        client.enable_sni = false;
        Ok(client)
    }

    /// Verifies the certificate of an open connection again, with the present files and the time `at`.
    pub(crate) fn verify(
        &self,
        other: &Peer,
        chain: &[CertificateDer<'_>],
        at: UnixTime,
    ) -> Result<Identity, Refused> {
        let current = self.current();
        match other {
            Peer::Client => current.client_verifier.verify(chain, at),
            Peer::Server(meant) => self.server_verifier(meant.clone()).verify(chain, at),
        }
    }

    fn server_verifier(&self, meant: Meant) -> ServerVerifier {
        ServerVerifier { trusted: self.trusted(), meant, servers: self.servers.clone() }
    }

    /// It is a new value after each change of the files.
    pub(crate) fn trusted(&self) -> Arc<Trusted> {
        Arc::clone(&self.current().client_verifier.trusted)
    }

    /// Logs that other nodes will refuse this certificate, if they will.
    pub fn log_warning(&self) {
        if let Some(why) = self.warning() {
            tracing::error!(identity = %self.identity(), %why, "the other nodes will refuse this certificate");
        }
    }

    /// Reads the files again. Returns whether they have changed; new connections use the new files from now on.
    ///
    /// # Errors
    /// The files have changed and can't be used, or their certificate is not valid now, and the one in use is. The old ones stay in use.
    pub fn reload(&self) -> Result<bool, LoadError> {
        let reloaded = self.read_again();
        let refused = reloaded.as_ref().err().map(ToString::to_string);
        *self.inner.refused.write().unwrap_or_else(PoisonError::into_inner) = refused;
        reloaded
    }

    fn read_again(&self) -> Result<bool, LoadError> {
        let Inner { files, holder, followers, current: place, .. } = &*self.inner;
        let bytes = FileContents::read(files)?;
        if bytes == self.current().bytes {
            return Ok(false);
        }
        let new = current(files, bytes, holder, followers, self.access())?;
        // An expired certificate, or one of tomorrow, can be used only if there is nothing better.
        if let Some(why) = &new.material.warning
            && (self.is_listed() || self.current().material.is_valid(UnixTime::now()))
        {
            let left = days(self.not_after().saturating_sub(wall_seconds()));
            let help = format!("replace it before the one in use expires, in {left}");
            let file = files.certificate.clone();
            return Err(LoadError { problems: vec![Problem { file, what: why.to_string(), help }] });
        }
        *place.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(new);
        self.log_warning();
        Ok(true)
    }
}

fn current(
    files: &Files,
    bytes: FileContents,
    holder: &Holder,
    followers: &[String],
    access: &SharedAccess,
) -> Result<Current, LoadError> {
    let material = Material::of(files, &bytes, UnixTime::now())?;
    let wrong = |what: String, help: &str| LoadError {
        problems: vec![Problem { file: files.certificate.clone(), what, help: help.to_owned() }],
    };
    let Identity { cluster, who } = &material.identity;
    let fits = match (holder, who) {
        (Holder::Node { cluster: own, id }, Who::Node(theirs)) => own == cluster && id == theirs,
        (Holder::AnyNode { cluster: own }, Who::Node(_)) => own == cluster,
        (Holder::Person, Who::Person { .. }) | (Holder::Guest, Who::Guest) => true,
        _ => false,
    };
    if !fits {
        let meant = match holder {
            Holder::Node { cluster, id } => format!("`{}`", Identity::node(cluster, *id)),
            Holder::AnyNode { cluster } => format!("a node of the cluster `{cluster}`"),
            Holder::Person => "a person".to_owned(),
            Holder::Guest => "a guest".to_owned(),
        };
        let what = format!("it belongs to `{}`, but a certificate of {meant} is needed", material.identity);
        return Err(wrong(what, "each node and each person needs its own certificate"));
    }
    let trusted = Trusted {
        roots: Arc::clone(&material.roots),
        own_authorities: material.own_authorities.clone(),
        own: material.own.cert.first().map(verify::fingerprint).unwrap_or_default(),
        cluster: cluster.clone(),
        access: access.clone(),
    };
    let client_verifier = Arc::new(ClientVerifier {
        trusted: Arc::new(trusted),
        cluster: cluster.clone(),
        followers: followers.to_vec(),
    });
    let own = SingleCertAndKey::from(Arc::clone(&material.own));
    let builder = ServerConfig::builder_with_provider(Arc::new(provider()))
        .with_protocol_versions(&[&TLS13])
        .map_err(|error| wrong(error.to_string(), "this is a bug in this program"))?;
    let builder = builder.with_client_cert_verifier(Arc::clone(&client_verifier) as _);
    let mut server = builder.with_cert_resolver(Arc::new(own));
    server.alpn_protocols = vec![PROTOCOL.to_vec()];
    server.session_storage = Arc::new(NoServerSessionStorage {});
    server.send_tls13_tickets = 0;
    Ok(Current { bytes, material, client_verifier, server: Arc::new(server) })
}

/// Reads the files repeatedly. New files are used without a restart. Open connections stay as long as the other side's
/// certificate is still accepted. An error is logged once, and the old files stay in use.
pub async fn keep_fresh(credentials: Credentials) {
    let (mut logged, mut logged_days) = (None, None);
    loop {
        let days_left = days_left(credentials.not_after(), wall_seconds());
        if days_left < ENDS_SOON_DAYS && logged_days != Some(days_left) && !credentials.is_listed() {
            let identity = credentials.identity();
            tracing::warn!(%identity, days_left, "this node's certificate expires soon: renew it");
        }
        // One warning a day.
        logged_days = Some(days_left);
        tokio::time::sleep(RELOAD_EVERY).await;
        let looking = credentials.clone();
        let looked = tokio::task::spawn_blocking(move || looking.reload()).await;
        match looked {
            Ok(Ok(new)) => {
                if new {
                    let left = credentials.not_after().saturating_sub(wall_seconds());
                    let (identity, valid_for) = (credentials.identity(), days(left));
                    tracing::info!(%identity, valid_for, "new certificates are used from now on");
                }
                logged = None;
            }
            Ok(Err(error)) => {
                let words = error.to_string();
                if logged.as_ref() != Some(&words) {
                    tracing::warn!(
                        error = words,
                        "the new certificates can't be used; the old ones stay in use"
                    );
                    logged = Some(words);
                }
            }
            // The runtime is shutting down.
            Err(_) => return,
        }
    }
}
