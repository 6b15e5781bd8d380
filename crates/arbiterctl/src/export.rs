//! The first line of `policy show`. It says from which version a file was made, so that an old export can't undo newer changes.
//!
//! It is a format, although people read it too: files of earlier releases have the same line.

use crate::view::who;
use arbiter_config::VERSION_COMMENT;
use arbiter_core::time::Utc;
use arbiter_proto::v1::GetPolicyReply;

/// The export from which a file was made.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Export<'a> {
    pub version: u64,
    /// The whole line. Its time tells two exports of one version apart.
    pub line: &'a str,
}

impl<'a> Export<'a> {
    pub fn first_line(policy: &GetPolicyReply) -> String {
        let answered = who(&policy.answered);
        let quality = if answered.linearizable { "linearizable" } else { "STALE" };
        format!(
            "{VERSION_COMMENT}{}; view of {} at {}, {quality}",
            policy.version,
            answered.by,
            Utc(answered.wall_ms)
        )
    }

    /// People may have written their own comments above the line.
    pub fn of(text: &'a str) -> Option<Self> {
        text.lines().map(str::trim).find_map(|line| {
            let (version, _) = line.strip_prefix(VERSION_COMMENT)?.split_once(';')?;
            Some(Self { version: version.parse().ok()?, line })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_line_is_found_below_comments_and_with_any_line_ends() {
        let line = Export::first_line(&GetPolicyReply { version: 3, ..GetPolicyReply::default() });
        let text = format!("# ours\r\n\r\n{line} \r\nversion = 1\r\n");

        assert_eq!(Export::of(&text), Some(Export { version: 3, line: &line }));
        assert_eq!(Export::of("# policy version of the network team\nversion = 1"), None);
    }
}
