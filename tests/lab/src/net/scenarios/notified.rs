//! The notifications of a case: each fault is one message and one all-clear.

use super::case::Case;
use super::case_run::{CaseRun, failback_change, failover_change};
use super::cases::all_moves;
use crate::endpoint::Received;
use crate::net::faults::{FaultName, FaultOrder, Zone};
use crate::net::site::SiteSide;
use crate::net::topology::{ENDPOINT_ADDRESS, ENDPOINT_PORT};
use std::collections::{BTreeMap, BTreeSet};

/// The receiver, which the lab's endpoint plays.
pub(in crate::net) const RECEIVER: &str = "people";

/// How the keys of the problems begin that no case counts.
const LEFT_OUT: [&str; 3] = [
    // The lab lets its routes move often.
    "moves ",
    // Only a preflight check finds long round trips, if it happens to run during the fault.
    "rtt-high ",
    // The nodes share the disk and the processors with all else that the machine runs.
    "slowness ",
];

/// The section of the configuration with the receiver.
pub(in crate::net) fn section() -> String {
    let url = format!("http://{ENDPOINT_ADDRESS}:{ENDPOINT_PORT}/inbox/{RECEIVER}");
    format!("\n[[notify]]\nname = \"{RECEIVER}\"\nurl = \"{url}\"\n")
}

impl Case {
    /// The number of problems of which people are told. `None` if that depends on which nodes are left with a leader, and when.
    fn problems(self) -> Option<usize> {
        Some(match self {
            Self::DetoursWrong => return None,
            // Its problems begin at different steps of the case.
            Self::AccountRefuses => return None,
            // At this loss, a probe or a BFD session can be Down by chance.
            Self::BadLine | Self::BothLinesBad | Self::PrivateLineBad => return None,
            // The path is Down for a moment only if the queue fills at once.
            Self::PrivateLineCongested => return None,
            // A gateway of the lab can be back before its absence is told.
            Self::PlannedRestart => return None,
            // These labs have no receiver.
            _ if self.site().is_some_and(SiteSide::shares_address) => 0,
            // No route and no gateway is worse off.
            Self::LineCut | Self::Loss | Self::BfdLoss | Self::PrivateLineSlow | Self::PrivateLineLoss => 0,
            Self::PrivateLinePreferred | Self::PrivateLineAndTunnelCut | Self::PrivateLinePropagation => 2,
            Self::DetourLinkCut | Self::LeaderLostToo => 2,
            // Each tunnel, and the traffic.
            Self::BothTunnels => 3,
            // The tunnel, and EC2.
            Self::Detour => 2,
            // Only the cluster on premises has the problem, and it has no receiver.
            Self::SiteVeto => 0,
            _ if self.fault().is_none() => 0,
            _ => 1,
        })
    }
}

/// The ids of the messages and of the all-clears about each problem. One that is repeated has the same id.
type Told = BTreeMap<String, [BTreeSet<String>; 2]>;

fn told(received: &[Received]) -> Told {
    let mut told = Told::new();
    for message in received {
        let [began, over] = told.entry(message.text("key").to_owned()).or_default();
        let ids = if message.text("state") == "over" { over } else { began };
        ids.insert(message.text("id").to_owned());
    }
    told
}

fn titles(received: &[Received]) -> Vec<&str> {
    received.iter().map(|message| message.text("title")).collect()
}

/// The keys of the problems whose last message is no all-clear.
pub(in crate::net) fn open_problems(received: &[Received]) -> impl Iterator<Item = &str> {
    let last: BTreeMap<_, _> =
        received.iter().map(|message| (message.text("key"), message.text("state"))).collect();
    last.into_iter().filter(|(_, state)| *state != "over").map(|(key, _)| key)
}

/// Removes the first all-clear with this key, and the messages that have told its problem again, for example with another cause.
fn remove_ended_problem(received: &mut Vec<Received>, key: &str) {
    let ends = |message: &Received| message.text("key") == key && message.text("state") == "over";
    let Some(all_clear) = received.iter().position(ends) else { return };

    let later = received.split_off(all_clear + 1);
    received.retain(|message| message.text("key") != key);
    received.extend(later);
}

impl CaseRun<'_> {
    /// The notifications since the case began. A new leader may repeat one from before, and a problem from before may end now.
    fn received(&self) -> Vec<Received> {
        let mut before = self.lab.endpoint.inbox().to(RECEIVER);
        let mut received = before.split_off(self.received_before);
        let is_repeated = |message: &Received| before.iter().any(|old| old.text("id") == message.text("id"));
        received.retain(|message| !is_repeated(message) && !self.is_left_out(message.text("key")));
        for key in open_problems(&before) {
            remove_ended_problem(&mut received, key);
        }
        received
    }

    /// With Direct Connect, the answers use the line or one router, whichever tunnel sends. The warning about that is judged over two
    /// minutes, so it belongs to no single case.
    fn is_left_out(&self, key: &str) -> bool {
        let is_asymmetric = matches!(self.lab.settings.site, SiteSide::DirectConnect);
        let is_expected = is_asymmetric && key.starts_with("nothing-returns ");
        is_expected || LEFT_OUT.iter().any(|start| key.starts_with(start))
    }

    /// The number of notifications that were ever received.
    pub(super) fn count_received(&self) -> usize {
        self.lab.endpoint.inbox().to(RECEIVER).len()
    }

    /// Waits until people were told of the case's problems.
    pub async fn until_told(&self) -> anyhow::Result<()> {
        self.until_told_of(self.case.problems().unwrap_or(0)).await
    }

    async fn until_told_of(&self, problems: usize) -> anyhow::Result<()> {
        self.until("people are told", |_, _| {
            let count = told(&self.received()).len();
            if count >= problems {
                Ok(())
            } else {
                Err(format!("{count} of {problems} problems were told").into())
            }
        })
        .await
    }

    /// Waits until people were told that all is over, and fails unless each problem had exactly one message and one all-clear.
    pub async fn check_told(&mut self) -> anyhow::Result<()> {
        self.until("people are told that it is over", |_, _| {
            let open = told(&self.received()).into_iter().find(|(_, [_, over])| over.is_empty());
            open.map_or(Ok(()), |(key, _)| Err(format!("there is no all-clear for {key}").into()))
        })
        .await?;
        let Some(problems) = self.case.problems() else { return Ok(()) };
        let received = self.received();
        let texts = titles(&received);
        for (key, [began, over]) in told(&received) {
            anyhow::ensure!(
                (began.len(), over.len()) == (1, 1),
                "{key} had {} messages and {} all-clears: {texts:#?}",
                began.len(),
                over.len()
            );
        }
        let count = told(&received).len();
        anyhow::ensure!(count == problems, "people were told of {count} problems: {texts:#?}");
        self.note_told(&texts);
        Ok(())
    }

    /// Fails if people were told of more than one warning with this key. Waits for its all-clear.
    pub async fn check_at_most_one_warning(&mut self, key: &str) -> anyhow::Result<()> {
        self.check_told().await?;

        let received = self.received();
        let texts = titles(&received);
        let is_expected =
            |message: &Received| message.text("key") == key && message.text("urgency") == "warning";
        let is_told_once = told(&received).values().all(|[began, _]| began.len() <= 1);
        anyhow::ensure!(
            received.iter().all(is_expected) && is_told_once,
            "people were told of more than one warning about {key}: {texts:#?}"
        );

        self.note_told(&texts);
        Ok(())
    }

    fn note_told(&mut self, titles: &[&str]) {
        for title in titles {
            self.note(format!("people are told: {title}"));
        }
    }
}

/// A tunnel fails, and then the leader that has told people of it. The next leader tells them of the rest.
pub(super) async fn leader_is_lost_too(run: &mut CaseRun<'_>) -> anyhow::Result<()> {
    let zone = Zone::A;
    run.inject_fault().await?;
    all_moves(run, zone).await?;
    run.until_told_of(1).await?;
    if run.faults() {
        run.lab.make(FaultOrder { name: FaultName::WitnessLost, zone, percent: 0 }).await?;
    }
    run.repair().await?;
    run.check_calls(&[failover_change(zone), failback_change(zone)])
}
