//! A cluster of real processes with certificates on all connections, and clients that are refused.

use crate::cluster::{ALL, Cluster, ONE, Plan, TWO, WITNESS, has_alarm, last_error, output};
use arbiter_core::ids::NodeId;
use arbiter_pki::{Authority, Validity};
use arbiter_proto::delta::DeltaWriter;
use arbiter_proto::v1;
use arbiter_proto::v1::admin_client::AdminClient;
use arbiter_proto::v1::operate_request::Operation;
use arbiter_proto::v1::raft_peer_client::RaftPeerClient;
use arbiter_proto::v1::report_deltas_client::ReportDeltasClient;
use arbiter_proto::v1::reports_client::ReportsClient;
use arbiter_tls::{Credentials, Dialer, Meant};
use std::time::Duration;
use tonic::Status;
use tonic::transport::{Channel, Endpoint};

fn plan() -> Plan {
    Plan { tls: true, ..Plan::default() }
}

/// A connection to a node, with or without credentials.
fn channel(cluster: &Cluster, to: crate::cluster::Node, credentials: Option<&Credentials>) -> Channel {
    let address = format!("http://{}", cluster.addresses.nodes[to.index()]);
    let meant = Meant { cluster: "test".to_owned(), node: Some(NodeId(to.number())) };
    Dialer::new(Endpoint::from_shared(address).unwrap(), Duration::from_secs(10), credentials, meant)
        .connect_lazy()
}

async fn asked(channel: Channel) -> Result<(), Status> {
    AdminClient::new(channel).status(v1::StatusRequest::default()).await.map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_with_certificates_forms_fails_over_and_accepts_commands() {
    let mut cluster = Cluster::start(&plan()).await;
    cluster.until_well().await;
    // Reports and Raft use certificates already. Now commands that are forwarded to the leader, and a failover.
    let operation = Operation::Pause(v1::PauseCluster { reason: "a look".to_owned(), for_ms: None });
    cluster.accepted(ONE, operation).await;
    cluster.accepted(TWO, Operation::Resume(v1::ResumeCluster {})).await;
    assert_eq!(cluster.doctor(ONE, false).await.unwrap().nodes.len(), 3);
    cluster.tunnels[ONE.index()].set_silent(true).await.unwrap();
    cluster.until_on(TWO, "private-1", "tunnel-2").await;
    cluster.tunnels[ONE.index()].set_silent(false).await.unwrap();
    cluster.until_well().await;
    cluster.kill(TWO).await;
    cluster.start_node(TWO);
    cluster.until_well().await;
    // No connection was refused meanwhile.
    for member in ALL {
        let log = cluster.log(member);
        assert!(!log.contains("a connection is refused"), "{log}");
    }
    cluster.check_safety().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_refuses_wrong_certificates_and_logs_the_reason() {
    let mut cluster = Cluster::start(&plan()).await;
    let pki = cluster.pki.as_ref().unwrap();
    let (other, _) = Authority::found("test", Validity::days(2)).unwrap();
    let node_2 = "arbiter://test/node/2".parse().unwrap();
    let now = arbiter_tls::wall_seconds();
    let over = Validity { not_before: now - 9 * 86_400, not_after: now - 3 * 86_400 };
    let cases = [
        (Some(pki.by(&other, &node_2, Validity::days(2))), "no certificate authority"),
        (
            Some(pki.as_node("other", 2, Validity::days(2))),
            "it belongs to the cluster `other`, not to `test`",
        ),
        (Some(pki.as_node("test", 2, over)), "it expired 3 days ago"),
        (None, "it does not speak TLS"),
    ];
    for (credentials, why) in cases {
        asked(channel(&cluster, WITNESS, credentials.as_ref())).await.expect_err(why);
        cluster.until_logged(WITNESS, why).await;
        let log = cluster.log(WITNESS);
        let line = log.lines().find(|line| line.contains(why)).unwrap();
        assert!(line.contains("WARN") && line.contains("a connection is refused"), "{line}");
        assert_eq!(log.matches(why).count(), 1, "{log}");
    }
    // A node can't send messages in the name of another node.
    let pki = cluster.pki.as_ref().unwrap();
    let two = pki.as_node("test", 2, Validity::days(2));
    let mut peer = RaftPeerClient::new(channel(&cluster, WITNESS, Some(&two)));
    let header = v1::PeerHeader { sender: 1, ..v1::PeerHeader::default() };
    let request = v1::PeerRequest { header: Some(header), ..Default::default() };
    let delta =
        DeltaWriter::default().write(&v1::Heartbeat { request: Some(request.clone()), timeout_us: u64::MAX });
    let mut replies = peer.heartbeats(futures::stream::iter([delta])).await.unwrap().into_inner();
    let on_stream = replies.message().await.unwrap_err();
    let error = peer.vote(request).await.unwrap_err();
    assert!(
        error.message().contains("claims to come from node 1, but its certificate is node 2's"),
        "{error}"
    );
    assert_eq!(on_stream.message(), error.message());
    cluster.until_logged(WITNESS, "its certificate is node 2's").await;
    let mut reports = ReportsClient::new(channel(&cluster, WITNESS, Some(&two)));
    let own = v1::Report { node: 1, ..v1::Report::default() };
    let cluster_id = cluster.status(WITNESS, true).await.unwrap().cluster_id;
    let batch = v1::Parcel { version: 1, cluster_id, own: Some(own), ..v1::Parcel::default() };
    let deltas = futures::stream::iter([DeltaWriter::default().write(&batch)]);
    let receipts = ReportDeltasClient::new(channel(&cluster, WITNESS, Some(&two))).exchange(deltas).await;
    let as_delta = receipts.unwrap().into_inner().message().await.unwrap_err();
    let error = reports.exchange(futures::stream::iter([batch])).await.unwrap_err();
    assert_eq!(as_delta.message(), error.message());
    assert!(
        error.message().contains("the report is from node 1, the certificate belongs to node 2"),
        "{error}"
    );
    cluster.until_well().await;
    cluster.check_safety().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_renewed_certificate_is_used_without_a_restart_and_an_invalid_one_is_not() {
    let mut cluster = Cluster::start(&plan()).await;
    let pki = cluster.pki.as_ref().unwrap();
    let paths = pki.node(ONE);
    let good = std::fs::read_to_string(&paths.certificate).unwrap();
    std::fs::write(&paths.certificate, "half of i").unwrap();
    cluster.until_logged(ONE, "the new certificates can't be used; the old ones stay in use").await;
    std::fs::write(&paths.certificate, good).unwrap();
    let pki = cluster.pki.as_ref().unwrap();
    pki.authority.renew(&"arbiter://test/node/1".parse().unwrap(), Validity::days(60)).unwrap();
    cluster.until_logged(ONE, "new certificates are used from now on").await;
    cluster.kill(WITNESS).await;
    cluster.start_node(WITNESS);
    cluster.until_well().await;
    cluster.check_safety().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_expiring_certificate_is_an_alarm_on_its_node_and_on_the_leader() {
    let mut cluster = Cluster::start(&plan()).await;
    let renew = |cluster: &Cluster, days| {
        let own = "arbiter://test/node/1".parse().unwrap();
        cluster.pki.as_ref().unwrap().authority.renew(&own, Validity::days(days)).unwrap();
    };
    for (days, code) in [(10, "certificate-ends"), (2, "certificate-over")] {
        renew(&cluster, days);
        let own = async |cluster: &mut Cluster| {
            let status = cluster.status(ONE, true).await.ok()?;
            has_alarm(&status, code, "strongswan-1").then_some(status)
        };
        let status = cluster.until("its own alarm", own).await;
        let alarm = status.alarms.iter().find(|alarm| alarm.code == code).unwrap();
        assert!(alarm.detail.starts_with("its own certificate expires in "), "{alarm:?}");
        // The result of a preflight check is reused for some seconds.
        let leads = async |cluster: &mut Cluster| {
            let doctor = cluster.doctor(WITNESS, false).await.ok()?;
            let mut found = doctor.findings.into_iter().filter_map(|finding| finding.alarm);
            found.any(|alarm| alarm.code == code && alarm.subject == "strongswan-1").then_some(())
        };
        cluster.until("the leader's finding", leads).await;
        let alarm = |status: &v1::StatusReply| has_alarm(status, code, "strongswan-1");
        cluster.until_status(WITNESS, "the leader's alarm", alarm).await;
    }
    renew(&cluster, 60);
    let none = async |cluster: &mut Cluster| {
        let status = cluster.status(ONE, true).await.ok()?;
        (!status.alarms.iter().any(|alarm| alarm.code.starts_with("certificate-"))).then_some(())
    };
    cluster.until("no alarm", none).await;
    cluster.check_safety().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_alarm_for_a_silent_node_names_its_expired_certificate() {
    let mut cluster = Cluster::start(&plan()).await;
    let now = arbiter_tls::wall_seconds();
    let own = "arbiter://test/node/1".parse().unwrap();
    let soon = Validity { not_before: now - 60, not_after: now + 12 };
    cluster.pki.as_ref().unwrap().authority.renew(&own, soon).unwrap();
    cluster.until_logged(ONE, "new certificates are used from now on").await;
    // Open connections keep the certificate that they began with.
    cluster.kill(ONE).await;
    cluster.start_node(ONE);
    let alarm = cluster
        .until("the reason of the silence", async |cluster| {
            let status = cluster.status(WITNESS, false).await.ok()?;
            let why = |alarm: &v1::Alarm| alarm.code == "node-silent" && alarm.detail.contains("it expired");
            status.alarms.into_iter().find(why)
        })
        .await;
    assert_eq!(alarm.subject, "strongswan-1");
    assert!(alarm.remedy.contains("replace the certificate"), "{alarm:?}");
    cluster.pki.as_ref().unwrap().authority.renew(&own, Validity::days(60)).unwrap();
    cluster.until_well().await;
    cluster.check_safety().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_certificates_a_node_accepts_only_loopback_addresses() {
    let cluster = Cluster::prepare(&Plan::default()).await;
    let own = cluster.addresses.nodes[ONE.index()].to_string();
    let other = cluster.addresses.nodes[TWO.index()].to_string();
    let cases = [
        // Its own `listen` address, and the address of a peer. No host has these addresses.
        (own.clone(), format!("{own}\"\nlisten = \"192.0.2.6:7400"), "192.0.2.6:7400"),
        (other, "192.0.2.7:7400".to_owned(), "192.0.2.7:7400"),
    ];
    for (from, to, open) in cases {
        let (code, text) = output(cluster.changed(ONE, |text| text.replacen(&from, &to, 1))).await;
        let says = last_error(&text);
        assert_eq!(code, Some(1), "{text}");
        for words in ["a node accepts only loopback addresses", open, "insecure_without_tls = true"] {
            assert!(says.contains(words), "{words}: {says}");
        }
        let insecure = |text: String| text.replacen(&from, &to, 1) + "\n[tls]\ninsecure_without_tls = true\n";
        let mut command = cluster.changed(ONE, insecure);
        let log = cluster.folder().join("insecure.log");
        let mut process = crate::cluster::Process::start(&mut command, &log).unwrap();
        let deadline = tokio::time::Instant::now() + crate::cluster::PATIENCE;
        let said = || std::fs::read_to_string(&log).unwrap();
        while !said().contains("insecure_without_tls: everybody who can reach this node can control it") {
            assert!(tokio::time::Instant::now() < deadline, "{}", said());
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        process.signal(rustix::process::Signal::KILL).unwrap();
        process.end(crate::cluster::PATIENCE).await.unwrap();
        std::fs::remove_file(&log).unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_refuses_to_start_with_wrong_certificate_files() {
    let cluster = Cluster::prepare(&plan()).await;
    let pki = cluster.pki.as_ref().unwrap();
    let key = pki.node(ONE).key;
    let mode =
        |mode| std::fs::set_permissions(&key, std::os::unix::fs::PermissionsExt::from_mode(mode)).unwrap();
    mode(0o644);
    let (code, text) = output(cluster.command(ONE)).await;
    let says = last_error(&text);
    assert_eq!(code, Some(1), "{text}");
    for words in ["node strongswan-1 can't start: can't use the certificates", "its mode is 644", "chmod 600"]
    {
        assert!(says.contains(words), "{words}: {says}");
    }
    assert!(!cluster.data_dir(ONE).exists(), "nothing was touched");
    mode(0o600);
    // The certificate of another node.
    std::fs::copy(pki.node(TWO).certificate, pki.node(ONE).certificate).unwrap();
    std::fs::copy(pki.node(TWO).key, &key).unwrap();
    let (code, text) = output(cluster.command(ONE)).await;
    let says = last_error(&text);
    assert!(
        code == Some(1) && says.contains("arbiter://test/node/2") && says.contains("arbiter://test/node/1"),
        "{text}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn root_on_a_node_may_look_and_ask_whether_a_node_may_go_and_nothing_else() {
    let mut cluster = Cluster::start(&Plan { tls: true, ..Plan::default() }).await;
    let pki = cluster.pki.as_ref().unwrap();
    let (own, ca) = (pki.node(ONE), pki.authority.authority().certificate);
    let files = arbiter_tls::Files { ca, certificate: own.certificate, key: own.key };
    let holder = arbiter_tls::Holder::Node { cluster: "test".to_owned(), id: NodeId(1) };
    cluster.ask_as(&Credentials::open(files, holder, Vec::new()).unwrap());
    cluster.until_all_heard(ONE).await;

    let refused = cluster.decided(ONE, Operation::Resume(v1::ResumeCluster {})).await.unwrap_err();
    assert_eq!(refused.code(), tonic::Code::PermissionDenied);
    let back = v1::Back { node: 1, ..v1::Back::default() };
    cluster.decided(ONE, Operation::Back(back)).await.unwrap();
}
