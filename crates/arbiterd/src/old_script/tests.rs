use super::*;
use crate::status_port::canned;
use script::Script;
use std::process::{Command, Stdio};
use tempfile::TempDir;

const MOVES: &str = "#!/bin/sh\naws ec2 replace-route --route-table-id $TABLE --network-interface-id $OWN\n";

/// A host whose files are in a directory.
struct Tree {
    folder: TempDir,
}

impl Tree {
    fn with(files: &[(&str, &str)]) -> Self {
        let tree = Self { folder: tempfile::tempdir().unwrap() };
        files.iter().for_each(|(file, text)| tree.write(file, text));
        tree
    }

    fn host(&self) -> Host {
        Host { root: self.folder.path().to_owned() }
    }

    fn write(&self, file: &str, text: &str) {
        let place = self.host().place_of(Path::new(file));
        std::fs::create_dir_all(place.parent().unwrap()).unwrap();
        std::fs::write(place, text).unwrap();
    }

    fn start(&self, id: u32, command: &str) {
        self.write(&format!("/proc/{id}/stat"), &format!("{id} (x) S 1"));
        self.write(&format!("/proc/{id}/cmdline"), &(command.replace(' ', "\0") + "\0"));
    }

    fn found(&self) -> Vec<String> {
        sightings(&self.host(), self.folder.path()).iter().map(Sighting::to_string).collect()
    }
}

#[test]
fn a_process_counts_by_what_its_script_does() {
    let tree = Tree::with(&[
        ("/opt/keepalive", MOVES),
        ("/opt/ha.py", "import boto3\nboto3.client('ec2').replace_route(RouteTableId=table)\n"),
        ("/opt/backup.sh", "#!/bin/sh\n# No replace-route here.\necho '\"ec2:ReplaceRoute\"'\n"),
    ]);

    for (command, expected) in [
        ("/bin/sh /opt/keepalive", Some("/opt/keepalive")),
        ("bash -eo pipefail /opt/keepalive", Some("/opt/keepalive")),
        ("/usr/bin/python3.11 -u /opt/ha.py", Some("/opt/ha.py")),
        ("/bin/sh ./nat-monitor.sh", Some("./nat-monitor.sh")),
        ("bash -x /srv/vpn_monitor.sh", Some("/srv/vpn_monitor.sh")),
        ("/bin/sh /opt/backup.sh", None),
        ("less /opt/keepalive", None),
        ("sh -c /opt/keepalive", None),
    ] {
        tree.start(7, command);
        tree.start(12, command);
        let expected = expected.map(|file| format!("{file} is process 7"));
        assert_eq!(tree.found(), Vec::from_iter(expected), "{command}");
    }
}

#[test]
fn a_process_in_a_container_is_not_taken_for_a_script_of_the_host() {
    let tree = Tree::with(&[("/opt/keepalive", MOVES), ("/proc/self/status", "NSpid:\t3\n")]);
    for (id, ids) in [(7, "7\t1"), (12, "12")] {
        tree.start(id, "/bin/sh /opt/keepalive");
        tree.write(&format!("/proc/{id}/status"), &format!("NSpid:\t{ids}\n"));
    }

    assert_eq!(tree.found(), ["/opt/keepalive is process 12"]);
}

#[test]
fn a_script_counts_before_it_runs_until_it_is_turned_off() {
    let service = "[Service]\nExecStart=-/bin/bash /opt/ha\n";
    for (starter, text) in [
        ("/etc/rc.local", "#!/bin/sh -e\n/opt/ha >>/var/log/ha.log 2>&1 &\nexit 0\n"),
        ("/etc/rc.local", "#!/bin/sh\ncd /opt && nohup ./ha &\n"),
        ("/etc/cron.d/ha", "* * * * * root /opt/wrapper.sh\n"),
        ("/var/spool/cron/crontabs/root", "@reboot /opt/ha\n"),
        ("/etc/systemd/system/multi-user.target.wants/ha.service", service),
        ("/etc/systemd/system/timers.target.wants/ha.timer", "[Timer]\nOnCalendar=minutely\n"),
    ] {
        let tree = Tree::with(&[
            ("/opt/ha", MOVES),
            ("/opt/wrapper.sh", "flock -n /run/ha.lock /opt/ha\n"),
            ("/var/log/ha.log", "replace-route has failed\n"),
            ("/etc/systemd/system/ha.service", service),
            ("/etc/crontab", "# * * * * * root /opt/ha\n"),
        ]);
        assert_eq!(tree.found(), [""; 0], "nothing starts it");

        tree.write(starter, text);
        assert_eq!(tree.found(), [format!("/opt/ha is started by {starter}")]);

        tree.write("/opt/ha", &MOVES.replacen('\n', "\nexit 0\n", 1));
        assert_eq!(tree.found(), [""; 0], "{starter}");
    }
}

#[test]
fn the_notes_of_root_stand_in_for_files_that_the_node_may_not_read() {
    let tree = Tree::with(&[("/opt/ha", MOVES), ("/var/spool/cron/root", "@reboot /opt/ha\n")]);
    let notes = Notes::take(&tree.host());
    notes.store(tree.folder.path()).unwrap();
    assert_eq!(tree.found(), ["/opt/ha is started by /var/spool/cron/root"], "once");
    assert_eq!(notes.still_scheduled(&tree.host()).len(), 1);

    // Without the directory of the process, its script can't be read.
    tree.start(7, "/bin/sh ./ha");
    tree.write("/var/spool/cron/root", "# @reboot /opt/ha\n");
    assert_eq!(tree.found(), ["/opt/ha is process 7"]);
}

#[test]
fn a_script_for_other_tables_does_not_compete() {
    let policy = canned::policy();
    let competes = |table: &str| {
        Script::of(Path::new("/ha"), &MOVES.replace("$TABLE", table)).unwrap().may_move_routes_of(&policy)
    };

    assert_eq!(
        [competes(policy.routes[0].table()), competes("$TABLE"), competes("rtb-0123")],
        [true, true, false]
    );
}

/// Its table is that of no other test, whose nodes see the process too.
#[tokio::test]
async fn a_real_process_raises_the_alarm() {
    let tree = Tree::with(&[("/watchdog", "My_RT_ID=rtb-0ddba11\nread -r line\n")]);
    let mut policy = canned::policy();
    policy.routes[0].set_table("rtb-0ddba11");
    let mut shell = Command::new("sh");
    let mut script = shell.arg("watchdog").current_dir(&tree.folder).stdin(Stdio::piped()).spawn().unwrap();

    let expected = format!("/watchdog is process {}", script.id());
    let noticed = async {
        // The process may still be loading its program.
        while !alarm(&policy, "one", tree.folder.path().to_owned())
            .await
            .is_some_and(|alarm| alarm.detail.contains(&expected))
        {}
    };
    let noticed = tokio::time::timeout(Duration::from_secs(30), noticed).await;

    drop(script.stdin.take());
    script.wait().unwrap();
    noticed.expect("the alarm");
}
