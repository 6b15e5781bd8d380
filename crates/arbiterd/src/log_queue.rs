//! The queue between a node and the reader of its log. A thread of its own writes, so a reader that stops holds up nothing.

use std::collections::VecDeque;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// The most bytes that wait. A failover of two thousand routes logs about half of this.
const BYTES_MAX: usize = 4 * 1024 * 1024;

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Output {
    /// Whole lines for the standard error.
    Lines(Vec<u8>),
    /// An entry for the journal's socket, and the lines that stand for it if the socket refuses it.
    Entry { datagram: Vec<u8>, instead: Vec<u8> },
}

impl Output {
    fn bytes(&self) -> usize {
        match self {
            Self::Lines(lines) => lines.len(),
            Self::Entry { datagram, instead } => datagram.len() + instead.len(),
        }
    }
}

#[derive(Default)]
pub(crate) struct LogQueue {
    backlog: Mutex<Backlog>,
    changed: Condvar,
}

#[derive(Default)]
struct Backlog {
    outputs: VecDeque<Output>,
    /// Includes the output that is being written.
    bytes: usize,
    dropped: u64,
}

impl LogQueue {
    /// Starts the thread that calls `write`. When it has caught up after a full queue, `on_dropped` gets the number of lost outputs.
    pub fn start(
        write: impl Fn(Output) + Send + 'static,
        on_dropped: impl Fn(u64) + Send + 'static,
    ) -> std::io::Result<Arc<Self>> {
        let queue = Arc::new(Self::default());
        let shared = Arc::clone(&queue);
        std::thread::Builder::new().name("log".to_owned()).spawn(move || {
            loop {
                if let dropped @ 1.. = shared.write_next(&write) {
                    on_dropped(dropped);
                }
            }
        })?;
        Ok(queue)
    }

    /// Never waits. An output that has no room is dropped.
    pub fn push(&self, output: Output) {
        let mut backlog = self.backlog();
        if backlog.bytes + output.bytes() > BYTES_MAX {
            backlog.dropped += 1;
            return;
        }

        backlog.bytes += output.bytes();
        backlog.outputs.push_back(output);
        self.changed.notify_all();
    }

    /// Waits until all is written, but no longer than `limit`.
    pub fn flush(&self, limit: Duration) {
        drop(self.changed.wait_timeout_while(self.backlog(), limit, |backlog| backlog.bytes > 0));
    }

    /// Returns how many outputs were dropped, if the queue is empty now.
    fn write_next(&self, write: impl Fn(Output)) -> u64 {
        let filled = self.changed.wait_while(self.backlog(), |backlog| backlog.outputs.is_empty());
        let Some(output) = filled.unwrap_or_else(PoisonError::into_inner).outputs.pop_front() else {
            return 0;
        };

        let bytes = output.bytes();
        write(output);

        let mut backlog = self.backlog();
        backlog.bytes -= bytes;
        self.changed.notify_all();
        if backlog.outputs.is_empty() { std::mem::take(&mut backlog.dropped) } else { 0 }
    }

    fn backlog(&self) -> MutexGuard<'_, Backlog> {
        self.backlog.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc;

    #[test]
    fn a_reader_that_stops_costs_the_newest_lines_and_is_told_how_many() {
        let (written, reader) = mpsc::sync_channel(0);
        let (dropped, counts) = mpsc::channel();
        let queue = LogQueue::start(move |it| written.send(it).unwrap(), move |it| dropped.send(it).unwrap())
            .unwrap();
        let line = |number: u8| Output::Lines(vec![number; BYTES_MAX / 4]);

        (0..7).for_each(|number| queue.push(line(number)));
        queue.flush(Duration::from_millis(1));

        assert!(reader.iter().take(4).eq((0..4).map(line)));
        assert_eq!(counts.recv(), Ok(3));
    }
}
