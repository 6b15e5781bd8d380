//! `policy apply`, and the steps that all changes of the policy share: confirm, commit, and wait for the trial.

use super::action::{Goal, Setback};
use super::policy_file::{File, in_force};
use super::{preview, undoing};
use crate::cli::{ApplyArgs, PolicyChangeArgs};
use crate::exit::Exit;
use crate::export::Export;
use crate::failure::Failure;
use crate::render;
use crate::session::{Session, request_id};
use arbiter_proto::v1::operate_request::Operation;
use arbiter_proto::v1::{self, MemberStatus, PolicyDiff, PolicyEdit, StatusReply, Written};
use arbiter_proto::words;

/// The leader keeps no more of an origin.
const ORIGIN_CHARS_MAX: usize = 200;

/// The next version of the policy, ready to be sent.
pub(super) struct NextPolicy {
    pub command: &'static str,
    pub toml: String,
    /// Identifies the export from which it was made. Empty if there was none.
    pub origin: String,
    pub diff: PolicyDiff,
}

pub(super) async fn run(args: &ApplyArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let command = "policy apply";
    let file = File::read(&args.file)?;
    let active = in_force(command, session).await?;
    let last_edit = active.edit.clone();
    let diff = file.against(active)?;

    // The same command again, after a lost answer, is a success.
    let is_repeated = diff.same && args.version == diff.policy_version;
    if !is_repeated && let Some(refused) = wrong_version(args.version, diff.policy_version) {
        return Err(refused);
    }

    let mut origin = String::new();
    let mut cautions = Vec::new();
    if let Some(export) = Export::of(&file.text) {
        // Two people can export within one second, and one can copy a file.
        let name = args.file.file_name().unwrap_or_default().to_string_lossy();
        origin = format!("{} in {name}", export.line).chars().take(ORIGIN_CHARS_MAX).collect();
        if let Some(newer) = last_edit.filter(|edit| edit.version > export.version && edit.origin != origin) {
            if !diff.same && !args.change.force {
                return Err(outdated(&diff, &export, &newer));
            }
            cautions.extend(undoing::may_undo(&newer, &diff.changes));
        }
    } else if let Some(edit) = last_edit {
        if !args.change.force {
            undoing::require_receiver(&diff.file, &file.policy, &diff.changes)?;
        }
        cautions.extend(undoing::may_undo(&edit, &diff.changes));
    }

    NextPolicy { command, toml: file.text, origin, diff }.run(args.change, cautions, session).await
}

fn outdated(diff: &PolicyDiff, export: &Export<'_>, newer: &PolicyEdit) -> Failure {
    let PolicyEdit { version, by, .. } = newer;
    let lost = undoing::overwritten(&diff.changes)
        .map(|names| format!(" (it overwrites {names})"))
        .unwrap_or_default();
    let what = format!(
        "{} was made from version {}, and {by} has made version {version} since: this would undo that{lost}; nothing was changed",
        diff.file, export.version
    );
    Failure::new(Exit::Failed, what)
        .hint("make your change again with `arbiterctl policy edit`")
        .hint(format!("if `arbiterctl policy diff {}` shows what you want, delete the line `# policy version` in the file", diff.file))
}

impl NextPolicy {
    fn version(&self) -> u64 {
        self.diff.policy_version.saturating_add(1)
    }

    fn does(&self) -> String {
        format!("apply {} as policy version {}", self.diff.file, self.version())
    }

    pub fn operation(&self, force: bool) -> Operation {
        let (toml, origin) = (self.toml.clone(), self.origin.clone());
        Operation::ApplyPolicy(v1::ApplyPolicy { version: self.version(), toml, force, origin })
    }

    /// A version without changes is not made. `cautions` are those that only the caller knows.
    pub async fn run(
        self,
        how: PolicyChangeArgs,
        mut cautions: Vec<String>,
        session: &mut Session<'_, '_>,
    ) -> Result<Exit, Failure> {
        if self.diff.same {
            session.show(&self.diff)?;
            return Ok(Exit::Ok);
        }

        cautions.extend(undoing::cautions(&self.diff.changes));
        if how.dry_run {
            let change = preview::change(self.operation(how.force), session);
            let mut answer = preview::ask(self.command, self.command, self.does(), change, session).await?;
            answer.cautions.extend(cautions);
            let exit = preview::exit(&answer);
            session.show(&PolicyDiff { preview: Some(answer), ..self.diff })?;
            return Ok(exit);
        }

        let for_result = preview::show_cautions(&cautions, session);
        if !how.yes {
            self.confirm(session)?;
        }
        let mut written = self.commit(how, session).await?;
        written.says.extend(for_result);
        session.show(&written)?;
        Ok(Exit::Ok)
    }

    fn confirm(&self, session: &mut Session<'_, '_>) -> Result<(), Failure> {
        if session.can_ask() {
            let page = render::changes(&self.diff);
            let terminal = session.terminal();
            // If this can't be written, the question can't either, and says so.
            drop(terminal.err.write_all(page.text(terminal.colour_err).as_bytes()));
        }
        let count = words::counted(self.diff.changes.len(), "change");
        session.confirm_on_terminal(&format!("{}: {count}", self.does()))
    }

    pub async fn commit(
        &self,
        how: PolicyChangeArgs,
        session: &mut Session<'_, '_>,
    ) -> Result<Written, Failure> {
        let (name, version, diff) = (self.command, self.version(), &self.diff);
        let reply = session.operate(name, &request_id()?, self.operation(how.force)).await?;

        let head =
            format!("committed at log index {}: policy version {version} ({}):", reply.index, diff.file);
        let changes = diff.changes.iter().flat_map(render::change_lines).map(|(_, line)| format!("  {line}"));
        let warnings = diff.warnings.iter().flat_map(|warning| warning.lines()).map(str::to_owned);
        let mut written = Written {
            answered: reply.answered,
            command: name.to_owned(),
            index: Some(reply.index),
            says: std::iter::once(head).chain(changes).chain(warnings).collect(),
            ..Written::default()
        };

        if reply.on_trial {
            session.progress(&format!("policy version {version} is on trial: waiting for its probes"));
            written.says.extend(trial_passed(version).wait(name, reply.index, session).await?);
        }
        if how.wait {
            written.says.extend(applied_everywhere(version).wait(name, reply.index, session).await?);
            written.reached = Some(true);
        }
        Ok(written)
    }
}

/// A later version inherits an open trial, so its result counts for this one, too.
fn trial_passed(version: u64) -> Goal {
    let edit = move |status: &StatusReply| status.policy_edit.clone().filter(|edit| edit.version >= version);
    let pending = move |status: &StatusReply, _| {
        let has_passed = edit(status).is_some_and(|edit| !edit.on_trial && edit.rolled_back.is_none());
        (!has_passed).then(|| "its probes have not all been answered".to_owned())
    };
    let obstacle = move |status: &StatusReply, _| {
        let why = edit(status)?.rolled_back?;
        Some(Setback::Undone(format!("{why}. The old policy is back, as version {}", status.policy_version)))
    };
    Goal {
        pending: Box::new(pending),
        obstacle: Box::new(obstacle),
        says: "its probes are answered: all that worked is still watched".to_owned(),
        hint: "correct the probes; if they are right, and can't be answered yet, add `--force`".to_owned(),
    }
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
        hint: "`arbiterctl members` shows who is reachable, and how far each node has applied the log"
            .to_owned(),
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
