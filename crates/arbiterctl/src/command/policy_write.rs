//! `policy write`: writes a policy into the configuration file of a host. The unit `arbiterd-policy` runs it for each new policy.

use crate::cli::WriteArgs;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::session::Session;
use arbiter_proto::v1::Written;
use rustix::fs::{Mode, OFlags};
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// With all defaults written out, the largest policy has less than twice its size in the log.
const BYTES_MAX: u64 = 2 * arbiter_config::POLICY_BYTES_MAX as u64;

/// systemd does not report a policy that arrives while this runs, so the file is read again. A round takes less time than a person
/// needs for the next policy: only a script needs more than one.
const ROUNDS_MAX: usize = 10;

pub(super) fn run(args: &WriteArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let (from, into) = (args.file.display(), args.into.display());
    let failed = |why: String| {
        Failure::new(Exit::Failed, format!("can't write the policy of {from} into {into}: {why}"))
            .hint(format!("make the change by hand: `arbiterctl policy diff {into}` lists the differences"))
    };
    let (mut written, mut says) = (None, Vec::new());
    for _ in 0..ROUNDS_MAX {
        let policy = read(&args.file).map_err(|why| {
            Failure::new(Exit::Usage, format!("can't read {from}: {why}"))
                .hint("name a file with a policy, and not a link to it")
        })?;
        if written.as_ref() == Some(&policy) {
            session.show(&Written { command: "policy write".to_owned(), says, ..Written::default() })?;
            return Ok(Exit::Ok);
        }
        says.push(write(&policy, args).map_err(failed)?);
        written = Some(policy);
    }
    Err(failed("the policy keeps changing".to_owned()))
}

/// Follows no link. Root reads a file of the node here, and errors quote its lines.
fn read(path: &Path) -> Result<String, Box<dyn std::error::Error>> {
    let open = rustix::fs::open(path, OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK, Mode::empty())?;
    let mut bytes = Vec::new();
    let mut limited = std::fs::File::from(open).take(BYTES_MAX);
    limited.read_to_end(&mut bytes)?;
    if limited.limit() == 0 {
        return Err("it is larger than any policy".into());
    }
    Ok(arbiter_config::decode(bytes).map_err(|why| why.to_string())?)
}

/// Returns what to print.
fn write(policy: &str, args: &WriteArgs) -> Result<String, String> {
    let (policy, _) =
        arbiter_config::parse_policy(&args.file, policy).map_err(|refused| refused.to_string())?;
    let old = arbiter_config::read(&args.into).map_err(|error| error.to_string())?;
    let new = arbiter_config::with_policy(&args.into, &old, &policy)?;
    if new == old {
        return Ok(format!("{} has this policy already; nothing was changed", args.into.display()));
    }
    replace(&args.into, &old, &new).map_err(|error| error.to_string())
}

/// The file keeps its owner and its permissions. A link to it stays a link.
fn replace(path: &Path, old: &str, new: &str) -> std::io::Result<String> {
    let path = path.canonicalize()?;
    let (data, previous) = (path.metadata()?, path.with_added_extension("previous"));
    for (path, text) in [(&previous, old), (&path, new)] {
        arbiter_config::replace_file(path, text, data.mode() & 0o777, Some((data.uid(), data.gid())))?;
    }
    Ok(format!("{} has the policy now; its previous text is in {}", path.display(), previous.display()))
}
