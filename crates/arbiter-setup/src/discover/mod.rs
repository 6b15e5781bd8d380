//! `arbiterd discover`: writes a `cluster.toml` for the gateways that a VPC has.
//!
//! It only reads from EC2. The decisions are pure functions:
//!
//! ```text
//!  options, scripts ─► Wanted ─┬──────────────┬──────────────┐
//!                              ▼              ▼              ▼
//!  EC2 ─► route tables ─► vpc_of ─► interfaces ─► choose ─► instances ─► describe ─► Found ─► cluster.toml
//! ```

mod address;
mod bgp;
mod file;
mod found;
mod gateways;
mod new_witness;
mod output;
mod scripts;
mod subnets;
mod supplied;
#[cfg(test)]
mod tests;
mod wanted;

pub use bgp::AsNumbers;
pub use file::NAT_PATIENCE;
pub use supplied::{FarEnd, Supplied};

use anyhow::{Context, bail, ensure};
use arbiter_control::provider::{ProviderError, ProviderErrorKind};
use arbiter_core::destination::Destination;
use arbiter_ec2::{Ec2, Settings};
use found::{Found, Witness};
use scripts::Script;
use std::io::Write;
use std::net::{IpAddr, Ipv4Addr};
use std::path::PathBuf;
use wanted::{Wanted, WantedWitness};

/// The timeout of one read with all its pages. A VPC with 25,000 interfaces has fifty pages, and each takes about a second.
const READ_TIMEOUT_MS: u64 = 90_000;

/// What the user has named. Each part is optional.
#[derive(Debug, Clone)]
pub struct Request {
    pub vpc: Option<String>,
    pub destinations: Vec<Destination>,
    /// Instances that are gateways, although no route points to them.
    pub gateways: Vec<String>,
    /// An address that should move between the gateways.
    pub address: Option<String>,
    /// The monitor scripts whose settings are used.
    pub scripts: Vec<PathBuf>,
    pub supplied: Supplied,
    pub bgp: Option<AsNumbers>,
    /// The hosts for forwarded probes. `None` if none are to be sent.
    pub site_hosts: Option<Vec<Ipv4Addr>>,
    /// The user has declined to name such a host in each destination.
    pub has_no_site_host: bool,
    /// The new file.
    pub out: Option<PathBuf>,
}

/// Reads a VPC and writes its configuration to the file of the request, or to `out`. The summary goes to `notes`.
///
/// # Errors
/// EC2 can't be read, it is not clear which gateways are meant, or the file exists. The error says what to do.
pub async fn discover(request: &Request, out: &mut dyn Write, notes: &mut dyn Write) -> anyhow::Result<()> {
    if let Some(file) = &request.out {
        output::must_be_new(file)?;
    }
    let found = look(&wanted(request, WantedWitness::Any)?, request).await?;
    output::write(&file::cluster_toml(&found), request.out.as_deref(), out)?;
    let summary = file::summary(&found, request.out.as_deref());
    notes.write_all(summary.as_bytes()).context("can't write the summary")
}

/// The configuration for `arbiterd init`. Its witness is the named instance, one that is called so, or a new one.
///
/// # Errors
/// As [`discover`], or an option is missing. The error then shows `command`, which the user has typed, with that option.
pub async fn for_new_cluster(
    request: &Request,
    witness: Option<&str>,
    command: &str,
    notes: &mut dyn Write,
) -> anyhow::Result<String> {
    let wanted =
        wanted(request, witness.map_or(WantedWitness::Called, |id| WantedWitness::Instance(id.to_owned())))?;
    let found = look(&wanted, request).await?;
    if let Some(id) = witness {
        ensure!(
            found.witness.as_ref().is_none_or(|it| it.address.is_some()),
            "{id} is no running instance of {}",
            found.vpc
        );
    }

    let summary = file::findings(&found) + &file::other_clusters(&found);
    notes.write_all(summary.as_bytes()).context("can't write the summary")?;
    supplied::require_all(&found, request.has_no_site_host, command)?;
    Ok(file::cluster_toml(&found))
}

fn wanted(request: &Request, witness: WantedWitness) -> anyhow::Result<Wanted> {
    let scripts = request.scripts.iter().map(|file| Script::open(file)).collect::<anyhow::Result<_>>()?;
    let mut wanted = Wanted {
        vpc: request.vpc.clone(),
        destinations: request.destinations.iter().cloned().collect(),
        gateways: request.gateways.iter().cloned().collect(),
        scripts,
        witness,
    };

    // Only NAT instances ping the internet.
    if !request.supplied.internet_hosts.is_empty() && wanted.named_destinations().is_empty() {
        wanted.destinations.extend(Destination::parse("0.0.0.0/0"));
    }
    Ok(wanted)
}

async fn look(wanted: &Wanted, request: &Request) -> anyhow::Result<Found> {
    let settings = Settings { describe_timeout_ms: READ_TIMEOUT_MS, ..Settings::default() };
    let ec2 = Ec2::connect(settings).await?;
    let mut tables = ec2.tables_in(wanted.vpc.as_deref()).await.map_err(unreadable)?;
    let vpc = gateways::vpc_of(&tables, wanted)?;
    tables.retain(|table| table.vpc == vpc);
    let interfaces = ec2.interfaces_in(&vpc).await.map_err(unreadable)?;
    let chosen = gateways::choose(&tables, &interfaces, wanted)?;
    let ids = chosen.interfaces.iter().map(|interface| interface.instance.clone()).collect();
    let instances = ec2.instances_in(&vpc, &ids).await.map_err(unreadable)?;
    let mut found = found::describe(&tables, &interfaces, &instances, chosen, wanted);
    address::add(&mut found, &interfaces, request.address.as_deref())?;
    request.supplied.add_to(&mut found)?;
    if let Some(numbers) = request.bgp {
        bgp::add(&mut found, numbers, &tables)?;
    }

    let has_hosts = request.site_hosts.as_ref().is_some_and(|hosts| !hosts.is_empty());
    ensure!(
        !found.is_nat || !has_hosts,
        "NAT instances probe their `--internet-host`: leave out `--site-host`"
    );
    found.site_hosts = match found.is_nat {
        true => request.site_hosts.as_ref().and_then(|_| ipv4_hosts(&found.internet_hosts)),
        false => request.site_hosts.clone(),
    };

    if found.bgp.is_some() || found.site_hosts.is_some() {
        match ec2.subnets_in(&vpc).await {
            Ok(subnets) => subnets::add(&mut found, &tables, &subnets),
            Err(why) if has_hosts || found.bgp.is_some() => {
                bail!("can't read the subnets of the routes: {why}")
            }
            Err(why) => found.assumed.push(format!(
                "you add `subnets` to each route, for forwarded probes. They can't be read: {why}"
            )),
        }
    }
    if found.site_hosts.as_ref().is_some_and(Vec::is_empty) {
        found.assumed.push(
            "forwarded probes end at the site's routers. Name a host behind them with `--site-host`"
                .to_owned(),
        );
    }

    let is_missing =
        |witness: &&mut Witness| witness.address.is_none() && wanted.witness == WantedWitness::Called;
    if let Some(witness) = found.witness.as_mut().filter(is_missing) {
        let placed = new_witness::place(witness, &ec2, &vpc, &tables, &found.gateways).await;
        placed.map_err(|why| {
            anyhow::anyhow!(
                "can't read the subnets for a new witness: {why}. `--witness` names an instance that runs"
            )
        })?;
        found.assumed.extend(witness.address.map(|address| {
            format!("aws.sh launches a new witness at {address}. `--witness` names an instance instead")
        }));
    }
    Ok(found)
}

/// `None` if there is none: forwarded probes take no IPv6.
fn ipv4_hosts(hosts: &[IpAddr]) -> Option<Vec<Ipv4Addr>> {
    let ipv4 = hosts.iter().filter_map(|host| match host {
        IpAddr::V4(host) => Some(*host),
        IpAddr::V6(_) => None,
    });
    Some(ipv4.collect()).filter(|hosts: &Vec<_>| !hosts.is_empty())
}

/// The error, with what to do.
fn unreadable(error: ProviderError) -> anyhow::Error {
    let remedy = match error.kind {
        ProviderErrorKind::Denied => {
            "allow this action to the user or role that runs the command: `arbiterd iam-policy --observe` prints a sufficient policy"
        }
        // The error already says how to log in.
        ProviderErrorKind::NoCredentials if error.to_string().contains("`aws ") => {
            return anyhow::anyhow!("can't read the VPC: {error}");
        }
        ProviderErrorKind::NoCredentials => "set AWS_PROFILE, or run the command on an instance with a role",
        ProviderErrorKind::Unreachable => "check the connection to the EC2 API (region, DNS, proxy)",
        ProviderErrorKind::SlowNames => "check the DNS servers in /etc/resolv.conf",
        ProviderErrorKind::Throttled | ProviderErrorKind::Failing => {
            "wait a minute, and run the command again"
        }
        kind @ ProviderErrorKind::WrongClock => kind.remedy().unwrap_or_default(),
        ProviderErrorKind::Rejected => "check the region (AWS_REGION) and the account (AWS_PROFILE)",
    };
    anyhow::anyhow!("can't read the VPC: {error}; {remedy}")
}
