//! Makes every call with each kind of certificate that does not allow it, over real connections to a real node.

use crate::cluster::{Cluster, ONE, Plan, TWO, WITNESS, confirmed, is_linearizable};
use arbiter_core::ids::NodeId;
use arbiter_pki::{Authority, Validity};
use arbiter_proto::v1;
use arbiter_proto::v1::admin_client::AdminClient;
use arbiter_proto::v1::operate_request::Operation;
use arbiter_tls::{Credentials, Dialer, Holder, Meant};
use std::time::Duration;
use tonic::body::Body;
use tonic::codegen::{Service, http};
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Status};

/// An empty message, as gRPC frames it.
const EMPTY: [u8; 5] = [0; 5];

fn channel(cluster: &Cluster, credentials: Option<&Credentials>) -> Channel {
    let address = format!("http://{}", cluster.addresses.nodes[WITNESS.index()]);
    let meant = Meant { cluster: "test".to_owned(), node: Some(NodeId(WITNESS.number())) };
    Dialer::new(Endpoint::from_shared(address).unwrap(), Duration::from_secs(10), credentials, meant)
        .connect_lazy()
}

/// Makes any call, and returns its status.
async fn call(mut channel: Channel, path: &str) -> Status {
    let body = Body::new(axum::body::Body::from(EMPTY.to_vec()));
    let request = http::Request::post(format!("http://node{path}"))
        .header("content-type", "application/grpc")
        .header("te", "trailers")
        .body(body)
        .unwrap();
    let answer = async {
        std::future::poll_fn(|context| channel.poll_ready(context)).await?;
        channel.call(request).await
    };
    match answer.await {
        Ok(answer) => Status::from_header_map(answer.headers()).unwrap_or_else(|| Status::ok("answered")),
        Err(error) => Status::from_error(Box::new(error)),
    }
}

/// Who may make a call. This does not use the table under test, but the service and whether the call changes something.
fn may(who: &str, path: &str) -> bool {
    let changes = ["/Operate", "/HandOver", "/TestNotification"].iter().any(|call| path.ends_with(call));
    match path.split(['.', '/']).nth(3).unwrap() {
        "Admin" if path.ends_with("/ChangeAccess") => who == "admin",
        "Admin" => match who {
            "viewer" => !changes,
            "operator" | "admin" => true,
            _ => false,
        },
        "Assignments" => who == "node" || who == "follower",
        "Join" => who != "node" && who != "follower",
        "AccessPeer" | "RaftPeer" | "Reports" | "ReportDeltas" | "Hand" | "Notify" | "StatusPort" => {
            who == "node"
        }
        other => panic!("say here who may call {other}"),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_call_is_refused_without_the_right_role() {
    let mut cluster = Cluster::start(&Plan { tls: true, ..Plan::default() }).await;
    let before = cluster.until_well().await;
    let pki = cluster.pki.as_ref().unwrap();
    let known = [
        ("viewer", pki.person("arbiter://test/viewer/vera")),
        ("operator", pki.person("arbiter://test/operator/otto")),
        ("admin", pki.person("arbiter://test/admin/anna")),
        ("node", pki.as_node("test", 2, Validity::days(2))),
        ("follower", pki.as_node("site", 11, Validity::days(2))),
    ];
    let mut refused = 0;
    for (who, credentials) in &known {
        let channel = channel(&cluster, Some(credentials));
        for path in arbiter_proto::CALLS {
            let status = call(channel.clone(), path).await;
            if may(who, path) {
                assert_ne!(status.code(), Code::PermissionDenied, "{who} {path}: {status}");
            } else {
                assert_eq!(status.code(), Code::PermissionDenied, "{who} {path}: {status}");
                assert!(!status.message().is_empty());
                refused += 1;
            }
        }
    }
    assert_eq!(refused, 104, "as many pairs as there are");

    // These clients can't even connect.
    let (other, _) = Authority::found("test", Validity::days(2)).unwrap();
    let now = arbiter_tls::wall_seconds();
    let over = Validity { not_before: now - 9 * 86_400, not_after: now - 3 * 86_400 };
    let pki = cluster.pki.as_ref().unwrap();
    let unknown = [
        Some(pki.by(&other, &"arbiter://test/admin/eve".parse().unwrap(), Validity::days(2))),
        Some(pki.as_node("other", 2, Validity::days(2))),
        Some(pki.as_node("test", 2, over)),
        None,
    ];
    for credentials in &unknown {
        for path in ["/arbiter.v1.Admin/Status", "/arbiter.v1.Admin/Operate", "/arbiter.v1.RaftPeer/Vote"] {
            let status = call(channel(&cluster, credentials.as_ref()), path).await;
            assert!(!matches!(status.code(), Code::Ok | Code::PermissionDenied), "{path}: {status}");
        }
    }
    let after = cluster.until_well().await;
    assert_eq!((before.leader, before.epoch), (after.leader, after.epoch), "nobody noticed");
    cluster.check_safety().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn operations_take_roles_and_are_recorded_under_the_name_in_the_certificate() {
    let mut cluster = Cluster::start(&Plan { tls: true, ..Plan::default() }).await;
    cluster.until_well().await;
    let pki = cluster.pki.as_ref().unwrap();
    let admin = || Operation::SetMode(v1::SetMode { observe: false });
    let operator =
        |reason: &str| Operation::Pause(v1::PauseCluster { reason: reason.to_owned(), for_ms: None });
    let asked = std::cell::Cell::new(0);
    let operate = |who: &Credentials, operation| {
        asked.set(asked.get() + 1);
        let client = AdminClient::new(channel(&cluster, Some(who)));
        let request_id = format!("pair-{}", asked.get());
        let by = "somebody-else".to_owned();
        async move {
            let request = v1::OperateRequest { asking: None, request_id, by, operation: Some(operation) };
            let ask = async || Ok(client.clone().operate(request.clone()).await?.into_inner());
            confirmed(ask, |reply| reply.answered.as_ref()).await
        }
    };
    let otto = pki.person("arbiter://test/operator/otto%20b");
    for refused in [
        admin(),
        Operation::ApplyPolicy(v1::ApplyPolicy { version: 2, toml: String::new(), ..Default::default() }),
        Operation::Readmit(v1::Readmit { node: "witness".to_owned() }),
        Operation::ReplaceGateway(v1::ReplaceGateway::default()),
    ] {
        let error = operate(&otto, refused.clone()).await.unwrap_err();
        assert_eq!(error.code(), Code::PermissionDenied, "{refused:?}: {error}");
        assert!(error.message().contains("this needs the role `admin`"), "{error}");
    }
    assert!(operate(&otto, operator("a look")).await.unwrap().accepted);
    let anna = pki.person("arbiter://test/admin/anna");
    assert!(operate(&anna, Operation::Resume(v1::ResumeCluster {})).await.unwrap().accepted);
    // Also for a leadership transfer that a node forwards.
    let olga = pki.person("arbiter://test/operator/olga");
    let (asking, by) = (None, "somebody-else".to_owned());
    let handover = v1::HandOverRequest { asking, to: "strongswan-2".to_owned(), by };
    AdminClient::new(channel(&cluster, Some(&olga))).hand_over(handover).await.unwrap();
    // The history of another node is a moment behind the leader's answer.
    let recorded = async |cluster: &mut Cluster| {
        let text = format!("{:?}", cluster.history(ONE).await.ok()?);
        ["otto b", "anna", "olga"].iter().all(|name| text.contains(name)).then_some(text)
    };
    let text = cluster.until("all names in the history", recorded).await;
    assert!(!text.contains("somebody-else"), "{text}");
    let status = cluster.until_well().await;
    assert!(is_linearizable(&status));
    cluster.check_safety().await;
}

/// Somebody still has the disk and the certificate of a node that was removed.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_certificate_of_a_removed_node_has_no_rights() {
    let mut cluster = Cluster::start(&Plan { tls: true, ..Plan::default() }).await;
    let witness = cluster.pki.as_ref().unwrap().as_node("test", 3, Validity::days(2));
    cluster.until_led_by(TWO, ONE).await;
    let address = format!("http://{}", cluster.addresses.nodes[ONE.index()]);
    let meant = Meant { cluster: "test".to_owned(), node: Some(NodeId(1)) };
    let endpoint = Endpoint::from_shared(address).unwrap();
    let line = Dialer::new(endpoint, Duration::from_secs(10), Some(&witness), meant);
    let mut stolen = AdminClient::new(line.connect().await.unwrap());
    // A node may forward the request of an administrator, whom it has checked.
    let forged = || v1::OperateRequest {
        asking: Some(v1::Asking { stale: false, forwarded: true }),
        request_id: "forged".to_owned(),
        by: "anna".to_owned(),
        operation: Some(Operation::SetMode(v1::SetMode { observe: false })),
    };
    // On a busy machine a new leader can need some seconds for its first command.
    let accepted = async |_: &mut Cluster| Some(stolen.operate(forged()).await.ok()?.into_inner().accepted);
    assert!(cluster.until("the node may forward commands", accepted).await);
    let remove = Operation::RemoveMember(v1::RemoveMember { node: WITNESS.name().to_owned() });
    cluster.accepted(TWO, remove).await;
    let refused = async |_: &mut Cluster| stolen.operate(forged()).await.err();
    let error = cluster.until("the removed node is refused", refused).await;
    assert_eq!(error.code(), Code::PermissionDenied, "{error}");
    assert!(error.message().contains("node 3 was removed from the cluster"), "{error}");
    cluster.until_logged(WITNESS, "was removed from the cluster").await;
}

/// `arbiterctl` refuses the certificate of a node.
#[tokio::test]
async fn a_person_can_not_take_a_nodes_files() {
    let cluster = Cluster::prepare(&Plan { tls: true, ..Plan::default() }).await;
    let pki = cluster.pki.as_ref().unwrap();
    let paths = pki.node(ONE);
    let ca = pki.authority.authority().certificate;
    let files = arbiter_tls::Files { ca, certificate: paths.certificate, key: paths.key };
    let error = Credentials::open(files, Holder::Person, Vec::new()).unwrap_err();
    assert!(error.to_string().contains("a certificate of a person is needed"), "{error}");
}
