//! Somebody at a shell, with a home directory and variables. Unlike the client within a test, this one has contexts and a standard input.

use super::process::isolated;
use super::{Cluster, LOOK_EVERY, PATIENCE};
use arbiterctl::exit::Exit;
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use tokio::io::AsyncWriteExt;
use tokio::process::Command;
use tokio::time::Instant;

pub struct Person {
    pub home: PathBuf,
    variables: Vec<(&'static str, String)>,
}

/// What a command has done.
#[derive(Debug)]
pub struct Ran {
    pub code: Option<i32>,
    pub out: String,
    pub err: String,
}

impl Ran {
    /// Checks the exit code and a part of the output. Returns the standard output.
    #[track_caller]
    pub fn says(self, code: i32, words: &str) -> String {
        let has_words = self.out.contains(words) || self.err.contains(words);
        assert!(self.code == Some(code) && has_words, "expected {code} and `{words}`: {self:#?}");
        self.out
    }
}

impl Cluster {
    /// Somebody who knows nothing of the cluster yet.
    pub fn newcomer(&self, name: &str) -> Person {
        let home = self.folder().join("home").join(name);
        std::fs::create_dir_all(&home).unwrap();
        Person { home, variables: Vec::new() }.with("USER", name)
    }

    /// Somebody who knows the nodes, with an admin's certificate if the cluster has a CA.
    pub fn admin(&self, name: &str) -> Person {
        let person = self.newcomer(name).with("ARBITER_ENDPOINT", &self.addresses.endpoints());
        let Some(pki) = &self.pki else { return person };

        let uri = format!("arbiter://test/admin/{name}");
        pki.person(&uri);
        let (own, ca) = (pki.authority.of(&uri.parse().unwrap()), pki.authority.authority().certificate);
        let files = [("ARBITER_CA", ca), ("ARBITER_CERTIFICATE", own.certificate), ("ARBITER_KEY", own.key)];
        files.into_iter().fold(person, |person, (name, file)| person.with(name, file.to_str().unwrap()))
    }
}

impl Person {
    pub fn with(mut self, variable: &'static str, value: &str) -> Self {
        self.variables.push((variable, value.to_owned()));
        self
    }

    /// A line without quotes that begins with `arbiterd` or `arbiterctl`.
    fn command(&self, line: &str) -> Command {
        let mut words = line.split(' ');
        let program = Path::new(env!("CARGO_BIN_EXE_arbiterd")).with_file_name(words.next().unwrap());
        let mut command = isolated(&program, &self.home);
        command.args(words).current_dir(&self.home);
        command.env("PATH", "/usr/bin:/bin").env("TMPDIR", &self.home).envs(self.variables.clone());
        command
    }

    pub async fn run(&self, line: &str) -> Ran {
        self.paste(line, "").await
    }

    /// Runs a command that reads this text.
    pub async fn paste(&self, line: &str, text: &str) -> Ran {
        let mut command = self.command(line);
        let mut child =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        child.stdin.take().unwrap().write_all(text.as_bytes()).await.unwrap();

        let output = tokio::time::timeout(3 * PATIENCE, child.wait_with_output()).await.expect(line).unwrap();
        let text = |bytes| String::from_utf8(bytes).unwrap();
        Ran { code: output.status.code(), out: text(output.stdout), err: text(output.stderr) }
    }

    /// Runs `arbiterctl`, and again while there is no leader: on a busy machine an election can begin at any time, and outlast the
    /// client's own wait. That exit code says that nothing was changed.
    pub async fn ctl(&self, line: &str) -> Ran {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let ran = self.ctl_once(line).await;
            if ran.code != Some(Exit::NoQuorum.code().into()) || Instant::now() >= deadline {
                return ran;
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// For a cluster that may have no majority.
    pub async fn ctl_once(&self, line: &str) -> Ran {
        self.run(&format!("arbiterctl --timeout 60s {line}")).await
    }

    /// The document of a command of `arbiterctl`, or `null`.
    pub async fn json(&self, line: &str) -> Value {
        serde_json::from_str(&self.ctl(&format!("{line} -o json")).await.out).unwrap_or_default()
    }
}
