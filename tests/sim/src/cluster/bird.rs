//! BGP on a gateway. The product's own task decides, and BIRD is simulated.

use super::bgp_session::{Announced, Attributes, BgpSession};
use super::commit_faults::Freezable;
use super::lines::Lines;
use super::packets::{SITES, host};
use super::shared_tunnel::Process;
use super::sim::Sim;
use arbiter_bgp::{Configuration, Failure, Session, SessionState, Speaker, Task};
use arbiter_core::ids::NodeId;
use async_trait::async_trait;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

/// Runs until the process ends.
pub(super) async fn announce(sim: Arc<Sim>, lines: Lines, process: Process) {
    let Process { node, control, prober, clock, states } = process;
    let net = sim.net.clone();
    let speaker = Box::new(Bird { sim, lines, node });
    Freezable::new(node, net, Task { me: node, address: None, control, prober, clock, speaker }.run(states))
        .await;
}

fn routes(session: &Session) -> Announced {
    let routes = session
        .announced
        .iter()
        .map(|(network, &med)| (network.clone(), Attributes { med, is_tagged: session.shuts_down(med) }));
    Arc::new(routes.collect())
}

struct Bird {
    sim: Arc<Sim>,
    lines: Lines,
    node: NodeId,
}

impl Bird {
    fn router(&self, site: usize) -> IpAddr {
        host(site, self.node.0 as u8).into()
    }

    fn answer(&self) -> Result<(), Failure> {
        if self.sim.truth.bird_runs(self.node) { Ok(()) } else { Err(Failure::NotRunning) }
    }
}

#[async_trait]
impl Speaker for Bird {
    fn is_configured(&self) -> bool {
        (0..SITES)
            .any(|site| self.lines.end(self.node, site).with_bgp(|session| session.configured.is_some()))
    }

    async fn configure(&mut self, configuration: &Configuration) -> Result<(), Failure> {
        for site in 0..SITES {
            let wanted = configuration.sessions.iter().find(|session| session.router == self.router(site));
            let announced = wanted.map(routes);
            self.lines.end(self.node, site).with_bgp(|session| {
                if session.configured != announced {
                    let meds: Vec<_> =
                        announced.iter().flat_map(|all| all.values()).map(|route| route.med).collect();
                    self.sim.trace.say(format!("node {} announces to site {site}: {meds:?}", self.node));
                    session.configured = announced;
                }
            });
        }
        self.answer()
    }

    async fn restart(&mut self, router: IpAddr) -> Result<(), Failure> {
        self.answer()?;
        for site in (0..SITES).filter(|site| self.router(*site) == router) {
            self.lines.end(self.node, site).with_bgp(BgpSession::restart);
        }
        Ok(())
    }

    async fn sessions(&mut self) -> Result<BTreeMap<IpAddr, SessionState>, Failure> {
        self.answer()?;
        let shown = |site| {
            self.lines.end(self.node, site).with_bgp(|session| Some((self.router(site), session.shown())))
        };
        Ok((0..SITES).filter_map(shown).collect())
    }
}
