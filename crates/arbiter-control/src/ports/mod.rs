//! The interfaces of the control loop to everything outside of it. Each one is a trait, so that tests and the simulation can replace it.

pub mod consensus;
pub mod provider;

use clock::Clock;
use consensus::Consensus;
use examiner::PreflightCheck;
use prober::Prober;
use provider::Provider;
use std::sync::Arc;
use transport::Transport;
use upstream::Upstream;

#[derive(Clone)]
pub struct Ports {
    pub consensus: Arc<dyn Consensus>,
    /// The side that owns the routes and instances: EC2, or a host on premises.
    pub provider: Arc<dyn Provider>,
    pub prober: Arc<dyn Prober>,
    pub upstream: Arc<dyn Upstream>,
    pub transport: Arc<dyn Transport>,
    pub examiner: Arc<dyn PreflightCheck>,
    pub clock: Arc<dyn Clock>,
}

/// The clocks that the control loop uses.
pub mod clock {
    use arbiter_core::time::{MonoMs, UnixMs};

    /// The two clocks of one host.
    pub trait Clock: Send + Sync + 'static {
        /// `CLOCK_BOOTTIME`: monotonic, and it also advances while the host is suspended.
        fn now(&self) -> MonoMs;

        /// The wall clock. It is shown to people, and it shows that the hypervisor stopped this host.
        fn wall_ms(&self) -> UnixMs;
    }
}

/// The interface of the control loop for examining nodes.
pub mod examiner {
    use arbiter_core::health::Alarm;
    use arbiter_core::ids::NodeId;
    use arbiter_core::policy::Policy;
    use async_trait::async_trait;

    /// Finds problems that would prevent a failover or the restart of a gateway, before one is needed.
    #[async_trait]
    pub trait PreflightCheck: Send + Sync + 'static {
        /// Returns what a node finds when it examines itself: its permissions, its connection to the provider, and what the provider shows.
        /// This node examines itself, another node is asked to. A preflight check changes nothing and uses nothing that a failover needs.
        ///
        /// # Errors
        /// The reason why the node could not be checked.
        async fn examine(&self, node: NodeId, policy: &Policy) -> Result<Vec<Alarm>, String>;
    }
}

/// The interface of the control loop to the probes.
pub mod prober {
    use arbiter_core::ids::{PathId, ProbeId};
    use arbiter_core::line::Counters;
    use arbiter_core::policy::{LineLimits, Probe};
    use arbiter_core::probe::ProbeStatus;
    use std::collections::{BTreeMap, BTreeSet};
    use tokio::sync::watch;

    /// How the load of a path's tunnel is known.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub enum Counted {
        /// This network interface carries nothing else. Its counters can be read at any time.
        ByInterface(String),
        /// It has carried this much until now.
        Totals(Counters),
    }

    /// Sends probes and keeps their states.
    pub trait Prober: Send + Sync + 'static {
        /// Replaces the set of probes that this node sends. A probe that stays the same keeps its state.
        fn set_probes(&self, probes: Vec<Probe>);

        /// Lets these probes measure the lines of their paths.
        fn measure(&self, limits: &BTreeMap<PathId, LineLimits>);

        /// Tells the measuring probes the load of their lines.
        fn count(&self, tunnels: BTreeMap<PathId, Counted>);

        /// A counter that changes at each transition of any probe.
        fn transitions(&self) -> watch::Receiver<u64>;

        /// The current state of every probe.
        fn snapshot(&self) -> BTreeMap<ProbeId, ProbeStatus>;

        /// Holds exactly these BFD sessions down.
        fn withdraw(&self, sessions: BTreeSet<ProbeId>);

        /// Sets the states of all BGP sessions.
        fn set_bgp_sessions(&self, sessions: BTreeMap<ProbeId, ProbeStatus>);
    }
}

/// The interface of the control loop to the other nodes. It carries reports only; Raft has its own connections.
pub mod transport {
    use arbiter_core::ids::NodeId;
    use arbiter_core::report::ReportBatch;

    /// Sends reports to other nodes. It never blocks, and keeps only the newest message for each node.
    pub trait Transport: Send + Sync + 'static {
        /// Gives the newest reports for a node to the transport. They replace those that were not sent yet.
        fn offer(&self, to: NodeId, batch: ReportBatch);
    }
}

/// The interface of the control loop to the cluster that this one follows.
pub mod upstream {
    use arbiter_core::follow::Heard;
    use arbiter_core::ids::RouteId;
    use std::collections::BTreeSet;
    use tokio::sync::watch;

    /// Receives the committed routes of the followed cluster.
    pub trait Upstream: Send + Sync + 'static {
        /// Sets the routes of the followed cluster to ask for. If there are none, no request is sent.
        fn subscribe(&self, routes: BTreeSet<RouteId>);

        /// A counter that changes with every new answer.
        fn changes(&self) -> watch::Receiver<u64>;

        /// The newest answer, with its current age.
        fn heard(&self) -> Option<Heard>;
    }

    /// Used by a cluster that follows no other.
    #[derive(Debug)]
    pub struct NoUpstream(watch::Sender<u64>);

    impl NoUpstream {
        /// It never changes.
        pub fn new() -> Self {
            Self(watch::Sender::new(0))
        }
    }

    impl Default for NoUpstream {
        fn default() -> Self {
            Self::new()
        }
    }

    impl Upstream for NoUpstream {
        fn subscribe(&self, _: BTreeSet<RouteId>) {}

        fn changes(&self) -> watch::Receiver<u64> {
            self.0.subscribe()
        }

        fn heard(&self) -> Option<Heard> {
            None
        }
    }
}
