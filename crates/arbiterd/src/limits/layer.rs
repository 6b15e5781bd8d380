//! Applies the limits to each call of a service.

use super::held::Held;
use super::large::Measured;
use super::{Kind, Limits, Refused};
use arbiter_proto::delta;
use arbiter_tls::Caller;
use futures::TryFutureExt;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::{Service, http};
use tower_layer::Layer;

impl<S> Layer<S> for Limits {
    type Service = Limited<S>;

    fn layer(&self, inner: S) -> Limited<S> {
        Limited { inner, limits: self.clone() }
    }
}

/// A service with limits.
#[derive(Clone)]
pub(crate) struct Limited<S> {
    inner: S,
    limits: Limits,
}

type Answering<S> = Pin<
    Box<dyn Future<Output = Result<http::Response<Body>, <S as Service<http::Request<Body>>>::Error>> + Send>,
>;

impl<S> Service<http::Request<Body>> for Limited<S>
where
    S: Service<http::Request<Body>, Response = http::Response<Body>> + Clone + Send + 'static,
    S::Future: Send + 'static,
    S::Error: Send + 'static,
{
    type Response = S::Response;
    type Error = S::Error;
    type Future = Answering<S>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        let caller = request.extensions().get::<Caller>();
        let kind = Kind::of(request.uri().path());
        let Some(caller) = caller.filter(|caller| !(caller.node && kind == Kind::BetweenNodes)) else {
            return Box::pin(self.inner.call(request));
        };
        let place = match self.limits.admit(caller, kind) {
            Ok(place) => place,
            Err(refused) => {
                let status = self.limits.refuse(caller, &refused);
                return Box::pin(std::future::ready(Ok(status.into_http())));
            }
        };
        if kind == Kind::BetweenNodes {
            // Deltas would get around the limits of calls and of bytes. A caller with a certificate lacks the right anyway.
            if caller.identity.is_none() && delta::CALLS.contains(&request.uri().path()) {
                let status = Status::permission_denied("this call is only for the addresses of nodes");
                return Box::pin(std::future::ready(Ok(status.into_http())));
            }
            return Box::pin(self.inner.call(request).map_ok(|mut answer| {
                answer.headers_mut().remove(delta::OFFER);
                answer
            }));
        }
        let (caller, limits) = (caller.clone(), self.limits.clone());
        // Call the service that is ready, and keep its copy for the next call.
        let copy = self.inner.clone();
        let mut inner = std::mem::replace(&mut self.inner, copy);
        Box::pin(async move {
            let held = place.map(|place| Held::new(place, caller.hangup.clone(), limits.bounds.deadline));
            let Ok(permit) = limits.wait_for_read(kind).await else {
                let why = format!("this node already has {} reads in progress", limits.bounds.reads);
                let refused = Refused { why, wait: Duration::from_secs(1) };
                return Ok(limits.refuse(&caller, &refused).into_http());
            };
            let client = caller.client().filter(|_| !caller.node);
            let (parts, body) = request.into_parts();
            let (body, large) = Measured::new(body, &limits, client, kind);
            let answer = inner.call(http::Request::from_parts(parts, Body::new(body))).await?;
            drop((permit, large));
            Ok(match held {
                Some(held) => answer.map(|body| Body::new(held.with(body))),
                None => answer,
            })
        })
    }
}
