//! Finds the script that Route Arbiter replaces among the processes of this host.

use arbiter_core::health::{Alarm, Code};

const SCRIPTS: [&str; 2] = ["vpn_monitor.sh", "nat_monitor.sh"];
const SHELLS: [&str; 3] = ["sh", "bash", "dash"];

/// Only the names of processes are read, and the arguments of shells: those of a process that hangs can't be read.
pub(crate) fn alarm(node: &str) -> Option<Alarm> {
    std::fs::read_dir("/proc").ok()?.flatten().find_map(|process| {
        let read = |file| std::fs::read_to_string(process.path().join(file)).ok();
        let script = script_of(read("comm")?.trim_end(), || read("cmdline"))?;
        Some(Alarm::new(
            Code::ScriptCompetes,
            node,
            format!("{script} is process {}", process.file_name().display()),
        ))
    })
}

/// `arguments` are separated by zeros.
fn script_of(name: &str, arguments: impl FnOnce() -> Option<String>) -> Option<&'static str> {
    let named = |file: &str| SCRIPTS.into_iter().find(|script| *script == file);
    if !SHELLS.contains(&name) {
        return named(name);
    }

    let arguments = arguments()?;
    let file = arguments.split('\0').skip(1).find(|argument| !argument.starts_with('-'))?;
    named(file.rsplit('/').next().filter(|_| !file.contains(' '))?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_script_counts_while_it_runs_and_not_while_somebody_reads_it() {
        let found = |name, arguments: &[&str]| script_of(name, || Some(arguments.join("\0")));

        assert_eq!(found("vpn_monitor.sh", &[]), Some("vpn_monitor.sh"));
        assert_eq!(found("bash", &["bash", "-x", "/opt/nat_monitor.sh"]), Some("nat_monitor.sh"));
        assert_eq!(found("less", &["less", "vpn_monitor.sh"]), None);
        assert_eq!(found("sh", &["sh", "-c", "less /opt/vpn_monitor.sh"]), None);
    }
}
