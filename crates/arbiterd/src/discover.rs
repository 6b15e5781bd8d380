//! `arbiterd discover` and `arbiterd init`.

use crate::options::{DiscoverOptions, InitOptions, SearchOptions};
use anyhow::{Context, ensure};
use arbiter_setup::discover::{AsNumbers, Request, Supplied, for_new_cluster};
use arbiter_setup::init::{Init, check_name};
use std::io::Write;
use std::path::PathBuf;
use tokio::runtime::Runtime;

/// Reads a VPC and writes its configuration to the file in the options, or to `out`. The summary goes to `notes`.
///
/// # Errors
/// EC2 can't be read, it is not clear which gateways are meant, or the file exists. The error says what to do.
pub fn discover(options: &DiscoverOptions, out: &mut dyn Write, notes: &mut dyn Write) -> anyhow::Result<()> {
    let request = request(&options.search, options.out.clone());
    runtime()?.block_on(arbiter_setup::discover::discover(&request, out, notes))
}

/// Writes the files of a new cluster. What it has found, and what comes next, goes to `notes`.
///
/// # Errors
/// As [`discover`], or the configuration is not complete.
pub fn init(options: &InitOptions, notes: &mut dyn Write) -> anyhow::Result<()> {
    check_name(&options.name)?;
    ensure!(
        !options.admin.is_empty() && !options.admin.contains(char::is_control),
        "give your name with `--admin`"
    );
    let init = Init {
        out: options.out.clone(),
        admin: options.admin.clone(),
        contexts: arbiter_access::context::usual_file(),
        tokens_valid_ms: options.valid_ms,
    };
    init.check_folder(options.from.is_none())?;

    if let Some(file) = &options.from {
        return init.run(file, notes);
    }
    let bgp = options.asn.zip(options.peer_asn).map(|(gateways, routers)| AsNumbers { gateways, routers });
    let site_hosts = (!options.no_forwarded_probes).then(|| options.site_hosts.clone());
    let request =
        Request { bgp, site_hosts, has_no_site_host: options.no_site_host, ..request(&options.search, None) };
    let command = typed_command();
    let discovered =
        runtime()?.block_on(for_new_cluster(&request, options.witness.as_deref(), &command, notes))?;
    init.run(&init.write_configuration(&discovered, &options.name, !options.no_detour)?, notes)
}

fn request(search: &SearchOptions, out: Option<PathBuf>) -> Request {
    let SearchOptions { vpc, destinations, gateways, address, connection, far_ends, internet_hosts, scripts } =
        search.clone();
    let supplied = Supplied { far_ends, internet_hosts, connection };
    Request {
        vpc,
        destinations,
        gateways,
        address,
        scripts,
        supplied,
        bgp: None,
        site_hosts: None,
        has_no_site_host: false,
        out,
    }
}

/// The command line of this process, as a shell takes it.
fn typed_command() -> String {
    let arguments = std::env::args_os().skip(1).map(|word| for_shell(&word.to_string_lossy()));
    std::iter::once("arbiterd".to_owned()).chain(arguments).collect::<Vec<_>>().join(" ")
}

fn for_shell(word: &str) -> String {
    let is_plain = word.chars().all(|c| c.is_ascii_alphanumeric() || "-_./:=@,+".contains(c));
    if is_plain && !word.is_empty() {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', r"'\''"))
}

fn runtime() -> anyhow::Result<Runtime> {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .context("can't start the async runtime")
}
