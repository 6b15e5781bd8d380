//! A host that is switched on: its namespaces, and the processes in them.
//!
//! One sleeping process holds a host's namespaces (network, mounts, host name). When it is killed together with the other processes, the
//! namespaces disappear with their links. This simulates a loss of power.

use super::exec;
use super::topology::Host;
use crate::process::Process;
use anyhow::Context;
use rustix::process::{Pid, Signal};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};
use tokio::time::timeout;

/// How long a host without services may take to start: normally some milliseconds.
const HOLDER_LIMIT: Duration = Duration::from_secs(20);
/// How long the processes may take to exit when the host shuts down.
const SHUTDOWN_LIMIT: Duration = Duration::from_secs(2);

/// Gives a host its own view of the files: an empty `/run`, and strongSwan's configuration in the standard places. So programs find it
/// without options, also under AppArmor.
const HOLDER: &str = r#"
hostname "$1"
echo $$ >"$2/pid"
mount -t tmpfs -o mode=0755 tmpfs /run
if [ -e "$2/strongswan.conf" ]; then
    mount --bind "$2/strongswan.conf" /etc/strongswan.conf
    mount --bind "$2/swanctl" /etc/swanctl
fi
echo up
exec sleep infinity
"#;

/// Kernel settings for every host, before its links are connected: no reverse path filter, no IPv6, and ping for all users.
const SETTLE: &str = r"
cd /proc/sys/net/ipv4
for file in conf/*/rp_filter conf/*/send_redirects conf/*/accept_redirects; do echo 0 >$file; done
echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6 2>/dev/null || true
echo 0 0 >ping_group_range
";

/// The processes that hold the namespaces of the running hosts.
#[derive(Debug, Default)]
pub(super) struct Pids(Mutex<BTreeMap<Host, u32>>);

impl Pids {
    /// The process that holds a host's namespaces. `None` while the host is off.
    pub fn of(&self, host: Host) -> Option<u32> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).get(&host).copied()
    }

    pub fn set(&self, host: Host, pid: Option<u32>) {
        let mut pids = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match pid {
            Some(pid) => pids.insert(host, pid),
            None => pids.remove(&host),
        };
    }

    /// All running hosts.
    pub fn all(&self) -> BTreeMap<Host, u32> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

/// Drops all packets of a host that has lost power.
const DARK: &str = "\
table ip dark {
    chain in { type filter hook prerouting priority raw; policy drop; }
    chain out { type filter hook output priority raw; policy drop; }
}
";

/// A process that a host runs for as long as it is up. When the host shuts down, they end in this order, as systemd ends them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Service {
    /// systemd, which runs the node of an installation.
    System,
    /// The node.
    Arbiterd,
    /// The BFD sessions of a gateway.
    Bfd,
    /// The routing daemon of a router, or the BGP sessions of a gateway.
    Bird,
    /// FRR's protocols, and what sets its routes.
    Bgpd,
    Bfdd,
    Staticd,
    Ospfd,
    Zebra,
    /// strongSwan's daemon.
    Charon,
    /// Another tool in place of the node.
    Peer,
    /// A separate program that the tool needs.
    Pinger,
}

impl Service {
    pub const fn name(self) -> &'static str {
        match self {
            Self::System => "system",
            Self::Arbiterd => "arbiterd",
            Self::Bfd => "bfd",
            Self::Bird => "bird",
            Self::Bgpd => "bgpd",
            Self::Bfdd => "bfdd",
            Self::Staticd => "staticd",
            Self::Ospfd => "ospfd",
            Self::Zebra => "zebra",
            Self::Charon => "charon",
            Self::Peer => "peer",
            Self::Pinger => "pinger",
        }
    }
}

/// A host that is switched on.
#[derive(Debug)]
pub(super) struct Machine {
    host: Host,
    /// The directory with configuration, data and logs. It stays when the host is off, as a disk does.
    folder: PathBuf,
    pid: u32,
    holder: Child,
    services: BTreeMap<Service, Process>,
}

impl Machine {
    pub async fn switch_on(host: Host, folder: &Path) -> anyhow::Result<Self> {
        std::fs::create_dir_all(folder).with_context(|| format!("{} can't be made", folder.display()))?;
        let mut holder = Command::new("unshare")
            .args(["--net", "--mount", "--uts", "--propagation", "private", "--"])
            .args(["sh", "-ec", HOLDER, "holder", host.name()])
            .arg(folder)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .context("`unshare` can't be started; it is in the package util-linux")?;
        let pid = holder.id().context("the process that holds the namespaces has exited")?;
        let out = holder.stdout.take().context("a pipe was asked for")?;
        let mut line = String::new();
        let read = timeout(HOLDER_LIMIT, BufReader::new(out).read_line(&mut line)).await;
        read.with_context(|| format!("the namespaces of {host} are not ready after {HOLDER_LIMIT:?}"))??;
        anyhow::ensure!(line == "up\n", "the namespaces of {host} can't be made (see the line above)");
        let machine = Self { host, folder: folder.to_owned(), pid, holder, services: BTreeMap::new() };
        machine.run(&["sh", "-ec", SETTLE], "").await?;
        if host.forwards() {
            machine.set_forwarding(true).await?;
        }
        Ok(machine)
    }

    pub const fn pid(&self) -> u32 {
        self.pid
    }

    /// The command that runs a program inside the host.
    fn enter(&self) -> [String; 7] {
        let words = ["nsenter", "--target", &self.pid.to_string(), "--net", "--mount", "--uts", "--"];
        words.map(str::to_owned)
    }

    /// A program inside the host, for a caller that sets its environment.
    pub fn command(&self, program: &Path) -> Command {
        let [nsenter, rest @ ..] = self.enter();
        let mut command = Command::new(nsenter);
        command.args(rest).arg(program);
        command
    }

    /// Runs a program inside the host and waits for its end.
    pub async fn run(&self, words: &[&str], input: &str) -> anyhow::Result<String> {
        let enter = self.enter();
        let all: Vec<_> = enter.iter().map(String::as_str).chain(words.iter().copied()).collect();
        exec::run(&all, input).await.with_context(|| format!("on {}", self.host))
    }

    /// Runs `ip` commands inside the host.
    pub async fn ip(&self, lines: &[String]) -> anyhow::Result<()> {
        if lines.is_empty() {
            return Ok(());
        }
        self.run(&["ip", "-batch", "-"], &(lines.join("\n") + "\n")).await.map(|_| ())
    }

    /// Loads nftables rules inside the host, all or none.
    pub async fn nft(&self, rules: &str) -> anyhow::Result<()> {
        self.run(&["nft", "-f", "-"], rules).await.map(|_| ())
    }

    /// Turns IP forwarding on or off.
    pub async fn set_forwarding(&self, on: bool) -> anyhow::Result<()> {
        let order = format!("echo {} >/proc/sys/net/ipv4/ip_forward", u8::from(on));
        self.run(&["sh", "-ec", &order], "").await.map(|_| ())
    }

    /// How many packets an interface of the host has sent. `None` if there is no such interface.
    pub fn packets_sent(&self, interface: &str) -> Option<u64> {
        let table = std::fs::read_to_string(format!("/proc/{}/net/dev", self.pid)).ok()?;
        packets_sent(&table, interface)
    }

    /// The log of a service.
    pub fn log(&self, service: Service) -> PathBuf {
        self.folder.join(format!("{}.log", service.name()))
    }

    /// Starts a service. Does nothing if it is running. `prepare` adds arguments and environment variables.
    pub fn start(
        &mut self,
        service: Service,
        program: &Path,
        prepare: impl FnOnce(&mut Command),
    ) -> anyhow::Result<()> {
        if self.services.contains_key(&service) {
            return Ok(());
        }
        let mut command = self.command(program);
        prepare(&mut command);
        let process = Process::start(&mut command, &self.log(service));
        let process = process.with_context(|| format!("{} on {}", program.display(), self.host))?;
        self.services.insert(service, process);
        Ok(())
    }

    /// Kills a service (SIGKILL) and waits for its end.
    pub async fn kill(&mut self, service: Service) -> anyhow::Result<()> {
        match self.services.remove(&service) {
            Some(mut process) => process.kill().await,
            None => Ok(()),
        }
    }

    /// Takes a running service out of the host's care, so that it can end by itself.
    pub fn release(&mut self, service: Service) -> Option<Process> {
        self.services.remove(&service)
    }

    /// The process of a running service.
    pub fn pid_of(&self, service: Service) -> Option<Pid> {
        self.services.get(&service)?.pid()
    }

    /// Whether a service has been started and not been killed since.
    pub fn runs(&self, service: Service) -> bool {
        self.services.contains_key(&service)
    }

    /// The exit status of a service that has exited by itself. After that, the service counts as not started.
    pub fn end_of(&mut self, service: Service) -> anyhow::Result<Option<ExitStatus>> {
        let Some(process) = self.services.get_mut(&service) else { return Ok(None) };
        let end = process.status()?;
        if end.is_some() {
            self.services.remove(&service);
        }
        Ok(end)
    }

    /// Fails if a service has exited unexpectedly. With `node_may_end`, the node may exit.
    pub fn check(&mut self, node_may_end: bool) -> anyhow::Result<()> {
        let checked = self.services.iter_mut().filter(|(it, _)| !node_may_end || **it != Service::Arbiterd);
        for (service, process) in checked {
            process.ensure_runs(&format!("{} on {}", service.name(), self.host))?;
        }
        Ok(())
    }

    /// Shuts the host down: services get SIGTERM, and SIGKILL if they don't exit in time.
    pub async fn shut_down(mut self) -> anyhow::Result<()> {
        for (service, mut process) in std::mem::take(&mut self.services) {
            if process.signal(Signal::TERM).is_err() || process.end(SHUTDOWN_LIMIT).await.is_err() {
                self.services.insert(service, process);
            }
        }
        self.lose_power().await
    }

    /// Simulates a loss of power: all processes are killed at once. Returns when the host is gone.
    pub async fn lose_power(mut self) -> anyhow::Result<()> {
        // First drop all packets, in one step. Killing the processes takes tens of milliseconds, and until the namespace
        // is gone, the host's kernel would still answer pings.
        self.nft(DARK).await?;
        // Signal all of them before waiting for any.
        for process in self.services.values() {
            process.signal(Signal::KILL).ok();
        }
        kill_strays(self.pid)?;
        for process in self.services.values_mut() {
            process.kill().await?;
        }
        self.holder.kill().await.with_context(|| format!("{} can't be switched off", self.host))
    }
}

/// Kills other processes in the network namespace of that process, such as a shell of `scripts/lab shell`, but not the process itself.
/// Only the lab's own processes are visible here, because the lab has its own process namespace.
fn kill_strays(holder: u32) -> anyhow::Result<()> {
    let namespace = |pid: u32| std::fs::read_link(format!("/proc/{pid}/ns/net")).ok();
    let Some(ours) = namespace(holder) else { return Ok(()) };
    for entry in std::fs::read_dir("/proc")? {
        let Some(pid) = entry?.file_name().to_str().and_then(|name| name.parse::<u32>().ok()) else {
            continue;
        };
        if pid != holder
            && namespace(pid).as_ref() == Some(&ours)
            && let Some(pid) = rustix::process::Pid::from_raw(pid.cast_signed())
        {
            // It may have exited meanwhile.
            rustix::process::kill_process(pid, rustix::process::Signal::KILL).ok();
        }
    }
    Ok(())
}

/// Reads the number of sent packets from the kernel's interface table.
fn packets_sent(table: &str, interface: &str) -> Option<u64> {
    let line = table.lines().find_map(|line| line.trim().strip_prefix(interface)?.strip_prefix(':'))?;
    // Eight columns of what was received, then bytes and packets of what was sent.
    line.split_whitespace().nth(9)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kernels_table_is_read() {
        let table = "Inter-|   Receive                                                |  Transmit\n\
            face |bytes    packets errs drop fifo frame compressed multicast|bytes    packets errs drop\n\
            lo:       0       0    0    0    0     0          0         0        0       0    0    0\n\
            ipsec0: 1664       5    0    0    0     0          0         0     2080      17    0    0\n";
        assert_eq!(packets_sent(table, "ipsec0"), Some(17));
        assert_eq!(packets_sent(table, "ipsec"), None);
        assert_eq!(packets_sent(table, "eth0"), None);
    }
}
