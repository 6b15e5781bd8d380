//! `pki publish`: stores certificates and secrets as SSM parameters. The nodes of a stack read them at their first boot.
//!
//! It runs the AWS CLI. An SDK for one call would take longer to compile than all of this client, and only `arbiter-ec2` may
//! use one.

use crate::cli::PublishArgs;
use crate::exit::Exit;
use crate::failure::Failure;
use arbiter_tls::expiry::WARN_BEFORE_SECONDS;
use arbiter_tls::{Files, Seen, certificates, days, wall_seconds};
use std::io::ErrorKind;
use std::path::Path;
use std::process::{Command, Stdio};

const PROGRAM: &str = "aws";

/// What `deploy/aws/boot.sh` reads on the nodes of a stack. The keys of the CA and of people never leave this host.
const FILES: &[&str] = &[
    AUTHORITY,
    "node-1.crt",
    "node-1.key",
    "node-2.crt",
    "node-2.key",
    "node-3.crt",
    "node-3.key",
    "viewer-boot.crt",
    "viewer-boot.key",
    "tunnel-1.psk",
    "tunnel-2.psk",
];

const AUTHORITY: &str = "ca.crt";

/// Stores all files, and returns what to print.
pub(super) fn publish(args: &PublishArgs) -> Result<String, Failure> {
    if let Some(missing) = FILES.iter().find(|file| !args.folder.join(file).is_file()) {
        let what = format!("{} is missing; nothing was published", args.folder.join(missing).display());
        return Err(Failure::new(Exit::Failed, what).hint(creation(missing, args)));
    }
    check_cluster(args)?;
    let warnings = check_expiry(args)?;

    let mut text = String::new();
    for file in FILES {
        let parameter = format!("/route-arbiter/{}/{file}", args.stack);
        put(&args.folder, file, &parameter)?;
        text += &format!("{parameter}\n");
    }
    Ok(text + "The nodes of the stack read these SSM parameters at their first boot.\n" + &warnings)
}

/// The command that creates a file.
fn creation(file: &str, args: &PublishArgs) -> String {
    let folder = args.folder.display();
    match file.rsplit_once('.') {
        Some((_, "psk")) => format!("`arbiterctl tunnels secret {folder}/{file}` creates it"),
        Some((holder, _)) if file != AUTHORITY => {
            let who = holder.replacen('-', "/", 1);
            format!("`arbiterctl pki issue {who} --folder {folder}` creates it")
        }
        _ => format!("`arbiterctl pki init --cluster {} --folder {folder}` creates it", args.stack),
    }
}

/// The cluster has the name of the stack. With certificates for another one, no node would start. A foreign authority does not say
/// whose it is.
fn check_cluster(args: &PublishArgs) -> Result<(), Failure> {
    let path = args.folder.join(AUTHORITY);
    let clusters: Vec<_> =
        read_certificates(&path)?.into_iter().filter_map(|seen| seen.authority_of).collect();
    if clusters.is_empty() || clusters.contains(&args.stack) {
        return Ok(());
    }
    let why = format!("it is the CA of `{}`, not of `{}`", clusters.join("`, `"), args.stack);
    Err(unusable(&path, &why)
        .hint("give the stack the name of the cluster, or select another directory with `--folder`"))
}

/// Refuses certificates with which a new instance could not boot. Returns a line for each that expires soon. Nodes accept a CA that
/// has expired.
fn check_expiry(args: &PublishArgs) -> Result<String, Failure> {
    let now = wall_seconds();
    let mut expired = Vec::new();
    let mut hints = Vec::new();
    let mut warnings = String::new();
    for file in FILES.iter().filter(|file| file.ends_with(".crt")) {
        let path = args.folder.join(file);
        let Some(end) = read_certificates(&path)?.iter().map(|seen| seen.not_after).min() else { continue };
        let state = match end.checked_sub(now) {
            Some(WARN_BEFORE_SECONDS..) => continue,
            Some(left) => format!("{} expires in {}", path.display(), days(left)),
            None => format!("{} expired {} ago", path.display(), days(now - end)),
        };

        if *file == AUTHORITY {
            warnings += &format!(
                "warning: {state}: replace the CA, because it can't renew certificates beyond its own end\n"
            );
        } else if end < now {
            expired.push(state);
            hints.push(renewal(file, args));
        } else {
            warnings += &format!("warning: {state}: {}. Then publish again\n", renewal(file, args));
        }
    }

    if expired.is_empty() {
        return Ok(warnings);
    }
    Err(Failure {
        hints,
        ..Failure::new(Exit::Failed, format!("{}; nothing was published", expired.join(", ")))
    })
}

fn renewal(file: &str, args: &PublishArgs) -> String {
    let who = file.trim_end_matches(".crt").replacen('-', "/", 1);
    format!("`arbiterctl pki renew {who} --folder {}` renews it", args.folder.display())
}

fn read_certificates(path: &Path) -> Result<Vec<Seen>, Failure> {
    let bytes = std::fs::read(path).map_err(|error| unusable(path, &error.to_string()))?;
    let pem = Files::certificates_in(path, &bytes)
        .map_err(|problem| unusable(path, &problem.what).hint(problem.help))?;
    certificates(pem.as_bytes()).map_err(|why| unusable(path, &why))
}

fn unusable(path: &Path, why: &str) -> Failure {
    Failure::new(Exit::Failed, format!("{}: {why}; nothing was published", path.display()))
}

fn put(folder: &Path, file: &str, parameter: &str) -> Result<(), Failure> {
    let output = Command::new(PROGRAM)
        .args(["ssm", "put-parameter", "--overwrite", "--type", "SecureString", "--name", parameter])
        // The AWS CLI reads the file itself. Other users can see the command line.
        .args(["--value", &format!("file://{file}")])
        .current_dir(folder)
        .env("AWS_PAGER", "")
        .stdin(Stdio::null())
        .output()
        .map_err(|error| {
            let failure = Failure::new(Exit::Failed, format!("can't run `{PROGRAM}`: {error}"));
            match error.kind() {
                ErrorKind::NotFound => failure.hint("install the AWS CLI: `sudo apt install awscli`"),
                _ => failure,
            }
        })?;
    if output.status.success() {
        return Ok(());
    }
    let said = String::from_utf8_lossy(&output.stderr);
    let why = said.lines().rfind(|line| !line.trim().is_empty()).unwrap_or("it does not say why");
    Err(Failure::new(Exit::Failed, format!("`{PROGRAM}` can't write the SSM parameter {parameter}: {why}"))
        .hint("remove the cause, and run the same command again: it replaces what is there"))
}
