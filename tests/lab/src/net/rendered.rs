//! The files that `arbiterctl tunnels render` writes for the stack's tunnels, and how the lab's hosts use them.
//!
//! These files are for tunnels with an xfrm interface, which many kernels lack. The lab's own tunnels stand in for that interface, and get
//! the rendered addresses and routes.

use super::charon::Esp;
use super::exec;
use super::machine::Machine;
use super::routers;
use super::topology::{Host, SIDES};
use crate::reference::{GATEWAYS, Gateway};
use anyhow::Context;
use arbiter_setup::tunnels::End;
use std::path::{Path, PathBuf};

/// Creates the keys that `cluster.toml` in this directory names, and renders its tunnels.
pub(super) async fn render(folder: &Path, arbiterctl: &Path) -> anyhow::Result<()> {
    const SCRIPT: &str = r#"
        cd "$1"
        for name in tunnel-1 tunnel-2 bgp; do "$0" tunnels secret $name.psk; done
        "$0" tunnels render cluster.toml --out rendered"#;

    exec::run(&["sh", "-ec", SCRIPT, &arbiterctl.to_string_lossy(), &folder.to_string_lossy()], "").await?;
    Ok(())
}

/// The rendered files of one end of a tunnel.
pub(super) struct Rendered {
    folder: PathBuf,
    gateway: Gateway,
}

impl Rendered {
    /// `None` if no tunnel ends on this host.
    pub fn of(host: Host, folder_of_lab: &Path) -> Option<Self> {
        let (side, gateway) =
            SIDES.iter().zip(GATEWAYS).find(|(side, _)| [side.gateway, side.router].contains(&host))?;
        let end = if host == side.gateway { End::Gateway } else { End::StrongSwan };
        let folder = folder_of_lab.join("rendered").join(gateway.tunnel).join(end.folder());
        Some(Self { folder, gateway })
    }

    pub fn read(&self, file: &str) -> anyhow::Result<String> {
        let path = self.folder.join(file);
        std::fs::read_to_string(&path).with_context(|| format!("{} can't be read", path.display()))
    }

    /// Gives a host whose charon is starting its kernel settings, and the address and the routes of its tunnel.
    pub async fn install(&self, machine: &Machine) -> anyhow::Result<()> {
        // The main table decides, and not that of charon.
        const SCRIPT: &str = r#"
            sysctl --quiet --load "$0"/etc/sysctl.d/*.conf
            until ip link show "$1" up 2>/dev/null | grep -q .; do sleep 0.1; done
            ip rule add pref 100 lookup main
            ip -batch -"#;

        let own = format!("ipsec{}", self.gateway.node.number());
        let interface = routers::tunnel_interface(Esp::Userland);
        let unit = self.read(&format!("etc/systemd/system/{own}.service"))?;
        let commands = addresses_and_routes(&unit)?.replace(&own, interface);

        machine.run(&["sh", "-ec", SCRIPT, &self.folder.to_string_lossy(), interface], &commands).await?;
        Ok(())
    }
}

/// The lines for `ip -batch` in the unit of a tunnel, without those that make its interface.
fn addresses_and_routes(unit: &str) -> anyhow::Result<String> {
    let commands = unit.lines().filter_map(|line| line.strip_prefix("ExecStart=ip "));
    let commands: Vec<_> = commands.filter(|command| !command.starts_with("link ")).collect();
    anyhow::ensure!(
        commands.iter().any(|command| command.starts_with("address ")),
        "the rendered unit gives its tunnel no address:\n{unit}"
    );
    Ok(commands.join("\n") + "\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lab_takes_the_address_and_the_routes_of_the_rendered_unit() {
        let unit = include_str!(
            "../../../../crates/arbiter-setup/tests/golden/modern/gateway/etc/systemd/system/ipsec1.service"
        );
        let commands = addresses_and_routes(unit).unwrap();
        assert!(commands.contains("10.10.0.0/16 dev ipsec1") && !commands.contains("xfrm"), "{commands}");
        assert!(addresses_and_routes("[Unit]").is_err());
    }
}
