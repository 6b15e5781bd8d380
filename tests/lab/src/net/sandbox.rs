//! The namespaces and the directory of a lab. Nothing of a lab stays when it ends, however it ends.
//!
//! The lab is the first process of its own process namespace, and has its own mount and network namespaces. Without root, it also has a
//! user namespace. When this process ends, also by SIGKILL, the kernel kills all processes of the lab. Then all hosts and links
//! disappear. Only the directory stays until `down` or the next lab removes it.

use anyhow::Context;
use serde::{Deserialize, Serialize};
use std::fs::{self, DirBuilder, File};
use std::os::unix::fs::DirBuilderExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

/// This file is locked while a directory is created. `sweep` does not remove it.
const LOCK: &str = "lock.kept";
/// The file that names the owner of a directory.
const OWNER: &str = "owner.json";
/// The directory of the lab that `up` leaves running.
const UP: &str = "up";
/// The directory of the last run that failed.
const LAST_KEPT: &str = "failed.kept";
/// The log of the lab itself.
pub(super) const LOG: &str = "lab.log";

/// A process. Its start time distinguishes it from a later process with the same id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Process {
    pub pid: u32,
    /// In the kernel's ticks since the machine booted.
    pub began: u64,
}

impl Process {
    /// The process with this id, if it is running.
    pub fn of(pid: u32) -> Option<Self> {
        let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
        let (state, began) = state_and_began(&stat)?;
        (state != 'Z').then_some(Self { pid, began })
    }

    /// Whether it is still running.
    pub fn lives(self) -> bool {
        Self::of(self.pid) == Some(self)
    }

    /// Kills it, if it is still the same process.
    pub fn kill(self) {
        if self.lives()
            && let Some(pid) = rustix::process::Pid::from_raw(self.pid.cast_signed())
        {
            // It may have exited since the check.
            rustix::process::kill_process(pid, rustix::process::Signal::KILL).ok();
        }
    }

    /// The first process inside the namespaces: the only child of the process that created them.
    pub fn inside(self) -> Option<Self> {
        let entries = fs::read_dir("/proc").ok()?;
        let pids = entries.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse::<u32>().ok());
        pids.filter(|pid| parent(*pid) == Some(self.pid)).find_map(Self::of)
    }
}

/// The state and the start time of a process, from its `stat` file. The name in parentheses may contain any character.
fn state_and_began(stat: &str) -> Option<(char, u64)> {
    let (_, rest) = stat.rsplit_once(')')?;
    let mut fields = rest.split_whitespace();
    let state = fields.next()?.chars().next()?;
    // The state is the third field, the beginning the twenty-second.
    Some((state, fields.nth(18)?.parse().ok()?))
}

fn parent(pid: u32) -> Option<u32> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    stat.rsplit_once(')')?.1.split_whitespace().nth(1)?.parse().ok()
}

/// The directory of all labs of this user. No other user can read it.
fn base() -> anyhow::Result<PathBuf> {
    let user = rustix::process::getuid().as_raw();
    let base = std::env::temp_dir().join(format!("route-arbiter-lab-{user}"));
    match DirBuilder::new().mode(0o700).create(&base) {
        Ok(()) => {}
        Err(error) if error.kind() == std::io::ErrorKind::AlreadyExists => {
            let owner = rustix::fs::stat(&base).map(|stat| stat.st_uid);
            anyhow::ensure!(owner == Ok(user), "{} belongs to another user; set TMPDIR", base.display());
        }
        Err(error) => {
            return Err(error).with_context(|| format!("{} can't be made; set TMPDIR", base.display()));
        }
    }
    Ok(base)
}

/// The directory of the lab that `up` starts, even if that lab is not running.
pub(super) fn folder_of_up() -> anyhow::Result<PathBuf> {
    Ok(base()?.join(UP))
}

/// The process that owns a directory, if it is running.
pub(super) fn owner(folder: &Path) -> Option<Process> {
    let text = fs::read(folder.join(OWNER)).ok()?;
    serde_json::from_slice::<Process>(&text).ok().filter(|owner| owner.lives())
}

/// Creates an empty directory that belongs to this process, and removes the directories of dead labs. A lock prevents that two labs that start at
/// the same time remove each other's folder.
fn new_folder(name: &str) -> anyhow::Result<PathBuf> {
    let path = base()?.join(LOCK);
    let lock = File::create(&path).with_context(|| format!("{} can't be made", path.display()))?;
    rustix::fs::flock(&lock, rustix::fs::FlockOperation::LockExclusive)?;
    sweep()?;
    let folder = base()?.join(name);
    DirBuilder::new()
        .mode(0o700)
        .create(&folder)
        .with_context(|| format!("{} can't be made", folder.display()))?;
    own(&folder, std::process::id())?;
    Ok(folder)
}

/// Creates the directory of a lab that ends with this process.
pub(super) fn new_folder_of_own() -> anyhow::Result<PathBuf> {
    new_folder(&format!("run-{}", std::process::id()))
}

/// Creates the directory of the lab that stays. It belongs to this process until [`own`] gives it to another one.
pub(super) fn new_folder_of_up() -> anyhow::Result<PathBuf> {
    new_folder(UP)
}

/// Records the owner of a directory.
pub(super) fn own(folder: &Path, pid: u32) -> anyhow::Result<()> {
    let process = Process::of(pid).context("the process has exited already")?;
    let path = folder.join(OWNER);
    fs::write(&path, serde_json::to_vec(&process)?)
        .with_context(|| format!("{} can't be written", path.display()))
}

/// Removes the directories of labs whose process has ended. The directory of the last failed run has another name and stays.
pub(super) fn sweep() -> anyhow::Result<()> {
    for entry in fs::read_dir(base()?)? {
        let folder = entry?.path();
        let kept = folder.extension().is_some_and(|extension| extension == "kept");
        if !kept && owner(&folder).is_none() {
            remove_cgroups(&folder);
            fs::remove_dir_all(&folder).with_context(|| format!("{} can't be removed", folder.display()))?;
        }
    }
    Ok(())
}

/// Removes the cgroups of the systems that the lab with this directory has booted. `tests/lab/hosts/boot` names them after the directory.
pub(super) fn remove_cgroups(folder: &Path) {
    let (Some(base), Some(lab)) = (folder.parent().and_then(Path::file_name), folder.file_name()) else {
        return;
    };
    let prefix = format!("{}-{}-", base.display(), lab.display());

    for top in ["/sys/fs/cgroup", "/sys/fs/cgroup/systemd", "/sys/fs/cgroup/unified"] {
        let cgroups = fs::read_dir(top).into_iter().flatten().flatten();
        for cgroup in cgroups.filter(|cgroup| cgroup.file_name().to_string_lossy().starts_with(&prefix)) {
            if let Err(error) = remove_cgroup(&cgroup.path()) {
                tracing::warn!(%error, "the cgroup {} stays", cgroup.path().display());
            }
        }
    }
}

fn remove_cgroup(cgroup: &Path) -> std::io::Result<()> {
    for entry in fs::read_dir(cgroup)? {
        let child = entry?.path();
        if child.is_dir() {
            remove_cgroup(&child)?;
        }
    }
    fs::remove_dir(cgroup)
}

/// Keeps the directory of a failed run, and removes the one kept before. Returns the new path.
pub(super) fn keep(folder: &Path) -> anyhow::Result<PathBuf> {
    let kept = base()?.join(LAST_KEPT);
    if kept.exists() {
        fs::remove_dir_all(&kept).with_context(|| format!("{} can't be removed", kept.display()))?;
    }
    fs::rename(folder, &kept).with_context(|| format!("{} can't be renamed", folder.display()))?;
    Ok(kept)
}

/// How this machine permits namespaces.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Rights {
    /// As root.
    Root,
    /// In a user namespace.
    UserNamespace,
}

impl Rights {
    fn words(self) -> &'static [&'static str] {
        match self {
            Self::Root => &[],
            Self::UserNamespace => &["--user", "--map-root-user"],
        }
    }

    /// Tests what this machine permits.
    ///
    /// # Errors
    /// It permits neither. The error has the result of each test.
    pub fn of_this_machine() -> anyhow::Result<Self> {
        let mut said = Vec::new();
        let root = rustix::process::geteuid().is_root();
        let ways = if root { &[Self::Root, Self::UserNamespace][..] } else { &[Self::UserNamespace][..] };
        for way in ways {
            match way.try_out() {
                Ok(()) => return Ok(*way),
                Err(error) => said.push(format!("{error:#}")),
            }
        }
        anyhow::bail!(
            "this machine does not permit network namespaces: {}. Run this command as root, or permit user namespaces and access to /dev/net/tun \
             (in a container: --privileged)",
            said.join("; ")
        )
    }

    /// Creates namespaces with a veth pair and a TUN device, and ends them again.
    fn try_out(self) -> anyhow::Result<()> {
        let test = "ip link add name a type veth peer name b && ip tuntap add mode tun name t";
        let output = self.unshare().args(["sh", "-ec", test]).stdin(Stdio::null()).output();
        let output = output.context("`unshare` can't be started; it is in the package util-linux")?;
        anyhow::ensure!(
            output.status.success(),
            "{}",
            String::from_utf8_lossy(&output.stderr).trim().replace('\n', ", ")
        );
        Ok(())
    }

    /// The command that creates the namespaces. It runs the arguments after it inside them.
    fn unshare(self) -> Command {
        let mut command = Command::new("unshare");
        command.args(self.words()).args([
            "--net",
            "--mount",
            "--pid",
            "--mount-proc",
            "--propagation",
            "private",
        ]);
        command.args(["--fork", "--kill-child=SIGKILL", "--"]);
        command
    }

    /// Starts this program inside the namespaces, detached from the terminal. Its output goes to the log in the directory.
    pub fn start_apart(self, folder: &Path, arguments: &[String]) -> anyhow::Result<Child> {
        let log = File::create(folder.join(LOG)).context("the log can't be made")?;
        let mut command = self.unshare();
        command.arg(std::env::current_exe()?).args(arguments);
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log).process_group(0);
        command.spawn().context("`unshare` can't be started")
    }

    /// Replaces this process with this program inside the namespaces. Returns only if that fails.
    pub fn become_inside(self, arguments: &[String]) -> anyhow::Error {
        let own = match std::env::current_exe() {
            Ok(own) => own,
            Err(error) => return error.into(),
        };
        anyhow::Error::from(self.unshare().arg(own).args(arguments).exec())
            .context("`unshare` can't be started")
    }
}

/// The command that enters the namespaces of a lab. A program and its arguments follow.
pub(super) fn enter(first: Process) -> anyhow::Result<Vec<String>> {
    let of_user = |pid: &str| fs::read_link(format!("/proc/{pid}/ns/user"));
    let pid = first.pid.to_string();
    let mut words = vec!["nsenter".to_owned(), "--target".to_owned(), pid.clone()];
    if of_user(&pid)? != of_user("self")? {
        words.push("--user".to_owned());
        words.push("--preserve-credentials".to_owned());
    }
    words.extend(["--net", "--mount", "--pid", "--"].map(str::to_owned));
    Ok(words)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_is_identified_by_its_start_time() {
        let own = Process::of(std::process::id()).unwrap();
        assert!(own.lives());
        assert!(!Process { began: own.began + 1, ..own }.lives(), "another process with its number");
        assert_eq!(
            state_and_began("7 (a) b) S 1 7 7 0 -1 0 0 0 0 0 0 0 0 0 20 0 1 0 4711 0"),
            Some(('S', 4711))
        );
        assert_eq!(state_and_began("nonsense"), None);
    }

    #[test]
    fn a_folder_belongs_to_a_running_process_only() {
        let folder = tempfile::tempdir().unwrap();
        assert_eq!(owner(folder.path()), None);
        own(folder.path(), std::process::id()).unwrap();
        assert_eq!(owner(folder.path()).map(|it| it.pid), Some(std::process::id()));
        let dead = Process { pid: std::process::id(), began: 1 };
        fs::write(folder.path().join(OWNER), serde_json::to_vec(&dead).unwrap()).unwrap();
        assert_eq!(owner(folder.path()), None);
    }
}
