//! Takes a text through the three steps, and returns the part of it that the caller needs.

use crate::characters::trimmed;
use crate::config::{Config, LinkConfig, Loaded, TunnelConfig};
use crate::context::Context;
use crate::problem;
use crate::problem::{ConfigProblem, Refused};
use crate::sections::{Document, Use};
use arbiter_core::policy::{Level, Policy, Problem};
use std::path::Path;

/// How many parts of TOML a text may have: words, signs, spaces, line ends and comments. The largest possible cluster needs a million.
/// While a text is parsed, each part takes up to 75 bytes of memory, however short it is.
const PARTS_MAX: usize = 1_500_000;

/// The largest policy, in bytes of JSON. The nodes agree on it in one entry of their log, which has at most 4 MiB, and the entry
/// contains a little more than the policy.
pub const POLICY_BYTES_MAX: usize = 4 * 1024 * 1024 - 64 * 1024;

/// Like [`load`](crate::load), but for a text that has already been read. Messages name `path`, and relative paths start at its
/// folder.
///
/// # Errors
/// All problems of the file, if one of them is an error.
pub fn parse(path: &Path, text: &str, node_name: &str) -> Result<Loaded, Refused> {
    let mut context = Context::default();
    let document = read_document(path, text, Use::Node, &mut context)?;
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

/// Like [`parse_policy`], but its routes have the file's `subnets` also if nothing in the policy uses them.
pub(crate) fn parse_policy_with_subnets(path: &Path, text: &str) -> Result<Policy, Refused> {
    let mut context = Context::default();
    let document = read_document(path, text, Use::Policy, &mut context)?;
    finish(path, text, &document.policy, document.policy.problems(), context)?;
    Ok(document.into_policy_with_subnets())
}

/// The links that a file asks for: one for each gateway with a `[[tunnel]]`, if it has the section `[detour]`.
///
/// # Errors
/// All problems of the file, if one of them is an error.
pub fn parse_links(path: &Path, text: &str) -> Result<Vec<LinkConfig>, Refused> {
    let mut context = Context::default();
    let document = read_document(path, text, Use::Policy, &mut context)?;
    finish(path, text, &document.policy, document.policy.problems(), context)?;
    Ok(document.into_links())
}

/// Reads the tunnels of a file, with the paths of their secrets resolved. The second part are the warnings about the
/// whole file.
///
/// # Errors
/// All problems of the file, if one of them is an error.
pub fn parse_tunnels(path: &Path, text: &str) -> Result<(Vec<TunnelConfig>, Vec<ConfigProblem>), Refused> {
    let mut context = Context::default();
    let mut document = read_document(path, text, Use::Policy, &mut context)?;
    let folder = path.parent().unwrap_or(Path::new(""));
    document.check_secrets(folder, &mut context);
    document.assign_return_routes(&mut context);
    let warnings = finish(path, text, &document.policy, document.policy.problems(), context)?;
    Ok((document.into_tunnels(folder), warnings))
}

fn read_policy(
    path: &Path,
    text: &str,
    problems: fn(&Policy) -> Vec<Problem>,
) -> Result<(Policy, Vec<ConfigProblem>), Refused> {
    let mut context = Context::default();
    let document = read_document(path, text, Use::Policy, &mut context)?;
    let warnings = finish(path, text, &document.policy, problems(&document.policy), context)?;
    Ok((document.policy, warnings))
}

/// Steps 1 and 2. An error if the text is not TOML.
fn read_document(path: &Path, text: &str, purpose: Use, context: &mut Context) -> Result<Document, Refused> {
    let is_comment = |line: &str| line.is_empty() || line.starts_with('#');
    if text.lines().map(trimmed).all(is_comment) {
        let (what, help) = if trimmed(text).is_empty() {
            ("the file is empty", "copy it again, or begin with cluster.example.toml")
        } else {
            (
                "the file has only comments",
                "if it should have more, check that its lines end with LF or CRLF, and not with CR alone",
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
    Document::read(text, purpose, context).ok_or_else(|| refused(path, text, std::mem::take(context)))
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
    if refused.problems.iter().any(|problem| problem.level == Level::Error) {
        return Err(refused);
    }
    Ok(refused.problems)
}

fn refused(path: &Path, text: &str, context: Context) -> Refused {
    Refused { problems: problem::locate(path, text, context.found) }
}
