//! Tests of the client on a host whose DNS servers are slow.

use crate::endpoint::ApiEndpoint;
use crate::{Ec2, Settings, connect};
use arbiter_control::provider::{
    Call, Mutation, Observation, Provider, ProviderError, ProviderErrorKind, Scope,
};
use arbiter_core::command::{NotSent, Outcome};
use arbiter_core::health::Code;
use arbiter_core::ids::{Epoch, IntentId, LogIndex};
use arbiter_core::policy::{DriftAction, Policy, Resource, Route};
use arbiter_https::names::{Names, Resolver};
use arbiter_https::proxy::Proxy;
use arbiter_lab::endpoint::{Endpoint, EndpointHandle, EndpointSettings};
use arbiter_lab::faults::{Effect, Fault, Silence};
use arbiter_lab::world::{ON_PREMISES, TABLE_1};
use aws_credential_types::Credentials;
use std::io;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Duration;
use tokio::time::Instant;

/// How long a look-up takes if the first DNS server is dead: longer than a connection may take.
const DEAD_SERVER: Duration = Duration::from_secs(3);

/// The longest wait, on a busy machine.
const DEADLINE: Duration = Duration::from_secs(30);

/// A host whose first DNS server can die. Each name leads to the lab.
#[derive(Default)]
struct OfTest {
    is_dead: AtomicBool,
    knows_nothing: AtomicBool,
}

impl Resolver for OfTest {
    fn look_up(&self, _: &str) -> io::Result<Vec<IpAddr>> {
        if self.is_dead.load(Ordering::SeqCst) {
            // Nothing ever arrives.
            let (_keeps, told) = mpsc::channel::<()>();
            assert!(told.recv_timeout(DEAD_SERVER).is_err());
        }
        match self.knows_nothing.load(Ordering::SeqCst) {
            true => Err(io::Error::other("Name or service not known")),
            false => Ok(vec![IpAddr::from([127, 0, 0, 1])]),
        }
    }

    fn silent_servers(&self, _: &str) -> Vec<String> {
        vec!["192.0.2.53".to_owned()]
    }
}

struct Node {
    lab: EndpointHandle,
    resolver: Arc<OfTest>,
    ec2: Ec2,
}

impl Node {
    async fn new() -> Self {
        let lab = Endpoint::start(EndpointSettings::default()).await.unwrap();
        let resolver = Arc::new(OfTest::default());
        let endpoint = ApiEndpoint::new(Proxy::default(), Names::new(Arc::clone(&resolver) as _));
        let settings = Settings {
            endpoint_url: Some(format!("http://ec2.test:{}", lab.addr().port())),
            region: Some("test-1".to_owned()),
            ..Settings::default()
        };
        let credentials = Credentials::new("id", "secret", None, None, "test");
        let config = connect::load(&settings, Some(credentials), &endpoint).await.unwrap();
        Self { lab, resolver, ec2: Ec2::with_config(config, settings, endpoint) }
    }

    async fn reads(&self) -> Result<Observation, ProviderError> {
        let route = Route {
            id: "private-1".into(),
            resource: Resource::in_vpc(TABLE_1, ON_PREMISES),
            paths: Vec::new(),
            drift: DriftAction::Repair,
            importance: 100,
            ..Route::default()
        };
        self.ec2.observe(&Policy { routes: vec![route].into(), ..Policy::default() }, Scope::Routes).await
    }

    /// EC2 closes the connection of the next request, so that a new one is needed.
    fn closes_a_connection(&self) {
        let closes = Effect::LoseRequest { silence: Silence::Close };
        self.lab.faults().set(Fault::on("*", closes).times(1)).unwrap();
    }

    /// Reads again and again until the result is as wanted.
    async fn until(&self, wanted: impl Fn(&Result<Observation, ProviderError>) -> bool) {
        let end = Instant::now() + DEADLINE;
        loop {
            let read = self.reads().await;
            if wanted(&read) {
                return;
            }
            assert!(Instant::now() < end, "{read:?}");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }
}

#[tokio::test]
async fn a_dead_name_server_does_not_cut_a_node_off_and_is_named() {
    let node = Node::new().await;
    node.reads().await.unwrap();
    node.resolver.is_dead.store(true, Ordering::SeqCst);
    node.closes_a_connection();
    let seen = node.reads().await.unwrap();
    assert_eq!(seen.routes.len(), 1, "over a new connection, to the last known address");
    let names_it = |read: &Result<Observation, ProviderError>| {
        let slow = read.as_ref().unwrap().failed.iter().find(|it| it.kind.code() == Code::NamesSlow);
        slow.is_some_and(|it| {
            it.message
                == "ec2.test: a look-up takes longer than 1s: the DNS server 192.0.2.53 does not answer"
        })
    };
    node.until(names_it).await;
    // It is asked again from time to time, so the complaint ends when the server is back.
    node.resolver.is_dead.store(false, Ordering::SeqCst);
    node.until(|read| read.as_ref().unwrap().failed.is_empty()).await;
}

#[tokio::test]
async fn a_node_that_starts_with_a_dead_name_server_reaches_ec2_as_soon_as_the_name_is_found() {
    let node = Node::new().await;
    node.resolver.is_dead.store(true, Ordering::SeqCst);
    let error = node.reads().await.unwrap_err();
    assert_eq!(error.kind, ProviderErrorKind::Unreachable, "no connection within its second: {error}");
    node.until(Result::is_ok).await;
}

#[tokio::test]
async fn a_call_to_an_unknown_host_is_not_sent() {
    let node = Node::new().await;
    node.resolver.knows_nothing.store(true, Ordering::SeqCst);
    let call = Call {
        role: None,
        cluster: "lab".into(),
        intent: IntentId { epoch: Epoch(1), number: 1 },
        entry: LogIndex(1),
        mutation: Mutation::Start { instance: "i-1".into() },
    };
    let outcome = node.ec2.mutate(&call, 5_000).await;
    assert!(matches!(&outcome, Outcome::NotSent(NotSent { .. })), "{outcome}");
    assert!(outcome.to_string().contains("not known"), "{outcome}");
}

#[test]
fn the_end_of_a_runtime_does_not_wait_for_a_look_up() {
    let resolver = OfTest { is_dead: AtomicBool::new(true), ..OfTest::default() };
    let names = Names::new(Arc::new(resolver));
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let began = Instant::now();
    let given_up = runtime.block_on(async {
        tokio::time::timeout(Duration::from_millis(10), names.addresses("ec2.test")).await
    });
    drop(runtime);
    assert!(given_up.is_err() && began.elapsed() < DEAD_SERVER, "{:?}", began.elapsed());
}
