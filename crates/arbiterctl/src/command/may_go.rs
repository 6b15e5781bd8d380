//! `may-go NODE`: gets the permission for a node to go down, and gives it back.

use super::action::{Goal, Setback, node};
use super::moved::until_unused;
use super::preview;
use crate::cli::MayGoArgs;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::session::{Session, refused, request_id};
use arbiter_core::time::HumanMs;
use arbiter_proto::v1::operate_request::Operation;
use arbiter_proto::v1::{self, OperateReply, StatusReply, Written};
use std::cell::Cell;
use std::time::Duration;
use tokio::time::Instant;

const COMMAND: &str = "may-go";

/// The gateway tells its router when its routes leave. The site then gets this long to send its answers another way.
const SITE_FOLLOWS: Duration = Duration::from_secs(3);

/// The time between two questions whether the node may go. The leader makes a plan for each.
const ASK_EVERY: Duration = Duration::from_secs(1);

/// What the last question is given for its answer.
const ANSWER_WITHIN: Duration = Duration::from_secs(1);

/// A wait shows what it waits for at most so often. The words contain times, so they change with every answer.
const TELL_EVERY: Duration = Duration::from_secs(15);

pub(crate) async fn run(args: &MayGoArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let name = format!("{COMMAND} {}{}", args.node, if args.done { " --done" } else { "" });
    let mut wait = Wait { name: &name, is_wanted: args.wait, told: None, cautions: Vec::new() };
    let status = wait.for_cluster(session).await?;
    let member = node(&status, &args.node)?;
    let (id, node) = (&member.name, member.id);
    let owner = args.owner.clone().unwrap_or_default();
    let back = Operation::Back(v1::Back { node, owner: owner.clone(), force: args.force });
    let (operation, does, goal) = if args.done {
        (back.clone(), format!("end the permission of {id} to go"), None)
    } else {
        let MayGoArgs { ref reason, for_ms, new_disk, .. } = *args;
        let does = format!("let {id} go ({reason}), and no other node for up to {}", HumanMs(for_ms));
        (
            Operation::MayGo(v1::MayGo { node, reason: reason.clone(), for_ms, new_disk, owner }),
            does,
            Some(until_free(&status, id, args.owner.as_deref())),
        )
    };
    match args.change {
        change if change.dry_run => {
            return preview::operation(COMMAND, &name, does, operation, session).await;
        }
        change if change.yes => {}
        // A refusal now is no reason to give up.
        _ if args.wait => session.confirm(&does)?,
        _ => preview::confirm(COMMAND, &name, &does, &operation, session).await?,
    }
    let reply = wait.for_commit(&operation, session).await?;
    let mut says = vec![format!("committed at log index {}: {does}", reply.index)];
    says.append(&mut wait.cautions);
    match goal {
        Some(goal) => match goal.wait(&name, reply.index, session).await {
            // A job that only extends its permission may be at work already.
            Err(failure) if failure.exit == Exit::Failed && member.may_go_ms.is_none() => {
                return Err(given_back(&name, back, failure, session).await);
            }
            result => says.extend(result?),
        },
        None if args.wait => says.push(wait.until_whole(reply.index, session).await?),
        None => {}
    }
    let (command, index, reached) =
        (COMMAND.to_owned(), Some(reply.index), (args.wait || !args.done).then_some(true));
    session.show(&Written {
        answered: reply.answered,
        command,
        index,
        says,
        reached,
        ..Written::default()
    })?;
    Ok(Exit::Ok)
}

/// Nobody may be watching the job, so the routes must not stay away for the whole time.
async fn given_back(name: &str, back: Operation, failure: Failure, session: &mut Session<'_, '_>) -> Failure {
    let given = async { session.operate(name, &request_id()?, back).await };
    match given.await {
        Ok(_) => Failure::new(failure.exit, failure.what)
            .hint("the node must not go. Its permission has ended, and its routes may return"),
        Err(error) => failure.hint(error.what),
    }
}

/// What `--wait` does. It also outlasts a time without a leader, and the boot of the node that it asks.
struct Wait<'a> {
    name: &'a str,
    is_wanted: bool,
    told: Option<Instant>,
    /// Those of the accepted command that were not shown.
    cautions: Vec<String>,
}

impl Wait<'_> {
    async fn for_cluster(&mut self, session: &mut Session<'_, '_>) -> Result<StatusReply, Failure> {
        loop {
            match session.status(self.name).await {
                Ok(status) => return Ok(status),
                Err(failure) => self.after(failure, session).await?,
            }
        }
    }

    async fn for_commit(
        &mut self,
        operation: &Operation,
        session: &mut Session<'_, '_>,
    ) -> Result<OperateReply, Failure> {
        loop {
            let failure = match self.offer(operation, session).await {
                Ok(reply) if reply.accepted => return Ok(reply),
                Ok(reply) => refused(self.name, &reply.refusal),
                // Both operations do no harm if they are made twice.
                Err(failure) if matches!(failure.exit, Exit::NoQuorum | Exit::Unknown) => failure,
                Err(failure) => return Err(failure),
            };
            self.after(failure, session).await?;
        }
    }

    /// Asks before it sends, because the log also stores a command that is refused.
    async fn offer(
        &mut self,
        operation: &Operation,
        session: &mut Session<'_, '_>,
    ) -> Result<OperateReply, Failure> {
        let change = preview::change(operation.clone(), session);
        let preview = preview::ask(COMMAND, self.name, String::new(), change, session).await?;
        if !preview.accepted {
            return Ok(OperateReply { refusal: preview.refusal, ..OperateReply::default() });
        }
        self.cautions = preview::show_cautions(&preview.cautions, session);
        session.offer(self.name, &request_id()?, operation.clone()).await
    }

    async fn until_whole(&mut self, index: u64, session: &mut Session<'_, '_>) -> Result<String, Failure> {
        loop {
            let status = self.for_cluster(session).await?;
            let missing = if status.missing.is_empty() {
                unconfirmed(&status, index, None)
            } else {
                Some(status.missing.join("; "))
            };
            let Some(missing) = missing else {
                return Ok(
                    "the cluster is whole: every voter works, and every path can take traffic".to_owned()
                );
            };
            let failure = Failure::new(
                Exit::Unknown,
                format!("the permission has ended, but the cluster is not whole: {missing}"),
            );
            self.after(
                failure.hint("begin no work on another node; `arbiterctl status` shows the remedies"),
                session,
            )
            .await?;
        }
    }

    /// Waits for the next attempt, if there is to be one.
    async fn after(&mut self, failure: Failure, session: &mut Session<'_, '_>) -> Result<(), Failure> {
        if !self.is_wanted {
            return Err(failure);
        }
        // The last attempt needs time for its answer.
        let rest = session.left().saturating_sub(ANSWER_WITHIN).min(ASK_EVERY);
        if rest.is_zero() {
            let what = format!("gave up after {}: {}", session.timeout(), failure.what);
            return Err(Failure { exit: Exit::Unknown, what, ..failure });
        }
        if self.told.is_none_or(|at| at.elapsed() >= TELL_EVERY) {
            self.told = Some(Instant::now());
            session.progress(&format!("waiting: {}", failure.what));
        }
        tokio::time::sleep(rest).await;
        Ok(())
    }
}

/// A voter that has not reported since the log entry `index`. One that has just died still counts as heard for a moment.
fn unconfirmed(status: &StatusReply, index: u64, except: Option<&str>) -> Option<String> {
    let mut followers =
        status.members.iter().filter(|it| it.role == "follower" && Some(it.name.as_str()) != except);
    followers
        .find(|it| !it.fresh || it.applied < index)
        .map(|it| format!("no confirmation yet from {}", it.name))
}

/// Whether the other voters that have reported since the log entry `index` are a majority.
fn has_majority_without(status: &StatusReply, index: u64, name: &str) -> bool {
    let others = status.members.iter().filter(|it| it.name != name && it.fresh);
    let confirmed = others.filter(|it| it.role == "leader" || it.role == "follower" && it.applied >= index);
    confirmed.count() >= status.quorum as usize
}

/// The node still has its permission, the other voters live, and no traffic has needed its gateway for a moment.
fn until_free(status: &StatusReply, name: &str, owner: Option<&str>) -> Goal {
    let owner = owner.map(|owner| format!(" --owner {owner:?}")).unwrap_or_default();
    let gateway = status.gateways.iter().find(|gateway| gateway.node == name);
    let (unused, mut stuck) =
        gateway.map(|it| until_unused(&it.id)).map(|goal| (goal.pending, goal.obstacle)).unzip();
    let id = name.to_owned();
    let has_lost_it = move |status: &StatusReply| {
        let has_it = node(status, &id).is_ok_and(|node| node.may_go_ms.is_some());
        (!has_it).then(|| format!("the permission of {id} has ended meanwhile"))
    };
    let (free_since, lost, id) = (Cell::new(None), has_lost_it.clone(), name.to_owned());
    let pending = move |status: &StatusReply, index| {
        let is_heard = node(status, &id).is_ok_and(|node| node.fresh);
        let unconfirmed = unconfirmed(status, index, Some(&id))
            .filter(|_| is_heard || !has_majority_without(status, index, &id));
        lost(status).or(unconfirmed).or_else(|| {
            let used = unused.as_ref()?(status, index);
            let since = free_since.take().unwrap_or_else(Instant::now);
            free_since.set(used.is_none().then_some(since));
            used.or_else(|| {
                (since.elapsed() < SITE_FOLLOWS).then(|| "the site may still answer through it".to_owned())
            })
        })
    };
    let obstacle = move |status: &StatusReply, within| {
        let lost = has_lost_it(status).map(Setback::Undone);
        // A pause or a drain does not matter once the routes are elsewhere.
        lost.or_else(|| stuck.as_mut()?(status, within).filter(|it| matches!(it, Setback::Undone(_))))
    };
    Goal {
        pending: Box::new(pending),
        obstacle: Box::new(obstacle),
        says: format!("{name} may go now. Afterwards: `arbiterctl {COMMAND} {name}{owner} --done --wait`"),
        hint: format!(
            "{name} must not go; `arbiterctl {COMMAND} {name}{owner} --done` gives the permission back"
        ),
    }
}
