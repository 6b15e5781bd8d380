//! What happened when during a row: the counts for its result, and a file for whoever looks for a cause.

use super::measured::Notice;
use crate::demo::snapshot::{Snapshot, verdict_name};
use crate::net::lab::Lab;
use crate::net::site::{self, ReturnRoutes};
use crate::reference::GATEWAYS;
use anyhow::Context;
use rustix::time::{ClockId, clock_gettime};
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;
use tokio::time::{Instant, interval};

/// How often the nodes are asked for their status. Each answer costs CPU time that labs side by side lack.
pub(in crate::net) const LOOK_EVERY: Duration = Duration::from_millis(250);
const SECONDS_A_DAY: u64 = 86_400;

/// The events of a row. They are few: each is a change, and a lab lasts minutes.
pub(in crate::net) struct Timeline {
    began: Instant,
    /// The logs of the hosts have the time of day.
    began_by_wall_clock: Duration,
    events: Vec<(Duration, String)>,
    /// What the nodes and EC2 showed at the last look.
    states: BTreeSet<String>,
    open_alarms: BTreeSet<String>,
    pub alarms: BTreeSet<Notice>,
    pub return_changes: usize,
}

impl Timeline {
    pub fn begin(began: Instant) -> Self {
        let wall_clock = Duration::try_from(clock_gettime(ClockId::Realtime)).unwrap_or_default();
        Self {
            began,
            began_by_wall_clock: wall_clock.saturating_sub(began.elapsed()),
            events: Vec::new(),
            states: BTreeSet::new(),
            open_alarms: BTreeSet::new(),
            alarms: BTreeSet::new(),
            return_changes: 0,
        }
    }

    pub fn note(&mut self, at: Duration, what: String) {
        self.events.push((at, what));
    }

    /// Records each change of the routes, the probes and the alarms, until a part of the lab fails.
    pub async fn follow(&mut self, lab: &Lab) -> anyhow::Result<!> {
        let mut ticks = interval(LOOK_EVERY);
        let mut changes = lab.return_routes.subscribe();
        let mut before = changes.borrow().clone();
        self.note(Duration::ZERO, format!("the core router has the return routes {before:?}"));

        loop {
            tokio::select! {
                _ = ticks.tick() => {
                    lab.check().await?;
                    self.look(&lab.look(lab.endpoint.calls().last_seq())?);
                }
                changed = changes.changed() => {
                    changed?;
                    let now = changes.borrow_and_update().clone();
                    self.compare_return_routes(&before, &now);
                    before = now;
                }
            }
        }
    }

    fn compare_return_routes(&mut self, before: &ReturnRoutes, now: &ReturnRoutes) {
        for net in site::at_home().into_keys().filter(|net| before.get(net) != now.get(net)) {
            let router = now.get(net).and_then(|letter| site::router(letter));
            let way = router.map_or("no router", |router| router.name());
            self.note(self.began.elapsed(), format!("the core router sends to {net} through {way}"));
            self.return_changes += 1;
        }
    }

    fn look(&mut self, snapshot: &Snapshot) {
        let mut states = BTreeSet::new();
        let mut open_alarms = BTreeSet::new();
        for gateway in GATEWAYS {
            let holder = snapshot.points_at(gateway.table).map_or("nothing", |holder| holder.node.name());
            states.insert(format!("EC2 sends {} to {holder}", gateway.route));
        }

        if let Ok((leader, status)) = snapshot.leader_status() {
            states.insert(format!("{leader} leads"));
            for probe in &status.probes {
                states.insert(format!(
                    "probe {} of {} is {}",
                    probe.id,
                    probe.observer,
                    verdict_name(probe.state())
                ));
            }
            for alarm in &status.alarms {
                open_alarms
                    .insert(format!("alarm {} ({}) about {}", alarm.code, alarm.urgency, alarm.subject));
                self.alarms.insert(Notice::new(&alarm.code, &alarm.urgency));
            }
        }

        let at = self.began.elapsed();
        let begun = states.difference(&self.states).chain(open_alarms.difference(&self.open_alarms));
        self.events.extend(begun.map(|what| (at, what.clone())));
        let ended = self.open_alarms.difference(&open_alarms);
        self.events.extend(ended.map(|alarm| (at, format!("over: {alarm}"))));
        self.states = states;
        self.open_alarms = open_alarms;
    }

    pub fn write(&mut self, path: &Path) -> anyhow::Result<()> {
        self.events.sort_by_key(|(at, _)| *at);
        let mut text = String::new();
        for (at, what) in &self.events {
            let clock = time_of_day(self.began_by_wall_clock + *at);
            text += &format!("{clock} {:7.3} s  {what}\n", at.as_secs_f64());
        }
        std::fs::write(path, text).with_context(|| format!("{} can't be written", path.display()))
    }
}

fn time_of_day(since_epoch: Duration) -> String {
    let seconds = since_epoch.as_secs() % SECONDS_A_DAY;
    format!(
        "{:02}:{:02}:{:02}.{:03}Z",
        seconds / 3_600,
        seconds / 60 % 60,
        seconds % 60,
        since_epoch.subsec_millis()
    )
}
