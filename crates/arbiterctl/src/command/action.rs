//! Commands that an operator must confirm: they describe the change, ask, send it, and wait for the result.

use super::{preview, trials};
use crate::cli::ChangeArgs;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::session::{Session, request_id};
use arbiter_proto::v1::operate_request::Operation;
use arbiter_proto::v1::{GatewayStatus, MemberStatus, PathStatus, Pause, RouteStatus, StatusReply, Written};
use std::time::Duration;

/// A change that is ready to be confirmed and sent.
pub(super) struct Action {
    /// The command: `drain`.
    pub command: &'static str,
    /// The command with its arguments: `drain strongswan-1`.
    pub name: String,
    /// The change in words: one line that begins with a verb. The leader says what would follow.
    pub does: String,
    /// What the operator can do next.
    pub then: String,
    pub operation: Operation,
    /// What `--wait` waits for.
    pub goal: Option<Goal>,
}

/// Describes what is not done yet; `None` when all is done. The number is the log index of the command.
pub(super) type Pending = dyn Fn(&StatusReply, u64) -> Option<String>;

/// Says what rules the result out for this long. It gets each status in turn.
pub(super) type Obstacle = dyn FnMut(&StatusReply, Duration) -> Option<Setback>;

/// Why it is of no use to wait longer.
pub(super) enum Setback {
    /// Nothing moves until somebody acts.
    Held(String),
    /// The cluster has tried the change, and has taken it back.
    Undone(String),
}

impl Setback {
    fn failure(self, name: &str, index: u64, pending: &str) -> Failure {
        let (exit, why) = match self {
            Self::Held(why) => (Exit::Unknown, format!("can't finish now: {pending}{why}")),
            Self::Undone(why) => (Exit::Failed, format!("has failed: {why}")),
        };
        Failure::new(exit, format!("`{name}` is committed at log index {index}, but {why}"))
    }
}

/// The result that a command waits for, as `status` shows it.
pub(super) struct Goal {
    pub pending: Box<Pending>,
    pub obstacle: Box<Obstacle>,
    /// The message when all is done.
    pub says: String,
    /// The hint if the time runs out.
    pub hint: String,
}

impl Action {
    /// Commits the change, and waits if there is a goal. A dry run only asks the leader what would follow.
    pub async fn run(self, change: ChangeArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
        if change.dry_run {
            return preview::operation(self.command, &self.name, self.does, self.operation, session).await;
        }
        let (index, mut view) = self.commit(change.yes, session).await?;
        match self.goal {
            None => view.says.push(self.then),
            Some(goal) => {
                view.says.extend(goal.wait(&self.name, index, session).await?);
                view.reached = Some(true);
            }
        }
        session.show(&view)?;
        Ok(Exit::Ok)
    }

    /// Asks for confirmation unless `--yes` was given, and sends the change. Returns its log index and the result to show.
    pub async fn commit(&self, yes: bool, session: &mut Session<'_, '_>) -> Result<(u64, Written), Failure> {
        let mut cautions = Vec::new();
        if !yes {
            preview::confirm(self.command, &self.name, &self.does, &self.operation, session).await?;
        } else if matches!(
            self.operation,
            Operation::Pin(_) | Operation::Switchover(_) | Operation::Drain(_) | Operation::DrainFor(_)
        ) {
            // These can part a route from its answers for long, or leave other routes behind.
            cautions = preview::caution(self.command, &self.name, &self.operation, session).await;
        }

        let reply = session.operate(&self.name, &request_id()?, self.operation.clone()).await?;
        let view = Written {
            answered: reply.answered,
            command: self.command.to_owned(),
            index: Some(reply.index),
            says: [vec![format!("committed at log index {}: {}", reply.index, self.does)], cautions].concat(),
            ..Written::default()
        };
        Ok((reply.index, view))
    }
}

impl Goal {
    /// Polls the status until all is done. Returns the lines that say so.
    pub async fn wait(
        mut self,
        name: &str,
        index: u64,
        session: &mut Session<'_, '_>,
    ) -> Result<Vec<String>, Failure> {
        let mut pending = "no leader has answered".to_owned();
        let mut still = String::new();
        let mut moves_from = index;
        loop {
            match session.status(name).await {
                Ok(status) => {
                    // A command that is repeated waits for the trials of the first one.
                    moves_from =
                        trials::first_open(&status).map_or(moves_from, |first| first.min(moves_from));
                    match (self.pending)(&status, index) {
                        None => return Ok(trials::kept(&status, moves_from).chain([self.says]).collect()),
                        Some(words) => pending = words,
                    }

                    still = why_nothing_moves(&status);
                    if let Some(setback) = (self.obstacle)(&status, session.left()) {
                        return Err(setback.failure(name, index, &pending).hint(self.hint));
                    }
                }
                // During an election there may be no answer. That is no reason to give up early.
                Err(failure) if failure.exit == Exit::NoQuorum => {
                    still = "; the nodes that answer have no majority, so their views are stale".to_owned();
                }
                Err(_) => {}
            }

            if !session.next_poll().await {
                let within = session.timeout();
                let what = format!(
                    "`{name}` is committed at log index {index}, but not finished within {within}: \
                     {pending}; it may still finish{still}"
                );
                return Err(Failure::new(Exit::Unknown, what).hint(self.hint));
            }
        }
    }
}

/// A note if nothing will move within this time: the cluster is paused for longer, or only observes.
pub(super) fn no_moves(status: &StatusReply, within: Duration) -> Option<String> {
    let is_longer = |pause: &Pause| pause.left_ms.is_none_or(|left| Duration::from_millis(left) > within);
    let is_held = status.pause.as_ref().is_some_and(is_longer) || status.mode == "observe";
    is_held.then(|| why_nothing_moves(status))
}

/// A note if each of these paths is on a drained gateway. No route moves there while its own path works.
pub(super) fn all_drained<'a>(
    status: &StatusReply,
    paths: impl Iterator<Item = &'a PathStatus>,
) -> Option<String> {
    let drained =
        |path: &PathStatus| status.gateways.iter().find(|it| it.id == path.gateway && !it.drained.is_empty());
    let gateways: Vec<_> = paths.map(drained).collect::<Option<_>>()?;
    let GatewayStatus { id, drained, .. } = gateways.first()?;
    Some(format!("; {id} is drained ({drained}). `arbiterctl undrain {id}` ends that"))
}

/// A note that nothing moves now, and why; empty if routes can move.
pub(super) fn why_nothing_moves(status: &StatusReply) -> String {
    if status.held.is_empty() { String::new() } else { format!("; nothing moves now: {}", status.held) }
}

/// Finds a route by its name, or by the id of its route table if no other route is in that table.
pub(super) fn route<'a>(status: &'a StatusReply, name: &str) -> Result<&'a RouteStatus, Failure> {
    named("route", name, &status.routes, |route| &route.id, |route| route.table == name)
}

/// Finds a gateway by its name, or by the id of its instance or interface.
pub(super) fn gateway<'a>(status: &'a StatusReply, name: &str) -> Result<&'a GatewayStatus, Failure> {
    let has_it =
        |gateway: &GatewayStatus| [&gateway.instance, &gateway.interface].into_iter().any(|id| id == name);
    named("gateway", name, &status.gateways, |gateway| &gateway.id, has_it)
}

/// Finds a node by its name, or by the id of its instance.
pub(super) fn node<'a>(status: &'a StatusReply, name: &str) -> Result<&'a MemberStatus, Failure> {
    named("node", name, &status.members, |node| &node.name, |node| node.instance == name)
}

/// Finds an item by its name, else by an EC2 id that only this item has.
fn named<'a, T>(
    kind: &str,
    name: &str,
    all: &'a [T],
    name_of: fn(&T) -> &String,
    has_id: impl Fn(&T) -> bool,
) -> Result<&'a T, Failure> {
    if let Some(found) = all.iter().find(|it| name_of(it) == name) {
        return Ok(found);
    }
    let having: Vec<&T> = all.iter().filter(|it| has_id(it)).collect();
    match having.as_slice() {
        [] => Err(unknown(kind, name, all.iter().map(|it| name_of(it).as_str()))),
        [only] => Ok(only),
        several => {
            let names: Vec<&str> = several.iter().map(|it| name_of(it).as_str()).collect();
            let what = format!("`{name}` matches {} {kind}s; nothing was changed", names.len());
            Err(Failure::new(Exit::Failed, what).hint(format!("use one of these: {}", names.join(", "))))
        }
    }
}

/// Finds a path of the route by its name, or by its gateway or target if only one path has it. The error lists the paths
/// of the route.
pub(super) fn path<'a>(route: &'a RouteStatus, name: &str) -> Result<&'a PathStatus, Failure> {
    if let Some(path) = route.paths.iter().find(|path| path.id == name) {
        return Ok(path);
    }
    let leads_there = |path: &&PathStatus| path.gateway == name || path.target == name;
    if let [only] = route.paths.iter().filter(leads_there).collect::<Vec<_>>()[..] {
        return Ok(only);
    }
    let known: Vec<&str> = route.paths.iter().map(|path| path.id.as_str()).collect();
    let what = format!("{} has no path `{name}`; nothing was changed", route.id);
    let suggestion = arbiter_core::policy::suggestion(name, known.iter().copied());
    let all = format!("its paths are {}", known.join(", "));
    Err(Failure::new(Exit::Failed, what).hint(suggestion).hint(all))
}

/// The error for an unknown name. It suggests the most similar name in the policy.
pub(super) fn unknown<'a>(
    kind: &str,
    name: &str,
    known: impl IntoIterator<Item = &'a str, IntoIter: Clone>,
) -> Failure {
    Failure::new(Exit::Failed, format!("there is no {kind} `{name}`; nothing was changed"))
        .hint(arbiter_core::policy::suggestion(name, known))
}
