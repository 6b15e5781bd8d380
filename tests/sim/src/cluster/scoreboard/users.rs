//! What the users of each subnet experience. Like `packets.rs`, this uses nothing of the product.

use super::cell::{Cell, Users};
use crate::cluster::packets::{Lost, World};
use crate::cluster::partial::{Exchange, Packet};
use crate::cluster::traffic::{ALL, Traffic, Way};
use std::ops::Range;
use std::sync::Arc;

/// The route of a subnet points at another gateway now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Move {
    pub at_ms: u64,
    /// The gateway that it has left would have carried the subnet without any loss.
    pub was_needless: bool,
    /// It is back where it was before the event.
    pub is_return: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Experience {
    /// A second in which half of the packets are lost counts as half a second.
    pub lost_us: u64,
    /// The same if the route had always pointed at the best gateway.
    pub least_lost_us: u64,
    /// The times in which no new connection would work.
    pub outages: Vec<Range<u64>>,
    pub moves: Vec<Move>,
    /// Each lasts from its time until the next one.
    pub moments: Vec<(u64, Moment)>,
}

impl Experience {
    pub fn at(&self, at_ms: u64) -> Moment {
        let last = self.moments.iter().take_while(|(from_ms, _)| *from_ms <= at_ms).last();
        last.map(|(_, moment)| *moment).unwrap_or_default()
    }
}

/// What a subnet meets at one moment.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Moment {
    pub gateway: Option<usize>,
    pub connects: bool,
    /// In per mille.
    pub lost: u64,
    /// The same after a move to the best of the other gateways.
    pub lost_elsewhere: u64,
}

/// The users of one route.
pub struct Subnet {
    table: String,
    site: usize,
    pub moment: Moment,
    pub experience: Experience,
}

impl Subnet {
    pub fn new(table: &str, site: usize) -> Self {
        Self { table: table.to_owned(), site, moment: Moment::default(), experience: Experience::default() }
    }

    fn pass(&mut self, time: Range<u64>) {
        let experience = &mut self.experience;
        experience.lost_us += self.moment.lost * (time.end - time.start);
        experience.least_lost_us +=
            self.moment.lost.min(self.moment.lost_elsewhere) * (time.end - time.start);

        match experience.outages.last_mut() {
            _ if self.moment.connects => {}
            Some(outage) if outage.end == time.start => outage.end = time.end,
            _ => experience.outages.push(time),
        }
    }

    fn meet(&mut self, network: Network<'_>, now_ms: u64) {
        let moment = network.moment();
        if let Some(left) = self.moment.gateway.filter(|left| moment.gateway != Some(*left)) {
            let home = self.experience.moments.first().and_then(|(_, first)| first.gateway);
            self.experience.moves.push(Move {
                at_ms: now_ms,
                was_needless: self.moment.lost == 0 && network.lost_after_move(left) == 0,
                is_return: moment.gateway == home,
            });
        }

        if std::mem::replace(&mut self.moment, moment) != moment {
            self.experience.moments.push((now_ms, moment));
        }
    }
}

pub struct Observer {
    cell: Cell,
    pub subnets: Vec<Subnet>,
    /// Most looks find the same as the last one.
    last: (World, Vec<Traffic>),
    looked_ms: Option<u64>,
}

impl Observer {
    pub fn new(cell: Cell, subnets: Vec<Subnet>) -> Self {
        Self { cell, subnets, last: Default::default(), looked_ms: None }
    }

    /// `traffic` has an entry for each site.
    pub fn look(&mut self, world: World, traffic: Vec<Traffic>, now_ms: u64) {
        if let Some(looked_ms) = self.looked_ms.replace(now_ms) {
            self.subnets.iter_mut().for_each(|subnet| subnet.pass(looked_ms..now_ms));
        }
        if (&world, &traffic) == (&self.last.0, &self.last.1) {
            return;
        }

        for subnet in &mut self.subnets {
            let (table, site) = (&subnet.table.clone(), subnet.site);
            subnet.meet(
                Network { cell: self.cell, world: &world, traffic: &traffic[site], table, site },
                now_ms,
            );
        }
        self.last = (world, traffic);
    }
}

/// What lies between a subnet and a site.
#[derive(Clone, Copy)]
struct Network<'a> {
    cell: Cell,
    world: &'a World,
    traffic: &'a Traffic,
    table: &'a str,
    site: usize,
}

impl Network<'_> {
    fn moment(self) -> Moment {
        let gateway = self.world.gateway(self.table, self.site);
        let others = (0..self.world.gateways.len()).filter(|other| Some(*other) != gateway);

        Moment {
            gateway,
            connects: gateway.is_some_and(|gateway| self.world.connects_from(gateway, self.table, self.site)),
            lost: gateway.map_or(ALL, |gateway| self.lost(gateway)),
            lost_elsewhere: others.map(|other| self.lost_after_move(other)).fold(ALL, u64::min),
        }
    }

    fn lost(self, gateway: usize) -> u64 {
        let there = self.world.tunnel_there(gateway, self.site).ok();
        let back = there.and_then(|there| self.world.way_back_from(there, self.table, self.site));
        self.traffic.lost(&[Way { lines: [there, back], works: self.works(gateway) }])
    }

    fn works(self, gateway: usize) -> bool {
        let Self { world, table, site, .. } = self;
        if self.cell.users != Users::Calling {
            return world.connects_from(gateway, table, site);
        }

        // Each firewall picks up a connection that is open.
        [Packet::Small, Packet::FullSize].into_iter().all(|packet| {
            matches!(world.follow(gateway, Exchange { table, site, packet }), Ok(()) | Err(Lost::Firewall))
        })
    }

    /// The replies follow at once, if the site can be made to follow.
    fn lost_after_move(self, gateway: usize) -> u64 {
        let mut world = World { shared: None, detours: Default::default(), ..self.world.clone() };
        if self.cell.site.can_follow() {
            let site = &mut world.sites[self.site];
            site.return_routes = Arc::new([(self.table.to_owned(), vec![gateway])].into());
            site.learnt = Arc::default();
        }
        Network { world: &world, ..self }.lost(gateway)
    }
}
