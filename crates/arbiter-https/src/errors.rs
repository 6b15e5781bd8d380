//! Errors of connections, for people.

use std::error::Error;

/// Messages of the SDK's layers that contain no information.
const WRAPPERS: &[&str] = &["dispatch failure", "io error", "other", "unhandled error"];

/// An error and its causes in one line, without these messages.
pub fn error_chain(err: &(dyn Error + 'static)) -> String {
    let causes = std::iter::successors(Some(err), |&err| err.source());
    // Some of them have several lines.
    let causes = causes.map(|cause| cause.to_string().split_whitespace().collect::<Vec<_>>().join(" "));
    let mut said: Vec<String> = Vec::new();
    for cause in causes.filter(|cause| !WRAPPERS.contains(&cause.as_str())) {
        if !said.last().is_some_and(|last| last.ends_with(&cause)) {
            said.push(cause);
        }
    }
    said.join(": ")
}
