//! The processes of a host, and the files with which it starts programs. What this user may not read is passed over.

use super::script::{Script, files_named_in, is_script, is_turned_off};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;
use std::path::{Path, PathBuf};

/// Without the digits of a version.
const INTERPRETERS: [&str; 9] = ["sh", "bash", "dash", "ash", "ksh", "zsh", "python", "perl", "ruby"];

const STARTERS: [&str; 3] = ["/etc/rc.local", "/etc/rc.d/rc.local", "/etc/crontab"];

/// Each file in these directories is run, or lists what is run.
const STARTER_DIRECTORIES: [&str; 6] = [
    "/etc/cron.d",
    "/etc/cron.hourly",
    "/var/spool/cron",
    "/var/spool/cron/crontabs",
    "/etc/rc3.d",
    "/var/lib/cloud/scripts/per-boot",
];

/// The first one also has the links of the enabled units.
const UNIT_DIRECTORIES: [&str; 3] =
    ["/etc/systemd/system", "/usr/local/lib/systemd/system", "/lib/systemd/system"];

/// A starter may run a wrapper, which runs the script.
const CALLS_FOLLOWED: u8 = 2;

/// Such a script has 5 KiB.
const BYTES_MAX: u64 = 256 * 1024;

/// A script, and why it counts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Sighting {
    pub script: Script,
    pub start: Start,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Start {
    /// It runs, with this id.
    Process(u32),
    /// This crontab, unit or boot script starts it.
    By(PathBuf),
    /// The same when root last looked. Only root can tell whether that still holds.
    NotedBy(PathBuf),
}

impl fmt::Display for Sighting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let file = self.script.file.display();
        match &self.start {
            Start::Process(id) => write!(f, "{file} is process {id}"),
            Start::By(starter) if *starter == self.script.file => write!(f, "{file} moves routes"),
            Start::By(starter) => write!(f, "{file} is started by {}", starter.display()),
            Start::NotedBy(starter) => write!(
                f,
                "{file} is started by {} (if you have turned it off, run `sudo arbiterd find-scripts` there)",
                starter.display()
            ),
        }
    }
}

pub(super) struct Host {
    pub root: PathBuf,
}

impl Host {
    pub fn this() -> Self {
        Self { root: PathBuf::from("/") }
    }

    /// Where a file of the host is.
    pub fn place_of(&self, file: &Path) -> PathBuf {
        self.root.join(file.strip_prefix("/").unwrap_or(file))
    }

    /// The first process of each script. `noted` are the scripts that root has read.
    pub fn running(&self, noted: &[&Script]) -> Vec<Sighting> {
        let processes = self.files_in(Path::new("/proc"));
        let ids: BTreeSet<u32> =
            processes.iter().filter_map(|path| path.file_name()?.to_str()?.parse().ok()).collect();

        let mut found: Vec<Sighting> = Vec::new();
        let own_depth = self.namespace_depth("self");
        // The paths of a process in a container don't name this host's files.
        for id in ids.into_iter().filter(|id| self.namespace_depth(&id.to_string()) <= own_depth) {
            let Some(script) = self.file_run_by(id).and_then(|file| self.identify(&file, noted)) else {
                continue;
            };
            if found.iter().all(|earlier| earlier.script.file != script.file) {
                found.push(Sighting { script, start: Start::Process(id) });
            }
        }
        found
    }

    /// In how many PID namespaces a process has an id.
    fn namespace_depth(&self, process: &str) -> Option<usize> {
        let status =
            std::fs::read_to_string(self.place_of(Path::new("/proc")).join(process).join("status")).ok()?;
        Some(status.lines().find_map(|line| line.strip_prefix("NSpid:"))?.split_whitespace().count())
    }

    /// The file that a process interprets. It stays relative if the process's directory can't be read.
    fn file_run_by(&self, id: u32) -> Option<PathBuf> {
        let process = self.place_of(Path::new("/proc")).join(id.to_string());
        // To read the arguments of a process that hangs in the kernel can hang, too.
        let status = std::fs::read_to_string(process.join("stat")).ok()?;
        if status.rsplit_once(") ")?.1.starts_with('D') {
            return None;
        }

        let arguments = std::fs::read(process.join("cmdline")).ok()?;
        let file = PathBuf::from(script_argument(&String::from_utf8_lossy(&arguments))?);
        match std::fs::read_link(process.join("cwd")) {
            Ok(directory) => Some(directory.join(file).components().collect()),
            Err(_) => Some(file),
        }
    }

    fn identify(&self, file: &Path, noted: &[&Script]) -> Option<Script> {
        let script = match self.read(file) {
            Some(text) => Script::of(file, &text),
            None => {
                let tail = file.strip_prefix(".").unwrap_or(file);
                noted.iter().find(|script| script.file.ends_with(tail)).copied().cloned()
            }
        };
        script.or_else(|| Script::by_name(file))
    }

    /// The scripts that a boot, cron or systemd will start.
    pub fn scheduled(&self) -> Vec<Sighting> {
        let mut found = Vec::new();
        let mut visited = BTreeSet::new();
        for (starter, text) in self.starters() {
            let scripts = self.scripts_run_by(&starter, &text, CALLS_FOLLOWED, &mut visited);
            found.extend(
                scripts.into_iter().map(|script| Sighting { script, start: Start::By(starter.clone()) }),
            );
        }
        found
    }

    /// Each with its text.
    fn starters(&self) -> Vec<(PathBuf, String)> {
        let listed = STARTER_DIRECTORIES.iter().flat_map(|directory| self.files_in(Path::new(directory)));
        let files = STARTERS.iter().map(PathBuf::from).chain(listed).filter(|file| !is_passed_over(file));
        let mut starters: Vec<_> = files.filter_map(|file| Some((file.clone(), self.read(&file)?))).collect();

        let targets = self.files_in(Path::new(UNIT_DIRECTORIES[0]));
        let wanted = targets.iter().filter(|path| path.extension().is_some_and(|own| own == "wants"));
        for unit in wanted.flat_map(|directory| self.files_in(directory)) {
            starters.extend(self.service_of(&unit).map(|text| (unit, text)));
        }
        starters
    }

    /// The text of an enabled unit, or for a timer that of its service.
    fn service_of(&self, unit: &Path) -> Option<String> {
        let text = self.read(unit)?;
        if unit.extension()? != "timer" {
            return Some(text);
        }

        let service = match text.lines().find_map(|line| line.trim().strip_prefix("Unit=")) {
            Some(named) => PathBuf::from(named),
            None => Path::new(unit.file_name()?).with_extension("service"),
        };
        UNIT_DIRECTORIES.iter().find_map(|directory| self.read(&Path::new(directory).join(&service)))
    }

    fn scripts_run_by(
        &self,
        file: &Path,
        text: &str,
        calls: u8,
        visited: &mut BTreeSet<PathBuf>,
    ) -> Vec<Script> {
        if is_turned_off(text) {
            return Vec::new();
        }
        let mut scripts = Vec::from_iter(Script::of(file, text));
        let Some(calls_left) = calls.checked_sub(1) else { return scripts };

        for named in files_named_in(text) {
            if !visited.insert(named.clone()) {
                continue;
            }
            if let Some(text) = self.read(&named).filter(|text| is_script(&named, text)) {
                scripts.extend(self.scripts_run_by(&named, &text, calls_left, visited));
            }
        }
        scripts
    }

    /// Only small regular files. Those of the kernel have no size, and a read of some never ends.
    fn read(&self, file: &Path) -> Option<String> {
        let place = self.place_of(file);
        let data = place.metadata().ok()?;
        if file.is_relative() || !data.is_file() || !(1..=BYTES_MAX).contains(&data.len()) {
            return None;
        }
        Some(String::from_utf8_lossy(&std::fs::read(place).ok()?).into_owned())
    }

    fn files_in(&self, directory: &Path) -> BTreeSet<PathBuf> {
        let entries = std::fs::read_dir(self.place_of(directory)).into_iter().flatten().flatten();
        entries.map(|entry| directory.join(entry.file_name())).collect()
    }
}

/// The links with which init stops a service, and the copies that editors and package managers leave.
fn is_passed_over(file: &Path) -> bool {
    let name = file.to_string_lossy();
    name.starts_with("/etc/rc3.d/K")
        || name.ends_with('~')
        || name.contains(".dpkg-")
        || name.ends_with(".rpmsave")
}

/// The script in the arguments of an interpreter, which are separated by zeros.
fn script_argument(arguments: &str) -> Option<&str> {
    let mut words = arguments.split('\0');
    let program = words.next()?.rsplit('/').next()?;
    if !INTERPRETERS.contains(&program.trim_end_matches(|c: char| c.is_ascii_digit() || c == '.')) {
        return None;
    }

    while let Some(word) = words.next() {
        match word.strip_prefix('-') {
            None => return Some(word).filter(|file| !file.is_empty()),
            Some(long) if long.starts_with('-') => {}
            // A command or a module follows, and no file.
            Some(letters) if letters.ends_with(['c', 'm']) => return None,
            // The name of a shell's option follows.
            Some(letters) if letters.ends_with('o') => drop(words.next()),
            Some(_) => {}
        }
    }
    None
}
