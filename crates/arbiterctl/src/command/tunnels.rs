//! `tunnels`: writes the IPsec configuration of both ends of the tunnels, and creates pre-shared keys.

use super::file;
use crate::cli::{RenderArgs, TunnelsCommand};
use crate::exit::Exit;
use crate::failure::Failure;
use crate::session::{Session, write_out};
use arbiter_config::{LinkConfig, TunnelConfig, TunnelName, parse_links, parse_tunnels};
use arbiter_core::policy::suggestion;
use arbiter_setup::tunnels::{
    BadSecretFile, LEGACY_WARNING, Link, MARK, RenderedFile, Secret, Tunnel, render, render_link,
    render_routing,
};
use std::fs::{File, OpenOptions, Permissions};
use std::io::{ErrorKind, Read, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

/// The largest possible cluster needs about one megabyte.
const FILE_BYTES_MAX: u64 = 8 * 1024 * 1024;

const OWNER_ONLY: u32 = 0o600;
const FOLDER: u32 = 0o755;

pub(crate) fn run(command: &TunnelsCommand, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let text = match command {
        TunnelsCommand::Render(args) => render_all(args)?,
        TunnelsCommand::Secret(args) => create_secret(&args.file)?,
    };
    write_out(session.terminal(), text.as_bytes()).map(|_| Exit::Ok)
}

/// Writes the files, and returns what to print. Nothing is written if anything is wrong.
fn render_all(args: &RenderArgs) -> Result<String, Failure> {
    let text = file::text(&args.file, FILE_BYTES_MAX)?;
    let (tunnels, warnings) = parse_tunnels(&args.file, &text).map_err(|refused| {
        Failure::new(Exit::Usage, refused.to_string()).hint("correct the file; nothing was written")
    })?;
    let mut said: String = warnings.iter().map(|warning| format!("{warning}\n\n")).collect();
    let mut files: Vec<(PathBuf, RenderedFile)> = Vec::new();
    let all: Vec<Tunnel> = tunnels.iter().map(with_password).collect::<Result<_, _>>()?;
    for config in selected(args, &tunnels)? {
        let (tunnel, secret) = (Tunnel::from(config), read_secret(config)?);
        said += &format!("{}\n", config.path);
        for end in tunnel.ends() {
            let folder = args.out.join(TunnelName::of(config.path.as_str()).to_string()).join(end.folder());
            said += &format!("  {:<16} {}\n", end.folder(), folder.display());
            let mut rendered = render(&tunnel, *end, &secret);
            rendered.extend(render_routing(&tunnel, &all, *end));
            files.extend(rendered.into_iter().map(|file| (folder.join(&file.path), file)));
        }
        if tunnel.lacks_neighbors(&all) {
            said += "  warning: without `peer_neighbors`, the site can't tell which of its routers has the newer route (docs/bgp.md)\n";
        }
        if tunnel.legacy {
            said += &format!("  warning: {LEGACY_WARNING}\n");
        }
    }
    said += &warning_about_password(&all).unwrap_or_default();
    let refused = |refused: arbiter_config::Refused| Failure::new(Exit::Usage, refused.to_string());
    let links = parse_links(&args.file, &text).map_err(refused)?;
    let has = |link: &LinkConfig, name: &String| link.tunnels.iter().any(|it| it.path.as_str() == name);
    let wanted = links.iter().filter(|link| args.tunnel.as_ref().is_none_or(|name| has(link, name)));
    said += if links.is_empty() { "" } else { "links for detours\n" };
    for link in wanted {
        let folder = args.out.join("link").join(TunnelName::of(link.gateway.as_str()).to_string());
        said += &format!("  {:<16} {}\n", link.gateway, folder.display());
        let rendered = render_link(&Link::of(link, &links));
        files.extend(rendered.into_iter().map(|file| (folder.join(&file.path), file)));
    }
    for (path, _) in &files {
        may_replace(path)?;
    }
    for (path, file) in &files {
        write(path, file).map_err(|error| failed(path, &error))?;
    }
    Ok(said + "Some files contain the pre-shared key. Copy each directory only to its own host.\n")
}

fn selected<'t>(args: &RenderArgs, tunnels: &'t [TunnelConfig]) -> Result<Vec<&'t TunnelConfig>, Failure> {
    if tunnels.is_empty() {
        let what = format!("{} has no `[[tunnel]]`; nothing was written", args.file.display());
        return Err(Failure::new(Exit::Usage, what).hint("cluster.example.toml explains its keys"));
    }
    let Some(name) = &args.tunnel else { return Ok(tunnels.iter().collect()) };
    let tunnel = tunnels.iter().find(|tunnel| tunnel.path.as_str() == name).ok_or_else(|| {
        let known = tunnels.iter().map(|tunnel| tunnel.path.as_str());
        let what = format!("no `[[tunnel]]` has the path `{name}`; nothing was written");
        Failure::new(Exit::Usage, what).hint(suggestion(name, known))
    })?;
    Ok(vec![tunnel])
}

fn read_secret(config: &TunnelConfig) -> Result<Secret, Failure> {
    Secret::read(&config.secret).map_err(|bad| bad_secret(config.path.as_str(), &config.secret, &bad))
}

fn with_password(config: &TunnelConfig) -> Result<Tunnel, Failure> {
    let mut tunnel = Tunnel::from(config);
    if let Some(peering) = &mut tunnel.bgp
        && let Some(path) = &peering.session.secret
    {
        peering.password =
            Some(Secret::read_password(path).map_err(|bad| bad_secret("`[bgp]`", path, &bad))?);
    }
    Ok(tunnel)
}

/// All sessions have the same password. The files of Linux routers work with it, so this is no failure.
fn warning_about_password(tunnels: &[Tunnel]) -> Option<String> {
    let password = tunnels.iter().find_map(|tunnel| tunnel.bgp.as_ref()?.password.as_ref())?;
    let objection = password.objection_of_ios()?;
    Some(format!(
        "warning: Cisco IOS may refuse the password of BGP, because {objection}. For such a router, write what \
         `echo k$(openssl rand -hex 12)` prints into its file\n"
    ))
}

fn bad_secret(owner: &str, path: &Path, bad: &BadSecretFile) -> Failure {
    let path = path.display();
    let failure =
        Failure::new(Exit::Failed, format!("the secret of {owner}, {path}: {bad}; nothing was written"));
    match bad {
        BadSecretFile::Unreadable(error) if error.kind() == ErrorKind::NotFound => failure.hint(format!(
            "`arbiterctl tunnels secret {path}` creates one; if the other end has one already, copy it"
        )),
        BadSecretFile::TooOpen => failure.hint(format!("chmod 600 {path}")),
        _ => failure,
    }
}

/// Only files of an earlier run are replaced.
fn may_replace(path: &Path) -> Result<(), Failure> {
    match std::fs::read(path) {
        Ok(bytes) => {
            let first = bytes.split(|byte| *byte == b'\n').next().unwrap_or_default();
            if String::from_utf8_lossy(first).contains(MARK) {
                return Ok(());
            }
            let what = format!("{} was not made by this command; nothing was written", path.display());
            Err(Failure::new(Exit::Failed, what).hint("select another directory with --out"))
        }
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        Err(error) => Err(failed(path, &error)),
    }
}

fn write(path: &Path, file: &RenderedFile) -> std::io::Result<()> {
    create_folder(path.parent().unwrap_or(Path::new("")))?;
    arbiter_config::replace_file(path, &file.text, file.mode, None)
}

/// Creates the missing folders. They get the permissions of system folders, because `cp` can transfer them to `/etc`.
fn create_folder(folder: &Path) -> std::io::Result<()> {
    if folder.as_os_str().is_empty() || folder.is_dir() {
        return Ok(());
    }
    create_folder(folder.parent().unwrap_or(Path::new("")))?;
    std::fs::create_dir(folder)?;
    std::fs::set_permissions(folder, Permissions::from_mode(FOLDER))
}

/// Creates the file of a secret, and returns what to print.
fn create_secret(path: &Path) -> Result<String, Failure> {
    let mut bytes = [0; 32];
    let random = Path::new("/dev/urandom");
    File::open(random)
        .and_then(|mut file| file.read_exact(&mut bytes))
        .map_err(|error| failed(random, &error))?;
    let opened = OpenOptions::new().write(true).create_new(true).mode(OWNER_ONLY).open(path);
    let mut file = opened.map_err(|error| match error.kind() {
        ErrorKind::AlreadyExists => {
            let what = format!("{} exists already, and a secret is never overwritten", path.display());
            Failure::new(Exit::Failed, what).hint("remove the file first if no tunnel uses its key")
        }
        _ => failed(path, &error),
    })?;
    let text = format!("{}\n", Secret::of_random(bytes).expose());
    if let Err(error) = file.write_all(text.as_bytes()).and_then(|()| file.sync_all()) {
        // With a part of a key, the next run would be refused.
        let removed = std::fs::remove_file(path);
        let failure = failed(path, &error);
        return Err(if removed.is_err() {
            failure.hint("remove the file: it is incomplete")
        } else {
            failure
        });
    }
    Ok(format!(
        "secret  {}\nBoth ends of the tunnel need this key. Copy the file only over secure connections.\n",
        path.display()
    ))
}

fn failed(path: &Path, error: &std::io::Error) -> Failure {
    Failure::new(Exit::Failed, format!("{}: {error}", path.display()))
}
