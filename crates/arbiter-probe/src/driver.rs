//! The task that drives all probes.

use crate::clients::Clients;
use crate::forwarding::read_forwarding;
use crate::icmp::{Finished, ping};
use crate::ipsec::query_strongswan;
use crate::outcome::{ProbeError, ProbeOutcome};
use crate::shared::Shared;
use crate::table::{ProbeSpec, RunKey, SendOrder};
use crate::tcp::connect;
use crate::timer::Timer;
use arbiter_core::probe::Event;
use arbiter_core::time::MonoMs;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// How long the task sleeps if there are no probes. A new set of probes wakes it.
const IDLE_MS: u64 = 60_000;

/// A line's loss is measured anew with each ping. The speaker need not hear of it more often than that.
const SPARE_SESSIONS_EVERY_MS: u64 = 100;

/// The result of a probe that was sent.
struct Completed {
    run: RunKey,
    seq: u64,
    outcome: ProbeOutcome,
    /// Set if the ICMP socket is no longer usable.
    stale: Option<Arc<ProbeSpec>>,
}

/// Sends the probes that the machines request, reports the results to them, and sleeps until the earliest deadline.
pub(crate) struct Driver {
    shared: Arc<Shared>,
    clients: Clients,
    /// The probes in flight. The number of probes and their timeouts bound it.
    pending: FuturesUnordered<BoxFuture<'static, Completed>>,
    sessions_spared: MonoMs,
    timer: Timer,
}

impl Driver {
    pub(crate) fn new(shared: Arc<Shared>) -> Self {
        Self {
            shared,
            clients: Clients::default(),
            pending: FuturesUnordered::new(),
            sessions_spared: MonoMs(0),
            timer: Timer::default(),
        }
    }

    /// Runs until it is aborted.
    pub(crate) async fn run(mut self) {
        loop {
            // Answers first: an answer that arrives at the same moment as the timeout counts.
            self.handle_completed();
            let now = self.shared.clock.now();
            let orders = self.shared.table().due(now);
            self.send(orders, now);
            self.shared.loads().read_if_due(&mut self.shared.table(), now);
            self.shared.announce();
            self.spare_sessions(now);
            self.wait().await;
        }
    }

    /// Keeps the load of a line from ending its BFD session.
    fn spare_sessions(&mut self, now: MonoMs) {
        if now.since_ms(self.sessions_spared) >= SPARE_SESSIONS_EVERY_MS {
            self.sessions_spared = now;
            let multipliers = self.shared.table().least_multipliers();
            self.shared.sessions.set_least_multipliers(multipliers);
        }
    }

    fn handle_completed(&mut self) {
        // At most as many as there are now, so that a flood of answers can't delay the timers.
        for _ in 0..self.pending.len() {
            let Some(Some(completed)) = self.pending.next().now_or_never() else { break };
            self.complete(completed);
        }
    }

    async fn wait(&mut self) {
        let now = self.shared.clock.now();
        let deadline = self.shared.table().next_deadline();
        let wait_ms = deadline.map_or(IDLE_MS, |deadline| deadline.since_ms(now));
        if wait_ms == 0 {
            // The timers are late. The tasks that read the sockets must run all the same.
            tokio::task::yield_now().await;
            return;
        }
        tokio::select! {
            biased;
            Some(completed) = self.pending.next(), if !self.pending.is_empty() => self.complete(completed),
            () = self.shared.set_changed.notified() => {
                let wanted = self.shared.table().client_keys();
                self.clients.retain(|key| wanted.contains(key));
            }
            () = self.timer.sleep(Duration::from_millis(wait_ms)) => {}
        }
    }

    fn complete(&mut self, completed: Completed) {
        self.shared.in_flight.store(self.pending.len(), Ordering::Relaxed);
        if let Some(ProbeSpec::Icmp(spec)) = completed.stale.as_deref() {
            self.clients.forget(&spec.key);
        }
        let seq = completed.seq;
        let event = match completed.outcome {
            // The machine has its own timeouts.
            ProbeOutcome::NoAnswer => return,
            ProbeOutcome::Answered { rtt_us } => Event::Answered { seq, rtt_us },
            ProbeOutcome::Failed(ProbeError::Network(error)) => Event::Failed { seq, error },
            ProbeOutcome::Failed(ProbeError::Local(error)) => Event::NotSent { seq, error },
        };
        if matches!(event, Event::Answered { .. }) {
            let returning = self.shared.table().path_that_is_down(completed.run);
            returning.iter().for_each(|path| self.shared.sessions.line_is_back(path));
        }

        let now = self.shared.clock.now();
        let order = self.shared.table().feed(completed.run, now, event);
        self.send(order, now);
    }

    fn send(&mut self, orders: impl IntoIterator<Item = SendOrder>, now: MonoMs) {
        for order in orders {
            self.shared.sent.fetch_add(1, Ordering::Relaxed);
            let result = self.start(order, now);
            self.pending.push(result);
        }
        self.shared.in_flight.store(self.pending.len(), Ordering::Relaxed);
    }

    fn start(&mut self, order: SendOrder, now: MonoMs) -> BoxFuture<'static, Completed> {
        let SendOrder { run, seq, listen_ms, spec } = order;
        let socket = match &*spec {
            ProbeSpec::Icmp(icmp) => Some(self.clients.socket(&icmp.key, now)),
            ProbeSpec::Tcp(_) | ProbeSpec::Ipsec(_) | ProbeSpec::Forwarding(_) => None,
        };
        async move {
            let finished = match (&*spec, socket) {
                (ProbeSpec::Tcp(tcp), _) => Finished::of(connect(tcp, listen_ms).await),
                (ProbeSpec::Ipsec(ipsec), _) => Finished::of(query_strongswan(ipsec).await),
                (ProbeSpec::Forwarding(forwarding), _) => Finished::of(read_forwarding(forwarding)),
                (ProbeSpec::Icmp(icmp), Some(Ok(socket))) => ping(&socket, icmp, listen_ms).await,
                (ProbeSpec::Icmp(_), Some(Err(error))) => Finished::of(ProbeOutcome::Failed(error)),
                (ProbeSpec::Icmp(_), None) => Finished::of(ProbeOutcome::NoAnswer),
            };
            let stale = finished.socket_stale.then_some(spec);
            Completed { run, seq, outcome: finished.outcome, stale }
        }
        .boxed()
    }
}
