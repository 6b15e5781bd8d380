//! A kernel in memory.

use arbiter_linux::{Changes, Kernel, KernelError, KernelRoute, PROTOCOL, Shadows};
use async_trait::async_trait;
use ipnet::Ipv4Net;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::Notify;

#[derive(Debug, Default)]
pub struct FakeKernel {
    pub routes: Mutex<Vec<KernelRoute>>,
    /// Every change since the last look.
    pub done: Mutex<Vec<String>>,
    /// The error for every route that is added.
    pub refuses: Mutex<Option<String>>,
    /// How long a read of the routes of other programs takes.
    pub slow: Mutex<Duration>,
    /// How often the routes of Route Arbiter were read.
    pub reads: AtomicU32,
    changed: Arc<Notify>,
}

impl FakeKernel {
    pub fn with(routes: Vec<KernelRoute>) -> Self {
        Self { routes: Mutex::new(routes), ..Self::default() }
    }

    /// The routes in their order.
    pub fn table(&self) -> Vec<String> {
        self.routes.lock().unwrap().iter().map(ToString::to_string).collect()
    }

    /// Another program replaces all routes. The kernel notifies about it.
    pub fn replace(&self, routes: Vec<KernelRoute>) {
        *self.routes.lock().unwrap() = routes;
        self.changed.notify_one();
    }

    pub fn done(&self) -> Vec<String> {
        std::mem::take(&mut *self.done.lock().unwrap())
    }
}

/// A route to the first private subnet.
pub fn kernel_route(via: u8, metric: u32, protocol: u8) -> KernelRoute {
    KernelRoute {
        table: 254,
        destination: Ipv4Net::new_assert([172, 16, 3, 0].into(), 24),
        via: Some([10, 10, via, 100].into()),
        dev: None,
        metric,
        protocol,
    }
}

/// A route of Route Arbiter.
pub fn ours(via: u8) -> KernelRoute {
    kernel_route(via, 10, PROTOCOL)
}

#[async_trait]
impl Kernel for FakeKernel {
    async fn ours(&self) -> Result<Vec<KernelRoute>, KernelError> {
        self.reads.fetch_add(1, Ordering::Relaxed);
        let mut routes = self.routes.lock().unwrap().clone();
        routes.retain(KernelRoute::is_ours);
        Ok(routes)
    }

    async fn others(&self, mut shadows: Shadows) -> Result<Shadows, KernelError> {
        let slow = *self.slow.lock().unwrap();
        tokio::time::sleep(slow).await;
        for route in self.routes.lock().unwrap().iter() {
            shadows.add(route);
        }
        Ok(shadows)
    }

    async fn has(&self, route: &KernelRoute) -> Result<bool, KernelError> {
        let is = |it: &KernelRoute| if route.via.is_none() { it.same_key(route) } else { it.is(route) };
        Ok(self.routes.lock().unwrap().iter().any(is))
    }

    async fn append(&self, route: &KernelRoute) -> Result<Option<KernelRoute>, KernelError> {
        if let Some(why) = self.refuses.lock().unwrap().clone() {
            return Err(KernelError { what: format!("adding {route}"), why });
        }
        self.done.lock().unwrap().push(format!("add {route}"));
        self.routes.lock().unwrap().push(route.clone());
        Ok(Some(route.clone()))
    }

    async fn remove(&self, route: &KernelRoute) -> Result<(), KernelError> {
        self.done.lock().unwrap().push(format!("remove {route}"));
        self.routes.lock().unwrap().retain(|it| it != route);
        Ok(())
    }

    fn changes(&self) -> Result<Box<dyn Changes>, KernelError> {
        Ok(Box::new(FakeChanges(Arc::clone(&self.changed))))
    }
}

struct FakeChanges(Arc<Notify>);

#[async_trait]
impl Changes for FakeChanges {
    async fn next(&mut self, _: &Shadows) -> Result<bool, KernelError> {
        self.0.notified().await;
        Ok(true)
    }
}
