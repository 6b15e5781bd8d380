//! Changed files are used without a restart.

use crate::world::{Log, PATIENCE, World, ask, ask_on, open_node, serve, write};
use arbiter_core::ids::NodeId;
use arbiter_pki::{Authority, Validity};
use arbiter_tls::{Bounds, Credentials, Dialer, Meant, certificate, keep_fresh, wall_seconds};
use std::net::SocketAddr;
use std::time::Duration;
use tonic::transport::{Channel, Endpoint};

#[tokio::test]
async fn new_files_are_used_and_invalid_ones_are_not() {
    let world = World::new();
    let files = world.files("arbiter://vpn/node/1", Validity::days(2));
    let credentials = open_node(files.clone(), 1).unwrap();
    let server = serve(Some(credentials.clone()), Bounds::USUAL).await;
    let caller = world.node(2);
    let before = credentials.not_after();
    assert_eq!(credentials.reload(), Ok(false));

    let (log, _listening) = Log::listen();
    tokio::spawn(keep_fresh(credentials.clone()));
    log.line_with(&["WARN", "this node's certificate expires soon: renew it", "days_left=1"]).await;
    // Half of a file, as during a copy.
    let good = std::fs::read_to_string(&files.certificate).unwrap();
    write(&files.certificate, &good[..good.len() / 2]);
    log.line_with(&["WARN", "the new certificates can't be used", "own.crt"]).await;
    assert_eq!(credentials.not_after(), before);
    assert_eq!(ask(server, Some(&caller), Some(1)).await.unwrap(), "arbiter://vpn/node/2");

    // The files of another node.
    let other = world.files("arbiter://vpn/node/3", Validity::days(9));
    std::fs::copy(&other.certificate, &files.certificate).unwrap();
    std::fs::copy(&other.key, &files.key).unwrap();
    log.line_with(&["the new certificates can't be used", "arbiter://vpn/node/3", "arbiter://vpn/node/1"])
        .await;
    assert!(credentials.reload().is_err());
    assert_eq!(ask(server, Some(&caller), Some(1)).await.unwrap(), "arbiter://vpn/node/2");

    let new = world.files("arbiter://vpn/node/1", Validity::days(9));
    std::fs::copy(&new.certificate, &files.certificate).unwrap();
    std::fs::copy(&new.key, &files.key).unwrap();
    log.line_with(&["INFO", "new certificates are used from now on", " days"]).await;
    assert!(credentials.not_after() > before);
    assert_eq!(
        credentials.not_after(),
        certificate(&std::fs::read(&new.certificate).unwrap()).unwrap().not_after
    );
    assert_eq!(ask(server, Some(&caller), Some(1)).await.unwrap(), "arbiter://vpn/node/2");
}

#[tokio::test]
async fn an_expired_file_does_not_replace_a_valid_certificate() {
    let world = World::new();
    let files = world.files("arbiter://vpn/node/1", Validity::days(9));
    let credentials = open_node(files.clone(), 1).unwrap();
    let (before, now) = (credentials.not_after(), wall_seconds());
    let install = |validity| {
        let new = world.files("arbiter://vpn/node/1", validity);
        for (from, to) in [(&new.certificate, &files.certificate), (&new.key, &files.key)] {
            std::fs::copy(from, to).unwrap();
        }
    };
    let (over, later) = ((now - 9 * 86_400, now - 3 * 86_400), (now + 86_400, now + 9 * 86_400));
    for ((not_before, not_after), why) in [(over, "it expired 3 days ago"), (later, "it becomes valid in 2")]
    {
        install(Validity { not_before, not_after });
        let error = credentials.reload().unwrap_err().to_string();
        assert!(error.contains(why) && error.contains("before the one in use expires, in "), "{error}");
        assert_eq!((credentials.not_after(), credentials.refused_files()), (before, Some(error)));
    }
    install(Validity::days(30));
    assert_eq!((credentials.reload(), credentials.refused_files()), (Ok(true), None));
}

#[tokio::test]
async fn an_authority_that_was_removed_from_the_file_is_no_longer_trusted() {
    let world = World::new();
    let files = world.files("arbiter://vpn/node/1", Validity::days(9));
    let credentials = open_node(files.clone(), 1).unwrap();
    let server = serve(Some(credentials.clone()), Bounds::USUAL).await;
    let caller = world.node(2);
    assert!(ask(server, Some(&caller), Some(1)).await.is_ok());
    let (open, (log, _listening)) = (open_line(server, &caller).await, Log::listen());
    let (other, other_ca) = Authority::found("vpn", Validity::days(30)).unwrap();
    let new = world.files_of(&other, "arbiter://vpn/node/1", Validity::days(9));
    for (from, to) in [(&new.certificate, &files.certificate), (&new.key, &files.key)] {
        std::fs::copy(from, to).unwrap();
    }
    write(&files.ca, &other_ca.certificate);
    assert_eq!(credentials.reload(), Ok(true));
    assert!(ask(server, Some(&caller), Some(1)).await.is_err());
    // Open connections end as well.
    until_over(open).await;
    log.line_with(&["a connection ends", "arbiter://vpn/node/2", "no certificate authority"]).await;
}

/// Opens a connection to node 1.
async fn open_line(to: SocketAddr, own: &Credentials) -> Channel {
    let endpoint = Endpoint::from_shared(format!("http://{to}")).unwrap();
    let meant = Meant { cluster: "vpn".to_owned(), node: Some(NodeId(1)) };
    let channel = Dialer::new(endpoint, PATIENCE, Some(own), meant).connect().await.unwrap();
    ask_on(channel.clone()).await.unwrap();
    channel
}

/// Waits until the connection has ended and can't be opened again.
async fn until_over(open: Channel) {
    let over = async {
        while ask_on(open.clone()).await.is_ok() {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(PATIENCE, over).await.expect("it ends");
}

#[tokio::test]
async fn a_connection_ends_when_the_certificate_of_the_client_expires() {
    let world = World::new();
    let (log, _listening) = Log::listen();
    let server = serve(Some(world.node(1)), Bounds::USUAL).await;
    let ends = wall_seconds() + 3;
    let validity = Validity { not_before: ends - 60, not_after: ends };
    let open = open_line(server, &open_node(world.files("arbiter://vpn/node/2", validity), 2).unwrap()).await;
    // The connection is idle meanwhile.
    log.line_with(&["a connection ends", "the certificate of `arbiter://vpn/node/2` is refused: it expired"])
        .await;
    assert!(wall_seconds() >= ends, "not before its end");
    until_over(open).await;
}

#[tokio::test]
async fn a_connection_ends_when_the_certificate_of_the_server_expires() {
    let world = World::new();
    let (log, _listening) = Log::listen();
    let ends = wall_seconds() + 3;
    let files = world.files("arbiter://vpn/node/1", Validity { not_before: ends - 60, not_after: ends });
    let credentials = open_node(files.clone(), 1).unwrap();
    let server = serve(Some(credentials.clone()), Bounds::USUAL).await;
    let open = open_line(server, &world.node(2)).await;
    log.line_with(&["a connection ends", "the certificate of `arbiter://vpn/node/1` is refused: it expired"])
        .await;
    assert!(wall_seconds() >= ends, "not before its end");
    until_over(open.clone()).await;
    assert!(ask_on(open.clone()).await.is_err(), "and there is no other");
    // With a new certificate the same `Dialer` connects again.
    let new = world.files("arbiter://vpn/node/1", Validity::days(9));
    std::fs::copy(&new.certificate, &files.certificate).unwrap();
    std::fs::copy(&new.key, &files.key).unwrap();
    assert_eq!(credentials.reload(), Ok(true));
    assert_eq!(ask_on(open).await.unwrap(), "arbiter://vpn/node/2");
}
