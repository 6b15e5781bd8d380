//! BIRD's control socket. The crate `birdc` can't be used: it does not see the end of the answer to `configure`.

use crate::speaker::Failure;
use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;
use tokio::time::timeout;

/// BIRD reads ten thousand routes in a tenth of this.
const TIMEOUT: Duration = Duration::from_secs(2);

/// A session takes 5 kB, and a gateway has at most 64.
const ANSWER_BYTES_MAX: u64 = 1024 * 1024;

/// Codes from this one on are errors.
const FIRST_ERROR: u16 = 8_000;

pub(super) struct ControlSocket {
    path: PathBuf,
    stream: Option<BufReader<UnixStream>>,
}

struct Answer {
    /// That of its last line.
    code: u16,
    /// Without the codes.
    text: String,
}

impl ControlSocket {
    pub const fn at(path: PathBuf) -> Self {
        Self { path, stream: None }
    }

    pub async fn ask(&mut self, command: &str) -> Result<String, Failure> {
        match timeout(TIMEOUT, self.exchange(command))
            .await
            .unwrap_or_else(|_| Err(ErrorKind::TimedOut.into()))
        {
            Ok(Answer { code, text }) if code < FIRST_ERROR => Ok(text),
            Ok(Answer { text, .. }) => {
                Err(Failure::NotConfigured(text.lines().last().unwrap_or_default().to_owned()))
            }
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::ConnectionRefused) => {
                Err(Failure::NotRunning)
            }
            Err(error) => Err(Failure::Unresponsive(error.to_string())),
        }
    }

    /// The connection is kept only after a whole answer.
    async fn exchange(&mut self, command: &str) -> io::Result<Answer> {
        let mut stream = match self.stream.take() {
            Some(stream) => stream,
            None => {
                let mut stream = BufReader::new(UnixStream::connect(&self.path).await?);
                read_answer(&mut stream).await?;
                stream
            }
        };

        stream.write_all(format!("{command}\n").as_bytes()).await?;
        let answer = read_answer(&mut stream).await?;
        self.stream = Some(stream);
        Ok(answer)
    }
}

/// A line begins with four digits and `-`, or with a space if it has the code of the line before. The last one has a space after its code.
async fn read_answer(stream: &mut BufReader<UnixStream>) -> io::Result<Answer> {
    let mut bounded = stream.take(ANSWER_BYTES_MAX);
    let mut text = String::new();
    loop {
        let mut bytes = Vec::new();
        if bounded.read_until(b'\n', &mut bytes).await? == 0 {
            return Err(ErrorKind::UnexpectedEof.into());
        }

        // It can have a message of the router.
        let line = String::from_utf8_lossy(&bytes);
        let code = line.get(..4).and_then(|digits| digits.parse().ok());
        text += line.get(if code.is_some() { 5 } else { 1 }..).unwrap_or_default();
        if let Some(code) = code.filter(|_| bytes.get(4) == Some(&b' ')) {
            return Ok(Answer { code, text });
        }
    }
}
