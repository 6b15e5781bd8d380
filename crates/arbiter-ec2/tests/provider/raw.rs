//! The answers of moto and of the lab to bad requests, without an SDK.
//!
//! Both must agree. Each difference is in the table with its reason, and is checked exactly.

mod cases;

use crate::calls::{ON_PREMISES, REGION};
use crate::fixture::Fixture;
use cases::CASES;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Implementation {
    Moto,
    Lab,
}

/// HTTP status and error code.
type Reply = (u16, &'static str);

struct Case {
    name: &'static str,
    request: &'static str,
    moto: Reply,
    lab: Reply,
    /// Why the lab differs from moto.
    reason: Option<&'static str>,
}

const fn same(name: &'static str, request: &'static str, word: Reply) -> Case {
    Case { name, request, moto: word, lab: word, reason: None }
}

const fn differs(
    name: &'static str,
    request: &'static str,
    moto: Reply,
    lab: Reply,
    reason: &'static str,
) -> Case {
    Case { name, request, moto, lab, reason: Some(reason) }
}

/// Sends all requests. moto accepts some of them and changes its resources, so this must run last.
pub async fn compare_with_expected(world: &Fixture, implementation: Implementation) {
    let (_, addresses) = post(&world.url, "Action=DescribeAddresses").await;
    let allocation = element(&addresses, "allocationId").expect("a gateway has an Elastic IP");
    let mut wrong = Vec::new();
    for case in CASES {
        let said = ask(world, &case.request.replace("{ALLOCATION}", &allocation)).await;
        let expected = if implementation == Implementation::Moto { case.moto } else { case.lab };
        if (said.0, said.1.as_str()) != expected {
            wrong
                .push(format!("{}: {implementation:?} said {said:?}, the table has {expected:?}", case.name));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn every_difference_has_a_reason_and_every_reason_a_difference() {
    for case in CASES {
        assert_eq!(case.moto != case.lab, case.reason.is_some(), "{}", case.name);
    }
}

/// Returns the status and the first error code of the answer. A success has no code.
async fn ask(world: &Fixture, request: &str) -> (u16, String) {
    let body = request
        .replace("{TABLE}", &world.tables[0])
        .replace("{INTERFACE}", &world.gateways[0].interface)
        .replace("{OTHER}", &world.gateways[1].interface)
        .replace("{INSTANCE}", &world.gateways[0].instance)
        .replace("{VGW}", &world.vpn_gateway)
        .replace("{CIDR}", &ON_PREMISES.replace('/', "%2F"));
    let (status, answer) = post(&world.url, &body).await;
    (status, element(&answer, "Code").unwrap_or_default())
}

/// Sends one request of the Query API of EC2 or STS. Returns the status and the whole answer.
pub async fn post(url: &str, request: &str) -> (u16, String) {
    let (service, version) =
        if request.starts_with("Action=AssumeRole") { ("sts", "2011-06-15") } else { ("ec2", "2016-11-15") };
    let body = format!("{request}&Version={version}");
    let host = url.trim_start_matches("http://");
    let head = format!(
        "POST / HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\nContent-Type: application/x-www-form-urlencoded\r\nAuthorization: AWS4-HMAC-SHA256 Credential=AKIATEST/20260101/{REGION}/{service}/aws4_request, SignedHeaders=host, Signature=0\r\nContent-Length: {}\r\n\r\n",
        body.len()
    );
    let mut stream = TcpStream::connect(host).await.unwrap();
    stream.write_all((head + &body).as_bytes()).await.unwrap();
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).await.unwrap();
    let answer = String::from_utf8_lossy(&answer).into_owned();
    let status = answer.split(' ').nth(1).and_then(|status| status.parse().ok()).unwrap_or(0);
    (status, answer)
}

/// The text of the first XML element with this name.
pub fn element(xml: &str, name: &str) -> Option<String> {
    let (_, rest) = xml.split_once(&format!("<{name}>"))?;
    Some(rest.split_once(&format!("</{name}>"))?.0.to_owned())
}
