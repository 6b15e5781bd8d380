//! The commands that read or change the access list: `access`, `member invite` and `pki keep`.

use super::action::unknown;
use super::{access_list, preview};
use crate::cli::{AcceptArgs, AccessCommand, GrantArgs, InviteArgs, Output, RevokeArgs, TokenArgs};
use crate::client::{Admin, Kind, endpoints};
use crate::exit::Exit;
use crate::failure::Failure;
use crate::session::Session;
use arbiter_access::context::NewContext;
use arbiter_access::{RedeemError, Token, redeem};
use arbiter_core::access::Grantee;
use arbiter_core::ids::NodeId;
use arbiter_core::time::{UnixMs, Utc};
use arbiter_proto::v1::change_access_request::Change;
use arbiter_proto::v1::{self, AccessReply, NewToken, preview_request};
use std::net::SocketAddr;

pub(crate) async fn run(
    command: &AccessCommand,
    endpoints: &[String],
    session: &mut Session<'_, '_>,
) -> Result<Exit, Failure> {
    match command {
        AccessCommand::List => access_list::show(session).await,
        AccessCommand::Grant(args) => grant(args, session).await,
        AccessCommand::Accept(args) => accept(args, endpoints, session).await,
        AccessCommand::Revoke(args) => revoke(args, session).await,
        AccessCommand::Confirm { names } => confirm(names, session).await,
    }
}

pub(super) async fn list(name: &str, session: &mut Session<'_, '_>) -> Result<AccessReply, Failure> {
    access_list::read(name, session).await.map(|view| view.list)
}

pub(super) async fn change(
    name: &str,
    change: Change,
    session: &mut Session<'_, '_>,
) -> Result<AccessReply, Failure> {
    let request = v1::ChangeAccessRequest { by: session.by().to_owned(), change: Some(change) };
    let send = async |admin: &mut Admin, request| admin.change_access(request).await;
    session.call(name, Kind::WriteOnce, request, send).await
}

async fn grant(args: &GrantArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let name = "access grant";
    let grantee = Grantee::Person { name: args.name.clone(), role: args.role };
    let token = new_token(&list(name, session).await?, grantee, &args.name, args.token)?;

    let next =
        format!("{} runs `arbiterctl access accept`, and gets the role `{}`", args.name, args.role.name());
    invite(name, &token, &next, session).await
}

pub(super) async fn invite_node(args: &InviteArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let name = "member invite";
    let list = list(name, session).await?;
    let node = list.nodes.iter().find(|node| node.name == args.node);
    let node =
        node.ok_or_else(|| unknown("node", &args.node, list.nodes.iter().map(|node| node.name.as_str())))?;

    let mut token = new_token(&list, Grantee::Node(NodeId(node.id)), &node.name, args.token)?;
    token.nodes.retain(|address| *address != node.address);
    token.host = node.address.parse::<SocketAddr>().ok().map(|address| address.ip());

    let mut next = format!("run `sudo arbiterd join` on {}", node.name);
    if !node.certificate.is_empty() {
        next += ". That ends the key and the disk of its old host";
    }
    invite(name, &token, &next, session).await
}

/// It expires by the clock of the nodes.
fn new_token(list: &AccessReply, grantee: Grantee, name: &str, args: TokenArgs) -> Result<Token, Failure> {
    let addresses = list.nodes.iter().map(|node| node.address.clone()).filter(|address| !address.is_empty());
    let expires = UnixMs(list.wall_ms).plus_ms(args.valid_ms);
    Token::new(&list.cluster, grantee, name, addresses.collect(), expires).map_err(Failure::of)
}

async fn invite(
    name: &str,
    token: &Token,
    next: &str,
    session: &mut Session<'_, '_>,
) -> Result<Exit, Failure> {
    let (invitation, identity) = (token.invitation(session.by()), token.identity().to_string());
    let invite = v1::Invite {
        identity: identity.clone(),
        token_id: invitation.id.0,
        proof_key: invitation.proof_key.0,
        expires_wall_ms: token.expires.0,
    };
    change(name, Change::Invite(invite), session).await?;

    let shown = NewToken { identity, expires_wall_ms: token.expires.0, token: token.to_string() };
    session.show_unbroken(&shown)?;
    session.progress(&format!(
        "This token is a secret, good for one use until {}. Next: {next}",
        Utc(token.expires.0)
    ));
    Ok(Exit::Ok)
}

async fn accept(args: &AcceptArgs, named: &[String], session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let mut token: Token = session.read_secret("the token")?.parse().map_err(Failure::of)?;
    let Grantee::Person { role, .. } = token.grantee else {
        return Err(Failure::of(format!("this token is for the node {}", token.name))
            .hint("run `sudo arbiterd join` on its host"));
    };
    if !named.is_empty() {
        token.nodes = endpoints::choose(named, None, None)?;
    }

    let name = args.name.as_ref().unwrap_or(&token.cluster);
    let context = NewContext::prepare(&session.environment().contexts, name, &token).map_err(Failure::of)?;
    let certificate = context.folder.make_key(&token).map_err(Failure::of)?;

    let welcome = redeem(&token, &certificate, None, session.left(), |why| {
        session.progress(&format!("waiting: {why}"))
    })
    .await;
    let welcome = welcome.map_err(|error| match error {
        RedeemError::Refused(why) => {
            Failure::of(why).hint(format!("ask an admin for a new one: `{}`", token.renewal()))
        }
        RedeemError::Unanswered(why) => Failure::of(why)
            .hint("run the command again with the same token, from a host that reaches the nodes"),
    })?;

    context.folder.keep_token(&token).map_err(Failure::of)?;
    context.folder.store(&welcome, false).map_err(Failure::of)?;
    let has_role = format!("{} has the role `{}` in the cluster {}", token.name, role.name(), token.cluster);
    session.say("access accept", vec![has_role, context.write().map_err(Failure::of)?])
}

async fn revoke(args: &RevokeArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let (name, person) = ("access revoke", &args.name);
    let before = list(name, session).await?;
    let is_known = before.people.iter().any(|it| it.name == *person);
    if !is_known && before.nodes.iter().any(|node| node.name == args.name) {
        return revoke_node(args, session).await;
    }
    if !is_known && !before.has_authority && before.serial > 0 {
        return Err(unknown("person", person, before.people.iter().map(|it| it.name.as_str())));
    }
    if args.dry_run {
        return Err(Failure::new(Exit::Usage, "`--dry-run` is only for a node; nothing was changed"));
    }
    if !args.yes {
        session.confirm_on_terminal(&format!("take the access of {person} away"))?;
    }

    change(name, Change::Revoke(person.clone()), session).await?;
    let mut says = vec![format!("{person} has no access any more")];
    if before.has_authority {
        says.push(format!("all present certificates with exactly the name `{person}` are refused. One that is issued later is accepted"));
    }
    session.say(name, says)
}

async fn revoke_node(args: &RevokeArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let name = "access revoke";
    let node = &args.name;
    let does = format!(
        "end all trust in the node {node}: it does not vote, and gets no traffic, until it is replaced"
    );

    let asked = preview_request::Change::RevokeNode(node.clone());
    let previewed = preview::ask(name, name, does.clone(), asked, session).await;
    if args.dry_run {
        let view = previewed?;
        session.show(&view)?;
        return Ok(preview::exit(&view));
    }

    // A revocation is urgent, and does not depend on a preview. If it is refused, the change itself says why.
    session.reset_deadline();
    let effects = previewed.map(effects_on_traffic).unwrap_or_default();
    for effect in &effects {
        session.progress(effect);
    }
    if !args.yes {
        session.confirm_on_terminal(&does)?;
    }

    let after = change(name, Change::RevokeNode(node.clone()), session).await?;
    let way_back = if after.has_authority {
        format!(
            "issue a new certificate in five minutes or later, and run `arbiterctl member replace {node}`"
        )
    } else {
        format!("`arbiterctl member invite {node}`")
    };
    let mut says = vec![
        format!(
            "the key and the disk of {node} are revoked, and so are the unused tokens that root has made there"
        ),
        "its instance still has its role in AWS, and any tunnels to the site: terminate it".to_owned(),
        "check `arbiterctl history` for people whom it has let in, and change the secrets of receivers"
            .to_owned(),
        format!("for a new host: {way_back}"),
    ];
    if matches!(session.output(), Output::Json) {
        says.extend(effects);
    }
    session.say(name, says)
}

fn effects_on_traffic(view: v1::PreviewReply) -> Vec<String> {
    let moves = view.follows.iter().map(|step| format!("this moves {}", step.action));
    moves.chain(view.cautions.iter().map(|caution| format!("caution: {caution}"))).collect()
}

async fn confirm(names: &[String], session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let name = "access confirm";
    let after = change(name, Change::Confirm(v1::Confirm { names: names.to_vec() }), session).await?;

    let mut says = vec![format!("confirmed: {}", names.join(", "))];
    for node in after.nodes.iter().filter(|node| names.contains(&node.name)) {
        says.push(format!("next: an admin runs `arbiterctl member replace {}`", node.name));
    }

    let people = after.people.iter().filter(|person| person.unconfirmed).map(|person| person.name.as_str());
    let nodes = after.nodes.iter().filter(|node| node.unconfirmed).map(|node| node.name.as_str());
    let unconfirmed: Vec<&str> = people.chain(nodes).collect();
    if !unconfirmed.is_empty() {
        says.push(format!("still refused: {}", unconfirmed.join(", ")));
    }
    session.say(name, says)
}

/// Each node reports its certificate by itself.
pub(super) async fn keep_nodes(session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let name = "pki keep";
    let mut now = change(name, Change::KeepNodes(v1::KeepNodes {}), session).await?;
    loop {
        let missing: Vec<&str> =
            now.nodes.iter().filter(|it| it.certificate.is_empty()).map(|it| it.name.as_str()).collect();
        if missing.is_empty() {
            return session.say(
                name,
                vec!["the cluster accepts the certificates of all its nodes at any date".to_owned()],
            );
        }
        if !session.next_poll().await {
            let what = format!(
                "`{name}` is committed, but these nodes have not reported their certificates: {}",
                missing.join(", ")
            );
            return Err(Failure::new(Exit::Unknown, what)
                .hint("each does so when it runs with a valid certificate from `arbiterctl pki`; `arbiterctl access list` shows it"));
        }
        match list(name, session).await {
            // An election is no reason to give up.
            Err(failure) if failure.exit == Exit::NoQuorum => {}
            read => now = read?,
        }
    }
}
