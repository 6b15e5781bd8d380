//! Policies and calls as the control loop would make them.

use arbiter_control::provider::{Call, Mutation, Provider};
use arbiter_core::command::Outcome;
use arbiter_core::ids::{Epoch, IntentId, LogIndex, NodeId};
use arbiter_core::policy::{DriftAction, Gateway, Path, Policy, Resource, Route, Target};
use arbiter_ec2::{Ec2, Settings};
use aws_credential_types::Credentials;
use tokio::time::{Duration, Instant};

/// The longest wait, on a busy machine.
const PATIENCE: Duration = Duration::from_secs(30);

/// The access key of all calls in the tests.
pub const ACCESS_KEY: &str = "AKIATEST";
pub const REGION: &str = "cn-north-1";
pub const ON_PREMISES: &str = "10.10.0.0/16";
/// A timeout that no successful call reaches.
pub const LONG_MS: u64 = 20_000;

pub fn settings(url: &str) -> Settings {
    Settings {
        endpoint_url: Some(url.to_owned()),
        region: Some(REGION.to_owned()),
        describe_timeout_ms: LONG_MS,
        ..Settings::default()
    }
}

pub async fn connect(settings: Settings) -> Ec2 {
    let credentials = Credentials::new(ACCESS_KEY, "not a secret", None, None, "test");
    Ec2::connect_as(settings, Some(credentials)).await.unwrap()
}

pub fn gateway(name: &str, instance: &str, interface: &str) -> Gateway {
    Gateway {
        id: name.into(),
        node: NodeId(1),
        zone: "a".to_owned(),
        instance: instance.into(),
        interface: interface.to_owned(),
        remediate: true,
        role: None,
    }
}

pub fn path(name: &str, gateway: Option<&str>, target: Target) -> Path {
    Path {
        id: name.into(),
        gateway: gateway.map(Into::into),
        target,
        observers: Vec::new(),
        follows: None,
        limits: Default::default(),
    }
}

pub fn route(name: &str, table: &str, destination: &str, paths: &[&str]) -> Route {
    Route {
        id: name.into(),
        resource: Resource::in_vpc(table, destination),
        paths: paths.iter().map(|path| (*path).into()).collect(),
        drift: DriftAction::Repair,
        importance: 100,
        ..Route::default()
    }
}

pub fn interface(id: &str) -> Target {
    Target::Interface(id.to_owned())
}

pub fn call(number: u64, mutation: Mutation) -> Call {
    let intent = IntentId { epoch: Epoch(17), number };
    Call { cluster: "lab".into(), intent, entry: LogIndex(18), mutation, role: None }
}

pub fn set_route(number: u64, table: &str, destination: &str, target: Target) -> Call {
    let (table, destination) = (table.to_owned(), destination.to_owned());
    call(number, Mutation::SetRoute { route: "route".into(), table, destination, target })
}

pub fn stop(number: u64, instance: &str, force: bool) -> Call {
    stop_with(number, instance, force, false)
}

pub fn stop_with(number: u64, instance: &str, force: bool, skip_os_shutdown: bool) -> Call {
    call(number, Mutation::Stop { instance: instance.into(), force, skip_os_shutdown })
}

pub fn start(number: u64, instance: &str) -> Call {
    call(number, Mutation::Start { instance: instance.into() })
}

pub async fn mutate(ec2: &Ec2, call: Call) -> Outcome {
    ec2.mutate(&call, LONG_MS).await
}

/// The code and message of a refusal. Any other outcome fails the test.
pub fn refused(outcome: Outcome) -> (String, String) {
    match outcome {
        Outcome::Failed { code, message } => (code, message),
        other => panic!("expected a refusal, got: {other}"),
    }
}

pub fn policy_of(tables: impl IntoIterator<Item = Route>) -> Policy {
    Policy { routes: tables.into_iter().collect(), ..Policy::default() }
}

/// Calls `ask` until it returns `Some`, and panics after a timeout.
pub async fn eventually<T>(what: &str, mut ask: impl AsyncFnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + PATIENCE;
    loop {
        if let Some(answer) = ask().await {
            return answer;
        }
        assert!(Instant::now() < deadline, "waited {PATIENCE:?} in vain: {what}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}
