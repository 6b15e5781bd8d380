use super::held::Held;
use super::large::Measured;
use super::layer::Limited;
use super::*;
use arbiter_core::ids::NodeId;
use arbiter_proto::delta;
use arbiter_tls::{Identity, Role};
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::sync::Notify;
use tonic::Code;
use tonic::body::Body;
use tonic::codegen::Bytes;
use tonic::codegen::{Service, http};
use tower_layer::Layer;

const STATUS: &str = "/arbiter.v1.Admin/Status";
const OPERATE: &str = "/arbiter.v1.Admin/Operate";
const APPEND: &str = "/arbiter.v1.RaftPeer/AppendEntries";

fn person(name: &str) -> Caller {
    let identity = Identity::person("vpn", Role::Viewer, name);
    Caller { address: None, identity: Some(Arc::new(identity)), node: false, ..Caller::default() }
}

fn node() -> Caller {
    let identity = Some(Arc::new(Identity::node("vpn", NodeId(2))));
    Caller { address: None, identity, node: true, ..Caller::default() }
}

fn at(last: u8, node: bool) -> Caller {
    Caller { address: Some(([10, 0, 0, last], 9).into()), identity: None, node, ..Caller::default() }
}

/// A service that answers when it is notified.
#[derive(Clone, Default)]
struct Slow(Arc<Notify>);

impl Service<http::Request<Body>> for Slow {
    type Response = http::Response<Body>;
    type Error = !;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, !>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), !>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: http::Request<Body>) -> Self::Future {
        let answer = Arc::clone(&self.0);
        Box::pin(async move {
            answer.notified().await;
            let body = Body::new(axum::body::Body::from("answered"));
            Ok(http::Response::builder().header(delta::OFFER, "1").body(body).unwrap())
        })
    }
}

fn request(caller: &Caller, path: &str) -> http::Request<Body> {
    let mut request = http::Request::post(format!("http://node{path}")).body(Body::empty()).unwrap();
    request.extensions_mut().insert(caller.clone());
    request
}

/// The error of a call that is refused at once; `None` if the call is in progress, and continues.
fn refusal(service: &mut Limited<Slow>, caller: &Caller, path: &str) -> Option<Status> {
    let mut call = service.call(request(caller, path));
    let polled = futures::FutureExt::now_or_never(&mut call);
    let Some(answer) = polled else {
        tokio::spawn(call);
        return None;
    };
    Status::from_header_map(answer.unwrap().headers())
}

#[tokio::test(start_paused = true)]
async fn deltas_are_only_for_callers_without_limits() {
    for is_node in [true, false] {
        let (slow, caller) = (Slow::default(), at(1, is_node));
        slow.0.notify_one();
        let mut service = Limits::new(Bounds::USUAL).layer(slow);
        let answer = service.call(request(&caller, APPEND)).await.unwrap();
        assert_eq!(answer.headers().contains_key(delta::OFFER), is_node);
        for path in delta::CALLS {
            assert_eq!(refusal(&mut service, &caller, path).is_none(), is_node, "{path}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn each_client_has_a_rate_limit_and_nodes_have_none() {
    let bounds = Bounds { calls: 1_000, calls_of_all: 10_000, reads: 10_000, ..Bounds::USUAL };
    let mut service = Limits::new(bounds).layer(Slow::default());
    let vera = person("vera");
    let refused = (0..150).filter_map(|_| refusal(&mut service, &vera, STATUS)).collect::<Vec<_>>();
    assert_eq!(refused.len(), 50);
    let first = &refused[0];
    assert_eq!(first.code(), Code::ResourceExhausted);
    assert_eq!(
        first.message(),
        "you send more than 50 requests per second; nothing was done. Try again in 20 ms"
    );
    assert_eq!(first.metadata().get("grpc-retry-pushback-ms").unwrap(), "20");
    assert!(refusal(&mut service, &person("anna"), OPERATE).is_none(), "others have their own limit");
    tokio::time::advance(Duration::from_millis(20)).await;
    assert!(refusal(&mut service, &vera, STATUS).is_none());
    // A flood of calls from an unknown address that claims to be a node. Real nodes are not affected.
    let mallory = at(66, false);
    let taken = (0..5_000).filter(|_| refusal(&mut service, &mallory, APPEND).is_none()).count();
    assert_eq!(taken, 1_000);
    assert!((0..5_000).all(|_| refusal(&mut service, &node(), APPEND).is_none()));
    assert!((0..5_000).all(|_| refusal(&mut service, &at(1, true), APPEND).is_none()));
    assert!((0..500).all(|_| refusal(&mut service, &node(), STATUS).is_none()), "what it forwards");
    // All clients together.
    let everybody = (0..1_000).filter(|k| refusal(&mut service, &person(&k.to_string()), STATUS).is_none());
    assert!((300..=304).contains(&everybody.count()));
}

#[tokio::test(start_paused = true)]
async fn too_many_refused_calls_close_the_connection() {
    let mut service = Limits::new(Bounds::USUAL).layer(Slow::default());
    let vera = person("vera");
    let over = |caller: &Caller| caller.hangup.is_over();
    while !over(&vera) {
        refusal(&mut service, &vera, STATUS);
    }
    assert_eq!(vera.hangup.refused(), Bounds::USUAL.refusals + 1);
}

#[tokio::test(start_paused = true)]
async fn concurrent_calls_and_reads_are_limited_and_commands_don_t_wait_for_reads() {
    let bounds = Bounds { calls: 3, calls_of_all: 5, reads: 2, ..Bounds::USUAL };
    let slow = Slow::default();
    let mut service = Limits::new(bounds).layer(slow.clone());
    let (vera, otto, anna) = (person("vera"), person("otto"), person("anna"));
    assert!((0..3).all(|_| refusal(&mut service, &vera, OPERATE).is_none()));
    let message = |status: Option<Status>| status.unwrap().message().to_owned();
    let refused = message(refusal(&mut service, &vera, OPERATE));
    assert!(
        refused.contains("you already have 3 requests in progress")
            && refused.contains("Try again in 1000 ms")
    );
    assert!((0..2).all(|_| refusal(&mut service, &otto, STATUS).is_none()));
    assert!(message(refusal(&mut service, &anna, STATUS)).contains("already has 5 requests in progress"));
    // A read that a node forwards waits like all others, and is then refused. A command is not.
    let forwarded = service.call(request(&node(), STATUS));
    assert!(refusal(&mut service, &node(), OPERATE).is_none());
    let answer = forwarded.await.unwrap();
    let status = Status::from_header_map(answer.headers()).unwrap();
    assert!(status.message().contains("already has 2 reads in progress"), "{status}");
    // The answers free all places.
    slow.0.notify_waiters();
    let deadline = Instant::now() + Duration::from_secs(5);
    while refusal(&mut service, &anna, OPERATE).is_some() {
        assert!(Instant::now() < deadline);
        tokio::time::sleep(Duration::from_millis(30)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_unread_answer_closes_the_connection_and_frees_the_place() {
    let slow = Slow::default();
    let mut service = Limits::new(Bounds { calls: 1, ..Bounds::USUAL }).layer(slow.clone());
    let vera = person("vera");
    slow.0.notify_one();
    let answer = service.call(request(&vera, OPERATE)).await.unwrap();
    assert!(refusal(&mut service, &vera, OPERATE).is_some(), "the place is held by the answer");
    assert!(!vera.hangup.is_over());
    tokio::time::sleep(Bounds::USUAL.deadline + Duration::from_secs(1)).await;
    assert!(vera.hangup.is_over());
    drop(answer);
    assert!(refusal(&mut service, &vera, OPERATE).is_none());
}

#[tokio::test(start_paused = true)]
async fn an_answer_is_sent_in_pieces_and_completely() {
    let places = Quota::new(1, 1);
    let place = places.take(Client::Certified("vera".to_owned())).unwrap();
    let held = Held::new(place, Hangup::default(), Bounds::USUAL.deadline);
    let whole: Vec<u8> = (0..100_000_u32).flat_map(u32::to_be_bytes).collect();
    let body = Body::new(axum::body::Body::from(whole.clone()));
    let mut answer = Box::pin(held.with(body));
    let mut taken = Vec::new();
    loop {
        let frame = std::future::poll_fn(|it| http_body::Body::poll_frame(answer.as_mut(), it)).await;
        let Some(frame) = frame else { break };
        let piece = frame.unwrap().into_data().unwrap();
        assert!(!piece.is_empty() && piece.len() <= 16 * 1024, "{}", piece.len());
        assert!(places.take(Client::Certified("otto".to_owned())).is_err(), "the place is held");
        taken.extend_from_slice(&piece);
    }
    assert_eq!(taken, whole);
    drop(answer);
    assert!(places.take(Client::Certified("otto".to_owned())).is_ok());
}

/// Reads a request with a message of this length, and returns the place that it holds.
async fn received(
    limits: &Limits,
    name: &str,
    kind: Kind,
    length: usize,
) -> Result<large::LargePlace, Status> {
    let header = u32::try_from(length).unwrap().to_be_bytes();
    let bytes = [&[0], &header[..], &vec![b'x'; length.min(REQUEST_BYTES)]].concat();
    let body = Body::new(axum::body::Body::from(bytes));
    let (body, place) = Measured::new(body, limits, person(name).client(), kind);
    let mut body = Box::pin(body);
    while let Some(frame) = std::future::poll_fn(|it| http_body::Body::poll_frame(body.as_mut(), it)).await {
        frame?;
    }
    Ok(place)
}

#[tokio::test(start_paused = true)]
async fn one_large_request_is_handled_at_a_time_and_viewers_do_not_delay_operators() {
    let limits = Limits::new(Bounds::USUAL);
    let large = 1_500_000;
    let first = received(&limits, "vera", Kind::Read, large).await.unwrap();
    let refused = received(&limits, "eve", Kind::Read, large).await.unwrap_err();
    assert_eq!(refused.code(), Code::ResourceExhausted);
    assert!(refused.message().contains("handles a large request of another client"), "{refused}");
    assert!(received(&limits, "eve", Kind::Read, 2_000).await.is_ok(), "small ones do not wait");
    assert!(received(&limits, "anna", Kind::Other, large).await.is_ok());
    drop(first);
    assert!(received(&limits, "eve", Kind::Read, large).await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn a_request_that_is_too_large_or_never_ends_is_refused_and_many_large_ones_cost_time() {
    let limits = Limits::new(Bounds::USUAL);
    let refused = received(&limits, "vera", Kind::Read, 1 << 30).await.unwrap_err();
    assert_eq!(refused.code(), Code::OutOfRange);
    assert!(refused.message().contains("the limit is: 8404992 bytes"), "{refused}");
    let mut pace = Vec::new();
    for _ in 0..6 {
        pace.push(received(&limits, "vera", Kind::Read, 100_000).await.is_ok());
    }
    assert_eq!(pace, [true, true, true, true, false, false]);
    let endless = futures::stream::repeat_with(|| Ok::<_, Status>(Bytes::from_static(&[0; 1_024])));
    let (body, _place) =
        Measured::new(Body::new(axum::body::Body::from_stream(endless)), &limits, None, Kind::Read);
    let (mut body, mut read) = (Box::pin(body), 0);
    while std::future::poll_fn(|it| http_body::Body::poll_frame(body.as_mut(), it)).await.unwrap().is_ok() {
        read += 1;
    }
    assert_eq!(read, REQUEST_BYTES / 1_024);
}
