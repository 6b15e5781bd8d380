//! The limits of a search, and the policy of its clusters.

use std::fmt;

/// The stall allowance p, in ticks. One tick for each of τ, p and r is the least that tells them apart. τ and W come from the real policy
/// and the real state.
pub const STALL: u8 = 1;
/// The call timeout r, in ticks.
pub const CALL: u8 = 1;
pub const TICK_MS: u64 = 1_000;
/// After this many ticks, an unsettled intent has been known for longer than any W of the model.
pub const KNOWN_MAX: u8 = 4;

/// What is special in a cluster: a strict limit in its policy, a change by its next policy, or a behaviour of EC2. Log time stands still in
/// the model, so a wait that is not zero never ends.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Setting {
    /// No limits on stops and moves, no cooldowns.
    #[default]
    Plain,
    /// After its first move, a route is frozen.
    Freeze,
    /// Each gateway may be stopped once.
    Budget,
    /// After its slot has closed, a gateway may not be stopped.
    Cooldown,
    /// After its start, a gateway has time to boot.
    BootGrace,
    /// EC2 may carry out a stop long after the client's timeout. The slot stays open for this time.
    LateStops,
    /// EC2 may carry out a stop even after the slot has closed.
    VeryLateStops,
    /// The second policy drops a gateway.
    Drops,
    /// The second policy drops the route, and the third one has it again.
    Returns,
    /// The second policy exchanges the names of two routes, and of the gateways.
    Renames,
    /// The second policy gives the first gateway another instance.
    Installs,
    /// At the beginning, there is an unsettled intent of an older epoch, to tunnel-2, which all nodes have known for long.
    Inherited,
    /// There is a second route, and both move in the same batch.
    Batches,
    /// `arbiterctl gateway replace` gives up the old instance, stopped or not.
    Replaces,
    /// `arbiterctl gateway replace` changes only the interface.
    Interfaces,
    /// EC2 may refuse a stop.
    Refusals,
    /// The route is an Elastic IP.
    Address,
    /// The route has made as many moves as it may make. These are more than the number of its own intents that are remembered.
    Moves,
}

/// What may happen in a cluster, and how often.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, serde::Serialize)]
pub struct Bounds {
    pub elections: u8,
    /// Restarts of a process in the same term.
    pub restarts: u8,
    /// Ticks for which a hypervisor stops a node.
    pub halts: u8,
    pub routes: u8,
    pub stops: u8,
    pub starts: u8,
    pub pauses: u8,
    /// How often an operator may switch to observe mode.
    pub observes: u8,
    /// How often an operator may apply the next policy. The second one has a shorter dispatch window, unless `setting` says otherwise.
    pub policies: u8,
    pub drains: u8,
    /// How often an operator may replace a gateway.
    pub replaces: u8,
    pub setting: Setting,
}

impl Bounds {
    /// Bounds for intents on a route.
    pub const fn routes(elections: u8, restarts: u8, routes: u8) -> Self {
        let stops = Self::instances(elections, restarts, 0, 0);
        Self { routes, ..stops }
    }

    /// Bounds for stops and starts.
    pub const fn instances(elections: u8, restarts: u8, stops: u8, starts: u8) -> Self {
        Self {
            elections,
            restarts,
            halts: 0,
            routes: 0,
            stops,
            starts,
            pauses: 0,
            observes: 0,
            policies: 0,
            drains: 0,
            replaces: 0,
            setting: Setting::Plain,
        }
    }

    pub const fn counts(&self) -> [(u8, &'static str); 11] {
        [
            (self.elections, "elections"),
            (self.restarts, "restarts"),
            (self.halts, "ticks for which a node is stopped"),
            (self.routes, "intents on the route"),
            (self.stops, "stops"),
            (self.starts, "starts"),
            (self.pauses, "pauses"),
            (self.observes, "changes to observe mode"),
            (self.policies, "changes of the policy"),
            (self.drains, "drains"),
            (self.replaces, "replacements of a gateway"),
        ]
    }
}

impl fmt::Display for Bounds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts: Vec<_> = self
            .counts()
            .into_iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, what)| format!("{count} {what}"))
            .collect();
        write!(f, "at most {}", parts.join(", "))?;
        match self.setting {
            Setting::Plain => Ok(()),
            setting => write!(f, " ({setting:?})"),
        }
    }
}
