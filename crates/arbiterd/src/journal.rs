//! systemd's journal: the priority of each line, and entries with fields of their own. A line without a priority counts as information:
//! `journalctl -p err` would show no error.
//!
//! tracing-journald writes on the thread that logs, so a journal that stalls would stall a failover. Here each entry passes a bounded queue.

use crate::log_queue::{LogQueue, Output};
use std::backtrace::{Backtrace, BacktraceStatus};
use std::io::{Result, Write};
use std::os::fd::AsFd;
use std::os::linux::fs::MetadataExt;
use std::os::unix::net::UnixDatagram;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tracing::{Level, Metadata};
use tracing_subscriber::fmt::MakeWriter;

/// The beginnings of lines that the journal reads and removes: sd-daemon(3).
const ERROR: &str = "<3>";
const WARNING: &str = "<4>";
const INFO: &str = "<6>";
const DEBUG: &str = "<7>";

/// Where the journal takes entries with fields.
const SOCKET: &str = "/run/systemd/journal/socket";

/// How long the end of the process waits for the reader of its last lines.
const FLUSH_WITHIN: Duration = Duration::from_secs(2);

/// Without it, each line is written at once.
static QUEUE: OnceLock<Arc<LogQueue>> = OnceLock::new();

/// From now on, nothing waits for the reader of the log. This starts a thread, so a node calls it after it has dropped its privileges.
///
/// # Errors
/// The thread does not start.
pub fn write_in_background() -> Result<()> {
    let on_dropped = |lines| tracing::warn!(lines, "log lines were dropped, because nobody read the log");
    let queue = LogQueue::start(write_now, on_dropped)?;
    QUEUE.get_or_init(|| queue);
    Ok(())
}

/// Gives the last lines a moment before the process ends.
pub fn flush() {
    if let Some(queue) = QUEUE.get() {
        queue.flush(FLUSH_WITHIN);
    }
}

fn write(output: Output) {
    match QUEUE.get() {
        Some(queue) => queue.push(output),
        None => write_now(output),
    }
}

fn write_now(output: Output) {
    let send = |datagram: &[u8]| UnixDatagram::unbound()?.send_to(datagram, SOCKET);
    let lines = match output {
        Output::Entry { datagram, .. } if send(&datagram).is_ok() => return,
        Output::Entry { instead: lines, .. } | Output::Lines(lines) => lines,
    };
    // The log is where such an error would be reported.
    drop(std::io::stderr().write_all(&lines));
}

/// Whether systemd has connected the standard error of this process to the journal.
pub fn is_connected() -> bool {
    let connected = std::env::var("JOURNAL_STREAM").unwrap_or_default();
    let file = std::io::stderr().as_fd().try_clone_to_owned().map(std::fs::File::from);
    let data = file.and_then(|file| file.metadata());
    data.is_ok_and(|data| connected == format!("{}:{}", data.st_dev(), data.st_ino()))
}

/// Writes an error for the operator to the standard error, also before the log has started.
pub fn print_error(text: &str) {
    let priority = is_connected().then_some(ERROR);
    // If this can't be written either, the exit code is all that is left.
    drop(Record { priority }.write_all(format!("{}\n", text.trim_end()).as_bytes()));
}

/// Adds an entry with these fields to the journal. Empty ones are left out. If the journal refuses it, the line `instead` is logged.
pub(crate) fn send(fields: &[(&str, &str)], instead: &str) {
    write(Output::Entry { datagram: entry(fields), instead: format!("{instead}\n").into_bytes() });
}

/// Logs a line without a time or a level before it.
pub(crate) fn print_bare(line: &str) {
    write(Output::Lines(format!("{line}\n").into_bytes()));
}

/// An entry in the journal's own protocol. Each value has its length before it, so that it can have several lines.
fn entry(fields: &[(&str, &str)]) -> Vec<u8> {
    let field = |(name, value): &(&str, &str)| {
        [name.as_bytes(), b"\n", &(value.len() as u64).to_le_bytes(), value.as_bytes(), b"\n"].concat()
    };
    fields.iter().filter(|(_, value)| !value.is_empty()).flat_map(field).collect()
}

/// Writes a panic like any other error.
pub fn mark_panics() {
    std::panic::set_hook(Box::new(|panic| {
        let trace = Backtrace::capture();
        let is_there = trace.status() == BacktraceStatus::Captured;
        print_error(&format!("{panic}{}", if is_there { format!("\n{trace}") } else { String::new() }));
        if std::thread::current().name() == Some("main") {
            flush();
        }
    }));
}

/// Where the log goes: to the standard error.
pub(crate) struct Lines {
    pub with_priority: bool,
}

/// The lines of one event.
pub(crate) struct Record {
    priority: Option<&'static str>,
}

impl<'a> MakeWriter<'a> for Lines {
    type Writer = Record;

    fn make_writer(&'a self) -> Record {
        Record { priority: self.with_priority.then_some(INFO) }
    }

    fn make_writer_for(&'a self, event: &Metadata<'_>) -> Record {
        let priority = match *event.level() {
            Level::ERROR => ERROR,
            Level::WARN => WARNING,
            Level::INFO => INFO,
            Level::DEBUG | Level::TRACE => DEBUG,
        };
        Record { priority: self.with_priority.then_some(priority) }
    }
}

impl Write for Record {
    /// Takes whole lines. Each of them becomes an entry of the journal.
    fn write(&mut self, text: &[u8]) -> Result<usize> {
        match self.priority {
            Some(priority) => {
                let marked =
                    text.split_inclusive(|byte| *byte == b'\n').flat_map(|line| [priority.as_bytes(), line]);
                write(Output::Lines(marked.collect::<Vec<_>>().concat()));
            }
            None => write(Output::Lines(text.to_vec())),
        }
        Ok(text.len())
    }

    fn flush(&mut self) -> Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_value_can_add_a_field() {
        let bytes = entry(&[("MESSAGE", "a\nPRIORITY=0"), ("EMPTY", ""), ("A", "b")]);
        assert_eq!(bytes, b"MESSAGE\n\x0c\0\0\0\0\0\0\0a\nPRIORITY=0\nA\n\x01\0\0\0\0\0\0\0b\n");
    }
}
