//! The provider with servers that misbehave. A mutation is always one request, and its outcome claims no more than is known.

use crate::calls::*;
use crate::faulty_server::{Behaviour, FaultyServer, error, success};
use arbiter_control::provider::{CallKind, Provider, ProviderErrorKind, Scope};
use arbiter_core::command::Outcome;
use arbiter_core::rules::proves;
use arbiter_ec2::{Ec2, Settings};
use arbiter_isolation::ReservedPort;
use tokio::time::{Duration, Instant, timeout};

/// The timeout of calls in tests that wait for it.
const SHORT_MS: u64 = 300;

/// The longest time for a call with that timeout, on a busy machine.
const BOUND: Duration = Duration::from_secs(10);

fn move_route() -> arbiter_control::provider::Call {
    set_route(1, "rtb-1", ON_PREMISES, interface("eni-1"))
}

/// Sends one mutation to a server with this behaviour, and checks that no other request follows.
async fn outcome_of(behaviour: Behaviour, call: arbiter_control::provider::Call, timeout_ms: u64) -> Outcome {
    let server = FaultyServer::start([behaviour]).await;
    let ec2 = connect(settings(&server.url)).await;
    let outcome = timeout(BOUND, ec2.mutate(&call, timeout_ms)).await.expect("ended in time");
    assert_one_mutation(&server, &ec2).await;
    outcome
}

/// An answered read comes after everything that the client had still to send.
async fn assert_one_mutation(server: &FaultyServer, ec2: &Ec2) {
    ec2.observe(&policy_of([route("r", "rtb-1", ON_PREMISES, &[])]), Scope::Routes).await.unwrap();
    let mutations: Vec<_> =
        server.arrived().into_iter().filter(|it| !it.action.starts_with("Describe")).collect();
    assert_eq!(mutations.len(), 1, "{mutations:?}");
}

fn is_no_answer(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::NoAnswer { .. })
}

#[tokio::test]
async fn an_acknowledged_mutation_is_done() {
    assert_eq!(
        outcome_of(success("ReplaceRoute", "<return>true</return>"), move_route(), LONG_MS).await,
        Outcome::Done
    );
    assert_eq!(outcome_of(success("StopInstances", ""), stop(1, "i-1", true), LONG_MS).await, Outcome::Done);
    assert_eq!(outcome_of(success("StartInstances", ""), start(1, "i-1"), LONG_MS).await, Outcome::Done);
}

#[tokio::test]
async fn every_kind_of_lost_answer_is_no_answer_and_one_request() {
    proves("dispatch.one-request");
    let ways = [
        (Behaviour::Close, LONG_MS),
        (Behaviour::Reset, LONG_MS),
        (Behaviour::CloseWithinBody, LONG_MS),
        (Behaviour::Hang, SHORT_MS),
        (Behaviour::StopWithinBody, SHORT_MS),
    ];
    for (behaviour, timeout_ms) in ways {
        for call in [move_route(), stop(1, "i-1", false), start(1, "i-1")] {
            let outcome = outcome_of(behaviour.clone(), call, timeout_ms).await;
            assert!(is_no_answer(&outcome), "{behaviour:?}: {outcome}");
        }
    }
}

#[tokio::test]
async fn a_call_ends_at_its_timeout() {
    proves("dispatch.ends-at-timeout");
    for behaviour in [Behaviour::Hang, Behaviour::StopWithinBody] {
        let before = Instant::now();
        outcome_of(behaviour, move_route(), SHORT_MS).await;
        assert!(before.elapsed() >= Duration::from_millis(SHORT_MS), "it did not give up early");
    }
}

#[tokio::test]
async fn a_server_error_is_no_answer_and_a_refusal_is_a_failure() {
    for (status, code) in
        [(500, "InternalError"), (503, "Unavailable"), (503, "ServiceUnavailable"), (500, "Surprise")]
    {
        let outcome = outcome_of(error(status, code), move_route(), LONG_MS).await;
        assert!(is_no_answer(&outcome) && outcome.to_string().contains(code), "{outcome}");
    }
    for (status, code) in [
        (503, "RequestLimitExceeded"),
        (403, "UnauthorizedOperation"),
        (400, "InvalidRouteTableID.NotFound"),
        (400, "IncorrectInstanceState"),
    ] {
        let (said, _) = refused(outcome_of(error(status, code), move_route(), LONG_MS).await);
        assert_eq!(said, code);
    }
    let no_room = outcome_of(error(500, "InsufficientInstanceCapacity"), start(1, "i-1"), LONG_MS).await;
    assert_eq!(refused(no_room).0, "InsufficientInstanceCapacity");
}

#[tokio::test]
async fn a_mutation_that_is_refused_for_the_clock_does_not_count_against_its_target() {
    let body = "<Response><Errors><Error><Code>SignatureDoesNotMatch</Code><Message>Signature expired: \
                20260101T000000Z is now earlier than 20260101T001000Z</Message></Error></Errors></Response>";
    let outcome = outcome_of(Behaviour::Answer(403, body.to_owned()), move_route(), LONG_MS).await;
    assert!(!outcome.refuses_the_target(), "{outcome}");
    let (_, message) = refused(outcome);
    assert!(
        message.starts_with("the clock of this host is wrong") && message.contains("expired"),
        "{message}"
    );
}

#[tokio::test]
async fn an_answer_that_is_not_from_ec2_is_no_answer() {
    let page = "<html><body>Please log in to the hotel's network</body></html>".to_owned();
    for status in [200, 302, 403, 502] {
        let outcome = outcome_of(Behaviour::Answer(status, page.clone()), move_route(), LONG_MS).await;
        assert!(is_no_answer(&outcome), "{status}: {outcome}");
    }
    let empty = outcome_of(Behaviour::Answer(200, String::new()), stop(1, "i-1", false), LONG_MS).await;
    assert!(is_no_answer(&empty), "{empty}");
}

#[tokio::test]
async fn the_second_error_code_for_a_missing_route_is_explained_too() {
    let (code, message) =
        refused(outcome_of(error(400, "InvalidRoute.NotFound"), move_route(), LONG_MS).await);
    assert_eq!(code, "InvalidRoute.NotFound");
    assert!(message.contains("is missing in rtb-1"), "{message}");
}

#[tokio::test]
async fn a_connection_that_never_came_up_means_not_sent() {
    let closed = ReservedPort::new().unwrap();
    let ec2 = connect(settings(&format!("http://{}", closed.address()))).await;
    let outcome = mutate(&ec2, move_route()).await;
    assert!(matches!(outcome, Outcome::NotSent { .. }), "{outcome}");
    let failure = ec2.observe(&policy_of([route("r", "rtb-1", ON_PREMISES, &[])]), Scope::Routes).await;
    let failure = failure.unwrap_err();
    assert_eq!((failure.kind, failure.code.as_str()), (ProviderErrorKind::Unreachable, "ConnectFailed"));
}

#[tokio::test]
async fn tls_that_fails_or_hangs_means_not_sent() {
    // The server does not speak TLS. It waits for the end of an HTTP header, which a handshake does not contain.
    let server = FaultyServer::start([]).await;
    let url = server.url.replace("http:", "https:");
    let ec2 = connect(Settings { connect_timeout_ms: SHORT_MS, ..settings(&url) }).await;
    let outcome = timeout(BOUND, mutate(&ec2, move_route())).await.expect("ended in time");
    assert!(matches!(outcome, Outcome::NotSent { .. }), "{outcome}");
    assert_eq!(server.arrived().len(), 0);
    assert_eq!(server.connections(), 1);
}

#[tokio::test]
async fn a_mutation_uses_the_connection_that_reads_keep_open() {
    let server = FaultyServer::start([]).await;
    let ec2 = connect(settings(&server.url)).await;
    ec2.warm_up().await.unwrap();
    assert_eq!(mutate(&ec2, move_route()).await, Outcome::Done);
    assert_eq!(ec2.mutate(&stop(2, "i-1", false), 1_234).await, Outcome::Done);
    assert_eq!(server.connections(), 1);
}

#[tokio::test]
async fn after_a_server_error_the_next_call_uses_another_connection() {
    let server = FaultyServer::start([error(503, "Unavailable")]).await;
    let ec2 = connect(settings(&server.url)).await;
    assert!(is_no_answer(&mutate(&ec2, move_route()).await));
    assert_eq!(mutate(&ec2, move_route()).await, Outcome::Done);
    assert_eq!(server.connections(), 2);
}

#[tokio::test]
async fn a_connection_that_breaks_during_a_mutation_is_no_answer_and_one_request() {
    // The HTTP client may use another connection for a request that it has not begun to write. Here it has begun.
    for behaviour in [Behaviour::Close, Behaviour::Reset] {
        for _ in 0..20 {
            let server = FaultyServer::start([success("DescribeRouteTables", ""), behaviour.clone()]).await;
            let ec2 = connect(settings(&server.url)).await;
            ec2.warm_up().await.unwrap();
            let outcome = mutate(&ec2, move_route()).await;
            assert!(is_no_answer(&outcome), "{behaviour:?}: {outcome}");
            assert_eq!(server.connections(), 1);
            assert_one_mutation(&server, &ec2).await;
        }
    }
}

#[tokio::test]
async fn a_connection_that_is_closed_before_a_mutation_never_causes_a_second_request() {
    for _ in 0..20 {
        let server = FaultyServer::start([Behaviour::AnswerAndClose]).await;
        let ec2 = connect(settings(&server.url)).await;
        ec2.warm_up().await.unwrap();
        let outcome = mutate(&ec2, move_route()).await;
        // Whether the client has noticed the closed connection yet depends on timing. In no case is the request sent twice.
        assert!(outcome == Outcome::Done || is_no_answer(&outcome), "{outcome}");
        let sent = server.count("ReplaceRoute");
        assert!(sent <= 1 && (sent == 1 || outcome != Outcome::Done), "{sent} sent: {outcome}");
    }
}

#[tokio::test]
async fn a_read_survives_a_connection_that_was_closed_while_idle() {
    let server = FaultyServer::start([Behaviour::Close]).await;
    let ec2 = connect(settings(&server.url)).await;
    let policy = policy_of([route("r", "rtb-1", ON_PREMISES, &[])]);
    ec2.observe(&policy, Scope::Routes).await.unwrap();
    assert_eq!(server.count("DescribeRouteTables"), 2);
    let server = FaultyServer::start(vec![Behaviour::Close; 5]).await;
    let ec2 = connect(settings(&server.url)).await;
    let failure = ec2.observe(&policy, Scope::Routes).await.unwrap_err();
    assert_eq!((failure.kind, failure.code.as_str()), (ProviderErrorKind::Unreachable, "ConnectionLost"));
    assert_eq!(server.count("DescribeRouteTables"), 2, "one repetition, no more");
}

#[tokio::test]
async fn a_read_ends_at_its_timeout_and_returns_the_kind_of_error() {
    let cases = [
        (Behaviour::Hang, ProviderErrorKind::Unreachable, "Timeout"),
        (Behaviour::StopWithinBody, ProviderErrorKind::Unreachable, "Timeout"),
        (error(503, "RequestLimitExceeded"), ProviderErrorKind::Throttled, "RequestLimitExceeded"),
        (error(403, "UnauthorizedOperation"), ProviderErrorKind::Denied, "UnauthorizedOperation"),
        (error(401, "AuthFailure"), ProviderErrorKind::Denied, "AuthFailure"),
        (error(400, "RequestExpired"), ProviderErrorKind::WrongClock, "RequestExpired"),
        (error(500, "InternalError"), ProviderErrorKind::Failing, "InternalError"),
        (error(400, "Surprise"), ProviderErrorKind::Rejected, "Surprise"),
        (Behaviour::Answer(502, "<html/>".to_owned()), ProviderErrorKind::Unreachable, "Http502"),
        (Behaviour::Answer(200, "<html/>".to_owned()), ProviderErrorKind::Unreachable, "Http200"),
    ];
    let policy = policy_of([route("r", "rtb-1", ON_PREMISES, &[])]);
    for (behaviour, kind, code) in cases {
        let server = FaultyServer::start([behaviour.clone()]).await;
        let ec2 = connect(Settings { describe_timeout_ms: SHORT_MS, ..settings(&server.url) }).await;
        let looked = timeout(BOUND, ec2.observe(&policy, Scope::Routes)).await.expect("ended in time");
        let failure = looked.unwrap_err();
        assert_eq!((failure.kind, failure.code.as_str()), (kind, code), "{behaviour:?}: {failure}");
        assert_eq!(failure.operation, "DescribeRouteTables");
        assert_eq!(server.arrived().len(), 1, "what was answered, or timed out, is not asked again");
    }
}

#[tokio::test]
async fn after_throttling_no_call_is_sent_for_a_while() {
    let server = FaultyServer::start([error(503, "RequestLimitExceeded")]).await;
    let ec2 = connect(settings(&server.url)).await;
    let policy = policy_of([route("r", "rtb-1", ON_PREMISES, &[])]);
    ec2.observe(&policy, Scope::Routes).await.unwrap_err();
    let failure = ec2.observe(&policy, Scope::Routes).await.unwrap_err();
    assert_eq!((failure.kind, failure.code.as_str()), (ProviderErrorKind::Throttled, "Paced"));
    assert_eq!(server.arrived().len(), 1);
    assert_eq!(ec2.allowance(CallKind::Route, None, 250), 50, "a mutation has its own bucket");
    eventually("the pause to end", async || ec2.observe(&policy, Scope::Routes).await.ok()).await;
}

#[tokio::test]
async fn pages_without_end_are_an_error() {
    let page = success("DescribeRouteTables", "<routeTableSet/><nextToken>again</nextToken>");
    let server = FaultyServer::start(vec![page; 200]).await;
    let ec2 = connect(settings(&server.url)).await;
    let policy = policy_of([route("r", "rtb-1", ON_PREMISES, &[])]);
    let failure = ec2.observe(&policy, Scope::Routes).await.unwrap_err();
    assert_eq!(failure.code, "EndlessPages");
    assert_eq!(server.arrived().len(), 50);
}

#[tokio::test]
async fn the_tag_is_in_the_user_agent_header() {
    let server = FaultyServer::start([]).await;
    let ec2 = connect(settings(&server.url)).await;
    mutate(&ec2, move_route()).await;
    let agent = server.arrived().remove(0).user_agent;
    assert!(agent.ends_with(" arbiter/lab#17.1"), "{agent}");
    // CloudTrail truncates a user agent at 1 KiB, and the tag is at its end.
    assert!(agent.len() < 512, "{agent}");
}
