//! `policy write`: writes a policy into the configuration file of a host. The unit `arbiterd-policy` runs it for each new policy.
//!
//! To tell the file's own edits from the policy's changes, it keeps the last policy that it has written, beside the file.

use crate::cli::WriteArgs;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::session::Session;
use arbiter_config::Merged;
use arbiter_core::policy::Policy;
use arbiter_core::words::name_list;
use arbiter_proto::v1::Written;
use rustix::fs::{Mode, OFlags};
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// With all defaults written out, the largest policy has less than twice its size in the log.
const BYTES_MAX: u64 = 2 * arbiter_config::POLICY_BYTES_MAX as u64;

/// systemd does not report a policy that arrives while this runs, so the file is read again. A round takes less time than a person
/// needs for the next policy: only a script needs more than one.
const ROUNDS_MAX: usize = 10;

/// So many tables with unapplied edits are named; the rest is counted.
const NAMED: usize = 5;

pub(super) fn run(args: &WriteArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let (from, into) = (args.file.display(), args.into.display());
    let failed = |why: String| {
        Failure::new(Exit::Failed, format!("can't write the policy of {from} into {into}: {why}"))
            .hint(format!("make the change by hand: `arbiterctl policy diff {into}` lists the differences"))
            .hint("`--replace` drops the file's own edits of the policy, and keeps a copy of the file")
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
        says.extend(write(&policy, args).map_err(failed)?);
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
    Ok(arbiter_config::decode(&bytes).map_err(|why| why.to_string())?)
}

/// Returns what to print.
fn write(policy: &str, args: &WriteArgs) -> Result<Vec<String>, String> {
    let policy = parsed(&args.file, policy)?;
    let old = arbiter_config::read(&args.into).map_err(|error| error.to_string())?;
    let file = HostFile::at(&args.into).map_err(|error| error.to_string())?;

    let merged = if args.replace {
        let text = arbiter_config::with_policy(&args.into, &old, &policy)?;
        Merged { text, unapplied: Vec::new(), overrules: true }
    } else {
        let before = policy_before(&file, &args.file)?;
        arbiter_config::with_policy_change(&args.into, &old, before.as_ref(), &policy)?
    };

    let mut says = file.update(&old, &merged, &policy).map_err(|error| error.to_string())?;
    if !merged.unapplied.is_empty() {
        let tables = name_list(merged.unapplied.iter().map(String::as_str), NAMED);
        says.push(format!(
            "its own edits stay, and are not in force: {tables}. `arbiterctl policy apply` applies them, and `--replace` drops them"
        ));
    }
    Ok(says)
}

fn parsed(path: &Path, text: &str) -> Result<Policy, String> {
    let (policy, _) = arbiter_config::parse_policy(path, text).map_err(|refused| refused.to_string())?;
    Ok(policy)
}

/// The last policy that was written into the file. Before the first one, the node says which policy it had.
fn policy_before(file: &HostFile, source: &Path) -> Result<Option<Policy>, String> {
    let places = [file.beside("applied"), source.with_added_extension("before")];
    let Some(place) = places.iter().find(|place| place.exists()) else { return Ok(None) };

    let text = read(place).map_err(|why| format!("can't read {}: {why}", place.display()))?;
    parsed(place, &text).map(Some)
}

/// The configuration of a host. It keeps its owner and its permissions, and its copies get them. A link to it stays a link.
struct HostFile {
    path: PathBuf,
    data: std::fs::Metadata,
}

impl HostFile {
    fn at(path: &Path) -> std::io::Result<Self> {
        let path = path.canonicalize()?;
        Ok(Self { data: path.metadata()?, path })
    }

    fn beside(&self, extension: &str) -> PathBuf {
        self.path.with_added_extension(extension)
    }

    /// Returns what to print.
    fn update(&self, old: &str, merged: &Merged, policy: &Policy) -> std::io::Result<Vec<String>> {
        let name = self.path.display();
        let mut says = Vec::new();
        if merged.text == old {
            says.push(format!("{name} has this policy already; nothing was changed"));
        } else {
            let previous = self.beside("previous");
            says.push(format!("{name} has the policy now; its previous text is in {}", previous.display()));
            if merged.overrules {
                let copy = self.keep_for_good(old)?;
                says.push(format!(
                    "values that may have been your own are replaced: {} keeps them",
                    copy.display()
                ));
            }
            self.put(&previous, old)?;
            self.put(&self.path, &merged.text)?;
        }

        self.put(&self.beside("applied"), &arbiter_config::render_policy(policy))?;
        Ok(says)
    }

    /// The next write replaces the previous text, but never this copy.
    fn keep_for_good(&self, text: &str) -> std::io::Result<PathBuf> {
        let mut number = 1;
        while self.beside(&format!("kept-{number}")).exists() {
            number += 1;
        }
        let copy = self.beside(&format!("kept-{number}"));
        self.put(&copy, text).map(|()| copy)
    }

    fn put(&self, path: &Path, text: &str) -> std::io::Result<()> {
        arbiter_config::replace_file(
            path,
            text,
            self.data.mode() & 0o777,
            Some((self.data.uid(), self.data.gid())),
        )
    }
}
