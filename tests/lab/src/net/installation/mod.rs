//! The installation that users get: the result of the quick start, in the lab.
//!
//! The gateways and the witness run systemd, and a laptop reaches them. `tests/lab/manual` types the commands of the page there: `init`,
//! the package, `join`, `notify add` and `mode act`. The lab writes no file of the cluster, and starts none of its processes.
//!
//! ```text
//!  Lab ──► hosts/boot ──► systemd ──► the package's units
//!   ▲                        ▲
//!   └── control ── manual ───┴── hosts/enter ──► laptop ── hosts/laptop/ssh
//! ```

pub(super) mod harm;
mod systems;
pub(super) mod world;

use super::cluster;
use super::control;
use super::exec;
use super::lab::{Lab, Settings};
use super::meter::Packets;
use super::site::SiteSide;
use super::topology::Host;
use super::vpc;
use crate::people::{ADMIN, Person};
use crate::reference::Node;
use crate::world::TAG;
use anyhow::Context;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::time::Duration;
use tokio::process::Command;

/// The meter sends as often as a call does.
pub(super) const PACKETS: Packets = Packets::small(Duration::from_millis(20));

/// The hosts that it has besides those of the reference topology.
pub(super) const MORE_HOSTS: [Host; 2] = [Host::Laptop, Host::Witness2];

/// The directory with the `/var/lib` of each instance.
const DATA: &str = "data";

/// The scripts and the manual are read from the repository.
const CRATE: &str = env!("CARGO_MANIFEST_DIR");

#[derive(Debug, Clone)]
pub(super) struct Installation {
    /// The directory of `arbiterd` and `arbiterctl`.
    pub programs: PathBuf,
    /// Whether `init` gets `--site-host`.
    pub has_site_host: bool,
}

impl Installation {
    /// Fails if this machine can't run it.
    pub fn settings(self, folder: &Path, site: SiteSide) -> anyhow::Result<Settings> {
        anyhow::ensure!(
            rustix::process::geteuid().is_root(),
            "an installation boots systemd, which needs root"
        );
        anyhow::ensure!(
            !site.shares_address() && !matches!(site, SiteSide::DirectConnect | SiteSide::Cluster),
            "the quick start has no `--site {}`: choose ip-sla, one with BFD, or none",
            site.name()
        );
        for program in ["arbiterd", "arbiterctl"].map(|name| self.programs.join(name)) {
            anyhow::ensure!(program.is_file(), "{} is not there; `scripts/lab` builds it", program.display());
        }
        Ok(Settings { installation: Some(self), ..Settings::plain(folder, site) })
    }
}

/// Gives the instances' `/var/lib` a file system in memory. A full or busy disk of this machine would raise their alarms.
///
/// Must be called before the hosts are switched on: a host sees only the mounts of that moment.
pub(super) async fn mount_data(folder: &Path) -> anyhow::Result<()> {
    let data = folder.join(DATA);
    std::fs::create_dir(&data).with_context(|| format!("{} can't be made", data.display()))?;
    exec::run(&["mount", "-t", "tmpfs", "-o", "size=8g", DATA, &data.to_string_lossy()], "").await.map(drop)
}

/// Ends the systems and removes their data, so that the lab's directory and cgroups can be removed.
pub(super) async fn take_down(lab: &Lab) -> anyhow::Result<()> {
    let mut inner = lab.lock().await;
    for node in Node::FIVE {
        lab.switch_off(&mut inner, cluster::host_of(node), false).await?;
    }
    exec::run(&["umount", "--lazy", &lab.settings.folder.join(DATA).to_string_lossy()], "").await.map(drop)
}

/// A script in `tests/lab/hosts`.
pub(super) fn script(name: &str) -> PathBuf {
    Path::new(CRATE).join("hosts").join(name)
}

/// The words that run these procedures of the manual inside the lab with this directory.
pub(super) fn typist(folder: &Path, procedures: &[String]) -> Vec<String> {
    let mut words = ["python3", "-B", "-u"].map(str::to_owned).to_vec();
    words.extend([format!("{CRATE}/manual"), "--lab".to_owned(), folder.display().to_string()]);
    words.extend_from_slice(procedures);
    words
}

/// Follows the quick start, and lets the lab watch the cluster as its admin. Does nothing in a lab of another kind.
pub(super) async fn prepare(lab: &Lab) -> anyhow::Result<()> {
    let Some(installation) = &lab.settings.installation else { return Ok(()) };
    std::os::unix::fs::symlink(&installation.programs, lab.settings.folder.join("programs"))?;

    let rule = vpc::association(Host::Witness2, &lab.endpoint.world().snapshot(), world::NEW_TABLE)?;
    lab.lock().await.machine(Host::Vpc)?.ip(&[rule]).await?;

    let mut words = vec!["--install".to_owned()];
    words.extend((!installation.has_site_host).then(|| "--no-site-host".to_owned()));
    words.extend(lab.settings.site.bfd_ms().map(|_| "--bfd".to_owned()));
    let end = type_in(lab, &words).await?;
    anyhow::ensure!(end.success(), "the quick start has failed");

    lab.watch.ask_as(&admin(lab, installation).credentials()?, TAG.1)
}

fn admin(lab: &Lab, installation: &Installation) -> Person {
    Person::named(ADMIN, &lab.folder_of(Host::Laptop), &installation.programs)
}

/// Runs `tests/lab/manual`, and answers its requests meanwhile.
pub(super) async fn type_in(lab: &Lab, procedures: &[String]) -> anyhow::Result<ExitStatus> {
    let words = typist(&lab.settings.folder, procedures);
    let mut command = Command::new(&words[0]);
    command.args(&words[1..]).stdin(Stdio::null()).kill_on_drop(true);

    tokio::select! {
        biased;
        Err(error) = control::serve(lab, control::Stage::Busy) => Err(error),
        end = async { command.status().await } => end.context("`python3` can't be started"),
    }
}
