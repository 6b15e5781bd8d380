//! `arbiterd join`: makes this host a node, with nothing but a token.
//!
//! Each step can be repeated, and the key is stored before the token is used. So a run that was interrupted is run again.

mod link;
mod service;
mod standing;

pub use link::install_link;

use crate::systemd::STATE_DIRECTORY;
use anyhow::{Context, anyhow, bail, ensure};
use arbiter_access::{
    Founding, IdentityFolder, RedeemError, Token, Welcome, configuration, is_known_to_cluster, prompt,
    redeem, wall_clock,
};
use arbiter_config::{Config, replace_file};
use arbiter_core::access::{AccessChange, AccessRefusal, Grantee};
use arbiter_core::ids::Fingerprint;
use std::io::{ErrorKind, Write};
use std::net::UdpSocket;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Options of `arbiterd join`.
#[derive(Debug, Clone, clap::Args)]
pub struct JoinOptions {
    /// The directory for the node's key.
    #[arg(long, value_name = "FOLDER", default_value = configuration::USUAL_FOLDER, requires = "files_only")]
    pub folder: PathBuf,
    /// Only write the key and the configuration, as this user. Install no link, and start no service.
    #[arg(long)]
    pub files_only: bool,
    /// Go on although this host does not have the node's address, for example behind NAT.
    #[arg(long)]
    pub any_host: bool,
    /// How long to wait for a node that takes the token, and then until this node takes part.
    #[arg(long = "timeout", value_name = "DURATION", default_value = "2m", value_parser = duration)]
    pub patience: Duration,
}

fn duration(text: &str) -> Result<Duration, String> {
    arbiter_config::duration_ms(text).map(Duration::from_millis).map_err(|wrong| wrong.to_string())
}

/// Reads a token from the standard input. `file` is where the configuration belongs.
///
/// # Errors
/// The token is refused, this host is not ready, or its node takes no part. The error says what to do.
pub fn join(options: &JoinOptions, file: &Path, out: &mut dyn Write) -> anyhow::Result<()> {
    if !options.files_only {
        service::check_host(file)?;
    }
    let token: Token =
        prompt::read_secret("this node's token", &mut std::io::stdin().lock(), out)?.parse()?;
    check_token(&token, options)?;

    let folder = IdentityFolder::at(std::path::absolute(&options.folder)?);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    if !file.exists() {
        // Before the token ends the old host. Only the cluster's answer could name another directory.
        if !options.files_only {
            require_empty(Path::new(STATE_DIRECTORY))?;
        }
        let welcome = runtime.block_on(use_token(&token, &folder, options.patience, out))?;
        write_files(&token, &welcome, &folder, file)?;
        writeln!(
            out,
            "{} has its key in {}, and its settings in {}",
            token.name,
            folder.path().display(),
            file.display()
        )?;
    } else if folder.is_for(&token) {
        writeln!(out, "this host has used the token already, and is {}", token.name)?;
    } else {
        bail!(
            "{} exists, so this host has a node already. The token was not used. {}",
            file.display(),
            service::START_AFRESH
        );
    }
    if options.files_only {
        return Ok(());
    }

    let config = arbiter_config::load(file, &token.name)?.config;
    if wants_link(&config)
        && let Err(error) = link::install(&config, out)
    {
        writeln!(
            out,
            "warning: this gateway has no detour yet: {error:#}. Then run `sudo arbiterd install-link`"
        )?;
    }
    let speaks_bgp = config
        .policy
        .probes
        .iter()
        .any(|probe| probe.kind.is_bgp() && probe.observers.contains(&config.local.id));
    if speaks_bgp && let Err(error) = service::start_bgp() {
        writeln!(
            out,
            "warning: this gateway speaks no BGP yet: {error:#}. Then run `sudo systemctl enable --now arbiterd-bgp`"
        )?;
    }
    let injects = config.policy.forwarded_probes.is_some() && !config.policy.is_witness(config.local.id);
    if injects && let Err(error) = service::start_injection() {
        writeln!(out, "warning: this gateway sends no forwarded probes yet: {error:#}")?;
    }
    service::start(&folder)?;
    writeln!(out, "{}", runtime.block_on(standing::wait_for(&config, options.patience))?)?;
    Ok(())
}

fn wants_link(config: &Config) -> bool {
    config.local.detour.is_some() && config.policy.gateway_of_node(config.local.id).is_some()
}

fn check_token(token: &Token, options: &JoinOptions) -> anyhow::Result<()> {
    let name = &token.name;
    ensure!(
        matches!(token.grantee, Grantee::Node(_)),
        "this token is for the person {name}: `arbiterctl access accept` takes it"
    );

    let Some(address) = token.host.filter(|_| !options.any_host) else { return Ok(()) };
    let is_elsewhere =
        UdpSocket::bind((address, 0)).is_err_and(|error| error.kind() == ErrorKind::AddrNotAvailable);
    ensure!(
        !is_elsewhere,
        "this token is for {name} at {address}, and this host does not have that address. The token was not used"
    );
    Ok(())
}

async fn use_token(
    token: &Token,
    folder: &IdentityFolder,
    patience: Duration,
    out: &mut dyn Write,
) -> anyhow::Result<Welcome> {
    let certificate = folder.make_key(token)?;
    if let Some(founding) = &token.founding {
        return found(token, founding, certificate).await;
    }

    let first = token.nodes.first().map_or("", String::as_str);
    // The result does not depend on this line.
    let waits = |why: &str| {
        drop(writeln!(out, "waiting: {why}. In a new cluster, the node at {first} must join first"))
    };
    redeem(token, &certificate, None, patience, waits).await.map_err(|error| match error {
        RedeemError::Refused(why) => anyhow!("{why}. `{}` makes a new one", token.renewal()),
        RedeemError::Unanswered(why) => {
            anyhow!("{why}. The token is still good: remove the cause, and try again")
        }
    })
}

/// The founder has nobody to ask, so it redeems its token in the list that came with it.
async fn found(token: &Token, founding: &Founding, certificate: Fingerprint) -> anyhow::Result<Welcome> {
    ensure!(
        !is_known_to_cluster(token).await?,
        "{}. `{}` makes a new one",
        AccessRefusal::UsedToken,
        token.renewal()
    );

    let mut access = founding.access.clone();
    access.change(&AccessChange::Redeem { token: token.id(), certificate }, wall_clock()).map_err(|refusal| {
        anyhow!("{refusal}. If no node has joined yet, run `arbiterd init` again. Otherwise `{}` makes a new one", token.renewal())
    })?;
    Ok(Welcome { access, configuration: founding.configuration.clone(), ..Welcome::default() })
}

/// The configuration comes last: it says that all else is there.
fn write_files(token: &Token, welcome: &Welcome, folder: &IdentityFolder, file: &Path) -> anyhow::Result<()> {
    let text = configuration::for_host(&welcome.configuration, folder.path())?;
    let data_dir = arbiter_config::parse(file, &text, &token.name)?.config.local.data_dir;
    require_empty(&data_dir)?;

    folder.store(welcome, token.founding.is_some())?;
    name_node(&file.with_file_name(service::VARIABLES), &token.name)?;
    replace_file(file, &text, 0o644, None).with_context(|| format!("can't write {}", file.display()))
}

fn require_empty(data_dir: &Path) -> anyhow::Result<()> {
    let has_data = std::fs::read_dir(data_dir).is_ok_and(|mut entries| {
        entries.any(|entry| entry.is_ok_and(|entry| entry.file_name() != "lost+found"))
    });
    ensure!(
        !has_data,
        "{} has the data of an earlier node: move it away, and try again with the same token",
        data_dir.display()
    );
    Ok(())
}

/// Other variables in the file stay, such as a proxy with its password.
fn name_node(file: &Path, node: &str) -> anyhow::Result<()> {
    let (old, mode) = match std::fs::read_to_string(file) {
        Err(error) if error.kind() == ErrorKind::NotFound => (String::new(), 0o644),
        read => (read.with_context(|| format!("can't read {}", file.display()))?, 0o600),
    };

    let others = old.lines().filter(|line| !line.trim_start().starts_with("ARBITER_NODE="));
    let text: String = others.flat_map(|line| [line, "\n"]).chain(["ARBITER_NODE=", node, "\n"]).collect();
    replace_file(file, &text, mode, None).with_context(|| format!("can't write {}", file.display()))
}
