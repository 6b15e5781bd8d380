//! Peers: other tools that run in place of `arbiterd`, on the same gateways, with the same tunnels and the same EC2 endpoint.
//!
//! Their scripts and configuration are written into the gateway's folder, so that you can read them after a run and try them by hand.
//! Each gateway uses the access key of its `arbiterd`, so that the call log distinguishes the callers.

mod keepalived;

use super::cluster::{Pace, node_of};
use super::machine::{Machine, Service};
use super::shared_address::{ALLOCATION, SECONDARY};
use super::site::SiteSide;
use super::topology::{ENDPOINT_ADDRESS, ENDPOINT_PORT, Host, SIDES, Side};
use crate::reference::{GATEWAYS, Gateway};
use crate::world::ON_PREMISES;
use anyhow::Context;
use clap::ValueEnum;
use serde::{Deserialize, Serialize};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

/// Debian's AWS command line. There may be another one in the user's PATH.
const AWS: &str = "/usr/bin/aws";
const SETTINGS: &str = "settings";
const HOLD: &str = "hold.sh";
const TAKE: &str = "take.sh";

/// keepalived refuses executable configuration files.
const DATA: u32 = 0o644;
const SCRIPT: u32 = 0o755;

const MONITOR: &str = include_str!("vpn-monitor.sh");
const TAKE_BY_CLI: &str = include_str!("take-cli.sh");
const TAKE_SIGNED: &str = include_str!("take-signed.sh");
const PINGER: &str = include_str!("pinger.sh");

/// The tool that controls the routes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Peer {
    /// Route Arbiter with default probes
    Ours,
    /// Route Arbiter with the `fast` profile
    OursFast,
    /// A script on each gateway that pings the other, and uses the AWS command line
    MutualPings,
    /// Debian's keepalived with its defaults, and a notify script that uses the AWS command line
    KeepalivedDefault,
    /// The same with the fastest options
    KeepalivedTuned,
    /// The same with a separate program for pings, and a signed call in place of the command line
    KeepalivedBest,
    /// No tool: the EC2 call is made at the moment of the fault, as the fastest possible move
    ByHand,
}

impl Peer {
    /// Its name on the command line.
    pub fn name(self) -> String {
        self.to_possible_value().map_or_else(String::new, |value| value.get_name().to_owned())
    }

    /// The pace of Route Arbiter's nodes; `None` for other tools.
    pub const fn pace(self) -> Option<Pace> {
        match self {
            Self::Ours => Some(Pace::Default),
            Self::OursFast => Some(Pace::Fast),
            _ => None,
        }
    }

    /// The programs that this tool needs in addition.
    const fn programs(self) -> &'static [&'static str] {
        match self {
            Self::Ours | Self::OursFast => &[],
            Self::MutualPings => &[AWS],
            Self::KeepalivedDefault | Self::KeepalivedTuned => &[AWS, keepalived::PROGRAM],
            Self::KeepalivedBest => &["/usr/bin/curl", keepalived::PROGRAM],
            Self::ByHand => &["/usr/bin/curl"],
        }
    }

    /// Fails if one of them is not installed.
    pub fn check_programs(self) -> anyhow::Result<()> {
        for program in self.programs() {
            anyhow::ensure!(
                Path::new(program).is_file(),
                "{program} not found. Install it with `scripts/lab packages --peers`"
            );
        }
        Ok(())
    }

    /// The fewest calls that it makes when it starts on a gateway, to point that gateway's own route at it.
    pub const fn first_calls(self) -> usize {
        match self {
            Self::Ours | Self::OursFast | Self::ByHand => 0,
            _ => 1,
        }
    }
}

/// Starts the tool on a gateway, as its boot does. Does nothing on other hosts.
pub(super) fn start(
    peer: Peer,
    site: SiteSide,
    host: Host,
    machine: &mut Machine,
    home: &Path,
) -> anyhow::Result<()> {
    let take = if peer == Peer::KeepalivedBest { TAKE_SIGNED } else { TAKE_BY_CLI };
    start_with(take, peer, site, host, machine, home)
}

/// Starts keepalived at its best beside a node. It leaves the routes to that node.
pub(super) fn start_without_calls(host: Host, machine: &mut Machine, home: &Path) -> anyhow::Result<()> {
    start_with("#!/bin/sh\n", Peer::KeepalivedBest, SiteSide::IpSla, host, machine, home)
}

/// The number of routes of which keepalived on a gateway is the master.
pub(super) async fn routes_of_master(gateway: &Machine) -> anyhow::Result<usize> {
    Ok(gateway
        .run(&["ip", "-brief", "address", "show", "lo"], "")
        .await?
        .matches(keepalived::VIRTUAL)
        .count())
}

/// keepalived takes a route with the script `take`.
fn start_with(
    take: &str,
    peer: Peer,
    site: SiteSide,
    host: Host,
    machine: &mut Machine,
    home: &Path,
) -> anyhow::Result<()> {
    let Some((own, other)) = pair(host) else { return Ok(()) };
    let folder = home.join("peer");
    std::fs::create_dir_all(&folder).with_context(|| format!("{} can't be made", folder.display()))?;
    let (mut settings, shared) = (settings(own, other), site.has_one_tunnel());
    if shared {
        let (secondary, far_end) = (SECONDARY[usize::from(host == Host::Strongswan2)], SIDES[0].inner_router);
        settings += &format!("ALLOCATION={ALLOCATION}\nSECONDARY={secondary}\nFAR_END={far_end}\n");
    }
    write(&folder.join(SETTINGS), &settings, DATA)?;
    let bash = Path::new("/bin/bash");
    match peer {
        Peer::Ours | Peer::OursFast | Peer::ByHand => Ok(()),
        Peer::MutualPings => {
            // The script takes its settings from the environment, so they are loaded first.
            let script = format!("#!/bin/bash\n. \"$(dirname \"$0\")/{SETTINGS}\"\n{MONITOR}");
            let path = write(&folder.join("vpn-monitor.sh"), &script, SCRIPT)?;
            machine.start(Service::Peer, bash, |command| {
                clean(command).arg(path);
            })
        }
        Peer::KeepalivedDefault | Peer::KeepalivedTuned | Peer::KeepalivedBest => {
            let best = peer == Peer::KeepalivedBest;
            write(&folder.join(TAKE), take, SCRIPT)?;
            let config = keepalived::config(peer, own, other, &folder, site);
            let config = write(&folder.join("keepalived.conf"), &config, DATA)?;
            if best {
                write(&folder.join("tunnel"), "0\n", DATA)?;
                let pinger = write(&folder.join("pinger.sh"), PINGER, SCRIPT)?;
                if shared {
                    write(&folder.join(HOLD), include_str!("hold.sh"), SCRIPT)?;
                } else {
                    machine.start(Service::Pinger, bash, |command| {
                        clean(command).arg(pinger);
                    })?;
                }
            }
            machine.start(Service::Peer, Path::new(keepalived::PROGRAM), |command| {
                clean(command).args(keepalived::ARGUMENTS).arg(format!("--use-file={}", config.display()));
            })
        }
    }
}

/// Makes keepalived on a gateway give up the shared address, as an operator would.
pub(super) fn resign(home: &Path) -> anyhow::Result<()> {
    write(&home.join("peer/tunnel"), "1\n", DATA).map(drop)
}

/// The access key for calls that are made by hand.
pub(super) const KEY_OF_HAND: &str = "AKIDBYHAND";

/// The command that points the route of a private subnet at a gateway, with an EC2 call that belongs to no tool.
pub(super) fn call_by_hand(route_of: Gateway, to: Gateway) -> Vec<String> {
    let settings = format!("set -a\n{}", common(KEY_OF_HAND));
    let script = TAKE_SIGNED.replace(&format!(". \"$(dirname \"$0\")/{SETTINGS}\""), &settings);
    ["bash", "-c", &script, "take", route_of.table, to.interface].map(str::to_owned).into()
}

/// A gateway and its side of the topology.
type Ends = (Gateway, &'static Side);

fn pair(host: Host) -> Option<(Ends, Ends)> {
    let node = node_of(host)?;
    let both = || GATEWAYS.into_iter().zip(&SIDES);
    let own = both().find(|(gateway, _)| gateway.node == node)?;
    Some((own, both().find(|(gateway, _)| gateway.node != node)?))
}

fn settings((own, own_side): Ends, (other, other_side): Ends) -> String {
    format!(
        "set -a\n{}\
         OWN_TABLE={}\nOWN_INTERFACE={}\nFAR_END={}\n\
         OTHER_TABLE={}\nOTHER_INTERFACE={}\nOTHER_INSTANCE={}\nOTHER_ADDRESS={}\n",
        common(own.node.access_key()),
        own.table,
        own.interface,
        own_side.inner_router,
        other.table,
        other.interface,
        other.instance,
        other_side.gateway_address,
    )
}

fn common(key: &str) -> String {
    format!(
        "AWS={AWS}\nENDPOINT=http://{ENDPOINT_ADDRESS}:{ENDPOINT_PORT}\nDESTINATION={ON_PREMISES}\n\
         AWS_REGION=cn-north-1\nAWS_DEFAULT_REGION=cn-north-1\nAWS_ACCESS_KEY_ID={key}\n\
         AWS_SECRET_ACCESS_KEY=of-the-lab\nAWS_EC2_METADATA_DISABLED=true\nAWS_PAGER=\n"
    )
}

/// Starts the tool without the user's own environment.
fn clean(command: &mut tokio::process::Command) -> &mut tokio::process::Command {
    command.env_clear().env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin").env("HOME", "/nonexistent")
}

fn write(path: &Path, text: &str, mode: u32) -> anyhow::Result<PathBuf> {
    let failed = || format!("{} can't be written", path.display());
    std::fs::write(path, text).with_context(failed)?;
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode)).with_context(failed)?;
    Ok(path.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_gateway_knows_the_other() {
        let (own, other) = pair(Host::Strongswan1).unwrap();
        let text = settings(own, other);
        assert!(text.contains("OWN_TABLE=rtb-468f5222\nOWN_INTERFACE=eni-23fbd87a\n"), "{text}");
        assert!(text.contains("FAR_END=169.254.100.1\nOTHER_TABLE=rtb-4b8f522f\n"), "{text}");
        assert!(text.contains("OTHER_ADDRESS=172.16.2.126\n"), "{text}");
        assert!(pair(Host::Router1).is_none());
        // The witness is a node, but not a gateway.
        assert!(pair(Host::Witness).is_none());
    }

    #[test]
    fn every_script_finds_its_settings() {
        let line = format!(". \"$(dirname \"$0\")/{SETTINGS}\"");
        for script in [TAKE_BY_CLI, TAKE_SIGNED, PINGER] {
            assert!(script.contains(&line), "{script}");
        }
        let words = call_by_hand(GATEWAYS[0], GATEWAYS[1]);
        assert!(words[2].contains("AWS_ACCESS_KEY_ID=AKIDBYHAND") && !words[2].contains("dirname"));
        assert_eq!(words[4..], ["rtb-468f5222", "eni-2d75e606"]);
    }
}
