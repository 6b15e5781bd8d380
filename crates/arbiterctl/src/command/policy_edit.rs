//! `policy edit` and `policy rollback`: changes that need no file of the user.

use super::policy_apply::NextPolicy;
use super::policy_file::{File, in_force, parsed};
use super::undoing::{self, Since};
use crate::cli::PolicyChangeArgs;
use crate::client::Admin;
use crate::exit::Exit;
use crate::export::Export;
use crate::failure::Failure;
use crate::session::{Session, request_id};
use arbiter_proto::v1::{GetPolicyReply, GetPolicyRequest};
use std::path::Path;
use std::process::Command;

const EDIT: &str = "policy edit";

/// Every system has this one.
const DEFAULT_EDITOR: &str = "vi";

pub(super) async fn edit(how: PolicyChangeArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let editor =
        session.environment().editor.clone().or_else(|| session.can_ask().then(|| DEFAULT_EDITOR.to_owned()));
    let editor = editor.ok_or_else(|| {
        Failure::new(
            Exit::Usage,
            "`policy edit` needs a terminal, or a program in EDITOR; nothing was changed",
        )
        .hint("scripts use `arbiterctl policy show` and `arbiterctl policy apply`")
    })?;
    let active = in_force(EDIT, session).await?;
    parsed(&active)?;

    let path = std::env::temp_dir().join(format!("policy-{}.toml", request_id()?));
    let text = format!("{}\n{}", Export::first_line(&active), active.toml);
    arbiter_config::replace_file(&path, &text, 0o600, None)
        .map_err(|error| Failure::new(Exit::Failed, format!("can't write {}: {error}", path.display())))?;

    let ended = apply_edited(&editor, &path, active, how, session).await;
    let exit = ended.map_err(|failure| failure.hint(format!("your text is kept in {}", path.display())))?;
    if let Err(error) = std::fs::remove_file(&path) {
        session.progress(&format!("can't remove {}: {error}", path.display()));
    }
    Ok(exit)
}

/// The version follows the one that was opened. So the leader refuses it if somebody else was faster.
async fn apply_edited(
    editor: &str,
    path: &Path,
    active: GetPolicyReply,
    how: PolicyChangeArgs,
    session: &mut Session<'_, '_>,
) -> Result<Exit, Failure> {
    let file = loop {
        open(editor, path)?;
        match File::read(path) {
            Err(failure) if session.can_ask() => {
                session.print_failure(&failure);
                session.confirm("edit it again")?;
            }
            read => break read?,
        }
    };
    session.reset_deadline();

    let mut diff = file.against(active)?;
    diff.file = "your edit".to_owned();
    NextPolicy { command: EDIT, toml: file.text, origin: String::new(), diff }
        .run(how, Vec::new(), session)
        .await
}

/// The variable can have arguments, as in `code --wait`.
fn open(editor: &str, path: &Path) -> Result<(), Failure> {
    let ended = Command::new("sh").arg("-c").arg(format!("{editor} \"$1\"")).arg("sh").arg(path).status();
    let why = match ended {
        Ok(status) if status.success() => return Ok(()),
        Ok(status) => status.to_string(),
        Err(error) => error.to_string(),
    };
    Err(Failure::new(Exit::Failed, format!("the editor `{editor}` has failed ({why}); nothing was changed"))
        .hint("VISUAL or EDITOR names the editor"))
}

pub(super) async fn roll_back(how: PolicyChangeArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let command = "policy rollback";
    let request = GetPolicyRequest { asking: session.asking(), with_previous: true };
    let send = async |admin: &mut Admin, request| admin.get_policy(request).await;
    let mut active: GetPolicyReply = session.read(command, request, send).await?;

    let Some((edit, toml)) = active.edit.take().zip(active.previous_toml.take()) else {
        return Err(Failure::new(Exit::Failed, "the cluster knows no earlier policy; nothing was changed")
            .hint("it keeps one from the first change after all nodes are upgraded. `arbiterctl restore` takes one from a backup"));
    };
    let name = format!("the policy from before version {} of {}", edit.version, edit.by);
    let mut previous = File::of(name.clone(), toml)?.policy;
    let kept =
        undoing::keep_replacements(command, &mut previous, Since::EditBy(&edit.by), &active, session).await?;
    let cautions = kept.iter().map(|what| format!("{what} came later, and stays")).collect();

    let file = File::of(name, arbiter_config::render_policy(&previous))?;
    let diff = file.against(active)?;
    NextPolicy { command, toml: file.text, origin: String::new(), diff }.run(how, cautions, session).await
}
