//! Reads `cluster.toml` into a validated [`Config`], and reports all problems at once.
//!
//! All nodes use the same file. Its `[[node]]` tables list the nodes, and `--node NAME` selects one. Settings of a single node, such
//! as addresses, folders and logs, are in [`LocalConfig`]. Everything else becomes the [`Policy`](arbiter_core::policy::Policy), with ids instead of names and
//! milliseconds instead of durations.
//!
//! A file is read in three steps. Each problem has its line, its column and a correction:
//! 1. Syntax: if the file is not valid TOML, no other problems are reported.
//! 2. Form (`reader`, `sections`, `keys`): unknown keys, types, units, limits, names of nodes. A key that is almost right is read as if it
//!    were right, so that one mistake gives one problem.
//! 3. Meaning: the problems of `Policy::problems`, with their lines, except where step 2 has already found one.

mod address;
mod bare;
mod characters;
mod config;
mod context;
mod duration;
mod encoding;
mod folder;
mod ipv6;
mod keys;
mod parse;
mod problem;
mod profile;
mod quote;
mod reader;
mod rendered;
mod replace;
mod sections;
mod toml_error;
mod update;
mod writer;

pub use address::host_and_port;
pub use characters::{trimmed, typed, visible};
pub use config::{
    Config, DetourConfig, Ec2Config, FollowConfig, IkeId, LinkConfig, Loaded, LocalConfig, LogConfig,
    LogFormat, RaftTiming, ReturnRoute, Returned, Seed, SharedTunnel, TlsConfig, TlsFiles, TunnelBgp,
    TunnelConfig, TunnelName, is_loopback,
};
pub use duration::{NotADuration, duration_ms};
pub use encoding::{NotText, decode};
pub use ipv6::with_brackets;
pub use keys::{Key, Section};
pub use parse::{POLICY_BYTES_MAX, parse, parse_links, parse_new_policy, parse_policy, parse_tunnels};
pub use problem::{ConfigProblem, LoadError, Position, Refused};
pub use rendered::RenderedTable;
pub use replace::replace_file;
pub use sections::{render_policy, sections};
pub use update::{Merged, with_policy, with_policy_change};

use std::path::Path;

/// The largest possible cluster, with nine nodes, two thousand routes and five thousand probes, needs about one
/// megabyte.
const FILE_BYTES_MAX: u64 = 8 * 1024 * 1024;

/// Begins the comment that says from which version of the policy a file was made. The version and a semicolon follow.
pub const VERSION_COMMENT: &str = "# policy version ";

/// Reads the configuration of the node with this name.
///
/// # Errors
/// Those of [`read`], and [`LoadError::Refused`] with all problems of the file.
pub fn load(path: &Path, node_name: &str) -> Result<Loaded, LoadError> {
    Ok(parse(path, &read(path)?, node_name)?)
}

/// The name of this host's node: `node.env` beside its configuration has it for the systemd unit.
pub fn node_of_host(configuration: &Path) -> Option<String> {
    let variables = std::fs::read_to_string(configuration.with_file_name("node.env")).ok()?;
    let node = variables.lines().find_map(|line| line.trim().strip_prefix("ARBITER_NODE="))?;
    Some(node.trim_matches(['"', '\'', ' ']).to_owned())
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
    decode(&std::fs::read(path).map_err(unreadable)?)
        .map_err(|why| LoadError::NotText { path: path.to_owned(), why })
}
