//! Faults of a host during a test: `strace` fails or delays the system calls of a process, as a faulty disk or a busy processor does.

use super::PATIENCE;
use rustix::process::{Pid, Signal, kill_process};
use std::process::Stdio;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};

/// The faults.
#[derive(Debug, Clone, Copy)]
pub enum HostFault {
    /// Writes reach the page cache, but not the disk.
    SyncFails,
    /// The file system is read-only, as after a disk error.
    ReadOnly,
    /// Each sync takes this much longer.
    SlowSync(Duration),
    /// A thread that lowers its priority gets no processor for this long.
    Busy(Duration),
}

impl HostFault {
    /// The arguments for `strace`: system calls, and how to change them.
    fn injection(self) -> String {
        match self {
            Self::SyncFails => "fdatasync,fsync,sync_file_range:error=EIO".to_owned(),
            Self::ReadOnly => "pwrite64:error=EROFS".to_owned(),
            Self::SlowSync(by) => format!("fdatasync:delay_enter={}", by.as_micros()),
            Self::Busy(time) => format!("setpriority:delay_exit={}", time.as_micros()),
        }
    }
}

/// The fault lasts until this is dropped.
pub struct FaultyHost {
    strace: Child,
}

impl FaultyHost {
    /// Starts the fault for a process. The test must run in namespaces, where it may trace its processes.
    pub async fn of(pid: Pid, fault: HostFault) -> Self {
        arbiter_isolation::require_programs(&["strace"]);
        let injection = fault.injection();
        let (calls, _) = injection.split_once(':').unwrap();
        let mut strace = Command::new("strace")
            .args(["-f", "-p", &pid.as_raw_nonzero().to_string(), "-o", "/dev/null"])
            .args(["-e", &format!("trace={calls}"), "-e", &format!("inject={injection}")])
            .stdin(Stdio::null())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .unwrap();
        let mut said = String::new();
        let mut words = BufReader::new(strace.stderr.take().unwrap());
        tokio::time::timeout(PATIENCE, words.read_line(&mut said)).await.unwrap().unwrap();
        assert!(said.contains(" attached"), "{said}");
        // Read the rest of its output, or `strace` would block.
        tokio::spawn(async move { tokio::io::copy(&mut words, &mut tokio::io::sink()).await });
        Self { strace }
    }

    /// Ends the fault.
    pub async fn heal(mut self) {
        let pid = Pid::from_raw(i32::try_from(self.strace.id().unwrap()).unwrap()).unwrap();
        kill_process(pid, Signal::TERM).unwrap();
        tokio::time::timeout(PATIENCE, self.strace.wait()).await.expect("strace ends").unwrap();
    }
}
