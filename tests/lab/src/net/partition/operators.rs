//! Simulated operators: each sends one request at a time, to any node, and later withdraws the change that it made.

use super::recorder::Recorder;
use crate::history::{Answer, Asked, Invoke, Line, Return};
use crate::net::cluster;
use crate::net::lab::Lab;
use crate::people::ADMIN;
use crate::reference::{GATEWAYS, Node};
use arbiter_proto::v1::admin_client::AdminClient;
use arbiter_proto::v1::operate_request::Operation;
use arbiter_proto::v1::{
    Asking, Drain, OperateRequest, PauseCluster, Pin, Readmit, ResumeCluster, StatusRequest, Switchover,
    Undrain, Unpin,
};
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};
use tonic::Code;
use tonic::transport::Channel;

/// The number of operators that work at the same time.
const OPERATORS: usize = 3;
/// The timeout of a request.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The pause between two requests.
const PAUSE_MS: std::ops::Range<u64> = 100..900;
/// The percentage of requests that only read.
const READS_PERCENT: u32 = 60;
/// The timeout for withdrawing all changes at the end, and for readmitting a node.
const RETRY_FOR: Duration = Duration::from_secs(60);
const RETRY_EVERY: Duration = Duration::from_millis(200);

/// A person, with their connections to the nodes.
pub(super) struct Operator {
    name: String,
    clients: BTreeMap<Node, AdminClient<Channel>>,
}

impl Operator {
    /// The admin gives them a token.
    pub async fn let_in(lab: &Lab, name: String) -> anyhow::Result<Self> {
        lab.person(ADMIN)?.let_in(&name, &lab.person(&name)?).await?;
        Self::connect(lab, name)
    }

    fn admin(lab: &Lab) -> anyhow::Result<Self> {
        Self::connect(lab, ADMIN.to_owned())
    }

    fn connect(lab: &Lab, name: String) -> anyhow::Result<Self> {
        let credentials = lab.person(&name)?.credentials()?;
        let mut clients = BTreeMap::new();
        for node in lab.settings.nodes {
            clients.insert(*node, lab.watch.client_as(*node, &credentials, cluster::NAME)?);
        }
        Ok(Self { name, clients })
    }
}

/// The names of the people who work during a test, besides the admin.
pub(super) fn names() -> impl Iterator<Item = String> {
    (1..=OPERATORS).map(|number| format!("operator-{number}"))
}

/// Sends requests until the time is over.
pub(super) async fn work(
    recorder: &Recorder<'_>,
    operator: &Operator,
    mut rng: StdRng,
    until: Instant,
) -> anyhow::Result<()> {
    let mut withdrawal_due = None;
    while Instant::now() < until {
        let node = *recorder.lab.settings.nodes.choose(&mut rng).unwrap_or(&Node::Witness);
        let asked = if rng.random_range(0..100) < READS_PERCENT {
            Asked::Read
        } else {
            let (asked, then) = match withdrawal_due.take() {
                Some(withdrawal) => (withdrawal, None),
                None => random_request(&mut rng),
            };
            withdrawal_due = then;
            asked
        };
        ask(recorder, operator, node, &asked).await?;
        sleep(Duration::from_millis(rng.random_range(PAUSE_MS))).await;
    }
    Ok(())
}

/// A random change, and the request that withdraws it.
fn random_request(rng: &mut StdRng) -> (Asked, Option<Asked>) {
    let [home, other] = if rng.random() { [0, 1] } else { [1, 0] }.map(|i: usize| GATEWAYS[i]);
    let (route, path) = (home.route.to_owned(), other.tunnel.to_owned());
    match rng.random_range(0..5) {
        0 | 1 => (Asked::Pause, Some(Asked::Resume)),
        2 => (Asked::Pin { route: route.clone(), path }, Some(Asked::Unpin { route })),
        3 => (Asked::Switchover { route, path }, None),
        _ => {
            let gateway = home.node.to_string();
            (Asked::Drain { gateway: gateway.clone() }, Some(Asked::Undrain { gateway }))
        }
    }
}

/// Withdraws every change that may be in force, until each withdrawal has an answer.
pub(super) async fn withdraw(recorder: &Recorder<'_>) -> anyhow::Result<()> {
    let mut all = vec![Asked::Resume];
    for gateway in GATEWAYS {
        all.push(Asked::Unpin { route: gateway.route.to_owned() });
        all.push(Asked::Undrain { gateway: gateway.node.to_string() });
        // A switchover stays until its path is Down or somebody switches back.
        all.push(Asked::Switchover { route: gateway.route.to_owned(), path: gateway.tunnel.to_owned() });
    }
    let deadline = Instant::now() + RETRY_FOR;
    for asked in all {
        ask_until_answered(recorder, &asked, deadline).await?;
    }
    Ok(())
}

/// Readmits a node whose disk was lost.
pub(super) async fn readmit(recorder: &Recorder<'_>, node: Node) -> anyhow::Result<()> {
    let asked = Asked::Readmit { node: node.to_string() };
    let deadline = Instant::now() + RETRY_FOR;
    // A new leader refuses until it has heard the other voters.
    while let Answer::Refused { why } = ask_until_answered(recorder, &asked, deadline).await? {
        anyhow::ensure!(Instant::now() < deadline, "{asked:?} is still refused after {RETRY_FOR:?}: {why}");
        sleep(RETRY_EVERY).await;
    }
    Ok(())
}

/// Sends a request to one node after the other until the outcome is known.
async fn ask_until_answered(
    recorder: &Recorder<'_>,
    asked: &Asked,
    deadline: Instant,
) -> anyhow::Result<Answer> {
    let admin = Operator::admin(recorder.lab)?;
    for node in recorder.lab.settings.nodes.iter().copied().cycle() {
        let answer = ask(recorder, &admin, node, asked).await?;
        let Answer::Unknown { why } = &answer else { return Ok(answer) };
        anyhow::ensure!(Instant::now() < deadline, "{asked:?} has no answer after {RETRY_FOR:?}: {why}");
        sleep(RETRY_EVERY).await;
    }
    anyhow::bail!("there are no nodes")
}

/// Sends a request. Records it before, and the answer after.
async fn ask(recorder: &Recorder<'_>, who: &Operator, node: Node, asked: &Asked) -> anyhow::Result<Answer> {
    let id = recorder.next_request();
    let by = format!("{}-{id}", who.name);
    let invoke =
        Invoke { at_ms: recorder.now_ms(), id, by: by.clone(), node: node.to_string(), what: asked.clone() };
    recorder.write(&Line::Invoke(invoke))?;
    let answered = timeout(TIMEOUT, answer(recorder, who, node, &by, asked)).await;
    let answer = answered.unwrap_or_else(|_| Answer::Unknown { why: "no answer in time".to_owned() });
    recorder.write(&Line::Return(Return { at_ms: recorder.now_ms(), id, answer: answer.clone() }))?;
    Ok(answer)
}

async fn answer(recorder: &Recorder<'_>, who: &Operator, node: Node, by: &str, asked: &Asked) -> Answer {
    let Some(mut client) = who.clients.get(&node).cloned() else {
        return Answer::Refused { why: format!("there is no {node}") };
    };
    let asking = Some(Asking::default());
    let Some(operation) = operation(asked, by) else {
        return match client.status(StatusRequest { asking }).await {
            Ok(reply) => {
                let status = reply.into_inner();
                let answered = status.answered.unwrap_or_default();
                Answer::Seen {
                    linearizable: answered.linearizable,
                    applied: answered.applied,
                    paused: status.pause.is_some(),
                }
            }
            Err(status) => failed(&status),
        };
    };
    let request = OperateRequest {
        asking,
        request_id: format!("{by}-{}", recorder.lab.endpoint.started_wall_ms()),
        by: by.to_owned(),
        operation: Some(operation),
    };
    match client.operate(request).await {
        Ok(reply) => {
            let reply = reply.into_inner();
            if reply.accepted {
                Answer::Accepted { index: reply.index, quiet: reply.quiet }
            } else {
                Answer::Refused { why: reply.refusal }
            }
        }
        Err(status) => failed(&status),
    }
}

/// The answer for an error. A broken connection leaves the outcome unknown: the node may have done what it was asked.
fn failed(status: &tonic::Status) -> Answer {
    let why = format!("{:?}: {}", status.code(), status.message());
    match status.code() {
        Code::InvalidArgument | Code::NotFound | Code::FailedPrecondition => Answer::Refused { why },
        _ => Answer::Unknown { why },
    }
}

/// The operation of a request. `None` if it only reads. The reason tells the checks which request it was.
fn operation(asked: &Asked, request: &str) -> Option<Operation> {
    let reason = || request.to_owned();
    Some(match asked.clone() {
        Asked::Read => return None,
        Asked::Pause => Operation::Pause(PauseCluster { reason: reason(), for_ms: None }),
        Asked::Resume => Operation::Resume(ResumeCluster {}),
        Asked::Switchover { route, path } => {
            Operation::Switchover(Switchover { route, path, reason: reason() })
        }
        Asked::Pin { route, path } => Operation::Pin(Pin { route, path, reason: reason() }),
        Asked::Unpin { route } => Operation::Unpin(Unpin { route }),
        Asked::Drain { gateway } => Operation::Drain(Drain { gateway, reason: reason() }),
        Asked::Undrain { gateway } => Operation::Undrain(Undrain { gateway }),
        Asked::Readmit { node } => Operation::Readmit(Readmit { node }),
    })
}
