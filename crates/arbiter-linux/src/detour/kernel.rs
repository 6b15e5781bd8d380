//! This host's kernel, as far as detours need it: whether it is prepared, and its table of detours.

use super::host::DetourHost;
use super::routes::DetourRoutes;
use arbiter_core::destination::Destination;
use arbiter_core::planted::{Bug, planted};
use ipnet::Ipv4Net;
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;
use tokio::time::Instant;

/// How often the connections are read while no detour is about to begin. The kernel walks its whole table for it.
const CONNECTIONS_EVERY: Duration = Duration::from_secs(20);

/// A gateway that has masqueraded a connection is taken to do so for this long. It may have none for a while.
const MASQUERADES_FOR: Duration = Duration::from_secs(600);

pub(super) struct Kernel {
    /// This host's address in the VPC, if the configuration has it.
    pub address: Option<IpAddr>,
    pub present: DetourRoutes,
    /// Why this gateway can make no detour.
    pub makes_none: Option<String>,
    /// The destinations for which the link is not prepared. They take no detour, and prevent no other one.
    pub left_out: Vec<Ipv4Net>,
    /// Why the detours of others through it would be lost.
    loses: Option<String>,
    /// The newest host to which a connection was masqueraded, and when.
    masqueraded: Option<(Ipv4Addr, Instant)>,
    connections_read: Option<Instant>,
    host: Box<dyn DetourHost>,
}

pub(super) fn networks<'a>(destinations: impl IntoIterator<Item = &'a Destination>) -> Vec<Ipv4Net> {
    destinations.into_iter().filter_map(Destination::ipv4).collect()
}

impl Kernel {
    pub fn new(host: Box<dyn DetourHost>, address: Option<IpAddr>) -> Self {
        let makes_none = Some("the kernel was not checked yet".to_owned());
        let present = DetourRoutes::default();
        Self {
            address,
            present,
            makes_none,
            left_out: Vec::new(),
            loses: None,
            masqueraded: None,
            connections_read: None,
            host,
        }
    }

    /// `reached`: the destinations for which a tunnel of this gateway works.
    pub async fn look(&mut self, destinations: &[Ipv4Net], reached: &[Ipv4Net]) {
        let ready = self.check(destinations).await;
        // If nothing is ready, other gateways must learn of all that would be lost here.
        let is_left_out = |it: &Ipv4Net| ready.as_ref().is_ok_and(|ready| !ready.contains(it));
        self.left_out = destinations.iter().copied().filter(is_left_out).collect();
        let reached: Vec<Ipv4Net> = reached.iter().copied().filter(|it| !is_left_out(it)).collect();
        self.loses = self.host.check_own_tunnels(&reached).await.err();
        self.makes_none = ready.err();
        match self.host.present_detours().await {
            Ok(present) => self.present = present,
            Err(error) => self.makes_none = Some(error.to_string()),
        }
        if self.makes_none.is_none()
            && self.connections_read.is_none_or(|at| at.elapsed() >= CONNECTIONS_EVERY)
        {
            self.read_connections(destinations).await;
        }
    }

    async fn check(&self, destinations: &[Ipv4Net]) -> Result<Vec<Ipv4Net>, String> {
        if destinations.is_empty() {
            return Err("no route can take a detour: it needs an IPv4 network that does not contain the VPC"
                .to_owned());
        }
        let own = self.address.and_then(|own| if let IpAddr::V4(own) = own { Some(own) } else { None });
        self.host.check_link(destinations, own).await
    }

    pub async fn read_connections(&mut self, destinations: &[Ipv4Net]) {
        self.connections_read = Some(Instant::now());
        match self.host.masquerades(destinations, &self.left_out).await {
            Ok(found) => self.masqueraded = found.map(|host| (host, Instant::now())).or(self.masqueraded),
            Err(error) => self.makes_none = Some(error.to_string()),
        }
    }

    /// The newest host to which this gateway has lately masqueraded a connection.
    pub fn masquerades_to(&self) -> Option<Ipv4Addr> {
        let (host, at) = self.masqueraded?;
        (at.elapsed() < MASQUERADES_FOR && !planted(Bug::MasqueradingIgnored)).then_some(host)
    }

    /// Why each detour from or through this gateway would do harm.
    pub fn masquerades(&self) -> Option<String> {
        let host = self.masquerades_to()?;
        Some(format!(
            "it masquerades connections to {host}, and a detour would reset them: remove `[detour]`, or the masquerading"
        ))
    }

    /// Why others must make no detour through this gateway.
    pub fn takes_none(&self) -> Option<String> {
        self.masquerades().or_else(|| self.loses.clone())
    }

    /// The parts of these destinations to which the kernel has routes.
    pub async fn routed_within(&mut self, destinations: &[Ipv4Net]) -> BTreeSet<Destination> {
        let routed = self
            .host
            .routed_within(destinations)
            .await
            .inspect_err(|error| self.makes_none = Some(error.to_string()));
        routed.into_iter().flatten().map(Destination::from).collect()
    }

    /// No detour stays without its guard.
    pub async fn set(&mut self, wanted: DetourRoutes) {
        self.change(wanted).await;
        if !self.present.through.is_empty()
            && let Err(error) = self.host.guard()
        {
            self.makes_none = Some(format!("the process that guards the detours can't be started: {error}"));
            self.change(DetourRoutes::default()).await;
        }
        if self.present == DetourRoutes::default() {
            self.host.dismiss_guard().await;
        }
    }

    async fn change(&mut self, wanted: DetourRoutes) {
        match self.host.set_detours(&self.present, &wanted).await {
            Ok(()) => self.present = wanted,
            Err(error) => {
                // Any of both may be there now.
                self.present.through.extend(wanted.through);
                self.makes_none = Some(error.to_string());
            }
        }
    }
}
