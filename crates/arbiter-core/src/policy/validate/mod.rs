//! The validation of policies.
//!
//! [`Policy::problems`] finds all problems at once, each with its place and a correction, if there is one. It has no side effects and
//! never panics. Its time grows almost linearly with the size of the policy.
//!
//! The node that proposes a policy validates it, and `apply` does not. So a new error here changes no replicated rule.
//!
//! Messages use the keys of `cluster.toml`, and the place of a problem is a field of [`Policy`].

mod accounts;
mod addresses;
mod bfd;
mod bgp;
mod cidr;
mod detours;
mod findings;
mod forwarded;
mod lines;
mod names;
mod nearest;
mod nodes;
mod numbers;
mod own_host;
mod probes;
mod receivers;
mod references;
mod route_probes;
mod selections;
mod site;
mod subnets;
mod topology;

pub use findings::{Level, Problem};
pub use nearest::{nearest, suggestion};
pub use probes::PING_BYTES_MAX;
pub use receivers::region_of_topic;

use super::Policy;
use findings::Findings;

/// More voters make every commit slower, and do not help to survive more failures.
const NODES_MAX: usize = 9;
/// Twice as many as the planner is measured with. EC2's rate limit of 5 calls a second makes more routes pointless.
const ROUTES_MAX: usize = 2_000;
/// A path without a route is a mistake, so there can't be many more paths than routes.
const PATHS_MAX: usize = ROUTES_MAX;
/// All probes of all nodes. Each report contains the sender's probes, and must stay far below the maximum size of a
/// message.
const PROBES_MAX: usize = 5_000;

impl Policy {
    /// All problems of this policy.
    ///
    /// If the policy is too large, this is the only problem that is reported.
    pub fn problems(&self) -> Vec<Problem> {
        self.check(Findings::default())
    }

    /// The same for a policy that somebody wants to put in force. Some mistakes that older versions accepted are errors only here.
    /// Elsewhere they are warnings, so that an upgraded node still starts, and the policy in force can be read and corrected.
    pub fn problems_if_new(&self) -> Vec<Problem> {
        self.check(Findings { is_new: true, ..Findings::default() })
    }

    fn check(&self, mut findings: Findings) -> Vec<Problem> {
        sizes(self, &mut findings);
        if findings.problems.is_empty() {
            let policy = &*selections::with_samples(self);
            names::check(policy, &mut findings);
            nodes::check(policy, &mut findings);
            topology::check(policy, &mut findings);
            probes::check(policy, &mut findings);
            lines::check(policy, &mut findings);
            detours::check(policy, &mut findings);
            bfd::check(policy, &mut findings);
            bgp::check(policy, &mut findings);
            forwarded::check(policy, &mut findings);
            subnets::check(policy, &mut findings);
            numbers::check(policy, &mut findings);
            receivers::check(policy, &mut findings);
            addresses::check(policy, &mut findings);
            accounts::check(policy, &mut findings);
            selections::check(policy, &mut findings);
            findings.problems.iter_mut().for_each(|problem| selections::place(self, problem));
        }
        findings.problems
    }

    /// The problems because of which the policy is refused.
    pub fn errors(&self) -> Vec<Problem> {
        let mut problems = self.problems();
        problems.retain(|problem| problem.level == Level::Error);
        problems
    }
}

fn sizes(policy: &Policy, findings: &mut Findings) {
    let sizes = [
        ("nodes", policy.nodes.len(), NODES_MAX),
        ("gateways", policy.gateways.len(), NODES_MAX),
        ("paths", policy.paths.len(), PATHS_MAX),
        ("routes", policy.routes.len(), ROUTES_MAX),
        ("probes", policy.probes.len(), PROBES_MAX),
        ("selections", policy.selections.len(), selections::SELECTIONS_MAX),
    ];
    for (what, count, most) in sizes {
        if count > most {
            findings.error(what, format!("{count} {what} are too many"), format!("at most {most}"));
        }
    }
}
