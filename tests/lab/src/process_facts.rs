//! Reads the memory and the CPU time of a process.

use anyhow::Context;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use tokio::time::Instant;

/// Linux reports the time of a process in hundredths of a second.
const TICK_NS: u64 = 10_000_000;
/// It rounds the time in the program and the time in the kernel separately.
const ROUNDING_TICKS: u64 = 2;

/// The memory of a process.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Memory {
    pub resident_bytes: u64,
    /// Without the pages of files, which the kernel loads and frees as it likes.
    pub own_bytes: u64,
}

impl Memory {
    /// # Errors
    /// The process has ended.
    pub fn of(pid: u32) -> anyhow::Result<Self> {
        let status = read(pid, "status")?;
        let bytes = |name: &str| -> anyhow::Result<u64> {
            let line = status.lines().find_map(|line| line.strip_prefix(name));
            let kib = line.with_context(|| format!("no {name}"))?.trim_end_matches("kB").trim();
            Ok(kib.parse::<u64>()? * 1_024)
        };
        Ok(Self { resident_bytes: bytes("VmRSS:")?, own_bytes: bytes("RssAnon:")? })
    }
}

/// Counts the CPU time of a process and of all its descendants, including the kernel's part.
#[derive(Debug)]
pub struct Stopwatch {
    pid: u32,
    at: Instant,
    /// The nanoseconds of each living thread.
    threads: BTreeMap<u32, u64>,
    /// The sum of all processes. It is coarse, but includes threads and children that have ended.
    ticks: u64,
    processes: u64,
}

impl Stopwatch {
    /// # Errors
    /// The process has ended, or the kernel does not tell the times of threads.
    pub fn start(pid: u32) -> anyhow::Result<Self> {
        let all: Vec<_> = numbers_in("/proc").filter_map(Stat::of).collect();
        let mut watch = Self { pid, at: Instant::now(), threads: BTreeMap::new(), ticks: 0, processes: 0 };
        let mut family: Vec<_> = all.iter().filter(|it| it.pid == pid).collect();
        while let Some(member) = family.pop() {
            family.extend(all.iter().filter(|it| it.parent == member.pid));
            watch.ticks += member.ticks;
            watch.processes += 1;
            watch.threads.extend(numbers_in(&format!("/proc/{}/task", member.pid)).filter_map(|thread| {
                let times = read(member.pid, &format!("task/{thread}/schedstat")).ok()?;
                Some((thread, times.split(' ').next()?.parse::<u64>().ok()?))
            }));
        }
        anyhow::ensure!(!watch.threads.is_empty(), "process {pid} has ended, or has no file `schedstat`");
        Ok(watch)
    }

    /// The time since the start, in percent of a core.
    ///
    /// # Errors
    /// The process has ended.
    pub fn percent(&self) -> anyhow::Result<f64> {
        let now = Self::start(self.pid)?;
        Ok(100.0 * now.nanoseconds_since(self) as f64 / (now.at - self.at).as_nanos() as f64)
    }

    fn nanoseconds_since(&self, start: &Self) -> u64 {
        let before = |thread: &u32| start.threads.get(thread).copied().unwrap_or(0);
        let living: u64 = self.threads.iter().map(|(thread, ns)| ns.saturating_sub(before(thread))).sum();
        living.max(self.ticks.saturating_sub(start.ticks + ROUNDING_TICKS * self.processes) * TICK_NS)
    }
}

struct Stat {
    pid: u32,
    parent: u32,
    ticks: u64,
}

impl Stat {
    fn of(pid: u32) -> Option<Self> {
        let stat = read(pid, "stat").ok()?;
        // The second field is the name in brackets. It can contain any character.
        let fields: Vec<_> = stat.rsplit_once(')')?.1.split_whitespace().collect();
        // The first one here is field 3. The times of the process and of its ended children are fields 14 to 17.
        let ticks = fields.get(11..15)?.iter().map(|word| word.parse::<u64>().ok()).sum::<Option<u64>>()?;
        Some(Self { pid, parent: fields.get(1)?.parse().ok()?, ticks })
    }
}

/// The processes or threads in a directory of `/proc`. Each can end at any moment, so errors are no surprise.
fn numbers_in(folder: &str) -> impl Iterator<Item = u32> {
    let entries = std::fs::read_dir(folder).into_iter().flatten();
    entries.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok())
}

fn read(pid: u32, file: &str) -> anyhow::Result<String> {
    let path = format!("/proc/{pid}/{file}");
    std::fs::read_to_string(&path).with_context(|| format!("{path} can't be read: the process has ended"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn this_process_has_memory_and_its_children_are_counted() {
        let own = std::process::id();
        let memory = Memory::of(own).unwrap();
        assert!(0 < memory.own_bytes && memory.own_bytes < memory.resident_bytes);
        let child = tokio::process::Command::new("sleep").arg("60").kill_on_drop(true).spawn().unwrap();
        assert!(Stopwatch::start(own).unwrap().threads.contains_key(&child.id().unwrap()));
        assert!(Memory::of(u32::MAX).is_err() && Stopwatch::start(u32::MAX).is_err());
    }

    #[test]
    fn living_threads_count_exactly_and_ended_ones_by_ticks() {
        let watch = |threads: &[(u32, u64)], ticks| {
            let threads = threads.iter().copied().collect();
            Stopwatch { pid: 1, at: Instant::now(), threads, ticks, processes: 1 }
        };
        let start = watch(&[(1, 100), (2, 900)], 5);
        assert_eq!(watch(&[(1, 130), (3, 7)], 6).nanoseconds_since(&start), 37);
        assert_eq!(watch(&[(1, 130)], 17).nanoseconds_since(&start), 10 * TICK_NS);
    }
}
