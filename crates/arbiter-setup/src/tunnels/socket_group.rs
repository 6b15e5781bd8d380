//! Finds a systemd unit of `strongswan-starter` that changes the group of charon's socket. That works while the socket exists, and stops
//! the VPN at the next boot.

use arbiter_core::health::{Alarm, Code};
use std::path::PathBuf;

/// The directories in which `systemctl edit` puts its changes, for both names of the service.
const CHANGES: [&str; 2] =
    ["/etc/systemd/system/strongswan-starter.service.d", "/etc/systemd/system/ipsec.service.d"];

/// Most hosts have neither directory. systemd makes their files readable for all.
pub(super) fn alarms(node: &str) -> Vec<Alarm> {
    let entries = CHANGES.into_iter().filter_map(|directory| std::fs::read_dir(directory).ok()).flatten();
    let files: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();

    let mut alarms = Vec::new();
    for file in files.iter().filter(|file| file.extension().is_some_and(|extension| extension == "conf")) {
        if std::fs::read_to_string(file).is_ok_and(|text| text.lines().any(changes_the_socket)) {
            alarms.push(Alarm::new(Code::VpnWontStart, node, file.display().to_string()));
        }
    }
    alarms
}

/// systemd ignores the failure of a command with `-` before it, and a shell may wait for the socket.
fn changes_the_socket(line: &str) -> bool {
    let Some(command) = line.trim().strip_prefix("ExecStartPost=") else { return false };
    let program = command.split_whitespace().next().unwrap_or_default();

    let changes_a_file = ["chgrp", "chown", "chmod"].iter().any(|name| program.ends_with(name));
    changes_a_file && !program.starts_with('-') && command.contains("charon.vici")
}
