//! A cluster of real processes. Tests start it, send requests, cause faults, and wait for the result.

mod ask;
mod faulty_host;
mod file;
mod person;
mod process;
mod rights;
mod safety;
mod small_disk;
mod trust;

pub use arbiter_lab::loopback::{Target, node_address, probe};
pub use arbiter_lab::reference::Node;
pub use ask::{confirmed, has_alarm, is_linearizable, route_of};
pub use faulty_host::{FaultyHost, HostFault};
pub use file::Plan;
pub use person::{Person, Ran};
pub use process::{arbiterd, last_error, output, started_by};
pub use rights::without;
pub use small_disk::SmallDisk;
pub use trust::Pki;

use arbiter_core::ids::NodeId;
use arbiter_core::policy::Timing;
use arbiter_lab::calllog::CallRecord;
use arbiter_lab::endpoint::{EndpointHandle, EndpointSettings};
use arbiter_lab::iam::{IamPolicy, Roles};
use arbiter_lab::loopback::{Addresses, Launcher, Lines, Loopback};
pub use arbiter_lab::process::Process;
use arbiter_lab::programs;
use arbiter_proto::v1::admin_client::AdminClient;
use arbiter_tls::{Credentials, Dialer, Meant};
use rustix::process::{Pid, Signal};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::time::Duration;
use tempfile::TempDir;
use tokio::process::Command;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::Instant;
use tonic::transport::{Channel, Endpoint as Peer};

/// The time limit for a condition. On an idle machine each takes a few seconds. Beside a build on all cores, nodes stand still for seconds
/// at a time, and the first election alone can take 40 s.
pub const PATIENCE: Duration = Duration::from_secs(60);

/// The time limit for one answer. A node reads a large policy with a low priority, which takes minutes on a very busy machine.
const ANSWER_WITHIN: Duration = Duration::from_mins(5);

/// How often a condition is checked: as often as the nodes probe. Most checks ask the nodes, which costs them CPU time.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// The most clusters at once. With more of them, a small machine becomes so slow that tests fail.
///
/// This limits `cargo test`. nextest has a process for each test, so `.config/nextest.toml` has the same limit.
static ROOM: Semaphore = Semaphore::const_new(3);

pub const ONE: Node = Node::One;
pub const TWO: Node = Node::Two;
pub const WITNESS: Node = Node::Witness;
pub const ALL: [Node; 3] = Node::ALL;

pub fn node_named(name: &str) -> Node {
    ALL.into_iter().find(|node| node.name() == name).unwrap_or_else(|| panic!("no node `{name}`"))
}

/// Three nodes, or fewer while some are down, with their EC2 and the targets of their probes.
pub struct Cluster {
    pub ec2: EndpointHandle,
    /// The far ends of the tunnels of ONE and TWO.
    pub tunnels: [Target; 2],
    /// The hosts of ONE and TWO.
    pub hosts: [Target; 2],
    pub addresses: Addresses,
    pub lines: Lines,
    launcher: Launcher,
    clients: BTreeMap<Node, AdminClient<Channel>>,
    /// Certificates, if the plan has TLS.
    pub pki: Option<Pki>,
    folder: TempDir,
    _room: SemaphorePermit<'static>,
}

/// The permissions of the nodes in EC2, also of those that join later: exactly the documented IAM policy.
fn roles_of_nodes() -> Roles {
    Roles::of_callers(Node::FIVE.map(Node::access_key), &IamPolicy::of_nodes().unwrap())
}

fn clients(addresses: &Addresses, who: Option<&Credentials>) -> BTreeMap<Node, AdminClient<Channel>> {
    let client = |member: Node| {
        let peer = Peer::from_shared(format!("http://{}", addresses.nodes[member.index()])).unwrap();
        let meant = Meant { cluster: "test".to_owned(), node: Some(NodeId(member.number())) };
        let line = Dialer::new(peer.timeout(ANSWER_WITHIN), PATIENCE, who, meant);
        (member, AdminClient::new(line.connect_lazy()))
    };
    ALL.into_iter().map(client).collect()
}

impl Cluster {
    /// Prepares everything except the processes.
    pub async fn prepare(plan: &Plan) -> Self {
        let room = ROOM.acquire().await.unwrap();
        let folder = tempfile::tempdir().unwrap();
        std::fs::create_dir(folder.path().join("bin")).unwrap();

        let hosts = [Target::start().unwrap(), Target::start().unwrap()];
        let ec2 = EndpointSettings { roles: roles_of_nodes(), ..EndpointSettings::default() };
        let programs = Path::new(env!("CARGO_BIN_EXE_arbiterd")).parent().unwrap();
        let Loopback { ec2, launcher, addresses, lines, tunnels } =
            Loopback::prepare(&file::layout(plan, &hosts), ec2, programs, folder.path()).await.unwrap();

        let text = std::fs::read_to_string(folder.path().join("cluster.toml")).unwrap();
        let pki = plan.tls.then(|| Pki::found(folder.path(), &text));
        let admin = pki.as_ref().map(|pki| pki.person("arbiter://test/admin/anna"));
        let clients = clients(&addresses, admin.as_ref());
        Self { ec2, tunnels, hosts, addresses, lines, launcher, clients, pki, folder, _room: room }
    }

    /// Starts three nodes, and waits until the cluster is formed, all routes are at home and nothing is left to do.
    pub async fn start(plan: &Plan) -> Self {
        let mut cluster = Self::prepare(plan).await;
        for member in plan.order {
            cluster.start_node(member);
        }
        cluster.until_well().await;
        cluster
    }

    /// From now on, the test asks the nodes with these credentials.
    pub fn ask_as(&mut self, credentials: &Credentials) {
        self.clients = clients(&self.addresses, Some(credentials));
    }

    /// A client of one node, with other credentials than the test's.
    pub fn client_as(&self, member: Node, credentials: &Credentials) -> AdminClient<Channel> {
        clients(&self.addresses, Some(credentials)).remove(&member).unwrap()
    }

    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// The times in the cluster's file.
    pub fn timing(&self) -> Timing {
        arbiter_config::load(&self.folder().join("cluster.toml"), ONE.name()).unwrap().config.policy.timing
    }

    pub fn data_dir(&self, member: Node) -> PathBuf {
        self.folder().join(member.name())
    }

    /// The command that starts a node of this cluster.
    pub fn command(&self, member: Node) -> Command {
        let own = self.folder().join(format!("{member}.toml"));
        self.command_with(member, &if own.exists() { own } else { self.folder().join("cluster.toml") })
    }

    /// The same with another file.
    pub fn command_with(&self, member: Node, file: &Path) -> Command {
        self.as_node(arbiterd(self.folder()), member, file)
    }

    /// The same with another build of `arbiterd`.
    pub fn command_of(&self, program: &Path, member: Node) -> Command {
        self.as_node(process::isolated(program, self.folder()), member, &self.folder().join("cluster.toml"))
    }

    fn as_node(&self, mut command: Command, member: Node, file: &Path) -> Command {
        programs::use_endpoint(&mut command, &self.ec2.url(), member.access_key());
        programs::run_as(&mut command, member.name(), file);
        command
    }

    /// The same with the cluster's file changed.
    pub fn changed(&self, member: Node, change: impl Fn(String) -> String) -> Command {
        let text = std::fs::read_to_string(self.folder().join("cluster.toml")).unwrap();
        let path = self.folder().join("changed.toml");
        std::fs::write(&path, change(text)).unwrap();
        self.command_with(member, &path)
    }

    pub fn start_node(&mut self, member: Node) {
        self.start_by(member, self.command(member));
    }

    /// The same with another file.
    pub fn start_node_with(&mut self, member: Node, file: &Path) {
        self.start_by(member, self.command_with(member, file));
    }

    /// Starts a node with a command of the test.
    pub fn start_by(&mut self, member: Node, command: Command) {
        assert!(self.launcher.start_by(member, command).unwrap(), "{member} runs already");
    }

    /// The log of a node, over all its starts.
    pub fn log(&self, member: Node) -> String {
        std::fs::read_to_string(self.launcher.log(member)).unwrap_or_default()
    }

    pub fn pid(&self, member: Node) -> Pid {
        self.launcher.pid(member).unwrap()
    }

    pub fn signal(&self, member: Node, signal: Signal) {
        self.launcher.signal(member, signal).unwrap();
    }

    /// Waits until a process has ended, after a signal.
    pub async fn ended(&mut self, member: Node) -> ExitStatus {
        self.launcher.ended(member, PATIENCE).await.unwrap()
    }

    /// Sends SIGKILL, and waits for the end.
    pub async fn kill(&mut self, member: Node) {
        self.signal(member, Signal::KILL);
        self.ended(member).await;
    }

    pub fn mutations(&self) -> Vec<CallRecord> {
        let mutations = self.ec2.calls().mutations_since(0);
        assert!(mutations.complete);
        mutations.calls
    }

    /// Waits until `holds` returns a value; panics with `what` after the time limit.
    pub async fn until<T>(&mut self, what: &str, holds: impl AsyncFnMut(&mut Self) -> Option<T>) -> T {
        self.until_within(PATIENCE, what, holds).await
    }

    /// The same with another time limit.
    pub async fn until_within<T>(
        &mut self,
        limit: Duration,
        what: &str,
        mut holds: impl AsyncFnMut(&mut Self) -> Option<T>,
    ) -> T {
        let deadline = Instant::now() + limit;
        loop {
            if let Some(seen) = holds(self).await {
                return seen;
            }
            self.launcher.check().unwrap();
            assert!(Instant::now() < deadline, "never saw: {what}");
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// Waits until the log of a node contains a text.
    pub async fn until_logged(&mut self, member: Node, words: &str) {
        let what = format!("`{words}` in the log of {member}");
        self.until(&what, async |cluster| cluster.log(member).contains(words).then_some(())).await;
    }
}

impl Drop for Cluster {
    /// After a failed test, prints the logs and the calls to EC2.
    fn drop(&mut self) {
        if !std::thread::panicking() {
            return;
        }
        for member in ALL {
            eprintln!("--- log of {member}\n{}", self.log(member));
        }
        for call in self.ec2.calls().mutations_since(0).calls {
            eprintln!(
                "--- {} ms {:?} {:?} {:?} {:?}",
                call.arrived_ms, call.caller, call.tag, call.params, call.outcome
            );
        }
    }
}
