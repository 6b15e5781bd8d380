//! The result of the model checker, as text and as JSON.

use super::bounds::Bounds;
use super::clause::{CLAUSES, Clause};
use super::search::{SearchResult, explore};
use super::small::SmallSearch;
use super::{disks, lives, permission, sound};
use serde::Serialize;
use std::fmt::Write as _;
use std::sync::Mutex;
use std::thread;

/// A search with more states needs too much memory. Its bounds are wrong.
const STATES_MAX: usize = 100_000_000;

/// A set of states that was explored with all clauses in force.
#[derive(Debug, Serialize)]
pub struct SoundWorlds {
    pub bounds: Bounds,
    pub states: usize,
    pub logs: usize,
    /// All states were explored, and no guarantee was violated.
    pub ok: bool,
    /// The steps to a violated guarantee. Empty if there is none.
    pub broken: Vec<String>,
}

/// The result of leaving out a clause.
#[derive(Debug, Serialize)]
pub struct ClauseResult {
    pub name: &'static str,
    pub says: &'static str,
    /// The number of steps to the first violated guarantee. `None` if there is none.
    pub counterexample_steps: Option<usize>,
    /// The steps, and the guarantee that they violate.
    pub counterexample: Vec<String>,
    /// The number of states that were explored.
    pub states: usize,
}

#[derive(Debug, Serialize)]
pub struct Report {
    /// No guarantee is violated with all clauses in force, and one is without each clause.
    pub ok: bool,
    /// All states that were explored with all clauses in force.
    pub states: usize,
    /// The searches with all clauses in force.
    pub sound: Vec<SoundWorlds>,
    /// The searches with one clause left out.
    pub clauses: Vec<ClauseResult>,
    /// The searches with an instance that is replaced.
    pub disks: Vec<SmallSearch<disks::Shortcut>>,
    /// The searches with recoveries, and changes of members and of access.
    pub lives: Vec<SmallSearch<lives::Shortcut>>,
    /// The searches with two jobs that ask for the permission to go.
    pub permission: Vec<SmallSearch<permission::Shortcut>>,
}

impl Report {
    /// Runs all searches on two threads, because the smallest machines have two cores. `told` gets a line after each search.
    pub fn make(size: sound::Size, part: Option<u8>, told: impl Fn(&str) + Sync) -> Self {
        let permission = in_parallel(&permission::SEARCHES, |shortcut| {
            let search = permission::search(*shortcut);
            told(&search.line());
            search
        });
        let disks = in_parallel(&disks::SEARCHES, |shortcut| {
            let search = disks::search(*shortcut);
            told(&search.line());
            search
        });
        let lives = in_parallel(&lives::SEARCHES, |shortcut| {
            let search = lives::search(*shortcut);
            told(&search.line());
            search
        });
        let worlds = sound::worlds(size, part);
        // The largest ones come first, so that both threads end at about the same time.
        let sound = in_parallel(&worlds, |bounds| {
            let worlds = explore_sound(*bounds);
            told(&worlds.line());
            worlds
        });
        let clauses = in_parallel(CLAUSES, |clause| {
            let result = leave_out(clause);
            told(&result.line());
            result
        });
        let ok = sound.iter().all(|worlds| worlds.ok)
            && disks.iter().all(|search| search.ok)
            && lives.iter().all(|search| search.ok)
            && permission.iter().all(|search| search.ok)
            && clauses.iter().all(|clause| clause.counterexample_steps.is_some());
        Self {
            ok,
            states: sound.iter().map(|worlds| worlds.states).sum(),
            sound,
            clauses,
            disks,
            lives,
            permission,
        }
    }
}

impl Report {
    pub fn summary(&self) -> String {
        let held = self.sound.iter().filter(|worlds| worlds.ok).count();
        let needed = self.clauses.iter().filter(|clause| clause.counterexample_steps.is_some()).count();
        format!(
            "{held} of {} sets of clusters violate no guarantee ({} states). {needed} of {} clauses are needed: \
             without one, a guarantee is violated (docs/safety.md)",
            self.sound.len(),
            self.states,
            self.clauses.len(),
        )
    }
}

/// Runs all jobs on two threads, and returns their results in the order of the jobs.
fn in_parallel<J: Sync, T: Send>(jobs: &[J], work: impl Fn(&J) -> T + Sync) -> Vec<T> {
    let open = Mutex::new(jobs.iter().enumerate());
    let next = || open.lock().unwrap_or_else(std::sync::PoisonError::into_inner).next();
    let worker = || {
        let mut done = Vec::new();
        while let Some((place, job)) = next() {
            done.push((place, work(job)));
        }
        done
    };
    let mut done = thread::scope(|scope| {
        let other = scope.spawn(worker);
        let mut done = worker();
        match other.join() {
            Ok(others) => done.extend(others),
            Err(panic) => std::panic::resume_unwind(panic),
        }
        done
    });
    done.sort_by_key(|(place, _)| *place);
    done.into_iter().map(|(_, result)| result).collect()
}

/// Explores a set of states with all clauses in force.
pub fn explore_sound(bounds: Bounds) -> SoundWorlds {
    let SearchResult { states, logs, whole, broken } = explore(bounds, None, STATES_MAX);
    let broken = broken.map(|broken| broken.lines()).unwrap_or_default();
    SoundWorlds { bounds, states, logs, ok: whole && broken.is_empty(), broken }
}

/// Leaves out a clause, and looks for a violated guarantee.
pub fn leave_out(clause: &Clause) -> ClauseResult {
    let SearchResult { states, broken, .. } = explore(clause.bounds, Some(clause), STATES_MAX);
    let counterexample_steps = broken.as_ref().map(|broken| broken.steps.len());
    let counterexample = broken.map(|broken| broken.lines()).unwrap_or_default();
    ClauseResult { name: clause.name, says: clause.says, counterexample_steps, counterexample, states }
}

impl SoundWorlds {
    fn line(&self) -> String {
        let mut line = format!("{}: {} states, {} logs", self.bounds, self.states, self.logs);
        if self.ok {
            line += ", all explored, no guarantee violated";
        } else if self.broken.is_empty() {
            line += ": NOT ALL EXPLORED, because there are too many";
        } else {
            line += ": A GUARANTEE IS VIOLATED";
            append(&mut line, &self.broken);
        }
        line
    }
}

impl ClauseResult {
    /// The result in one line.
    pub fn line(&self) -> String {
        match self.counterexample_steps {
            Some(steps) => {
                format!(
                    "without {}: a guarantee is violated after {steps} steps ({} states)",
                    self.name, self.states
                )
            }
            None => format!("without {}: NO VIOLATION FOUND in {} states", self.name, self.states),
        }
    }

    /// The result with all steps.
    pub fn details(&self) -> String {
        let mut text = format!("{}: {}\n{}", self.name, self.says, self.line());
        append(&mut text, &self.counterexample);
        text
    }
}

fn append(text: &mut String, lines: &[String]) {
    for (i, line) in lines.iter().enumerate() {
        // Writing to a `String` can't fail.
        let _ = write!(text, "\n  {:>2}. {line}", i + 1);
    }
}
