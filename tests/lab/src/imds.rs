//! A fake instance metadata service with a region, credentials and notices.

use std::collections::BTreeMap;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinHandle;

type Items = BTreeMap<String, String>;

/// The service. It ends when this is dropped.
#[derive(Debug)]
pub struct Imds {
    pub url: String,
    items: watch::Sender<Items>,
    task: JoinHandle<()>,
}

impl Drop for Imds {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Imds {
    /// Answers with this region. Without `with_credentials` requests for credentials get no answer.
    ///
    /// # Errors
    /// No port is free.
    pub async fn start(region: &str, with_credentials: bool) -> std::io::Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let url = format!("http://{}", listener.local_addr()?);
        let (items, shown) = watch::channel(Items::new());
        let task = tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(serve(stream, shown.clone(), with_credentials));
            }
        });
        let service = Self { url, items, task };
        service.set("placement/region", region);
        service.set_role("role", "AKIAIMDS");
        Ok(service)
    }

    /// Gives the instance this role, in place of the one that it has.
    pub fn set_role(&self, role: &str, access_key: &str) {
        self.items.send_modify(|items| items.retain(|path, _| !path.contains("/iam/")));
        self.set(&format!("iam/security-credentials/{role}"), &CREDENTIALS.replace("{key}", access_key));
        self.set("iam/security-credentials", role);
    }

    /// Sets an item below `meta-data`, such as `spot/instance-action`.
    pub fn set(&self, item: &str, value: &str) {
        self.items
            .send_modify(|items| drop(items.insert(format!("/latest/meta-data/{item}"), value.to_owned())));
    }
}

async fn serve(mut stream: TcpStream, items: watch::Receiver<Items>, with_credentials: bool) {
    let mut bytes = Vec::new();
    loop {
        while !bytes.ends_with(b"\r\n\r\n") {
            if stream.read_buf(&mut bytes).await.unwrap_or(0) == 0 {
                return;
            }
        }
        let head = String::from_utf8_lossy(&bytes).into_owned();
        bytes.clear();
        let path = head.split(' ').nth(1).unwrap_or_default().to_owned();
        let (status, body) = match path.trim_end_matches('/') {
            "/latest/api/token" => (200, "token".to_owned()),
            credentials if credentials.starts_with("/latest/meta-data/iam") && !with_credentials => {
                return std::future::pending().await;
            }
            other => items.borrow().get(other).map_or((404, String::new()), |value| (200, value.clone())),
        };
        let answer = format!(
            "HTTP/1.1 {status} Status\r\nContent-Type: text/plain\r\nx-aws-ec2-metadata-token-ttl-seconds: 21600\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        );
        if stream.write_all(answer.as_bytes()).await.is_err() {
            return;
        }
    }
}

const CREDENTIALS: &str = r#"{
  "Code": "Success", "LastUpdated": "2026-01-01T00:00:00Z", "Type": "AWS-HMAC",
  "AccessKeyId": "{key}", "SecretAccessKey": "not a secret", "Token": "token",
  "Expiration": "2099-01-01T00:00:00Z"
}"#;
