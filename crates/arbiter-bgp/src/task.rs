//! Keeps the speaker's announcements current, and reports its sessions as probes.

use crate::announcement::{Announcement, AnnouncementInputs};
use crate::speaker::{Configuration, Failure, SessionState, Speaker};
use crate::status::SessionWatch;
use arbiter_control::clock::Clock;
use arbiter_control::prober::Prober;
use arbiter_control::{Control, Snapshot};
use arbiter_core::evidence::Verdict;
use arbiter_core::ids::{LogIndex, NodeId, PolicyVersion, ProbeId};
use arbiter_core::policy::{Policy, Probe};
use arbiter_core::probe::ProbeStatus;
use arbiter_core::state::ClusterState;
use arbiter_core::time::MonoMs;
use arbiter_core::verdict;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;

/// How often the speaker is asked. A router's withdrawal is noticed so much later.
const LOOK_EVERY: Duration = Duration::from_millis(200);

/// The same while the control loop has not taken the newest entry of the log.
const BEHIND_EVERY: Duration = Duration::from_millis(10);

/// How often to decide while all paths and sessions are `Up`. Each decision takes a plan, and only what other nodes report has to wait for this.
const IDLE_EVERY_MS: u64 = 1_000;

pub struct Task {
    pub me: NodeId,
    /// The gateway's address in the VPC.
    pub address: Option<Ipv4Addr>,
    pub control: Control,
    pub prober: Arc<dyn Prober>,
    pub clock: Arc<dyn Clock>,
    pub speaker: Box<dyn Speaker>,
}

/// The part of the log that matters here. Most entries change nothing of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct LogDigest {
    policy: PolicyVersion,
    newest_assignment: Option<LogIndex>,
    unsettled: usize,
    drains: usize,
}

impl LogDigest {
    fn of(state: &ClusterState) -> Self {
        Self {
            policy: state.policy_version,
            newest_assignment: state.assignments.values().map(|assignment| assignment.index).max(),
            unsettled: state.unsettled.len(),
            drains: state.overrides.drains.len(),
        }
    }
}

struct Decision {
    log: LogDigest,
    holds_until: MonoMs,
    announcements: BTreeMap<ProbeId, Announcement>,
    is_in_touch: bool,
    configured: Result<(), Failure>,
}

impl Decision {
    const fn is_announced(&self) -> bool {
        self.is_in_touch && self.configured.is_ok()
    }
}

impl Task {
    /// Runs until the node ends.
    pub async fn run(mut self, mut states: watch::Receiver<Arc<ClusterState>>) {
        let me = self.me;
        while states.wait_for(|state| own_sessions(me, &state.policy).next().is_some()).await.is_ok() {
            if self.follow(&mut states).await.is_none() {
                return;
            }
        }
    }

    /// Returns when the policy has no session of this node any more. `None` if the node ends.
    async fn follow(&mut self, states: &mut watch::Receiver<Arc<ClusterState>>) -> Option<()> {
        let mut transitions = self.prober.transitions();
        let mut watches = BTreeMap::new();
        let mut decision = self.decide(None, true).await?;
        loop {
            self.look(&decision, &mut watches).await;
            let log = LogDigest::of(&states.borrow());
            let is_behind = log != decision.log;
            if decision.announcements.is_empty() && !is_behind {
                return Some(());
            }

            let has_news = tokio::select! {
                biased;
                changed = transitions.changed() => changed.ok().map(|()| true),
                changed = states.wait_for(|state| LogDigest::of(state) != log) => changed.ok().map(|_| true),
                () = sleep(if is_behind { BEHIND_EVERY } else { LOOK_EVERY }) => Some(is_behind),
            }?;
            if has_news || self.clock.now() >= decision.holds_until {
                decision = self.decide(Some(&decision), has_news).await?;
            }
        }
    }

    /// `has_news`: the control loop may not have taken them yet, so the decision holds only until the next look.
    async fn decide(&mut self, last: Option<&Decision>, has_news: bool) -> Option<Decision> {
        let snapshot = self.control.snapshot_in_turn().await?;
        let Snapshot { state, evidence, plan, flows, reports, .. } = &snapshot;
        let inputs =
            AnnouncementInputs { address: self.address, state, evidence, paths: &plan.paths, flows, reports };
        let mut announcements: BTreeMap<ProbeId, Announcement> = own_sessions(self.me, &state.policy)
            .filter_map(|probe| Some((probe.id.clone(), inputs.announcement(probe)?)))
            .collect();

        if let Some(last) = last.filter(|last| last.is_announced() && last.log.policy == state.policy_version)
        {
            for (id, announcement) in &mut announcements {
                if let Some(last) = last.announcements.get(id) {
                    announcement.avoid_needless_updates(last);
                }
            }
        }

        // A node that is cut off, or has just started, knows less than it did before.
        let is_in_touch = verdict::is_in_touch(&state.policy, evidence);
        let configured = if is_in_touch || announcements.is_empty() || !self.speaker.is_configured() {
            let configuration = self.configuration(&state.policy, &announcements);
            self.speaker.configure(&configuration).await
        } else {
            Ok(())
        };

        let all_are_up =
            plan.paths.values().all(|judged| judged.verdict == Verdict::Up) && inputs.all_sessions_work();
        let has_detour = reports.iter().any(|(report, _)| !report.detour.through.is_empty());
        let is_idle = all_are_up && is_in_touch && !has_detour && !has_news;
        let holds_until = self.clock.now().plus_ms(if is_idle { IDLE_EVERY_MS } else { 0 });
        Some(Decision { log: LogDigest::of(state), holds_until, announcements, is_in_touch, configured })
    }

    fn configuration(
        &self,
        policy: &Policy,
        announcements: &BTreeMap<ProbeId, Announcement>,
    ) -> Configuration {
        let [.., high, low] = self.me.0.to_be_bytes();
        Configuration {
            router_id: self.address.unwrap_or(Ipv4Addr::new(169, 254, high, low)),
            secret: policy.bgp.as_ref().and_then(|bgp| bgp.secret.clone()),
            sessions: announcements.values().map(|announcement| announcement.session.clone()).collect(),
        }
    }

    /// A session that can't be given its announcements counts as lost.
    async fn ask_speaker(
        &mut self,
        decision: &Decision,
        watches: &mut BTreeMap<IpAddr, SessionWatch>,
    ) -> Result<BTreeMap<IpAddr, SessionState>, Failure> {
        decision.configured.clone()?;

        let probes = self.prober.snapshot();
        for Announcement { session, bfd, .. } in decision.announcements.values() {
            let bfd =
                bfd.as_ref().and_then(|id| probes.get(id)).map_or(Verdict::Unknown, |status| status.state);
            if watches.get_mut(&session.router).is_some_and(|watch| watch.needs_restart(bfd)) {
                self.speaker.restart(session.router).await?;
            }
        }
        self.speaker.sessions().await
    }

    async fn look(&mut self, decision: &Decision, watches: &mut BTreeMap<IpAddr, SessionWatch>) {
        let shown = self.ask_speaker(decision, watches).await;
        let (now, mut before) = (self.clock.now(), std::mem::take(watches));

        let mut statuses = BTreeMap::new();
        for (id, announcement) in &decision.announcements {
            let router = announcement.session.router;
            let session = shown.as_ref().map_err(Failure::clone).and_then(|sessions| {
                sessions
                    .get(&router)
                    .cloned()
                    .unwrap_or_else(|| Err(Failure::NotEstablished("it is new".to_owned())))
            });

            let mut watch = before.remove(&router).unwrap_or_else(|| SessionWatch::new(now));
            let was = watch.status().state;
            if announcement.can_wait {
                watch.wait(now);
            }
            watch.look(now, &session, announcement.others);
            let status = watch.report(&announcement.session);
            watches.insert(router, watch);

            if status.state != was {
                let error = status.last_error.as_deref();
                tracing::info!(probe = %id, target = %router, from = %was, to = %status.state, error, "probe changed");
            }
            let gives_way =
                decision.is_in_touch && !announcement.claims && announcement.others.up_ms.is_some();
            statuses.insert(id.clone(), ProbeStatus { withdrawn: gives_way && session.is_ok(), ..status });
        }
        self.prober.set_bgp_sessions(statuses);
    }
}

fn own_sessions(me: NodeId, policy: &Policy) -> impl Iterator<Item = &Probe> {
    policy
        .probes
        .iter()
        .filter(move |probe| policy.bgp.is_some() && probe.kind.is_bgp() && probe.observers.contains(&me))
}
