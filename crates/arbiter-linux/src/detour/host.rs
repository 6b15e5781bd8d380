//! All that detours need of their host. The simulation has a host of its own, and runs the same task with it.

use super::guard::Guard;
use super::routes::{self, DetourRoutes};
use super::{parts, readiness};
use crate::kernel::KernelError;
use crate::permission::may_set_routes;
use async_trait::async_trait;
use ipnet::Ipv4Net;
use std::collections::BTreeSet;
use std::io;
use std::net::Ipv4Addr;

/// The kernel of a gateway, and the guard of its detours. The functions with the same names describe the methods.
#[async_trait]
pub trait DetourHost: Send + Sync {
    async fn check_link(
        &self,
        destinations: &[Ipv4Net],
        own: Option<Ipv4Addr>,
    ) -> Result<Vec<Ipv4Net>, String>;

    async fn check_own_tunnels(&self, destinations: &[Ipv4Net]) -> Result<(), String>;

    async fn masquerades(
        &self,
        destinations: &[Ipv4Net],
        left_out: &[Ipv4Net],
    ) -> Result<Option<Ipv4Addr>, KernelError>;

    async fn routed_within(&self, destinations: &[Ipv4Net]) -> Result<BTreeSet<Ipv4Net>, KernelError>;

    async fn present_detours(&self) -> Result<DetourRoutes, KernelError>;

    async fn set_detours(&mut self, present: &DetourRoutes, wanted: &DetourRoutes)
    -> Result<(), KernelError>;

    /// Makes sure that the detours end unless this is called again soon.
    ///
    /// # Errors
    /// Nothing guards them.
    fn guard(&mut self) -> io::Result<()>;

    /// The detours have ended.
    async fn dismiss_guard(&mut self);
}

/// The host on which this process runs.
#[derive(Default)]
pub struct ThisHost {
    guard: Option<Guard>,
}

#[async_trait]
impl DetourHost for ThisHost {
    async fn check_link(
        &self,
        destinations: &[Ipv4Net],
        own: Option<Ipv4Addr>,
    ) -> Result<Vec<Ipv4Net>, String> {
        may_set_routes()?;
        readiness::check_link(destinations, own).await
    }

    async fn check_own_tunnels(&self, destinations: &[Ipv4Net]) -> Result<(), String> {
        readiness::check_own_tunnels(destinations).await
    }

    async fn masquerades(
        &self,
        destinations: &[Ipv4Net],
        left_out: &[Ipv4Net],
    ) -> Result<Option<Ipv4Addr>, KernelError> {
        routes::masquerades(destinations, left_out).await
    }

    async fn routed_within(&self, destinations: &[Ipv4Net]) -> Result<BTreeSet<Ipv4Net>, KernelError> {
        parts::routed_within(destinations).await
    }

    async fn present_detours(&self) -> Result<DetourRoutes, KernelError> {
        routes::present_detours().await
    }

    async fn set_detours(
        &mut self,
        present: &DetourRoutes,
        wanted: &DetourRoutes,
    ) -> Result<(), KernelError> {
        routes::set_detours(present, wanted).await
    }

    fn guard(&mut self) -> io::Result<()> {
        self.guard.take_if(|guard| !guard.feed());
        if self.guard.is_none() {
            self.guard = Some(Guard::start()?);
        }
        Ok(())
    }

    async fn dismiss_guard(&mut self) {
        if let Some(guard) = self.guard.take() {
            guard.dismiss().await;
        }
    }
}
