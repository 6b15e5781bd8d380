//! `pause`: pauses the cluster, and says whether earlier calls can still take effect.

use super::preview;
use crate::cli::PauseArgs;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::session::{Session, request_id};
use arbiter_core::time::HumanMs;
use arbiter_proto::v1::operate_request::Operation;
use arbiter_proto::v1::{self, Written};

pub(crate) async fn run(args: &PauseArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let request = request_id()?;
    let operation = Operation::Pause(v1::PauseCluster { reason: args.reason.clone(), for_ms: args.for_ms });
    let does = format!(
        "pause {} ({}): no route is moved and no gateway is stopped, not even after a failure",
        end(args),
        args.reason
    );
    if args.change.dry_run {
        return preview::operation("pause", "pause", does, operation, session).await;
    }
    if !args.change.yes {
        session.confirm_on_terminal(&does)?;
    }
    let mut reply = session.operate("pause", &request, operation.clone()).await?;
    let index = reply.index;
    while args.wait && !reply.quiet {
        if !session.next_poll().await {
            return Err(not_quiet(index, session));
        }
        // The status costs nothing. The pause is sent again only to learn whether it is quiet, and costs a log entry.
        let Ok(status) = session.status("pause").await else { continue };
        if status.pause.is_none() {
            let what = format!("somebody has ended the pause (log index {index}) meanwhile");
            return Err(Failure::new(Exit::Failed, what).hint("`arbiterctl history --limit 5` shows who"));
        }
        if status.unsettled.is_empty()
            && let Ok(again) = session.operate("pause", &request, operation.clone()).await
        {
            reply = again;
        }
    }
    let view = view(args, index, reply);
    session.show(&view)?;
    Ok(Exit::Ok)
}

/// Of two pauses the longer one applies. This describes it if it is not the pause of this command.
fn longer(args: &PauseArgs, pause: &v1::Pause) -> Option<String> {
    // The author is no clue: the cluster takes it from the certificate.
    let ours =
        pause.reason == args.reason && pause.left_ms.unwrap_or(u64::MAX) <= args.for_ms.unwrap_or(u64::MAX);
    let end =
        pause.left_ms.map_or_else(|| "without an end".to_owned(), |ms| format!("for {} more", HumanMs(ms)));
    (!ours).then(|| format!("a longer pause applies, {end}: {} (by {})", pause.reason, pause.by))
}

fn end(args: &PauseArgs) -> String {
    args.for_ms.map_or_else(
        || "until `arbiterctl resume`".to_owned(),
        |ms| format!("for {}, or until `arbiterctl resume`", HumanMs(ms)),
    )
}

fn view(args: &PauseArgs, index: u64, reply: v1::OperateReply) -> Written {
    let end = end(args);
    let mut says = vec![format!("paused {end} (log index {index}): {}", args.reason)];
    if reply.quiet {
        says.push("quiet: no call from before the pause can still take effect".to_owned());
    } else {
        says.push("NOT quiet yet: calls from before the pause may still take effect".to_owned());
        says.push("`arbiterctl status` shows them as UNSETTLED; `pause --wait` waits for them".to_owned());
    }
    says.extend(reply.pause.as_ref().and_then(|pause| longer(args, pause)));
    let start_to_come = Some(reply.start_to_come).filter(|gateway| !gateway.is_empty());
    if let Some(gateway) = &start_to_come {
        says.push(format!("{gateway} was stopped before the pause, and will still be started"));
    }
    Written {
        answered: reply.answered,
        command: "pause".to_owned(),
        index: Some(index),
        reached: args.wait.then_some(reply.quiet),
        quiet: Some(reply.quiet),
        start_to_come,
        says,
    }
}

fn not_quiet(index: u64, session: &Session<'_, '_>) -> Failure {
    let what = format!(
        "paused (log index {index}), but not quiet within {}: earlier calls may still take effect",
        session.timeout()
    );
    Failure::new(Exit::Unknown, what).hint("the pause continues; `arbiterctl status` shows UNSETTLED calls")
}
