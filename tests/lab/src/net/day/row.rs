//! The rows as data: the lines, the load, and what happens when.

use crate::net::line::{Queue, SILENT, Shape};
use crate::net::machine::Service;
use crate::net::meter::Packets;
use clap::ValueEnum;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// Something that happens on an ordinary day.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Row {
    /// No fault. Each router has a stateful firewall
    Firewalls,
    /// The same, and link 1 is silent for 0.5 s, once
    FirewallsBlip,
    /// Both tunnels share an uplink, which is silent five times, 2.7 s in all
    SharedUplink,
    /// Link 1 is silent for 1 s in every 7
    FlappingLine,
    /// private-1 sends a backup of 8 TCP flows, and the links buffer 1 s
    Backup,
    /// private-1 sends 5.5 Mbit/s of UDP
    Flood,
    /// The routers answer one ping a second
    LimitedPings,
    /// A healthy site at 280 ms
    FarSite,
    /// Link 1 is cut while it is idle
    IdleCut,
    /// Link 1 is cut while the backup fills it
    FullCut,
    /// Link 1 carries 2 Mbit/s of UDP, and then loses 20 % each way
    LossyLine,
    /// The same on an idle link, without BFD
    LossyWithoutBfd,
    /// Gateway 1 is drained, used again, and then rebooted without a drain. No BFD
    Maintenance,
    /// Stateful firewalls. private-1 is pinned to the other zone, and then private-2
    Pinned,
    /// Router 1 loses its LAN, and keeps its tunnel
    LanLost,
    /// The node on gateway 1 is killed, and private-1 is then pinned to the other zone. Stateful firewalls
    NodeKilled,
    /// BIRD on gateway 1 is killed, and stays dead. Stateful firewalls
    BirdKilled,
    /// Router 1 announces a graceful shutdown. Stateful firewalls
    RouterShutsDown,
    /// Gateway 1 is drained, used again, and drained again. FRR damps flaps, which BIRD can't. Stateful firewalls
    Damping,
}

const LINE: Shape =
    Shape { kbit_per_second: 5_000, round_trip: Duration::from_millis(30), queue: Queue::Packets(64) };
const BUFFERING_LINE: Shape = Shape { queue: Queue::Time(Duration::from_secs(1)), ..LINE };

/// A phone call with G.711.
const CALL: Packets = Packets { every: Duration::from_millis(20), bytes: 172 };
/// An outage of a quarter of a second needs a finer measure.
const FINE: Packets = Packets::small(Duration::from_millis(5));

/// The traffic runs for this long before a fault, so that the connections are open.
const LEAD_MS: u64 = 3_000;
/// The backup has filled the queue after this time.
const FILLED_MS: u64 = 12_000;
/// A new cluster examines its round trips a minute after its start, and may then tell people of them.
const EXAMINED_S: u64 = 60;
/// The time from one silence to the next.
const SILENCE_EVERY_MS: u64 = 7_000;
const UPLINK_SILENCES_MS: [u64; 5] = [300, 600, 400, 900, 500];

/// What a row does.
#[derive(Debug, Clone)]
pub(in crate::net) struct Script {
    pub line: Shape,
    /// The call that each subnet has with the data centre.
    pub call: Packets,
    pub(super) load: Load,
    pub(super) faults: Vec<Fault>,
    pub(super) lasts: Duration,
}

/// What `private-1` sends besides its call.
#[derive(Debug, Clone, Copy)]
pub(super) enum Load {
    Nothing,
    Backup,
    Udp { kbit_per_second: u64 },
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Fault {
    pub at: Duration,
    pub kind: FaultKind,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum FaultKind {
    /// So many lines, beginning with line 1, are silent for a while.
    Silence {
        lines: usize,
        lasts: Duration,
    },
    /// Link 1 loses packets until the end.
    Loss {
        percent: u8,
    },
    LimitedPings,
    Damping,
    /// These are of the first gateway, or of its router.
    Drain,
    Undrain,
    Reboot,
    LanLost,
    GracefulShutdown,
    Kill(Service),
    /// The route of this gateway is pinned to the other one.
    Pin {
        gateway: usize,
    },
}

impl Row {
    pub(in crate::net) const fn has_firewalls(self) -> bool {
        matches!(
            self,
            Self::Firewalls
                | Self::FirewallsBlip
                | Self::Pinned
                | Self::NodeKilled
                | Self::BirdKilled
                | Self::RouterShutsDown
                | Self::Damping
        )
    }

    pub(super) const fn has_bfd(self) -> bool {
        !matches!(self, Self::LossyWithoutBfd | Self::Maintenance)
    }

    pub const fn needs_bgp(self) -> bool {
        !self.has_bfd()
            || matches!(
                self,
                Self::Pinned
                    | Self::LanLost
                    | Self::NodeKilled
                    | Self::BirdKilled
                    | Self::RouterShutsDown
                    | Self::Damping
            )
    }

    /// For how long its silences last together. No tool can lose less if they hit both lines.
    pub fn silent_for(self) -> Duration {
        let lengths = self.script().faults.into_iter().map(|fault| match fault.kind {
            FaultKind::Silence { lasts, .. } => lasts,
            _ => Duration::ZERO,
        });
        lengths.sum()
    }

    /// For how long it is watched.
    pub fn lasts(self) -> Duration {
        self.script().lasts
    }

    pub(in crate::net) fn script(self) -> Script {
        let cut = FaultKind::Loss { percent: SILENT };
        match self {
            Self::Firewalls => quiet(10),
            // The route returns 30 s after the silence. The rest is for what follows from that.
            Self::FirewallsBlip => Script { faults: silences(1, &[500]), ..quiet(50) },
            Self::SharedUplink => Script { faults: silences(2, &UPLINK_SILENCES_MS), ..quiet(45) },
            Self::FlappingLine => Script { faults: silences(1, &[1_000; 7]), ..quiet(52) },
            Self::Backup => Script { line: BUFFERING_LINE, load: Load::Backup, ..quiet(EXAMINED_S) },
            Self::Flood => Script { load: Load::Udp { kbit_per_second: 5_500 }, ..quiet(45) },
            Self::LimitedPings => Script { faults: once(LEAD_MS, FaultKind::LimitedPings), ..quiet(30) },
            Self::FarSite => {
                Script { line: Shape { round_trip: Duration::from_millis(280), ..LINE }, ..quiet(EXAMINED_S) }
            }
            Self::IdleCut => Script { call: FINE, faults: once(LEAD_MS, cut), ..quiet(8) },
            Self::FullCut => Script {
                call: FINE,
                faults: once(FILLED_MS, cut),
                lasts: Duration::from_secs(17),
                ..Self::Backup.script()
            },
            Self::LossyLine => Script {
                load: Load::Udp { kbit_per_second: 2_000 },
                faults: once(LEAD_MS, FaultKind::Loss { percent: 20 }),
                ..quiet(23)
            },
            Self::LossyWithoutBfd => {
                Script { faults: once(LEAD_MS, FaultKind::Loss { percent: 20 }), ..quiet(15) }
            }
            // The route returns when its path has been `Up` for 30 s.
            Self::Maintenance => {
                let faults = [
                    once(LEAD_MS, FaultKind::Drain),
                    once(10_000, FaultKind::Undrain),
                    once(25_000, FaultKind::Reboot),
                ];
                Script { call: FINE, faults: faults.concat(), ..quiet(40) }
            }
            Self::Pinned => twice(FaultKind::Pin { gateway: 0 }, FaultKind::Pin { gateway: 1 }),
            Self::LanLost => Script { call: FINE, faults: once(LEAD_MS, FaultKind::LanLost), ..quiet(8) },
            Self::NodeKilled => twice(FaultKind::Kill(Service::Arbiterd), FaultKind::Pin { gateway: 0 }),
            Self::BirdKilled => Script { faults: once(LEAD_MS, FaultKind::Kill(Service::Bird)), ..quiet(18) },
            Self::RouterShutsDown => {
                Script { faults: once(LEAD_MS, FaultKind::GracefulShutdown), ..quiet(15) }
            }
            Self::Damping => {
                let faults = [
                    once(0, FaultKind::Damping),
                    once(LEAD_MS, FaultKind::Drain),
                    once(10_000, FaultKind::Undrain),
                    once(25_000, FaultKind::Drain),
                ];
                Script { faults: faults.concat(), ..quiet(40) }
            }
        }
    }
}

impl Script {
    pub(super) fn fault_at(&self, place: usize) -> Option<Duration> {
        self.faults.get(place).map(|fault| fault.at)
    }

    /// Whether the load is more than link 1 carries.
    pub(super) const fn fills_line(&self) -> bool {
        match self.load {
            Load::Nothing => false,
            Load::Backup => true,
            Load::Udp { kbit_per_second } => kbit_per_second > self.line.kbit_per_second,
        }
    }
}

fn quiet(seconds: u64) -> Script {
    Script {
        line: LINE,
        call: CALL,
        load: Load::Nothing,
        faults: Vec::new(),
        lasts: Duration::from_secs(seconds),
    }
}

fn once(at_ms: u64, kind: FaultKind) -> Vec<Fault> {
    vec![Fault { at: Duration::from_millis(at_ms), kind }]
}

/// A trial is over after each of them.
fn twice(first: FaultKind, second: FaultKind) -> Script {
    Script { faults: [once(LEAD_MS, first), once(10_000, second)].concat(), ..quiet(18) }
}

fn silences(lines: usize, lengths_ms: &[u64]) -> Vec<Fault> {
    let faults = (0..).zip(lengths_ms).map(|(number, length_ms)| Fault {
        at: Duration::from_millis(LEAD_MS + number * SILENCE_EVERY_MS),
        kind: FaultKind::Silence { lines, lasts: Duration::from_millis(*length_ms) },
    });
    faults.collect()
}
