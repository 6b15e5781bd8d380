//! `pki`: creates, renews, shows and publishes certificates on this host.

use super::publish::publish;
use crate::cli::{IssueArgs, PkiCommand};
use crate::exit::Exit;
use crate::failure::Failure;
use crate::session::{Session, write_out};
use arbiter_access::IdentityFolder;
use arbiter_config::{trimmed, typed, visible};
use arbiter_pki::{Folder, Paths, PkiError, Validity};
use arbiter_proto::v1::{Certificate, Certificates};
use arbiter_tls::{Files, Identity, Role, Seen, certificates, days, days_left, wall_seconds};
use std::path::Path;

/// The limit of the leader for names.
const NAME_BYTES_MAX: usize = 200;

/// The largest certificate file that is read.
const FILE_BYTES_MAX: u64 = 256 * 1024;

/// Milliseconds in a second.
const MS: u64 = 1_000;

pub(crate) async fn run(command: &PkiCommand, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let text = match command {
        PkiCommand::Init(args) => {
            // What a copy adds to the name would be in every certificate.
            let cluster = trimmed(&args.cluster);
            if cluster.is_empty() {
                let what = "the cluster needs a name: use the one in `[cluster]` of cluster.toml";
                return Err(Failure::new(Exit::Usage, what));
            }
            let paths = Folder::at(&args.folder).init(cluster, Validity::days(args.days)).map_err(failed)?;
            format!(
                "authority  {}\nkey        {}\nInstall the CA for every node and person. Keep its key secret.\n",
                paths.certificate.display(),
                paths.key.display()
            )
        }
        PkiCommand::Issue(args) => issue(args, Folder::issue)?,
        PkiCommand::Renew(args) => issue(args, Folder::renew)?,
        PkiCommand::Keep => return super::access::keep_nodes(session).await,
        PkiCommand::SelfSign(args) => {
            let (folder, identity) = (IdentityFolder::at(&args.folder), identity(&args.cluster, &args.who)?);
            folder.make_first_key(&identity).map_err(Failure::of)?;
            format!("{identity}\ncertificate  {}\n", folder.files().certificate.display())
        }
        PkiCommand::Trust(args) => {
            IdentityFolder::at(&args.folder).trust(&args.certificates).map_err(Failure::of)?;
            format!("{} has its first access list\n", args.folder.display())
        }
        PkiCommand::Publish(args) => publish(args)?,
        PkiCommand::Show(args) => {
            let now = wall_seconds();
            let shown: Vec<_> = args.files.iter().map(|file| show(file, now)).collect::<Result<_, _>>()?;
            session.show(&Certificates { wall_ms: now * MS, certificates: shown.concat() })?;
            return Ok(Exit::Ok);
        }
    };
    write_out(session.terminal(), text.as_bytes()).map(|_| Exit::Ok)
}

/// Makes a certificate with `make`, and returns what to print.
fn issue(
    args: &IssueArgs,
    make: fn(&Folder, &Identity, Validity) -> Result<Paths, PkiError>,
) -> Result<String, Failure> {
    let folder = Folder::at(&args.folder);
    let authority = folder.open().map_err(|error| {
        failed(error)
            .hint("`arbiterctl pki init --cluster NAME` creates one; `--folder DIR` selects an existing one")
    })?;
    let identity = identity(authority.cluster(), &args.who)?;
    let wanted = Validity::days(args.days);
    let validity = authority.shorten(wanted).map_err(failed)?;
    let paths = make(&folder, &identity, validity).map_err(failed)?;
    let mut text = format!(
        "{identity}\ncertificate  {}\nkey          {}\n",
        paths.certificate.display(),
        paths.key.display()
    );
    if validity.not_after < wanted.not_after {
        let left = days(validity.not_after.saturating_sub(wall_seconds()));
        text += &format!("It expires in {left}, with its CA: replace the CA before that.\n");
    }
    Ok(text)
}

fn identity(cluster: &str, who: &str) -> Result<Identity, Failure> {
    let who = trimmed(who);
    let wrong = || {
        let what = format!("`{}` is not a valid holder of a certificate", visible(who));
        let failure = Failure::new(Exit::Usage, what);
        let failure = match typed(who) {
            Ok(_) => failure,
            Err(why) => failure.hint(why),
        };
        failure.hint("write the holder as in node/3, viewer/vera, operator/otto or admin/anna")
    };
    let (kind, name) = who.split_once('/').ok_or_else(wrong)?;
    if kind == "node" {
        // Written as in cluster.toml: without a sign and without leading zeros.
        let id: u64 =
            name.parse().ok().filter(|id: &u64| *id > 0 && id.to_string() == name).ok_or_else(wrong)?;
        return Ok(Identity::node(cluster, arbiter_core::ids::NodeId(id)));
    }
    let role = Role::ALL.into_iter().find(|role| role.name() == kind).ok_or_else(wrong)?;
    if name.is_empty() || name.len() > NAME_BYTES_MAX || name.chars().any(char::is_control) {
        return Err(wrong());
    }
    Ok(Identity::person(cluster, role, name))
}

fn show(file: &Path, now: u64) -> Result<Vec<Certificate>, Failure> {
    let wrong = |why: String| Failure::new(Exit::Failed, format!("{}: {why}", file.display()));
    let size = std::fs::metadata(file).map_err(|error| wrong(error.to_string()))?.len();
    if size > FILE_BYTES_MAX {
        return Err(wrong(format!("it has more than {FILE_BYTES_MAX} bytes")));
    }
    let bytes = std::fs::read(file).map_err(|error| wrong(error.to_string()))?;
    let pem =
        Files::certificates_in(file, &bytes).map_err(|problem| wrong(problem.what).hint(problem.help))?;
    let view = |seen: Seen| Certificate {
        file: file.display().to_string(),
        identity: seen.identity.map(|identity| identity.to_string()),
        authority_of: seen.authority_of,
        ends_wall_ms: seen.not_after.saturating_mul(MS),
        days_left: days_left(seen.not_after, now),
        ended: seen.not_after < now,
    };
    Ok(certificates(pem.as_bytes()).map_err(wrong)?.into_iter().map(view).collect())
}

fn failed(error: PkiError) -> Failure {
    Failure::new(Exit::Failed, error.to_string())
}
