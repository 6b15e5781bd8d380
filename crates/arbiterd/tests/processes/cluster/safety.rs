//! Checks the safety rules at the end of a test, with EC2's call log and the histories of the nodes.

use super::{ALL, Cluster};
use arbiter_lab::calllog::CallRecord;
use arbiter_lab::history::{Call, Event, GatewayFacts, NodeFacts};
use arbiter_lab::judge::{Violation, check_calls};
use arbiter_proto::v1;

impl Cluster {
    /// Checks S1, S2, the exception of S5, and S6 for the whole run. All three nodes must run.
    pub async fn check_safety(&mut self) {
        self.check_safety_after(0).await;
    }

    /// The same without the first calls, whose intents the history may have dropped.
    pub async fn check_safety_after(&mut self, calls: usize) {
        let history = self
            .until("the same history on all nodes", async |cluster| {
                let mut histories = Vec::new();
                for member in ALL {
                    histories.push(cluster.own_history(member).await.ok()?);
                }
                let first = histories.pop()?;
                let are_same = histories.iter().all(|other| facts(other) == facts(&first));
                (!first.is_empty() && are_same).then_some(first)
            })
            .await;
        assert_eq!(violations(&self.mutations()[calls..], &history), Vec::new());
    }
}

/// The node that answers writes the summary, in the words of its own version.
fn facts(history: &[v1::Event]) -> Vec<v1::Event> {
    history.iter().map(|event| v1::Event { summary: String::new(), ..event.clone() }).collect()
}

/// How long a node waits for EC2 at most, by the configuration of these tests.
const CALL_TIMEOUT_MS: u64 = 1_000;

/// S1, S2 and the exception of S5. The recorded evidence is a part of S2.
fn violations(calls: &[CallRecord], history: &[v1::Event]) -> Vec<Violation> {
    let calls: Vec<_> = calls.iter().map(|call| Call::of(call).described(CALL_TIMEOUT_MS)).collect();
    let justified = |event: &&v1::Event| event.kind != "intended" || !event.evidence_json.is_empty();
    let events: Vec<_> =
        history.iter().filter(justified).map(|event| Event::of("all", event.clone())).collect();
    let nodes =
        ALL.map(|node| NodeFacts { name: node.name().to_owned(), caller: node.access_key().to_owned() });
    check_calls(&calls, &events.iter().collect::<Vec<_>>(), &nodes, &GatewayFacts::all())
}

/// Makes sure that the checks find violations.
#[tokio::test]
async fn violations_of_s1_and_s2_are_found() {
    use super::Plan;
    let cluster = Cluster::prepare(&Plan::default()).await;
    let call = async |epoch: u64, target: &str| {
        let url = cluster.ec2.addr();
        let body = format!(
            "Action=ReplaceRoute&Version=2016-11-15&RouteTableId=rtb-468f5222&DestinationCidrBlock=10.10.0.0%2F16&NetworkInterfaceId={target}"
        );
        let request = format!(
            "POST / HTTP/1.1\r\nhost: {url}\r\nauthorization: AWS4-HMAC-SHA256 Credential=AKIDSTRONGSWAN1/20260101/cn-north-1/ec2/\
             aws4_request, SignedHeaders=host, Signature=0\r\nuser-agent: test arbiter/c0ffee#{epoch}.1\r\ncontent-type: \
             application/x-www-form-urlencoded\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
            body.len()
        );
        let mut stream = tokio::net::TcpStream::connect(url).await.unwrap();
        tokio::io::AsyncWriteExt::write_all(&mut stream, request.as_bytes()).await.unwrap();
        let mut answer = String::new();
        tokio::io::AsyncReadExt::read_to_string(&mut stream, &mut answer).await.unwrap();
        assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    };
    call(7, "eni-2d75e606").await;
    call(9, "eni-23fbd87a").await;
    call(7, "eni-23fbd87a").await;
    let found = |invariant| {
        violations(&cluster.mutations(), &[]).iter().filter(|found| found.invariant == invariant).count()
    };
    assert_eq!(found("S1"), 0);
    call(7, "eni-2d75e606").await;
    assert_eq!((found("S1"), found("S2")), (1, 4));
}
