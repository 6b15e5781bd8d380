//! Calls through the proxy that the environment names. The proxy is on the far host, in a network namespace.

use super::cable::Cable;
use super::late::{PROXY, Server, TRUSTED};
use crate::calls::*;
use arbiter_core::health::Code;
use arbiter_core::policy::Policy;
use arbiter_ec2::Ec2;
use arbiter_isolation::in_namespaces_with;
use tokio::runtime::Runtime;

#[test]
fn ec2_is_reached_through_the_proxy_and_the_examination_warns_of_it() {
    let environment = [("SSL_CERT_FILE", TRUSTED), ("HTTPS_PROXY", PROXY), ("NO_PROXY", "198.51.100.0/24")];
    in_namespaces_with(&environment, || {
        let cable = Cable::plug();
        let server = Server::start(&cable, "proxy");
        Runtime::new().unwrap().block_on(async {
            let ec2 = connect(settings(&server.url)).await;
            ec2.warm_up().await.unwrap();
            assert_eq!(server.tunnels(), ["CONNECT 192.0.2.2:443 HTTP/1.1"]);
            let found = ec2.preflight(&Policy::default()).await;
            let [alarm] = &found[..] else { panic!("one finding: {found:?}") };
            assert_eq!((alarm.code, alarm.subject.as_str()), (Code::ApiProxy, "192.0.2.2"));
            assert_eq!(alarm.detail, PROXY);
        });
    });
}

#[test]
fn a_host_in_no_proxy_is_reached_without_the_proxy() {
    // No proxy listens there.
    let environment = [("SSL_CERT_FILE", TRUSTED), ("HTTPS_PROXY", PROXY), ("NO_PROXY", "192.0.2.0/24")];
    in_namespaces_with(&environment, || {
        let cable = Cable::plug();
        let server = Server::start(&cable, "https");
        Runtime::new().unwrap().block_on(async {
            let ec2 = connect(settings(&server.url)).await;
            ec2.warm_up().await.unwrap();
            assert_eq!(ec2.preflight(&Policy::default()).await, []);
        });
    });
}

#[test]
fn a_proxy_that_does_not_answer_is_named_in_the_error() {
    let environment = [("SSL_CERT_FILE", TRUSTED), ("HTTPS_PROXY", PROXY)];
    in_namespaces_with(&environment, || {
        let _cable = Cable::plug();
        Runtime::new().unwrap().block_on(async {
            // The name of the API need not be known on this host, so DNS is not the reason.
            let ec2 = connect(settings("https://ec2.invalid")).await;
            let error = ec2.warm_up().await.unwrap_err().to_string();
            for words in [PROXY, "the proxy opened no connection", "Connection refused"] {
                assert!(error.contains(words), "{words}: {error}");
            }
            assert!(!error.contains("dns"), "{error}");
        });
    });
}

#[test]
fn credentials_from_sts_are_fetched_through_the_proxy() {
    let environment = [
        ("SSL_CERT_FILE", TRUSTED),
        ("HTTPS_PROXY", PROXY),
        ("AWS_EC2_METADATA_DISABLED", "true"),
        ("AWS_CONFIG_FILE", "/dev/null"),
        ("AWS_SHARED_CREDENTIALS_FILE", "/dev/null"),
        ("AWS_ROLE_ARN", "arn:aws-cn:iam::123456789012:role/route-arbiter"),
        // The server does not read the token.
        ("AWS_WEB_IDENTITY_TOKEN_FILE", TRUSTED),
    ];
    in_namespaces_with(&environment, || {
        let cable = Cable::plug();
        let server = Server::start(&cable, "proxy");
        Runtime::new().unwrap().block_on(async {
            let ec2 = Ec2::connect(settings(&server.url)).await.unwrap();
            // The far host's certificate is not that of STS.
            ec2.warm_up().await.unwrap_err();
            let tunnels = server.tunnels();
            assert!(tunnels.iter().any(|request| request.starts_with("CONNECT sts.")), "{tunnels:?}");
        });
    });
}
