//! Kernel routes of Linux hosts: the provider of a cluster in a data centre, and the detours of a gateway ([`DetourTask`]).
//! Other crates also ask here where the kernel would send a packet ([`own_way`], [`Arrival`]).
//!
//! EC2 accepts calls from every permitted client, in any order. A kernel accepts route changes only from its own host.
//! So the node on a host sets that host's routes, from the log as it has applied it. It records on its disk which log
//! entry it has set for each route, and never sets an older one. This is a real fence.
//!
//! ```text
//!  log ──► the node's own state ──► reconcile ──┐
//!                                               ├──► HostRoutes ──► Fence (disk) ──► kernel
//!  call of the leader ──► Hosts ──► the node ───┘
//! ```
//!
//! A router can have a full internet table. So nothing here holds a whole table, and only [`Shadows`] needs to see all
//! routes of one.
//!
//! Routes of Route Arbiter have their own protocol number ([`PROTOCOL`]). No other route is ever changed or removed.

mod detour;
mod fence;
mod host_routes;
mod kernel;
mod lookup;
mod netlink;
mod others;
mod ours;
mod permission;
mod provider;
mod reconcile;
mod route;
mod shadows;
mod ways;
mod withdraw;

pub use detour::{
    DETOURS_TABLE, DetourHost, DetourRoutes, DetourTask, Link, ThisHost, check_link, check_own_tunnels,
    guard_detours, masquerades, present_detours, routed_within, set_detours,
};
pub use fence::{Fence, FenceError};
pub use host_routes::{AppliedRoute, HostRoutes, SetRouteError};
pub use kernel::{Changes, Kernel, KernelError};
pub use lookup::{RouteFound, Shown};
pub use netlink::Netlink;
pub use netlink::changes::WayChanges;
pub use netlink::way::Way;
pub use permission::may_set_routes;
pub use provider::{CarriedOut, Hosts, Linux, carry_out};
pub use reconcile::reconcile;
pub use route::{KernelRoute, PROTOCOL};
pub use shadows::Shadows;
pub use ways::{Arrival, LINK, WITHOUT_DETOUR, has_peers, own_way};
pub use withdraw::withdraw;
