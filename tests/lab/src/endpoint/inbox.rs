//! Receives notifications, as a chat does at `/inbox/NAME`, and as SNS does.

use super::call::respond;
use super::request::Request;
use axum::body::Body;
use axum::http::{Response, StatusCode};
use serde_json::{Value, json};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// A message that was accepted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Received {
    /// The name in the URL, or the ARN of the topic.
    pub to: String,
    /// The posted JSON, or the parameters of the call to SNS.
    pub message: Value,
}

impl Received {
    /// A text in the message; empty if it has none.
    pub fn text(&self, name: &str) -> &str {
        self.message.get(name).and_then(Value::as_str).unwrap_or_default()
    }
}

/// How a receiver refuses some messages.
#[derive(Debug, Clone)]
pub struct Rejection {
    /// The receiver, and a word in the JSON of these messages.
    pub to: String,
    pub containing: String,
    pub status: u16,
}

/// All messages that were accepted, and which are not.
#[derive(Debug, Clone, Default)]
pub struct Inbox(Arc<Mutex<Contents>>);

#[derive(Debug, Default)]
struct Contents {
    received: Vec<Received>,
    rejection: Option<Rejection>,
}

impl Inbox {
    fn lock(&self) -> MutexGuard<'_, Contents> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The messages to a receiver, oldest first.
    pub fn to(&self, name: &str) -> Vec<Received> {
        self.lock().received.iter().filter(|received| received.to == name).cloned().collect()
    }

    /// Refuses these messages from now on. As many web servers do, the answer repeats the path.
    pub fn set_rejection(&self, rejection: Option<Rejection>) {
        self.lock().rejection = rejection;
    }

    pub(super) fn post(&self, name: &str, body: &[u8]) -> Response<Body> {
        match serde_json::from_slice(body) {
            Ok(message) => self.accept(name, message, "accepted"),
            Err(error) => respond(StatusCode::BAD_REQUEST, format!("this is not JSON: {error}")),
        }
    }

    /// The call `Publish` of SNS.
    pub(super) fn publish(&self, request: &Request) -> Response<Body> {
        let topic = request.params.get("TopicArn").map(String::as_str).unwrap_or_default();
        let answer = "<PublishResponse xmlns=\"http://sns.amazonaws.com/doc/2010-03-31/\"><PublishResult><MessageId>m-1</MessageId>\
                      </PublishResult><ResponseMetadata><RequestId>r-1</RequestId></ResponseMetadata></PublishResponse>";
        self.accept(topic, json!(request.params), answer)
    }

    fn accept(&self, to: &str, message: Value, answer: &str) -> Response<Body> {
        let mut contents = self.lock();
        let applies = |it: &&Rejection| it.to == to && message.to_string().contains(&it.containing);
        if let Some(rejection) = contents.rejection.as_ref().filter(applies) {
            let status = StatusCode::from_u16(rejection.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
            return respond(status, format!("Cannot POST /inbox/{to}"));
        }
        contents.received.push(Received { to: to.to_owned(), message });
        respond(StatusCode::OK, answer.to_owned())
    }
}
