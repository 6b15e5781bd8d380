//! The settings of a run, and the scenario that a seed draws with them.

use super::installation::{self, Given, MANY_ROUTES};
use super::nemesis::{NEMESES, Nemesis};
use super::planted::Planted;
use super::policy::{Nodes, has_address, reference, with_address};
use super::random::Random;
use super::scenario::{Fault, Scenario};
use super::sites;
use arbiter_core::policy::Policy;

/// With many routes, faults are injected for this much shorter a time. Each virtual second takes longer then.
const SHORTER_WITH_MANY: u64 = 5;

/// So many second events take place one after the other, when all other faults have ended.
const SECOND_EVENTS: usize = 2;

/// The time between the beginnings of two everyday events. The longest ones overlap.
const EVERYDAY_APART_MS: (u64, u64) = (12_000, 40_000);

/// The numbers of everyday events follow this one. Other faults don't get so far in a run of the usual length.
const EVERYDAY_NUMBERS: u64 = 500_000;

/// The same for the events that take place alone.
const ALONE_NUMBERS: u64 = 1_000_000;

struct Schedule {
    faults: Vec<Fault>,
    heals_ms: u64,
}

/// The settings of a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shape {
    /// How long faults are injected, in virtual seconds.
    pub trouble_s: u64,
    /// The longest time between the beginnings of two faults, in virtual seconds.
    pub pause_s: u64,
    /// This many virtual hours come first, with small faults that don't affect the leader.
    pub calm_h: u64,
    /// The number of nodes. The seed decides if this is `None`.
    pub nodes: Option<Nodes>,
    /// The gateways share one address and one tunnel, whatever the seed is.
    pub address: bool,
    /// The installation is drawn, whatever the seed is.
    pub drawn: bool,
    /// The installation is drawn, and has an everyday network.
    pub everyday: bool,
    /// Each site of an everyday network speaks BGP, if it can.
    pub bgp: bool,
    /// An everyday network has forwarded probes, whatever the seed is.
    pub forwarded: bool,
    /// Each site of an everyday network has its own tunnels, BFD, named subnets and a host for forwarded probes.
    pub recommended: bool,
    /// The installation is drawn, and has this many routes.
    pub routes: Option<u64>,
    /// The kinds of faults to inject. All if empty.
    pub nemeses: Vec<&'static str>,
    /// The planted bug. With one, the run ends at the first violated guarantee.
    pub planted: Option<&'static Planted>,
}

impl Default for Shape {
    fn default() -> Self {
        Self {
            trouble_s: 300,
            pause_s: 5,
            calm_h: 0,
            nodes: None,
            address: false,
            drawn: false,
            everyday: false,
            bgp: false,
            forwarded: false,
            recommended: false,
            routes: None,
            nemeses: Vec::new(),
            planted: None,
        }
    }
}

impl Shape {
    pub(super) fn wants(&self, nemesis: &str) -> bool {
        self.nemeses.is_empty() || self.nemeses.contains(&nemesis)
    }

    /// Whether this seed has a drawn installation, and not the reference case.
    pub(super) fn draws(&self, seed: u64) -> bool {
        self.drawn || self.everyday || self.routes.is_some() || installation::is_drawn(seed)
    }

    pub(super) const fn is_everyday(&self, seed: u64) -> bool {
        self.everyday || installation::is_everyday(seed)
    }

    fn policy(&self, seed: u64) -> Policy {
        let nodes = self.nodes.unwrap_or_else(|| Nodes::of_seed(seed));
        match self.address || has_address(seed) {
            address if self.draws(seed) => installation::draw(
                seed,
                Given {
                    nodes,
                    address,
                    routes: self.routes,
                    everyday: self.is_everyday(seed),
                    bgp: self.bgp,
                    forwarded: self.forwarded,
                    recommended: self.recommended,
                },
            ),
            true => with_address(nodes),
            false => reference(nodes),
        }
    }

    /// The command that repeats a run with these settings and shows its timeline.
    pub fn repeat(&self, seed: u64) -> String {
        let what = self.planted.map_or("--seeds 1".to_owned(), |bug| format!("--planted {}", bug.name));
        let mut command = format!("scripts/sim {what} --from {seed} --trouble {} --timeline", self.trouble_s);
        if self.pause_s != Self::default().pause_s {
            command += &format!(" --pause {}", self.pause_s);
        }
        if self.calm_h > 0 {
            command += &format!(" --calm {}", self.calm_h);
        }
        if let Some(nodes) = self.nodes {
            command += &format!(" --nodes {}", nodes.count());
        }
        if self.address {
            command += " --address";
        }
        if self.drawn {
            command += " --drawn";
        }
        if self.everyday {
            command += " --everyday";
        }
        if self.bgp {
            command += " --bgp";
        }
        if self.forwarded {
            command += " --forwarded";
        }
        if self.recommended {
            command += " --recommended";
        }
        if let Some(routes) = self.routes {
            command += &format!(" --routes {routes}");
        }
        for name in &self.nemeses {
            command += &format!(" --nemesis {name}");
        }
        command
    }

    pub fn draw(&self, seed: u64) -> Scenario {
        let policy = self.policy(seed);
        let Schedule { faults, heals_ms } = self.overlapping(seed, &policy);

        Scenario {
            seed,
            calm_h: self.calm_h,
            pause_s: self.pause_s,
            heals_ms,
            is_drawn: self.draws(seed),
            faults,
            sites: self.is_everyday(seed).then(|| sites::draw(seed, &policy)),
            policy,
        }
    }

    fn overlapping(&self, seed: u64, policy: &Policy) -> Schedule {
        let (others, everyday) = self.nemeses(seed, policy);
        let shorter = if policy.routes.len() > MANY_ROUTES { SHORTER_WITH_MANY } else { 1 };
        let trouble_ms = self.trouble_s / shorter * 1_000;

        let mut faults = self.draw_faults(seed, &others, trouble_ms);
        let heals_ms = faults.last().and_then(|last| last.at_ms).unwrap_or(trouble_ms);
        faults.extend(draw_everyday_events(seed, &everyday, trouble_ms));
        faults.sort_by_key(|fault| fault.at_ms);
        faults.extend(draw_alone(seed, others, everyday));
        Schedule { faults, heals_ms }
    }

    /// The kinds of faults of a run, and its kinds of everyday events.
    fn nemeses(&self, seed: u64, policy: &Policy) -> (Vec<Nemesis>, Vec<Nemesis>) {
        let nodes = policy.nodes.len() as u64;
        let fits = |nemesis: &Nemesis| nemesis.fits.is_none_or(|fits| self.draws(seed) && fits(policy));
        let wanted = |nemesis: &&Nemesis| self.wants(nemesis.name) && nemesis.suits(nodes) && fits(nemesis);
        let possible = NEMESES.iter().filter(|nemesis| !nemesis.is_everyday || self.is_everyday(seed));
        possible.filter(wanted).partition(|nemesis| !nemesis.is_everyday)
    }

    fn draw_faults(&self, seed: u64, kinds: &[Nemesis], trouble_ms: u64) -> Vec<Fault> {
        let mut random = Random::new(seed, 4);
        let mut faults = Vec::new();
        let mut at_ms = 0;

        while at_ms < trouble_ms {
            at_ms += random.between(300, 1_000 * self.pause_s);
            let Some(kind) = random.pick(kinds) else { break };
            faults.push(Fault {
                name: kind.name.to_owned(),
                number: faults.len() as u64 + 1,
                at_ms: Some(at_ms),
            });
        }
        faults
    }
}

/// They have their own times, so that they meet all other faults, and take the place of none.
fn draw_everyday_events(seed: u64, kinds: &[Nemesis], trouble_ms: u64) -> Vec<Fault> {
    let mut random = Random::new(seed, 21);
    let mut events = Vec::new();
    let mut at_ms = 0;

    while let Some(kind) = random.pick(kinds) {
        at_ms += random.between(EVERYDAY_APART_MS.0, EVERYDAY_APART_MS.1);
        if at_ms >= trouble_ms {
            break;
        }
        let number = EVERYDAY_NUMBERS + events.len() as u64 + 1;
        events.push(Fault { name: kind.name.to_owned(), number, at_ms: Some(at_ms) });
    }
    events
}

fn draw_alone(seed: u64, mut others: Vec<Nemesis>, mut everyday: Vec<Nemesis>) -> Vec<Fault> {
    let mut random = Random::new(seed, 13);
    others.retain(|nemesis| nemesis.fits.is_some());
    random.shuffle(&mut others);
    random.shuffle(&mut everyday);
    others.sort_by_key(|nemesis| !nemesis.is_rare());

    let kinds = others.into_iter().take(SECOND_EVENTS).chain(everyday.into_iter().take(SECOND_EVENTS));
    (ALONE_NUMBERS..)
        .zip(kinds)
        .map(|(number, kind)| Fault { name: kind.name.to_owned(), number, at_ms: None })
        .collect()
}
