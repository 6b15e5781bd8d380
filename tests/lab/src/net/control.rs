//! Sends commands to a running lab: one line of JSON in each direction, over a socket in the lab's folder.

use super::faults::FaultOrder;
use super::installation;
use super::lab::Lab;
use super::status::{Status, Stream};
use anyhow::Context;
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::time::timeout;

/// The longest request, in bytes. Real ones have about a hundred.
const LONGEST_REQUEST: u64 = 4_096;
/// The longest answer, in bytes. A status has about ten thousand.
const LONGEST_ANSWER: u64 = 1 << 20;
/// How long an answer may take. Repairing all faults boots hosts one after the other, which takes some seconds.
const ANSWER_LIMIT: Duration = Duration::from_secs(60);

/// A request to a running lab.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "ask")]
pub(super) enum Request {
    Status,
    /// Inject a fault.
    Fault(FaultOrder),
    /// Repair all faults.
    Heal,
    /// The packets that were sent in so many milliseconds before the request.
    Packets {
        last_ms: u64,
    },
    /// Do what `aws.sh` does for an installation.
    PrepareAws,
}

/// Who can reach a lab.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    /// Only the program that types the manual.
    Busy,
    /// The commands of `scripts/lab`, too.
    Ready,
}

impl Stage {
    const fn socket(self) -> &'static str {
        match self {
            Self::Busy => "manual.sock",
            Self::Ready => "control.sock",
        }
    }
}

/// The answer of the lab.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "answer", content = "content")]
pub(super) enum Answer {
    Status(Box<Status>),
    Packets(Vec<Stream>),
    /// The request was carried out.
    Done,
    /// The request failed.
    Failed(String),
}

/// Sends a request to the lab with this directory.
pub(super) async fn ask(folder: &Path, request: &Request) -> anyhow::Result<Answer> {
    let ask = async {
        let mut stream = UnixStream::connect(folder.join(Stage::Ready.socket())).await?;
        let line = serde_json::to_string(request)? + "\n";
        stream.write_all(line.as_bytes()).await?;
        let mut answer = String::new();
        stream.take(LONGEST_ANSWER).read_to_string(&mut answer).await?;
        anyhow::Ok(serde_json::from_str(&answer)?)
    };
    timeout(ANSWER_LIMIT, ask).await.context("the lab does not answer")?
}

/// Answers requests until an error occurs.
pub(super) async fn serve(lab: &Lab, stage: Stage) -> anyhow::Result<!> {
    let socket = lab.settings.folder.join(stage.socket());
    if socket.exists() {
        std::fs::remove_file(&socket)?;
    }
    let listener = UnixListener::bind(socket).context("the control socket can't be made")?;
    loop {
        let (stream, _) = listener.accept().await?;
        // One request after the other, so that no fault is injected during a repair.
        if let Err(error) = answer(lab, stream).await {
            tracing::warn!(%error, "a request could not be answered");
        }
    }
}

async fn answer(lab: &Lab, mut stream: UnixStream) -> anyhow::Result<()> {
    let (read, mut write) = stream.split();
    let mut line = String::new();
    timeout(ANSWER_LIMIT, BufReader::new(read.take(LONGEST_REQUEST)).read_line(&mut line)).await??;
    let done = |result: anyhow::Result<()>| match result {
        Ok(()) => Answer::Done,
        Err(error) => Answer::Failed(format!("{error:#}")),
    };
    let answer = match serde_json::from_str(&line) {
        Ok(Request::Status) => match Status::of(lab).await {
            Ok(status) => Answer::Status(Box::new(status)),
            Err(error) => Answer::Failed(format!("{error:#}")),
        },
        Ok(Request::Fault(order)) => done(lab.make(order).await),
        Ok(Request::Heal) => done(lab.heal().await),
        Ok(Request::Packets { last_ms }) => {
            let from_us = lab.meter.now_us().saturating_sub(last_ms.saturating_mul(1_000));
            Answer::Packets(Stream::all(lab.meter.since(from_us).await))
        }
        Ok(Request::PrepareAws) => {
            done(lab.endpoint.world().edit(installation::world::prepare_aws).map_err(Into::into))
        }
        Err(error) => Answer::Failed(format!("the request is invalid: {error}")),
    };
    write.write_all(serde_json::to_string(&answer)?.as_bytes()).await?;
    Ok(())
}
