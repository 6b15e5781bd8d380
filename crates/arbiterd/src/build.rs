//! `build`: connects the parts of one node.
//!
//! ```text
//!  config ─► Trust: certificates, for all connections
//!  config ─► RaftNode ─► RaftConsensus ─┐
//!            Backend: Ec2, or Linux ────┤
//!            SocketProber ──────────────┼─► control loop ─► Control ─┬─► ReportService
//!            ReportSender ──────────────┤                            └─► AdminService
//!            Examination ───────────────┤
//!            FollowedCluster ───────────┤        RaftConsensus ─► AssignmentsService
//!            BoottimeClock ─────────────┘        RaftNode ─► RaftPeer service
//!                                        AdminService, Control ─► status port (HTTP)
//! ```

use crate::access::{Access, GUEST_REQUEST_BYTES};
use crate::admin::AdminService;
use crate::admin::forward::Peers;
use crate::answered_probes::RememberingProber;
use crate::assignments::AssignmentsService;
use crate::backend::Backend;
use crate::event_log;
use crate::following::FollowedCluster;
use crate::helper::{Helper, HostFilter};
use crate::joining::log_when_ready;
use crate::leaving::Leaving;
use crate::limits::{self, Limits, REQUEST_BYTES};
use crate::node_addresses::NodeAddresses;
use crate::notify::{self, Notifications};
use crate::own_alarms::OwnAlarms;
use crate::peer_addresses::PeerAddresses;
use crate::policy_file::{self, PolicyFile};
use crate::port;
use crate::preflight::Preflight;
use crate::recover::has_old_data;
use crate::reports::{BATCH_BYTES, ReportSender, ReportService, SendErrors};
use crate::rights::Authorization;
use crate::selected_tables::SelectedTables;
use crate::shutdown::Signals;
use crate::status_port;
use crate::tasks::Tasks;
use crate::trust::{Trust, list_folder, stored_list};
use anyhow::Context;
use arbiter_bgp::Bird;
use arbiter_config::{Config, LocalConfig};
use arbiter_control::clock::Clock;
use arbiter_control::prober::Prober;
use arbiter_control::provider::Provider;
use arbiter_control::upstream::{NoUpstream, Upstream};
use arbiter_control::{Control, Ports, RaftConsensus};
use arbiter_core::command::Mode;
use arbiter_core::doctor;
use arbiter_core::health::{Alarm, Code, Severity};
use arbiter_core::ids::NodeId;
use arbiter_core::policy::Policy;
use arbiter_core::state::ClusterState;
use arbiter_ec2::Notices;
use arbiter_linux::{DetourTask, Link, ThisHost};
use arbiter_maintenance::{drill, pings, policy_trial, repair, replacement};
use arbiter_notify::Results;
use arbiter_probe::connections;
use arbiter_probe::forwarded::{ForwardedTask, HostWire, Tally};
use arbiter_probe::{BoottimeClock, SocketProber, shared_tunnels, traffic_reports};
use arbiter_proto::report::BatchCodec;
use arbiter_proto::v1::access_peer_server::AccessPeerServer;
use arbiter_proto::v1::admin_server::AdminServer;
use arbiter_proto::v1::assignments_server::AssignmentsServer;
use arbiter_proto::v1::hand_server::HandServer;
use arbiter_proto::v1::join_server::JoinServer;
use arbiter_proto::v1::notify_server::NotifyServer;
use arbiter_proto::v1::report_deltas_server::ReportDeltasServer;
use arbiter_proto::v1::reports_server::ReportsServer;
use arbiter_proto::v1::status_port_server::StatusPortServer;
use arbiter_raft::{MemberSettings, RaftNode};
use arbiter_setup::tunnels::Secret;
use arbiter_web::day::Diary;
use futures::future::BoxFuture;
use std::net::{SocketAddr, SocketAddrV4};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tonic::transport::Server;

/// The most streams and calls at once on one connection: a peer needs five, an operator one.
const STREAMS_PER_CONNECTION: u32 = 64;

/// How much of the requests on one connection may arrive before it is read. That is more than two streams can use, so a large request that
/// waits does not hold up the others on its connection.
const CONNECTION_WINDOW_BYTES: u32 = 4 * 1024 * 1024;

/// The server detects a peer that disappeared after both times together.
const KEEPALIVE_EVERY: Duration = Duration::from_secs(2);
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(2);

/// How long open calls may continue when the node ends. Streams of reports never end by themselves.
const SERVER_END_TIMEOUT: Duration = Duration::from_millis(500);

/// How long to wait for Raft's error after the control loop has ended. Raft's task only has to be scheduled.
const FATAL_TIMEOUT: Duration = Duration::from_secs(1);

/// A running node.
pub(crate) struct Node {
    address: SocketAddr,
    raft: RaftNode,
    control: Control,
    control_loop: JoinHandle<()>,
    probes_die: BoxFuture<'static, ()>,
    leaving: Leaving,
    server: JoinHandle<Result<(), tonic::transport::Error>>,
    tasks: Tasks,
}

/// Why a node has ended without an error.
pub(crate) enum Ended {
    BySignal,
    /// It was replaced in the cluster that was recovered without it.
    CalledBack,
}

/// Builds a node and starts it.
///
/// # Errors
/// The node can't start. The error says why, and what to do.
pub(crate) async fn build(config: Config, file: &Path) -> anyhow::Result<Node> {
    let Config { local, raft: timing, policy, seed } = config;
    let cluster = policy.cluster.clone();
    let tasks = Tasks::default();
    let stored = stored_list(&local);
    let trust = Trust::open(&local, &cluster, &stored.list, &tasks)?;
    // The port first: a second process for this node must fail before it touches the data directory.
    let listener = port::listen(local.listen, "listen", "is arbiterd running already?").await?;
    let address = listener.local_addr()?;
    let http = status_port::listen(local.http).await?;
    let audience = local.http.map(|on| status_port::Audience::of(&policy, local.id, on.ip()));
    let clock: Arc<dyn Clock> = Arc::new(BoottimeClock);
    let backend = Arc::new(Backend::open(&local, &policy).await?);
    let addresses = PeerAddresses::new(&local.peers);
    let peers = Peers::new(&addresses, &trust)?;
    let folder = file.parent().unwrap_or(Path::new(""));
    let channels = notify::channels(file, &trust, Arc::clone(&clock));
    let file = PolicyFile::new(file.to_owned(), local.name.clone(), policy.clone(), seed.mode);
    let file = Arc::new(file.seed_only(trust.has_joined()));
    tasks.keep("reading the file", Arc::clone(&file), PolicyFile::keep_reading);
    let examination = Preflight::new(
        &local,
        Arc::clone(&backend),
        peers.clone(),
        Arc::clone(&file),
        trust.clone(),
        channels.clone(),
        tasks.clone(),
    );
    let examination = Arc::new(examination);
    let mode = seed.mode;
    let may_found = !stored.is_joining && !has_old_data(&local.data_dir);
    let settings = raft_settings(&local, &timing, &policy, seed, may_found);
    let raft = RaftNode::open_dialing(settings, trust.dial()).await?;
    let parts = (Arc::clone(&examination), policy, raft.state());
    tasks.finish("first preflight check", parts, move |(it, policy, states)| {
        preflight(it, policy, mode, states)
    });
    addresses.follow(&raft);
    let access = Arc::new(Access {
        me: local.id,
        trust: trust.clone(),
        raft: raft.clone(),
        peers: peers.clone(),
        expired_peers: Peers::new(&addresses, &trust.accepting_expired())?,
        file: Arc::clone(&file),
        clock: Arc::clone(&clock),
        folder: list_folder(&local).to_owned(),
        stored: stored.into(),
    });
    access.start(&tasks);
    let (lease_ms, vote_lease_ms) = (timing.election_timeout_max_ms, timing.vote_lease_ms());
    tasks.finish("joining", raft.clone(), move |raft| log_when_ready(raft, lease_ms));
    tasks.keep("comparing the file", (Arc::clone(&file), raft.state()), |(file, states)| file.watch(states));
    let parts = (local.data_dir.clone(), raft.state());
    tasks.keep("writing the policy", parts, |(folder, states)| policy_file::pass_on(folder, states));
    let consensus = Arc::new(RaftConsensus::new(raft.clone()));
    let provider = backend.provider(local.id, &peers, &raft.state(), &tasks);
    let send_errors = SendErrors::default();
    // On its own thread, so that no other work delays a probe.
    let prober = SocketProber::start_on_own_thread(Arc::clone(&clock))?;
    let probes_die = Box::pin(prober.death());
    let parts = (prober.lost_routes(), local.id, raft.state());
    tasks.keep("lost routes", parts, |(lost_routes, me, states)| lost_routes.watch(me, states));
    let prober = Arc::new(RememberingProber::new(prober, Arc::clone(&clock), &local.data_dir));
    let codec = BatchCodec::default();
    let transport = ReportSender::start(&addresses, &raft.state(), &trust, &send_errors, &codec, &tasks)?;
    let ports = Ports {
        consensus: Arc::clone(&consensus) as _,
        provider: Arc::clone(&provider),
        prober: Arc::clone(&prober) as _,
        transport: Arc::new(transport),
        upstream: upstream(&local, &clock, &trust, &tasks)?,
        examiner: Arc::clone(&examination) as _,
        clock: Arc::clone(&clock),
    };
    let settings = arbiter_control::Settings {
        me: local.id,
        boot: random_boot()?,
        lease_ms,
        vote_lease_ms,
        file: file.compared(),
    };
    let (control, control_loop) = arbiter_control::start(settings, ports);
    let parts = (local.id, control.clone(), Arc::clone(&consensus));
    tasks.keep("watchdog of the leadership", parts, |(me, control, consensus)| {
        arbiter_control::watchdog::run(me, control, consensus)
    });
    let tables = SelectedTables::new(backend.ec2());
    let parts = (tables.clone(), control.clone(), raft.clone());
    tasks.finish("tables by tag", parts, |(tables, control, raft)| tables.follow(control, raft));
    let parts = Parts {
        me: local.id,
        control: control.clone(),
        prober,
        clock: Arc::clone(&clock),
        states: raft.state(),
    };
    start_followers(&tasks, &local, &parts);
    start_bgp(&tasks, &local, &parts, folder);
    let unadmitted = start_maintenance(&tasks, &parts, &raft, &backend, &provider, &file)?;
    let leaving = Leaving::new(control.clone(), raft.clone(), provider);
    let (data_dir, notified) = (local.data_dir.clone(), Results::default());
    let own_alarms = OwnAlarms {
        file,
        trust: trust.clone(),
        send_errors,
        data_dir,
        notified,
        tables,
        unadmitted,
        tasks: tasks.clone(),
    };
    let notifications = Arc::new(Notifications {
        me: local.id,
        control: control.clone(),
        raft: raft.clone(),
        peers,
        own_alarms,
        channels,
        clock,
    });
    let (diary, notified) = (Diary::default(), notifications.own_alarms.notified.clone());
    let parts = (Arc::clone(&notifications), notified, diary.clone());
    tasks.keep("notifications", parts, |(host, results, diary)| {
        arbiter_notify::run(host, results, diary.writer())
    });
    let admin = Arc::new(AdminService::new(
        &local,
        Arc::clone(&access),
        examination,
        Arc::clone(&notifications),
        diary.clone(),
    ));
    if let Some((http, audience)) = http.zip(audience) {
        let admin = Arc::clone(&admin);
        let source = status_port::NodeSource {
            admin,
            audience,
            state: raft.state(),
            trust: trust.clone(),
            diary,
            other_pages: local.pages.clone(),
        };
        status_port::start(&tasks, http, source, lease_ms);
    }
    let reports = ReportService::new(control.clone(), raft.clone(), codec);
    let followed = control.clone();
    let assignments = AssignmentsService::new(&local.name, consensus, move || {
        followed.report_follower();
    });
    let node_ips = NodeAddresses::at(local.peers.values().map(String::as_str), &tasks);
    tasks.keep("addresses of members", (node_ips.clone(), raft.view()), |(ips, view)| ips.follow(view));
    let hand = backend.service(raft.state()).map(HandServer::new);
    let server = Server::builder()
        .layer(Limits::new(limits::Bounds::USUAL))
        .layer(Authorization::of(&cluster, trust.access().clone(), raft.state()))
        .http2_keepalive_interval(Some(KEEPALIVE_EVERY))
        .http2_keepalive_timeout(Some(KEEPALIVE_TIMEOUT))
        .max_concurrent_streams(STREAMS_PER_CONNECTION)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .add_service(raft.service())
        .add_service(ReportDeltasServer::new(reports.clone()).max_decoding_message_size(BATCH_BYTES))
        .add_service(ReportsServer::new(reports).max_decoding_message_size(BATCH_BYTES))
        .add_service(AssignmentsServer::new(assignments))
        .add_service(NotifyServer::from_arc(notifications).max_decoding_message_size(BATCH_BYTES))
        .add_service(JoinServer::from_arc(Arc::clone(&access)).max_decoding_message_size(GUEST_REQUEST_BYTES))
        .add_service(AccessPeerServer::from_arc(access))
        .add_optional_service(hand)
        .add_service(StatusPortServer::from_arc(Arc::clone(&admin)))
        .add_service(AdminServer::from_arc(admin).max_decoding_message_size(REQUEST_BYTES))
        .serve_with_incoming_shutdown(trust.incoming(listener, node_ips), tasks.stop().cancelled_owned());
    Ok(Node {
        address,
        raft,
        control,
        control_loop,
        probes_die,
        leaving,
        server: tokio::spawn(server),
        tasks,
    })
}

/// What the tasks beside the control loop work with.
#[derive(Clone)]
struct Parts {
    me: NodeId,
    control: Control,
    prober: Arc<dyn Prober>,
    clock: Arc<dyn Clock>,
    states: watch::Receiver<Arc<ClusterState>>,
}

/// Starts the tasks that follow the log and the probes, and act only on this host.
fn start_followers(tasks: &Tasks, local: &LocalConfig, parts: &Parts) {
    tasks.keep("shared tunnels", parts.clone(), |it| {
        shared_tunnels::keep(it.me, it.control, it.prober, it.clock, it.states)
    });
    tasks.keep("BFD withdrawals", parts.clone(), |it| {
        arbiter_bfd::withdrawal::follow(it.me, it.control, it.prober, it.states)
    });
    let tally = Tally::default();
    tasks.keep("forwarded probes", (parts.clone(), tally.clone()), |(node, tally)| {
        let wire = HostWire::new(tally, Arc::clone(&node.clock));
        ForwardedTask::new(node.me, Box::new(wire), node.prober, node.clock).run(node.control, node.states)
    });
    tasks.keep("traffic counters", parts.clone(), move |node| {
        traffic_reports::count(node.me, tally.clone(), node.control, node.prober, node.clock, node.states)
    });
    let address = local.address.parse::<SocketAddr>().ok().map(|address| address.ip());
    // A node on loopback is no gateway of a VPC, and the host's other traffic is none of its business.
    if !address.is_some_and(|address| address.is_loopback()) {
        tasks.keep("connection attempts", parts.clone(), |node| {
            connections::watch_host(node.me, node.control, node.clock, node.states)
        });
    }
    tasks.keep("event log", parts.states.clone(), event_log::write_events);
    if local.log.cloudwatch {
        tasks.keep("metrics for CloudWatch", parts.control.clone(), event_log::write_metrics);
    }
    if let Some(config) = local.detour {
        tasks.keep("detours", parts.clone(), move |it| {
            let prober = Arc::new(SocketProber::start(it.clock));
            let pings_die = prober.death();
            let link = Link { address: Box::new(move |node| config.address(node)), prober };
            let task =
                DetourTask::new(it.me, address, Box::<ThisHost>::default(), link, it.control, it.prober);
            async move {
                tokio::select! {
                    () = task.run(it.states) => {}
                    () = pings_die => {}
                }
            }
        });
    }
}

/// `folder` has the file with the password.
fn start_bgp(tasks: &Tasks, local: &LocalConfig, parts: &Parts, folder: &Path) {
    let address = local.address.parse::<SocketAddrV4>().ok().map(|address| *address.ip());
    tasks.keep("BGP", (parts.clone(), folder.to_owned()), move |(parts, folder)| {
        let read_password = move |name: &str| {
            let path = folder.join(name);
            let password = Secret::read_password(&path).map(|password| password.expose().to_owned());
            password.map_err(|bad| {
                format!(
                    "the password in {}: {bad}. It needs the group `arbiter`, and mode 640",
                    path.display()
                )
            })
        };
        let speaker = Box::new(Bird::new(Bird::FOLDER, Box::new(read_password)));

        let Parts { me, control, prober, clock, states } = parts;
        arbiter_bgp::Task { me, address, control, prober, clock, speaker }.run(states)
    });
}

/// Starts the tasks for instances that come and go, and for drills. Returns why disks are not admitted.
fn start_maintenance(
    tasks: &Tasks,
    parts: &Parts,
    raft: &RaftNode,
    backend: &Arc<Backend>,
    provider: &Arc<dyn Provider>,
    file: &PolicyFile,
) -> anyhow::Result<replacement::Obstacles> {
    tasks.keep("drills", (parts.clone(), Arc::clone(provider)), |(it, provider)| {
        drill::run(it.me, it.control, provider, it.states)
    });
    tasks.keep("trials of policies", parts.clone(), |it| policy_trial::run(it.me, it.control, it.states));
    tasks.keep("orders to repair tunnels", parts.clone(), |it| repair::lead(it.me, it.control, it.states));
    tasks.keep("repairs of tunnels", parts.clone(), |it| {
        repair::obey(it.me, it.control, Arc::new(Helper::of_this_host()), it.states)
    });
    tasks.keep("withheld pings", parts.clone(), |it| {
        pings::withhold(it.me, it.control, Box::new(HostFilter::new(Helper::of_this_host())), it.states)
    });
    if let Some(notices) = Notices::from_environment()? {
        tasks.keep("notices of AWS", (notices, parts.clone()), |(notices, it)| {
            notices.report(it.me, it.control, it.states)
        });
    }
    let obstacles = replacement::Obstacles::default();
    let task = replacement::Task {
        control: parts.control.clone(),
        raft: raft.clone(),
        instances: Arc::clone(backend) as _,
        file: file.follow(),
        obstacles: obstacles.clone(),
    };
    tasks.keep("instances of nodes", task, replacement::Task::run);
    Ok(obstacles)
}

impl Node {
    /// The address that the node listens on.
    pub(crate) const fn address(&self) -> SocketAddr {
        self.address
    }

    pub(crate) fn control(&self) -> Control {
        self.control.clone()
    }

    pub(crate) const fn tasks(&self) -> &Tasks {
        &self.tasks
    }

    pub(crate) fn leaving(&self) -> Leaving {
        self.leaving.clone()
    }

    /// Runs until a signal arrives, or until a part that the node needs has ended.
    ///
    /// # Errors
    /// The node ended without a signal.
    pub(crate) async fn until_ended(mut self, mut signals: Signals) -> anyhow::Result<Ended> {
        // In a task, because it looks at each new view of Raft. Here, every heartbeat would wake the main thread for that.
        let raft = self.raft.clone();
        let mut raft_fails = tokio::spawn(async move { raft.fatal().await });
        let mut called_back = self.raft.called_back();
        let result = tokio::select! {
            reason = signals.reason(|| self.leaving.host_ends_soon()) => {
                self.leaving.prepare(reason).await;
                Ok(Ended::BySignal)
            }
            Ok(_) = called_back.wait_for(|is_called| *is_called) => Ok(Ended::CalledBack),
            fatal = &mut raft_fails => Err(fatal_error(&fatal.unwrap_or_else(|died| died.to_string()))),
            // The loop ends when Raft ends, sometimes a moment before Raft's error is known.
            ended = &mut self.control_loop => Err(match tokio::time::timeout(FATAL_TIMEOUT, self.raft.fatal()).await {
                Ok(fatal) => fatal_error(&fatal),
                Err(_) => anyhow::anyhow!("the control loop ended unexpectedly: {ended:?}"),
            }),
            () = &mut self.probes_die => Err(fatal_error("its task `probes` has died")),
            ended = &mut self.server => Err(anyhow::anyhow!("the gRPC server ended unexpectedly: {ended:?}")),
        };
        raft_fails.abort();
        self.tasks.stop().cancel();
        if tokio::time::timeout(SERVER_END_TIMEOUT, &mut self.server).await.is_err() {
            self.server.abort();
        }
        self.raft.shutdown().await;
        result
    }
}

fn fatal_error(fatal: &str) -> anyhow::Error {
    anyhow::anyhow!("this node ends because of a fatal error: {fatal}")
}

fn raft_settings(
    local: &LocalConfig,
    timing: &arbiter_config::RaftTiming,
    policy: &Policy,
    seed: arbiter_config::Seed,
    may_found: bool,
) -> arbiter_raft::Settings {
    let address = |id: NodeId| {
        if id == local.id { local.address.clone() } else { local.peers.get(&id).cloned().unwrap_or_default() }
    };
    let member = |node: &arbiter_core::policy::NodePolicy| MemberSettings {
        id: node.id,
        name: node.name.clone(),
        address: address(node.id),
    };
    arbiter_raft::Settings {
        node: local.id,
        cluster_name: policy.cluster.clone(),
        data_dir: local.data_dir.clone(),
        members: policy.nodes.iter().map(member).collect(),
        seed_policy: policy.clone(),
        seed_mode: seed.mode,
        may_found,
        timings: arbiter_raft::Timings {
            heartbeat_interval_ms: timing.heartbeat_interval_ms,
            vote_lease_ms: timing.vote_lease_ms(),
            election_timeout_min_ms: timing.election_timeout_min_ms,
            election_timeout_max_ms: timing.election_timeout_max_ms,
            ..arbiter_raft::Timings::default()
        },
        bounds: arbiter_raft::LogBounds::default(),
        elections: false,
    }
}

/// The connection to the cluster that this one follows, if there is one.
fn upstream(
    local: &LocalConfig,
    clock: &Arc<dyn Clock>,
    trust: &Trust,
    tasks: &Tasks,
) -> anyhow::Result<Arc<dyn Upstream>> {
    Ok(match &local.follow {
        Some(follow) => {
            Arc::new(FollowedCluster::start(&local.name, follow, Arc::clone(clock), trust, tasks)?)
        }
        None => Arc::new(NoUpstream::new()),
    })
}

/// Logs at the start what would make a failover or a remediation fail later. Until the cluster is formed, `seed` is its mode.
async fn preflight(
    examination: Arc<Preflight>,
    policy: Policy,
    seed: Mode,
    states: watch::Receiver<Arc<ClusterState>>,
) {
    let found = examination.of_this_node(&policy).await;
    let state = Arc::clone(&states.borrow());
    let only_reads = if state.cluster_id.is_some() { state.only_reads() } else { seed == Mode::Observe };
    let is_normal = |finding: &Alarm| {
        only_reads && (doctor::is_for_changes(finding) || finding.code == Code::ScriptCompetes)
    };
    for finding in found.iter().filter(|finding| !is_normal(finding)) {
        let (code, subject, remedy) = (finding.code.name(), &finding.subject, finding.remedy());
        let (title, detail) = (finding.code.title(), &finding.detail);
        if finding.code.urgency() == Severity::Critical {
            tracing::error!(code, %subject, remedy = &*remedy, "{title}: {detail}");
        } else {
            tracing::warn!(code, %subject, remedy = &*remedy, "{title}: {detail}");
        }
    }
}

/// A random number that identifies this run of the process.
fn random_boot() -> anyhow::Result<u64> {
    use std::io::Read;
    let mut bytes = [0; 8];
    let mut source = std::fs::File::open("/dev/urandom").context("can't open /dev/urandom")?;
    source.read_exact(&mut bytes).context("can't read /dev/urandom")?;
    Ok(u64::from_ne_bytes(bytes))
}
