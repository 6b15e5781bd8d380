//! `arbiterd discover`.

use crate::options::DiscoverOptions;
use anyhow::Context;
use arbiter_setup::discover::Request;
use std::io::Write;

/// Reads a VPC and writes its configuration to the file in the options, or to `out`. The summary goes to `notes`.
///
/// # Errors
/// EC2 can't be read, it is not clear which gateways are meant, or the file exists. The error says what to do.
pub fn discover(options: &DiscoverOptions, out: &mut dyn Write, notes: &mut dyn Write) -> anyhow::Result<()> {
    let DiscoverOptions { vpc, destinations, gateways, address, scripts, out: file } = options.clone();
    let request = Request { vpc, destinations, gateways, address, scripts, out: file };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.context("can't start the async runtime")?;
    runtime.block_on(arbiter_setup::discover::discover(&request, out, notes))
}
