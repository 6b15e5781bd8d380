//! `policy show|diff|apply|history`.

use super::action::Goal;
use super::{file, preview};
use crate::cli::{ApplyArgs, DiffArgs, HistoryArgs, PolicyCommand, PolicyHistoryArgs};
use crate::client::{Admin, Kind};
use crate::difference;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::render;
use crate::session::{Session, request_id};
use arbiter_core::policy::Policy;
use arbiter_proto::v1::operate_request::Operation;
use arbiter_proto::v1::{self, Event, GetPolicyReply, MemberStatus, PolicyDiff, StatusReply, Written};
use arbiter_proto::words;
use std::path::Path;

/// Nodes accept messages of up to 4 MiB. A large policy has about 1 MiB.
const FILE_BYTES_MAX: u64 = 3 * 1024 * 1024;

pub(crate) async fn run(command: &PolicyCommand, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    match command {
        PolicyCommand::Show => {
            let view = in_force("policy show", session).await?;
            session.show(&view)?;
            Ok(session.exit_of(&view.answered))
        }
        PolicyCommand::Diff(args) => diff(args, session).await.map_err(with_diff_exit_code),
        PolicyCommand::Apply(args) => apply(args, session).await,
        PolicyCommand::Write(args) => super::policy_write::run(args, session),
        PolicyCommand::History(args) => history(args, session).await,
    }
}

/// The exit code 1 means only that there are differences.
fn with_diff_exit_code(failure: Failure) -> Failure {
    let exit = if failure.exit == Exit::Failed { Exit::Usage } else { failure.exit };
    Failure { exit, ..failure }
}

async fn diff(args: &DiffArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let file = File::read(&args.file)?;
    let view = file.against(in_force("policy diff", session).await?)?;
    session.show(&view)?;
    Ok(match session.exit_of(&view.answered) {
        // There are differences: the exit code 1, as with `diff(1)`.
        Exit::Ok if !view.same => Exit::Failed,
        exit => exit,
    })
}

async fn apply(args: &ApplyArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let (name, version) = ("policy apply", args.version);
    let file = File::read(&args.file)?;
    let view = file.against(in_force(name, session).await?)?;
    let current = view.policy_version;
    // The same command again, after a lost answer, is a success. A version without changes is not made.
    let nothing_to_do = view.same && (version == current || version == current.saturating_add(1));
    if !nothing_to_do && let Some(refused) = wrong_version(version, current) {
        return Err(refused);
    }
    if nothing_to_do {
        session.show(&view)?;
        return Ok(Exit::Ok);
    }
    let operation =
        Operation::ApplyPolicy(v1::ApplyPolicy { version, toml: file.text, ..Default::default() });
    let does = format!("apply {} as policy version {version}", view.file);
    if args.dry_run {
        let change = preview::change(operation, session);
        let answer = preview::ask(name, name, does, change, session).await?;
        let exit = preview::exit(&answer);
        session.show(&PolicyDiff { preview: Some(answer), ..view })?;
        return Ok(exit);
    }
    if !args.yes {
        if session.can_ask() {
            let page = render::changes(&view);
            let terminal = session.terminal();
            // If this can't be written, the question can't either, and says so.
            drop(terminal.err.write_all(page.text(terminal.colour_err).as_bytes()));
        }
        let count = words::counted(view.changes.len(), "change");
        session.confirm_on_terminal(&format!("{does}: {count}"))?;
    }
    let reply = session.operate(name, &request_id()?, operation).await?;
    let head = format!("committed at log index {}: policy version {version} ({}):", reply.index, view.file);
    let changes = view.changes.iter().flat_map(render::change_lines).map(|(_, line)| format!("  {line}"));
    let warnings = view.warnings.iter().flat_map(|warning| warning.lines()).map(str::to_owned);
    let mut view = Written {
        answered: reply.answered,
        command: name.to_owned(),
        index: Some(reply.index),
        says: std::iter::once(head).chain(changes).chain(warnings).collect(),
        ..Written::default()
    };
    if args.wait {
        view.says.extend(applied_everywhere(version).wait(name, reply.index, session).await?);
        view.reached = Some(true);
    }
    session.show(&view)?;
    Ok(Exit::Ok)
}

/// Every node of the cluster has applied this version.
fn applied_everywhere(version: u64) -> Goal {
    let pending = |status: &StatusReply, index: u64| {
        let behind =
            |member: &&MemberStatus| member.role != "outside" && (!member.fresh || member.applied < index);
        let behind: Vec<&str> =
            status.members.iter().filter(behind).map(|member| member.name.as_str()).collect();
        (!behind.is_empty()).then(|| format!("no confirmation yet from {}", behind.join(", ")))
    };
    Goal {
        pending: Box::new(pending),
        obstacle: Box::new(|_, _| None),
        says: format!("every node has applied policy version {version}"),
        hint: "`arbiterctl members` shows who is heard, and how far each node has applied the log".to_owned(),
    }
}

/// The nodes would refuse this version too. Here it is refused before anything is sent.
fn wrong_version(version: u64, current: u64) -> Option<Failure> {
    let next = current.saturating_add(1);
    (version != next).then(|| {
        let what = format!(
            "`policy apply --version {version}`: the active version is {current}, so the next one is {next}; \
             nothing was changed"
        );
        Failure::new(Exit::Failed, what)
            .hint("`arbiterctl policy history` shows who applied which version")
            .hint(format!("check `arbiterctl policy diff FILE` again, then use `--version {next}`"))
    })
}

async fn history(args: &PolicyHistoryArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let all = HistoryArgs { limit: super::history::EVENTS_KEPT, ..HistoryArgs::default() };
    let mut view = super::history::ask(&all, "policy history", session).await?;
    super::history::keep(&mut view, args.limit, makes_version);
    session.show(&view)?;
    Ok(session.exit_of(&view.answered))
}

fn makes_version(event: &Event) -> bool {
    matches!(event.kind.as_str(), "policy-applied" | "formed")
        || event.operation() == v1::OperationKind::ReplaceGateway
}

/// Reads the active policy.
pub(super) async fn in_force(name: &str, session: &mut Session<'_, '_>) -> Result<GetPolicyReply, Failure> {
    let request = v1::GetPolicyRequest { asking: session.asking(), with_previous: false };
    let send = async |admin: &mut Admin, request| admin.get_policy(request).await;
    session.call(name, Kind::Read, request, send).await
}

/// A policy file without errors.
pub(super) struct File {
    name: String,
    text: String,
    policy: Policy,
    warnings: Vec<String>,
}

impl File {
    /// An error lists all mistakes in the file with line and column, before any node is asked.
    fn read(path: &Path) -> Result<Self, Failure> {
        Self::of(path.display().to_string(), file::text(path, FILE_BYTES_MAX)?)
    }

    /// The same for a text. `name` stands for the file in messages.
    pub(super) fn of(name: String, text: String) -> Result<Self, Failure> {
        let (policy, warnings) =
            arbiter_config::parse_new_policy(Path::new(&name), &text).map_err(|refused| {
                Failure::new(Exit::Usage, refused.to_string()).hint("correct the file; nothing was changed")
            })?;
        let warnings = warnings.iter().map(ToString::to_string).collect();
        Ok(Self { name, text, policy, warnings })
    }

    /// Compares the file with the active policy.
    pub(super) fn against(&self, current: GetPolicyReply) -> Result<PolicyDiff, Failure> {
        if current.version == 0 {
            let what = "there is no policy, because the cluster is not formed yet; nothing was changed";
            return Err(Failure::new(Exit::NoQuorum, what).hint("`arbiterctl status` says what it waits for"));
        }
        let place = format!("policy version {}", current.version);
        let (old, _) = arbiter_config::parse_policy(Path::new(&place), &current.toml).map_err(|refused| {
            let what = format!("this arbiterctl can't read the active policy:\n{refused}");
            Failure::new(Exit::Failed, what).hint("use an arbiterctl of the same version as the nodes")
        })?;
        let changes = difference::between(&old, &self.policy.clone().completed_by(&old));
        Ok(PolicyDiff {
            answered: current.answered,
            policy_version: current.version,
            file: self.name.clone(),
            same: changes.is_empty(),
            changes,
            warnings: self.warnings.clone(),
            preview: None,
        })
    }
}
