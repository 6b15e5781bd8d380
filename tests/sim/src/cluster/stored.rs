//! The runs that once violated a guarantee, each in a file of `tests/sim/failures`.

use super::planted::Planted;
use super::planted::catalogue::PLANTED;
use super::run::{Run, replay};
use super::scenario::Scenario;
use super::workers;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::io;
use std::path::{Path, PathBuf};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Stored {
    /// The guarantee, such as `S1`.
    pub broke: String,
    /// What happened.
    pub says: String,
    /// The planted bug that brings the fault back. With it, the scenario must still violate the guarantee.
    pub bug: Option<String>,
    pub scenario: Scenario,
}

/// What a stored failure does today.
#[derive(Debug, Clone, Serialize)]
pub struct Replayed {
    pub file: PathBuf,
    /// The guarantees that it still violates.
    pub violations: Vec<String>,
    /// Whether it finds its planted bug. `None` if it has none.
    pub finds_its_bug: Option<bool>,
}

impl Replayed {
    pub fn is_ok(&self) -> bool {
        self.violations.is_empty() && self.finds_its_bug != Some(false)
    }
}

impl Stored {
    /// `None` if the run has violated nothing.
    pub fn of(run: &Run, bug: Option<&Planted>) -> Option<Self> {
        let violation = run.violations.first()?;
        Some(Self {
            broke: violation.invariant.to_owned(),
            says: violation.says.clone(),
            bug: bug.map(|bug| bug.name.to_owned()),
            scenario: run.scenario.clone(),
        })
    }

    pub fn folder() -> PathBuf {
        Path::new(env!("CARGO_MANIFEST_DIR")).join("failures")
    }

    /// The files of a directory, in the order of their names.
    pub fn files(folder: &Path) -> io::Result<Vec<PathBuf>> {
        let entries = std::fs::read_dir(folder).map_err(|error| at(folder, &error))?;
        let mut files = entries.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?;
        files.sort();
        Ok(files)
    }

    pub fn read(file: &Path) -> io::Result<Self> {
        let text = std::fs::read_to_string(file).map_err(|error| at(file, &error))?;
        serde_json::from_str(&text).map_err(|error| at(file, &error))
    }

    /// Writes it into a directory, under the name of its bug or else its seed. Returns the file.
    pub fn write(&self, folder: &Path) -> io::Result<PathBuf> {
        let name = self.bug.clone().unwrap_or_else(|| self.scenario.seed.to_string());
        let file = folder.join(format!("{name}.json"));
        let text = in_lines(&serde_json::to_value(self)?, 0) + "\n";
        std::fs::write(&file, text).map_err(|error| at(&file, &error))?;
        Ok(file)
    }

    pub fn planted(&self) -> io::Result<Option<&'static Planted>> {
        let Some(name) = &self.bug else { return Ok(None) };
        let bug = PLANTED.iter().find(|bug| bug.name == name);
        bug.map(Some).ok_or_else(|| io::Error::other(format!("there is no planted bug `{name}`")))
    }

    /// Whether a run has violated the same guarantee.
    pub fn is_repeated_by(&self, run: &Run) -> bool {
        run.violations.iter().any(|violation| violation.invariant == self.broke)
    }
}

fn at(path: &Path, error: &dyn std::error::Error) -> io::Error {
    io::Error::other(format!("{}: {error}", path.display()))
}

/// JSON with a line for each fault, each site and each part of the policy.
fn in_lines(value: &Value, depth: usize) -> String {
    let indent = "  ".repeat(depth);
    let (open, lines, close): (_, Vec<String>, _) = match value {
        Value::Object(fields) if depth < 3 => {
            let line =
                |(name, value): (&String, &Value)| format!("\"{name}\": {}", in_lines(value, depth + 1));
            ('{', fields.iter().map(line).collect(), '}')
        }
        Value::Array(items) if depth < 4 && !items.is_empty() => {
            ('[', items.iter().map(Value::to_string).collect(), ']')
        }
        _ => return value.to_string(),
    };
    format!("{open}\n{indent}  {}\n{indent}{close}", lines.join(&format!(",\n{indent}  ")))
}

/// Runs each file without a bug, and then with its own. `say` gets each result, and the run without the bug.
pub fn replay_all(
    files: &[PathBuf],
    jobs: usize,
    mut say: impl FnMut(&Replayed, &Run),
) -> io::Result<Vec<Replayed>> {
    let mut all = Vec::new();
    workers::in_order(
        jobs,
        files.len(),
        || true,
        |number| replay_one(&files[number]),
        |(replayed, run)| {
            say(&replayed, &run);
            all.push(replayed);
        },
    )?;
    Ok(all)
}

fn replay_one(file: &Path) -> io::Result<(Replayed, Run)> {
    let stored = Stored::read(file)?;
    let run = replay(&stored.scenario, None).map_err(|error| at(file, &error))?;
    let violations = run.violations.iter().map(|it| format!("{}: {}", it.invariant, it.says)).collect();

    let finds_its_bug = match stored.planted().map_err(|error| at(file, &error))? {
        Some(bug) => Some(stored.is_repeated_by(&replay(&stored.scenario, Some(bug))?)),
        None => None,
    };
    Ok((Replayed { file: file.to_owned(), violations, finds_its_bug }, run))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::shape::Shape;

    #[test]
    fn a_file_has_the_whole_scenario() {
        let folder = tempfile::tempdir().unwrap();
        for seed in 0..20 {
            let scenario = Shape { everyday: seed % 2 == 0, ..Shape::default() }.draw(seed);
            let stored = Stored { broke: "T1".to_owned(), says: "\"so\"".to_owned(), bug: None, scenario };
            assert_eq!(Stored::read(&stored.write(folder.path()).unwrap()).unwrap(), stored);
        }
        assert_eq!(Stored::files(folder.path()).unwrap().len(), 20);
    }
}
