//! What the subnets send, which lines it fills, and how much of it arrives in time. Like `packets.rs`, this uses nothing of the product.

/// The two directions of a line, as places in an array: from the VPC to the site, and back.
pub const THERE: usize = 0;
pub const BACK: usize = 1;

/// All of something, in per mille.
pub const ALL: u64 = 1_000;

/// A packet that waits for longer than this in a queue is too late for a phone call, and counts as lost.
const LATE_MS: u64 = 200;

/// What a line loses while TCP fills it, in per mille: with a queue, and with a policer, which drops each burst.
const LOST_BY_QUEUE: u64 = 20;
const LOST_BY_POLICER: u64 = 90;

/// On a line that loses so much by itself, TCP waits for its timeouts most of the time. It then uses a tenth of the capacity.
const TCP_STARVES_AT: u64 = 100;

/// TCP's acknowledgements are so many times smaller than what they acknowledge.
const ACKNOWLEDGED_BY: u64 = 40;

/// Each line to one site is like this, in both directions.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Line {
    pub capacity_kbit: u64,
    /// How long the last packet of a full queue waits. A policer has no queue.
    pub queue_ms: u64,
    pub round_trip_ms: u64,
    /// What all subnets together send and receive all the time.
    pub steady_kbit: u64,
}

/// What wants to pass a line in one direction.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Demand {
    /// It is sent whatever becomes of it, like UDP.
    pub fixed_kbit: u64,
    /// TCP takes all that is left.
    pub is_elastic: bool,
}

impl Line {
    pub const fn is_full(&self, demand: Demand) -> bool {
        demand.is_elastic || demand.fixed_kbit > self.capacity_kbit
    }

    /// What the line drops when its queue has filled, in per mille.
    pub const fn drops(&self, demand: Demand) -> u64 {
        let by_tcp = match self.queue_ms {
            _ if !demand.is_elastic => 0,
            0 => LOST_BY_POLICER,
            _ => LOST_BY_QUEUE,
        };
        if demand.fixed_kbit <= self.capacity_kbit {
            return by_tcp;
        }
        either(by_tcp, ALL - ALL * self.capacity_kbit / demand.fixed_kbit)
    }

    /// What enters the line.
    pub fn offered_kbit(&self, demand: Demand) -> u64 {
        let by_tcp = self.capacity_kbit * ALL / (ALL - self.drops(Demand { fixed_kbit: 0, ..demand }));
        if demand.is_elastic { demand.fixed_kbit.max(by_tcp) } else { demand.fixed_kbit }
    }

    /// What is dropped or late, in per mille.
    const fn spoils(&self, demand: Demand) -> u64 {
        if self.is_full(demand) && self.queue_ms > LATE_MS { ALL } else { self.drops(demand) }
    }
}

/// What is lost by one of two independent causes, in per mille.
pub const fn either(one: u64, other: u64) -> u64 {
    one + other - one * other / ALL
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rate {
    Elastic,
    FixedKbit(u64),
}

/// What one subnet sends or receives beyond its steady traffic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Load {
    /// The place of the subnet among those of its site.
    pub subnet: usize,
    pub direction: usize,
    pub rate: Rate,
}

/// Where the packets of one subnet go.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Way {
    /// For each direction, the gateway whose line they enter.
    pub lines: [Option<usize>; 2],
    /// A packet gets there and back, unless a line drops it.
    pub works: bool,
}

/// The traffic between the VPC and one site.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Traffic {
    pub line: Line,
    pub loads: Vec<Load>,
    /// For each gateway, what its line loses by itself there and back, in per mille.
    pub flaws: Vec<u64>,
}

impl Traffic {
    /// For each gateway and direction, what wants to pass if the subnets take these ways.
    pub fn demands(&self, ways: &[Way]) -> Vec<[Demand; 2]> {
        let mut demands = vec![[Demand::default(); 2]; self.flaws.len()];
        for (gateway, of_line) in demands.iter_mut().enumerate() {
            for direction in [THERE, BACK] {
                let subnets = ways.iter().filter(|way| way.lines[direction] == Some(gateway)).count();
                of_line[direction].fixed_kbit =
                    self.line.steady_kbit * subnets as u64 / ways.len().max(1) as u64;
            }
        }

        for load in &self.loads {
            self.add_load(&mut demands, load, ways[load.subnet]);
        }
        demands
    }

    fn add_load(&self, demands: &mut [[Demand; 2]], load: &Load, way: Way) {
        let Some(gateway) = way.lines[load.direction] else { return };
        let demand = &mut demands[gateway][load.direction];

        match load.rate {
            Rate::FixedKbit(kbit) => demand.fixed_kbit += kbit,
            Rate::Elastic if !way.works => {}
            Rate::Elastic if self.lost_by_flaws(way) >= TCP_STARVES_AT => {
                demand.fixed_kbit += self.line.capacity_kbit / 10
            }
            Rate::Elastic => {
                demand.is_elastic = true;
                let reverse = 1 - load.direction;
                if let Some(gateway) = way.lines[reverse] {
                    demands[gateway][reverse].fixed_kbit += self.line.capacity_kbit / ACKNOWLEDGED_BY;
                }
            }
        }
    }

    /// The lost or late traffic of all subnets if they take these ways. Each subnet adds up to [`ALL`].
    pub fn lost(&self, ways: &[Way]) -> u64 {
        let demands = self.demands(ways);
        ways.iter().map(|way| self.lost_on(*way, &demands)).sum()
    }

    fn lost_on(&self, way: Way, demands: &[[Demand; 2]]) -> u64 {
        let ([Some(there), Some(back)], true) = (way.lines, way.works) else { return ALL };
        let by_load = either(self.line.spoils(demands[there][THERE]), self.line.spoils(demands[back][BACK]));
        either(by_load, self.lost_by_flaws(way))
    }

    /// Each direction has half of the flaw of its line.
    fn lost_by_flaws(&self, way: Way) -> u64 {
        way.lines.iter().flatten().map(|gateway| self.flaws[*gateway]).sum::<u64>() / 2
    }
}
