//! Reads `cluster.toml` into a validated [`Config`], and reports all problems at once.
//!
//! All nodes use the same file. Its `[[node]]` tables list the nodes, and `--node NAME` selects one. Settings of a single node, such
//! as addresses, folders and logs, are in [`LocalConfig`]. Everything else becomes the [`Policy`], with ids instead of names and
//! milliseconds instead of durations.
//!
//! A file is read in three steps. Each problem has its line, its column and a correction:
//! 1. Syntax: if the file is not valid TOML, no other problems are reported. `syntax` names what a copy has changed.
//! 2. Form (`reader`, `sections`, `keys`): unknown keys, types, units, limits, names of nodes. A key that is almost right is read as if it
//!    were right, so that one mistake gives one problem.
//! 3. Meaning: the problems of [`Policy::problems`], with their lines, except where step 2 has already found one.

mod address;
mod bare;
mod config;
mod context;
mod duration;
mod encoding;
mod folder;
mod ipv6;
mod keys;
mod lookalike;
mod other_file;
mod problem;
mod profile;
mod reader;
mod sections;
mod syntax;
mod update;
mod writer;

pub use address::host_and_port;
pub use config::{
    Config, DetourConfig, Ec2Config, FollowConfig, IkeId, Ipv4Net, LinkConfig, Loaded, LocalConfig,
    LogConfig, LogFormat, RaftTiming, Seed, SharedTunnel, TlsConfig, TlsFiles, TunnelConfig, TunnelName,
    is_loopback,
};
pub use duration::{NotADuration, duration_ms};
pub use encoding::{NotText, decode};
pub use ipv6::with_brackets;
pub use keys::{Key, Section};
pub use lookalike::{Lookalike, meant_flag, trimmed, typed, visible};
pub use other_file::TextKind;
pub use problem::{ConfigProblem, LoadError, Position, Refused};
pub use sections::detour::parse_links;
pub use sections::tunnels::parse_tunnels;
pub use sections::{render_policy, sections};
pub use update::with_policy;

use arbiter_core::policy::{Policy, Problem, Severity};
use context::Context;
use sections::Document;
use std::path::Path;

/// The largest possible cluster, with nine nodes, two thousand routes and five thousand probes, needs about one
/// megabyte.
const FILE_BYTES_MAX: u64 = 8 * 1024 * 1024;

/// How many parts of TOML a text may have: words, signs, spaces, line ends and comments. The largest possible cluster needs a million.
/// While a text is parsed, each part takes up to 75 bytes of memory, however short it is.
const PARTS_MAX: usize = 1_500_000;

/// The largest policy, in bytes of JSON. The nodes agree on it in one entry of their log, which has at most 4 MiB, and the entry
/// contains a little more than the policy.
pub const POLICY_BYTES_MAX: usize = 4 * 1024 * 1024 - 64 * 1024;

/// Reads the configuration of the node with this name.
///
/// # Errors
/// Those of [`read`], and [`LoadError::Refused`] with all problems of the file.
pub fn load(path: &Path, node_name: &str) -> Result<Loaded, LoadError> {
    Ok(parse(path, &read(path)?, node_name)?)
}

/// Reads the text of a configuration, for callers that parse it more than once.
///
/// # Errors
/// The file can't be read, is much too large, or has another encoding.
pub fn read(path: &Path) -> Result<String, LoadError> {
    read_text(path, FILE_BYTES_MAX)
}

/// Reads a text file of at most `most` bytes, in one of the encodings of [`decode`].
///
/// # Errors
/// The file can't be read, is larger, or has another encoding. [`LoadError::reason`] says it without the path.
pub fn read_text(path: &Path, most: u64) -> Result<String, LoadError> {
    let unreadable = |source| LoadError::Unreadable { path: path.to_owned(), source };
    let size = std::fs::metadata(path).map_err(unreadable)?.len();
    if size > most {
        return Err(LoadError::TooLarge { path: path.to_owned(), size, most });
    }
    decode(std::fs::read(path).map_err(unreadable)?)
        .map_err(|why| LoadError::NotText { path: path.to_owned(), why })
}

/// Like [`load`], but for a text that has already been read. Messages name `path`, and relative paths start at its
/// folder.
///
/// # Errors
/// All problems of the file, if one of them is an error.
pub fn parse(path: &Path, text: &str, node_name: &str) -> Result<Loaded, Refused> {
    let mut context = Context::default();
    let document = read_document(path, text, sections::Use::Node, &mut context)?;
    let local = document.local(path, node_name, &mut context);
    let warnings = finish(path, text, &document.policy, document.policy.problems(), context)?;
    // `local` has reported why it is missing, so `finish` has already refused the file.
    let Some(local) = local else {
        return Err(Refused::default());
    };
    Ok(Loaded {
        config: Config { local, raft: document.raft, policy: document.policy, seed: document.seed },
        warnings,
    })
}

/// Reads only the policy of a file. Its nodes need no addresses.
///
/// # Errors
/// All problems of the file, if one of them is an error.
pub fn parse_policy(path: &Path, text: &str) -> Result<(Policy, Vec<ConfigProblem>), Refused> {
    read_policy(path, text, Policy::problems)
}

/// Like [`parse_policy`], for `check` and `policy apply`: it refuses the errors of [`Policy::problems_if_new`], too.
///
/// # Errors
/// All problems of the file, if one of them is an error.
pub fn parse_new_policy(path: &Path, text: &str) -> Result<(Policy, Vec<ConfigProblem>), Refused> {
    read_policy(path, text, Policy::problems_if_new)
}

fn read_policy(
    path: &Path,
    text: &str,
    problems: fn(&Policy) -> Vec<Problem>,
) -> Result<(Policy, Vec<ConfigProblem>), Refused> {
    let mut context = Context::default();
    let document = read_document(path, text, sections::Use::Policy, &mut context)?;
    let warnings = finish(path, text, &document.policy, problems(&document.policy), context)?;
    Ok((document.policy, warnings))
}

/// Steps 1 and 2. An error if the text is not TOML.
fn read_document(
    path: &Path,
    text: &str,
    purpose: sections::Use,
    context: &mut Context,
) -> Result<Document, Refused> {
    let is_comment = |line: &str| line.is_empty() || line.starts_with('#');
    if text.lines().map(trimmed).all(is_comment) {
        let (what, help) = if trimmed(text).is_empty() {
            ("the file is empty", "copy it again, or begin with cluster.example.toml")
        } else {
            (
                "the file has only comments",
                "if it should have more, check that its line ends were copied, too",
            )
        };
        context.error(None, "", what, help);
        return Err(refused(path, text, std::mem::take(context)));
    }
    if toml_parser::Source::new(text).lex().nth(PARTS_MAX).is_some() {
        let what = "the file has more lines, values and comments than the largest possible cluster needs";
        context.error(None, "", what, "check that it is the right file");
        return Err(refused(path, text, std::mem::take(context)));
    }
    Document::read(text, purpose, context).ok_or_else(|| {
        syntax::explain(text, context);
        refused(path, text, std::mem::take(context))
    })
}

/// Adds the problems of the policy, and returns the warnings if there is no error.
fn finish(
    path: &Path,
    text: &str,
    policy: &Policy,
    problems: Vec<Problem>,
    mut context: Context,
) -> Result<Vec<ConfigProblem>, Refused> {
    for problem in problems {
        context.add_policy_problem(problem);
    }
    let bytes = serde_json::to_vec(policy).map_or(0, |json| json.len());
    if bytes > POLICY_BYTES_MAX {
        let message = format!(
            "the policy is too large for the log of the nodes: {bytes} bytes, and at most {POLICY_BYTES_MAX}"
        );
        context.error(None, "", message, "shorten the names of paths, routes and probes, or leave some out");
    }
    let refused = refused(path, text, context);
    if refused.problems.iter().any(|problem| problem.severity == Severity::Error) {
        return Err(refused);
    }
    Ok(refused.problems)
}

fn refused(path: &Path, text: &str, context: Context) -> Refused {
    Refused { problems: problem::locate(path, text, context.found) }
}
