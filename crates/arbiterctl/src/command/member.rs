//! `member list|add|promote|remove|replace`: the nodes of the cluster.

use super::action::{Action, unknown};
use super::{access, members};
use crate::cli::{AddArgs, MemberArgs, MemberCommand, ReplaceMemberArgs};
use crate::exit::Exit;
use crate::failure::Failure;
use crate::session::Session;
use arbiter_core::time::HumanMs;
use arbiter_proto::v1::operate_request::Operation;
use arbiter_proto::v1::{self, AccessReply, MemberStatus, StatusReply};

pub(crate) async fn run(command: &MemberCommand, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    match command {
        MemberCommand::List => members::run(session).await,
        MemberCommand::Add(args) => add(args, session).await,
        MemberCommand::Invite(args) => super::access::invite_node(args, session).await,
        MemberCommand::Promote(args) => promote(args, session).await,
        MemberCommand::Remove(args) => remove(args, session).await,
        MemberCommand::Replace(args) => replace(args, session).await,
    }
}

async fn add(args: &AddArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let AddArgs { node, id, address, change } = args;
    let action = Action {
        command: "member add",
        name: format!("member add {node}"),
        does: format!(
            "add {node} as node {id} at {address}: a learner, which gets the log and does not vote; the id \
             can never be used for another node"
        ),
        then: format!(
            "next: `arbiterctl member invite {node}`, or with a CA, start arbiterd there with a cluster.toml that lists all \
             nodes; when `arbiterctl \
             member list` shows a small LAG, run `arbiterctl member promote {node}`"
        ),
        operation: Operation::AddMember(v1::AddMember {
            node: node.clone(),
            id: *id,
            address: address.clone(),
        }),
        goal: None,
    };
    action.run(*change, session).await
}

async fn promote(args: &MemberArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let name = format!("member promote {}", args.node);
    let status = session.status(&name).await?;
    let member = member(&status, &args.node)?;
    let (node, id, role) = (&member.name, member.id, &member.role);
    let action = Action {
        command: "member promote",
        does: format!("make {node} (node {id}) a voter: its role is {role}"),
        then: "`arbiterctl status` shows the effect of the next failure".to_owned(),
        operation: Operation::PromoteMember(v1::PromoteMember { node: args.node.clone() }),
        goal: None,
        name,
    };
    action.run(args.change, session).await
}

async fn remove(args: &MemberArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let name = format!("member remove {}", args.node);
    let status = session.status(&name).await?;
    let member = member(&status, &args.node)?;
    let (node, id, role) = (&member.name, member.id, &member.role);
    let action = Action {
        command: "member remove",
        does: format!("remove {node} (node {id}) for good: its role is {role}"),
        then: format!(
            "next: stop arbiterd on {node}, and apply a policy without this node: `arbiterctl policy apply`"
        ),
        operation: Operation::RemoveMember(v1::RemoveMember { node: args.node.clone() }),
        goal: None,
        name,
    };
    action.run(args.change, session).await
}

async fn replace(args: &ReplaceMemberArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let ReplaceMemberArgs { member: args, address } = args;
    let name = format!("member replace {}", args.node);
    let status = session.status(&name).await?;
    let member = member(&status, &args.node)?;
    let heard = match member.report_age_ms {
        Some(age) if member.fresh => format!("CAUTION: it still reports, last time {} ago", HumanMs(age)),
        Some(age) => format!("its last report came {} ago", HumanMs(age)),
        None => "it does not report".to_owned(),
    };
    let node = &member.name;
    let operation = match address.clone() {
        Some(address) => Operation::ReadmitAt(v1::ReadmitAt { node: node.clone(), address }),
        None => Operation::Readmit(v1::Readmit { node: node.clone() }),
    };
    let at = address.as_ref().map(|address| format!(" at {address}")).unwrap_or_default();

    let action = Action {
        command: "member replace",
        does: format!("let {node} (node {}) join{at} with an empty disk, and vote again: {heard}", member.id),
        then: String::new(),
        operation,
        goal: None,
        name,
    };
    if args.change.dry_run {
        return action.run(args.change, session).await;
    }

    let (_, mut written) = action.commit(args.change.yes, session).await?;
    // The change is committed, so without the list the advice is only less exact.
    let list = access::list(&action.name, session).await.unwrap_or_default();
    written
        .says
        .push(format!("next: {}. `arbiterctl member list` shows when it votes", way_back(&list, node)));
    session.show(&written)?;
    Ok(Exit::Ok)
}

/// What brings a replaced node back. In a cluster without a CA, that depends on its key.
fn way_back(list: &AccessReply, node: &str) -> String {
    let start = format!("start arbiterd on {node} if it does not run");
    let uses_tokens = !list.has_authority && list.serial > 0;
    let Some(access) = list.nodes.iter().find(|access| access.name == node).filter(|_| uses_tokens) else {
        return start;
    };

    let invite = format!("`arbiterctl member invite {node}`");
    let token = match access.token_expires_wall_ms {
        Some(expires) if expires >= list.wall_ms => format!("its unused token, or a new one from {invite}"),
        _ => format!("a token from {invite}"),
    };
    if access.certificate.is_empty() {
        return format!("{node} has no key: run `sudo arbiterd join` there, with {token}");
    }
    format!("{start}. A new host lacks the key: run `sudo arbiterd join` there, with {token}")
}

/// Finds a node by its name or its id. A node that the policy does not name has only an id.
fn member<'a>(status: &'a StatusReply, name: &str) -> Result<&'a MemberStatus, Failure> {
    let names = || status.members.iter().map(|member| member.name.as_str());
    let is_it = |member: &&MemberStatus| member.name == name || member.id.to_string() == name;
    status.members.iter().find(is_it).ok_or_else(|| unknown("node", name, names()))
}
