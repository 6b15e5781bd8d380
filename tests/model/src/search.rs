//! Explores all states, breadth first. So the first violation that is found has the fewest steps.

use super::bounds::Bounds;
use super::clause::{Clause, Habit, LeftOut};
use super::fingerprint::{Fingerprint, Fingerprinter};
use super::ledger::Ledger;
use super::moves;
use super::step::Step;
use super::world::World;
use arbiter_core::planted;

#[expect(
    clippy::disallowed_types,
    reason = "hundreds of millions of look-ups; nothing ever depends on its order"
)]
type Seen = std::collections::HashMap<Fingerprint, u32, foldhash::fast::FixedState>;

#[derive(Debug)]
pub struct SearchResult {
    pub states: usize,
    pub logs: usize,
    /// The steps to the first violated guarantee.
    pub broken: Option<Counterexample>,
    /// All states within the bounds were explored.
    pub whole: bool,
}

#[derive(Debug)]
pub struct Counterexample {
    pub steps: Vec<Step>,
    /// The violated guarantee.
    pub violated: String,
}

impl Counterexample {
    /// The steps as text, and the violated guarantee at the end.
    pub fn lines(&self) -> Vec<String> {
        self.steps.iter().map(ToString::to_string).chain([self.violated.clone()]).collect()
    }
}

/// Explores all states within these bounds, with at most one clause left out, until there are about `limit` states.
pub fn explore(bounds: Bounds, without: Option<&Clause>, limit: usize) -> SearchResult {
    let (guard, habit) = match without.map(|clause| clause.left_out) {
        None => (None, None),
        Some(LeftOut::Habit(habit)) => (None, Some(habit)),
        Some(LeftOut::Guard(bug)) => (Some(bug), None),
    };
    planted::plant(guard);
    let result = Search::new(bounds, habit).run(limit);
    planted::plant(None);
    result
}

struct Search {
    first: World,
    habit: Option<Habit>,
    ledger: Ledger,
    fingerprinter: Fingerprinter,
    /// The number of each state, in the order in which it was found.
    seen: Seen,
    /// The state from which each state was reached first.
    from: Vec<u32>,
}

impl Search {
    fn new(bounds: Bounds, habit: Option<Habit>) -> Self {
        let ledger = Ledger::new(bounds.setting);
        Self {
            first: World::begin(bounds, &ledger),
            habit,
            ledger,
            fingerprinter: Fingerprinter::default(),
            seen: Seen::default(),
            from: Vec::new(),
        }
    }

    fn run(mut self, limit: usize) -> SearchResult {
        let mut next = Vec::new();
        let mut edge = vec![(self.first, 0)];
        self.seen.insert(self.fingerprinter.of(&self.first, &self.ledger), 0);
        self.from.push(0);
        while !edge.is_empty() {
            let mut further = Vec::new();
            for (world, here) in edge {
                moves::all(world, &mut self.ledger, self.habit, &mut next);
                for (step, result) in next.drain(..) {
                    match result {
                        Err(violation) => {
                            let mut steps = self.way_to(here);
                            steps.push(step);
                            let broken = Some(Counterexample { steps, violated: violation.0 });
                            return self.found(broken, false);
                        }
                        Ok(world) => {
                            let number = u32::try_from(self.from.len()).unwrap_or(u32::MAX);
                            let found = self.fingerprinter.of(&world, &self.ledger);
                            if let std::collections::hash_map::Entry::Vacant(place) = self.seen.entry(found) {
                                place.insert(number);
                                self.from.push(here);
                                further.push((world, number));
                            }
                        }
                    }
                }
                if self.from.len() > limit {
                    return self.found(None, false);
                }
            }
            edge = further;
        }
        self.found(None, true)
    }

    fn found(&self, broken: Option<Counterexample>, whole: bool) -> SearchResult {
        SearchResult { states: self.from.len(), logs: self.ledger.len(), broken, whole }
    }

    /// The steps to a state. They are found by repeating the way from the first state.
    fn way_to(&mut self, mut here: u32) -> Vec<Step> {
        let mut numbers = Vec::new();
        while here != 0 {
            numbers.push(here);
            here = self.from[here as usize];
        }
        let (mut world, mut steps, mut next) = (self.first, Vec::new(), Vec::new());
        for number in numbers.into_iter().rev() {
            next.clear();
            moves::all(world, &mut self.ledger, self.habit, &mut next);
            let mut is_next =
                |world: &World| self.seen.get(&self.fingerprinter.of(world, &self.ledger)) == Some(&number);
            let step = next.iter().find_map(|(step, result)| match result {
                Ok(to) if is_next(to) => Some((*step, *to)),
                _ => None,
            });
            if let Some((step, to)) = step {
                steps.push(step);
                world = to;
            }
        }
        steps
    }
}
