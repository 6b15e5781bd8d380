//! Follows a packet from a subnet to a site and back, through what is true.
//!
//! This file uses nothing of the product. So it can't share a mistake with it, and T1 and T2 ask another question than the planner does.
//!
//! ```text
//!  subnet ─► its route table ─► a gateway's kernel (─► a detour ─► the other one's) ─► the tunnel ─► the site
//!  subnet ◄──────────────────── a gateway's kernel ◄─ the tunnel that the site's router selects
//! ```

use super::partial::{Dropped, Exchange, Packet, PartialFault};
use arbiter_core::policy::Bgp;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;

/// The most sites that an installation has.
pub const SITES: usize = 3;

/// The most gateways that an installation has.
pub const MOST_GATEWAYS: usize = 3;

/// The order in which a site with one route for the whole VPC prefers its tunnels.
const ORDER_FOR_VPC: [usize; MOST_GATEWAYS] = [0, 1, 2];

/// The public address of the sites' routers.
const ROUTER: Ipv4Addr = Ipv4Addr::new(198, 51, 100, 1);

/// The route table of the gateways' own subnets. The encrypted packets of the tunnels take it.
pub const PUBLIC_TABLE: &str = "rtb-0000ffff";

/// Its subnet has no return route of its own.
pub const ANY_TABLE: &str = "";

/// A host of a site: 10.10.0.x, 10.20.0.x or 10.30.0.x.
pub const fn host(site: usize, number: u8) -> Ipv4Addr {
    Ipv4Addr::new(10, 10 + 10 * site as u8, 0, number)
}

/// The site of such a host. The kernel of a gateway selects the tunnel by it.
pub fn site_of(address: Ipv4Addr) -> Option<usize> {
    (0..SITES).find(|site| address == host(*site, address.octets()[3]))
}

/// Where a route of a table leads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Hop {
    /// A gateway, by its number from 0 on.
    Gateway(usize),
    Internet,
    /// An interface that is gone, or that belongs to no gateway.
    BlackHole,
    /// In a table of detours: the packet goes on as if there were none.
    Throw,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Entry {
    network: u32,
    length: u32,
    pub hop: Hop,
}

impl Entry {
    /// `None` if the destination is no IPv4 network.
    pub fn new(destination: &str, hop: Hop) -> Option<Self> {
        let (network, length) = destination.split_once('/')?;
        Some(Self { network: network.parse::<Ipv4Addr>().ok()?.into(), length: length.parse().ok()?, hop })
    }

    fn matches(&self, address: Ipv4Addr) -> bool {
        (u32::from(address) ^ self.network).checked_shr(32 - self.length).unwrap_or(0) == 0
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Gateway {
    pub runs: bool,
    /// Its kernel forwards packets.
    pub forwards: bool,
    /// For each site, whether the line and the router work.
    pub lines: [bool; SITES],
    /// For each site, whether it holds its BFD session down. Then the router has no route through it.
    pub withdrawn: [bool; SITES],
    /// For each site, whether its router announces the VPC there. Otherwise no answer takes this tunnel.
    pub is_announced: [bool; SITES],
}

#[cfg(test)]
impl Gateway {
    pub const SOUND: Self = Self {
        runs: true,
        forwards: true,
        lines: [true; SITES],
        withdrawn: [false; SITES],
        is_announced: [true; SITES],
    };
}

/// How a site sends its answers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Site {
    /// Each tunnel ends on a stateful firewall, which drops the answer to a packet that it has not seen.
    pub has_firewalls: bool,
    /// For the subnet of each table, the tunnels that the routers prefer, the best first. Other subnets take the route for the whole VPC.
    pub return_routes: Arc<BTreeMap<String, Vec<usize>>>,
    /// For each gateway, whether the routers believe that its tunnel works. `None` if they know that at once.
    pub trusts: Option<Vec<bool>>,
    /// With BGP: the tunnels through which the subnet of each table is announced, the best first.
    pub learnt: Arc<BTreeMap<String, Vec<BgpRoute>>>,
    /// Without such a route, the routers go by `trusts`.
    pub falls_back_to_bfd: bool,
    /// The routers have sessions, and no route depends on them.
    pub ignores_bfd: bool,
    /// The gateways masquerade, so none of the routes above counts.
    pub sees_only_gateways: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct BgpRoute {
    /// It has the lowest local preference.
    pub is_avoided: bool,
    pub med: u32,
    pub gateway: usize,
}

/// The one address from which the first site accepts a tunnel.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SharedAddress {
    /// The gateway to which EC2 delivers its packets.
    pub holder: Option<usize>,
    /// The gateway that has the same keys as the site's router.
    pub keys: Option<usize>,
}

/// What the gateways do to a packet that takes the link between them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum LinkSetup {
    #[default]
    Sound,
    /// It gets another source address than the packets before it, so the site resets its connection.
    Masquerading,
    /// This gateway has no route from the link into its tunnels.
    EndsAt(usize),
    /// Each forwards only between its uplink and its tunnels. The gateways themselves still answer over the link.
    Firewalled,
}

/// Where a packet is lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lost {
    RouteTable,
    Gateway,
    Detour,
    Tunnel,
    /// Nothing behind the routers answers.
    Site,
    WayBack,
    /// The answer takes another tunnel than the packet, and a firewall drops it.
    Firewall,
}

/// Everything that decides the way of a packet, at one moment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct World {
    pub tables: BTreeMap<String, Vec<Entry>>,
    pub gateways: Vec<Gateway>,
    pub sites: [Site; SITES],
    pub shared: Option<SharedAddress>,
    /// The table of detours in the kernel of each gateway.
    pub detours: [Vec<Entry>; MOST_GATEWAYS],
    /// No packet gets from the first gateway of such a pair to the second one.
    pub cut_links: Vec<(usize, usize)>,
    pub link: LinkSetup,
    pub partial_faults: Vec<PartialFault>,
    /// The tables whose subnets are blocked behind all routers of the first site.
    pub blocked: BTreeSet<String>,
}

impl World {
    /// Whether a small packet from the subnet with this table gets to the site, and the answer gets back.
    pub fn round_trip(&self, table: &str, site: usize) -> Result<(), Lost> {
        self.round_trip_from(self.gateway(table, site).ok_or(Lost::RouteTable)?, table, site)
    }

    /// The gateway to which a table sends the packets for a site.
    pub fn gateway(&self, table: &str, site: usize) -> Option<usize> {
        match self.hop(table, host(site, 100)) {
            Hop::Gateway(gateway) => Some(gateway),
            Hop::Internet | Hop::BlackHole | Hop::Throw => None,
        }
    }

    /// Whether this gateway forwards the packets of any subnet into its tunnel to a site, whatever becomes of them.
    pub fn sends_into(&self, gateway: usize, site: usize) -> bool {
        let mut places = self.tables.keys().filter_map(|table| self.gateway(table, site));
        self.forwards(gateway) && places.any(|place| self.tunnel_there(place, site) == Ok(gateway))
    }

    /// The rest of the trip for a packet that has reached this gateway.
    pub fn round_trip_from(&self, gateway: usize, table: &str, site: usize) -> Result<(), Lost> {
        self.follow(gateway, Exchange { table, site, packet: Packet::Small })
    }

    /// Whether a new connection with full-size packets works, if the subnet's route points at this gateway.
    pub fn connects_from(&self, gateway: usize, table: &str, site: usize) -> bool {
        Packet::ALL.into_iter().all(|packet| self.follow(gateway, Exchange { table, site, packet }).is_ok())
    }

    /// Whether a partial fault breaks an exchange that takes this gateway's tunnel in both directions.
    pub fn drops(&self, gateway: usize, exchange: Exchange<'_>) -> bool {
        self.loses_forwarded(gateway, exchange)
            || self
                .dropped_at(gateway)
                .any(|dropped| dropped.includes_request(exchange) || dropped.includes_reply(exchange))
    }

    /// Whether a partial fault loses a request after this gateway has sent it into its tunnel.
    pub fn loses_forwarded(&self, gateway: usize, exchange: Exchange<'_>) -> bool {
        self.dropped_at(gateway).any(|dropped| dropped.includes_forwarded(exchange))
    }

    pub fn forwards_request(&self, gateway: usize, exchange: Exchange<'_>) -> bool {
        self.forwards(gateway) && !self.dropped_at(gateway).any(|dropped| dropped.includes_request(exchange))
    }

    pub fn forwards_reply(&self, gateway: usize, exchange: Exchange<'_>) -> bool {
        self.forwards(gateway) && !self.dropped_at(gateway).any(|dropped| dropped.includes_reply(exchange))
    }

    /// The same for a SYN that a site sends to the subnet.
    pub fn forwards_inbound(&self, gateway: usize, exchange: Exchange<'_>) -> bool {
        self.forwards_reply(gateway, exchange) && !self.has_fault(gateway, &Dropped::InboundConnections)
    }

    pub fn has_fault(&self, gateway: usize, drops: &Dropped) -> bool {
        self.dropped_at(gateway).any(|dropped| dropped == drops)
    }

    /// Whether the reply is lost before it leaves this gateway's tunnel.
    pub fn lacks_return_route(&self, gateway: usize, exchange: Exchange<'_>) -> bool {
        self.dropped_at(gateway).any(|dropped| {
            matches!(dropped, Dropped::ReturnTraffic { .. } | Dropped::SynsAtRouter | Dropped::LargeInTunnel)
                && dropped.includes_reply(exchange)
        })
    }

    fn dropped_at(&self, gateway: usize) -> impl Iterator<Item = &Dropped> {
        self.partial_faults.iter().filter(move |fault| fault.gateway == gateway).map(|fault| &fault.drops)
    }

    pub fn follow(&self, gateway: usize, exchange: Exchange<'_>) -> Result<(), Lost> {
        let Exchange { table, site, .. } = exchange;
        let there = self.tunnel_there(gateway, site)?;
        if self
            .dropped_at(gateway)
            .chain(self.dropped_at(there))
            .any(|dropped| dropped.includes_request(exchange))
        {
            return Err(Lost::Gateway);
        }
        if !self.tunnel_works(there, site) || self.loses_forwarded(there, exchange) {
            return Err(Lost::Tunnel);
        }

        if site == 0 && self.blocked.contains(table) {
            return Err(Lost::Site);
        }

        let back = self
            .way_back_from(there, table, site)
            .filter(|back| self.carries(*back, site))
            .ok_or(Lost::WayBack)?;
        if self.dropped_at(back).any(|dropped| dropped.includes_reply(exchange)) {
            return Err(Lost::WayBack);
        }
        if back != there && self.sites[site].has_firewalls {
            return Err(Lost::Firewall);
        }
        Ok(())
    }

    /// The trip after a move to this gateway. If it announces the table's own subnet by BGP, the answers follow.
    pub fn round_trip_after_move(&self, gateway: usize, table: &str, site: usize) -> Result<(), Lost> {
        if !self.announces(gateway, table, site) {
            return self.round_trip_from(gateway, table, site);
        }
        let mut moved = self.clone();
        moved.sites[site].learnt =
            Arc::new([(table.to_owned(), vec![BgpRoute { is_avoided: false, med: 0, gateway }])].into());
        moved.round_trip_from(gateway, table, site)
    }

    /// Whether the site has a route of BGP through this gateway, for the subnet of this table alone.
    pub fn announces(&self, gateway: usize, table: &str, site: usize) -> bool {
        self.gateways[gateway].is_announced[site]
            && self.sites[site]
                .learnt
                .get(table)
                .is_some_and(|all| all.iter().any(|route| route.gateway == gateway))
    }

    /// The gateway into whose tunnel a packet goes that has reached this one. The tunnel need not work.
    pub fn tunnel_there(&self, gateway: usize, site: usize) -> Result<usize, Lost> {
        if !self.forwards(gateway) {
            return Err(Lost::Gateway);
        }

        let exit = self.exit(gateway, site);
        let is_unfit =
            [LinkSetup::Masquerading, LinkSetup::Firewalled, LinkSetup::EndsAt(exit)].contains(&self.link);
        let is_cut = self.cut_links.contains(&(gateway, exit));
        if exit != gateway && (is_cut || is_unfit || !self.forwards(exit)) {
            return Err(Lost::Detour);
        }
        Ok(exit)
    }

    /// Whether packets pass between the VPC and a site, through this gateway and its own tunnel.
    pub fn carries(&self, gateway: usize, site: usize) -> bool {
        self.forwards(gateway) && self.tunnel_works(gateway, site)
    }

    fn forwards(&self, gateway: usize) -> bool {
        self.gateways[gateway].runs && self.gateways[gateway].forwards
    }

    /// The gateway whose tunnel gets the packets that reach this one. What has come over the link takes no further detour.
    pub fn exit(&self, gateway: usize, site: usize) -> usize {
        match longest(&self.detours[gateway], host(site, 100)) {
            Some(Hop::Gateway(other)) => other,
            _ => gateway,
        }
    }

    /// The tunnel through which a site answers a packet that has come through this one.
    pub fn way_back_from(&self, there: usize, table: &str, site: usize) -> Option<usize> {
        if self.sites[site].sees_only_gateways { Some(there) } else { self.way_back(table, site) }
    }

    /// The tunnel through which a site answers a subnet: the best one that seems to work and is not withdrawn, whichever the packet came
    /// through. Routers that must find this out have a route of last resort.
    pub fn way_back(&self, table: &str, site: usize) -> Option<usize> {
        let Site { return_routes, trusts, learnt, falls_back_to_bfd, sees_only_gateways, .. } =
            &self.sites[site];
        if *sees_only_gateways {
            return self.gateway(table, site).map(|gateway| self.exit(gateway, site));
        }

        let order = return_routes.get(table).map_or(&ORDER_FOR_VPC[..self.gateways.len()], Vec::as_slice);
        let mut order = order.iter().copied().filter(|gateway| self.gateways[*gateway].is_announced[site]);
        if let Some(learnt) = learnt.get(table).or(learnt.get(ANY_TABLE)) {
            let best = learnt
                .iter()
                .filter(|route| route.med != Bgp::MED_OF_LAST_RESORT)
                .map(|route| route.gateway)
                .find(|gateway| self.gateways[*gateway].is_announced[site]);
            if best.is_some() || !falls_back_to_bfd {
                return best.or(order.next());
            }
        }

        let ignores_bfd = self.sites[site].ignores_bfd;
        let mut offered =
            order.clone().filter(|gateway| ignores_bfd || !self.gateways[*gateway].withdrawn[site]);

        match trusts {
            Some(trusts) => offered.find(|gateway| trusts[*gateway]).or(order.next()),
            None => offered.find(|gateway| self.tunnel_works(*gateway, site)),
        }
    }

    fn hop(&self, table: &str, to: Ipv4Addr) -> Hop {
        self.tables.get(table).and_then(|entries| longest(entries, to)).unwrap_or(Hop::BlackHole)
    }

    fn tunnel_works(&self, gateway: usize, site: usize) -> bool {
        let own = |shared: SharedAddress| shared.holder == Some(gateway) && shared.keys == Some(gateway);
        self.gateways[gateway].runs
            && self.gateways[gateway].lines[site]
            && self.hop(PUBLIC_TABLE, ROUTER) == Hop::Internet
            && (site > 0 || self.shared.is_none_or(own))
    }
}

/// The route with the longest prefix decides, even if it leads nowhere.
fn longest(entries: &[Entry], to: Ipv4Addr) -> Option<Hop> {
    entries.iter().filter(|entry| entry.matches(to)).max_by_key(|entry| entry.length).map(|entry| entry.hop)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first site is behind the first gateway, and all else behind the second one.
    fn world() -> World {
        let entry = |destination, hop| Entry::new(destination, hop).unwrap();
        let private = vec![entry("0.0.0.0/0", Hop::Gateway(1)), entry("10.10.0.0/16", Hop::Gateway(0))];
        let public = vec![entry("0.0.0.0/0", Hop::Internet)];
        World {
            tables: [("private".to_owned(), private), (PUBLIC_TABLE.to_owned(), public)].into(),
            gateways: vec![Gateway::SOUND; 2],
            ..World::default()
        }
    }

    #[test]
    fn a_packet_is_lost_where_something_is_broken() {
        type Change = fn(&mut World);
        let fine = Ok(());
        let cases: [(Change, [Result<(), Lost>; 2]); 11] = [
            (|_| (), [fine, fine]),
            (
                |it| it.tables.get_mut("private").unwrap()[1].hop = Hop::BlackHole,
                [Err(Lost::RouteTable), fine],
            ),
            (|it| it.gateways[0].runs = false, [Err(Lost::Gateway), fine]),
            (|it| it.gateways[0].forwards = false, [Err(Lost::Gateway), Err(Lost::WayBack)]),
            (
                |it| (it.gateways[0].forwards, it.gateways[0].withdrawn[1]) = (false, true),
                [Err(Lost::Gateway), fine],
            ),
            (|it| it.gateways.iter_mut().for_each(|it| it.withdrawn[0] = true), [Err(Lost::WayBack), fine]),
            (
                |it| {
                    it.gateways[0].lines[0] = false;
                    it.detours[0].extend(Entry::new("10.0.0.0/8", Hop::Gateway(1)));
                },
                [fine, fine],
            ),
            (|it| it.gateways[1].lines[1] = false, [fine, Err(Lost::Tunnel)]),
            (
                |it| it.shared = Some(SharedAddress { holder: Some(1), keys: Some(0) }),
                [Err(Lost::Tunnel), fine],
            ),
            (|it| it.shared = Some(SharedAddress { holder: Some(0), keys: None }), [Err(Lost::Tunnel), fine]),
            (|it| it.tables.get_mut(PUBLIC_TABLE).unwrap()[0].hop = Hop::Gateway(0), [Err(Lost::Tunnel); 2]),
        ];
        for (number, (change, expected)) in cases.into_iter().enumerate() {
            let mut world = world();
            change(&mut world);
            assert_eq!([0, 1].map(|site| world.round_trip("private", site)), expected, "case {number}");
        }
    }

    #[test]
    fn a_firewall_drops_an_answer_that_takes_another_tunnel() {
        let mut world = world();
        world.sites[1].has_firewalls = true;
        assert_eq!(world.round_trip("private", 1), Err(Lost::Firewall));

        world.sites[1].return_routes = Arc::new([("private".to_owned(), vec![1, 0])].into());
        assert_eq!(world.round_trip("private", 1), Ok(()));
    }

    #[test]
    fn a_partial_fault_breaks_connections_even_where_a_ping_passes() {
        let table = || "private".to_owned();
        // Requests to this site take gateway 1, and replies gateway 0.
        let site = 1;

        for (gateway, drops, ping, connects) in [
            (1, Dropped::Subnet { table: table() }, Err(Lost::Gateway), false),
            (0, Dropped::Subnet { table: table() }, Err(Lost::WayBack), false),
            (1, Dropped::Subnet { table: "other".to_owned() }, Ok(()), true),
            (1, Dropped::NewConnections, Ok(()), false),
            (0, Dropped::NewConnections, Ok(()), true),
            (1, Dropped::LargePackets, Ok(()), false),
            (0, Dropped::LargePackets, Ok(()), false),
            (1, Dropped::LargeInTunnel, Ok(()), false),
            (0, Dropped::LargeInTunnel, Ok(()), false),
            (1, Dropped::Unmasqueraded, Err(Lost::Tunnel), false),
            (0, Dropped::Unmasqueraded, Ok(()), true),
            (1, Dropped::ReturnTraffic { table: table(), site }, Ok(()), true),
            (0, Dropped::ReturnTraffic { table: table(), site }, Err(Lost::WayBack), false),
            (0, Dropped::ReturnTraffic { table: table(), site: 0 }, Ok(()), true),
        ] {
            let world = World { partial_faults: vec![PartialFault { gateway, drops }], ..world() };
            assert_eq!(world.round_trip("private", site), ping, "{:?}", world.partial_faults);
            assert_eq!(world.connects_from(1, "private", site), connects, "{:?}", world.partial_faults);
        }
    }

    #[test]
    fn routers_go_by_what_they_believe_and_without_any_session_by_their_order() {
        let mut world = world();
        world.gateways.push(Gateway::SOUND);
        world.gateways[2].lines[0] = false;
        world.sites[0].return_routes = Arc::new([("private".to_owned(), vec![2, 0, 1])].into());

        for (trusts, way_back, trip) in [
            ([true, true, true], 2, Err(Lost::WayBack)),
            ([true, true, false], 0, Ok(())),
            ([false, true, false], 1, Ok(())),
            ([false, false, false], 2, Err(Lost::WayBack)),
        ] {
            world.sites[0].trusts = Some(trusts.to_vec());
            assert_eq!(world.way_back("private", 0), Some(way_back), "{trusts:?}");
            assert_eq!(world.round_trip("private", 0), trip, "{trusts:?}");
        }
    }
}
