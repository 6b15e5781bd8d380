//! What the text of a script shows.

use arbiter_core::policy::Policy;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// `ReplaceRoute` in the AWS CLI, the EC2 API tools, the SDKs and the query API, and the settings that `arbiterd init` reads. In lower case.
const SIGNS: [&str; 7] =
    ["replace-route", "ec2reprt", "replace_route", "replaceroute", "vpn_rt_id=", "nat_rt_id=", "my_rt_id="];

/// This only grants the call, as in `aws.sh`.
const PERMISSION: &str = "ec2:replaceroute";

/// The scripts that AWS has published, without what separates their words.
const USUAL_NAMES: [&str; 2] = ["vpnmonitor", "natmonitor"];

const EXTENSIONS: [&str; 5] = ["sh", "bash", "py", "pl", "rb"];

/// A script that moves routes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Script {
    pub file: PathBuf,
    /// The route tables that it names.
    pub tables: BTreeSet<String>,
}

impl Script {
    /// `None` if the text moves no route.
    pub fn of(file: &Path, text: &str) -> Option<Self> {
        let code = commands(text).collect::<Vec<_>>().join("\n").to_lowercase().replace(PERMISSION, "");
        let creates_anew = code.contains("delete-route ") && code.contains("create-route ");
        if !creates_anew && !SIGNS.iter().any(|sign| code.contains(sign)) {
            return None;
        }

        let words = code.split(|c: char| !c.is_ascii_alphanumeric() && c != '-');
        let tables = words.filter(|word| is_table(word)).map(str::to_owned).collect();
        Some(Self { file: file.to_owned(), tables })
    }

    /// For a script whose text shows nothing.
    pub fn by_name(file: &Path) -> Option<Self> {
        let name = file.file_name()?.to_str()?.to_lowercase().replace(['-', '_'], "");
        let is_usual = name.ends_with(".sh") && USUAL_NAMES.iter().any(|usual| name.contains(usual));
        is_usual.then(|| Self { file: file.to_owned(), tables: BTreeSet::new() })
    }

    /// A script that names no table finds its tables when it runs, so they may be any.
    pub fn may_move_routes_of(&self, policy: &Policy) -> bool {
        self.tables.is_empty() || policy.routes.iter().any(|route| self.tables.contains(route.table()))
    }
}

fn is_table(word: &str) -> bool {
    word.strip_prefix("rtb-").is_some_and(|id| !id.is_empty() && id.chars().all(|c| c.is_ascii_hexdigit()))
}

/// The lines that are neither empty nor comments.
fn commands(text: &str) -> impl Iterator<Item = &str> {
    text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'))
}

/// Whether its first command is `exit`, as the quick start leaves it.
pub(super) fn is_turned_off(text: &str) -> bool {
    commands(text).next().is_some_and(|first| first.split([' ', ';']).next() == Some("exit"))
}

/// Tells a script from the logs and other files that a command names.
pub(super) fn is_script(file: &Path, text: &str) -> bool {
    text.starts_with("#!") || file.extension().is_some_and(|own| EXTENSIONS.iter().any(|known| own == *known))
}

/// The files that a script, a crontab or a unit may run. A relative name counts from the last `cd` or `WorkingDirectory`.
pub(super) fn files_named_in(text: &str) -> Vec<PathBuf> {
    let is_separator = |c: char| c.is_whitespace() || "\"'`;&|<>()=".contains(c);
    let words = commands(text).flat_map(|line| line.split(is_separator)).filter(|word| !word.is_empty());

    let mut files = Vec::new();
    let mut directory = None;
    let mut previous = "";
    for word in words {
        // systemd allows these before a command.
        let path = Path::new(word.trim_start_matches(['-', '+', '@', '!']));
        if matches!(previous, "cd" | "WorkingDirectory") {
            directory = Some(path);
        } else if path.is_absolute() {
            files.push(path.to_owned());
        } else if let Some(directory) = directory.filter(|_| word.contains('.')) {
            files.push(directory.join(path).components().collect());
        }
        previous = word;
    }
    files
}
