//! What a lab needs to know to play a row.

use super::{Column, Row};
use crate::net::lab::Settings;
use crate::net::ospf;
use crate::net::peers::Peer;
use crate::net::site::SiteSide;
use std::path::{Path, PathBuf};

#[derive(Debug, Clone)]
pub(in crate::net) struct Day {
    pub row: Row,
    pub column: Column,
    /// The directory of `arbiterd`, and of the `arbiterctl` that renders the files of the routers.
    pub programs: PathBuf,
    /// Whether the routes of the policy name their subnets.
    pub subnets: bool,
    pub firewalls: bool,
    pub extra: Option<Extra>,
}

/// What an installation has beyond the stack's defaults.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::net) enum Extra {
    /// The witness has the table of `private-1`, and probes that route.
    RouteProbe,
    /// The core router prefers the first router for `private-1`, whatever BGP announces.
    LocalPreference,
}

impl Day {
    pub fn new(row: Row, column: Column, programs: &Path) -> Self {
        let programs = programs.to_owned();
        Self { row, column, programs, subnets: true, firewalls: row.has_firewalls(), extra: None }
    }

    pub fn program(&self, name: &str) -> PathBuf {
        self.programs.join(name)
    }

    /// Fails if this machine lacks a program.
    pub fn settings(self, folder: &Path) -> anyhow::Result<Settings> {
        let is_ours = self.column.is_ours();
        anyhow::ensure!(self.column.is_bgp() || !self.row.needs_bgp(), "this row needs a column with BGP");
        for program in ["arbiterd", "arbiterctl"].map(|name| self.program(name)) {
            anyhow::ensure!(
                program.is_file(),
                "{} is not there; `scripts/bench` builds it",
                program.display()
            );
        }

        let site = match self.column {
            Column::Static => SiteSide::None,
            Column::Ours | Column::Keepalived => SiteSide::Ospf,
            Column::BgpBird | Column::BgpFrr => SiteSide::Bgp,
        };
        if site != SiteSide::None {
            ospf::check()?;
        }

        let peer = (self.column == Column::Keepalived).then_some(Peer::KeepalivedBest);
        if let Some(peer) = peer {
            peer.check_programs()?;
        }

        Ok(Settings {
            arbiterd: is_ours.then(|| self.program("arbiterd")),
            peer,
            detours: is_ours,
            day: Some(self),
            ..Settings::plain(folder, site)
        })
    }
}
