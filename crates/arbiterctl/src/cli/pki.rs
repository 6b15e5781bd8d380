//! `pki init|issue|renew|keep|self-sign|trust|show|publish`.

use super::values::name_or_id;
use clap::{Args, Subcommand};
use std::path::PathBuf;

/// One year, and a month to renew the certificate.
const DAYS: u32 = 397;

/// Ten years: a new CA has to be added to the `ca` file of every node and person.
const AUTHORITY_DAYS: u32 = 3_650;

#[derive(Debug, Subcommand)]
pub enum PkiCommand {
    /// Create the certificate authority of a cluster
    ///
    /// Every node and person needs its certificate, ca.crt. Keep its key, ca.key, secret.
    Init(InitArgs),
    /// Create a certificate and its key for a node or a person
    Issue(IssueArgs),
    /// Replace a certificate by a new one for the same holder and key
    Renew(IssueArgs),
    /// Let the cluster accept the certificates of its nodes at any date
    ///
    /// Run it once, before they expire. No file changes, and no node restarts. This is only for certificates from `pki issue`.
    Keep,
    /// Create a key and a certificate that need no CA, and never expire
    ///
    /// With `pki trust`, this replaces tokens where hosts can exchange their certificates by a trusted way. The stack does so through SSM.
    SelfSign(SelfSignArgs),
    /// Write the first access list into a directory of `pki self-sign`
    ///
    /// Name the same certificates on all nodes: those of all nodes, and of an admin. Then set `folder` in `[tls]`.
    Trust(TrustArgs),
    /// Show the holders of certificates, and when the certificates expire
    Show(ShowArgs),
    /// Store the certificates and secrets of a stack in AWS, where its nodes read them
    ///
    /// The stack is one of deploy/aws/route-arbiter.yaml or deploy/terraform. This writes the certificates and keys of
    /// its nodes and of viewer/boot, and the pre-shared keys of its tunnels, as encrypted SSM parameters. The key of the
    /// authority stays on this host.
    ///
    /// It runs the AWS CLI, `aws`, with its usual environment. What is there already is replaced.
    Publish(PublishArgs),
}

#[derive(Debug, Args)]
pub struct InitArgs {
    /// The name of the cluster, as in `[cluster]` of cluster.toml
    #[arg(long, value_name = "NAME")]
    pub cluster: String,
    /// The new directory for the CA, best on a machine that is not a node
    #[arg(long, value_name = "DIR", default_value = "pki")]
    pub folder: PathBuf,
    /// Days until it expires
    #[arg(long, value_name = "N", default_value_t = AUTHORITY_DAYS, value_parser = clap::value_parser!(u32).range(1..=36_500))]
    pub days: u32,
}

#[derive(Debug, Args)]
pub struct IssueArgs {
    /// The holder: node/ID, viewer/NAME, operator/NAME or admin/NAME
    pub who: String,
    /// The directory of the CA
    #[arg(long, value_name = "DIR", default_value = "pki")]
    pub folder: PathBuf,
    /// Days until it expires
    #[arg(long, value_name = "N", default_value_t = DAYS, value_parser = clap::value_parser!(u32).range(1..=36_500))]
    pub days: u32,
}

#[derive(Debug, Args)]
pub struct PublishArgs {
    /// The name of the stack. It is also the name of the cluster
    #[arg(value_parser = name_or_id)]
    pub stack: String,
    /// The directory with the CA, the certificates and the pre-shared keys
    #[arg(long, value_name = "DIR", default_value = "pki")]
    pub folder: PathBuf,
}

#[derive(Debug, Args)]
pub struct ShowArgs {
    /// Files with certificates in PEM
    #[arg(required = true, value_name = "FILE")]
    pub files: Vec<PathBuf>,
}

#[derive(Debug, Args)]
pub struct SelfSignArgs {
    /// The holder: node/ID, viewer/NAME, operator/NAME or admin/NAME
    pub who: String,
    /// The name of the cluster
    #[arg(long, value_name = "NAME", value_parser = name_or_id)]
    pub cluster: String,
    /// The directory for own.key and own.crt
    #[arg(long, value_name = "DIR")]
    pub folder: PathBuf,
}

#[derive(Debug, Args)]
pub struct TrustArgs {
    /// The own.crt of each node and person
    #[arg(required = true, value_name = "FILE")]
    pub certificates: Vec<PathBuf>,
    /// The directory with this holder's own.crt
    #[arg(long, value_name = "DIR")]
    pub folder: PathBuf,
}
