//! The BIRD of `arbiterd-bgp.service`. It has a directory and a port of its own, so another routing daemon on the host is left alone.

mod file;
mod protocols;
mod socket;

use crate::speaker::{Configuration, Failure, SessionState, Speaker};
use async_trait::async_trait;
use socket::ControlSocket;
use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::io::{self, Write};
use std::net::IpAddr;
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;

/// Reads the file with this name. The error has nothing of its content.
type ReadPassword = Box<dyn Fn(&str) -> Result<String, String> + Send + Sync>;

pub struct Bird {
    file: PathBuf,
    socket: ControlSocket,
    read_password: ReadPassword,
    /// The text that BIRD has accepted.
    loaded: Option<String>,
}

impl Bird {
    /// That of the unit. It is in memory, so a slow or full disk delays no announcement.
    pub const FOLDER: &str = "/run/route-arbiter-bgp";

    pub fn new(folder: impl Into<PathBuf>, read_password: ReadPassword) -> Self {
        let folder = folder.into();
        Self {
            file: folder.join("bird.conf"),
            socket: ControlSocket::at(folder.join("bird.ctl")),
            read_password,
            loaded: None,
        }
    }

    fn text_with_sessions(&self) -> Option<String> {
        std::fs::read_to_string(&self.file).ok().filter(|text| file::has_sessions(text))
    }

    async fn load(&mut self, text: String) -> Result<(), Failure> {
        if self.loaded.as_ref() == Some(&text) {
            return Ok(());
        }

        self.loaded = None;
        self.write(&text).map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => Failure::NotRunning,
            _ => Failure::NotConfigured(format!("{}: {error}", self.file.display())),
        })?;
        self.socket.ask("configure").await?;
        self.loaded = Some(text);
        Ok(())
    }

    /// BIRD may start at any moment, and must find a whole file.
    fn write(&self, text: &str) -> io::Result<()> {
        let new = self.file.with_added_extension("new");
        OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(&new)?
            .write_all(text.as_bytes())?;
        std::fs::rename(&new, &self.file)
    }
}

#[async_trait]
impl Speaker for Bird {
    fn is_configured(&self) -> bool {
        self.text_with_sessions().is_some()
    }

    async fn configure(&mut self, configuration: &Configuration) -> Result<(), Failure> {
        match configuration.secret.as_deref().map(&self.read_password).transpose() {
            Ok(password) => self.load(file::render(configuration, password.as_deref())).await,
            Err(error) => {
                // The sessions go on with the old password, so their announcements must not go stale.
                if let Some(old) = self.text_with_sessions() {
                    self.load(file::render(configuration, file::password(&old))).await?;
                }
                Err(Failure::NotConfigured(error))
            }
        }
    }

    async fn restart(&mut self, router: IpAddr) -> Result<(), Failure> {
        self.socket.ask(&format!("restart router_{}", file::name(router))).await.map(drop)
    }

    async fn sessions(&mut self) -> Result<BTreeMap<IpAddr, SessionState>, Failure> {
        // The next BIRD may have found another file.
        let shown = self.socket.ask("show protocols all").await.inspect_err(|_| self.loaded = None)?;
        Ok(protocols::sessions(&shown, has_other_speaker))
    }
}

/// Whether a program of this host listens on BGP's own port, 179.
fn has_other_speaker() -> bool {
    std::fs::read_to_string("/proc/net/tcp").is_ok_and(|sockets| sockets.contains(":00B3 00000000:0000 0A"))
}
