//! One attempt of this node to give a message to a receiver.

mod answer;
mod program;
mod secret;
mod signature;
mod template;

pub use secret::BYTES_MAX as SECRET_BYTES_MAX;

use crate::host::Failure;
use crate::message::Message;
use crate::plain_text::line;
use arbiter_control::clock::Clock;
use arbiter_core::access::AccessList;
use arbiter_core::policy::{Receiver, ReceiverKind};
use async_trait::async_trait;
use secret::Secret;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use template::{filled, render};
use tokio::sync::watch;

/// A chat answers within a second. After this time, the attempt has failed.
pub const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(10);

/// A node's whole examination has ten seconds.
const CHECK_TIMEOUT: Duration = Duration::from_secs(3);

/// Amazon SNS. Its client is in the crate that has all AWS code.
#[async_trait]
pub trait Topics: Send + Sync + 'static {
    /// Returns the id that SNS has given the message.
    async fn publish(&self, topic: &str, message: &Message) -> Result<String, String>;
}

/// The ways from this node to the receivers.
#[derive(Clone)]
pub struct Channels {
    /// It has the secrets and the programs.
    folder: PathBuf,
    /// It has the secrets of `arbiterctl notify add`, which come first.
    access: watch::Receiver<Arc<AccessList>>,
    topics: Arc<dyn Topics>,
    clock: Arc<dyn Clock>,
}

impl Channels {
    pub fn new(
        folder: PathBuf,
        access: watch::Receiver<Arc<AccessList>>,
        topics: Arc<dyn Topics>,
        clock: Arc<dyn Clock>,
    ) -> Self {
        Self { folder, access, topics, clock }
    }

    /// Returns how the receiver has accepted the message.
    ///
    /// # Errors
    /// The receiver has not accepted it.
    pub async fn send(&self, receiver: &Receiver, message: &Message) -> Result<String, Failure> {
        let sent = async {
            match receiver.kind {
                ReceiverKind::Command => {
                    let (json, arguments) = (render(receiver, message, "")?, receiver.command.get(1..));
                    Ok(program::run(
                        &self.program(receiver),
                        arguments.unwrap_or_default(),
                        &json.to_string(),
                    )
                    .await?)
                }
                ReceiverKind::Sns => {
                    let id =
                        self.topics.publish(receiver.topic.as_deref().unwrap_or_default(), message).await?;
                    Ok(format!("SNS has accepted message {id}"))
                }
                _ => self.post(receiver, message).await,
            }
        };
        let sent = tokio::time::timeout(ATTEMPT_TIMEOUT, sent).await;
        let sent = sent.unwrap_or_else(|_| Err(format!("no answer within {ATTEMPT_TIMEOUT:?}").into()));
        sent.map(|said| line(&said)).map_err(|failure| Failure { why: line(&failure.why), ..failure })
    }

    /// Checks what can be checked without a message: the secret, the program, and a connection to the server.
    ///
    /// # Errors
    /// This node could not send a message.
    pub async fn check(&self, receiver: &Receiver) -> Result<(), String> {
        match receiver.kind {
            ReceiverKind::Command => program::check(&self.program(receiver)),
            // SNS has no dry run.
            ReceiverKind::Sns => Ok(()),
            _ => {
                let (url, secret) = self.url(receiver)?;
                let connected = tokio::time::timeout(CHECK_TIMEOUT, arbiter_https::connects(url)).await;
                let connected =
                    connected.unwrap_or_else(|_| Err(format!("no connection within {CHECK_TIMEOUT:?}")));
                connected.map_err(|error| line(&secret.hidden_in(&error)))
            }
        }
    }

    /// # Errors
    /// The receiver names a secret that this node lacks, or can't use.
    pub fn check_secret(&self, receiver: &Receiver) -> Result<(), String> {
        receiver.secret.as_ref().map_or(Ok(()), |name| self.secret(name, receiver.kind).map(drop))
    }

    fn program(&self, receiver: &Receiver) -> PathBuf {
        self.folder.join(receiver.command.first().map_or("", String::as_str))
    }

    fn secret(&self, name: &str, kind: ReceiverKind) -> Result<Secret, String> {
        let held = self.access.borrow().secrets.get(name).cloned();
        match held {
            Some(held) => {
                Secret::parse(held.0.as_bytes(), kind).map_err(|why| format!("the secret `{name}` {why}"))
            }
            None => Secret::read(&self.folder, name, kind, |it| std::env::var(it).ok()),
        }
    }

    fn url(&self, receiver: &Receiver) -> Result<(String, Secret), String> {
        let secret = receiver
            .secret
            .as_ref()
            .map(|name| self.secret(name, receiver.kind))
            .transpose()?
            .unwrap_or_default();
        let template = receiver.url.as_deref().unwrap_or("{secret}");
        let url = filled(template, |name| (name == "secret").then(|| secret.value.clone()));
        if !url.starts_with("https://") && !url.starts_with("http://") {
            return Err("its secret is not a URL: it must begin with https://".to_owned());
        }
        Ok((url, secret))
    }

    async fn post(&self, receiver: &Receiver, message: &Message) -> Result<String, Failure> {
        let (mut url, secret) = self.url(receiver)?;
        let mut json = render(receiver, message, &secret.value)?;
        if let Some(key) = &secret.signing_key {
            signature::sign(receiver.kind, key, self.clock.wall_ms().0, &mut url, &mut json);
        }
        let answer =
            arbiter_https::post(url, json.to_string()).await.map_err(|error| secret.hidden_in(&error))?;
        answer::accepted(receiver.kind, &answer, self.clock.wall_ms())
    }
}
