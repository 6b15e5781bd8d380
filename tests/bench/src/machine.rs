//! The machine on which the figures were measured. It has no host names and no paths.

use rustix::fs::{major, minor, stat};
use serde::{Deserialize, Serialize};
use std::path::Path;

/// The properties of a machine that affect the figures.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Machine {
    pub processor: String,
    pub cores: usize,
    pub memory: String,
    pub kernel: String,
    /// The file system of the measured disk.
    pub file_system: String,
    pub disk: String,
    /// The build of the programs: `release` or `debug`.
    pub build: String,
    /// The kind of probes.
    pub probes: String,
    /// The load average over one minute before the run, caused by other work.
    pub load_before: f64,
    /// The load average after the run, including the run itself.
    pub load_after: f64,
}

impl Machine {
    /// Reads the properties of this machine, and of the disk with `folder`.
    pub fn read(folder: &Path, build: &str, probes: &str) -> Self {
        let load = load();
        Self {
            processor: field("/proc/cpuinfo", "model name").unwrap_or_else(unknown),
            cores: std::thread::available_parallelism().map_or(0, usize::from),
            memory: field("/proc/meminfo", "MemTotal").map_or_else(unknown, |kib| in_gib(&kib)),
            kernel: read("/proc/sys/kernel/osrelease").map_or_else(unknown, |release| kernel(&release)),
            file_system: file_system(folder).unwrap_or_else(unknown),
            disk: disk(folder).unwrap_or_else(unknown),
            build: build.to_owned(),
            probes: probes.to_owned(),
            load_before: load,
            load_after: load,
        }
    }

    /// Reads the load after the run.
    pub fn read_load_after(&mut self) {
        self.load_after = load();
    }

    /// The properties as names and texts.
    pub fn facts(&self) -> Vec<(&'static str, String)> {
        vec![
            ("processor", format!("{}, {} cores", self.processor, self.cores)),
            ("memory", self.memory.clone()),
            ("kernel", self.kernel.clone()),
            ("disk", format!("{}, {}", self.file_system, self.disk)),
            ("build", self.build.clone()),
            ("probes", self.probes.clone()),
            ("load", format!("{:.2} before the run, {:.2} after it", self.load_before, self.load_after)),
        ]
    }
}

fn unknown() -> String {
    "unknown".to_owned()
}

fn read(path: impl AsRef<Path>) -> Option<String> {
    std::fs::read_to_string(path).ok().map(|text| text.trim().to_owned())
}

/// The first value of a name in a file below /proc with lines `name : value`.
fn field(path: &str, name: &str) -> Option<String> {
    let text = read(path)?;
    let value = text.lines().filter_map(|line| line.split_once(':')).find(|(key, _)| key.trim() == name)?.1;
    Some(value.trim().to_owned())
}

/// Converts `4012345 kB` to GiB.
fn in_gib(kib: &str) -> String {
    let number = kib.split_whitespace().next().and_then(|word| word.parse::<f64>().ok());
    number.map_or_else(unknown, |kib| format!("{:.1} GiB", kib / 1_048_576.0))
}

/// The kernel version without the suffix of a distribution or a cloud.
fn kernel(release: &str) -> String {
    format!("Linux {}", release.split('-').next().unwrap_or(release))
}

fn load() -> f64 {
    let text = read("/proc/loadavg").unwrap_or_default();
    text.split_whitespace().next().and_then(|word| word.parse().ok()).unwrap_or(0.0)
}

/// The type of the file system of the longest mount point above the directory.
fn file_system(folder: &Path) -> Option<String> {
    let folder = folder.canonicalize().ok()?;
    let mounts = read("/proc/self/mounts")?;
    let mount = |line: &str| {
        let mut words = line.split_whitespace().skip(1);
        let (point, kind) = (words.next()?.to_owned(), words.next()?.to_owned());
        folder.starts_with(&point).then_some((point.len(), kind))
    };
    mounts.lines().filter_map(mount).max_by_key(|(length, _)| *length).map(|(_, kind)| kind)
}

/// The kind of disk according to the kernel: its driver, whether it rotates, and its cache.
fn disk(folder: &Path) -> Option<String> {
    let device = stat(folder).ok()?.st_dev;
    let device = format!("/sys/dev/block/{}:{}", major(device), minor(device));
    let device = Path::new(&device).canonicalize().ok()?;
    // A partition has no queue of its own. Use its disk's.
    let disk = if device.join("queue").is_dir() { device } else { device.parent()?.to_owned() };
    let name = disk.file_name()?.to_string_lossy().into_owned();
    let kind = match name.get(..2) {
        Some("vd") => "virtio disk",
        Some("xv") => "Xen disk",
        Some("nv") => "NVMe disk",
        Some("dm") => "device mapper",
        _ => "disk",
    };
    let cache = read(disk.join("queue/write_cache")).unwrap_or_else(unknown);
    // A virtual disk is reported as rotating by default, so ignore that.
    let rotates = read(disk.join("queue/rotational"))? == "1" && kind == "disk";
    Some(format!("{kind}{}, {cache} cache", if rotates { " that rotates" } else { "" }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_has_the_properties_and_no_names() {
        let machine = Machine::read(Path::new("/"), "debug", "ICMP");
        assert!(machine.cores > 0);
        assert!(machine.kernel.starts_with("Linux ") && machine.memory.ends_with("GiB"), "{machine:?}");
        let of_disk = [&machine.file_system, &machine.disk, &machine.kernel];
        assert!(of_disk.iter().all(|fact| !fact.contains('/')), "no path: {machine:?}");
        assert_eq!(kernel("6.18.44-cloud-amd64"), "Linux 6.18.44");
    }
}
