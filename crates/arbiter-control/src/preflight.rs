//! Examinations of the whole cluster. The leader asks every node to examine itself, once an hour and when a client asks for it.
//!
//! Nodes are examined one after the other, so that the provider's token buckets, which all nodes share, refill in between. The loop does
//! not wait for a preflight check, so a failover is not delayed by one. The hourly preflight check does not start while anything is being changed.

use crate::tasks::{AskError, Found, REQUESTS_LIMIT, Reply, answer};
use arbiter_core::doctor::{self, Finding};
use arbiter_core::health::{self, Alarm, Code, Severity};
use arbiter_core::ids::NodeId;
use arbiter_core::policy::Policy;
use arbiter_core::state::ClusterState;
use arbiter_core::time::MonoMs;

/// The interval between two examinations. What they find changes when people change the configuration, a few times a day at most.
const EVERY_MS: u64 = 3_600_000;

/// The time from the start of a tenure to its first preflight check. By then the event that made this node the leader is over.
const FIRST_MS: u64 = 60_000;

/// A preflight check that has raised an alarm is repeated after this time, so that the alarm ends with its cause. Each makes some dry runs
/// on each node. EC2's token buckets are full again long before this time.
const AGAIN_MS: u64 = 60_000;

/// A preflight check that is due while something is being changed is delayed by this time.
const PUT_OFF_MS: u64 = 60_000;

/// Clients that ask within this time get the newest result. In a cluster of three, a preflight check takes three of the five tokens of
/// `StartInstances`, of which two refill each second. Whoever has just repaired something must not see the old findings again.
const COUNTS_MS: u64 = 2_000;

/// The maximum number of findings of one node. With one finding for each of a thousand routes, the important ones would be hard to find.
const FINDINGS_LIMIT: usize = 200;

/// The maximum number of clients that wait for a preflight check, the same as for operators' commands. They all get an answer when it ends,
/// and it always ends, because the preflight check of each node has a time limit.
const WAITING_LIMIT: usize = REQUESTS_LIMIT;

/// The result of a preflight check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PreflightResult {
    /// How long ago it ended.
    pub age_ms: u64,
    /// The names of the examined nodes.
    pub nodes: Vec<String>,
    /// The findings, most urgent first.
    pub findings: Vec<Finding>,
}

impl PreflightResult {
    /// The result as it applies to the cluster in this state. The original is kept, because the mode may change before the next
    /// examination.
    #[must_use]
    pub fn for_state(self, state: &ClusterState) -> Self {
        if !state.only_reads() {
            return self;
        }
        let findings = doctor::while_observing(&state.policy.cluster, self.findings);
        Self { findings, ..self }
    }

    /// The findings that only a preflight check can make, as alarms. The loop finds everything else itself, and sooner.
    pub(crate) fn alarms(&self) -> impl Iterator<Item = Alarm> + '_ {
        let unseen = self.findings.iter().filter(|finding| finding.alarm.code.is_examined());
        unseen.map(|finding| finding.among(&self.nodes))
    }
}

/// The examinations of one tenure.
#[derive(Debug, Default)]
pub(crate) struct PreflightSchedule {
    due: Option<MonoMs>,
    /// When to look whether its alarms are over.
    again: Option<MonoMs>,
    under_way: bool,
    /// The nodes that were not heard when the last preflight check began.
    unheard: Vec<NodeId>,
    waiting: Vec<Reply<PreflightResult>>,
    newest: Option<(MonoMs, PreflightResult)>,
}

impl PreflightSchedule {
    pub fn newest(&self, now: MonoMs) -> Option<PreflightResult> {
        let (ended, examined) = self.newest.as_ref()?;
        Some(PreflightResult { age_ms: now.since_ms(*ended), ..examined.clone() })
    }

    /// Called when the tenure has ended. The next leader starts a new preflight check.
    pub fn end_tenure(&mut self) {
        (self.due, self.again, self.newest) = (None, None, None);
    }

    /// Whether a preflight check is due. One that would only find a silent node again is not repeated.
    pub fn is_due(&mut self, hears_all: impl FnOnce() -> bool, now: MonoMs) -> bool {
        let is_repeated = self.again.is_some_and(|at| now >= at) && hears_all();
        (now >= *self.due.get_or_insert(now.plus_ms(FIRST_MS)) || is_repeated) && !self.under_way
    }

    pub fn put_off(&mut self, now: MonoMs) {
        (self.due, self.again) = (Some(now.plus_ms(PUT_OFF_MS)), None);
    }

    /// Registers a client that asks for a preflight check, which may be during an outage. Returns true if a preflight check must start.
    pub fn ask(&mut self, reply: Reply<PreflightResult>, now: MonoMs) -> bool {
        if self.waiting.len() >= WAITING_LIMIT {
            let why = format!("{WAITING_LIMIT} others wait for this preflight check already");
            answer(reply, Err(AskError::Unavailable(why)));
            return false;
        }
        match self.newest(now).filter(|newest| newest.age_ms < COUNTS_MS && !self.under_way) {
            Some(newest) => {
                answer(reply, Ok(newest));
                false
            }
            None => {
                self.waiting.push(reply);
                !self.under_way
            }
        }
    }

    /// A node that was only away, as in a restart, is no problem when it is back. Nor are the status checks that its instance failed
    /// meanwhile. The repeated examination finds what still holds.
    pub fn excuse_returned(&mut self, policy: &Policy, hears: impl Fn(NodeId) -> bool) {
        let Some((_, newest)) = self.newest.as_mut().filter(|_| !self.under_way) else { return };

        for node in self.unheard.extract_if(.., |node| hears(*node)) {
            let name = policy.node_name(node);
            let gateway = policy.gateway_of_node(node);
            newest.findings.retain(|Finding { alarm, .. }| match alarm.code {
                Code::NotExamined => alarm.subject != name,
                Code::InstanceImpaired => gateway.is_none_or(|gateway| alarm.subject != gateway.id.as_str()),
                _ => true,
            });
        }
    }

    /// `nodes` says for each whether it is heard.
    pub fn begin(&mut self, nodes: &[(NodeId, bool)], now: MonoMs) {
        self.under_way = true;
        self.unheard = nodes.iter().filter(|(_, is_heard)| !is_heard).map(|(node, _)| *node).collect();
        self.due = Some(now.plus_ms(EVERY_MS));
    }

    /// Takes the result of a preflight check. It is kept only if this node still leads.
    pub fn ended(&mut self, examined: PreflightResult, state: &ClusterState, leads: bool, now: MonoMs) {
        self.under_way = false;
        let shown = examined.clone().for_state(state);
        self.log(&shown);
        for reply in std::mem::take(&mut self.waiting) {
            answer(reply, Ok(examined.clone()));
        }
        if leads {
            let may_pass = shown.alarms().any(|alarm| alarm.code.urgency() > Severity::Info);
            self.again = may_pass.then(|| now.plus_ms(AGAIN_MS));
            self.newest = Some((now, examined));
        }
    }

    /// Logs the findings that are new since the last preflight check and are more than information.
    fn log(&self, examined: &PreflightResult) {
        let known = self.newest.as_ref().map(|(_, newest)| &newest.findings);
        let is_news = |finding: &&Finding| {
            finding.alarm.code.urgency() > Severity::Info
                && known.is_none_or(|known| !known.contains(finding))
        };
        let (nodes, findings) = (examined.nodes.len(), examined.findings.len());
        tracing::info!(nodes, findings, "the cluster was checked");
        for Finding { alarm, said_by } in examined.findings.iter().filter(is_news) {
            tracing::warn!(code = alarm.code.name(), said_by = %said_by.join(", "), "{alarm}");
        }
    }
}

/// Combines the findings of all nodes. `own` are the findings of this leader, `seen` its alarms.
pub(crate) fn gather(
    policy: &Policy,
    found: Vec<(NodeId, Found)>,
    me: String,
    mut own: Vec<Alarm>,
    seen: Vec<Alarm>,
) -> PreflightResult {
    let (mut nodes, mut said) = (Vec::new(), Vec::new());
    for (node, alarms) in found {
        let name = policy.node_name(node);
        match alarms {
            Ok(mut alarms) => {
                own.extend(shorten(&name, &mut alarms));
                nodes.push(name.clone());
                said.push((name, alarms));
            }
            Err(why) => own.push(Alarm::new(Code::NotExamined, name, why)),
        }
    }
    said.push((me.clone(), own));
    PreflightResult { age_ms: 0, nodes, findings: doctor::gather(said, (me, seen)) }
}

/// Keeps the most urgent findings of a node, and says how many were left out.
fn shorten(node: &str, alarms: &mut Vec<Alarm>) -> Option<Alarm> {
    health::sort(alarms);
    let left_out = alarms.len().checked_sub(FINDINGS_LIMIT).filter(|left_out| *left_out > 0)?;
    alarms.truncate(FINDINGS_LIMIT);
    let detail = format!("{left_out} more findings are left out");
    Some(Alarm::new(Code::NotExamined, node, detail).with_remedy("mend the others first; then check again"))
}
