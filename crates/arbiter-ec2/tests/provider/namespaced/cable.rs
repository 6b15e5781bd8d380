//! Two hosts and the cable between them, each in its own network namespace. The test runs on the near host, a server on
//! the far one.

use arbiter_isolation::execute;
use std::fs::File;
use std::io::{BufRead, BufReader, Write};
use std::os::fd::AsFd;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};

/// The far host's address, from a network that is reserved for examples (RFC 5737).
pub const FAR: &str = "192.0.2.2";

/// The far host's hardware address, from the locally administered range.
const FAR_HARDWARE: &str = "02:00:00:00:00:02";

/// The cable and a shell on the far host, which ends with the test.
pub struct Cable {
    shell: Child,
    stdin: ChildStdin,
    stdout: BufReader<ChildStdout>,
}

impl Drop for Cable {
    fn drop(&mut self) {
        self.shell.kill().unwrap();
        self.shell.wait().unwrap();
    }
}

impl Cable {
    /// Connects both hosts.
    pub fn plug() -> Self {
        let mut shell = Command::new("unshare");
        shell.args(["--net", "sh"]);
        let mut shell = shell.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let (stdin, stdout) = (shell.stdin.take().unwrap(), BufReader::new(shell.stdout.take().unwrap()));
        let mut cable = Self { shell, stdin, stdout };
        cable.on_far("true");
        let pid = cable.shell.id();
        // The neighbour entry is permanent. Otherwise a packet could wait on this host for the far host's hardware
        // address while the cable is disconnected, and leave afterwards. Real cables break farther away.
        let near = [
            format!("ip link add name near type veth peer name far address {FAR_HARDWARE} netns {pid}"),
            "ip addr add 192.0.2.1/24 dev near".to_owned(),
            "ip link set near up".to_owned(),
            format!("ip neigh add {FAR} lladdr {FAR_HARDWARE} dev near nud permanent"),
        ];
        execute("sh", &["-c", &near.join(" && ")]);
        cable.on_far(&format!("ip addr add {FAR}/24 dev far"));
        cable.reconnect();
        cable
    }

    /// Runs a shell command on the far host.
    fn on_far(&mut self, line: &str) {
        writeln!(self.stdin, "{line} && echo done || echo failed").unwrap();
        let mut said = String::new();
        self.stdout.read_line(&mut said).unwrap();
        assert_eq!(said, "done\n", "{line}");
    }

    /// From now on no packet arrives at either end, and neither host notices.
    pub fn disconnect(&mut self) {
        self.on_far("ip link set far down");
    }

    pub fn reconnect(&mut self) {
        self.on_far("ip link set far up");
    }

    /// Runs `work` in a thread on the far host. Threads that it starts are there too.
    pub fn spawn_on_far(&self, work: impl FnOnce() + Send + 'static) {
        let namespace = File::open(format!("/proc/{}/ns/net", self.shell.id())).unwrap();
        std::thread::spawn(move || {
            let network = rustix::thread::LinkNameSpaceType::Network;
            rustix::thread::move_into_link_name_space(namespace.as_fd(), Some(network)).unwrap();
            work();
        });
    }
}
