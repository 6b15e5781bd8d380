//! The tunnels and links of a whole file, for the commands that write their configuration.

use super::{Document, bgp, detour, return_routes, tunnels};
use crate::config::{LinkConfig, TunnelConfig};
use crate::context::Context;
use crate::folder;
use std::path::Path;

impl Document {
    /// Checks the paths of the tunnels' secrets. Relative ones start at `folder`.
    pub(crate) fn check_secrets(&self, folder: &Path, context: &mut Context) {
        for (i, tunnel) in self.tunnels.iter().enumerate() {
            folder::check(context, &format!("tunnels[{i}].secret"), &tunnel.secret, folder);
        }
    }

    /// A tunnel that two gateways share is returned once for each of them.
    pub(crate) fn into_tunnels(self, folder: &Path) -> Vec<TunnelConfig> {
        let mut all = self.tunnels;
        for tunnel in &mut all {
            tunnel.secret = folder.join(&tunnel.secret);
            tunnel.bgp = bgp::of_tunnel(tunnel, &self.policy, folder);
        }
        let copy = |tunnel| tunnels::for_other_gateway(tunnel, &self.policy, &self.nodes);
        let copies: Vec<_> = all.iter().filter_map(copy).collect();
        all.extend(copies);
        all
    }

    /// Gives the tunnels their return routes, and warns of answers that would take another tunnel than their questions.
    pub(crate) fn assign_return_routes(&mut self, context: &mut Context) {
        for warning in return_routes::assign(&mut self.tunnels, &self.subnets, &self.policy) {
            context.add_policy_problem(warning);
        }
    }

    pub(crate) fn into_links(self) -> Vec<LinkConfig> {
        self.detour.map_or_else(Vec::new, |config| detour::links(&config, &self.policy, self.tunnels))
    }
}
